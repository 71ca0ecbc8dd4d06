package apply

import (
	"errors"
	"strings"
	"testing"

	migratelib "github.com/golang-migrate/migrate/v4"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// openLocked returns a connection that may change the migration history.
func openLocked(tb testing.TB, url string, tool planner.Tool) *Conn {
	tb.Helper()
	c := openConn(tb, url, tool, 9)
	if err := c.Lock(tb.Context(), ignoreWaitReport); err != nil {
		tb.Fatal(err)
	}
	return c
}

// dbbot recognizes the dirty state of golang-migrate's library, forces a version and continues from there. The library
// then continues from there, too.
func TestForceVersionRepairsDirtyStateOfGolangMigrate(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := writeFolder(t, planner.GolangMigrate, fileContents{
		"1_a.up.sql": "CREATE TABLE a ();", "1_a.down.sql": "DROP TABLE a;",
		"2_b.up.sql": "CREATE TABLE b (); SELECT 1 / (SELECT count(*) FROM a);", "2_b.down.sql": "DROP TABLE b;",
	})
	if err := openLibrary(t, url, f).Up(); err == nil {
		t.Fatal("the migration succeeded, want an error")
	}
	set, _ := f.Load()
	v := set.CompareWith(readHistory(t, url, f.Tool))
	if len(v.Failed) != 1 || v.CurrentVersion != "2" {
		t.Fatalf("got %+v, want a failed version 2", v)
	}
	if _, err := v.PlanUp(0, ""); err == nil || !strings.Contains(err.Error(), "dirty") {
		t.Errorf("got %v, want an error about the dirty version", err)
	}
	c := openLocked(t, url, f.Tool)
	if err := c.ForceVersion(t.Context(), "1"); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	c.Close()
	if got := readVersion(t, url); got != "1" {
		t.Errorf("history = %s, want 1", got)
	}
	clustertest.Exec(t, url, "ALTER TABLE a ADD one int; INSERT INTO a VALUES (1)")
	if _, err := runMigrations(t, url, 1, f, planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	m := openLibrary(t, url, f)
	if err := m.Down(); err != nil {
		t.Errorf("the library returned %v, want no error", err)
	}
	if _, err := runMigrations(t, url, 2, f, func(v planner.Status) ([]planner.Step, error) { return v.PlanGoto("1") }); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if v := libraryVersion(t, m); v != 1 {
		t.Errorf("version in the library = %d, want 1", v)
	}
}

func TestForceToNoVersionEmptiesMigrationHistory(t *testing.T) {
	t.Parallel()
	url, f := clustertest.NewDatabase(t), writeFolder(t, planner.GolangMigrate, threeMigrations)
	c := openLocked(t, url, f.Tool)
	if err := c.ForceVersion(t.Context(), "3"); err != nil { // creates the missing table
		t.Fatal(formatErrorChain(err))
	}
	if err := c.ForceVersion(t.Context(), ""); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	c.Close()
	if _, _, err := openLibrary(t, url, f).Version(); !errors.Is(err, migratelib.ErrNilVersion) {
		t.Errorf("the library returned %v, want ErrNilVersion", err)
	}
	if got := readVersion(t, url); got != "none" {
		t.Errorf("history = %s, want none", got)
	}
}

func TestGolangMigrateContinuesAfterBaseline(t *testing.T) {
	t.Parallel()
	url, f := clustertest.NewDatabase(t), writeFolder(t, planner.GolangMigrate, threeMigrations)
	clustertest.Exec(t, url, "CREATE TABLE orders (id int, total int)")
	set, _ := f.Load()
	list, err := set.CompareWith(readHistory(t, url, f.Tool)).PlanBaseline("2")
	if err != nil {
		t.Fatal(err)
	}
	c := openLocked(t, url, f.Tool)
	if err := c.BaselineMigrations(t.Context(), list); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	c.Close()
	m := openLibrary(t, url, f)
	if v := libraryVersion(t, m); v != 2 {
		t.Errorf("version in the library = %d, want 2", v)
	}
	if err := m.Up(); err != nil {
		t.Errorf("the library returned %v, want no error", err)
	}
}

// The history is changed completely or not at all, and never while somebody else has the lock.
func TestForceVersionWorksDuringDumpButFailsOnLockedHistory(t *testing.T) {
	t.Parallel()
	url, f := clustertest.NewDatabase(t), writeFolder(t, planner.GolangMigrate, threeMigrations)
	if _, err := runMigrations(t, url, 1, f, planAllUp); err != nil {
		t.Fatal(err)
	}
	c := openLocked(t, url, f.Tool)
	if _, err := c.conn.Exec(t.Context(), "SET lock_timeout = 50"); err != nil {
		t.Fatal(err)
	}
	dump := clustertest.Connect(t, url)
	if _, err := dump.Exec(t.Context(), "BEGIN; LOCK TABLE schema_migrations IN ACCESS SHARE MODE"); err != nil { // like pg_dump
		t.Fatal(err)
	}
	if err := c.ForceVersion(t.Context(), "2"); err != nil {
		t.Errorf("during a dump: got %v, want no error", formatErrorChain(err))
	}
	if _, err := dump.Exec(t.Context(), "LOCK TABLE schema_migrations"); err != nil {
		t.Fatal(err)
	}
	if err := c.ForceVersion(t.Context(), "1"); err == nil || !strings.Contains(err.Error(), "locks the migration history. Nothing was changed.") {
		t.Errorf("got %v, want an error about the locked history", err)
	}
	if _, err := dump.Exec(t.Context(), "ROLLBACK"); err != nil {
		t.Fatal(err)
	}
	if got := readVersion(t, url); got != "2" {
		t.Errorf("history = %s, want 2", got)
	}
}
