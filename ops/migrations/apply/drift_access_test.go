package apply

import (
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// baselineOfVersion010SQL leaves the baseline as versions from 0.7 to 0.10 write it.
const baselineOfVersion010SQL = `UPDATE dbbot_migrations.steps
	SET objects = objects - 'access' - 'access_format', mark = ` + transactionIDSQL

const grantedOrdersSQL = migratedByToolSQL + "; GRANT SELECT ON orders TO PUBLIC"

func TestBaselineWithoutAccessGetsItWithoutAlarm(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	expectAroundCheck(t, url, grantedOrdersSQL+"; CREATE FUNCTION one() RETURNS int RETURN 1", "?", "")
	expectAroundCheck(t, url, baselineOfVersion010SQL, "?", "")

	const kindsSQL = `SELECT string_agg(DISTINCT value ->> 'kind', ' ')
		FROM dbbot_migrations.steps, jsonb_each(objects -> 'schema')`
	if kinds := clustertest.QueryText(t, url, kindsSQL); kinds != "column constraint function table" {
		t.Errorf("older versions read the kinds %q, and report those that they do not know as dropped", kinds)
	}

	const grant = "grants on table public.orders (PUBLIC: SELECT → INSERT + SELECT)"
	expectAroundCheck(t, url, "GRANT INSERT ON orders TO PUBLIC", grant, grant)
	expectAroundCheck(t, url, "REVOKE INSERT ON orders FROM PUBLIC", "", "")

	const added = "+grants on table public.extra (PUBLIC: SELECT); +policy public.orders.everyone; +table public.extra"
	expectAroundCheck(t, url, baselineOfVersion010SQL+`; CREATE POLICY everyone ON orders USING (true);
		CREATE TABLE extra (); GRANT SELECT ON extra TO PUBLIC`, added+"; ?", added)
	expectAroundCheck(t, url, "DROP TABLE extra; DROP POLICY everyone ON orders", "", "")
}

func TestGrantsOfMigrationsAndRestoresAreNoDrift(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	expectAroundCheck(t, url, grantedOrdersSQL, "?", "")

	const byHand = "+grants on column public.orders.id (PUBLIC: UPDATE)"
	expectAroundCheck(t, url, "GRANT UPDATE (id) ON orders TO PUBLIC", byHand, byHand)

	for _, sql := range []string{
		"GRANT INSERT ON orders TO PUBLIC; UPDATE schema_migrations SET version = 2",
		"GRANT DELETE ON orders TO PUBLIC; UPDATE dbbot_migrations.steps SET mark = 0", // as after a restore
	} {
		expectAroundCheck(t, url, sql, byHand+"; ?", byHand)
	}
}

func TestApprovedGrantIsNoDriftAndHidesNone(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	_, expectDrift := startDrift(t, url)
	clustertest.Exec(t, url, "GRANT SELECT ON visits TO PUBLIC")

	const byHand = "[grants on table public.visits (PUBLIC: SELECT)]"
	for i, step := range []struct{ sql, want string }{
		{"GRANT SELECT, INSERT ON orders TO PUBLIC", byHand},
		{"REVOKE INSERT ON orders FROM PUBLIC", byHand},
		{"REVOKE ALL ON orders FROM PUBLIC", byHand},
		{"GRANT INSERT ON visits TO PUBLIC", "[grants on table public.visits (PUBLIC: INSERT + SELECT)]"},
		{"REVOKE ALL ON visits FROM PUBLIC", "[]"},
	} {
		runApprovedStatement(t, url, int64(3+i), step.sql)
		expectDrift(step.sql, step.want)
	}
}

func runApprovedStatement(t *testing.T, url string, request int64, sql string) {
	t.Helper()
	c := openConn(t, url, planner.NoTool, request)
	defer c.Close()
	testkit.FailOnError(t, c.Lock(t.Context(), func(string) {}))

	statement := planner.Migration{Name: "statement", Up: &planner.File{SQL: []byte(sql)}}
	_, err := c.Run(t.Context(), ParseSteps([]planner.Step{{Migration: statement}}), func(string, int64, int64) {})
	if err != nil {
		t.Fatal(formatErrorChain(err))
	}
}
