package backup

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

// Schedule says when something is due: the five fields of cron, in a time zone. When the clocks change, these rules
// apply:
//
//   - A schedule that names hours is due once for each time on the clock. If the clocks skip that time, it is due at
//
// the moment when they jump. If the time comes twice, it is due the first time.
//   - A schedule with a star as its hour follows the time that passes. It is due twice if a time comes twice. A skipped
//
// time is not made up for, since the next one is at most an hour away.
//
// robfig/cron, which finds the times, would leave out a skipped time and run a repeated one twice (its issue 541).
type Schedule struct {
	text      string
	spec      cron.SpecSchedule // evaluated as if the clock were UTC, which skips and repeats nothing
	zone      *time.Location
	everyHour bool // the hour field is a star
}

// cronShorthands are the shorthands in crontab(5).
var cronShorthands = map[string]string{
	"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
	"@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
}

// ParseSchedule reads minute, hour, day, month and weekday, or a shorthand for them. CRON_TZ= before them names another
// time zone. An error continues a sentence that begins with the schedule: "is not a schedule: its hour goes from 0 to
// 23".
func ParseSchedule(text string, zone *time.Location) (Schedule, error) {
	words := strings.Fields(text)
	if len(words) > 0 {
		name, hasZone := strings.CutPrefix(strings.TrimPrefix(words[0], "CRON_"), "TZ=")
		if hasZone {
			named, err := time.LoadLocation(strings.Trim(name, `"'`))
			if err != nil {
				return Schedule{}, errors.New("is not a schedule: its time zone does not exist")
			}
			zone = named
			words = words[1:]
		}
	}
	if len(words) == 1 {
		words = strings.Fields(cronShorthands[strings.ToLower(words[0])])
	}
	if len(words) != len(cronFields) {
		return Schedule{}, errors.New("is not a schedule")
	}
	var bits [len(cronFields)]uint64
	for i, f := range cronFields {
		var err error
		if bits[i], err = f.parseList(words[i]); err != nil {
			return Schedule{}, err
		}
	}
	const sunday, seventhDay = 1 << 0, 1 << 7 // cron accepts both 0 and 7 for Sunday
	weekday := &bits[4]
	if *weekday&seventhDay != 0 {
		*weekday = *weekday&^seventhDay | sunday
	}
	s := Schedule{
		text:      strings.Join(words, " "),
		zone:      zone,
		everyHour: bits[1]&starBit != 0,
		spec: cron.SpecSchedule{
			Second: 1, Minute: bits[0], Hour: bits[1], Dom: bits[2], Month: bits[3], Dow: bits[4], Location: time.UTC,
		},
	}
	leapYear := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	if s.spec.Next(leapYear).IsZero() {
		return Schedule{}, errors.New("never runs: its months have no such day")
	}
	return s, nil
}

func (s Schedule) String() string { return s.text + " " + s.zone.String() }

// Next returns the first time after the given one at which the schedule is due. It is zero if that is more than four
// years away.
func (s Schedule) Next(after time.Time) time.Time {
	if s.everyHour {
		return s.nextOfHourlySchedule(after)
	}
	clock := s.spec.Next(wallClockAsUTC(after.In(s.zone)))
	for !clock.IsZero() {
		due := wallClockToTime(clock, s.zone)
		if due.After(after) {
			return due
		}
		clock = s.spec.Next(clock)
	}
	return time.Time{}
}

// nextOfHourlySchedule is Next for a schedule with a star as its hour. It searches one period with a constant UTC offset after
// the other.
func (s Schedule) nextOfHourlySchedule(after time.Time) time.Time {
	start := after.In(s.zone)
	for {
		_, offset := start.Zone()
		_, end := start.ZoneBounds()
		clock := s.spec.Next(wallClockAsUTC(start))
		if clock.IsZero() {
			return clock
		}
		due := clock.Add(-time.Duration(offset) * time.Second)
		if end.IsZero() || due.Before(end) {
			return due.In(s.zone)
		}
		nextPeriod := end.In(s.zone)
		if s.isDueAt(nextPeriod) {
			return nextPeriod
		}
		start = nextPeriod
	}
}

func (s Schedule) isDueAt(t time.Time) bool {
	clock := wallClockAsUTC(t)
	return s.spec.Next(clock.Add(-time.Nanosecond)).Equal(clock)
}

// wallClockAsUTC returns what a clock in t's zone shows, as a time in UTC.
func wallClockAsUTC(t time.Time) time.Time {
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), time.UTC)
}

// maxZoneOffset is larger than the UTC offset of any zone.
const maxZoneOffset = 26 * time.Hour

// wallClockToTime returns the first moment at which a clock in the zone shows the given time. If the clock skips that
// time, wallClockToTime returns the moment when the clock jumps.
func wallClockToTime(clock time.Time, zone *time.Location) time.Time {
	t := clock.Add(-maxZoneOffset).In(zone)
	for {
		start, end := t.ZoneBounds()
		_, offset := t.Zone()
		due := clock.Add(-time.Duration(offset) * time.Second)
		switch {
		case !start.IsZero() && due.Before(start):
			return start.In(zone)
		case end.IsZero() || due.Before(end):
			return due.In(zone)
		}
		t = end.In(zone)
	}
}

// maxMissedRuns limits how many times are counted: a schedule of every minute has half a million in a year.
const maxMissedRuns = 1000

// FindLastMissedRun returns the newest time after since, up to now, at which the schedule was due, and the number of due times
// before it (at most maxMissedRuns). due is zero if there was none. A caller runs once for all missed times together.
func (s Schedule) FindLastMissedRun(since, now time.Time) (due time.Time, earlierCount int) {
	due = s.findLastDueTime(since, now)
	if due.IsZero() {
		return due, 0
	}
	for t := s.Next(since); t.Before(due) && earlierCount < maxMissedRuns; t = s.Next(t) {
		earlierCount++
	}
	return due, earlierCount
}

// findLastDueTime returns the newest due time after since, up to now. It searches backwards in periods that double.
func (s Schedule) findLastDueTime(since, now time.Time) (last time.Time) {
	for back := time.Hour; ; back *= 2 {
		from := now.Add(-back)
		if from.Before(since) {
			from = since
		}
		for t := s.Next(from); !t.IsZero() && !t.After(now); t = s.Next(t) {
			last = t
		}
		if !last.IsZero() || !from.After(since) {
			return last
		}
	}
}

// minOverdueSlack leaves time to take the backup.
const minOverdueSlack = time.Hour

// MaxBackupAge returns the age at which a missing backup is certain: the longest interval of the schedule plus a
// quarter, but at least plus an hour. The result is always the same for one schedule.
func (s Schedule) MaxBackupAge() time.Duration {
	leapYear := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	longest := s.longestInterval(leapYear)
	return longest + max(longest/4, minOverdueSlack)
}

// longestInterval returns the longest interval between due times in the year after from. It looks at no more than
// maxMissedRuns intervals, but at one at least, even if that is longer than a year.
func (s Schedule) longestInterval(from time.Time) (longest time.Duration) {
	due := s.Next(from)
	for range maxMissedRuns {
		next := s.Next(due)
		if next.IsZero() || longest > 0 && next.Sub(from) > 366*24*time.Hour {
			break
		}
		longest = max(longest, next.Sub(due))
		due = next
	}
	return longest
}

// cronField is one of the five fields of crontab(5), with the numbers that it accepts.
type cronField struct {
	name      string
	low, high int
	names     []string // names for the numbers, beginning with low
}

var cronFields = [...]cronField{
	{name: "minute", high: 59},
	{name: "hour", high: 23},
	{name: "day", low: 1, high: 31},
	{name: "month", low: 1, high: 12, names: []string{"jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"}},
	{name: "weekday", high: 7, names: []string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}}, // 0 and 7 are Sunday
}

// starBit marks a field that begins with a star, as in cron.SpecSchedule. If day or weekday begins with a star (even
// */2), both must match. Otherwise one of them is enough (crontab(5)).
const starBit = 1 << 63

// parseList returns the numbers of a comma-separated list, with one bit for each.
func (c cronField) parseList(list string) (bits uint64, err error) {
	for item := range strings.SplitSeq(list, ",") {
		itemBits, ok := c.parseItem(item)
		if !ok {
			return 0, fmt.Errorf("is not a schedule: its %s goes from %d to %d", c.name, c.low, c.high)
		}
		bits |= itemBits
	}
	if c.name == "day" || c.name == "weekday" {
		bits &^= starBit
		if strings.HasPrefix(list, "*") {
			bits |= starBit
		}
	}
	return bits, nil
}

// parseItem parses one item of a list: a number, a range or a star, which may have a step ("1-9/2").
func (c cronField) parseItem(item string) (bits uint64, ok bool) {
	span, stepText, hasStep := strings.Cut(item, "/")
	step := 1
	if hasStep {
		step, _ = strconv.Atoi(stepText)
		if step < 1 {
			return 0, false
		}
	}
	from, to := c.low, c.high
	isStar := span == "*"
	if !isStar {
		first, last, isRange := strings.Cut(span, "-")
		from, ok = c.parseNumber(first)
		to = from
		if ok && isRange {
			to, ok = c.parseNumber(last)
		}
		if !ok || from > to || hasStep && !isRange {
			return 0, false
		}
	}
	for n := from; n <= to; n += step {
		bits |= 1 << n
	}
	if isStar && step == 1 {
		bits |= starBit
	}
	return bits, true
}

func (c cronField) parseNumber(word string) (n int, ok bool) {
	if i := slices.Index(c.names, strings.ToLower(word)); i >= 0 {
		return c.low + i, true
	}
	n, err := strconv.Atoi(word)
	return n, err == nil && n >= c.low && n <= c.high
}

// A verification counts as daily or weekly if it is younger than this. Both are shorter than the period, since a
// schedule never starts at exactly the same minute.
const (
	dailyVerificationTTL  = 20 * time.Hour
	weeklyVerificationTTL = 6*24*time.Hour + 12*time.Hour
)

// ChooseVerifyMethod returns how to verify a backup that was just taken. verifySetting is the setting: each, daily, weekly or
// never. If a restore is not due, the backup is read to its end. Without the decryption key, only its checksum can be
// compared.
func ChooseVerifyMethod(verifySetting string, backups []Backup, canDecrypt bool, now time.Time) VerifyMethod {
	if !canDecrypt {
		return VerifyByChecksum
	}
	intervals := map[string]time.Duration{"each": 0, "daily": dailyVerificationTTL, "weekly": weeklyVerificationTTL}
	interval, isRestoreWanted := intervals[verifySetting]
	if !isRestoreWanted {
		return VerifyByReading
	}
	for _, b := range backups {
		if b.IsTestRestored() && now.Sub(b.LastVerification.At) < interval {
			return VerifyByReading
		}
	}
	return VerifyByRestoring
}
