package blockkit_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

var update = flag.Bool("update", false, "write the golden files anew")

var readAt = time.Date(2026, 11, 22, 21, 28, 3, 0, time.UTC)

func literalSpan(s string) answer.Span { return answer.Span{Kind: answer.Literal, Text: s} }

// goldenPosts has typical posts.
var goldenPosts = map[string]chat.Post{
	"status": {ButtonToken: "t0ken", View: answer.View{
		Title: "orders", Severity: ops.Critical,
		Lead: answer.PlainText("PostgreSQL 15.18, primary, up for 12 days. Two sessions wait for a lock."),
		Parts: []answer.Part{
			{Section: &answer.Section{Title: "Locks", Severity: ops.Critical, Summary: answer.PlainText("2 sessions blocked, the longest for 4 min"), Lines: []answer.Text{
				{{Text: "pid 4711 ("}, literalSpan("shop-web"), {Text: ") waits for pid 4700 ("}, literalSpan("nightly <!channel>"), {Text: ")"}},
				{{Text: "pid 4712 ("}, literalSpan("shop-web"), {Text: ") waits for pid 4711"}},
			}}},
			{Section: &answer.Section{Title: "Connections", Severity: ops.Warning, Summary: answer.PlainText("92 of 100 used"), Lines: []answer.Text{answer.PlainText("61 idle, 30 active, 1 idle in transaction")}}},
			{Section: &answer.Section{Title: "Replication", Severity: ops.Unknown, Summary: answer.PlainText("no right to read pg_stat_replication")}},
			{Section: &answer.Section{Title: "Cache", Severity: ops.OK, Summary: answer.PlainText("99.2 % of reads from memory")}},
			{Section: &answer.Section{Title: "Size", Severity: ops.OK, Summary: answer.PlainText("1.2 GB, 14 MB more than yesterday")}},
			{Code: &answer.Code{Title: "To see replication", Text: "GRANT pg_monitor TO dbbot;"}},
			{Table: &answer.Table{Title: "Statements by time", Columns: []answer.Column{{Name: "Statement"}, {Name: "Calls", AlignRight: true}, {Name: "Mean", AlignRight: true}}, Rows: [][]answer.Text{
				{{literalSpan("select * from items where order_id = $1")}, answer.PlainText("120,388"), answer.PlainText("1.2 ms")},
				{{literalSpan("update stock set n = n - $1")}, answer.PlainText("8,201"), nil},
			}}},
		},
		Notes:   []answer.Text{{{Text: "Read "}, {Kind: answer.Moment, When: readAt}, {Text: " in 38 ms, as role "}, literalSpan("dbbot")}, answer.PlainText("Nobody but you sees this.")},
		Buttons: []answer.Button{{Name: "Refresh"}, {Name: "Share"}},
	}},
	"overview": {SharedBy: "U0ANA", ButtonToken: "t0ken", View: answer.View{
		Title: "3 databases", Severity: ops.Critical,
		Parts: []answer.Part{
			{Section: &answer.Section{Title: "archive", Severity: ops.Critical, Summary: answer.PlainText("down: the connection was refused")}},
			{Section: &answer.Section{Title: "orders", Severity: ops.Warning, Summary: answer.PlainText("primary, 92 of 100 connections, 1.2 GB, 2 blocked")}},
			{Section: &answer.Section{Title: "reporting", Severity: ops.OK, Summary: answer.PlainText("replica, 3 of 100 connections, 1.1 GB, lag 0 s")}},
			{Section: &answer.Section{Title: "To type", Lines: []answer.Text{{literalSpan("/db help")}}}},
		},
		Notes:   []answer.Text{{{Text: "Read "}, {Kind: answer.Moment, When: readAt}}},
		Buttons: []answer.Button{{Name: "Refresh"}},
	}},
	"refusal": {View: answer.View{
		Title: "Not allowed",
		Lead:  answer.PlainText("Only engineers may change orders (production). Ask one of them."),
	}},
	"plan": {ButtonToken: "t0ken", View: answer.View{
		Title: "Apply 2 migrations to orders",
		Lead:  answer.Text{{Text: "Asked by "}, {Kind: answer.Mention, Text: "U0ANA"}, {Text: " in "}, {Kind: answer.Channel, Text: "C0ORDERS"}, {Text: "; needs "}, {Kind: answer.Strong, Text: "one lead"}, {Text: "."}},
		Parts: []answer.Part{{Code: &answer.Code{Title: "000042_add_index.up.sql", Text: "create index concurrently\n\ton orders (customer_id);\n"}}},
		Buttons: []answer.Button{
			{Name: "✅ Approve", Style: answer.Primary, Confirm: &answer.Confirm{Title: "Run this on orders?", Text: "2 migrations, in production.", Yes: "Run it", No: "Go back"}},
			{Name: "Reject", Style: answer.Danger},
		},
	}},
	"requests": {View: answer.View{
		Title: "What waits for you",
		Parts: []answer.Part{
			{Section: &answer.Section{
				Title: "#42 terminate 4242 on orders (production)", Summary: answer.Text{{Text: "asked by "}, {Kind: answer.Mention, Text: "U0ANA"}, {Text: ", "}, {Kind: answer.Link, Text: "its card", URL: permalink}}, Lines: []answer.Text{answer.PlainText("one lead has to agree")},
				Buttons: []answer.Button{{Name: "✅ Approve", Style: answer.Primary, Token: "t42"}, {Name: "Reject", Token: "t42"}},
			}},
			{Section: &answer.Section{Title: "#43 terminate 4243 on orders (production)", Buttons: []answer.Button{{Name: "✅ Approve", Style: answer.Primary, Token: "t43"}}}},
			{Section: &answer.Section{Title: "Now", Summary: answer.PlainText("▓▓▓▓▓▓▓▓▓▓▓░░░░░░░░░ 58 % · waiting for it to go")}},
		},
		Notes: []answer.Text{{{Text: "All of them: "}, {Kind: answer.Link, Text: "#db-ops", URL: permalink}}},
	}},
	"trend": {ButtonToken: "t0ken", View: answer.View{
		Title: "orders, the last 24 hours", Lead: answer.PlainText("Connections are at 34 of 37. The highest was 36."),
		Parts: []answer.Part{
			{Chart: newDayChart("Connections", answer.InNumbers, 30)}, {Chart: newDayChart("Transactions", answer.PerSecond, 12.5)}, {Chart: newDayChart("Size", answer.InBytes, 3e9)},
		},
	}},
	"empty": {},
}

// newDayChart returns a chart of one day with a gap of an hour and a half in the night.
func newDayChart(title string, unit answer.Unit, high float64) *answer.Chart {
	points := make([]*float64, 96)
	for i := range points {
		if i < 60 || i >= 66 {
			v := high * float64(1+i%24) / 24
			points[i] = &v
		}
	}
	return &answer.Chart{
		Title: title, Unit: unit, Start: readAt.Truncate(time.Hour), Step: 15 * time.Minute, Zone: "Europe/Berlin", Latest: points[95], ShowsPeaks: true,
		Lines: []answer.ChartLine{{Name: "in use", Points: points}}, Limit: &answer.ChartLimit{Name: "37 usable", Value: 37},
	}
}

func TestTypicalMessagesMatchGoldenFilesAndSlackLimits(t *testing.T) {
	for name, post := range goldenPosts {
		t.Run(name, func(t *testing.T) {
			blocks, text := blockkit.Message(post)
			compareWithGolden(t, name+".json", map[string]any{"blocks": blocks, "text": text})
			if violations := findViolations(t, post, "U0ANA", "C0ORDERS"); len(violations) > 0 {
				t.Errorf("violations = %q, want none", violations)
			}
		})
	}
	t.Run("home", func(t *testing.T) { compareWithGolden(t, "home.json", blockkit.HomeView(goldenPosts["status"])) })
}

func compareWithGolden(t *testing.T, name string, value any) {
	t.Helper()
	var got bytes.Buffer
	enc := json.NewEncoder(&got)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(value); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(path, got.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(want, got.Bytes()) {
		t.Errorf("%s differs (- want, + got); if that is intended, run go test -update\n%s",
			path, firstDifference(string(want), got.String()))
	}
}

// firstDifference returns the first line that differs.
func firstDifference(want, got string) string {
	a, b := strings.Split(want, "\n"), strings.Split(got, "\n")
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return "- " + a[i] + "\n+ " + b[i]
		}
	}
	return "one is longer"
}
