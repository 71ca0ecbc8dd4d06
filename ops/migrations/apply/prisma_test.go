package apply

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

var prismaFiles = fileContents{
	"migration_lock.toml":                   "provider = \"postgresql\"\n",
	"20260101000000_orders/migration.sql":   "CREATE TABLE orders (id bigint PRIMARY KEY);",
	"20260102000000_total/migration.sql":    "ALTER TABLE orders ADD COLUMN total numeric;",
	"20260102000000_total/down.sql":         "ALTER TABLE orders DROP COLUMN total;",
	"20260103000000_by_total/migration.sql": "CREATE INDEX CONCURRENTLY by_total ON orders (total);",
}

// readPrismaRows returns Prisma's rows without ids and times.
func readPrismaRows(tb testing.TB, url string) string {
	tb.Helper()
	return clustertest.QueryText(tb, url, `SELECT string_agg(concat_ws(' ', left(migration_name, 14), length(id), length(checksum), applied_steps_count,
		CASE WHEN finished_at >= started_at THEN 'finished' END, CASE WHEN rolled_back_at >= started_at THEN 'rolled back' END, 'logs=' || logs), '; ' ORDER BY started_at) FROM _prisma_migrations`)
}

// dbbot writes the same values into each column as Prisma's engine; the expected ones were measured.
func TestRunWritesPrismaHistoryRowsInEngineFormat(t *testing.T) {
	t.Parallel()
	url, f := clustertest.NewDatabase(t), writeFolder(t, planner.Prisma, prismaFiles)
	if _, err := runMigrations(t, url, 1, f, planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if got, want := readPrismaRows(t, url), "20260101000000 36 64 1 finished; 20260102000000 36 64 1 finished; 20260103000000 36 64 1 finished"; got != want {
		t.Errorf("got %s, want %v", got, want)
	}
	set, _ := f.Load()
	if got := clustertest.QueryText(t, url, "SELECT checksum FROM _prisma_migrations WHERE migration_name LIKE '%orders'"); got != set.Migrations[0].Up.Sum {
		t.Errorf("checksum %s, want %v", got, set.Migrations[0].Up.Sum)
	}
	if v := set.CompareWith(readHistory(t, url, planner.Prisma)); len(v.Pending) != 0 || v.CurrentVersion != "20260103000000_by_total" || len(v.Edited)+len(v.Failed) != 0 {
		t.Errorf("got %+v, want all applied without differences", v)
	}
}

// PostGIS creates a table of its own in the schema. Prisma starts a history if that table exists, but not if others do.
func TestPostGISTableDoesNotPreventFirstPrismaMigration(t *testing.T) {
	t.Parallel()
	url, f := clustertest.NewDatabase(t), writeFolder(t, planner.Prisma, prismaFiles)
	clustertest.Exec(t, url, "CREATE TABLE spatial_ref_sys (srid int PRIMARY KEY)", "CREATE TABLE customers ()")
	if _, err := readStatus(t, url, f).PlanUp(0, ""); err == nil || !strings.Contains(err.Error(), "(P3005)") {
		t.Errorf("with a table of the application: got %v, want P3005", err)
	}
	clustertest.Exec(t, url, "DROP TABLE customers")
	if _, err := runMigrations(t, url, 1, f, planAllUp); err != nil {
		t.Error(formatErrorChain(err))
	}
}

func TestPrismaDownMigrationMarksRowRolledBack(t *testing.T) {
	t.Parallel()
	url, f := clustertest.NewDatabase(t), writeFolder(t, planner.Prisma, prismaFiles)
	two := func(v planner.Status) ([]planner.Step, error) { return v.PlanUp(2, "") }
	if _, err := runMigrations(t, url, 1, f, two); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if _, err := runMigrations(t, url, 2, f, planDown(1)); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if got, want := readPrismaRows(t, url), "20260101000000 36 64 1 finished; 20260102000000 36 64 1 finished rolled back"; got != want {
		t.Errorf("got %s, want %v", got, want)
	}
	if _, err := runMigrations(t, url, 3, f, planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if got := readPrismaRows(t, url); strings.Count(got, "finished") != 4 {
		t.Errorf("got %s, want four finished rows", got)
	}
}

// writeFolderWithDown is a migration whose down.sql runs one statement at a time.
func writeFolderWithDown(t *testing.T, down string) planner.Folder {
	t.Helper()
	return writeFolder(t, planner.Prisma, fileContents{"1_a/migration.sql": "CREATE TABLE a (x int); CREATE INDEX by_x ON a (x);", "1_a/down.sql": down})
}

// A failed down migration leaves a migration that is neither applied nor undone. Prisma stops there, and people can
// choose either state. If nothing of the down migration remains, or if it succeeds, the row has the original time of
// the migration.
func TestNontransactionalPrismaDownMigrationRecordsItsOutcome(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const applied = "SELECT finished_at::text FROM _prisma_migrations ORDER BY started_at LIMIT 1"
	for name, test := range map[string]struct{ sql, rows string }{
		"goes through":    {"DROP INDEX CONCURRENTLY by_x; DROP TABLE a;", "1_a 36 64 1 finished rolled back"},
		"nothing remains": {"DROP INDEX CONCURRENTLY nothere; DROP TABLE a;", "1_a 36 64 1 finished"},
		"fails":           {"DROP INDEX CONCURRENTLY by_x; DROP TABLE nothere;", `1_a 36 64 1 logs=1_a/down.sql, line 1: table "nothere" does not exist. 1 statement of 1_a was applied and remains.`},
	} {
		url, f := clustertest.NewDatabase(t), writeFolderWithDown(t, test.sql)
		if _, err := runMigrations(t, url, 1, f, planAllUp); err != nil {
			t.Fatal(formatErrorChain(err))
		}
		before := clustertest.QueryText(t, url, applied)
		if _, err := runMigrations(t, url, 2, f, planDown(1)); (err == nil) != (name == "goes through") {
			t.Errorf("%s: got %v, want success only for a valid down migration", name, err)
		}
		if got := readPrismaRows(t, url); got != test.rows {
			t.Errorf("%s: got %s, want %v", name, got, test.rows)
		}
		if name != "fails" && clustertest.QueryText(t, url, applied) != before {
			t.Errorf("%s: time of the migration changed from %s to %s, want it unchanged",
				name, before, clustertest.QueryText(t, url, applied))
		}
	}
}

func TestFailedPrismaDownMigrationCanBeMarkedAppliedOrRolledBack(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for applied, pending := range map[bool]int{true: 0, false: 1} {
		url, f := clustertest.NewDatabase(t), writeFolderWithDown(t, "DROP INDEX CONCURRENTLY by_x; DROP TABLE nothere;")
		if _, err := runMigrations(t, url, 1, f, planAllUp); err != nil {
			t.Fatal(formatErrorChain(err))
		}
		if _, err := runMigrations(t, url, 2, f, planDown(1)); err == nil {
			t.Fatal("the migration succeeded, want an error")
		}
		set, _ := f.Load()
		m, err := set.CompareWith(readHistory(t, url, f.Tool)).PlanMarkAppliedOrRolledBack("1_a", applied)
		if err != nil {
			t.Fatal(err)
		}
		c := openLocked(t, url, f.Tool)
		if err := c.MarkAppliedOrRolledBack(t.Context(), m, applied); err != nil {
			t.Fatal(formatErrorChain(err))
		}
		c.Close()
		if v := set.CompareWith(readHistory(t, url, f.Tool)); len(v.Failed) != 0 || len(v.Pending) != pending {
			t.Errorf("applied %v: got %d failed and %d pending, want 0 and %d",
				applied, len(v.Failed), len(v.Pending), pending)
		}
	}
}

func TestPrismaFailureLeavesFailedRowOnlyOutsideTransaction(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ sql, rows, wantFailed string }{
		"in a transaction": {"CREATE TABLE a (); SELECT 1 / 0;", "20260101000000 36 64 1 finished", ""},
		"outside one":      {"CREATE TABLE a (); VACUUM nothere;", "20260101000000 36 64 1 finished; 20260102000000 36 64 0 logs=20260102000000_next/migration.sql, line 1: relation \"nothere\" does not exist. 1 statement of 20260102000000_next was applied and remains.", "20260102000000_next"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := clustertest.NewDatabase(t)
			f := writeFolder(t, planner.Prisma, fileContents{"20260101000000_orders/migration.sql": createOrdersSQL, "20260102000000_next/migration.sql": test.sql})
			if _, err := runMigrations(t, url, 1, f, planAllUp); err == nil {
				t.Fatal("the migration succeeded, want an error")
			}
			if got := readPrismaRows(t, url); got != test.rows {
				t.Errorf("got %s, want %v", got, test.rows)
			}
			set, _ := f.Load()
			v := set.CompareWith(readHistory(t, url, planner.Prisma))
			if strings.Join(v.Failed, " ") != test.wantFailed {
				t.Errorf("failed = %+v, want %q", v.Failed, test.wantFailed)
			}
			if test.wantFailed == "" {
				return
			}
			c := openConn(t, url, planner.Prisma, 2)
			if err := c.Lock(t.Context(), func(string) {}); err != nil {
				t.Fatal(err)
			}
			m, err := v.PlanMarkAppliedOrRolledBack(test.wantFailed, true)
			if err != nil {
				t.Fatal(err)
			}
			if err := c.MarkAppliedOrRolledBack(t.Context(), m, true); err != nil {
				t.Fatal(formatErrorChain(err))
			}
			if got := readPrismaRows(t, url); !strings.Contains(got, "rolled back") || !strings.HasSuffix(got, "; 20260102000000 36 64 0 finished logs=") {
				t.Errorf("got %s, want a rolled back row and a finished one", got)
			}
		})
	}
}

func TestPrismaBaselineMarksMigrationsUpToTargetAsApplied(t *testing.T) {
	t.Parallel()
	url, f := clustertest.NewDatabase(t), writeFolder(t, planner.Prisma, prismaFiles)
	clustertest.Exec(t, url, "CREATE TABLE orders ()")
	set, _ := f.Load()
	v := set.CompareWith(readHistory(t, url, planner.Prisma))
	if _, err := v.PlanUp(0, ""); err == nil {
		t.Error("planning succeeded, want a refusal as in Prisma")
	}
	list, err := v.PlanBaseline("20260102000000_total")
	if err != nil {
		t.Fatal(err)
	}
	c := openConn(t, url, planner.Prisma, 1)
	if err := c.Lock(t.Context(), func(string) {}); err != nil {
		t.Fatal(err)
	}
	if err := c.BaselineMigrations(t.Context(), list); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if got, want := readPrismaRows(t, url), "20260101000000 36 64 0 finished logs=; 20260102000000 36 64 0 finished logs="; got != want {
		t.Errorf("got %s, want %v", got, want)
	}
	if v := set.CompareWith(readHistory(t, url, planner.Prisma)); len(v.Pending) != 1 {
		t.Errorf("pending = %+v, want one", v.Pending)
	}
}

// Prisma works in public or in the schema of its URL, while golang-migrate follows the search path.
func TestMigrationTargetSchemaFollowsToolDefaultAndURLParameters(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, test := range []struct {
		more   string // added to the URL
		tool   planner.Tool
		schema string // empty for the role's schema
	}{
		{"", planner.Prisma, "public"},
		{"&schema=other", planner.Prisma, "other"},
		{"&search_path=path", planner.Prisma, "path"},
		{"", planner.GolangMigrate, ""},
	} {
		admin, own := newOwnedDatabase(t)
		role := clustertest.QueryText(t, own, "SELECT current_user::text")
		clustertest.Exec(t, admin, "CREATE SCHEMA AUTHORIZATION "+role, "CREATE SCHEMA other AUTHORIZATION "+role, "CREATE SCHEMA path AUTHORIZATION "+role)
		f := writeFolder(t, test.tool, prismaFiles)
		if test.tool == planner.GolangMigrate {
			f, test.schema = writeFolder(t, test.tool, threeMigrations), role
		}
		if _, err := runMigrations(t, own+test.more, 1, f, planAllUp); err != nil {
			t.Fatal(formatErrorChain(err))
		}
		if got := clustertest.QueryText(t, admin, "SELECT (to_regclass('"+test.schema+".orders') IS NOT NULL)::text"); got != "true" {
			t.Errorf("%s: orders is missing, want it in the schema %s", test.tool, test.schema)
		}
	}
}
