package endtoend

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const rowCardsSchemaSQL = `
CREATE TABLE customers (id int PRIMARY KEY, name text, credits int, phone text, invited_by int REFERENCES customers ON DELETE SET NULL);
CREATE TABLE payments (id int PRIMARY KEY, customer int REFERENCES customers ON DELETE CASCADE, amount int);
CREATE TABLE balances (id int PRIMARY KEY, total int);
CREATE TABLE audit_log (id serial PRIMARY KEY, action text);
INSERT INTO customers SELECT n, 'secret name', 10, '555', nullif(n - 1, 0) FROM generate_series(1, 5) n;
INSERT INTO payments SELECT n, n % 5 + 1, 10 FROM generate_series(1, 15) n;
INSERT INTO balances VALUES (1, 150);
INSERT INTO audit_log (action) VALUES ('opened');
CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
	UPDATE balances SET total = total + coalesce(new.amount, 0) - coalesce(old.amount, 0);
	INSERT INTO audit_log (action) VALUES (tg_op); RETURN NULL; END$$;
CREATE TRIGGER book AFTER INSERT OR DELETE ON payments FOR EACH ROW EXECUTE FUNCTION book()`

// localCopyRunner finds every copy in one database of the test server.
type localCopyRunner struct {
	rows.StatementRunner
	t       *testing.T
	copyURL string
}

func (l localCopyRunner) ConnectToCopy(context.Context, string, string, string) (fromcopy.Connection, error) {
	return fromcopy.Connection{Conn: clustertest.Connect(l.t, l.copyURL)}, nil
}

// newRowRunner has a live database and a copy, both with rowCardsSchemaSQL.
func newRowRunner(t *testing.T) *statementRunner {
	t.Helper()
	runner, copyURL := &statementRunner{url: clustertest.NewDatabase(t), requests: map[approval.RequestID]approval.Request{}}, clustertest.NewDatabase(t)
	clustertest.Exec(t, runner.url, rowCardsSchemaSQL)
	clustertest.Exec(t, copyURL, rowCardsSchemaSQL)
	runner.shop = clustertest.Connect(t, runner.url)

	d := config.Database{Name: "shop", Environment: "staging", URL: ops.Secret(runner.url)}
	migrator := services.NewMigrations(config.Config{Databases: []config.Database{d}}, nil, nil, nil)
	tools := wiredtest.Tools{
		Policy:  policy.Policy{Entries: []policy.Entry{{Environments: []string{"*"}, Run: policy.StatementKinds{"rows", "upkeep"}}}},
		Targets: []ops.Target{d.Target()}, Databases: map[string]command.Database{d.Name: {Provider: fakeProvider{}}},
		Requests: runner, Statements: localCopyRunner{migrator.ForStatements(), t, copyURL},
	}
	runner.commands = tools.CommandSet()
	return runner
}

// showCardAndOutcome runs a line, and returns the short forms of its plan and its outcome, or its refusal.
func (s *statementRunner) showCardAndOutcome(t *testing.T, line string) string {
	t.Helper()
	call, err := s.commands.ParseLine(line)
	if err != nil {
		return ops.ErrorMessageWithHint(err, err.Error())
	}
	planned, err := call.Change.Plan(t.Context())
	if err != nil {
		return ops.ErrorMessageWithHint(err, err.Error())
	}

	r := approval.Request{
		ID: approval.RequestID(len(s.requests) + 1), RequestedAt: time.Now().UTC().Truncate(time.Microsecond),
		Command: call.Path, EncodedCall: call.Call.String(), Target: call.Targets[0], Plan: planned.Plan,
	}
	s.requests[r.ID] = r
	outcome, err := call.Change.Run(t.Context(), r, planned.Plan, func(string, int64, int64) {})
	if err != nil {
		t.Fatalf("%s: got %s, want no error", line, ops.ErrorMessageWithHint(err, err.Error()))
	}

	if both, _ := json.Marshal([]answer.View{planned.View, outcome}); strings.Contains(string(both), "secret name") {
		t.Errorf("%s: got %s, want no values of rows", line, both)
	}
	return planned.View.Short.FormatText() + "\n" + outcome.Short.FormatText()
}

func TestCardsAndOutcomesOfRowChangesNameAllEffects(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	runner := newRowRunner(t)
	const stateSQL = `SELECT concat_ws(' ', (SELECT count(*) FROM customers), (SELECT sum(credits) FROM customers),
		(SELECT count(*) FROM payments), (SELECT total FROM balances))`

	for _, step := range []struct{ sql, line, state, texts string }{
		{
			"", "run DELETE FROM customers WHERE id = 2 RETURNING name shop", "4 40 12 120",
			"Delete 1 row from customers, affecting 4 related rows|also delete 3 rows of payments|change the references in 1 row of customers|" +
				"may also change audit_log, which Undo does not restore|may also change balances, which Undo restores|not show the rows of RETURNING|" +
				"Deleted 1 row from customers|also changed 3 rows of audit_log|also changed 1 row of balances",
		},
		{"", "undo 1 shop", "5 50 15 150", "Undo #1: restore 6 rows of 3 tables|changed in audit_log is not restored|will not run: book|Restored 6 rows"},
		{
			"", "run INSERT INTO customers (id, credits) VALUES (1, 0), (9, 1) ON CONFLICT (id) DO UPDATE SET credits = 0 shop", "6 41 15 150",
			"Add or update 2 rows in customers|Added or updated 2 rows in customers",
		},
		{
			"",
			"undo 3 shop",
			"5 50 15 150",
			"Undo #3: restore 2 rows of customers|removes 1 row of customers that the change added",
		},
		{"", "run UPDATE customers SET credits = 0 shop", "5 0 15 150", "Update all 5 rows of customers|It has no WHERE clause|Updated 5 rows of customers"},
		{
			"UPDATE customers SET credits = 500 WHERE id = 1; DELETE FROM customers WHERE id = 5", "restore rows dbbot-look-7 shop customers", "5 510 15 120",
			"Restore 4 rows of customers and payments|1 row of customers and 3 rows of payments are missing|may have changed audit_log and balances|" +
				"stay in 4 rows of customers|4 rows of customers still have other values",
		},
		{
			"", "restore rows dbbot-look-7 shop changed customers columns=credits where credits = 0", "5 540 15 120",
			"Restore credits in 3 rows of customers|Other columns keep their values|credits = 0|1 row of customers still has other values",
		},
		{
			"ALTER TABLE customers DROP phone, ADD mobile text",
			"restore rows dbbot-look-7 shop customers columns=phone", "5 540 15 120",
			"Only the copy has the column phone of customers|ADD COLUMN phone text|shop customers columns=phone|renamed to mobile",
		},
		{"DROP TABLE payments; CREATE TABLE payments AS SELECT 1", "restore rows dbbot-look-7 shop payments", "5 540 1 120", "payments was not compared|pg_dump"},
		{
			"DELETE FROM customers WHERE id = 4; DROP TABLE audit_log", "restore rows dbbot-look-7 shop", "5 540 1 120",
			"Only the copy has the column phone|Only the copy has the table audit_log|the rows of audit_log back|The copy lacks mobile|payments was not compared|" +
				"The restored rows of customers lack their values of phone",
		},
		{"", "run CREATE INDEX CONCURRENTLY by_credits ON customers (credits) shop", "5 540 1 120", "Create index|It can be undone|Created index"},
	} {
		clustertest.Exec(t, runner.url, step.sql)
		shown := runner.showCardAndOutcome(t, step.line)
		for want := range strings.SplitSeq(step.texts, "|") {
			if !strings.Contains(strings.Join(strings.Fields(shown), " "), want) {
				t.Errorf("%s: got\n%s\nwant %q", step.line, shown, want)
			}
		}
		if got := worldtest.QueryText(t, runner.shop, stateSQL); got != step.state {
			t.Fatalf("%s: got customers, credits, payments and balance %s, want %s", step.line, got, step.state)
		}
	}
}

// Version 1901fb58 stored plans without the tables that triggers change and without related tables.
func TestApprovalOfOlderVersionCountsUnlessMoreTablesChange(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	runner := newRowRunner(t)
	clustertest.Exec(t, runner.url, "DELETE FROM customers WHERE id = 5")

	for _, tt := range []struct{ line, oldPlanEnd, wantReason string }{
		{"run UPDATE customers SET credits = 1 WHERE id = 1 shop", `"rows":1,"sql":"UPDATE customers SET credits = 1 WHERE id = 1"}`, ""},
		{"restore rows dbbot-look-7 shop", `"rows":4,"copy":"dbbot-look-7"}`, ""},
		{"run DELETE FROM payments WHERE id = 1 shop", `"rows":1,"sql":"DELETE FROM payments WHERE id = 1"}`, "may also change rows of balances, audit_log"},
		{"restore rows dbbot-look-7 shop customers", `"rows":1,"copy":"dbbot-look-7","table":"customers"}`, "may also change rows of payments"},
	} {
		call, err := runner.commands.ParseLine(tt.line)
		if err != nil {
			t.Fatal(err)
		}
		planned, err := call.Change.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		identity := planned.DatabaseIdentity
		old := json.RawMessage(`{"alias":"shop","system":"` + identity.System + `","database":"` + identity.Database + `",` + tt.oldPlanEnd)
		isCovered, reason := call.Change.ApprovalCovers(old, planned.Plan), call.Change.DescribeDifference(old, planned.Plan)
		if isCovered != (tt.wantReason == "") || !strings.Contains(reason, tt.wantReason) {
			t.Errorf("%s: got covered = %v and reason %q, want reason %q", tt.line, isCovered, reason, tt.wantReason)
		}
	}
}
