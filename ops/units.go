package ops

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/dustin/go-humanize"
)

// Bytes is a size. It prints with PostgreSQL's units of 1024.
type Bytes int64

func (b Bytes) String() string {
	if b < 0 {
		return "-" + (-max(b, -math.MaxInt64)).String() // -MinInt64 does not fit into an int64
	}
	units := []string{"bytes", "kB", "MB", "GB", "TB", "PB", "EB"}
	n, i := float64(b), 0
	for n >= 1000 && i < len(units)-1 {
		n, i = n/1024, i+1
	}
	if n >= 10 {
		return fmt.Sprintf("%.0f %s", n, units[i])
	}
	return fmt.Sprintf("%.2g %s", n, units[i])
}

// FormatCount returns a number with its noun: "1 session", "2 sessions". It only adds an s, so the noun must have a regular plural.
func FormatCount(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// GroupThousands formats a number exactly: "2,401,220".
func GroupThousands(n int64) string { return humanize.Comma(n) }

// Plural returns singular if n is 1, else plural: "is", "are".
func Plural(n int, singular, plural string) string {
	if n == 1 {
		return singular
	}
	return plural
}

// Percent returns 0 if whole is not positive.
func Percent(part, whole int64) float64 {
	if whole <= 0 {
		return 0
	}
	return 100 * float64(part) / float64(whole)
}

// FormatRounded rounds a number to the digits that matter: 0.3, 12, 5.3 thousand, 1.2 million.
func FormatRounded(n float64) string {
	short := func(n float64) string { return strconv.FormatFloat(math.Round(n*10)/10, 'f', -1, 64) }
	switch {
	case n < 10:
		return short(n)
	case n < 999.5:
		return fmt.Sprintf("%.0f", n)
	case n < 999_950:
		return short(n/1e3) + " thousand"
	case n < 999_950_000:
		return short(n/1e6) + " million"
	}
	return short(n/1e9) + " billion"
}

// Duration is a length of time that prints in a readable form. 0 can also mean "unknown".
type Duration time.Duration

// UnmarshalJSON reads seconds. Negative values, which come from clocks that differ, become 0, and so does null.
func (d *Duration) UnmarshalJSON(b []byte) error {
	var seconds float64
	if err := json.Unmarshal(b, &seconds); err != nil {
		return err
	}
	*d = Duration(min(max(seconds, 0), math.MaxInt64/2e9) * float64(time.Second))
	return nil
}

func (d Duration) Seconds() float64 { return time.Duration(d).Seconds() }

// AgoIfKnown returns the prefix, the age and the word "ago", or an empty string if the age is unknown.
func AgoIfKnown(age Duration, prefix string) string {
	if age == 0 {
		return ""
	}
	return prefix + age.String() + " ago"
}

func (d Duration) String() string {
	other := time.Duration(d)
	switch {
	case other < 10*time.Millisecond:
		return fmt.Sprintf("%.2g ms", float64(other)/float64(time.Millisecond))
	case other < time.Second:
		return fmt.Sprintf("%d ms", other.Milliseconds())
	case other < 10*time.Second:
		return fmt.Sprintf("%.2g s", other.Seconds())
	case other < time.Minute:
		return fmt.Sprintf("%d s", int(other.Seconds()))
	case other < 10*time.Minute:
		return formatTwoUnits(other, time.Minute, "min", time.Second, "s")
	case other < time.Hour:
		return fmt.Sprintf("%d min", int(other.Minutes()))
	case other < 24*time.Hour:
		return formatTwoUnits(other, time.Hour, "h", time.Minute, "min")
	case other < 48*time.Hour:
		return formatTwoUnits(other, 24*time.Hour, "day", time.Hour, "h")
	}
	return fmt.Sprintf("%d days", int(other.Hours())/24)
}

// durationUnits has the units of Go and PostgreSQL, and their names in English. It has no month, because months differ in length.
var durationUnits = map[string]time.Duration{
	"ns": 1, "us": time.Microsecond, "µs": time.Microsecond, "ms": time.Millisecond,
	"s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": 24 * time.Hour, "day": 24 * time.Hour, "days": 24 * time.Hour,
	"w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour, "weeks": 7 * 24 * time.Hour,
}

// ParseDuration reads one or more numbers with units: 90s, 1h30m, 2 weeks.
func ParseDuration(text string) (total time.Duration, ok bool) {
	for rest := strings.TrimSpace(text); rest != ""; {
		unit := strings.TrimLeft(rest, "-.0123456789")
		number, err := strconv.ParseFloat(rest[:len(rest)-len(unit)], 64)
		unit = strings.TrimLeft(unit, " ")
		rest = strings.TrimLeftFunc(unit, unicode.IsLetter)
		unit = unit[:len(unit)-len(rest)]
		unitLength, known := durationUnits[unit]
		if !known && unit != "M" { // M could mean a month
			unitLength, known = durationUnits[strings.ToLower(unit)]
		}
		length := number * float64(unitLength)
		if !known || err != nil || length+float64(total) > math.MaxInt64/2 {
			return 0, false
		}
		total += time.Duration(length)
		rest = strings.TrimLeft(rest, " ")
	}
	return total, strings.TrimSpace(text) != ""
}

// FormatMilliseconds returns a latency with the digits that matter.
func FormatMilliseconds(d time.Duration) string {
	if d < 10*time.Millisecond {
		return fmt.Sprintf("%.1f ms", d.Seconds()*1000)
	}
	return fmt.Sprintf("%.0f ms", d.Seconds()*1000)
}

func formatTwoUnits(d, big time.Duration, bigName string, small time.Duration, smallName string) string {
	if rest := d % big / small; rest > 0 {
		return fmt.Sprintf("%d %s %d %s", d/big, bigName, rest, smallName)
	}
	return fmt.Sprintf("%d %s", d/big, bigName)
}
