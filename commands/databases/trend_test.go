package databases_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/trend"
)

func int64Pointer(n int64) *int64 { return &n }

// dayOfSamples is the history of a database that grows, was down for half an hour, and is busier than before.
func dayOfSamples() trend.History {
	now := time.Date(2026, 11, 23, 12, 0, 30, 0, time.UTC)
	h := trend.History{ReadAt: now, FirstPointAt: now.Add(-24 * time.Hour).Truncate(15 * time.Minute), OldestSampleAt: now.Add(-24 * time.Hour), PointWidth: 15 * time.Minute}
	for i := range int64(96) {
		p := trend.Point{At: h.FirstPointAt.Add(time.Duration(i) * h.PointWidth), Looks: 15, Up: 15, Seconds: int64Pointer(900)}
		p.Connections, p.Usable, p.Size, p.Transactions = int64Pointer(10+i/4), int64Pointer(40), int64Pointer((100+i/10)<<30), int64Pointer(900*(10+i%5))
		if i == 40 || i == 41 {
			p = trend.Point{At: p.At, Looks: 15}
		}
		h.Points = append(h.Points, p)
	}
	last := h.Points[95]
	last.Looks, last.Up, last.Seconds, last.Connections, last.Transactions = 1, 1, int64Pointer(60), int64Pointer(34), int64Pointer(60*50)
	h.LatestPoint = &last
	return h
}

func TestTrendSummarizesAndChartsRequestedPeriod(t *testing.T) {
	orders := ops.Target{Database: "orders"}
	ask := func(d *FakeTrends, words string) (answer.View, error) {
		tools := Tools{Targets: []ops.Target{orders}}
		if d != nil {
			tools.Trends = d
		}
		call, err := AllCommands(tools).ParseLine(words)
		if err != nil {
			return answer.View{}, err
		}
		return call.Answer(t.Context(), command.Asker{Person: ops.Person{TimeZone: "Europe/Berlin"}}, call.Targets)
	}
	d := &FakeTrends{History: dayOfSamples()}
	v, err := ask(d, "trend")
	if err != nil || d.Period != 24*time.Hour {
		t.Fatalf("got %v, period %s, want 24h", err, d.Period)
	}
	want := "Connections are at 34 of 40, the highest in this time. The database grew by 9 GB to 109 GB. Transactions are at 50 a second. The mean is 12. It did not answer for 30 minutes."
	if got := v.Lead.String(); got != want {
		t.Errorf("\n got %s\nwant %s", got, want)
	}
	text := v.FormatText()
	for _, words := range []string{
		"Connections: 34 now, 40 usable, lowest 10, highest 34\n  ▃▃▄▄▄▄▄▅▅▅ ▅▆▆▆▆▇▇▇▇▇███", "Size: 109 GB now, lowest 100 GB, highest 109 GB at 11:30",
		"No data about: time in statements a second, ",
	} {
		if !strings.Contains(text, words) {
			t.Errorf("want %q, got:\n%s", words, text)
		}
	}
	c := v.Parts[0].Chart
	if c.Lines[0].Points[40] != nil || c.Lines[0].Points[39] == nil || len(c.Lines[0].Points) != 96 {
		t.Errorf("got %d points, want 96 with a gap while the database was down", len(c.Lines[0].Points))
	}

	for words, hours := range map[string]int{"trend 3": 3, "trend orders 7d": 168, "trend 2W orders": 336, "trend 400d": 9600, "trend 6h": 6} {
		if _, err := ask(d, words); err != nil || d.Period != time.Duration(hours)*time.Hour {
			t.Errorf("%s: period = %s, %v, want %d hours", words, d.Period, err, hours)
		}
	}
	for _, words := range []string{"trend 0", "trend 401d", "trend 5x", "trend orders 99999999999999999999d"} {
		if _, err := ask(d, words); err == nil {
			t.Errorf("%s: got no error, want a refusal", words)
		}
	}
	if v, err := ask(&FakeTrends{}, "trend"); err != nil || !strings.Contains(v.Lead.String(), "has no data about orders") {
		t.Errorf("without samples: got %s, %v, want that there is no data", v.Lead, err)
	}
	if _, err := ask(nil, "trend"); err == nil || !strings.Contains(err.Error(), "stores no measurements") {
		t.Errorf("without a state database: error = %v, want that nothing is stored", err)
	}
}

func TestTrendShowsChartThatIsNamed(t *testing.T) {
	tools := Tools{Targets: ShopTargets, Trends: &FakeTrends{History: dayOfSamples()}}
	for words, want := range map[string]string{
		"trend orders":                    "Connections, Transactions",
		"trend orders chart=size":         "Size",
		"trend chart=SIZE orders 7d":      "Size",
		"charts chart=connections orders": "Connections",
		"trend orders chart=transactions": "Transactions",
		"trend orders 2w chart=lag":       "Replication lag",
		"trend chart=cache orders":        "Cache hit ratio",
		"trend chart=blocked orders":      "Blocked sessions and long transactions",
		"trend chart=statements orders":   "Time in statements a second",
	} {
		parts := Ask(t, tools, Ana, words).Short.Parts
		titles := ops.Map(parts, func(p answer.Part) string { return p.Chart.Title })
		if got := strings.Join(titles, ", "); got != want {
			t.Errorf("%s: charts = %s, want %s", words, got, want)
		}
	}
}

// A status has charts if there are samples. If the samples cannot be read, only the charts are missing.
func TestStatusHasChartsOnlyIfSamplesExist(t *testing.T) {
	tools := Tools{Trends: &FakeTrends{History: dayOfSamples()}}
	parts := tools.StatusCharts(t.Context(), command.Asker{}, ops.Target{Database: "orders"})
	if len(parts) != 2 || !parts[0].Chart.OmitsLatest || parts[1].Chart.Title != "Transactions" {
		t.Errorf("got %d parts, want 2 charts", len(parts))
	}
	for _, d := range []*FakeTrends{{Err: errors.New("away")}, {}} {
		tools.Trends = d
		if parts := tools.StatusCharts(t.Context(), command.Asker{}, ops.Target{Database: "orders"}); parts != nil {
			t.Errorf("with error %v and no samples: got charts, want none", d.Err)
		}
	}
}
