package apply

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	migratelib "github.com/golang-migrate/migrate/v4"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// createOrdersSQL creates a table with rows because of which a later statement can fail.
const createOrdersSQL = "CREATE TABLE orders (id bigint PRIMARY KEY, total int);\nINSERT INTO orders VALUES (1, 7), (2, 7);"

var nontransactionalFiles = map[string]struct {
	sql     string
	failure *Failure // the fields that the test compares
	message string   // a part of the error
	state   string   // of the migration history afterwards
	check   string   // an SQL expression that must be true
}{
	"concurrently": {
		sql:   "SET search_path = public;\nCREATE INDEX CONCURRENTLY by_total ON orders (total);\n-- and more\nCREATE INDEX CONCURRENTLY by_id ON orders (id DESC);",
		state: "2", check: "to_regclass('by_total') IS NOT NULL AND to_regclass('by_id') IS NOT NULL AND (SELECT done = 3 FROM dbbot_migrations.steps WHERE step = 1)",
	},
	"an invalid index stays": {
		sql:     "CREATE UNIQUE INDEX CONCURRENTLY by_total ON orders (total);",
		failure: &Failure{Line: 1, Code: "23505", InvalidIndexes: []string{"public.by_total"}},
		message: `could not create unique index "by_total". The index public.by_total is unfinished`,
		state:   "2 dirty", check: "true",
	},
	"in the middle": {
		sql:     "ALTER TABLE orders ADD note text;\nCREATE INDEX CONCURRENTLY by_note ON orders (note);\nALTER TABLE orders ADD note text;\nSELECT 1;",
		failure: &Failure{Statement: 2, Line: 3, Code: "42701", AppliedStatements: 2},
		message: `2 statements of 0002_next were applied and remain`,
		state:   "2 dirty", check: "(SELECT done = 2 AND finished IS NULL FROM dbbot_migrations.steps WHERE step = 1)",
	},
	"nothing remains": {
		sql:     "ALTER TABLE orders ADD total text;\nVACUUM orders;",
		failure: &Failure{Line: 1, Code: "42701", NothingRemains: true}, message: "No changes of 0002_next remain", state: "1", check: "NOT EXISTS (SELECT FROM dbbot_migrations.steps WHERE step = 1)",
	},
	"refused before it began": {
		sql:     "DROP INDEX CONCURRENTLY nothere;",
		failure: &Failure{Line: 1, Code: "42704", NothingRemains: true}, message: "does not exist", state: "1", check: "true",
	},
	"its own transactions": {
		sql:   "BEGIN;\nCREATE TABLE a ();\nCOMMIT;\nBEGIN;\nCREATE TABLE b ();\nCOMMIT;",
		state: "2", check: "to_regclass('a') IS NOT NULL AND to_regclass('b') IS NOT NULL",
	},
	"an isolation level without BEGIN": {
		sql:   "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE;\nCREATE TABLE a AS SELECT current_setting('transaction_isolation') AS level;",
		state: "2", check: "(SELECT level = 'serializable' FROM a)",
	},
	"an isolation level between settings": {
		sql: "SET LOCAL lock_timeout = '5s';\nSET transaction_isolation = 'repeatable read';\nSET TRANSACTION NOT DEFERRABLE;\n" +
			"LOCK orders;\nCREATE TABLE a AS SELECT current_setting('transaction_isolation') AS level;",
		state: "2", check: "(SELECT level = 'repeatable read' FROM a)",
	},
	"an isolation level, failed": {
		sql:     "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE;\nCREATE TABLE a ();\nSELECT 1 / 0;",
		failure: &Failure{Statement: 2, Line: 3, Code: "22012", NothingRemains: true}, message: "No changes of 0002_next remain",
		state: "1", check: "to_regclass('a') IS NULL",
	},
	"its own transaction, failed": {
		sql:     "BEGIN;\nCREATE TABLE a ();\n  ALTER TABLE nothere ADD x int;\nCOMMIT;",
		failure: &Failure{Statement: 2, Line: 3, Code: "42P01", NothingRemains: true}, message: "No changes of 0002_next remain", state: "1", check: "to_regclass('a') IS NULL",
	},
	"its own transactions, the second failed": {
		sql:     "BEGIN;\nCREATE TABLE a ();\nCOMMIT;\nBEGIN;\nCREATE TABLE b ();\nSELECT 1 / 0;\nCOMMIT;",
		failure: &Failure{Statement: 5, Line: 6, Code: "22012", AppliedStatements: 3}, message: "3 statements of 0002_next were applied and remain", state: "2 dirty",
		check: "to_regclass('a') IS NOT NULL AND to_regclass('b') IS NULL",
	},
	"alone behind its own transaction": {
		sql:   "CREATE TABLE a ();\nBEGIN;\nCREATE TABLE b (c int);\nCOMMIT;\nCREATE INDEX CONCURRENTLY by_c ON b (c);",
		state: "2", check: "to_regclass('by_c') IS NOT NULL AND (SELECT done = 5 FROM dbbot_migrations.steps WHERE step = 1)",
	},
	"refused when it ends its transaction": {
		sql:     "CREATE TABLE a (b int UNIQUE DEFERRABLE INITIALLY DEFERRED);\nCOMMIT;\nINSERT INTO a VALUES (1), (1);",
		failure: &Failure{Statement: 2, Line: 3, Code: "23505", AppliedStatements: 2}, message: "2 statements of 0002_next were applied and remain", state: "2 dirty", check: "to_regclass('a') IS NOT NULL",
	},
	"a procedure that commits": {
		sql:     "DO $$ BEGIN CREATE TABLE a (); COMMIT; RAISE EXCEPTION 'after %', 'swordfish'; END $$;",
		failure: &Failure{Line: 1, Code: "P0001"}, message: "after ***", state: "2 dirty", check: "to_regclass('a') IS NOT NULL",
	},
}

func TestNontransactionalFileRecordsAppliedStatementsAndDirtyState(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, test := range nontransactionalFiles {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := clustertest.NewDatabase(t)
			f := writeFolder(t, planner.GolangMigrate, fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": test.sql})
			report, err := runMigrations(t, url, 1, f, planAllUp)
			if (err == nil) != (test.failure == nil) || err != nil && !strings.Contains(err.Error(), test.message) {
				t.Fatalf("got %v, want %q", err, test.message)
			}
			if got := report.Failure; got != nil {
				short := Failure{Statement: got.Statement, Line: got.Line, Code: got.Code, AppliedStatements: got.AppliedStatements, NothingRemains: got.NothingRemains, InvalidIndexes: append([]string(nil), got.InvalidIndexes...)}
				if !reflect.DeepEqual(short, *test.failure) {
					t.Errorf("got %+v, want %+v", short, *test.failure)
				}
			}
			if got := readVersion(t, url); got != test.state {
				t.Errorf("history = %s, want %v", got, test.state)
			}
			if got := clustertest.QueryText(t, url, "SELECT ("+test.check+")::text"); got != "true" {
				t.Errorf("%s = %s, want true", test.check, got)
			}
			waitUntilUnlocked(t, url)
			if err := openLibrary(t, url, f).Up(); strings.HasSuffix(test.state, "dirty") != errors.As(err, new(migratelib.ErrDirty)) {
				t.Errorf("the library returned %v, want ErrDirty only for a dirty state", err)
			}
		})
	}
}

// readVersion returns golang-migrate's row.
func readVersion(tb testing.TB, url string) string {
	tb.Helper()
	return clustertest.QueryText(tb, url, "SELECT coalesce(string_agg(version || CASE WHEN dirty THEN ' dirty' ELSE '' END, ', '), 'none') FROM schema_migrations")
}

// If somebody changes the migration history while an index is built without the tools' locks, that change stays.
func TestHistoryChangedDuringIndexBuildIsNotOverwritten(t *testing.T) {
	t.Parallel()
	for tool, test := range map[planner.Tool]struct {
		folder           fileContents
		interfere, check string
	}{
		planner.GolangMigrate: {
			fileContents{"1_a.up.sql": createOrdersSQL, "2_b.up.sql": "CREATE INDEX CONCURRENTLY by_total ON orders (total)"},
			"UPDATE schema_migrations SET version = 1, dirty = false", "SELECT version || dirty::text FROM schema_migrations",
		},
		planner.Prisma: {
			fileContents{"1_a/migration.sql": createOrdersSQL, "2_b/migration.sql": "CREATE INDEX CONCURRENTLY by_total ON orders (total)"},
			"UPDATE _prisma_migrations SET rolled_back_at = now() WHERE finished_at IS NULL", "SELECT count(*) || 'false' FROM _prisma_migrations WHERE finished_at IS NOT NULL",
		},
		planner.Supabase: {
			fileContents{"1_a.sql": createOrdersSQL, "2_b.sql": "CREATE INDEX CONCURRENTLY by_total ON orders (total)"},
			"INSERT INTO supabase_migrations.schema_migrations (version) VALUES ('2')", "SELECT count(*) || 'false' FROM supabase_migrations.schema_migrations WHERE statements IS NOT NULL",
		},
	} {
		url, f := clustertest.NewDatabase(t), writeFolder(t, tool, test.folder)
		ctx := onFirstCrashPoint(t.Context(), "outside", func() { clustertest.Exec(t, url, test.interfere) })
		report, err := runMigrationsWithContext(ctx, t, url, 1, f, planAllUp)
		if err == nil || !strings.Contains(err.Error(), "somebody changed the migration history at the same time") || len(report.FinishedSteps) != 1 || report.Failure.NothingRemains {
			t.Errorf("%s: got %+v, %v, want an error about the changed history after one step", tool, report.Failure, err)
		}
		if got := clustertest.QueryText(t, url, test.check); got != "1false" {
			t.Errorf("%s: history = %s, want 1false", tool, got)
		}
	}
}

func TestProcedureCallAsFirstStatementMayHaveLastingEffects(t *testing.T) {
	t.Parallel()
	file := func(sql string) PreparedStep {
		return PreparedStep{Step: planner.Step{Migration: planner.Migration{Up: &planner.File{SQL: []byte(sql)}}}}
	}
	if !mayHaveLastingEffects(file("CALL f()"), nil) || mayHaveLastingEffects(file("CALL f()"), []string{"SELECT 1"}) || mayHaveLastingEffects(file("SELECT 'call'"), nil) {
		t.Error("got another result, want lasting effects only for a CALL before which nothing ran")
	}
}

func TestCommittedStatementsAreCountedFromCommandTags(t *testing.T) {
	t.Parallel()
	for tags, want := range map[string]int{"": 0, "BEGIN": 0, "BEGIN,SELECT 1,COMMIT": 3, "BEGIN,COMMIT,BEGIN,SELECT 1": 2, "BEGIN,PREPARE TRANSACTION": 2, "BEGIN,ROLLBACK": 0, "BEGIN,SELECT 1,ROLLBACK,BEGIN,COMMIT": 2, "COMMIT PREPARED": 1} {
		if got := countCommittedStatements(strings.Split(tags, ",")); got != want {
			t.Errorf("%s: got %d, want %v", tags, got, want)
		}
	}
}
