package incidents_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/postgres/explain"
	"github.com/dbbot/dbbot/ops/status/trend"
)

// statementReading returns the reading at a time, of a statement that got slower at noon, as the server sends it.
func statementReading(t *testing.T, at time.Time, calls int64, milliseconds float64, blocks int64, indexes ...trend.UsedIndex) (trend.StatementReading, string) {
	t.Helper()
	r := trend.StatementReading{
		At: at, ServerStartedAt: Noon.Add(-time.Hour), CountedSince: Noon.Add(-time.Hour), CountedSeconds: at.Sub(Noon.Add(-time.Hour)).Seconds(),
		Statements: map[int64]trend.StatementCost{SearchStatement.ID: {Calls: calls, Milliseconds: milliseconds, Blocks: blocks}}, Indexes: indexes,
	}
	data, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	return r, string(data)
}

// The line names the statement, the change and the index, and has a button for the index if the policy allows it.
func TestStatementSlowerAfterChangeIsReportedWithIndexFix(t *testing.T) {
	t.Parallel()
	dropped := trend.UsedIndex{Name: "orders_note", Table: "public.orders", FirstColumn: "note", Definition: "CREATE UNIQUE INDEX orders_note ON public.orders USING btree (note)"}
	onTotal := trend.UsedIndex{Name: "orders_total", Table: "public.orders", FirstColumn: "total", Definition: "CREATE INDEX orders_total ON public.orders USING btree (total)"}
	plan := answer.View{Short: &answer.View{}, Commit: answer.LiteralSpan("9115cc1")}
	planView, err := json.Marshal(plan)
	if err != nil {
		t.Fatal(err)
	}
	promotion := approval.Request{ID: 12, Command: "deploy promote", Plan: json.RawMessage(`{"app": "web", "commit": "9115cc1aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"}`)}
	const slower = "1 statement is slower since 9115cc1: SELECT … FROM orders 4 ms → 310 ms, 100% of the time."
	for name, tt := range map[string]struct {
		request  approval.Request
		indexes  []trend.UsedIndex
		edit     func(*explain.Report)
		run      policy.StatementKinds
		want     string
		wantCall string
	}{
		"a missing index": {request: promotion, indexes: []trend.UsedIndex{onTotal}, want: slower + " An index on orders (note) is missing.", wantCall: "Request index: run CREATE INDEX CONCURRENTLY ON public.orders (note) orders"},
		"a dropped index": {request: promotion, indexes: []trend.UsedIndex{onTotal, dropped}, want: slower + " 9115cc1 dropped the index orders_note.", wantCall: "Restore index: run CREATE UNIQUE INDEX CONCURRENTLY orders_note ON public.orders USING btree (note) orders"},
		"an index that is still there": {
			request: promotion, indexes: []trend.UsedIndex{dropped}, want: slower,
			edit: func(e *explain.Report) {
				e.PlanContext.Tables[0].Indexes = []explain.PlanIndex{{Name: "orders_note", Columns: []string{"note"}}}
			},
		},
		"without the right to run statements": {request: promotion, run: policy.StatementKinds{"rows"}, want: slower + " An index on orders (note) is missing.\nCREATE INDEX CONCURRENTLY ON public.orders (note);"},
		"without a plan":                      {request: promotion, edit: func(e *explain.Report) { e.Plan = nil }, want: slower},
		"a statement of dbbot":                {request: promotion, edit: func(e *explain.Report) { e.Matches[0].IsDbbots = true }},
		"a statement that is gone":            {request: promotion, edit: func(e *explain.Report) { e.Matches = nil }},
		"a migration from a commit":           {request: approval.Request{ID: 12, Command: "migrate up", PlanView: planView}, edit: func(e *explain.Report) { e.Plan = nil }, want: slower},
		"a migration from a folder":           {request: approval.Request{ID: 12, Command: "migrate up"}, edit: func(e *explain.Report) { e.Plan = nil }, want: strings.Replace(slower, "9115cc1", "#12", 1)},
	} {
		e := SearchPlan()
		e.PlanContext.Tables[0].Indexes = nil
		if tt.edit != nil {
			tt.edit(&e)
		}
		if tt.run == nil {
			tt.run = policy.StatementKinds{"upkeep"}
		}
		before, _ := statementReading(t, Noon.Add(-5*time.Minute), 1000, 4000, 12_000, tt.indexes...)
		after, _ := statementReading(t, Noon.Add(time.Minute), 1100, 4400, 13_200)
		_, latest := statementReading(t, Noon.Add(30*time.Minute), 1200, 4400+31_000, 2e6)
		rules := policy.Policy{Entries: []policy.Entry{{Environments: []string{"*"}, Run: tt.run}}}
		tools := Tools{
			Targets: ShopTargets, Reader: FakeJSONQuerier{"orders": latest},
			Explain:          (&FakeExplainer{Report: e}).Explain,
			StatementButtons: rows.Tools{Policy: rules},
		}
		tt.request.Target, tt.request.StartedAt, tt.request.EndedAt = Orders, Noon.Add(-time.Second), Noon
		view, found := tools.FindSlowerStatements(
			t.Context(), incidents.RequestedChange(tt.request), []trend.StatementReading{before, after},
			Noon.Add(30*time.Minute),
		)
		text := strings.ReplaceAll(strings.TrimSpace(view.FormatText()), "\n\n", "\n")
		if found != (tt.want != "") || strings.Join(strings.Fields(text), " ") != strings.Join(strings.Fields(tt.want), " ") {
			t.Errorf("%s:\n got %s\nwant %s", name, text, tt.want)
		}
		if got := strings.Join(ListButtons(view), ", "); got != tt.wantCall {
			t.Errorf("%s: buttons = %s, want %s", name, got, tt.wantCall)
		}
	}
}

func TestErasedStatisticsAreReportedAsNotChecked(t *testing.T) {
	t.Parallel()
	after, _ := statementReading(t, Noon.Add(time.Minute), 1100, 4400, 13_200)
	_, latest := statementReading(t, Noon.Add(30*time.Minute), 10, 40, 120)
	after.ServerStartedAt = after.ServerStartedAt.Add(-time.Hour)
	tools := Tools{Targets: ShopTargets, Reader: FakeJSONQuerier{"orders": latest}}

	change := incidents.DatabaseChange{Target: Orders, StartedAt: Noon, EndedAt: Noon}
	view, found := tools.FindSlowerStatements(
		t.Context(), change, []trend.StatementReading{after}, Noon.Add(30*time.Minute),
	)
	if found || !strings.Contains(view.Lead.String(), "erased the statistics") {
		t.Errorf("got %q, found = %t, want that the statistics were erased", view.Lead, found)
	}
}
