package apply

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// In a database that has tables already, Prisma's engine and dbbot both refuse to begin. After a baseline both have
// written the same rows.
func TestBaselineWritesSameRowsAsPrismaEngine(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	e := startEngine(t)
	f := writeFolder(t, planner.Prisma, prismaActionFiles)
	theirs, ours := clustertest.NewDatabase(t), clustertest.NewDatabase(t)
	for _, database := range []string{theirs, ours} {
		clustertest.Exec(t, database, "CREATE TABLE a (x int)")
	}
	if got := e.runAction(t, theirs, f, "deploy", ""); got.Error != "P3005" {
		t.Errorf("got %+v, want P3005", got)
	}
	set, _ := f.Load()
	v := set.CompareWith(readHistory(t, ours, f.Tool))
	if _, err := v.PlanUp(0, ""); err == nil || !strings.Contains(err.Error(), "P3005") {
		t.Errorf("got %v, want P3005", err)
	}
	for _, name := range []string{"1_a", "2_b", "3_c"} {
		if got := e.runAction(t, theirs, f, "applied", name); got.Message != "" {
			t.Fatalf("got %+v, want no error", got)
		}
	}
	list, err := v.PlanBaseline("3_c")
	if err != nil {
		t.Fatal(err)
	}
	c := openLocked(t, ours, f.Tool)
	if err := c.BaselineMigrations(t.Context(), list); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	c.Close()
	if got, want := clustertest.QueryText(t, ours, prismaHistorySQL), clustertest.QueryText(t, theirs, prismaHistorySQL); got != want {
		t.Errorf("got\n%s\nwant the engine's\n%s", got, want)
	}
	e.assertSameStatus(t, ours, f)
	if got := e.runAction(t, ours, f, "deploy", ""); got.Message != "" || len(got.Applied) != 1 || got.Applied[0] != "4_d" {
		t.Errorf("got %+v, want only 4_d applied", got)
	}
	if _, err := runMigrations(t, theirs, 1, f, planAllUp); err != nil {
		t.Error(formatErrorChain(err))
	}
}

// dbbot creates the same history table as the engine.
func TestHistoryTableHasSameColumnsAsPrismaEngine(t *testing.T) {
	t.Parallel()
	e := startEngine(t)
	const columns = `SELECT string_agg(concat_ws(' ', attname, format_type(atttypid, atttypmod), attnotnull, pg_get_expr(d.adbin, d.adrelid),
		(SELECT conname FROM pg_constraint WHERE conrelid = attrelid AND attnum = ANY (conkey) AND contype = 'p')), ', ' ORDER BY attnum)
		FROM pg_attribute a LEFT JOIN pg_attrdef d ON (d.adrelid, d.adnum) = (a.attrelid, a.attnum) WHERE attrelid = '_prisma_migrations'::regclass AND attnum > 0`
	f := writeFolder(t, planner.Prisma, fileContents{"1_a/migration.sql": "CREATE TABLE a ();"})
	theirs, ours := clustertest.NewDatabase(t), clustertest.NewDatabase(t)
	e.runAction(t, theirs, f, "deploy", "")
	if _, err := runMigrations(t, ours, 1, f, planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if got, want := clustertest.QueryText(t, ours, columns), clustertest.QueryText(t, theirs, columns); got != want {
		t.Errorf("got %s\nwant the engine's %s", got, want)
	}
}

// If a file fails and nothing of it remains, the engine keeps a row that only a person can resolve (P3009). dbbot
// leaves no row, and the engine continues from there. A down migration, which Prisma does not have, leaves a row that
// the engine understands.
func TestPrismaEngineContinuesAfterRolledBackFailureAndDownMigration(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	e := startEngine(t)
	bad := fileContents{"1_a/migration.sql": "CREATE TABLE a ();", "1_a/down.sql": "DROP TABLE a;", "2_b/migration.sql": "CREATE TABLE b (); SELECT 1 / 0;"}
	f := writeFolder(t, planner.Prisma, bad)
	theirs, ours := clustertest.NewDatabase(t), clustertest.NewDatabase(t)
	e.runAction(t, theirs, f, "deploy", "")
	if _, err := runMigrations(t, ours, 1, f, planAllUp); err == nil {
		t.Fatal("the migration succeeded, want an error")
	}
	for database, want := range map[string]string{theirs: "2", ours: "1"} {
		if got := clustertest.QueryText(t, database, "SELECT count(*)::text FROM _prisma_migrations"); got != want {
			t.Errorf("got %s rows, want %s", got, want)
		}
		e.assertSameStatus(t, database, f)
	}
	if err := os.WriteFile(filepath.Join(f.Dir, "2_b/migration.sql"), []byte("CREATE TABLE b ();"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := e.runAction(t, ours, f, "deploy", ""); strings.Join(got.Applied, " ") != "2_b" {
		t.Errorf("got %+v, want only 2_b applied", got)
	}
	if err := os.WriteFile(filepath.Join(f.Dir, "2_b/down.sql"), []byte("DROP TABLE b;"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := runMigrations(t, ours, 2, f, planDown(2)); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	e.assertSameStatus(t, ours, f)
	if got := e.runAction(t, ours, f, "deploy", ""); strings.Join(got.Applied, " ") != "1_a 2_b" {
		t.Errorf("got %+v, want 1_a and 2_b applied", got)
	}
	e.assertSameStatus(t, ours, f)
}

// A failed down migration stops the engine, and the engine's own resolve command helps.
func TestFailedDownMigrationBlocksPrismaEngineUntilResolved(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	e := startEngine(t)
	f := writeFolderWithDown(t, "DROP INDEX CONCURRENTLY by_x; DROP TABLE nothere;")
	for _, truth := range []string{"applied", "rolled-back"} {
		database := clustertest.NewDatabase(t)
		if got := e.runAction(t, database, f, "deploy", ""); got.Message != "" {
			t.Fatalf("got %+v, want no error", got)
		}
		if _, err := runMigrations(t, database, 1, f, planDown(1)); err == nil {
			t.Fatal("the migration succeeded, want an error")
		}
		e.assertSameStatus(t, database, f)
		if got := e.runAction(t, database, f, "deploy", ""); got.Error != "P3009" {
			t.Errorf("deploy returned %+v, want P3009", got)
		}
		if got := e.runAction(t, database, f, truth, "1_a"); got.Message != "" {
			t.Errorf("%s: got %+v, want no error", truth, got)
		}
		e.assertSameStatus(t, database, f)
	}
}

// Changes of the folder after the files were applied are reported by both in the same way, or only by dbbot.
func TestStatusOfChangedFolderMatchesPrismaEngine(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	e := startEngine(t)
	for name, change := range map[string]func(dir string) error{
		"nothing": func(string) error { return nil },
		"other line ends": func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "1_a/migration.sql"), []byte("CREATE TABLE a ();\r\n"), 0o600)
		},
		"edited": func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "1_a/migration.sql"), []byte("CREATE TABLE a (x int);\n"), 0o600)
		},
		"a byte order mark": func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "1_a/migration.sql"), []byte("\ufeffCREATE TABLE a ();\n"), 0o600)
		},
		"gone": func(dir string) error { return os.RemoveAll(filepath.Join(dir, "1_a")) },
		"an older one": func(dir string) error {
			_ = os.Mkdir(filepath.Join(dir, "0_z"), 0o700)
			return os.WriteFile(filepath.Join(dir, "0_z/migration.sql"), []byte("CREATE TABLE z ();\n"), 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			database, f := clustertest.NewDatabase(t), writeFolder(t, planner.Prisma, fileContents{"1_a/migration.sql": "CREATE TABLE a ();\n", "2_b/migration.sql": "CREATE TABLE b ();\n"})
			if got := e.runAction(t, database, f, "deploy", ""); got.Message != "" {
				t.Fatalf("got %+v, want no error", got)
			}
			if err := change(f.Dir); err != nil {
				t.Fatal(err)
			}
			e.assertSameStatus(t, database, f)
		})
	}
}

// The engine waits inside PostgreSQL while dbbot works, and then finds nothing to do.
func TestPrismaEngineAndDbbotNeverMigrateConcurrently(t *testing.T) {
	t.Parallel()
	e := startEngine(t)
	database := clustertest.NewDatabase(t)
	clustertest.Exec(t, database, "CREATE SCHEMA beside", "CREATE TABLE beside.gate ()")
	f := writeFolder(t, planner.Prisma, fileContents{"1_a/migration.sql": "LOCK TABLE beside.gate; CREATE TABLE a ();", "2_b/migration.sql": "CREATE TABLE b ();"})
	c := openLocked(t, database, f.Tool)
	steps := planSteps(t, c, f, planOneUp)
	answer := make(chan engineResponse, 1)
	go func() { answer <- e.runAction(t, database, f, "deploy", "") }()
	waitForLockWaiters(t, database, 1)
	if _, err := c.Run(t.Context(), steps, func(string, int64, int64) {}); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	c.Close()
	if got := <-answer; got.Message != "" || strings.Join(got.Applied, " ") != "2_b" {
		t.Errorf("got %+v, want only 2_b applied", got)
	}
	gate := clustertest.Connect(t, database)
	if _, err := gate.Exec(t.Context(), "BEGIN; LOCK TABLE beside.gate"); err != nil {
		t.Fatal(err)
	}
	f = writeFolder(t, planner.Prisma, fileContents{"1_a/migration.sql": "LOCK TABLE beside.gate; CREATE TABLE a ();", "2_b/migration.sql": "CREATE TABLE b ();", "3_c/migration.sql": "CREATE TABLE c AS SELECT * FROM beside.gate;"})
	go func() { answer <- e.runAction(t, database, f, "deploy", "") }()
	waitForBlockedSession(t, database, "beside.gate")
	late := openConn(t, database, f.Tool, 10)
	late.migrationLockTimeout = 100 * time.Millisecond
	if err := late.Lock(t.Context(), ignoreWaitReport); err == nil || !strings.Contains(err.Error(), "Another migration is running in orders: session ") {
		t.Errorf("got %v, want an error about the running migration", err)
	}
	if _, err := gate.Exec(t.Context(), "COMMIT"); err != nil {
		t.Fatal(err)
	}
	if got := <-answer; got.Message != "" {
		t.Errorf("got %+v, want no error", got)
	}
}

func TestPlanUpRefusesUnreadableTablesOfPrisma8(t *testing.T) {
	t.Parallel()
	database := clustertest.NewDatabase(t)
	clustertest.Exec(t, database, "CREATE SCHEMA prisma_contract", "CREATE TABLE prisma_contract.marker (hash text)", "CREATE TABLE prisma_contract.ledger (id bigint)")
	f := writeFolder(t, planner.Prisma, prismaFiles)
	set, _ := f.Load()
	if _, err := set.CompareWith(readHistory(t, database, f.Tool)).PlanUp(0, ""); err == nil || !strings.Contains(err.Error(), "Prisma 8") {
		t.Errorf("got %v, want an error about Prisma 8", err)
	}
}
