package apply

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/watched"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/historytest"
)

func TestEachKnownHistoryIsWatchedUnderTheNameOfItsTool(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	sql := "CREATE TABLE migrations (bird text); CREATE VIEW alembic_version AS SELECT 1 AS version_num;"
	want := map[string]string{}
	for i, table := range toolhistory.Tools {
		schema := cmp.Or(table.OwnSchema, fmt.Sprint("app", i))
		sql += fmt.Sprintf(`CREATE SCHEMA %s CREATE TABLE %q (%s) CREATE TABLE %s ();`,
			schema, table.Table, historytest.DefineColumns(table), cmp.Or(table.Companion, "other"))
		want[schema] = table.Name
	}
	clustertest.Exec(t, url, sql)

	found, err := openConn(t, url, planner.NoTool, 0).ReadWatchedHistory(t.Context())
	if err != nil || len(found.Tables) != len(want) || found.ExplainGap() != "" {
		t.Fatalf("got %+v, %v, want %d readable tables", found, err, len(want))
	}
	for _, table := range found.Tables {
		if schema, _, _ := strings.Cut(table.Name, "."); table.Tool != want[schema] {
			t.Errorf("%s belongs to %s, want %s", table.Name, table.Tool, want[schema])
		}
	}
}

func TestOnlyChangesOfAWatchedHistoryAreRecorded(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	c := openConn(t, url, planner.NoTool, 0)
	const createSQL = "CREATE TABLE alembic_version AS SELECT 'a' AS version_num"

	var record watched.Record
	for _, step := range []struct{ sql, want string }{
		{createSQL, ""},
		{"VACUUM (FULL, FREEZE) alembic_version", ""},
		{"BEGIN; DELETE FROM alembic_version; ROLLBACK", ""},
		{"UPDATE alembic_version SET version_num = 'b'", "a migration by Alembic"},
		{"DELETE FROM alembic_version; INSERT INTO alembic_version VALUES ('b')", "a migration by Alembic"},
		{"DELETE FROM alembic_version", "a migration by Alembic"},
		{"DROP TABLE alembic_version;" + createSQL, "a reset or restore of the history of Alembic"},
		{"CREATE TABLE _sqlx_migrations AS SELECT 1 AS version", "a migration by sqlx"},
	} {
		clustertest.Exec(t, url, step.sql)
		found, err := c.ReadWatchedHistory(t.Context())
		testkit.FailOnError(t, err)

		record.Changes = nil
		record.AddReading("orders", found, time.Now())
		if got := strings.Join(ops.Map(record.Changes, watched.Change.Describe), "; "); got != step.want {
			t.Errorf("%s: got %q, want %q", step.sql, got, step.want)
		}
	}
}

// expectWatchedChecks runs a background check for each wanted result.
func expectWatchedChecks(t *testing.T, url string, results ...string) {
	t.Helper()
	for i, want := range results {
		if got := formatDrift(checkDrift(t, url, planner.NoTool, trackDrift)); got != want {
			t.Fatalf("check %d: got %q, want %q", i+1, got, want)
		}
	}
}

func TestSessionThatMayMigrateDelaysDriftUntilItsRowOrItsEnd(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	tool := clustertest.Connect(t, url)
	run := func(sql string) {
		_, err := tool.Exec(t.Context(), sql)
		testkit.FailOnError(t, err)
	}

	run("CREATE TABLE _sqlx_migrations (version int); CREATE TABLE orders (a int, b int)")
	expectWatchedChecks(t, url, "?", "")
	run("SET application_name = 'tool'; SELECT pg_advisory_lock(1); ALTER TABLE orders DROP a")
	expectWatchedChecks(t, url, "?", "?", "?", "?")
	run("INSERT INTO _sqlx_migrations VALUES (1)")
	expectWatchedChecks(t, url, "?", "")

	run("ALTER TABLE orders DROP b")
	expectWatchedChecks(t, url, "?", "?", "?")
	testkit.FailOnError(t, tool.Close(t.Context()))
	const dropped = "-column public.orders.b"
	clustertest.WaitUntil(t, "a question shows the drift", func() bool {
		return formatDrift(checkDrift(t, url, planner.NoTool, (*Conn).ReadDrift)) == dropped
	})
	expectWatchedChecks(t, url, "?", "?", dropped)

	clustertest.Exec(t, url, "INSERT INTO _sqlx_migrations VALUES (2)")
	expectWatchedChecks(t, url, dropped+"; ?", dropped)
}

func TestForgottenLockOfAToolDelaysDriftOnlyForHours(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, `CREATE TABLE databasechangelog (filename text); CREATE TABLE orders ();
		CREATE TABLE databasechangeloglock AS SELECT true AS locked`)
	expectWatchedChecks(t, url, "?", "")

	clustertest.Exec(t, url, "DROP TABLE orders")
	expectWatchedChecks(t, url, "?", "?", "?", "?")

	clustertest.Exec(t, url, "UPDATE dbbot_migrations.steps SET mark = "+transactionIDSQL+
		", objects = objects || jsonb_build_object('suspected_at', now() - interval '7 hours')")
	expectWatchedChecks(t, url, "?", "?", "-table public.orders")
}
