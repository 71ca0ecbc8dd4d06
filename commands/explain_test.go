package commands

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

type fakeExplainer struct {
	report postgres.ExplainReport
	id     string
}

func (f *fakeExplainer) Explain(_ context.Context, database, id string) postgres.ExplainReport {
	f.id = id
	f.report.ReportHeader = postgres.ReportHeader{Target: ops.Target{Database: database}, At: noon, Took: 14 * time.Millisecond}
	return f.report
}

var searchStatement = postgres.StatementMatch{ID: 0x4f3a9c0000000001, Calls: 400, TotalTime: 400 * 125e6, Rows: 4000, Query: "SELECT * FROM orders o JOIN customers c ON c.id = o.customer WHERE o.note = $1 LIMIT $2"}

func searchPlan() postgres.ExplainReport {
	return postgres.ExplainReport{
		Matches:     []postgres.StatementMatch{searchStatement},
		PlanContext: postgres.PlanContext{WorkMem: 4 << 20, HashMemMultiplier: 2, Tables: []postgres.PlanTable{{Schema: "public", Name: "orders", SQL: "public.orders", Rows: 1.2e6}}},
		Plan: &postgres.PlanNode{NodeType: "Limit", TotalCost: 25_012.4, Rows: 10, Children: []*postgres.PlanNode{{
			NodeType: "Nested Loop", JoinType: "Left", TotalCost: 25_012.4, Rows: 10, Children: []*postgres.PlanNode{
				{NodeType: "Seq Scan", Parallel: true, Schema: "public", Table: "orders", Alias: "o", Filter: "((o.note)::text = $1)", TotalCost: 25_000, Rows: 10},
				{NodeType: "Index Scan", Schema: "public", Table: "customers", Alias: "c", Index: "customers_pkey", IndexCondition: "(c.id = o.customer)", TotalCost: 1.2, Rows: 1},
			},
		}}},
	}
}

func TestExplainAcceptsStatementIDOrTypedSQL(t *testing.T) {
	plans := &fakeExplainer{report: searchPlan()}
	tools := Tools{Targets: shopTargets, Reader: fakeReader(plans)}
	expectGolden(t, "explain.golden", ask(t, tools, ana, "explain 4f3a9c orders").FormatText()+"\n")
	for line, id := range map[string]string{
		"explain 4f3a9c orders": "4f3a9c", "explain orders 123456": "123456", "explain -8476060957269687309 orders": "-8476060957269687309",
		"/db Explain 4F3A9C orders please":                                                             "4F3A9C",
		"explain orders select * from customers where id = 1;":                                         "select * from customers where id = 1",
		"explain analyze orders: SELECT count(*) FROM <http://public.events|public.events> -- all":     "SELECT count(*) FROM public.events -- all",
		"explain orders ```select “Note” from a where b = ‘it’ and c &lt; 2```":                        `select "Note" from a where b = 'it' and c < 2`,
		"<@U0DBBOT> explain on orders\nwith x as (select 1)\n  select * from x where y = '\"quoted\"'": "with x as (select 1)\n  select * from x where y = '\"quoted\"'",
		"explain (costs off) orders update orders set note = 'a & b' where id = 7":                     "update orders set note = 'a & b' where id = 7",
	} {
		if ask(t, tools, ana, line); plans.id != id {
			t.Errorf("%s: explained %q, want %q", line, plans.id, id)
		}
	}
}

func TestExplainReportsDeniedUnknownAndAmbiguousStatements(t *testing.T) {
	refused := searchPlan()
	refused.Plan, refused.Fault = nil, &ops.Error{Message: "no permission to read the tables of this statement", Hint: `GRANT SELECT ON public.orders TO "dbbot";`}
	expectGolden(t, "explain_refused.golden", ask(t, Tools{Targets: shopTargets, Reader: fakeReader(&fakeExplainer{report: refused})}, ana, "explain 4f3a9c orders").FormatText()+"\n")

	private := searchPlan()
	private.Matches, private.GivenAsSQL, private.AsOwner, private.GrantSQL = nil, true, true, refused.Fault.Hint
	private.Plan = &postgres.PlanNode{NodeType: "Seq Scan", Table: "orders", Alias: "orders", Filter: "(total > $1)"}
	view := ask(t, Tools{Targets: shopTargets, Reader: fakeReader(&fakeExplainer{report: private})}, ana, "explain orders SELECT * FROM orders WHERE total > 5")
	expectGolden(t, "explain_private.golden", view.FormatText()+"\n")

	nothing := ask(t, Tools{Targets: shopTargets, Reader: fakeReader(&fakeExplainer{})}, ana, "explain 4f3a9c orders")
	if !strings.HasPrefix(nothing.Lead.String(), "No statement has this id.") {
		t.Errorf("unknown id: got %s\nwant that no statement has it", nothing.FormatText())
	}
	other := searchStatement
	other.ID++
	several := ask(t, Tools{Targets: shopTargets, Reader: fakeReader(&fakeExplainer{report: postgres.ExplainReport{Matches: []postgres.StatementMatch{searchStatement, other}}})}, ana, "explain 4f3a orders")
	want := []string{"Explain 5709047001459458049: explain 5709047001459458049 orders", "Explain 5709047001459458050: explain 5709047001459458050 orders"}
	if got := listButtons(several); !slices.Equal(got, want) {
		t.Errorf("ambiguous id: buttons = %q, want %q", got, want)
	}
}
