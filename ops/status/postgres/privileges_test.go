package postgres

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// Once the statements of /db setup have run, the role can see everything except the hashes of passwords.
func TestSetupGrantsAllMissingReadRights(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		super := pgtest.CreateShop(t, c)
		conn := clustertest.Connect(t, super)
		pgtest.ExecSQL(t, conn, "CREATE TABLE bills (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY)",
			"DROP EXTENSION pg_stat_statements",
			`CREATE SCHEMA "Ex tensions"`, `CREATE EXTENSION pg_stat_statements SCHEMA "Ex tensions"`)
		r := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(pgtest.CreateRole(t, super, "new one"))}))
		before := readAllReports(t.Context(), r)
		printed := before.Setup.Missing.Value
		// a step of the setup creates this role
		t.Cleanup(func() { pgtest.ExecInNewSession(super, "DROP OWNED BY dbbot_migrate", "DROP ROLE dbbot_migrate") })
		for _, step := range append(printed.Steps, printed.OptionalSteps...) {
			pgtest.ExecSQL(t, conn, step.SQL)
		}
		after := readAllReports(t.Context(), r)
		got := faultsByPath(after)
		if delete(got, "Readiness.Passwords"); len(got) > 0 {
			t.Errorf("faults after the setup = %v, want none", got)
		}
		if m := after.Setup.Missing.Value; len(m.Steps)+len(m.OptionalSteps) > 0 {
			t.Errorf("missing setup = %v, want nothing", m)
		}
	})
}
