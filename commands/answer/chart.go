package answer

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

func (u Unit) Format(v float64) string {
	switch u {
	case InBytes:
		return ops.Bytes(clampToInt64(v)).String()
	case InSeconds:
		if v == 0 {
			return "0 s"
		}
		return ops.Duration(clampToInt64(v * float64(time.Second))).String()
	case InPercent:
		return FormatDecimal(v, 1) + "%"
	case PerSecond:
		return FormatDecimal(v, 1) + "/s"
	}
	return FormatDecimal(v, 0)
}

func clampToInt64(v float64) int64 { return int64(min(max(v, math.MinInt64), math.MaxInt64/2)) }

// unitScale is a multiple of a unit that makes figures short: 3 GB instead of 3221225472.
type unitScale struct {
	Factor float64
	Suffix string // follows the figure, for example " GB"
}

// unitScales lists the scales of each unit, the largest first.
var unitScales = map[Unit][]unitScale{
	InBytes:   {{1 << 40, " TB"}, {1 << 30, " GB"}, {1 << 20, " MB"}, {1 << 10, " kB"}, {1, " bytes"}},
	InSeconds: {{86400, " days"}, {3600, " h"}, {60, " min"}, {1, " s"}, {0.001, " ms"}},
	InPercent: {{1, "%"}},
	PerSecond: {{1e6, "M/s"}, {1e3, "k/s"}, {1, "/s"}},
	InNumbers: {{1e6, "M"}, {1e3, "k"}, {1, ""}},
}

func (u Unit) ScaleFor(high float64) unitScale {
	scale := unitScale{Factor: 1}
	for _, scale = range unitScales[u] {
		if high >= scale.Factor {
			break
		}
	}
	return scale
}

// FormatDecimal formats a number with at most this many digits after the point. Numbers from 100 on have none.
func FormatDecimal(v float64, maxDigits int) string {
	if math.Abs(v) >= 100 {
		maxDigits = 0
	}
	text := strconv.FormatFloat(v, 'f', maxDigits, 64)
	if maxDigits > 0 {
		text = strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
	}
	return text
}

// TimeOf returns the time of a point in the reader's time zone.
func (c Chart) TimeOf(point int) time.Time {
	zone, err := time.LoadLocation(c.Zone)
	if err != nil {
		zone = time.UTC
	}
	return c.Start.Add(time.Duration(point) * c.Step).In(zone)
}

// Range returns the lowest and the highest value of all lines. It returns false if there is no value.
func (c Chart) Range() (low, high float64, ok bool) {
	low, high = math.Inf(1), math.Inf(-1)
	for _, line := range c.Lines {
		for _, p := range line.Points {
			if p != nil {
				low, high, ok = min(low, *p), max(high, *p), true
			}
		}
	}
	return low, high, ok
}

// DescribeFirstLine summarizes the first line: "34 now, 40 usable, lowest 12, highest 38 at 14:20". It omits the present value of a TextOnly
// chart, because the message around the chart shows it.
func (c Chart) DescribeFirstLine() string {
	firstLine := c.Lines[:min(1, len(c.Lines))]
	low, high, ok := Chart{Lines: firstLine}.Range()
	if !ok {
		return "no data"
	}
	var parts []string
	if c.Latest != nil {
		low, high = min(low, *c.Latest), max(high, *c.Latest)
	}
	switch {
	case c.TextOnly:
	case c.Latest != nil:
		parts = append(parts, c.Unit.Format(*c.Latest)+" now")
	default:
		parts = append(parts, "current value unknown")
	}
	if c.Limit != nil {
		parts = append(parts, c.Limit.Name)
	}
	if c.Unit.Format(low) == c.Unit.Format(high) {
		value := "the same"
		if c.TextOnly || c.Latest == nil {
			value = c.Unit.Format(high)
		}
		return strings.Join(append(parts, value+" all the time"), ", ")
	}
	highest := "highest " + c.Unit.Format(high)
	i := slices.IndexFunc(firstLine[0].Points, func(p *float64) bool { return p != nil && *p == high })
	if i >= 0 {
		highest += " at " + c.TimeOf(i).Format(c.timeLayout())
	}
	return strings.Join(append(parts, "lowest "+c.Unit.Format(low), highest), ", ")
}

// timeLayout returns the layout for times next to this chart. It contains the day if the chart covers more than one.
func (c Chart) timeLayout() string {
	hasSeveralDays := len(c.Lines) > 0 && time.Duration(len(c.Lines[0].Points))*c.Step > 24*time.Hour
	return ValueIf(hasSeveralDays, "2 Jan ") + "15:04"
}

// DescribePoint says what a point means: "highest in 15 min".
func (c Chart) DescribePoint() string {
	if c.ShowsPeaks {
		return "highest in " + ops.Duration(c.Step).String()
	}
	return "mean of " + ops.Duration(c.Step).String()
}

// Downsample merges neighbouring points until each line has at most maxPoints.
func (c Chart) Downsample(maxPoints int) Chart {
	if len(c.Lines) == 0 || len(c.Lines[0].Points) <= maxPoints {
		return c
	}
	groupSize := (len(c.Lines[0].Points) + maxPoints - 1) / maxPoints
	lines := make([]ChartLine, len(c.Lines))
	for i, line := range c.Lines {
		lines[i].Name = line.Name
		for points := range slices.Chunk(line.Points, groupSize) {
			lines[i].Points = append(lines[i].Points, c.mergePoints(points))
		}
	}
	c.Lines, c.Step = lines, time.Duration(groupSize)*c.Step
	return c
}

// mergePoints merges several points into one. The result is a gap if at least a third of the points are gaps, so that a longer
// outage remains visible.
func (c Chart) mergePoints(points []*float64) *float64 {
	var sum, high float64
	count := 0
	for _, p := range points {
		if p != nil {
			sum, high, count = sum+*p, max(high, *p), count+1
		}
	}
	if 3*(len(points)-count) >= len(points) {
		return nil
	}
	if !c.ShowsPeaks {
		high = sum / float64(count)
	}
	return &high
}

// maxSparklinePoints is how many characters fit on a line of text.
const maxSparklinePoints = 24

// firstLineSparkline draws the first line of the chart with characters. Gaps are spaces.
func (c Chart) firstLineSparkline() string {
	c = c.Downsample(maxSparklinePoints)
	if len(c.Lines) == 0 {
		return ""
	}
	low, high, _ := Chart{Lines: c.Lines[:1]}.Range()
	if !c.AxisFromLowest {
		low = min(low, 0)
	}
	heights := []rune("▁▂▃▄▅▆▇█")
	var b strings.Builder
	for _, p := range c.Lines[0].Points {
		switch {
		case p == nil:
			b.WriteByte(' ')
		case high <= low:
			b.WriteRune(heights[0])
		default:
			b.WriteRune(heights[int((*p-low)/(high-low)*float64(len(heights)-1)+0.5)])
		}
	}
	return b.String()
}

// ChartsToDraw returns the charts of a view that have a picture.
func ChartsToDraw(v View) (charts []Chart) {
	for _, part := range v.Parts {
		if part.Chart != nil && !part.Chart.TextOnly {
			charts = append(charts, *part.Chart)
		}
	}
	return charts
}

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
func NonZeroText(n int) Text { return ValueIf(n != 0, PlainText(fmt.Sprint(n))) }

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

func GroupThousands(n int64) string {
	digits := fmt.Sprint(n)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// exactValues returns the text for programs, in CSV or JSON: it has exact numbers, and times in RFC 3339.
func (t Text) exactValues() string {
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

// WithoutPublicSchema removes the schema "public", which people expect anyway.
func WithoutPublicSchema(table string) string { return strings.TrimPrefix(table, "public.") }

// RelationName shows the name of a table or an index, without the schema "public" to people and with it to programs.
func RelationName(full string) Span {
	return Span{Kind: Literal, Text: PrintableName(WithoutPublicSchema(full)), ExactValue: full}
}

// NameCell is RelationName for tables, which have no room for the formatting of names.
func NameCell(full string) Text {
	return Text{{Text: PrintableName(WithoutPublicSchema(full)), ExactValue: full}}
}

// utcTimestamp matches a time inside a text: "2026-11-22 21:28:03 UTC".
var utcTimestamp = lazyregexp.New(`\b\d{4}-\d\d-\d\d \d\d:\d\d(:\d\d)? UTC\b`)

// MarkUTCTimestamps replaces each UTC time in a text by a Moment, which Slack shows in the reader's time zone. It does not change names
// and statements.
func MarkUTCTimestamps(t Text) (converted Text) {
	for _, span := range t {
		if span.Kind == Plain && strings.Contains(span.Text, " UTC") { // the regular expression is slow on long texts
			converted = append(converted, markTimestampsInSpan(span)...)
		} else {
			converted = append(converted, span)
		}
	}
	return converted
}

func markTimestampsInSpan(span Span) (converted Text) {
	end := 0 // of the last converted time
	for _, match := range utcTimestamp.FindAllStringSubmatchIndex(span.Text, -1) {
		layout := "2006-01-02 15:04 UTC"
		if match[2] >= 0 {
			layout = "2006-01-02 15:04:05 UTC"
		}
		timestamp, err := time.Parse(layout, span.Text[match[0]:match[1]])
		if err != nil { // for example the 31st of February
			continue
		}
		if match[0] > end {
			converted = append(converted, Span{Text: span.Text[end:match[0]]})
		}
		converted, end = append(converted, MomentSpan(timestamp)), match[1]
	}
	if end < len(span.Text) {
		span.Text = span.Text[end:]
		converted = append(converted, span)
	}
	return converted
}

// CountIfAny returns "" for zero.
func CountIfAny(n int, what string) string { return ValueIf(n > 0, fmt.Sprintf("%d %s", n, what)) }
