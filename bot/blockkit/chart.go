package blockkit

import (
	"cmp"
	"math"
	"time"

	"github.com/dbbot/dbbot/commands/answer"

	"github.com/slack-go/slack"
)

// drawChart draws a chart as a line of text. For the first two charts of a message, Slack's chart block follows.
func (p *page) drawChart(c *answer.Chart, reservedCharacters int) {
	section := chartAsSection(c)
	block, size := barChartOfFirstLine(c)
	hasBlock := !p.isSlackView && p.chartCount < maxCharts && block != nil
	hasRoom := !p.lacksRoomForBlocks(2) && size+sectionHeadline(section).size+lineBreakSize <= p.charactersLeft-reservedCharacters
	p.drawSection(section, reservedCharacters)
	if !hasBlock || !hasRoom {
		return
	}
	p.flushRichText()
	block.BlockID = p.newBlockID("chart")
	p.addBlock(block)
	p.charactersLeft -= size
	p.chartCount++
}

// chartAsSection returns the chart's title and values as one line of text.
func chartAsSection(c *answer.Chart) *answer.Section {
	return &answer.Section{Title: c.Title, Summary: answer.PlainText(c.DescribeFirstLine())}
}

// barChartOfFirstLine draws the first line of a chart as bars. Slack's line chart needs a value for each point, so a gap would
// look like zero. In a bar chart, a gap only has no bar. barChartOfFirstLine returns nil if there is nothing to draw.
func barChartOfFirstLine(c *answer.Chart) (block *slack.DataVisualizationBlock, size int) {
	sampled := c.Downsample(maxPoints)
	sampled.Lines = sampled.Lines[:min(len(sampled.Lines), 1)]
	_, high, ok := sampled.Range()
	if !ok || oneLine(c.Title, maxChartTitle) == "" || sampled.Step <= 0 {
		return nil, 0
	}
	scale := c.Unit.ScaleFor(high)
	points := sampled.Lines[0].Points
	labels, ok := pointTimeLabels(sampled)
	if !ok {
		return nil, 0
	}
	data := make([]slack.DataVisualizationDataPoint, len(points))
	for i, v := range points {
		data[i].Label = labels[i]
		if v != nil {
			data[i].Value = roundToThreeSignificantDigits(*v / scale.Factor)
		}
		size += 2 * runeCount(labels[i])
	}
	zone := sampled.TimeOf(0).Location().String()
	axis := slack.NewDataVisualizationAxisConfig(labels...).WithXLabel(oneLine(zone, maxChartTitle))
	if unit := oneLine(scale.Suffix, maxChartTitle); unit != "" {
		axis = axis.WithYLabel(unit)
	}
	name := cmp.Or(oneLine(sampled.Lines[0].Name, maxPointName), oneLine(c.Title, maxPointName))
	chart := slack.NewDataVisualizationBarChart(axis, slack.NewDataVisualizationDataSeries(name, data...))
	title := oneLine(c.Title+", "+sampled.DescribePoint(), maxChartTitle)
	return &slack.DataVisualizationBlock{Type: slack.MBTDataVisualization, Title: title, Chart: chart}, size + runeCount(title)
}

// pointTimeLabels returns the times of the points in a short form. Slack requires distinct labels, so the second hour after
// the clocks are set back also has its zone. areDistinct is false if labels are still equal.
func pointTimeLabels(c answer.Chart) (labels []string, areDistinct bool) {
	n := len(c.Lines[0].Points)
	layout := "15:04"
	switch {
	case c.Step >= 24*time.Hour:
		layout = "2 Jan"
	case time.Duration(n-1)*c.Step >= 24*time.Hour:
		layout = "2 Jan 15:04"
	}
	used := map[string]bool{}
	labels = make([]string, n)
	for i := range labels {
		labels[i] = c.TimeOf(i).Format(layout)
		if used[labels[i]] {
			labels[i] = c.TimeOf(i).Format("2 Jan 15:04 MST")
		}
		used[labels[i]] = true
	}
	return labels, len(used) == n
}

// roundToThreeSignificantDigits rounds to three significant digits, which is enough for a drawing. Values beyond ±1e15 become
// ±1e15.
func roundToThreeSignificantDigits(v float64) float64 {
	v = min(max(v, -1e15), 1e15)
	if math.Abs(v) < 1e-15 || math.IsNaN(v) {
		return 0
	}
	power := math.Pow(10, 2-math.Floor(math.Log10(math.Abs(v))))
	return math.Round(v*power) / power
}
