package apply

import (
	"database/sql"
	"errors"
	"strings"
	"testing"

	migratelib "github.com/golang-migrate/migrate/v4"
	pgxdriver "github.com/golang-migrate/migrate/v4/database/pgx/v5"
	_ "github.com/golang-migrate/migrate/v4/source/file"
	"github.com/jackc/pgerrcode"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// threeMigrations has three migrations with their down migrations.
var threeMigrations = fileContents{
	"0001_orders.up.sql":   "CREATE TABLE orders (id bigint PRIMARY KEY);\nINSERT INTO orders VALUES (1), (2);",
	"0001_orders.down.sql": "DROP TABLE orders;",
	"0002_total.up.sql":    "ALTER TABLE orders ADD COLUMN total numeric;",
	"0002_total.down.sql":  "ALTER TABLE orders DROP COLUMN total;",
	"0003_note.up.sql":     "ALTER TABLE orders ADD COLUMN note text;",
	"0003_note.down.sql":   "ALTER TABLE orders DROP COLUMN note;",
}

// openLibrary opens golang-migrate itself for the same folder and database.
func openLibrary(tb testing.TB, url string, f planner.Folder) *migratelib.Migrate {
	tb.Helper()
	db, err := sql.Open("pgx/v5", url)
	if err != nil {
		tb.Fatal(err)
	}
	driver, err := pgxdriver.WithInstance(db, &pgxdriver.Config{})
	if err != nil {
		tb.Fatal(err)
	}
	m, err := migratelib.NewWithDatabaseInstance("file://"+f.Dir, "postgres", driver)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _, _ = m.Close() })
	return m
}

func libraryVersion(tb testing.TB, m *migratelib.Migrate) uint {
	tb.Helper()
	v, dirty, err := m.Version()
	if err != nil && !errors.Is(err, migratelib.ErrNilVersion) || dirty {
		tb.Fatalf("version %d, dirty %v, %v, want a clean version", v, dirty, err)
	}
	return v
}

func TestGolangMigrateLibraryContinuesFromDbbotVersion(t *testing.T) {
	t.Parallel()
	url, f := clustertest.NewDatabase(t), writeFolder(t, planner.GolangMigrate, threeMigrations)
	if report, err := runMigrations(t, url, 1, f, func(v planner.Status) ([]planner.Step, error) { return v.PlanUp(2, "") }); err != nil || len(report.FinishedSteps) != 2 {
		t.Fatalf("got %+v, %v, want two finished steps", report, err)
	}
	m := openLibrary(t, url, f)
	if got := libraryVersion(t, m); got != 2 {
		t.Fatalf("version in the library = %d, want 2", got)
	}
	if err := m.Up(); err != nil {
		t.Fatal(err)
	}
	if report, err := runMigrations(t, url, 2, f, planDown(2)); err != nil || len(report.FinishedSteps) != 2 || !report.FinishedSteps[0].Step.Down {
		t.Fatalf("got %+v, %v, want two finished steps down", report, err)
	}
	if got := libraryVersion(t, m); got != 1 {
		t.Errorf("version in the library = %d, want 1", got)
	}
	if err := m.Steps(-1); err != nil {
		t.Fatal(err)
	}
	if report, err := runMigrations(t, url, 3, f, planAllUp); err != nil || len(report.FinishedSteps) != 3 {
		t.Fatalf("got %+v, %v, want three finished steps", report, err)
	}
	if err := m.Up(); !errors.Is(err, migratelib.ErrNoChange) {
		t.Errorf("the library returned %v, want ErrNoChange", err)
	}
	if _, err := runMigrations(t, url, 4, f, planDown(3)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := m.Version(); !errors.Is(err, migratelib.ErrNilVersion) {
		t.Errorf("the library returned %v, want ErrNilVersion", err)
	}
}

// dbbot creates the same history table as the library.
func TestHistoryTableHasSameColumnsAsGolangMigrate(t *testing.T) {
	t.Parallel()
	const columns = `SELECT string_agg(concat_ws(' ', attname, format_type(atttypid, atttypmod), attnotnull,
		(SELECT contype FROM pg_constraint WHERE conrelid = attrelid AND attnum = ANY (conkey) AND contype = 'p')), ', ' ORDER BY attnum)
		FROM pg_attribute WHERE attrelid = 'schema_migrations'::regclass AND attnum > 0`
	ours, theirs := clustertest.NewDatabase(t), clustertest.NewDatabase(t)
	f := writeFolder(t, planner.GolangMigrate, threeMigrations)
	if _, err := runMigrations(t, ours, 1, f, planAllUp); err != nil {
		t.Fatal(err)
	}
	openLibrary(t, theirs, f)
	if got, want := clustertest.QueryText(t, ours, columns), clustertest.QueryText(t, theirs, columns); got != want {
		t.Errorf("got %s, want the tool's %s", got, want)
	}
}

func TestFailedTransactionalMigrationRollsBackAndNamesLine(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := writeFolder(t, planner.GolangMigrate, fileContents{
		"0001_orders.up.sql": threeMigrations["0001_orders.up.sql"],
		"0002_bad.up.sql":    "CREATE TABLE half ();\n\n-- the next one fails\nINSERT INTO orders\n  VALUES (1);\nCREATE TABLE never ();",
	})
	report, err := runMigrations(t, url, 1, f, planAllUp)
	if err == nil || report.Failure == nil || len(report.FinishedSteps) != 1 {
		t.Fatalf("got %+v, %v, want a failure after one step", report, err)
	}
	got := *report.Failure
	if got.Statement != 1 || got.Line != 4 || got.Code != pgerrcode.UniqueViolation || !got.NothingRemains || got.Name != "0002_bad" {
		t.Errorf("got %+v, want a unique violation in line 4 of 0002_bad that leaves nothing", got)
	}
	if want := `0002_bad.up.sql, line 4: duplicate key value violates unique constraint "orders_pkey". No changes of 0002_bad remain.`; !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got %s, want the prefix %q", err, want)
	}
	if left := clustertest.QueryText(t, url, "SELECT concat(to_regclass('half'), (SELECT count(*) FROM dbbot_migrations.steps))"); left != "1" {
		t.Errorf("remaining table and step count = %s, want 1", left)
	}
	if m := openLibrary(t, url, f); libraryVersion(t, m) != 1 {
		t.Errorf("version in the library = %d, want 1", libraryVersion(t, m))
	}
	if j := readHistory(t, url, f.Tool); len(j.RecordedSteps) != 1 || j.RecordedSteps[0].Name != "0001_orders" || j.RecordedSteps[0].From != "" || j.RecordedSteps[0].Request != 1 || j.RecordedSteps[0].Sum == "" {
		t.Errorf("got %+v, want only the step 0001_orders of request 1", j)
	}
}
