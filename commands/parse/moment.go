package parse

import (
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Moment is a day or a time that somebody has named.
type Moment struct {
	Start time.Time
	End   time.Time // the last second of a day, but not after the present; equals Start for a time
}

// dateLayouts read dates in lower case, without commas and ordinal endings. Only dates with slashes or hyphens can
// have their day and month in either order.
var dateLayouts = []string{
	"2006-1-2", "2006/1/2", "2.1.2006", "2.1.06", "2.1.",
	"2/1/2006", "1/2/2006", "2/1/06", "1/2/06", "2/1", "1/2", "2-1-2006", "1-2-2006",
	"2 Jan 2006", "Jan 2 2006", "2 January 2006", "January 2 2006", "2 Jan", "Jan 2", "2 January", "January 2",
}

var clockLayouts = []string{"3pm", "3:04pm", "3.04pm", "15:04", "15:04:05"}

// dayPartClocks has the time that the name of a part of the day means.
var dayPartClocks = map[string]string{
	"midnight": "00:00", "night": "06:00", "morning": "06:00", "noon": "12:00",
	"afternoon": "12:00", "evening": "18:00",
}

var (
	ordinalEnding = lazyregexp.New(`(\d)(?:st|nd|rd|th)\b`)
	beforeAmOrPm  = lazyregexp.New(`(\d) ?([ap])\.?m\b\.?`)
	isoSeparator  = lazyregexp.New(`(\d)t(\d)`)
	atFullHour    = lazyregexp.New(`\bat (\d\d?)$`)
)

// ReadMoment reads a day, a time or both, in the time zone of now unless the text names one. It returns nothing for
// other texts, and two moments for a date such as 03/04. Without a year or a day, it takes the most recent one.
func ReadMoment(text string, now time.Time) []Moment {
	if at, err := time.Parse(time.RFC3339Nano, strings.ToUpper(text)); err == nil {
		return []Moment{{at, at}}
	}
	if at, err := time.Parse("2006-01-02T15:04Z07:00", strings.ToUpper(text)); err == nil {
		return []Moment{{at, at}}
	}

	words := splitMomentWords(text)
	if last := len(words) - 1; last > 0 && (words[last] == "utc" || words[last] == "gmt") {
		words, now = words[:last], now.UTC()
	}
	if len(words) < 2 || words[0] != "before" {
		return readDayAndClock(words, now)
	}

	moments := readDayAndClock(words[1:], now)
	for i, moment := range moments {
		earlier := moment.Start.Add(-time.Second)
		moments[i] = Moment{earlier, earlier}
	}
	return moments
}

func splitMomentWords(text string) []string {
	text = strings.ReplaceAll(strings.ToLower(text), ",", " ")
	text = ordinalEnding.ReplaceAllString(text, "$1")
	text = beforeAmOrPm.ReplaceAllString(text, "${1}${2}m")
	text = isoSeparator.ReplaceAllString(text, "$1 $2")
	text = atFullHour.ReplaceAllString(text, "$1:00")

	return slices.DeleteFunc(strings.Fields(text), func(word string) bool {
		return slices.Contains([]string{"at", "on", "of", "the"}, word)
	})
}

func readDayAndClock(words []string, now time.Time) (moments []Moment) {
	if len(words) == 0 {
		return nil
	}
	dayWords := words[:len(words)-1]
	clock, hasClock := readClock(words[len(words)-1])
	if !hasClock {
		dayWords = words[1:]
		clock, hasClock = readClock(words[0])
	}

	if !hasClock {
		for _, day := range readDays(words, now) {
			moments = append(moments, Moment{day, findEndOfDay(day, now)})
		}
		return moments
	}

	days := readDays(dayWords, now)
	if len(dayWords) == 0 {
		days = []time.Time{now}
		if setClock(now, clock).After(now) {
			days[0] = now.AddDate(0, 0, -1)
		}
	}
	for _, day := range days {
		at := setClock(day, clock)
		moments = append(moments, Moment{at, at})
	}
	return moments
}

func readClock(word string) (clock time.Time, ok bool) {
	if partClock, isDayPart := dayPartClocks[word]; isDayPart {
		word = partClock
	}
	for _, layout := range clockLayouts {
		if clock, err := time.Parse(layout, word); err == nil {
			return clock, true
		}
	}
	return clock, false
}

func setClock(day, clock time.Time) time.Time {
	year, month, dayOfMonth := day.Date()
	return time.Date(year, month, dayOfMonth, clock.Hour(), clock.Minute(), clock.Second(), 0, day.Location())
}

// findStartOfDay also works where the clocks skip midnight.
func findStartOfDay(year int, month time.Month, day int, zone *time.Location) time.Time {
	start := time.Date(year, month, day, 0, 0, 0, 0, zone)
	if start.Hour() == 23 {
		return start.Add(time.Hour)
	}
	return start
}

func findEndOfDay(start, now time.Time) time.Time {
	end := findStartOfDay(start.Year(), start.Month(), start.Day()+1, start.Location()).Add(-time.Second)
	if !start.After(now) && end.After(now) {
		return now
	}
	return end
}

// readDays returns the beginning of each day that the words can mean.
func readDays(words []string, now time.Time) (days []time.Time) {
	text := strings.Join(words, " ")
	if count, isNamed := countDaysBack(text, now); isNamed {
		return []time.Time{findStartOfDay(now.Year(), now.Month(), now.Day()-count, now.Location())}
	}

	for _, layout := range dateLayouts {
		date, err := time.Parse(layout, text)
		if err != nil {
			continue
		}

		day := findStartOfDay(date.Year(), date.Month(), date.Day(), now.Location())
		if !strings.Contains(layout, "06") {
			day = findRecentDate(date, now)
		}
		if !slices.ContainsFunc(days, day.Equal) {
			days = append(days, day)
		}
	}
	return days
}

// countDaysBack reads the name of a day. The name of the present weekday means the one a week ago.
func countDaysBack(text string, now time.Time) (count int, isNamed bool) {
	if count := slices.Index([]string{"today", "yesterday", "day before yesterday"}, text); count >= 0 {
		return count, true
	}

	name := strings.TrimPrefix(text, "last ")
	for count := 1; count <= 7; count++ {
		weekday := strings.ToLower(((now.Weekday() + 7 - time.Weekday(count)) % 7).String())
		if len(name) >= len("mon") && strings.HasPrefix(weekday, name) {
			return count, true
		}
	}
	return 0, false
}

// findRecentDate returns the last day with the month and day of a date. 29 February may be years ago.
func findRecentDate(date, now time.Time) time.Time {
	for year := now.Year(); ; year-- {
		day := findStartOfDay(year, date.Month(), date.Day(), now.Location())
		if day.Month() == date.Month() && !day.After(now) {
			return day
		}
	}
}
