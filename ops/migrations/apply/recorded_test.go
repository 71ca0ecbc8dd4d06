package apply

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// olderRecords has the two older forms of the record that dbbot left in the tool's schema after it had applied the
// first of three migrations.
var olderRecords = map[string]string{
	"the first form": `CREATE TABLE dbbot_migrations (request bigint NOT NULL, asked timestamptz NOT NULL, step integer NOT NULL,
		name text NOT NULL, sum text NOT NULL, down boolean NOT NULL, from_version text NOT NULL, to_version text NOT NULL,
		statements integer NOT NULL, done integer NOT NULL DEFAULT 0, whole boolean NOT NULL, started timestamptz NOT NULL, finished timestamptz, PRIMARY KEY (request, asked, step))`,
	"the second form": `CREATE TABLE dbbot_migrations (request bigint NOT NULL, asked timestamptz NOT NULL, step integer NOT NULL,
		name text NOT NULL, sum text NOT NULL, down boolean NOT NULL, from_version text NOT NULL, to_version text NOT NULL,
		statements integer NOT NULL, done integer NOT NULL DEFAULT 0, whole boolean NOT NULL, started timestamptz NOT NULL, finished timestamptz, mark bigint, objects jsonb, PRIMARY KEY (request, asked, step))`,
}

const olderStepSQL = `INSERT INTO dbbot_migrations (request, asked, step, name, sum, down, from_version, to_version, statements, done, whole, started, finished)
	VALUES (7, '2026-01-01', 0, '0001_orders', 'd3e1af523611306e70d30518abb882b14c0385af150202932859f4ebf04370c7', false, '', '1', 2, 2, false, '2026-01-01', '2026-01-01 00:00:01')`

// The older record is readable, and the next run moves it. A later run drops the view of earlier versions.
func TestMigrationRunMovesStepsFromFallbackTable(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, table := range olderRecords {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, f := clustertest.NewDatabase(t), writeFolder(t, planner.GolangMigrate, threeMigrations)
			clustertest.Exec(t, url, threeMigrations["0001_orders.up.sql"], planner.GolangMigrate.Definition().CreateTableSQL("", "schema_migrations"), "INSERT INTO schema_migrations VALUES (1, false)", table, olderStepSQL)
			if h := readHistory(t, url, f.Tool); len(h.RecordedSteps) != 1 || h.RecordedSteps[0].Request != 7 {
				t.Errorf("steps in the older table = %+v, want one of request 7", h.RecordedSteps)
			}
			if _, err := runMigrations(t, url, 8, f, planOneUp); err != nil {
				t.Fatal(formatErrorChain(err))
			}
			if got, want := clustertest.QueryText(t, url, "SELECT string_agg(concat(request, name, history), ' ' ORDER BY request) FROM dbbot_migrations.steps WHERE request > 0"), `70001_orders"public"."schema_migrations" 80002_total"public"."schema_migrations"`; got != want {
				t.Errorf("moved steps = %s, want %s", got, want)
			}
			clustertest.Exec(t, url, "CREATE VIEW public.dbbot_migrations AS TABLE dbbot_migrations.steps")
			if _, err := runMigrations(t, url, 10, f, planOneUp); err != nil {
				t.Fatal(formatErrorChain(err))
			}
			const leftSQL = `SELECT concat(to_regclass('public.dbbot_migrations'), count(*))
				FROM dbbot_migrations.steps WHERE request > 0`
			if got := clustertest.QueryText(t, url, leftSQL); got != "3" {
				t.Errorf("older table and step count = %s, want only 3", got)
			}
		})
	}
}

// A reader of the older table does not delay a migration. If the role may not create a schema, the record stays in the
// tool's schema.
func TestMigrationStepsStayInOlderTableIfLockedOrSchemaCannotBeCreated(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	admin, url := newOwnedDatabase(t)
	role, f := clustertest.QueryText(t, url, "SELECT current_user::text"), writeFolder(t, planner.GolangMigrate, threeMigrations)
	clustertest.Exec(t, url, olderRecords["the second form"])
	reader := clustertest.Connect(t, url)
	if _, err := reader.Exec(t.Context(), "BEGIN; LOCK TABLE dbbot_migrations IN ACCESS SHARE MODE"); err != nil { // like pg_dump
		t.Fatal(err)
	}
	if _, err := runMigrations(t, url, 1, f, planOneUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if _, err := reader.Exec(t.Context(), "ROLLBACK"); err != nil {
		t.Fatal(err)
	}
	if got := clustertest.QueryText(t, url, "SELECT count(*)::text FROM public.dbbot_migrations WHERE request > 0"); got != "1" {
		t.Errorf("steps in the older table during a read = %s, want 1", got)
	}
	clustertest.Exec(t, admin, "ALTER DATABASE "+clustertest.QueryText(t, url, "SELECT current_database()::text")+" OWNER TO postgres", "GRANT CONNECT ON DATABASE "+clustertest.QueryText(t, url, "SELECT current_database()::text")+" TO "+role)
	if _, err := runMigrations(t, url, 2, f, planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if h := readHistory(t, url, f.Tool); len(h.RecordedSteps) != 3 || clustertest.QueryText(t, url, "SELECT coalesce(to_regnamespace('dbbot_migrations')::text, 'none')") != "none" {
		t.Errorf("steps without the right to create a schema = %+v, want three in the tool's schema", h.RecordedSteps)
	}
}

// Prisma compares the tables of its schema with the files, and reports other tables as drift. Then migrate dev offers
// to reset the database. dbbot's own record is not in that schema, or the plan names the right with which dbbot can
// move it.
func TestStatusNamesGrantsNeededToMoveRecordOutOfPrismaSchema(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	admin, url := newOwnedDatabase(t)
	f := writeFolder(t, planner.Prisma, prismaFiles)
	clustertest.Exec(t, admin, "ALTER DATABASE "+clustertest.QueryText(t, url, "SELECT current_database()::text")+" OWNER TO postgres")
	tables := func() string {
		return clustertest.QueryText(t, url, "SELECT string_agg(relname, ' ' ORDER BY relname) FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'p')")
	}
	for request, right := range []string{"CREATE ON DATABASE ", "USAGE, CREATE ON SCHEMA ", "SELECT, INSERT, UPDATE, DELETE ON "} {
		notes := strings.Join(readStatus(t, url, f).Notes, " ")
		_, grant, _ := strings.Cut(notes, "GRANT ")
		if !strings.HasPrefix(grant, right) {
			t.Fatalf("want a GRANT of %s, got notes %q", right, notes)
		}
		switch request {
		case 0:
			if _, err := runMigrations(t, url, 1, f, planOneUp); err != nil || tables() != "_prisma_migrations dbbot_migrations orders" {
				t.Fatalf("without the right: got tables %s, %v, want dbbot_migrations among them", tables(), err)
			}
			clustertest.Exec(t, admin, "CREATE SCHEMA dbbot_migrations")
		case 1:
			clustertest.Exec(t, admin, "GRANT "+grant, "CREATE TABLE dbbot_migrations.steps (LIKE public.dbbot_migrations INCLUDING ALL)")
		default:
			clustertest.Exec(t, admin, "GRANT "+grant)
		}
	}
	if _, err := runMigrations(t, url, 2, f, planAllUp); err != nil || tables() != "_prisma_migrations orders" {
		t.Errorf("with the right: got tables %s, %v, want none of dbbot", tables(), err)
	}
	if notes := readStatus(t, url, f).Notes; len(notes) > 0 {
		t.Errorf("got %q, want no notes", notes)
	}
}
