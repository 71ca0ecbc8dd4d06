package parse

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// fridayInTokyo is still Thursday in UTC.
var fridayInTokyo = time.Date(2027, 1, 1, 8, 0, 0, 0, time.FixedZone("JST", 9*3600))

var momentEnds = map[string]string{
	"today":                     "2026-12-31T23:00Z",
	"Yesterday":                 "2026-12-31T14:59:59Z",
	"day before yesterday":      "2026-12-30T14:59:59Z",
	"monday":                    "2026-12-28T14:59:59Z",
	"last Tue":                  "2026-12-29T14:59:59Z",
	"friday":                    "2026-12-25T14:59:59Z",
	"before monday":             "2026-12-27T14:59:59Z",
	"2026-12-30":                "2026-12-30T14:59:59Z",
	"30.12.":                    "2026-12-30T14:59:59Z",
	"12/30":                     "2026-12-30T14:59:59Z",
	"the 30th of December":      "2026-12-30T14:59:59Z",
	"Dec 30, 2026":              "2026-12-30T14:59:59Z",
	"29 feb":                    "2024-02-29T14:59:59Z",
	"03.04.2026":                "2026-04-03T14:59:59Z",
	"04/04":                     "2026-04-04T14:59:59Z",
	"03/04":                     "2026-04-03T14:59:59Z 2026-03-04T14:59:59Z",
	"yesterday at 3 p.m.":       "2026-12-31T06:00Z",
	"3pm yesterday":             "2026-12-31T06:00Z",
	"monday morning":            "2026-12-27T21:00Z",
	"noon":                      "2026-12-31T03:00Z",
	"2026-12-30T14:05:21":       "2026-12-30T05:05:21Z",
	"2026-12-30 14:05 UTC":      "2026-12-30T14:05Z",
	"2026-12-30T14:05:21+01:00": "2026-12-30T13:05:21Z",

	"2026-02-30": "", "13/13": "", "monday 25:00": "", "before": "", "at": "", "month": "", "7": "", "latest": "",
	"14.05": "", "3-4": "",
}

func TestMomentsAreReadInTheTimeZoneOfThePresent(t *testing.T) {
	for text, want := range momentEnds {
		ends := ops.Map(ReadMoment(text, fridayInTokyo), func(m Moment) string { return formatMoment(m.End) })
		if got := strings.Join(ends, " "); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestDayIsCompleteWhenTheClocksChange(t *testing.T) {
	for _, tt := range []struct {
		zone, day string
		hours     time.Duration
	}{
		{"Europe/Berlin", "2026-10-25", 25},
		{"America/Santiago", "2026-09-06", 23},
		{"America/Santiago", "2026-09-05", 24},
	} {
		now := fridayInTokyo.In(FindTimeZone(ops.Person{TimeZone: tt.zone}))
		day := ReadMoment(tt.day, now)[0]
		if got := day.End.Sub(day.Start) + time.Second; got != tt.hours*time.Hour {
			t.Errorf("%s in %s lasts %v, want %d hours", tt.day, tt.zone, got, tt.hours)
		}
	}
}

// A call is checked in UTC, and read again in the person's time zone. Both must find as many moments.
func FuzzReadMoment(f *testing.F) {
	for text := range momentEnds {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		moments := ReadMoment(text, fridayInTokyo)
		if inUTC := ReadMoment(text, fridayInTokyo.UTC()); len(inUTC) != len(moments) || len(moments) > 2 {
			t.Fatalf("got %v, and %v in UTC, want as many, and at most two", moments, inUTC)
		}
		for _, moment := range moments {
			if length := moment.End.Sub(moment.Start); length < 0 || length >= 24*time.Hour {
				t.Errorf("got %v, want a time or a part of a day", moment)
			}
		}
	})
}
