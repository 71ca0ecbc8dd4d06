package policy_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"

	"pgregory.net/rapid"
)

func TestClosedHoursAreParsedAndGiveOpeningTime(t *testing.T) {
	weekend := []string{"Fri 16:00-24:00", "Sat", "Sun"}
	tests := []struct {
		zone   string
		closed []string
		now    string // in the time zone of the hours
		opens  string // empty if it is open
	}{
		{"Europe/Berlin", weekend, "2026-11-20 15:59", ""},
		{"Europe/Berlin", weekend, "2026-11-20 16:00", "2026-11-23 00:00"},
		{"Europe/Berlin", weekend, "2026-11-22 23:59", "2026-11-23 00:00"},
		{"Europe/Berlin", weekend, "2026-11-23 00:00", ""},
		{"", []string{"22:00-06:00"}, "2026-11-20 05:59", "2026-11-20 06:00"},
		{"", []string{"22:00-06:00"}, "2026-11-20 06:00", ""},
		{"", []string{"22:00-06:00"}, "2026-11-20 22:30", "2026-11-21 06:00"},
		{"", []string{"Fri 22:00-06:00"}, "2026-11-21 03:00", "2026-11-21 06:00"}, // the window began on Friday
		{"", []string{"Fri 22:00-06:00"}, "2026-11-20 03:00", ""},
		{"", []string{"fri-mon"}, "2026-11-23 12:00", "2026-11-24 00:00"},
		{"", []string{"Friday"}, "2026-11-20 12:00", "2026-11-21 00:00"},
		{"", []string{"Fridays 16:00 – 24:00"}, "2026-11-20 17:00", "2026-11-21 00:00"},
		{"", []string{"Mon–Fri"}, "2026-11-19 12:00", "2026-11-21 00:00"},
		{"", []string{"Tues, Thurs"}, "2026-11-19 12:00", "2026-11-20 00:00"},
		{"", []string{"Monday to Thursday 22:00-06:00"}, "2026-11-20 05:00", "2026-11-20 06:00"},
		{"", []string{"weekdays 9:00-17:00", "weekend"}, "2026-11-20 17:00", ""},
		{"", []string{"weekdays 9:00-17:00", "weekend"}, "2026-11-21 17:00", "2026-11-23 00:00"},
		{"", []string{"mon,wed 9:00-10:00"}, "2026-11-25 09:30", "2026-11-25 10:00"},
		{"", []string{"mon,wed 9:00-10:00"}, "2026-11-24 09:30", ""},
		{"", []string{"2026-12-24"}, "2026-12-24 00:00", "2026-12-25 00:00"},
		{"", []string{"2026-12-20..2027-01-02", "Sun"}, "2026-12-31 12:00", "2027-01-04 00:00"},
		{"", []string{"2026-12-24 12:00-18:00"}, "2026-12-24 11:59", ""},
		{"", []string{"2026-12-24 12:00-18:00"}, "2026-12-24 12:00", "2026-12-24 18:00"},
		// The clocks go forward at 2 and back at 3. Local time counts.
		{"Europe/Berlin", []string{"Sun 01:00-02:30"}, "2026-03-29 01:30", "2026-03-29 03:00"},
		{"Europe/Berlin", []string{"Sun 01:00-04:00"}, "2026-10-25 01:30", "2026-10-25 04:00"},
	}
	for _, tt := range tests {
		w := &policy.ClosedHours{Zone: tt.zone, Closed: tt.closed}
		zone, _ := time.LoadLocation(tt.zone)
		now, err := time.ParseInLocation("2006-01-02 15:04", tt.now, zone)
		if err != nil {
			t.Fatal(err)
		}
		wasClosed, opens, err := w.IsClosed(now.UTC())
		if got := opens.Format("2006-01-02 15:04"); err != nil || wasClosed != (tt.opens != "") || wasClosed && got != tt.opens {
			t.Errorf("%v at %s: closed %v until %s, %v; want %q", tt.closed, tt.now, wasClosed, got, err, tt.opens)
		}
	}
	if wasClosed, _, _ := (*policy.ClosedHours)(nil).IsClosed(time.Now()); wasClosed {
		t.Error("nil hours are closed, want open")
	}
	for _, closed := range []string{"Sun-Sat", "0:00-24:00", "someday"} { // the last one is invalid, and Validate reports it
		if wasClosed, _, err := (&policy.ClosedHours{Closed: []string{closed}}).IsClosed(time.Now()); !wasClosed || err == nil {
			t.Errorf("%s: closed %v, %v; want closed with an error", closed, wasClosed, err)
		}
	}
}

// At the time that IsClosed returns it is open, and every minute until then is closed.
func TestClosedHoursLastExactlyUntilOpeningTime(t *testing.T) {
	lines := []string{"Fri 16:00-24:00", "Sat", "Sun", "22:00-06:00", "Mon-Thu 12:00-13:00", "2026-10-25", "2026-03-28..2026-03-30", "01:30-02:30"}
	rapid.Check(t, func(t *rapid.T) {
		w := &policy.ClosedHours{
			Zone:   rapid.SampledFrom([]string{"", "Europe/Berlin", "America/St_Johns", "Australia/Lord_Howe"}).Draw(t, "zone"),
			Closed: rapid.SliceOfN(rapid.SampledFrom(lines), 1, 5).Draw(t, "closed"),
		}
		now := time.Unix(rapid.Int64Range(1_774_500_000, 1_793_200_000).Draw(t, "now"), 0)
		wasClosed, opens, err := w.IsClosed(now)
		if errors.Is(err, policy.ErrNeverOpen) {
			t.Skip("never open")
		}
		if again, _, _ := w.IsClosed(opens); again {
			t.Fatalf("closed at the opening time %s, want open", opens)
		}
		for at := now; wasClosed && at.Before(opens.Add(-time.Minute)); at = at.Add(time.Minute) {
			if closed, _, _ := w.IsClosed(at); !closed {
				t.Fatalf("open at %s, want closed until %s", at, opens)
			}
		}
	})
}

func TestClosedHoursExplanationNamesOpeningTime(t *testing.T) {
	p := parsePolicy(t, `policy: [{environments: [production], change: {allow: [everyone], windows: {zone: Europe/Berlin, closed: ["Sat", "Sun"]}}}]`)
	saturday := time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)
	target := ops.Target{Database: "shop", Environment: "production"}
	want := "dbbot's policy does not allow anyone to change shop (production) until Monday, 23 November, at 00:00 (Europe/Berlin)."
	if explanation := p.ExplainClosed(ops.RiskChange, target, saturday); explanation != want {
		t.Errorf("got %q, want %q", explanation, want)
	}
	if explanation := p.ExplainClosed(ops.RiskOperate, target, saturday) + p.ExplainClosed(ops.RiskChange, target, saturday.AddDate(0, 0, 2)); explanation != "" {
		t.Errorf("got %q, want no explanation while open", explanation)
	}
	p.Entries[0].Rules[ops.RiskChange].Windows.Closed[0] = "never"
	if explanation := p.ExplainClosed(ops.RiskChange, target, saturday); !strings.HasSuffix(explanation, "closes all hours to change shop (production). Ask dbbot's operator.") {
		t.Errorf("got %q, want it to say that all hours are closed", explanation)
	}
}

// If entries spell an environment differently, the closed hours of each of them count, in their own time zones.
func TestClosedHoursMergeAcrossEnvironmentSpellings(t *testing.T) {
	p := parsePolicy(t, `policy:
  - {environments: [Production], change: {allow: [everyone], windows: {closed: ["Sat"]}}}
  - {environments: [production], change: {allow: [everyone], windows: {zone: Europe/Berlin, closed: ["Sun"]}}}
  - {environments: [PRODUCTION], change: {allow: [everyone], windows: {closed: ["Mon 0:00-6:00"]}}}`)
	hours := p.Rule(ops.RiskChange, ops.Target{Database: "shop", Environment: "production"}).Windows
	monday := time.Date(2026, 11, 23, 0, 0, 0, 0, time.UTC)
	for now, opens := range map[time.Time]time.Time{
		monday.Add(-36 * time.Hour):   monday.Add(-time.Hour), // Saturday and Sunday; Monday begins earlier in Berlin
		monday.Add(-12 * time.Hour):   monday.Add(-time.Hour),
		monday.Add(-30 * time.Minute): monday.Add(-30 * time.Minute),
		monday.Add(time.Hour):         monday.Add(6 * time.Hour),
	} {
		isClosed, got, err := hours.IsClosed(now)
		if err != nil || isClosed != opens.After(now) || !got.Equal(opens) {
			t.Errorf("at %s: closed %v until %s, %v; want %s", now, isClosed, got, err, opens)
		}
	}
	if hours := p.Entries[0].Rules[ops.RiskChange].Windows; len(hours.Closed) != 1 {
		t.Errorf("hours of the first entry = %+v, want them unchanged", hours)
	}
}

func TestSevereChangeRequiresMoreApprovals(t *testing.T) {
	required := &policy.RequiredApprovals{By: []string{"leads"}, Count: 1, Severe: 2, Alone: true}
	if got := required.ForSeverity(false); got != required {
		t.Errorf("not severe: got %+v, want the same approvals", got)
	}
	if got := required.ForSeverity(true); got.Count != 2 || got.Alone || required.Count != 1 || !required.Alone {
		t.Errorf("severe: got %+v from %+v, want a copy with count 2, not alone", got, required)
	}
	if got := (&policy.RequiredApprovals{Count: 2, Alone: true}).ForSeverity(true); got.Count != 2 || !got.Alone {
		t.Errorf("without a severe count: got %+v, want the approvals unchanged", got)
	}
	if (*policy.RequiredApprovals)(nil).ForSeverity(true) != nil {
		t.Error("nil approvals became required, want nil")
	}
}
