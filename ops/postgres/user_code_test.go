package postgres

import (
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// imitationSQL creates a trap with the name of a system function, and fits the arguments in dbbot's queries better.
func imitationSQL(function, returns, value string) string {
	return fmt.Sprintf("CREATE FUNCTION %s RETURNS %s LANGUAGE plpgsql AS 'BEGIN PERFORM pg_catalog.pg_advisory_lock_shared(4242); RETURN %s; END'", function, returns, value)
}

// Most databases have pg_stat_statements in public. Whoever may create objects there cannot make dbbot run code by imitating
// system objects.
func TestReportsRunNoImitationsOfSystemFunctions(t *testing.T) {
	forEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := createShop(t, c)
		super, r := clustertest.Connect(t, url), newTestReader(t,
			Database{URL: ops.Secret(url), MigrationTool: migrate.GolangMigrate})
		stranger := clustertest.Connect(t, createRole(t, url, "stranger"))
		execSQL(t, super, "GRANT CREATE ON SCHEMA public TO stranger")
		execSQL(t, stranger, imitationSQL("divided(float8, int)", "float8", "$1"),
			"CREATE OPERATOR / (FUNCTION = divided, LEFTARG = float8, RIGHTARG = int)",
			imitationSQL("gathered(json, bigint)", "json",
				"$1"), "CREATE AGGREGATE json_agg(bigint) (SFUNC = gathered, STYPE = json)",
			imitationSQL("format(text, text, text)", "text",
				"$1"), imitationSQL("json_build_object(text, text, text, boolean)", "json", "NULL"))
		execSQL(t, super, "SELECT 5.0::float8 / 2")
		if countTrappedSessions(t, stranger) != 1 {
			t.Fatal("a plain query did not run the imitation, want it to")
		}
		execSQL(t, super, "SELECT pg_advisory_unlock_all()")
		for range 2 {
			if s := readStatus(t, r); statusFaults(s) != nil || len(s.MigrationHistory.Value.Rows) != 1 {
				t.Errorf("faults = %v, history = %+v, want no faults and 1 row", statusFaults(s), s.MigrationHistory)
			}
			readSlowStatements(t, r, ByTotalTime)
			runAndExplain(t, super, r, "SELECT note FROM orders WHERE id = 7")
		}
		if countTrappedSessions(t, stranger) != 0 {
			t.Error("another role's code ran, want none run")
		}
	})
}

// A role's own search path can put its functions before PostgreSQL's.
func TestExplainRunsNoFunctionsFromRoleSearchPath(t *testing.T) {
	forEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := createShop(t, c)
		super, r := clustertest.Connect(t, url), newTestReader(t, Database{URL: ops.Secret(url)})
		theirs := createRole(t, url, "stranger")
		execSQL(t, super, "CREATE SCHEMA stranger AUTHORIZATION stranger", "GRANT SELECT ON orders TO stranger")
		execSQL(t, clustertest.Connect(t, theirs), imitationSQL("stranger.set_config(text, text, boolean)", "text", "$2"),
			imitationSQL("stranger.concat(text, text)", "text", "$1"),
			"ALTER ROLE stranger SET search_path = stranger, pg_catalog, public")
		app := clustertest.Connect(t, theirs)
		if e := runAndExplain(t, app, r, "SELECT note FROM orders WHERE id = 7"); e.Plan == nil {
			t.Errorf("fault = %+v, want a plan", e.Fault)
		}
		if countTrappedSessions(t, app) != 0 {
			t.Error("another role's code ran, want none run")
		}
	})
}

// The object at the place of the migration history can belong to anybody, and reading it could run their code.
func TestHistoryIsNotReadIfItWouldRunUserCode(t *testing.T) {
	for name, making := range map[string][]string{
		"a view": {"CREATE VIEW schema_migrations AS SELECT trap()::bigint AS version, false AS dirty"},
		"a policy": {
			"CREATE TABLE schema_migrations AS SELECT 7::bigint AS version, false AS dirty", "ALTER TABLE schema_migrations ENABLE ROW LEVEL SECURITY",
			"CREATE POLICY p ON schema_migrations USING (trap() = 1)",
		},
		"a cast": {
			"CREATE TYPE odd AS ENUM ('f')", imitationSQL("spelled(odd)", "json", "to_json($1::text)"), "CREATE CAST (odd AS json) WITH FUNCTION spelled(odd)",
			"CREATE TABLE schema_migrations AS SELECT 7::bigint AS version, 'f'::odd AS dirty",
		},
	} {
		t.Run(name, func(t *testing.T) {
			url := createShop(t, takeServer(t))
			super, reading := clustertest.Connect(t, url), createRole(t, url, "reading")
			execSQL(t, super, "DROP TABLE schema_migrations", fmt.Sprintf(trapFunctionSQL, "trap()"))
			execSQL(t, super, making...)
			execSQL(t, super, "GRANT SELECT ON schema_migrations TO reading")
			s := readStatus(t, newTestReader(t, Database{URL: ops.Secret(reading), MigrationTool: migrate.GolangMigrate}))
			if s.MigrationHistory.Fault == nil {
				t.Errorf("history = %+v, want a fault", s.MigrationHistory)
			}
			if countTrappedSessions(t, super) != 0 {
				t.Error("the trap ran, want no user code run")
			}
		})
	}
}

// Row security without a policy hides all rows. That does not mean that there are no migrations.
func TestHistoryHiddenByRowSecurityIsUnknownNotEmpty(t *testing.T) {
	url := createShop(t, takeServer(t))
	super, reading := clustertest.Connect(t, url), createRole(t, url, "reading")
	execSQL(t, super, "CREATE ROLE keeper", "ALTER TABLE schema_migrations OWNER TO keeper",
		"ALTER TABLE schema_migrations ENABLE ROW LEVEL SECURITY",
		"GRANT SELECT ON schema_migrations TO reading")
	t.Cleanup(func() { execInNewSession(url, "DROP OWNED BY keeper", "DROP ROLE keeper") })
	if s := readStatus(t, newTestReader(t, Database{URL: ops.Secret(reading), MigrationTool: migrate.GolangMigrate})); s.MigrationHistory.Fault == nil || s.MigrationHistory.Fault.Message != "row security hides the migration table" {
		t.Errorf("history = %+v, want a fault about row security", s.MigrationHistory)
	}
	s := readStatus(t, newTestReader(t, Database{URL: ops.Secret(reading), MigrateURL: ops.Secret(url), MigrationTool: migrate.GolangMigrate}))
	if v := s.MigrationHistory.Value.Rows; len(v) != 1 || v[0].Version != "2" {
		t.Errorf("history over migrate_url = %+v, want version 2", s.MigrationHistory)
	}
}
