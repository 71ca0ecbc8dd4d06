package parse

import (
	"errors"
	"testing"
	"time"
)

func TestPeriodNamesResolveToTheirStartTime(t *testing.T) {
	sunday := time.Date(2026, 11, 15, 23, 30, 0, 0, time.FixedZone("EST", -5*3600)) // 16 November in UTC
	for period, want := range map[string]string{
		"today":      "2026-11-15 00:00:00",
		"yesterday":  "2026-11-14 00:00:00",
		"friday":     "2026-11-13 00:00:00",
		"this-week":  "2026-11-09 00:00:00",
		"this-month": "2026-11-01 00:00:00",
		"this-year":  "2026-01-01 00:00:00",
		"last-month": "2026-10-15 23:30:00",
		"30d":        "2026-10-16 23:30:00",
		"2026-03-04": "2026-03-04 00:00:00",
	} {
		if got, ok := ReadPeriod(period, sunday); !ok || got.Start.Format(time.DateTime) != want {
			t.Errorf("ReadPeriod(%q) = %v, %t, want %s", period, got, ok, want)
		}
	}
}

func TestNamedDayEndsAtTheNextMidnightOfItsZone(t *testing.T) {
	for _, tt := range []struct{ zone, now, period, wantStart, wantLength string }{
		{"Europe/Berlin", "2026-11-16T00:30:00+01:00", "yesterday", "2026-11-14T23:00:00Z", "24h0m0s"},
		{"Europe/Berlin", "2026-11-16T00:30:00+01:00", "today", "2026-11-15T23:00:00Z", "24h0m0s"},
		{"Asia/Kolkata", "2026-11-16T12:00:00Z", "friday", "2026-11-12T18:30:00Z", "24h0m0s"},
		{"UTC", "2027-01-01T00:00:00Z", "yesterday", "2026-12-31T00:00:00Z", "24h0m0s"},
		// The clocks change on these days. Santiago skips midnight.
		{"Europe/Berlin", "2026-03-30T09:00:00Z", "yesterday", "2026-03-28T23:00:00Z", "23h0m0s"},
		{"Europe/Berlin", "2026-11-16T09:00:00Z", "2026-10-25", "2026-10-24T22:00:00Z", "25h0m0s"},
		{"America/Santiago", "2026-09-07T15:00:00Z", "yesterday", "2026-09-06T04:00:00Z", "23h0m0s"},
		{"America/Santiago", "2026-09-07T15:00:00Z", "saturday", "2026-09-05T04:00:00Z", "24h0m0s"},
		// These last until now.
		{"UTC", "2026-11-16T09:00:00Z", "since-yesterday", "2026-11-15T00:00:00Z", ""},
		{"UTC", "2026-11-16T09:00:00Z", "yesterday 14:00", "2026-11-15T14:00:00Z", ""},
		{"UTC", "2026-11-16T09:00:00Z", "24h", "2026-11-15T09:00:00Z", ""},
		{"UTC", "2026-11-16T09:00:00Z", "this-week", "2026-11-16T00:00:00Z", ""},
	} {
		zone, zoneErr := time.LoadLocation(tt.zone)
		now, timeErr := time.Parse(time.RFC3339, tt.now)
		if err := errors.Join(zoneErr, timeErr); err != nil {
			t.Fatal(err)
		}

		period, _ := ReadPeriod(tt.period, now.In(zone))
		length := ""
		if period.IsDay() {
			length = period.End.Sub(period.Start).String()
		}
		if start := period.Start.UTC().Format(time.RFC3339); start != tt.wantStart || length != tt.wantLength {
			t.Errorf("%+v: got the start %s and the length %q", tt, start, length)
		}
	}
}
