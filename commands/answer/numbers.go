package answer

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

var numberPattern = lazyregexp.New(`^[+-]?\d+(\.\d+)?$`)

// SizeText shows a rounded size to people and the exact number of bytes to programs.
func SizeText(b ops.Bytes) Text {
	return Text{{Text: b.String(), ExactValue: strconv.FormatInt(int64(b), 10)}}
}

// DurationText shows a rounded duration to people and its seconds to programs.
func DurationText(age ops.Duration) Text {
	return Text{{Text: age.String(), ExactValue: strconv.FormatFloat(age.Seconds(), 'f', -1, 64)}}
}

// NumberText shows a number with commas to people and without commas to programs.
func NumberText(n int64) Text { return Text{{Text: GroupThousands(n), ExactValue: fmt.Sprint(n)}} }

// NonZeroText returns no text for zero, because a table full of zeros hides the other numbers.
func NonZeroText(n int) Text {
	if n == 0 {
		return nil
	}
	return PlainText(fmt.Sprint(n))
}

// FormatLargeCount rounds from a million on: "2.4 million rows".
func FormatLargeCount(n int64, one string) string {
	switch {
	case n >= 10_000_000:
		return fmt.Sprintf("%d million %ss", n/1_000_000, one)
	case n >= 1_000_000:
		return fmt.Sprintf("%.1f million %ss", float64(n)/1e6, one)
	}
	return FormatGroupedCount(n, one)
}

// FormatGroupedCount formats a count exactly: "2,401,220 rows".
func FormatGroupedCount(n int64, one string) string {
	return GroupThousands(n) + strings.TrimPrefix(ops.FormatCount(int(n), one), fmt.Sprint(n))
}

func GroupThousands(n int64) string { return ops.GroupThousands(n) }

// exactValues returns the text for programs, in CSV or JSON: it has exact numbers, and times in RFC 3339.
func exactValues(t Text) string {
	exact := make(Text, len(t))
	for i, span := range t {
		switch {
		case span.ExactValue != "":
			span = Span{Text: span.ExactValue}
		case span.Kind == Moment:
			span = Span{Text: span.When.UTC().Format(time.RFC3339)}
		}
		exact[i] = span
	}
	return strings.TrimSpace(exact.String())
}

// CountIfAny returns "" for zero.
func CountIfAny(n int, what string) string {
	if n <= 0 {
		return ""
	}
	return fmt.Sprintf("%d %s", n, what)
}
