package parse

import (
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Period is a calendar day, or the time from a moment until now. The zero value is all time.
type Period struct {
	Start time.Time
	End   time.Time // the start of the next day; zero if the period lasts until now
}

// IsDay reports whether the period is one calendar day.
func (p Period) IsDay() bool { return !p.End.IsZero() }

// FormatDay returns "Sunday 3 January 2027 (Europe/Berlin)" for a period that is a day.
func (p Period) FormatDay() string {
	return p.Start.Format("Monday 2 January 2006") + " (" + p.Start.Location().String() + ")"
}

// Describe names the period of an export.
func (p Period) Describe() string {
	switch {
	case p.IsDay():
		return "only " + p.FormatDay()
	case p.Start.IsZero():
		return "all of it"
	}
	return "since " + p.Start.UTC().Format("2006-01-02 15:04:05 UTC")
}

// SincePrefix extends a day until now: since-yesterday.
const SincePrefix = "since-"

// ReadPeriod reads the value of a command.PeriodArg. The name of a day or a date means that day, and all other periods
// end now. Days, weeks, months and years begin at midnight in the time zone of now, and weeks on Monday.
func ReadPeriod(text string, now time.Time) (_ Period, ok bool) {
	text, lastsUntilNow := strings.CutPrefix(strings.ToLower(text), SincePrefix)
	if start, isNamed := findStartOfNamedPeriod(text, now); isNamed {
		return Period{Start: start}, true
	}

	if moments := ReadMoment(text, now); len(moments) == 1 && !strings.HasPrefix(text, "before") {
		start := moments[0].Start
		if lastsUntilNow || moments[0].End.Equal(start) {
			return Period{Start: start}, true
		}
		return Period{start, findStartOfDay(start.Year(), start.Month(), start.Day()+1, start.Location())}, true
	}

	if length, ok := ops.ParseDuration(text); ok && length >= time.Minute && length <= maxLookBack {
		return Period{Start: now.Add(-length)}, true
	}
	return Period{}, false
}

func findStartOfNamedPeriod(name string, now time.Time) (start time.Time, isNamed bool) {
	today := findStartOfDay(now.Year(), now.Month(), now.Day(), now.Location())

	switch name {
	case "this-week":
		daysSinceMonday := (int(now.Weekday()) + 6) % 7
		return today.AddDate(0, 0, -daysSinceMonday), true
	case "this-month":
		return today.AddDate(0, 0, 1-now.Day()), true
	case "this-year":
		return today.AddDate(0, 0, 1-now.YearDay()), true
	case "last-month", "past-month":
		return now.AddDate(0, -1, 0), true
	case "last-year", "past-year":
		return now.AddDate(-1, 0, 0), true
	}
	return time.Time{}, false
}

// IsPeriod reports whether ReadPeriod can read a word.
func IsPeriod(word string) bool {
	_, ok := ReadPeriod(word, time.Now())
	return ok
}

// joinOpenPeriod returns the period until now that two words in lower case begin or continue, or "". A range of days
// also lasts until now, so that an answer never lacks a day that was asked for.
func joinOpenPeriod(first, second string) string {
	namesOneDay := first == "from" && slices.Contains([]string{"today", "yesterday"}, second)
	switch {
	case namesOneDay:
		return second
	case slices.Contains([]string{"after", "between", "from", "since"}, first) && isDay(second):
		return SincePrefix + second
	case isDay(first) && slices.Contains(rangeWords, second):
		return SincePrefix + first
	case strings.HasPrefix(first, SincePrefix) && IsPeriod(first):
		if slices.Contains(rangeWords, second) || second == "now" || isDay(second) {
			return first
		}
	}
	return ""
}

// rangeWords follow the first day of a range.
var rangeWords = strings.Fields("and onward onwards through till to until")

func isDay(word string) bool {
	period, _ := ReadPeriod(word, time.Now())
	return period.IsDay()
}

const maxLookBack = 10 * 365 * 24 * time.Hour
