package policy

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// ClosedHours are the times at which a rule allows nothing: nobody can make a request or start one, whoever approves it.
type ClosedHours struct {
	Zone   string   // time zone of the hours and days, such as "Europe/Berlin"; default: UTC
	Closed []string // "Sat", "Fri 16:00-24:00", "Mon-Thu 22:00-06:00", "12:00-13:00", "2026-12-24", "2026-12-20..2027-01-02"

	others *ClosedHours `yaml:"-"` // those of another entry for the same environment, which count as well; may be nil
}

// maxLookAhead limits the search for the next open time. What is closed for longer counts as closed forever.
const maxLookAhead = 400 * 24 * time.Hour

// ErrNeverOpen means that no time is open in the next 400 days.
var ErrNeverOpen = errors.New("all hours are closed")

// IsClosed reports whether the hours are closed at a moment, and when they open again, to the minute. It returns ErrNeverOpen if they
// do not open again. If the hours are invalid, which Validate reports, everything is closed.
func (c *ClosedHours) IsClosed(now time.Time) (isClosed bool, opensAt time.Time, err error) {
	if c == nil {
		return false, now, nil
	}
	zone, windows, err := c.parse()
	if err != nil {
		return true, now, err
	}
	at := now.In(zone)
	for at.Sub(now) < maxLookAhead {
		end := at
		for _, window := range windows {
			windowEnd, isInside := window.endIfInside(at.In(window.zone))
			if isInside && windowEnd.After(end) {
				end = windowEnd.In(zone)
			}
		}
		if !end.After(at) {
			return isClosed, at, nil
		}
		isClosed, at = true, end
	}
	return true, now, ErrNeverOpen
}

// closedWindow is one parsed element of ClosedHours.Closed.
type closedWindow struct {
	zone                 *time.Location
	days                 [7]bool // weekdays on which it begins, if it has no dates
	fromMinute, toMinute int     // minutes of the day; toMinute is more than 24 h if the window ends on the next day

	firstDate, lastDate time.Time // first and last day, as midnight in UTC; zero if it has weekdays
}

// endIfInside returns the end of the window if a moment lies in it. It follows local time: when the clocks change, an hour that
// occurs twice is closed twice, and an hour that does not exist is skipped.
func (c closedWindow) endIfInside(at time.Time) (end time.Time, isInside bool) {
	minute := at.Hour()*60 + at.Minute()
	_, offset := at.Zone()
	for _, daysAgo := range []int{0, 1} { // a window may have begun yesterday
		year, month, day := at.AddDate(0, 0, -daysAgo).Date()
		minuteSinceStart := minute + daysAgo*minutesOfDay
		isInMinutes := minuteSinceStart >= c.fromMinute && minuteSinceStart < c.toMinute
		if !isInMinutes || !c.beginsOn(time.Date(year, month, day, 0, 0, 0, 0, time.UTC)) {
			continue
		}
		end = time.Date(year, month, day, 0, c.toMinute, 0, 0, at.Location())
		_, endOffset := end.Zone()
		if !end.After(at) || endOffset != offset { // the clocks change before the end, which may not exist: go on minute by minute
			end = at.Truncate(time.Minute).Add(time.Minute)
		}
		return end, true
	}
	return at, false
}

func (c closedWindow) beginsOn(date time.Time) bool {
	if !c.lastDate.IsZero() {
		return !date.Before(c.firstDate) && !date.After(c.lastDate)
	}
	return c.days[date.Weekday()]
}

const minutesOfDay = 24 * 60

// parse parses the time zone and all windows, also those of others. The error quotes the invalid value.
func (c *ClosedHours) parse() (zone *time.Location, windows []closedWindow, err error) {
	zone, err = time.LoadLocation(c.Zone)
	if err != nil || c.Zone == "Local" {
		return nil, nil, fmt.Errorf("%q is not a time zone", c.Zone)
	}
	for _, text := range c.Closed {
		window, err := parseWindow(text)
		if err != nil {
			return nil, nil, fmt.Errorf("%q %w", text, err)
		}
		window.zone = zone
		windows = append(windows, window)
	}
	if c.others == nil {
		return zone, windows, nil
	}
	_, otherWindows, err := c.others.parse()
	return zone, append(windows, otherWindows...), err
}

var (
	hoursPattern = lazyregexp.New(`^(\d{1,2}):(\d{2})-(\d{1,2}):(\d{2})$`)
	rangePattern = lazyregexp.New(`\s*(?:[-–—]|\bto\b)\s*`)
	dayAliases   = strings.NewReplacer("weekdays", "mon-fri", "weekends", "sat-sun", "weekday", "mon-fri", "weekend", "sat-sun",
		", ", ",", " and ", ",")
	weekdays = []string{"sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"}
)

// parseWeekday parses a weekday such as "fri", "friday", "fridays" or "thurs". It returns -1 for any other word.
func parseWeekday(word string) int {
	word = strings.TrimSuffix(word, "s")
	return slices.IndexFunc(weekdays, func(day string) bool { return len(word) >= 3 && strings.HasPrefix(day, word) })
}

// parseWindow parses days and hours, of which one may be missing.
func parseWindow(text string) (w closedWindow, err error) {
	words := strings.Fields(dayAliases.Replace(rangePattern.ReplaceAllString(strings.ToLower(text), "-")))
	w.toMinute = minutesOfDay
	if n := len(words); n > 0 && hoursPattern.MatchString(words[n-1]) {
		w.fromMinute, w.toMinute, err = parseHours(words[n-1])
		if err != nil {
			return w, err
		}
		words = words[:n-1]
		if len(words) == 0 {
			words = []string{"sun-sat"}
		}
	}
	if len(words) != 1 {
		return w, errors.New("is not a day or time")
	}
	startsWithDigit := words[0][0] >= '0' && words[0][0] <= '9'
	if startsWithDigit {
		w.firstDate, w.lastDate, err = parseDates(words[0])
		return w, err
	}
	err = w.parseDays(words[0])
	return w, err
}

// parseHours returns minutes of the day. to is more than 24 h if the hours end on the next day.
func parseHours(word string) (from, to int, err error) {
	var n [4]int
	for i, digits := range hoursPattern.FindStringSubmatch(word)[1:] {
		n[i], _ = strconv.Atoi(digits) // two digits cannot fail
	}
	from, to = n[0]*60+n[1], n[2]*60+n[3]
	areMinutesValid := n[1] <= 59 && n[3] <= 59
	if !areMinutesValid || from >= minutesOfDay || to > minutesOfDay || from == to {
		return from, to, errors.New("has an invalid time")
	}
	if to < from {
		to += minutesOfDay
	}
	return from, to, nil
}

// parseDays parses weekdays such as "sat", "mon-thu" or "mon,wed".
func (c *closedWindow) parseDays(word string) error {
	for item := range strings.SplitSeq(word, ",") {
		first, last, isRange := strings.Cut(item, "-")
		from, to := parseWeekday(first), parseWeekday(last)
		if !isRange {
			to = from
		}
		if from < 0 || to < 0 {
			return errors.New("has an invalid weekday")
		}
		for d := from; ; d = (d + 1) % len(weekdays) {
			c.days[d] = true
			if d == to {
				break
			}
		}
	}
	return nil
}

// parseDates parses a date or a range of dates: "2026-12-24", "2026-12-20..2027-01-02".
func parseDates(word string) (first, last time.Time, err error) {
	from, to, isRange := strings.Cut(word, "..")
	if !isRange {
		to = from
	}
	first, firstErr := time.Parse(time.DateOnly, from)
	last, lastErr := time.Parse(time.DateOnly, to)
	if firstErr != nil || lastErr != nil || last.Before(first) {
		return time.Time{}, time.Time{}, errors.New("has an invalid date")
	}
	return first, last, nil
}
