package databases_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func TestSlowCommandListsStatementsWithExplainButtons(t *testing.T) {
	tools := newSlowTools()
	ExpectGolden(t, "slow.golden", Ask(t, tools, Ana, "slow").FormatText()+"\n")
	view := Ask(t, tools, Ana, "slow orders")
	ExpectGolden(t, "slow_orders.golden", view.FormatText()+"\n")
	want := []string{"Explain 4f3a9c: explain 4f3a9c orders", "Explain ff0000: explain ff0000 orders"}
	if got := ListButtons(view); !slices.Equal(got, want) {
		t.Errorf("buttons = %q, want %q", got, want)
	}
}

// The answer says what dbbot could not read, and how to change that.
func TestSlowCommandExplainsUnreadableStatistics(t *testing.T) {
	tools := newSlowTools()
	s := SlowSearchReport(Orders)
	s.Recent, s.Server.Value.User = nil, "dbbot"
	s.Stats.Value = postgres.StatementStats{SinceReset: Days, EvictionCount: 12, MaxStatements: 5000, HiddenTime: 30, TotalTime: 100}
	s.TextFault = &ops.Error{Message: "took longer than 1 s"}
	tools.ReadSlowStatements = FakeSlow{"orders": s}.SlowStatements
	tools.Explain = (&FakeExplainer{}).Explain
	ExpectGolden(t, "slow_unseen.golden", Ask(t, tools, Ana, "slow orders").FormatText()+"\n")
	s.Stats.Fault = ops.NewError(ops.Words("pg_stat_statements is not installed in this database"), ops.SQL("CREATE EXTENSION pg_stat_statements;"), nil)
	tools.ReadSlowStatements = FakeSlow{"orders": s}.SlowStatements
	tools.Explain = (&FakeExplainer{}).Explain
	if view := Ask(t, tools, Ana, "slow orders"); view.Severity != ops.Unknown || !strings.Contains(view.FormatText(), "Statements: unknown, pg_stat_statements is not installed in this database\n  CREATE EXTENSION pg_stat_statements;") {
		t.Errorf("got %s\nwant severity unknown and CREATE EXTENSION", view.FormatText())
	}
}

func TestSlowCommandParsesSortOrder(t *testing.T) {
	for line, want := range map[string]postgres.StatementOrder{
		"slow": postgres.ByTotalTime, "slow orders Calls": postgres.ByCalls, "mean slow of orders": postgres.ByMeanTime, "slow total": postgres.ByTotalTime,
	} {
		asked := &orderRecorder{}
		tools := Tools{Targets: ShopTargets}
		tools.ReadSlowStatements = asked.SlowStatements
		tools.Explain = (&FakeExplainer{}).Explain
		if Ask(t, tools, Ana, line); asked.by != want {
			t.Errorf("%s: order = %q, want %q", line, asked.by, want)
		}
	}
	_, err := AllCommands(newSlowTools()).ParseLine("slow ordesr")
	if output, ok := errors.AsType[*ops.Error](err); !ok || output.Message != "“ordesr” is not a database and not a sort order." || !strings.Contains(output.Hint, "total, mean and calls") {
		t.Errorf("error = %v, want one that lists the sort orders", err)
	}
}

// orderRecorder handles questions about several databases at the same time.
type orderRecorder struct {
	mu sync.Mutex
	by postgres.StatementOrder
}

func (o *orderRecorder) SlowStatements(_ context.Context, _ string, by postgres.StatementOrder) postgres.SlowStatementReport {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.by = by
	return postgres.SlowStatementReport{}
}

// Problems of running statements come before the statistics, which only count statements that have ended.
func TestSlowCommandShowsBlockedSessionsBeforeStatistics(t *testing.T) {
	tools := newSlowTools()
	statements := FakeSlow{"orders": SlowSearchReport(Orders)}
	reports := fakeReports{activity: map[string]postgres.ActivityReport{"orders": activityOf(BlockedStatus(Orders))}}
	tools.ReadSlowStatements = statements.SlowStatements
	tools.ReadActivityWithLoad = reports.Activity
	tools.Explain = (&FakeExplainer{}).Explain
	view := Ask(t, tools, Lee, "slow orders")
	if text := view.FormatText(); view.Severity != ops.Critical || !strings.HasPrefix(view.Lead.String(), "An idle transaction blocks 2 sessions") || !strings.Contains(text, "Terminate pid 4242") {
		t.Errorf("got %s\nwant the blocked sessions first, as critical", text)
	}
}
