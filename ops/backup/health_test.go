package backup

import (
	"testing"
	"time"
)

func TestHealthOfFirstBackupsAndOfMissingKeys(t *testing.T) {
	now := time.Date(2026, 11, 23, 9, 0, 0, 0, time.UTC)
	opened := func(takenBy, verifiedBy string, isEncrypted bool) []Backup {
		return []Backup{{
			Manifest:         Manifest{Started: now, By: takenBy, Archive: File{IsEncrypted: isEncrypted}},
			LastVerification: &Verification{Method: VerifyByReading, By: verifiedBy},
		}}
	}
	verifying := []Backup{{Leases: []Lease{{By: VerifierPrefix + "#1"}}}}
	takenOffline := func(verifiedAt time.Time) []Backup {
		backups := opened("schedule", "schedule", true)
		backups[0].LastVerification.At, backups[0].Expected.KeyOfflineAt = verifiedAt, now
		return backups
	}
	withoutKey := Expectations{LacksKey: true}

	for name, tt := range map[string]struct {
		backups   []Backup
		expected  Expectations
		state     HealthState
		isOverdue bool
	}{
		"none, no limit":           {nil, Expectations{}, NoneVerified, false},
		"none, new limit":          {nil, Expectations{MaxAge: time.Hour, MaxAgeSince: now}, NoneVerified, false},
		"none, old limit":          {nil, Expectations{MaxAge: time.Hour}, NoneVerified, true},
		"never verified":           {[]Backup{{}}, Expectations{}, NoneVerified, false},
		"being verified":           {verifying, Expectations{}, VerifyingFirst, false},
		"being verified, too late": {verifying, Expectations{MaxAge: time.Hour}, VerifyingFirst, true},

		"opened by the service":        {opened("schedule", "schedule", true), withoutKey, KeyLost, false},
		"taken and opened by a script": {opened("terminal", "terminal", true), withoutKey, KeyLost, false},
		"opened with an offline key":   {opened("schedule", "terminal", true), withoutKey, Healthy, false},
		"from before encryption":       {opened("schedule", "schedule", false), withoutKey, Healthy, false},
		"taken offline on purpose":     {takenOffline(now.Add(-time.Hour)), withoutKey, Healthy, false},
		"used and lost after that":     {takenOffline(now.Add(time.Hour)), withoutKey, KeyLost, false},
	} {
		got := JudgeHealth(tt.backups, tt.expected, now)
		if got.State != tt.state || got.IsOverdue != tt.isOverdue {
			t.Errorf("%s: state %d, overdue %t; want %d, %t", name, got.State, got.IsOverdue, tt.state, tt.isOverdue)
		}
	}
}
