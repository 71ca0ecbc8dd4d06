package databases

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/trend"
)

const (
	defaultTrendHours = 24
	maxTrendHours     = 400 * 24 // dbbot deletes older samples
)

func TrendsCommand(trends TrendReader) command.Command {
	return command.QuestionCommand(command.Question[trendQuestion]{
		CommandInfo: command.TrendInfo,
		Parse:       parseTrendQuestion,
		Answer: func(
			ctx context.Context, asker command.Asker, question trendQuestion, targets []ops.Target,
		) (answer.View, error) {
			if trends == nil {
				return answer.View{}, command.ErrNoTrends
			}
			history, err := trends.ReadHistory(ctx, targets[0].Database, question.period)
			if err != nil {
				return answer.View{}, err
			}
			found := databaseTrend{targets[0], question.period, history, asker.Person.TimeZone}
			return found.view(question.chartID), nil
		},
	})
}

type trendQuestion struct {
	period  time.Duration
	chartID string // empty for the main charts
}

// chartIDs has the words with which people ask for a chart.
var chartIDs = map[string]string{
	"connections":  "connections",
	"transactions": "transactions",
	"statements":   "statement_time",
	"blocked":      "blocking",
	"cache":        "cache_hit_ratio",
	"size":         "size",
	"lag":          "replication_lag",
}

const otherChartsText = "For more, add chart=size, chart=statements, chart=blocked, chart=cache or chart=lag."

func parseTrendQuestion(v command.Values) (trendQuestion, []ops.Target, error) {
	hours, isGiven := v.Number("hours")
	if !isGiven {
		hours = defaultTrendHours
	}
	if hours > maxTrendHours {
		return trendQuestion{}, nil, &ops.Error{Message: "dbbot keeps 400 days.", Hint: "Use 400d or less."}
	}

	word := v.Word("chart")
	chartID, isKnown := chartIDs[strings.ToLower(word)]
	if word != "" && !isKnown {
		return trendQuestion{}, nil, &ops.Error{
			Message: fmt.Sprintf("There is no chart called “%s”.", answer.ShortName(word)),
			Hint:    otherChartsText,
		}
	}
	return trendQuestion{period: time.Duration(hours) * time.Hour, chartID: chartID}, v.Databases(), nil
}

// databaseTrend is the history of one database, shown in the asker's time zone.
type databaseTrend struct {
	target   ops.Target
	lookBack time.Duration
	trend.History
	timeZone string
}

func (d databaseTrend) view(chartID string) answer.View {
	database := answer.ShortName(d.target.Database)
	view := answer.View{Title: fmt.Sprintf("%s, the last %s", database, answer.PeriodText(d.lookBack)), Buttons: answer.RefreshAndShareButtons()}
	if len(d.Points) == 0 {
		view.Lead = answer.PlainText("dbbot has no data about " + database + " for this time. " +
			"It collects data every minute while it runs. Try again soon.")
		if !d.OldestSampleAt.IsZero() {
			view.Notes = []answer.Text{{{Text: "The oldest data is from "}, answer.MomentSpan(d.OldestSampleAt), {Text: "."}}}
		}
		view.Short = answer.NewShort(ops.NoSeverity, "No data about "+database+" for the last "+answer.PeriodText(d.lookBack))
		view.Short.Lead, view.Short.Notes = answer.PlainText("dbbot collects data every minute while it runs. Try again soon."), view.Notes
		return view
	}
	view.Lead = answer.PlainText(d.summarizeTrend())
	view.Short = d.shortAnswer()
	if chartID != "" {
		view.Short = d.buildChartAnswer(chartID)
	}
	var emptyCharts []string
	for _, c := range d.charts() {
		if _, _, hasValues := c.Range(); hasValues {
			view.Parts = append(view.Parts, answer.Part{Chart: &c})
		} else {
			emptyCharts = append(emptyCharts, strings.ToLower(c.Title[:1])+c.Title[1:])
		}
	}
	if len(d.Points) == 1 && d.Points[0].Looks == 1 {
		view.Notes = append(view.Notes, answer.PlainText(
			"These are the first values. Rates, such as transactions a second, appear after a minute."))
	} else if len(emptyCharts) > 0 {
		view.Notes = append(view.Notes, answer.PlainText(
			"No data about: "+strings.Join(emptyCharts, ", ")+". See /db status "+database+"."))
	}
	if d.beginsLate() {
		view.Notes = append(view.Notes, answer.Text{{Text: "dbbot has data since "}, answer.MomentSpan(d.OldestSampleAt), {Text: "."}})
	}
	view.Notes = append(view.Notes, answer.PlainText(fmt.Sprintf(
		"Each point covers %s. Connections, sessions, size and lag show the highest value, the others the mean.", answer.PeriodText(d.PointWidth))))
	return view
}

// shortAnswer says whether the database was available, what changed, and shows the two most important charts.
func (d databaseTrend) shortAnswer() *answer.View {
	database, period := answer.ShortName(d.target.Database), answer.PeriodText(d.lookBack)
	short := answer.NewShort(ops.NoSeverity, database+" answered every check in the last "+period)
	if minutes := d.countDownMinutes(); minutes > 0 {
		short.Title = database + " did not answer for " + ops.FormatCount(minutes, "minute") + " in the last " + period
	}
	short.Lead = answer.Textf("%s",
		answer.JoinNonEmpty(" ", d.describeConnections(), d.describeNotableGrowth(), d.describeUnusualThroughput(), d.describeDeadlocks()))

	short.Parts = d.mainCharts()
	short.Notes = []answer.Text{d.describeSource(), answer.PlainText(otherChartsText)}
	return short
}

// buildChartAnswer shows the one chart that the question names.
func (d databaseTrend) buildChartAnswer(chartID string) *answer.View {
	chart, _ := ops.Find(d.charts(), func(c answer.Chart) bool { return c.ID == chartID })
	database := answer.ShortName(d.target.Database)
	title := fmt.Sprintf("%s: %s, the last %s", chart.Title, database, answer.PeriodText(d.lookBack))

	short := answer.NewShort(ops.NoSeverity, title)
	short.Parts = []answer.Part{{Chart: &chart}}
	short.Notes = []answer.Text{d.describeSource()}
	return short
}

func (d databaseTrend) describeSource() answer.Text {
	database := answer.ShortName(d.target.Database)
	note := answer.PlainText(answer.JoinNonEmpty(" · ", database, answer.ShortName(d.target.Environment)))
	if d.beginsLate() {
		note = answer.Textf("%v · data since %v", note, answer.MomentSpan(d.OldestSampleAt))
	}
	return note
}

// beginsLate reports whether dbbot has no samples for the beginning of the period.
func (d databaseTrend) beginsLate() bool {
	return d.OldestSampleAt.After(d.ReadAt.Add(-d.lookBack).Add(d.PointWidth))
}

// mainCharts are the charts of connections and transactions, if they have values.
func (d databaseTrend) mainCharts() (parts []answer.Part) {
	for _, c := range d.charts()[:2] {
		if _, _, hasValues := c.Range(); hasValues {
			c.OmitsLatest = true
			parts = append(parts, answer.Part{Chart: &c})
		}
	}
	return parts
}

func (d databaseTrend) summarizeTrend() string {
	outage := ""
	if minutes := d.countDownMinutes(); minutes > 0 {
		outage = "It did not answer for " + ops.FormatCount(minutes, "minute") + "."
	}
	return answer.JoinNonEmpty(" ", d.describeConnections(), d.describeNotableGrowth(), d.describeUnusualThroughput(), outage, d.describeDeadlocks())
}

func (d databaseTrend) countDownMinutes() (minutes int) {
	for _, p := range d.Points {
		minutes += int(p.Looks - p.Up)
	}
	return minutes
}

func (d databaseTrend) describeDeadlocks() string {
	count := 0
	for _, p := range d.Points {
		if p.Deadlocks != nil {
			count += int(*p.Deadlocks)
		}
	}
	if count == 0 {
		return ""
	}
	return "There " + ops.Plural(count, "was", "were") + " " + ops.FormatCount(count, "deadlock") + "."
}

func (d databaseTrend) describeConnections() string {
	switch {
	case d.LatestPoint == nil:
		return "dbbot has no data for the last minutes."
	case d.LatestPoint.Up == 0:
		return "It does not answer now."
	case d.LatestPoint.Connections == nil || d.LatestPoint.Usable == nil:
		return ""
	}
	now, highest := *d.LatestPoint.Connections, *d.LatestPoint.Connections
	for _, p := range d.Points {
		if p.Connections != nil {
			highest = max(highest, *p.Connections)
		}
	}
	text := fmt.Sprintf("Connections are at %d of %d", now, *d.LatestPoint.Usable)
	if now == highest {
		return text + ", the highest in this time."
	}
	return fmt.Sprintf("%s. The highest was %d.", text, highest)
}

// minNotableGrowth is the smallest change of the size that the lead mentions, as a share of the size.
const minNotableGrowth = 0.005

func (d databaseTrend) describeNotableGrowth() string {
	var first, last int64
	for _, p := range d.Points {
		if p.Size != nil {
			first, last = cmp.Or(first, *p.Size), *p.Size
		}
	}

	growth := last - first
	if first == 0 || math.Abs(float64(growth)) < minNotableGrowth*float64(first) {
		return ""
	}

	verb := "grew"
	if growth < 0 {
		verb = "shrank"
	}

	return fmt.Sprintf("The database %s by %s to %s.", verb, ops.Bytes(max(growth, -growth)), ops.Bytes(last))
}

// minNotableFactor is by which factor the current throughput must differ from the mean before the lead mentions it.
const minNotableFactor = 2

func (d databaseTrend) describeUnusualThroughput() string {
	var transactions, seconds int64
	for _, p := range d.Points {
		if p.Transactions != nil && p.Seconds != nil {
			transactions, seconds = transactions+*p.Transactions, seconds+*p.Seconds
		}
	}
	if d.LatestPoint == nil || seconds == 0 || transactions == 0 {
		return ""
	}
	now, isKnown := d.LatestPoint.PerSecond(d.LatestPoint.Transactions)
	mean := float64(transactions) / float64(seconds)
	if !isKnown || now < minNotableFactor*mean && now*minNotableFactor > mean {
		return ""
	}
	return fmt.Sprintf("Transactions are at %s a second. The mean is %s.", answer.FormatDecimal(now, 1), answer.FormatDecimal(mean, 1))
}

// charts returns the charts of a history, the most important first.
func (d databaseTrend) charts() []answer.Chart {
	var usable *answer.ChartLimit
	if d.LatestPoint != nil && d.LatestPoint.Usable != nil {
		slots := float64(*d.LatestPoint.Usable)
		usable = &answer.ChartLimit{Name: answer.InNumbers.Format(slots) + " usable", Value: slots}
	}
	return []answer.Chart{
		d.addTrendLines(answer.Chart{ID: "connections", Title: "Connections", ShowsPeaks: true, Limit: usable},
			gaugeSeries("in_use", "in use", 1, func(p trend.Point) *int64 { return p.Connections }),
			gaugeSeries("running", "running", 1, func(p trend.Point) *int64 { return p.Active })),
		d.addTrendLines(answer.Chart{ID: "transactions", Title: "Transactions", Unit: answer.PerSecond},
			rateSeries("transactions", "transactions", 1, func(p trend.Point) *int64 { return p.Transactions })),
		d.addTrendLines(answer.Chart{ID: "statement_time", Title: "Time in statements a second", Unit: answer.InSeconds},
			rateSeries("in_statements", "in statements", 1000, func(p trend.Point) *int64 { return p.Spent })),
		d.addTrendLines(answer.Chart{ID: "blocking", Title: "Blocked sessions and long transactions", ShowsPeaks: true},
			gaugeSeries("blocked", "blocked", 1, func(p trend.Point) *int64 { return p.Blocked }),
			gaugeSeries("idle_in_transaction", "idle in transaction", 1, func(p trend.Point) *int64 { return p.IdleInTransaction })),
		d.addTrendLines(answer.Chart{
			ID: "cache_hit_ratio", Title: "Cache hit ratio", Unit: answer.InPercent, AxisFromLowest: true,
		},
			chartSeries{id: "cache_hits", name: "cache hits", valueAt: trend.Point.CacheHitPercent}),
		d.addTrendLines(answer.Chart{
			ID: "size", Title: "Size", Unit: answer.InBytes, ShowsPeaks: true, AxisFromLowest: true,
		},
			gaugeSeries("size", "size", 1, func(p trend.Point) *int64 { return p.Size })),
		d.addTrendLines(answer.Chart{
			ID: "replication_lag", Title: "Replication lag", Unit: answer.InSeconds, ShowsPeaks: true,
		},
			gaugeSeries("lag", "lag", 1000, func(p trend.Point) *int64 { return p.Lag })),
	}
}

type chartSeries struct {
	id, name string
	valueAt  func(trend.Point) (float64, bool)
}

// addTrendLines adds lines and the time axis to a chart.
func (d databaseTrend) addTrendLines(c answer.Chart, lines ...chartSeries) answer.Chart {
	c.Start, c.Step, c.Zone = d.FirstPointAt, d.PointWidth, d.timeZone
	c.Lines = ops.Map(lines, func(l chartSeries) answer.ChartLine {
		return answer.ChartLine{ID: l.id, Name: l.name, Points: d.Series(l.valueAt)}
	})
	if d.LatestPoint != nil {
		if now, ok := lines[0].valueAt(*d.LatestPoint); ok {
			c.Latest = &now
		}
	}
	return c
}

// gaugeSeries is a line of measured values, divided by unit.
func gaugeSeries(id, name string, unit float64, value func(trend.Point) *int64) chartSeries {
	return chartSeries{id: id, name: name, valueAt: func(p trend.Point) (float64, bool) {
		if v := value(p); v != nil {
			return float64(*v) / unit, true
		}
		return 0, false
	}}
}

// rateSeries is a line of rates per second, divided by unit.
func rateSeries(id, name string, unit float64, value func(trend.Point) *int64) chartSeries {
	return chartSeries{id: id, name: name, valueAt: func(p trend.Point) (float64, bool) {
		rate, ok := p.PerSecond(value(p))
		return rate / unit, ok
	}}
}

const (
	statusChartsPeriod  = 6 * time.Hour
	statusChartsTimeout = 250 * time.Millisecond // reading takes a few milliseconds, and the status does not wait longer for charts
)

// StatusCharts are the two most important charts, for the end of a status: connections and transactions. If the samples cannot be
// read quickly, there are none, and no error, because the charts are not important during an incident.
func (t Tools) StatusCharts(ctx context.Context, asker command.Asker, target ops.Target) []answer.Part {
	if t.Trends == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, statusChartsTimeout)
	defer cancel()
	history, err := t.Trends.ReadHistory(ctx, target.Database, statusChartsPeriod)
	if err != nil || len(history.Points) < 2 {
		return nil
	}
	return databaseTrend{target, statusChartsPeriod, history, asker.Person.TimeZone}.mainCharts()
}
