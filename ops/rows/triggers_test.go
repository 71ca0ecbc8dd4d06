package rows_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const paymentsSchemaSQL = `
CREATE TABLE accounts (id int PRIMARY KEY, balance int);
CREATE TABLE payments (id int PRIMARY KEY, account int, amount int, note text);
CREATE TABLE receipts (id int PRIMARY KEY, payment int REFERENCES payments);
CREATE TABLE "Audit Log" (id serial PRIMARY KEY, note text);
CREATE TABLE totals (sum int);
INSERT INTO accounts VALUES (1, 150), (2, 0); INSERT INTO payments VALUES (1, 1, 100), (2, 1, 50); INSERT INTO receipts VALUES (1, 2); INSERT INTO totals VALUES (0);
CREATE FUNCTION write_log(text) RETURNS text LANGUAGE sql AS $$
INSERT INTO "Audit Log" (note) VALUES ($1) RETURNING note$$;
CREATE FUNCTION charge(c refcursor) RETURNS void LANGUAGE plpgsql AS $$
BEGIN OPEN c FOR SELECT 1; CLOSE c; UPDATE accounts SET balance = 0 WHERE id = 1; END$$`

func createTriggerSQL(definition, body string) string {
	return "CREATE OR REPLACE FUNCTION react() RETURNS trigger LANGUAGE plpgsql AS $body$BEGIN " + body + "; RETURN coalesce(new, old); END$body$; " +
		"CREATE " + definition + " FOR EACH ROW EXECUTE FUNCTION react()"
}

func TestTriggerChangesAreNamedBeforeAndAfterAndUndoneIfSaved(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const (
		afterAll    = "TRIGGER react AFTER INSERT OR UPDATE OR DELETE ON payments"
		keepBalance = "UPDATE accounts SET balance = balance + coalesce(new.amount, 0) - coalesce(old.amount, 0) WHERE id = 1"
		deleteFirst = "DELETE FROM payments WHERE id = 1"
	)
	d := newOwnedDatabase(t, paymentsSchemaSQL)

	for _, tt := range []struct{ name, trigger, body, sql, planned, done string }{
		{"balance", afterAll, keepBalance, deleteFirst, "{[accounts] [] false}", "[{{accounts 1} true}]"},
		{"only for INSERT", "TRIGGER react AFTER INSERT ON payments", keepBalance, deleteFirst, "{[] [] false}", "[]"},
		{"only for other columns", "TRIGGER react AFTER UPDATE OF amount ON payments", keepBalance, "UPDATE payments SET note = ''", "{[] [] false}", "[]"},
		{
			"deferred", "CONSTRAINT TRIGGER react AFTER DELETE ON payments INITIALLY DEFERRED", "UPDATE totals SET sum = sum + 1", deleteFirst,
			"{[] [totals] false}", "[{{totals 1} false}]",
		},
		{"log through a function", afterAll, "PERFORM write_log(tg_op)", deleteFirst, `{[] ["Audit Log"] false}`, `[{{"Audit Log" 1} false}]`},
		{"cursor", afterAll, "PERFORM charge('c')", deleteFirst, "{[accounts] [] false}", "[{{accounts 1} true}]"},
		{"dynamic", afterAll, "EXECUTE 'UPDATE totals SET sum = 1'", deleteFirst, "{[] [] true}", "[{{totals 1} false}]"},
		{
			"cascade by hand", "TRIGGER react BEFORE DELETE ON payments", "DELETE FROM receipts WHERE payment = old.id", "DELETE FROM payments WHERE id = 2",
			"{[receipts] [] false}", "[{{receipts 1} true}]",
		},
		{
			"own table", "TRIGGER react AFTER DELETE ON payments", "UPDATE payments SET note = 'last'", deleteFirst,
			"{[payments] [] false}", "[{{payments 1} true}]",
		},
		{
			"row that refers to the new one", "TRIGGER react AFTER INSERT ON payments", "INSERT INTO receipts VALUES (new.id, new.id)",
			"INSERT INTO payments VALUES (7)", "{[receipts] [] false}", "[{{receipts 1} true}]",
		},
		{
			"only a lock and a comment", afterAll, "PERFORM FROM accounts FOR UPDATE OF accounts /* UPDATE totals */", deleteFirst,
			"{[] [] false}", "[]",
		},
		{
			"function of the statement", afterAll, "NULL", "UPDATE payments SET note = write_log('x')",
			`{[] ["Audit Log"] false}`, `[{{"Audit Log" 2} false}]`,
		},
	} {
		d.exec(createTriggerSQL(tt.trigger, tt.body))
		before := d.readState()

		effect, done := d.run(tt.sql)
		planned, changes := withoutPublic(fmt.Sprint(effect.TriggerEffect)), withoutPublic(fmt.Sprint(done.TriggerChanges))
		if planned != tt.planned || changes != tt.done {
			t.Errorf("%s: got %s, then %s; want %s, then %s", tt.name, planned, changes, tt.planned, tt.done)
		}

		d.undoLast()
		unsaved := ops.Filter(done.TriggerChanges, func(c saved.TriggerChange) bool { return !c.IsSaved })
		d.expectState(tt.name, before, ops.Map(unsaved, func(c saved.TriggerChange) string { return c.Table })...)
		d.exec("DROP TRIGGER react ON payments")
	}
}

func TestUndoNamesRowsThatItsSkippedTriggerKeepsAndSoDoesItsOwnUndo(t *testing.T) {
	t.Parallel()
	const keepBalance = "UPDATE accounts SET balance = balance + coalesce(new.amount, 0) - coalesce(old.amount, 0) " +
		"WHERE id = 1"
	d := newOwnedDatabase(t, paymentsSchemaSQL,
		createTriggerSQL("TRIGGER react AFTER INSERT OR DELETE ON payments", keepBalance))
	d.run("DELETE FROM payments WHERE id = 1")
	d.exec("INSERT INTO payments VALUES (3, 1, 30)")

	for _, want := range []string{"edited 1 accounts [1]", "misses trigger 1 accounts [1]"} {
		preview, done := d.undoLast()
		if formatNamed(preview.Forecast) != want || formatNamed(done.Outcome) != want {
			t.Errorf("got %q, then %q; want %q", formatNamed(preview.Forecast), formatNamed(done.Outcome), want)
		}
	}
}

func TestStatementIsRolledBackIfTriggerChangesUnapprovedTable(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, paymentsSchemaSQL)
	const sql = "DELETE FROM payments WHERE id = 1"
	approved, err := d.preview(sql)
	d.failOnError(sql, err)

	d.exec(createTriggerSQL("CONSTRAINT TRIGGER react AFTER DELETE ON payments INITIALLY DEFERRED", "UPDATE accounts SET balance = 0"))
	before := d.readState()
	if _, err := d.runApproved(sql, approved); !strings.Contains(ops.ErrorMessage(err, ""), "public.accounts, which the card did not name") {
		t.Errorf("got %v, want a refusal that names accounts", err)
	}
	d.expectState("after the refusal", before)
}

func TestUndoKeepsTheModeOfEachTrigger(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, `CREATE TABLE log (note text);
		CREATE TABLE days (id int PRIMARY KEY) PARTITION BY RANGE (id);
		CREATE TABLE days_1 PARTITION OF days FOR VALUES FROM (0) TO (10);
		CREATE TABLE days_2 PARTITION OF days FOR VALUES FROM (10) TO (20);
		INSERT INTO days VALUES (1), (11)`,
		createTriggerSQL("TRIGGER always AFTER INSERT ON days", "INSERT INTO log VALUES (tg_name)"),
		`CREATE TRIGGER replica AFTER INSERT ON days FOR EACH ROW EXECUTE FUNCTION react();
		CREATE TRIGGER of_partition AFTER INSERT ON days_2 FOR EACH ROW EXECUTE FUNCTION react();
		ALTER TABLE days ENABLE ALWAYS TRIGGER always, ENABLE REPLICA TRIGGER replica; ALTER TABLE days_1 DISABLE TRIGGER always;
		ALTER TABLE days_1 ENABLE REPLICA TRIGGER replica; ALTER TABLE days_2 ENABLE REPLICA TRIGGER replica;
		CREATE RULE also_log AS ON INSERT TO days DO ALSO INSERT INTO log VALUES ('rule')`)
	before := d.readState()

	d.run("DELETE FROM days")
	d.undoLast()
	d.expectState("after the undo", before)
}

func TestEventTriggerDoesNotStopStatementOrUndo(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, paymentsSchemaSQL, createTriggerSQL("TRIGGER react AFTER DELETE ON payments", "UPDATE accounts SET balance = 0"),
		"CREATE FUNCTION log_ddl() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.totals VALUES (1); END'")
	clustertest.Exec(t, d.adminURL, "CREATE EVENT TRIGGER log_ddl ON ddl_command_end EXECUTE FUNCTION log_ddl()")
	before := d.readState()

	d.run("DELETE FROM payments WHERE id = 1")
	d.undoLast()
	d.expectState("after the undo", before, "public.totals")
}
