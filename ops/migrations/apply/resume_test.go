package apply

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// resumableSQL makes the last statement fail. After its removal the file can continue.
const resumableSQL = "CREATE SCHEMA shop; SET search_path = shop, public;\nCREATE TABLE notes (id int);\nCREATE INDEX CONCURRENTLY by_id ON notes (id);\nCREATE TABLE archive ();"

// runAndDescribe applies all pending migrations, and returns how far the run came.
func runAndDescribe(ctx context.Context, t *testing.T, url string, request int64, f planner.Folder) string {
	t.Helper()
	if report, err := runMigrationsWithContext(ctx, t, url, request, f, planAllUp); err != nil {
		return formatErrorChain(err)
	} else if report.Failure != nil {
		return "a failure without an error"
	}
	return clustertest.QueryText(t, url, `SELECT concat_ws(' ', to_regclass('shop.notes'), to_regclass('shop.archive'), (SELECT indisvalid FROM pg_index WHERE indexrelid = to_regclass('shop.by_id')),
		(SELECT count(*) FROM dbbot_migrations.steps WHERE finished IS NULL))`)
}

func TestFailedMigrationResumesAtFailedStatement(t *testing.T) {
	t.Parallel()
	for tool, all := range map[planner.Tool]fileContents{
		planner.GolangMigrate: {"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": resumableSQL, "0003_last.up.sql": "CREATE TABLE last ();"},
		planner.Prisma:        {"1_first/migration.sql": createOrdersSQL, "2_next/migration.sql": resumableSQL, "3_last/migration.sql": "CREATE TABLE last ();"},
		planner.Supabase:      {"1_first.sql": createOrdersSQL, "2_next.sql": resumableSQL, "3_last.sql": "CREATE TABLE last ();"},
	} {
		t.Run(string(tool), func(t *testing.T) {
			t.Parallel()
			url, f := clustertest.NewDatabase(t), writeFolder(t, tool, all)
			ctx := onFirstCrashPoint(t.Context(), "alone", func() { clustertest.Exec(t, url, "CREATE TABLE shop.archive ()") })
			if output := runAndDescribe(ctx, t, url, 1, f); !strings.Contains(output, `relation "archive" already exists`) || !strings.Contains(output, "4 statements of") {
				t.Fatalf("got %v, want a failure at archive after 4 statements", output)
			}
			left := readHistory(t, url, tool).Partial
			if left == nil || left.AppliedStatements != 4 || left.TotalStatements != 5 || !strings.HasSuffix(left.Name, "2_next") {
				t.Fatalf("partial migration = %+v, want 4 of 5 statements of 2_next", left)
			}
			output := runAndDescribe(t.Context(), t, url, 2, f)
			if !strings.Contains(output, "4 statements of") || strings.Contains(output, "No changes of") {
				t.Errorf("second failure = %s, want it to count 4 applied statements", output)
			}
			clustertest.Exec(t, url, "DROP TABLE shop.archive")
			if output, want := runAndDescribe(t.Context(), t, url, 3, f), "shop.notes shop.archive t 2"; output != want {
				t.Errorf("final state = %s, want %s", output, want)
			}
			if j := readHistory(t, url, tool); j.Partial != nil || len(j.RecordedSteps) != 3 {
				t.Errorf("got %+v, want three steps and no partial migration", j)
			}
			if at := clustertest.QueryText(t, url, "SELECT to_regclass('last')::text"); at != "last" {
				t.Error("the table last is missing, want the next migration applied")
			}
			if tool == planner.Prisma {
				if rows, want := clustertest.QueryText(t, url, "SELECT string_agg(migration_name || applied_steps_count || coalesce(logs, ''), ' ' ORDER BY started_at) FROM _prisma_migrations WHERE finished_at IS NOT NULL"), "1_first1 2_next1 3_last1"; rows != want {
					t.Errorf("Prisma's rows = %s, want %s", rows, want)
				}
			}
		})
	}
}

// Statements that have not run may be corrected. The file continues after the applied ones, even if it has its own
// transactions.
func TestMigrationResumesAfterItsUnappliedStatementsAreCorrected(t *testing.T) {
	t.Parallel()
	const applied = "CREATE TYPE role AS ENUM ('guest');\nBEGIN;\nCREATE TYPE plan AS ENUM ('free');\nCOMMIT;\n"
	url := clustertest.NewDatabase(t)
	f := writeFolder(t, planner.Prisma, fileContents{"1_first/migration.sql": createOrdersSQL, "2_next/migration.sql": applied + "ALTER TABLE orders ADD role role NOT NULL;"})
	if output := runAndDescribe(t.Context(), t, url, 1, f); !strings.Contains(output, "4 statements of 2_next were applied and remain") {
		t.Fatalf("got %v, want a failure after 4 statements", output)
	}
	for i, sql := range []string{"ALTER TABLE orders ADD role role NOT NULL DEFAULT 'gast';", "ALTER TABLE orders ADD role role NOT NULL DEFAULT 'guest';"} {
		if err := os.WriteFile(filepath.Join(f.Dir, "2_next/migration.sql"), []byte(applied+sql), 0o600); err != nil {
			t.Fatal(err)
		}
		_ = runAndDescribe(t.Context(), t, url, int64(2+i), f)
	}
	set, err := f.Load()
	if err != nil {
		t.Fatal(err)
	}
	if v := set.CompareWith(readHistory(t, url, f.Tool)); len(v.Applied) != 2 || len(v.Edited) > 0 {
		t.Errorf("applied %v, edited %v, want two applied and none edited", planner.Names(v.Applied), v.Edited)
	}
}

// If somebody else has changed the dirty state, or the applied part of the file, dbbot does not continue by itself.
func TestResumeIsRefusedAfterHistoryOrAppliedSQLChanged(t *testing.T) {
	t.Parallel()
	for name, interfere := range map[string]func(t *testing.T, url string, f planner.Folder){
		"forced there and back": func(t *testing.T, url string, _ planner.Folder) {
			clustertest.Exec(t, url, "UPDATE schema_migrations SET dirty = false", "UPDATE schema_migrations SET dirty = true")
		},
		"the tool's own way": func(t *testing.T, url string, _ planner.Folder) {
			clustertest.Exec(t, url, "TRUNCATE schema_migrations", "INSERT INTO schema_migrations VALUES (2, true)")
		},
		"another file": func(t *testing.T, _ string, f planner.Folder) {
			if err := os.WriteFile(filepath.Join(f.Dir, "0002_next.up.sql"), []byte("-- mended\n"+resumableSQL), 0o600); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, f := clustertest.NewDatabase(t), writeFolder(t, planner.GolangMigrate, fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": resumableSQL})
			ctx := onFirstCrashPoint(t.Context(), "alone", func() { clustertest.Exec(t, url, "CREATE TABLE shop.archive ()") })
			_ = runAndDescribe(ctx, t, url, 1, f)
			interfere(t, url, f)
			set, err := f.Load()
			if err != nil {
				t.Fatal(err)
			}
			if steps, err := set.CompareWith(readHistory(t, url, f.Tool)).PlanUp(0, ""); err == nil {
				t.Errorf("got steps %+v, want a refusal", steps)
			}
		})
	}
}

// An invalid index is dropped and built again if people have approved that. Otherwise the statement fails because of
// it.
func TestInvalidIndexIsRebuiltOnlyWithApproval(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := writeFolder(t, planner.GolangMigrate, fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": "CREATE UNIQUE INDEX CONCURRENTLY by_total ON orders (total);"})
	if _, err := runMigrations(t, url, 1, f, planAllUp); err == nil {
		t.Fatal("the run succeeded, want a failure because of duplicate rows")
	}
	clustertest.Exec(t, url, "DELETE FROM orders WHERE id = 2")
	if _, err := runMigrations(t, url, 2, f, planAllUp); err == nil || !strings.Contains(err.Error(), `relation "by_total" already exists`) {
		t.Fatalf("without approval to drop the index: got %v, want an error that it exists", err)
	}
	c := openConn(t, url, f.Tool, 3)
	steps := planSteps(t, c, f, planAllUp)
	if steps[0].Step.AppliedStatements != 0 || !steps[0].Step.Resume {
		t.Fatalf("got %+v, want a resumed step without applied statements", steps[0].Step)
	}
	steps[0].IndexesToRemove = []string{"by_total"}
	if err := c.Lock(t.Context(), ignoreWaitReport); err != nil {
		t.Fatal(err)
	}
	var output []string
	if _, err := c.Run(t.Context(), steps, func(phase string, _, _ int64) { output = append(output, phase) }); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if !strings.Contains(strings.Join(output, "\n"), "dropping the unfinished index public.by_total") {
		t.Errorf("got %q, want a report about dropping the index", output)
	}
	if got := clustertest.QueryText(t, url, "SELECT concat(indisvalid, indisunique) FROM pg_index WHERE indexrelid = 'by_total'::regclass"); got != "tt" || readVersion(t, url) != "2" {
		t.Errorf("valid and unique = %s at %s, want tt at 2", got, readVersion(t, url))
	}
}
