package answer

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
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

// DescribeFirstLine summarizes the first line: "34 now, 40 usable, lowest 12, highest 38 at 14:20".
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
	case c.OmitsLatest:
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
		if c.OmitsLatest || c.Latest == nil {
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
	if hasSeveralDays {
		return "2 Jan 15:04"
	}
	return "15:04"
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
