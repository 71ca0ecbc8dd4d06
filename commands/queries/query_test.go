package queries_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/queries"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/text/secrets"
)

// fakeService has a login only for orders. It is the audit log, too.
type fakeService struct {
	result           query.Result
	runErr, auditErr error
	grants           query.Grants
	entries          []audit.Entry
	exportedRows     [][][]byte
}

func (f *fakeService) IsConfigured(database string) bool { return database == "orders" }

func (f *fakeService) Run(context.Context, string, query.Statement) (query.Result, error) {
	return f.result, f.runErr
}

func (f *fakeService) PlanGrants(context.Context, string) (query.Grants, error) { return f.grants, nil }

func (f *fakeService) ApplyGrants(context.Context, string, query.Grants) error {
	f.grants = query.Grants{}
	return nil
}

func (f *fakeService) RecordAuditEntry(_ context.Context, entry audit.Entry) error {
	f.entries = append(f.entries, entry)
	return f.auditErr
}

func newCommands(service *fakeService, allowedGroups ...string) parse.CommandSet {
	rules := map[ops.Risk]policy.Rule{policy.QueryRows: {Allow: allowedGroups}}
	tools := queries.Tools{
		Service: service, Audit: service,
		Policy: policy.Policy{Entries: []policy.Entry{{Environments: []string{"*"}, Rules: rules}}},
	}
	return newCommandSet(ShopTargets, tools)
}

// newCommandSet also has the other commands that take SQL, because the parser chooses among them.
func newCommandSet(targets []ops.Target, tools queries.Tools) parse.CommandSet {
	list := append(queries.Commands(tools), rows.RunStatementCommand(rows.Tools{}), databases.ExplainCommand(nil))
	return parse.NewCommandSet(targets, nil, list)
}

func askAs(t *testing.T, set parse.CommandSet, asker command.Asker, line string) (answer.View, error) {
	t.Helper()
	call, err := set.ParseLine(line)
	if err != nil || call.Answer == nil {
		t.Fatalf("%s: got %v, want a question", line, err)
	}
	return call.Answer(t.Context(), asker, call.Targets)
}

func TestTypedSelectBecomesQueryWithOrWithoutCommand(t *testing.T) {
	const sql = `SELECT name FROM "User" WHERE note = 'a “b” -- c'`
	set := newCommands(&fakeService{}, "engineers")
	for _, line := range []string{
		"query " + sql + " orders", "query orders " + sql + ";", sql + " orders", "run " + sql + " orders -- to check",
		"QUERY ```" + sql + "``` orders", "query " + command.QuoteText(sql) + " production",
	} {
		call, err := set.ParseLine(line)
		if err != nil || call.Path != "query" || call.Call.Args[command.StatementArg] != sql || call.Targets[0] != Orders {
			t.Errorf("%s: call = %v, %v; want the statement as a query on orders", line, call.Call, err)
		}
	}

	if call, err := set.ParseLine(sql); err != nil || call.Targets[0] != Orders {
		t.Errorf("without a database: targets = %v, %v; want the only one that allows queries", call.Targets, err)
	}
	_, err := newCommands(&fakeService{}).ParseLine(sql)
	if problem, ok := errors.AsType[*ops.Error](err); !ok || len(problem.Suggestions) != 2 {
		t.Errorf("error without a database = %+v, want a button for each database", err)
	}
}

func TestStatementIsTheRestOfTheLineWhateverEnclosesIt(t *testing.T) {
	set := newCommands(&fakeService{}, "engineers")
	for _, sql := range []string{
		`SELECT email FROM "Customer" WHERE id = 77`, `SELECT count(*) FROM "Order"`, `SELECT "a"."id", "b c" FROM "a"`,
		`SELECT '{"a":""}', '', 'it''s' FROM t WHERE a < 1 AND b = ''`, "-- newest\nSELECT id\nFROM t", "/* a -- b */ SELECT 1",
		"(SELECT 1) UNION (SELECT 2)", "SELECT * FROM t WHERE copy=1", "SELECT * FROM orders",
	} {
		for _, format := range []string{
			"query %s orders", `query "%s" orders`, "query “%s” on orders", "query '%s' orders", "query orders: `%s`",
			"query ```sql\n%s;\n``` orders", `query "%s"`, `run "%s" orders -- see "why"`, "query on orders %s;",
		} {
			line := answer.EscapeForSlack(fmt.Sprintf(format, sql))
			call, err := set.ParseLine(line)
			if err != nil || call.Path != "query" || call.Call.Args[command.StatementArg] != sql {
				t.Errorf("%s: call = %v, %v; want the statement as a query", line, call.Call, err)
				continue
			}

			printed := command.FormatCall(call.Call)
			again, err := set.ParseLine(answer.EscapeForSlack(printed))
			if err != nil || again.Call.String() != call.Call.String() || !strings.Contains(printed, sql) {
				t.Errorf("%s: call = %v, %v; want the unchanged statement, and the same call again", printed, again.Call, err)
			}
		}
	}
}

func TestRowsArePrivateExactAndRecordedWithoutConstants(t *testing.T) {
	users := query.Table{IsOfApplication: true, HasRowSecurity: true, CanUseSchema: true, Columns: []query.TableColumn{
		{Column: secrets.Column{Name: "id"}, IsReadable: true},
		{Column: secrets.Column{Name: "email"}, IsHidden: true},
		{Column: secrets.Column{Name: "nickname"}},
	}}
	users.Schema, users.Name = "public", "users"
	service := &fakeService{result: query.Result{
		Columns: []query.Column{{Name: "id", IsNumber: true}, {Name: "id"}},
		Rows:    [][]*string{{new("9007199254740993"), nil}, {new("2"), new("<!channel>\n*x*")}},
		Tables:  []query.Table{users}, Took: 12 * time.Millisecond,
	}}

	view, err := askAs(t, newCommands(service, "engineers"), command.UnrestrictedAsker, "SELECT * FROM users WHERE id > 17 orders")
	if err != nil || !view.HasSecret || len(view.Buttons) > 0 {
		t.Fatalf("view = %+v, %v; want one that is not stored, without Share", view, err)
	}
	document, _ := answer.MarshalDocument(view)
	ExpectGolden(t, "rows.golden", view.FormatText()+"\n\n"+strings.Join(ListButtons(view), "\n")+"\n\n"+string(document)+"\n")

	want := audit.Entry{Outcome: "2 rows", Detail: "SELECT * FROM users WHERE id > $1"}
	if len(service.entries) != 1 || service.entries[0].Detail != want.Detail || service.entries[0].Outcome != want.Outcome {
		t.Errorf("audit entries = %+v, want %+v", service.entries, want)
	}
}

func TestWrongNameGetsButtonWithCorrectedStatementOnSameCopy(t *testing.T) {
	_, err := askAs(t, newCommands(&fakeService{}, "engineers"), command.UnrestrictedAsker, "SELECT * FROM Order orders copy=orders_1")
	problem, _ := errors.AsType[*ops.Error](err)

	const want = `query SELECT * FROM "Order" orders copy=orders_1`
	if problem == nil || len(problem.Suggestions) != 1 || command.FormatCall(problem.Suggestions[0].Call) != want {
		t.Errorf("error = %+v, want a button for %s", problem, want)
	}
}

func TestQueryShowsNothingWithoutRuleLoginPermissionOrAuditEntry(t *testing.T) {
	outsider := command.Asker{CheckPermission: func(risk ops.Risk, _ ops.Target) (bool, string) {
		return risk == ops.RiskRead, "Only engineers can read rows."
	}}
	anybody := command.UnrestrictedAsker
	failure := &ops.Error{Message: "ana@example.com is no number.", Cause: query.ErrStatement}

	for _, test := range []struct {
		set            parse.CommandSet
		asker          command.Asker
		database, want string
	}{
		{newCommands(&fakeService{}), anybody, "orders", "Queries are off for orders"},
		{newCommands(&fakeService{}, "engineers"), anybody, "reporting", "Queries are off for reporting"},
		{newCommands(&fakeService{}, "engineers"), outsider, "orders", "Only engineers can read rows."},
		{newCommands(&fakeService{auditErr: ops.ErrUnavailable}, "engineers"), anybody, "orders", "could not record"},
		{newCommands(&fakeService{runErr: failure, auditErr: ops.ErrUnavailable}, "engineers"), anybody, "orders", "could not record"},
	} {
		view, err := askAs(t, test.set, test.asker, "query SELECT 1 "+test.database)
		if err == nil || !strings.Contains(err.Error(), test.want) || len(view.Parts) > 0 {
			t.Errorf("error = %v, view = %+v; want only %q", err, view, test.want)
		}
	}
}

func TestRefusalNamesInitOnlyIfTheLoginForQueriesIsMissing(t *testing.T) {
	for database, want := range map[string]string{"reporting": "dbbot init", "orders": "a rule query in the policy"} {
		_, err := askAs(t, newCommands(&fakeService{}), command.UnrestrictedAsker, "query SELECT 1 "+database)
		if got := ops.ErrorMessageWithHint(err, ""); !strings.Contains(got, want) {
			t.Errorf("%s: error = %q, want %q", database, got, want)
		}
	}
}

func TestGrantRequestShowsItsSQLAndFindsItsOutcomeAfterCrash(t *testing.T) {
	const sql = "GRANT SELECT (note) ON public.orders TO reader;"
	service := &fakeService{grants: query.Grants{Statements: []string{sql}, Granted: []string{"orders.note"}}}
	call, err := newCommands(service, "engineers").ParseLine("columns grant orders")
	if err != nil {
		t.Fatal(err)
	}
	planned, err := call.Change.Plan(t.Context())
	if card := planned.View.FirstAnswer().FormatText(); err != nil || !strings.Contains(card, "1 more column") || !strings.Contains(card, sql) {
		t.Fatalf("card = %s, %v; want the number of columns and the SQL", card, err)
	}

	request := approval.Request{Target: Orders}
	before, _, _ := call.Change.InspectOrphaned(t.Context(), request, planned.Plan)
	_, err = call.Change.Run(t.Context(), request, planned.Plan, IgnoreProgress)
	after, _, _ := call.Change.InspectOrphaned(t.Context(), request, planned.Plan)
	if got := []command.ChangeOutcome{before, after}; err != nil || !slices.Equal(got, []command.ChangeOutcome{command.ChangeNotDone, command.ChangeDone}) {
		t.Errorf("outcomes before and after the run = %v, %v; want not done, then done", got, err)
	}

	if _, err := call.Change.Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "Nothing to grant") {
		t.Errorf("second plan: %v, want nothing to grant", err)
	}
}

func TestQueryWithoutStatementRunsNothing(t *testing.T) {
	set := newCommands(&fakeService{})
	for _, line := range []string{"query", "query orders", "quer orders", "Query production", "query orders reporting"} {
		call, err := set.ParseLine(line)
		if err == nil && call.Path == "query" {
			t.Errorf("%s: call = %v, want an error or another question", line, call.Call)
		}
	}
}

func TestExplainAnalyzeShowsPrivatePlanWithoutValues(t *testing.T) {
	plan := []byte(`[{"Plan": {"Node Type": "Nested Loop", "Plan Rows": 1, "Actual Loops": 1, "Actual Total Time": 120, "Actual Rows": 40,
		"Shared Hit Blocks": 1000, "Shared Read Blocks": 21, "Plans": [{"Node Type": "Result"},
		{"Node Type": "Seq Scan", "Relation Name": "orders", "Plan Rows": 2, "Filter": "(note = 'secret'::text)",
		"Actual Loops": 20, "Actual Total Time": 5, "Actual Rows": 2, "Rows Removed by Filter": 4000}]}}]`)

	const sql = "SELECT * FROM orders WHERE note = 'secret'"
	for _, line := range []string{"query EXPLAIN ANALYZE " + sql + " orders", "query orders explain (analyze) " + sql, "run EXPLAIN ANALYZE " + sql + " orders"} {
		service := &fakeService{result: query.Result{Plan: plan}}
		view, err := askAs(t, newCommands(service, "engineers"), Ana, line)
		if err != nil || !view.HasSecret || len(service.entries) != 1 || strings.Contains(service.entries[0].Detail, "secret") {
			t.Fatalf("%s: error = %v, audit = %+v, want a private answer and an entry without values", line, err, service.entries)
		}
		ExpectGolden(t, "plan.golden", view.FormatText()+"\n")
	}
}
