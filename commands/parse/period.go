package parse

import (
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// PeriodStart returns when the value of a command.PeriodArg begins. All periods end now. Days, weeks, months and years
// begin at midnight in the time zone of now, and weeks on Monday.
func PeriodStart(period string, now time.Time) (start time.Time, ok bool) {
	today := findStartOfDay(now.Year(), now.Month(), now.Day(), now.Location())
	period = strings.ToLower(period)

	switch period {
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

	if moments := ReadMoment(period, now); len(moments) == 1 && !strings.HasPrefix(period, "before") {
		return moments[0].Start, true
	}
	if length, ok := ops.ParseDuration(period); ok && length >= time.Minute && length <= maxLookBack {
		return now.Add(-length), true
	}
	return time.Time{}, false
}

func isPeriod(word string) bool {
	_, ok := PeriodStart(word, time.Now())
	return ok
}

const maxLookBack = 10 * 365 * 24 * time.Hour
