package compare

import (
	"testing"

	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// PostgreSQL then runs the refresh, to confirm the expected result.
func TestRecordedRefreshIsChecked(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := startServer(t)
	owner := connectAs(t, url, "app")

	const (
		view       = `CREATE MATERIALIZED VIEW "Totals" AS SELECT 1 AS team, 2 AS total`
		index      = `; CREATE UNIQUE INDEX by_team ON "Totals" (team)`
		dropView   = `DROP MATERIALIZED VIEW "Totals";`
		otherIndex = `DROP INDEX by_team; CREATE UNIQUE INDEX ON "Totals" `
		refresh    = `/* nightly */ refresh materialized view concurrently "Totals"`
	)
	clustertest.Exec(t, url, "CREATE EXTENSION pg_stat_statements")
	execSQL(t, owner, view+index)
	execSQL(t, owner, refresh)
	execSQL(t, owner, `REFRESH MATERIALIZED VIEW public."Totals"`)
	workload := ReadWorkload(t.Context(), owner, toolhistory.GolangMigrateHistory)

	for _, tt := range []struct {
		sql          string
		failingCount int
		losesKey     bool
	}{
		{"DROP INDEX by_team", 1, true},
		{dropView + view, 1, true},
		{otherIndex + "(team) WHERE total > 0", 1, true},
		{otherIndex + "(abs(team))", 1, true},
		{dropView + view + " WITH NO DATA" + index, 1, false},
		{dropView, 2, false},
		{`ALTER MATERIALIZED VIEW "Totals" RENAME TO sums`, 2, false},
		{otherIndex + "(team, total)", 0, false},
		{dropView + view + index, 0, false},
	} {
		report := compareMigration(t, owner, Application{Workload: workload}, view+index, tt.sql)
		failing := report.Statements.Failing
		if report.Statements.Checked != 2 || len(failing) != tt.failingCount {
			t.Errorf("%s: got %+v, want 2 checked and %d failing", tt.sql, report.Statements, tt.failingCount)
			continue
		}

		if keys := report.LostKeys; (len(keys) > 0) != tt.losesKey || tt.losesKey && !keys[0].StopsRefresh {
			t.Errorf("%s: got the lost keys %+v", tt.sql, keys)
		}

		wantCode := ""
		if len(failing) > 0 {
			wantCode = failing[0].Error.Code
		}
		err := owner.PgConn().Exec(t.Context(), "SET search_path = public;"+refresh).Close()
		if connect.SQLState(err) != wantCode {
			t.Errorf("%s: PostgreSQL's error is %v, but dbbot expects %q", tt.sql, err, wantCode)
		}
	}
}

func TestRecordedRefreshDoesNotRunQueryOfView(t *testing.T) {
	t.Parallel()
	url := startServer(t)
	workload := Workload{Total: 1, Statements: []RecordedStatement{{Role: "app", Text: "REFRESH MATERIALIZED VIEW v"}}}
	const schemaSQL = "CREATE SEQUENCE counter; CREATE MATERIALIZED VIEW v AS SELECT nextval('counter') WITH NO DATA"

	report := compareMigration(t, connectAs(t, url, "app"), Application{Workload: workload}, schemaSQL, "SELECT 1")
	wasCalled := clustertest.QueryText(t, url, "SELECT is_called::text FROM counter")
	if wasCalled != "false" || report.Statements.Checked != 1 {
		t.Errorf("got %+v and is_called = %s, want one checked statement and false", report.Statements, wasCalled)
	}
}
