package backup

import (
	"testing"
	"time"
)

func TestBackupVerifyMethodDependsOnPolicyKeyAndLastRestore(t *testing.T) {
	now := time.Date(2026, 11, 23, 3, 1, 0, 0, time.UTC)
	verified := func(ago time.Duration, method VerifyMethod, problems ...string) Backup {
		return Backup{LastVerification: &Verification{At: now.Add(-ago), Method: method, Problems: problems}}
	}
	for name, tt := range map[string]struct {
		verify     string
		canDecrypt bool
		before     []Backup
		want       VerifyMethod
	}{
		"each":                       {"each", true, []Backup{verified(time.Minute, VerifyByRestoring)}, VerifyByRestoring},
		"daily, last night":          {"daily", true, []Backup{verified(24*time.Hour-3*time.Minute, VerifyByRestoring)}, VerifyByRestoring},
		"daily, an hour ago":         {"daily", true, []Backup{verified(time.Hour, VerifyByRestoring)}, VerifyByReading},
		"daily, an hour ago, failed": {"daily", true, []Backup{verified(time.Hour, VerifyByRestoring, "x")}, VerifyByRestoring},
		"daily, an hour ago, read":   {"daily", true, []Backup{verified(time.Hour, VerifyByReading)}, VerifyByRestoring},
		"weekly, yesterday":          {"weekly", true, []Backup{{}, verified(25*time.Hour, VerifyByRestoring)}, VerifyByReading},
		"weekly, a week ago":         {"weekly", true, []Backup{verified(7*24*time.Hour-5*time.Minute, VerifyByRestoring)}, VerifyByRestoring},
		"never":                      {"never", true, nil, VerifyByReading},
		"without the key":            {"each", false, nil, VerifyByChecksum},
	} {
		if got := ChooseVerifyMethod(tt.verify, tt.before, tt.canDecrypt, now); got != tt.want {
			t.Errorf("%s: got %s, want %s", name, got, tt.want)
		}
	}
}
