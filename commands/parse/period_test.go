package parse

import (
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
		if got, ok := PeriodStart(period, sunday); !ok || got.Format(time.DateTime) != want {
			t.Errorf("PeriodStart(%q) = %v, %t, want %s", period, got, ok, want)
		}
	}
}
