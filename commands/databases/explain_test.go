package databases_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres/explain"
)

func explainTools(explainer *FakeExplainer) Tools {
	tools := Tools{Targets: ShopTargets}
	tools.Explain = explainer.Explain
	return tools
}

func TestExplainAcceptsStatementIDOrTypedSQL(t *testing.T) {
	plans := &FakeExplainer{Report: SearchPlan()}
	tools := explainTools(plans)
	ExpectGolden(t, "explain.golden", Ask(t, tools, Ana, "explain 4f3a9c orders").FormatText()+"\n")
	for line, id := range map[string]string{
		"explain 4f3a9c orders": "4f3a9c", "explain orders 123456": "123456", "explain -8476060957269687309 orders": "-8476060957269687309",
		"/db Explain 4F3A9C orders please":                                                             "4F3A9C",
		"explain orders select * from customers where id = 1;":                                         "select * from customers where id = 1",
		"explain analyze orders: SELECT count(*) FROM <http://public.events|public.events> -- all":     "SELECT count(*) FROM public.events",
		"explain orders ```select “Note” from a where b = ‘it’ and c &lt; 2```":                        `select "Note" from a where b = 'it' and c < 2`,
		"<@U0DBBOT> explain on orders\nwith x as (select 1)\n  select * from x where y = '\"quoted\"'": "with x as (select 1)\n  select * from x where y = '\"quoted\"'",
		"explain (costs off) orders update orders set note = 'a & b' where id = 7":                     "update orders set note = 'a & b' where id = 7",
	} {
		if Ask(t, tools, Ana, line); plans.Id != id {
			t.Errorf("%s: explained %q, want %q", line, plans.Id, id)
		}
	}
}

func TestExplainReportsDeniedUnknownAndAmbiguousStatements(t *testing.T) {
	refused := SearchPlan()
	refused.Plan, refused.Fault = nil, ops.NewError(ops.Words("no permission to read the tables of this statement"), ops.SQL(`GRANT SELECT ON public.orders TO "dbbot";`), nil)
	ExpectGolden(t, "explain_refused.golden", Ask(t, explainTools(&FakeExplainer{Report: refused}), Ana, "explain 4f3a9c orders").FormatText()+"\n")

	private := SearchPlan()
	private.Matches, private.GivenAsSQL, private.AsOwner = nil, true, true
	private.Plan = &explain.PlanNode{NodeType: "Seq Scan", Table: "orders", Alias: "orders", Filter: "(total > $1)"}
	view := Ask(t, explainTools(&FakeExplainer{Report: private}), Ana, "explain orders SELECT * FROM orders WHERE total > 5")
	ExpectGolden(t, "explain_private.golden", view.FormatText()+"\n")

	nothing := Ask(t, explainTools(&FakeExplainer{}), Ana, "explain 4f3a9c orders")
	if !strings.HasPrefix(nothing.Lead.String(), "No statement has this id.") {
		t.Errorf("unknown id: got %s\nwant that no statement has it", nothing.FormatText())
	}
	other := SearchStatement
	other.ID++
	several := Ask(t, explainTools(&FakeExplainer{Report: explain.Report{Matches: []explain.StatementMatch{SearchStatement, other}}}), Ana, "explain 4f3a orders")
	want := []string{"Explain 5709047001459458049: explain 5709047001459458049 orders", "Explain 5709047001459458050: explain 5709047001459458050 orders"}
	if got := ListButtons(several); !slices.Equal(got, want) {
		t.Errorf("ambiguous id: buttons = %q, want %q", got, want)
	}
}

func TestExplainRemovesTheQuotesAroundAStatement(t *testing.T) {
	bound, err := AllCommands(Tools{Targets: ShopTargets}).ParseLine(
		`explain "INSERT INTO users SELECT * FROM carts" orders`)

	const want = "explain INSERT INTO users SELECT * FROM carts orders"
	if got := command.FormatCall(bound.Call); err != nil || got != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}
