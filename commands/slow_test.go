package commands

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

type fakeSlow map[string]postgres.SlowStatementReport

func (f fakeSlow) SlowStatements(_ context.Context, database string, by postgres.StatementOrder) postgres.SlowStatementReport {
	s := f[database]
	s.Order = by
	return s
}

// slowSearchReport is the database of a shop whose search has become slow.
func slowSearchReport(target ops.Target) postgres.SlowStatementReport {
	const whole = 40 * minutes
	ms := ops.Duration(time.Millisecond)
	search := postgres.StatementCost{
		ID: 0x4f3a9c0000000001, Query: "SELECT * FROM orders WHERE note LIKE $1 ORDER BY placed DESC LIMIT $2",
		Calls: 12_000, TotalTime: 24 * minutes, MaxTime: 9 * seconds, Deviation: 300 * ms, Rows: 240_000, BlocksHit: 7_000_000, BlocksRead: 21_000_000,
		TempBytes: 90 << 30, IOTime: 10 * minutes, AllStatementsTime: whole,
	}
	pay := postgres.StatementCost{
		ID: -0x100000000000000, Query: "UPDATE orders SET paid = $1 WHERE id = $2", Calls: 400_000, TotalTime: 10 * minutes,
		MaxTime: 2 * ms, Deviation: ms / 10, Rows: 400_000, BlocksHit: 3_000_000, AllStatementsTime: whole,
	}
	others := []postgres.StatementCost{search, pay}
	for i, text := range []postgres.NormalizedSQL{
		"REFRESH MATERIALIZED VIEW sales", "SELECT sum(total) FROM orders WHERE placed > $1", "SELECT * FROM customers WHERE id = $1",
		"SELECT $1", "COMMIT",
	} {
		others = append(others, postgres.StatementCost{ID: int64(i+1) << 56, Query: text, Calls: int64(1 + i*1000), TotalTime: minutes / ops.Duration(i+1), JITTime: minutes / 4, AllStatementsTime: whole})
	}
	lately := search
	lately.Calls, lately.TotalTime, lately.AllStatementsTime = 400, 50*seconds, 55*seconds
	s := postgres.SlowStatementReport{
		ReportHeader: postgres.ReportHeader{Target: target, At: noon, Took: 14 * time.Millisecond},
		Total:        postgres.StatementCosts{Period: 4 * days, TotalTime: whole, Worst: others},
		Recent:       &postgres.StatementCosts{Period: 2 * minutes, TotalTime: 55 * seconds, Worst: []postgres.StatementCost{lately}},
	}
	s.Stats.Value = postgres.StatementStats{SinceReset: 4 * days, TracksIOTime: true, MaxStatements: 5000}
	return s
}

func slowTools(t *testing.T) Tools {
	tools := statusTools(t)
	quiet := postgres.SlowStatementReport{ReportHeader: postgres.ReportHeader{Target: reporting, At: noon}}
	tools.Reader = fakeReader(fakeSlow{"orders": slowSearchReport(orders), "reporting": quiet, "archive": {ReportHeader: postgres.ReportHeader{Target: archive, At: noon, Down: downStatus(archive).Down}}})
	return tools
}

func TestSlowListsStatementsWithExplainButtons(t *testing.T) {
	tools := slowTools(t)
	expectGolden(t, "slow.golden", ask(t, tools, ana, "slow").FormatText()+"\n")
	view := ask(t, tools, ana, "slow orders")
	expectGolden(t, "slow_orders.golden", view.FormatText()+"\n")
	want := []string{"Explain 4f3a9c: explain 4f3a9c orders", "Explain ff0000: explain ff0000 orders"}
	if got := listButtons(view); !slices.Equal(got, want) {
		t.Errorf("buttons = %q, want %q", got, want)
	}
}

// The answer says what dbbot could not read, and how to change that.
func TestSlowExplainsUnreadableStatistics(t *testing.T) {
	tools := slowTools(t)
	s := slowSearchReport(orders)
	s.Recent, s.Server.Value.User = nil, "dbbot"
	s.Stats.Value = postgres.StatementStats{SinceReset: days, EvictionCount: 12, MaxStatements: 5000, HiddenTime: 30, TotalTime: 100}
	s.TextFault = &ops.Error{Message: "took longer than 1 s"}
	tools.Reader = fakeReader(fakeSlow{"orders": s})
	expectGolden(t, "slow_unseen.golden", ask(t, tools, ana, "slow orders").FormatText()+"\n")
	s.Stats.Fault = &ops.Error{Message: "pg_stat_statements is not installed in this database", Hint: "CREATE EXTENSION pg_stat_statements;"}
	tools.Reader = fakeReader(fakeSlow{"orders": s})
	if view := ask(t, tools, ana, "slow orders"); view.Severity != ops.Unknown || !strings.Contains(view.FormatText(), "this database.\n\nStatements: unknown\n  CREATE EXTENSION pg_stat_statements;") {
		t.Errorf("got %s\nwant severity unknown and CREATE EXTENSION", view.FormatText())
	}
}

func TestSlowParsesSortOrder(t *testing.T) {
	for line, want := range map[string]postgres.StatementOrder{
		"slow": postgres.ByTotalTime, "slow orders Calls": postgres.ByCalls, "mean slow of orders": postgres.ByMeanTime, "slow total": postgres.ByTotalTime,
	} {
		asked := &orderRecorder{}
		if ask(t, Tools{Targets: shopTargets, Reader: fakeReader(asked)}, ana, line); asked.by != want {
			t.Errorf("%s: order = %q, want %q", line, asked.by, want)
		}
	}
	_, err := All(slowTools(t)).ParseLine("slow ordesr")
	if output, ok := errors.AsType[*ops.Error](err); !ok || output.Message != "“ordesr” is not a database and not a sort order." || !strings.Contains(output.Hint, "total, mean and calls") {
		t.Errorf("error = %v, want one that lists the sort orders", err)
	}
}

// orderRecorder handles questions about several databases at the same time.
type orderRecorder struct {
	mu sync.Mutex
	by postgres.StatementOrder
}

func (a *orderRecorder) SlowStatements(_ context.Context, _ string, by postgres.StatementOrder) postgres.SlowStatementReport {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.by = by
	return postgres.SlowStatementReport{}
}

func TestCapitalizeLeavesIdentifiersUnchanged(t *testing.T) {
	for s, want := range map[string]string{
		"nobody waits":                        "Nobody waits",
		"pg_stat_statements is not installed": "pg_stat_statements is not installed",
		"":                                    "",
	} {
		if got := answer.Capitalize(s); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Problems of running statements come before the statistics, which only count statements that have ended.
func TestSlowShowsBlockedSessionsBeforeStatistics(t *testing.T) {
	tools := slowTools(t)
	tools.Reader = fakeReader(struct {
		fakeSlow
		fakeReports
	}{fakeSlow{"orders": slowSearchReport(orders)}, fakeReports{activity: map[string]postgres.ActivityReport{"orders": activityOf(blockedStatus(orders))}}})
	view := ask(t, tools, lee, "slow orders")
	if text := view.FormatText(); view.Severity != ops.Critical || !strings.HasPrefix(view.Lead.String(), "2 sessions are blocked") || !strings.Contains(text, "Terminate pid 4242") {
		t.Errorf("got %s\nwant the blocked sessions first, as critical", text)
	}
}
