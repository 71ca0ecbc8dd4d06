// Package picture draws a chart as a PNG for a chat. The text is large, because phones show the picture at a third of
// its width. The background is always dark, because the reader's theme is unknown. All of it is in picture.go.
//
// github.com/go-analyze/charts provides the canvas and the fonts. Its axes support neither times nor a separate line
// for a limit, so this package places everything itself.
package picture

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-analyze/charts"

	"github.com/dbbot/dbbot/commands/answer"
)

// The size of the picture and the position of the plot, in pixels.
const (
	width, height       = 960, 540
	plotLeft, plotRight = 150, 936
	plotTop, plotBottom = 176, 422
	margin              = 26
)

// Font sizes in the library's points. A pixel is 3/4 of a point.
const (
	titleSize = 32.0
	textSize  = 25.0
	labelSize = 24.0
)

var (
	backgroundColour = charts.ColorFromHex("#1d2129")
	gridColour       = charts.ColorFromHex("#363d49")
	gapColour        = charts.ColorFromHex("#3a4251")
	labelColour      = charts.ColorFromHex("#aeb6c4")
	textColour       = charts.ColorFromHex("#f2f4f8")
	limitColour      = charts.ColorFromHex("#ff8f6b")
	// The colours differ in lightness, so that colour-blind people can distinguish them.
	lineColours = []charts.Color{
		charts.ColorFromHex("#5cc8ff"), charts.ColorFromHex("#ffd166"),
		charts.ColorFromHex("#b9e38c"), charts.ColorFromHex("#d9a5ff"),
	}
)

type canvas struct {
	*charts.Painter
	chart             answer.Chart
	axisLow, axisHigh float64 // the first and last value of the value axis
}

// Draw returns a chart as a PNG.
func Draw(chart answer.Chart) ([]byte, error) {
	painter := charts.NewPainter(charts.PainterOptions{OutputFormat: charts.ChartOutputPNG, Width: width, Height: height})
	c := &canvas{Painter: painter, chart: chart}
	c.FilledRect(0, 0, width, height, backgroundColour, backgroundColour, 0)
	c.drawText(chart.Title, margin, 54, titleSize, textColour, charts.FontFamilyNotoSansBold)
	c.drawWrappedText(chart.DescribeFirstLine(), margin, 98)
	if _, _, ok := chart.Range(); ok {
		c.drawGaps()
		c.drawValueAxis()
		c.drawTimeAxis()
		c.drawLines()
		c.drawLimit()
		c.drawLegend()
	}
	return c.Bytes()
}

func (c *canvas) drawText(text string, x, y int, size float64, colour charts.Color, font string) {
	c.Text(text, x, y, 0, fontStyle(size, colour, font))
}

func fontStyle(size float64, colour charts.Color, font string) charts.FontStyle {
	return charts.FontStyle{FontSize: size, FontColor: colour, Font: charts.GetFont(font)}
}

func (c *canvas) textWidth(text string, size float64) int {
	return c.MeasureText(text, 0, fontStyle(size, textColour, charts.FontFamilyNotoSans)).Width()
}

// drawWrappedText draws a text and breaks lines that are too long after a comma.
func (c *canvas) drawWrappedText(text string, x, y int) {
	parts := strings.SplitAfter(text, ", ")
	line := ""
	for _, part := range parts {
		if line != "" && c.textWidth(line+part, textSize) > width-2*margin {
			c.drawText(line, x, y, textSize, textColour, charts.FontFamilyNotoSans)
			line, y = "", y+38
		}
		line += part
	}
	c.drawText(line, x, y, textSize, textColour, charts.FontFamilyNotoSans)
}

func (c *canvas) countPoints() int { return len(c.chart.Lines[0].Points) }

// xOfPoint returns the position at which the time span of a point begins.
func (c *canvas) xOfPoint(point float64) int {
	return plotLeft + int(math.Round(point*float64(plotRight-plotLeft)/float64(max(c.countPoints(), 1))))
}

func (c *canvas) yOfValue(v float64) int {
	return plotBottom - int(math.Round((v-c.axisLow)/(c.axisHigh-c.axisLow)*float64(plotBottom-plotTop)))
}

// drawGaps shades the times without data, so that they do not look like times without load.
func (c *canvas) drawGaps() {
	for i, point := range c.chart.Lines[0].Points {
		if point == nil {
			c.FilledRect(c.xOfPoint(float64(i)), plotTop, c.xOfPoint(float64(i+1)), plotBottom, gapColour, gapColour, 0)
		}
	}
}

func (c *canvas) drawValueAxis() {
	low, high, _ := c.chart.Range()
	if c.chart.Limit != nil {
		high = max(high, c.chart.Limit.Value)
	}
	if !c.chart.AxisFromLowest {
		low = min(low, 0)
	}
	ticks := enclosingValueTicks(c.chart.Unit, low, high)
	c.axisLow, c.axisHigh = ticks[0].value, ticks[len(ticks)-1].value
	for _, t := range ticks {
		y := c.yOfValue(t.value)
		c.LineStroke([]charts.Point{{X: plotLeft, Y: y}, {X: plotRight, Y: y}}, gridColour, 1.2)
		c.drawText(t.label, plotLeft-12-c.textWidth(t.label, labelSize), y+11, labelSize, labelColour, charts.FontFamilyNotoSans)
	}
}

// drawTimeAxis draws the axis with the name of its time zone.
func (c *canvas) drawTimeAxis() {
	end := plotRight
	for _, t := range timeTicks(c.chart.TimeOf(0), c.chart.TimeOf(c.countPoints())) {
		x := plotLeft + int(t.value*float64(plotRight-plotLeft))
		c.LineStroke([]charts.Point{{X: x, Y: plotBottom}, {X: x, Y: plotBottom + 7}}, labelColour, 1.2)
		wide := c.textWidth(t.label, labelSize)
		c.drawText(t.label, min(x-wide/2, end-wide), plotBottom+41, labelSize, labelColour, charts.FontFamilyNotoSans)
	}
	zone := c.chart.TimeOf(0).Location().String()
	c.drawText(zone, plotRight-c.textWidth(zone, labelSize), height-18, labelSize, labelColour, charts.FontFamilyNotoSans)
}

func (c *canvas) drawLines() {
	for i, line := range c.chart.Lines {
		colour := lineColours[i%len(lineColours)]
		points := make([]charts.Point, len(line.Points))
		for n, v := range line.Points {
			points[n] = charts.Point{X: c.xOfPoint(float64(n) + 0.5), Y: math.MaxInt32} // the library's value for a gap
			if v != nil {
				points[n].Y = c.yOfValue(*v)
			}
		}
		if i == 0 && !c.chart.AxisFromLowest { // an area begins at zero, which this axis need not contain
			c.fillAreaBelowLine(points, colour.WithAlpha(38))
		}
		c.LineStroke(points, colour, 4.5)
	}
}

// fillAreaBelowLine fills the area between a line and the axis, except in gaps.
func (c *canvas) fillAreaBelowLine(line []charts.Point, colour charts.Color) {
	var run []charts.Point
	for i, point := range append(line, charts.Point{Y: math.MaxInt32}) {
		if point.Y != math.MaxInt32 {
			run = append(run, point)
			continue
		}
		if len(run) > 1 {
			last, first := run[len(run)-1], run[0]
			area := append(run, charts.Point{X: last.X, Y: plotBottom}, charts.Point{X: first.X, Y: plotBottom}, first)
			c.FillArea(area, colour)
		}
		run = line[i:i:i]
	}
}

func (c *canvas) drawLimit() {
	if limit := c.chart.Limit; limit != nil {
		y := c.yOfValue(limit.Value)
		c.DashedLineStroke([]charts.Point{{X: plotLeft, Y: y}, {X: plotRight, Y: y}}, limitColour, 2.4, []float64{11, 7})
		c.drawText(limit.Name, plotRight-c.textWidth(limit.Name, labelSize), y-9, labelSize, limitColour, charts.FontFamilyNotoSans)
	}
}

// drawLegend names the lines if there are several, and explains the shading if there are gaps.
func (c *canvas) drawLegend() {
	x := margin
	entry := func(name string, colour charts.Color) {
		c.FilledRect(x, height-40, x+24, height-18, colour, colour, 0)
		c.drawText(name, x+34, height-18, labelSize, labelColour, charts.FontFamilyNotoSans)
		x += 34 + c.textWidth(name, labelSize) + 24
	}
	for i, line := range c.chart.Lines {
		if len(c.chart.Lines) > 1 {
			entry(line.Name, lineColours[i%len(lineColours)])
		}
	}
	if slices.Contains(c.chart.Lines[0].Points, nil) {
		entry("not seen", gapColour)
	}
}

type tick struct {
	value float64
	label string
}

// enclosingValueTicks returns about three round values whose range includes minValue and maxValue.
func enclosingValueTicks(unit answer.Unit, minValue, maxValue float64) []tick {
	if maxValue <= minValue {
		maxValue = minValue + max(math.Abs(minValue)/100, 1)
		if unit == answer.InSeconds {
			maxValue = minValue + 0.01
		}
	}
	scale := unit.ScaleFor(maxValue)
	minValue, maxValue = minValue/scale.Factor, maxValue/scale.Factor
	step := roundUpStep((maxValue - minValue) / 3)
	if unit == answer.InNumbers && scale.Factor == 1 { // a step of half a session makes no sense
		step = max(step, 1)
	}
	first, last := math.Floor(minValue/step+1e-9), math.Ceil(maxValue/step-1e-9)
	if unit == answer.InPercent { // no percentage is above 100
		last = min(last, math.Ceil(100/step-1e-9))
	}
	digits := max(0, int(math.Ceil(-math.Log10(step)-1e-9)))
	var ticks []tick
	for n := first; n <= max(last, first+1); n++ {
		ticks = append(ticks, tick{n * step * scale.Factor, strconv.FormatFloat(n*step, 'f', digits, 64) + scale.Suffix})
	}
	return ticks
}

// roundUpStep rounds up to 1, 2 or 5 times a power of ten.
func roundUpStep(step float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(step)))
	for _, m := range []float64{1, 2, 5} {
		if m*power >= step*(1-1e-9) {
			return m * power
		}
	}
	return 10 * power
}

// timeSteps are the possible distances between two labels of the time axis, in minutes.
var timeSteps = []int{
	1, 2, 5, 10, 15, 30,
	minutesPerHour, 2 * minutesPerHour, 3 * minutesPerHour, 4 * minutesPerHour, 6 * minutesPerHour, 12 * minutesPerHour,
	minutesPerDay, 2 * minutesPerDay, 4 * minutesPerDay, 7 * minutesPerDay, 14 * minutesPerDay,
	30 * minutesPerDay, 60 * minutesPerDay, 90 * minutesPerDay,
}

const (
	minutesPerHour, minutesPerDay = 60, 24 * 60
	// maxTimeTicks is the number of labels that fit beside each other.
	maxTimeTicks = 5
)

// timeTicks returns full minutes, hours or days in the reader's time zone. The value of a tick is its position between
// from (0) and to (1).
func timeTicks(from, to time.Time) (ticks []tick) {
	span, step := to.Sub(from), timeSteps[len(timeSteps)-1]
	for _, minutes := range timeSteps {
		if span <= maxTimeTicks*time.Duration(minutes)*time.Minute {
			step = minutes
			break
		}
	}
	year, month, today := from.Date()
	for n := 0; ; n += step { // time.Date handles days of 23 or 25 hours
		t := time.Date(year, month, today, 0, n, 0, 0, from.Location())
		if t.After(to) {
			return ticks
		}
		if t.Before(from) {
			continue
		}
		label := t.Format("15:04")
		if step >= minutesPerDay || label == "00:00" {
			label = t.Format("2 Jan")
		}
		ticks = append(ticks, tick{float64(t.Sub(from)) / float64(span), label})
	}
}
