package apply

import (
	"strings"
	"testing"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// A file with a lock timeout of its own gives up an index that has to wait, and leaves it invalid. A second attempt
// with IF NOT EXISTS would find the invalid index and build nothing.
func TestConcurrentIndexIsNotRetriedAfterLockTimeout(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := writeFolder(t, planner.GolangMigrate, fileContents{
		"0001_first.up.sql": createOrdersSQL,
		"0002_next.up.sql":  "SET lock_timeout = '100ms';\nCREATE UNIQUE INDEX CONCURRENTLY IF NOT EXISTS by_id ON orders (id);",
	})
	if _, err := runMigrations(t, url, 1, f, planOneUp); err != nil {
		t.Fatal(err)
	}
	reader := beginOldTransaction(t, url)
	report, err := runMigrations(t, url, 2, f, planAllUp)
	if err == nil || len(report.FinishedSteps) != 0 || report.Failure.Code != pgerrcode.LockNotAvailable || strings.Join(report.Failure.InvalidIndexes, " ") != "public.by_id" || readVersion(t, url) != "2 dirty" {
		t.Fatalf("%+v, %v, at %s, want a lock timeout that leaves by_id invalid, at 2 dirty", report, err, readVersion(t, url))
	}
	if _, err := reader.Exec(t.Context(), "COMMIT"); err != nil {
		t.Fatal(err)
	}
	if _, err := runMigrations(t, url, 3, f, planAllUp); err == nil || !strings.Contains(err.Error(), "found an unfinished index of that name") || readVersion(t, url) != "2 dirty" {
		t.Errorf("got %v at %s, want an error about the unfinished index at 2 dirty", err, readVersion(t, url))
	}
	clustertest.Exec(t, url, "REINDEX INDEX by_id")
	if _, err := runMigrations(t, url, 4, f, planAllUp); err != nil || readVersion(t, url) != "2" {
		t.Errorf("got %v at %s, want no error at 2", err, readVersion(t, url))
	}
}

// If a file failed while an index was built, the next run finds out whether the index was completed. It compares the
// whole definition, not only the name.
func TestResumedMigrationAcceptsExistingIndexOnlyWithSameDefinition(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const wanted = "CREATE UNIQUE INDEX CONCURRENTLY by_total ON orders (total DESC, lower(note)) WHERE orders.id > 1"
	for index, same := range map[string]bool{
		"CREATE UNIQUE INDEX by_total ON orders (total DESC, lower(note)) WHERE id > 1": true,
		"CREATE INDEX by_total ON orders (total DESC, lower(note)) WHERE id > 1":        false,
		"CREATE UNIQUE INDEX by_total ON orders (total, lower(note)) WHERE id > 1":      false,
		"CREATE UNIQUE INDEX by_total ON orders (total DESC, lower(note))":              false,
	} {
		url := clustertest.NewDatabase(t)
		f := writeFolder(t, planner.GolangMigrate, fileContents{"0001_first.up.sql": createOrdersSQL + "ALTER TABLE orders ADD gone int, ADD note text; ALTER TABLE orders DROP gone;", "0002_next.up.sql": "SELECT 1; " + wanted})
		if _, err := runMigrations(t, url, 1, f, planOneUp); err != nil {
			t.Fatal(err)
		}
		clustertest.Exec(t, url, "CREATE INDEX by_total ON orders (id)")
		if _, err := runMigrations(t, url, 2, f, planAllUp); err == nil {
			t.Fatal("the run succeeded, want an error about the existing name")
		}
		clustertest.Exec(t, url, "DROP INDEX by_total", index)
		_, err := runMigrations(t, url, 3, f, planAllUp)
		if same != (err == nil) || err != nil && !strings.Contains(err.Error(), `relation "by_total" already exists`) {
			t.Errorf("%s: got %v, want success = %t", index, err, same)
		}
	}
}

// The comparison needs a temporary table. If the role may not create one, the error names the missing right, and the
// file continues once the right is granted.
func TestResumedMigrationNamesMissingRightToCreateTemporaryTables(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := createDatabase(t, clustertest.Start(t, nil), "orders")
	database := clustertest.QueryText(t, url, "SELECT current_database()::text")
	clustertest.Exec(t, url, "CREATE ROLE mover LOGIN PASSWORD 'swordfish'", "GRANT ALL ON SCHEMA public TO mover",
		"REVOKE ALL ON DATABASE "+database+" FROM PUBLIC", "GRANT CONNECT ON DATABASE "+database+" TO mover")
	mover := clustertest.URLForRole(t, url, "mover", "swordfish")
	f := writeFolder(t, planner.GolangMigrate, fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": "SELECT 1; CREATE INDEX CONCURRENTLY by_total ON orders (total)"})
	if _, err := runMigrations(t, mover, 1, f, planOneUp); err != nil {
		t.Fatal(err)
	}
	clustertest.Exec(t, url, "CREATE INDEX by_total ON orders (total)")
	if _, err := runMigrations(t, mover, 2, f, planAllUp); err == nil {
		t.Fatal("the run succeeded, want an error about the existing name")
	}
	grant := `GRANT TEMPORARY ON DATABASE "` + database + `" TO "mover"`
	report, err := runMigrations(t, mover, 3, f, planAllUp)
	if err == nil || !strings.HasPrefix(err.Error(), "dbbot could not check whether the index public.by_total is the expected one: mover may not create temporary tables in orders.") {
		t.Fatalf("got %v, want an error about temporary tables", err)
	}
	if got := report.Failure; !strings.HasPrefix(got.Hint, grant+"; then") || !got.InRecord || got.Text != "" {
		t.Errorf("failure = %+v, want a hint with the GRANT and no statement of the file", got)
	}
	clustertest.Exec(t, url, grant)
	if _, err := runMigrations(t, mover, 4, f, planAllUp); err != nil || readVersion(t, url) != "2" {
		t.Errorf("got %v at %s, want no error at 2", err, readVersion(t, url))
	}
}
