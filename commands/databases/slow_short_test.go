package databases_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/explain"
)

// askSlow asks about orders, which has these statistics and this load, and about the other databases of SlowTools.
func askSlow(t *testing.T, line string, stats postgres.SlowStatementReport, load postgres.Load) answer.View {
	t.Helper()
	tools := newSlowTools()
	tools.Targets = []ops.Target{Reporting, Orders}
	statements := FakeSlow{"orders": stats, "reporting": {ReportHeader: postgres.ReportHeader{Target: Reporting, At: Noon}}}
	readActivity := func(_ context.Context, database string) (activity postgres.ActivityReport) {
		activity.Status = HealthyStatus(statements[database].Target)
		if database == "orders" {
			activity.Load = load
		}
		return activity
	}

	explainer := &FakeExplainer{Report: SearchPlan()}
	if stats.Recent == nil {
		explainer.Report.Plan = nil
	}
	tools.ReadSlowStatements = statements.SlowStatements
	tools.ReadActivityWithLoad = readActivity
	tools.Explain = explainer.Explain
	return Ask(t, tools, Ana, line).FirstAnswer()
}

func TestSlowAnswersWithStatementCauseAndFix(t *testing.T) {
	withoutExtension := postgres.SlowStatementReport{ReportHeader: SlowSearchReport(Orders).ReportHeader}
	withoutExtension.Stats.Fault = &ops.Error{Message: "pg_stat_statements is not installed in this database"}
	fast := SlowSearchReport(Orders)
	fast.Recent, fast.Total.Worst = nil, fast.Total.Worst[1:2]
	loop := postgres.Load{IsMeasured: true, BusySessions: 0.6, Statements: []postgres.LoadStatement{{
		ID: 7, Query: "SELECT * FROM users WHERE id = $1", TimePercent: 100, CallsPerSecond: 2400,
		MeanTime: ops.Duration(50 * time.Microsecond), IsLooped: true,
	}}}

	var answers []string
	for _, test := range []struct {
		name, line string
		stats      postgres.SlowStatementReport
		load       postgres.Load
	}{
		{"missing index", "slow orders", SlowSearchReport(Orders), postgres.Load{}},
		{"overload", "slow orders", SlowSearchReport(Orders), OverloadedStatus(Orders).Load},
		{"overload without the extension", "slow orders", withoutExtension, OverloadedStatus(Orders).Load},
		{"idle without the extension", "slow orders", withoutExtension, postgres.Load{IsMeasured: true}},
		{"loop", "slow orders", fast, loop},
		{"fast", "slow orders", fast, postgres.Load{}},
		{"by mean time", "slow orders mean", SlowSearchReport(Orders), postgres.Load{}},
		{"two databases", "slow", SlowSearchReport(Orders), postgres.Load{}},
		{"two fast databases", "slow", fast, postgres.Load{}},
	} {
		answers = append(answers, "=== "+test.name+"\n"+askSlow(t, test.line, test.stats, test.load).FormatText()+"\n")
	}
	ExpectGolden(t, "slow_short.golden", strings.Join(answers, "\n"))
}

func TestExplainAnswersWithProblemAndFix(t *testing.T) {
	indexed := SearchPlan()
	indexed.Plan = indexed.Plan.Children[0].Children[1]
	cheap := indexed
	cheap.Matches = []explain.StatementMatch{{Calls: 400, TotalTime: 400 * 1e5, Rows: 400, Blocks: 1600, Query: "SELECT * FROM customers WHERE id = $1"}}
	refused := SearchPlan()
	refused.Plan, refused.Fault = nil, &ops.Error{Message: "no permission to read the tables of this statement"}

	var answers []string
	for _, explainer := range []*FakeExplainer{{Report: SearchPlan()}, {Report: indexed}, {Report: cheap}, {Report: refused}} {
		answers = append(answers, Ask(t, explainTools(explainer), Ana, "explain 4f3a9c orders").FirstAnswer().FormatText()+"\n")
	}
	ExpectGolden(t, "explain_short.golden", strings.Join(answers, "\n===\n"))
}
