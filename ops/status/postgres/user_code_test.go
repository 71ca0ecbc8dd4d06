package postgres

import (
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// Most databases have pg_stat_statements in public. Whoever may create objects there cannot make dbbot run code by imitating
// system objects.
func TestReportsRunNoImitationsOfSystemFunctions(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(url)}))
		stranger := pgtest.CreateImitations(t, url)
		for range 2 {
			if s := readStatus(t, r); statusFaults(s) != nil || len(historyOf(s).Rows) != 1 {
				t.Errorf("faults = %v, history = %+v, want no faults and 1 row", statusFaults(s), s.MigrationHistory)
			}
			readSlowStatements(t, r, ByTotalTime)
		}
		if pgtest.CountTrappedSessions(t, stranger) != 0 {
			t.Error("another role's code ran, want none run")
		}
	})
}

// The object at the place of the migration history can belong to anybody, and reading it could run their code.
func TestMigrationHistoryIsNotReadIfItWouldRunUserCode(t *testing.T) {
	testkit.SkipIfShort(t)
	for name, making := range map[string][]string{
		"a view": {"CREATE VIEW schema_migrations AS SELECT trap()::bigint AS version, false AS dirty"},
		"a policy": {
			"CREATE TABLE schema_migrations AS SELECT 7::bigint AS version, false AS dirty", "ALTER TABLE schema_migrations ENABLE ROW LEVEL SECURITY",
			"CREATE POLICY p ON schema_migrations USING (trap() = 1)",
		},
		"a cast": {
			"CREATE TYPE odd AS ENUM ('f')", pgtest.ImitationSQL("spelled(odd)", "json", "to_json($1::text)"), "CREATE CAST (odd AS json) WITH FUNCTION spelled(odd)",
			"CREATE TABLE schema_migrations AS SELECT 7::bigint AS version, 'f'::odd AS dirty",
		},
	} {
		t.Run(name, func(t *testing.T) {
			url := pgtest.CreateShop(t, pgtest.TakeServer(t))
			super, reading := clustertest.Connect(t, url), pgtest.CreateRole(t, url, "reading")
			pgtest.ExecSQL(t, super, "DROP TABLE schema_migrations", fmt.Sprintf(pgtest.TrapFunctionSQL, "trap()"))
			pgtest.ExecSQL(t, super, making...)
			pgtest.ExecSQL(t, super, "GRANT SELECT ON schema_migrations TO reading")
			s := readStatus(t, newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(reading)})))
			if s.MigrationHistory.Fault == nil {
				t.Errorf("history = %+v, want a fault", s.MigrationHistory)
			}
			if pgtest.CountTrappedSessions(t, super) != 0 {
				t.Error("the trap ran, want no user code run")
			}
		})
	}
}

// Row security without a policy hides all rows. That does not mean that there are no migrations.
func TestMigrationHistoryHiddenByRowSecurityIsUnknownNotEmpty(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	super, reading := clustertest.Connect(t, url), pgtest.CreateRole(t, url, "reading")
	pgtest.ExecSQL(t, super, "CREATE ROLE keeper", "ALTER TABLE schema_migrations OWNER TO keeper",
		"ALTER TABLE schema_migrations ENABLE ROW LEVEL SECURITY",
		"GRANT SELECT ON schema_migrations TO reading")
	t.Cleanup(func() { pgtest.ExecInNewSession(url, "DROP OWNED BY keeper", "DROP ROLE keeper") })
	if s := readStatus(t, newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(reading)}))); s.MigrationHistory.Fault == nil || s.MigrationHistory.Fault.Message != "row security hides the migration table" {
		t.Errorf("history = %+v, want a fault about row security", s.MigrationHistory)
	}
	s := readStatus(t, newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(reading), MigrateURL: ops.Secret(url)})))
	if v := historyOf(s).Rows; len(v) != 1 || v[0].Version != "2" {
		t.Errorf("history over migrate_url = %+v, want version 2", s.MigrationHistory)
	}
}
