package apply

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// testdata/supabase/history.json has the rows that the Supabase CLI 3.5.0 wrote when `supabase db push` ran the
// neighbouring files on an empty database:
//
//	SELECT json_agg(m ORDER BY version) FROM supabase_migrations.schema_migrations m
const supabaseHistorySQL = "SELECT json_agg(m ORDER BY version) FROM supabase_migrations.schema_migrations m"

func readSupabaseFixture(tb testing.TB) (rows string, f planner.Folder) {
	tb.Helper()
	kept, err := os.ReadFile("testdata/supabase/history.json")
	if err != nil {
		tb.Fatal(err)
	}
	return strings.TrimSpace(string(kept)), planner.Folder{Tool: planner.Supabase, Dir: filepath.Join("testdata", "supabase", "migrations")}
}

// newSupabaseDatabase creates a database with the history that the CLI wrote.
func newSupabaseDatabase(tb testing.TB) (url string) {
	tb.Helper()
	rows, _ := readSupabaseFixture(tb)
	url = clustertest.NewDatabase(tb)
	clustertest.Exec(tb, url, "CREATE SCHEMA supabase_migrations", "CREATE TABLE supabase_migrations.schema_migrations (version text NOT NULL PRIMARY KEY, statements text[], name text)",
		"INSERT INTO supabase_migrations.schema_migrations SELECT * FROM json_populate_recordset(NULL::supabase_migrations.schema_migrations, "+ops.QuoteLiteral(rows)+")")
	return url
}

// dbbot leaves exactly the same rows and the same table as the CLI.
func TestRunWritesSameHistoryAsSupabaseCLI(t *testing.T) {
	t.Parallel()
	want, f := readSupabaseFixture(t)
	url := clustertest.NewDatabase(t)
	if _, err := runMigrations(t, url, 1, f, planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if got := clustertest.QueryText(t, url, supabaseHistorySQL); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	const columns = "SELECT string_agg(concat_ws(' ', attname, format_type(atttypid, atttypmod), attnotnull), ', ' ORDER BY attnum) FROM pg_attribute WHERE attrelid = 'supabase_migrations.schema_migrations'::regclass AND attnum > 0"
	if got, theirs := clustertest.QueryText(t, url, columns), clustertest.QueryText(t, newSupabaseDatabase(t), columns); got != theirs {
		t.Errorf("columns = %s, want the CLI's %s", got, theirs)
	}
}

func TestRunContinuesSupabaseCLIHistoryAndDetectsEdits(t *testing.T) {
	t.Parallel()
	_, theirs := readSupabaseFixture(t)
	url := newSupabaseDatabase(t)
	if v := readStatus(t, url, theirs); v.CurrentVersion != "20240105000000" || len(v.Applied) != 5 || len(v.Pending)+len(v.Edited)+len(v.MissingFromFolder)+len(v.Faults) != 0 {
		t.Fatalf("got %+v, want five applied without differences", v)
	}
	f := writeFolder(t, planner.Supabase, fileContents{"20240106000000_more.sql": "CREATE TABLE more (id int);"})
	if err := os.CopyFS(f.Dir, os.DirFS(theirs.Dir)); err != nil {
		t.Fatal(err)
	}
	if _, err := runMigrations(t, url, 1, f, planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if got, want := clustertest.QueryText(t, url, "SELECT concat_ws(' ', name, statements) FROM supabase_migrations.schema_migrations ORDER BY version DESC LIMIT 1"), `more {"CREATE TABLE more (id int)"}`; got != want {
		t.Errorf("got %s, want %v", got, want)
	}
	if err := os.WriteFile(filepath.Join(f.Dir, "20240106000000_more.sql"), []byte("CREATE TABLE more (id bigint);"), 0o600); err != nil {
		t.Fatal(err)
	}
	if v := readStatus(t, url, f); !slices.Equal(v.Edited, []string{"20240106000000_more"}) {
		t.Errorf("edited: %v, want 20240106000000_more", v.Edited)
	}
}

// The first versions of the CLI stored only the version.
func TestRunAddsMissingColumnsToOldSupabaseHistoryTable(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE SCHEMA supabase_migrations", "CREATE TABLE supabase_migrations.schema_migrations (version text NOT NULL PRIMARY KEY)", "INSERT INTO supabase_migrations.schema_migrations VALUES ('1')")
	f := writeFolder(t, planner.Supabase, fileContents{"1_a.sql": "SELECT 1;", "2_b.sql": "SELECT 2;"})
	if _, err := runMigrations(t, url, 1, f, planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if got := clustertest.QueryText(t, url, supabaseHistorySQL); !strings.Contains(got, `{"version":"1","statements":null,"name":null}`) || !strings.Contains(got, `{"version":"2","statements":["SELECT 2"],"name":"b"}`) {
		t.Errorf("got %s, want version 1 alone, and version 2 with name and statements", got)
	}
}

// The CLI stores nothing about a failed file. dbbot does, stops there, and continues from there or as people decide.
func TestFailedSupabaseMigrationCanBeResumedOrMarked(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, repair := range map[string]func(t *testing.T, url string, f planner.Folder){
		"goes on": func(t *testing.T, url string, f planner.Folder) {
			clustertest.Exec(t, url, "CREATE TABLE later (x int)")
			if _, err := runMigrations(t, url, 2, f, planAllUp); err != nil {
				t.Fatal(formatErrorChain(err))
			}
		},
		"counts as applied": func(t *testing.T, url string, f planner.Folder) { markMigration(t, url, f, "2_b", true) },
		"the CLI ran it": func(t *testing.T, url string, _ planner.Folder) {
			clustertest.Exec(t, url, "INSERT INTO supabase_migrations.schema_migrations (version) VALUES ('2')")
		},
		"counts as rolled back": func(t *testing.T, url string, f planner.Folder) {
			markMigration(t, url, f, "2_b", false)
			clustertest.Exec(t, url, "DROP INDEX by_x", "CREATE TABLE later (x int)")
			if _, err := runMigrations(t, url, 2, f, planAllUp); err != nil {
				t.Fatal(formatErrorChain(err))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := clustertest.NewDatabase(t)
			f := writeFolder(t, planner.Supabase, fileContents{"1_a.sql": "CREATE TABLE a (x int);", "2_b.sql": "CREATE INDEX CONCURRENTLY by_x ON a (x);\nALTER TABLE later ADD y int;"})
			if _, err := runMigrations(t, url, 1, f, planAllUp); err == nil || !strings.Contains(err.Error(), "1 statement of 2_b was applied and remains.") {
				t.Fatalf("got %v, want a failure after one statement", err)
			}
			if got := clustertest.QueryText(t, url, "SELECT string_agg(version, ' ') FROM supabase_migrations.schema_migrations"); got != "1" {
				t.Errorf("versions for the CLI = %s, want 1", got)
			}
			v := readStatus(t, url, f)
			if left, can := v.FindResumableMigration(); !slices.Equal(v.Failed, []string{"2_b"}) || !can || left.AppliedStatements != 1 {
				t.Errorf("failed %v, partial %+v, want 2_b resumable after one statement", v.Failed, left)
			}
			repair(t, url, f)
			if v := readStatus(t, url, f); len(v.Failed)+len(v.Pending) != 0 || v.CurrentVersion != "2" {
				t.Errorf("failed %v, pending %v, at %s, want none failed or pending, at 2",
					v.Failed, v.Pending, v.CurrentVersion)
			}
			clustertest.Exec(t, url, "DELETE FROM supabase_migrations.schema_migrations WHERE version = '2'") // what supabase migration repair --status reverted 2 does
			if v := readStatus(t, url, f); name != "the CLI ran it" && (len(v.Failed) != 0 || len(v.Pending) != 1) {
				t.Errorf("after the row was deleted: failed %v, pending %v, want only one pending",
					v.Failed, planner.Names(v.Pending))
			}
		})
	}
}

func markMigration(t *testing.T, url string, f planner.Folder, name string, applied bool) {
	t.Helper()
	m, err := readStatus(t, url, f).PlanMarkAppliedOrRolledBack(name, applied)
	if err != nil {
		t.Fatal(formatErrorChain(err))
	}
	c := openLocked(t, url, f.Tool)
	defer c.Close()
	if err := c.MarkAppliedOrRolledBack(t.Context(), m, applied); err != nil {
		t.Fatal(formatErrorChain(err))
	}
}

// The CLI takes no lock. dbbot writes the migration's row at the beginning of its transaction, so the second of two
// concurrent runs fails completely.
func TestSupabaseCLICannotRecordMigrationThatDbbotIsRunning(t *testing.T) {
	t.Parallel()
	url, f := clustertest.NewDatabase(t), writeFolder(t, planner.Supabase, fileContents{"20250101000000_a.sql": "CREATE TABLE a ();"})
	inTime := true
	ctx := onFirstCrashPoint(t.Context(), "begun", func() {
		cli := clustertest.Connect(t, url)
		_, err := cli.Exec(t.Context(), "SET lock_timeout = '100ms'; INSERT INTO supabase_migrations.schema_migrations (version) VALUES ('20250101000000')")
		inTime = err == nil
	})
	if _, err := runMigrationsWithContext(ctx, t, url, 1, f, planAllUp); err != nil || inTime {
		t.Errorf("got %v, CLI wrote its row = %v, want no error and false", err, inTime)
	}
}

func TestCheckCanMigrateNamesMissingRightToCreateSupabaseSchema(t *testing.T) {
	t.Parallel()
	_, url := clustertest.NewRole(t, clustertest.NewDatabase(t), "guest", "")
	if err := openConn(t, url, planner.Supabase, 0).CheckCanMigrate(t.Context()); err == nil || !strings.Contains(err.Error(), "may not create the schema supabase_migrations") {
		t.Errorf("got %v, want an error that the role may not create the schema", err)
	}
}

// Files that are marked as applied get the same rows as applied ones.
func TestBaselineWritesSameHistoryAsSupabaseCLI(t *testing.T) {
	t.Parallel()
	want, f := readSupabaseFixture(t)
	url := clustertest.NewDatabase(t)
	counted, err := readStatus(t, url, f).PlanBaseline("20240105000000")
	if err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if err := openLocked(t, url, f.Tool).BaselineMigrations(t.Context(), counted); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if got := clustertest.QueryText(t, url, supabaseHistorySQL); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// The CLI is about to commit the same migration. dbbot waits for it and runs nothing.
func TestRunDoesNotRepeatMigrationThatSupabaseCLIIsCommitting(t *testing.T) {
	t.Parallel()
	url := newSupabaseDatabase(t)
	_, theirs := readSupabaseFixture(t)
	f := writeFolder(t, planner.Supabase, fileContents{"20250101000000_a.sql": "CREATE TABLE a ();"})
	if err := os.CopyFS(f.Dir, os.DirFS(theirs.Dir)); err != nil {
		t.Fatal(err)
	}
	cli := clustertest.Connect(t, url)
	if _, err := cli.Exec(t.Context(), "BEGIN; INSERT INTO supabase_migrations.schema_migrations (version) VALUES ('20250101000000')"); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		_, err := runMigrations(t, url, 1, f, planAllUp)
		ended <- err
	}()
	clustertest.WaitUntil(t, "dbbot waits", func() bool {
		return clustertest.QueryText(t, url, "SELECT count(*)::text FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND datname = current_database()") == "1"
	})
	if _, err := cli.Exec(t.Context(), "COMMIT"); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "has changed since this was planned. No changes of 20250101000000_a remain.") {
		t.Errorf("got %v, want an error about the outdated plan", err)
	}
	if made := clustertest.QueryText(t, url, "SELECT (to_regclass('a') IS NOT NULL)::text"); made != "false" {
		t.Error("the table a exists, want the file not to run again")
	}
}
