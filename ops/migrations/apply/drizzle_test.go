package apply

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// drizzleVersions are the two formats, each with the program of drizzle-kit below .ci/npm/drizzle.
var drizzleVersions = map[string]string{"stable": "bin.cjs", "one": "bin.js"}

// drizzleFolder returns a folder in the format of a version. The keys of contents are the names of the migrations, in their order.
func drizzleFolder(tb testing.TB, version string, contents ...[2]string) planner.Folder {
	tb.Helper()
	all := fileContents{}
	var entries []string
	for i, migration := range contents {
		name, sql := migration[0], migration[1]
		if version == "one" {
			all[fmt.Sprintf("202612222218%02d_%s/migration.sql", 2*i, name)] = sql
			continue
		}
		tag := fmt.Sprintf("%04d_%s", i, name)
		all[tag+".sql"] = sql
		entries = append(entries, fmt.Sprintf(`{"idx":%d,"version":"7","when":%d,"tag":"%s","breakpoints":true}`, i, 1797977880123+2000*i, tag))
	}
	if version == "stable" {
		all["meta/_journal.json"] = `{"version":"7","dialect":"postgresql","entries":[` + strings.Join(entries, ",") + "]}"
	}
	return writeFolder(tb, planner.Drizzle, all)
}

// drizzlePackages skips a test without drizzle-kit. Only the test's own goroutine can do that.
func drizzlePackages(tb testing.TB) string {
	tb.Helper()
	packages := os.Getenv("DRIZZLE")
	if packages == "" {
		tb.Skip("DRIZZLE does not say where .ci/npm/drizzle is (.ci/run installs what it needs)")
	}
	testkit.TrackFolders(tb, packages)

	return packages
}

// runDrizzleKit runs drizzle-kit migrate.
func runDrizzleKit(tb testing.TB, version, url string, f planner.Folder) error {
	tb.Helper()
	packages := drizzlePackages(tb)
	config, _ := json.Marshal(map[string]any{"dialect": "postgresql", "out": f.Dir, "dbCredentials": map[string]string{"url": url}})
	path := filepath.Join(tb.TempDir(), "drizzle.config.ts")
	if err := os.WriteFile(path, append([]byte("export default "), config...), 0o600); err != nil {
		tb.Fatal(err)
	}
	dir := filepath.Join(packages, version)
	cmd := exec.CommandContext(tb.Context(), "node", filepath.Join(dir, "node_modules", "drizzle-kit", drizzleVersions[version]), "migrate", "--config", path)
	cmd.Dir = dir
	output, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	return nil
}

const drizzleRowsSQL = "SELECT string_agg(concat_ws(' ', hash, created_at), E'\n' ORDER BY created_at) FROM drizzle.__drizzle_migrations"

var drizzleMigrations = [][2]string{
	{"init", "CREATE TABLE price (n int);--> statement-breakpoint\nINSERT INTO price VALUES (100)"},
	{"double", "UPDATE price SET n = n * 2;"},
	{"index", "COMMIT;--> statement-breakpoint\nCREATE INDEX CONCURRENTLY price_n ON price (n);"},
	{"again", "UPDATE price SET n = n * 2;"},
}

// Whoever runs a migration, dbbot or drizzle-kit, the other one does not run it again.
func TestAlternatingWithDrizzleKitRunsEachMigrationOnce(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for version := range drizzleVersions {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			want := ""
			for _, dbbotTurns := range [][]int{{0, 2}, {1, 3}} { // so that each row is written by both
				url := clustertest.NewDatabase(t)
				for n := range drizzleMigrations {
					f := drizzleFolder(t, version, drizzleMigrations[:n+1]...)
					if !slices.Contains(dbbotTurns, n) {
						if err := runDrizzleKit(t, version, url, f); err != nil {
							t.Fatal(err)
						}
					} else if _, err := runMigrations(t, url, int64(n+1), f, planAllUp); err != nil {
						t.Fatal(formatErrorChain(err))
					}
					if v := readStatus(t, url, f); len(v.Applied) != n+1 || len(v.Pending)+len(v.Edited)+len(v.MissingFromFolder)+len(v.Faults)+len(v.Notes) != 0 {
						t.Fatalf("after migration %d: %+v, want all applied without remarks", n, v)
					}
				}
				if got := clustertest.QueryText(t, url, "SELECT n::text FROM price"); got != "400" {
					t.Errorf("dbbot runs %v: price = %s, want 400", dbbotTurns, got)
				}
				rows := clustertest.QueryText(t, url, drizzleRowsSQL)
				if want == "" {
					want = rows
				}
				if rows != want {
					t.Errorf("dbbot runs %v: got\n%s\nwant\n%s", dbbotTurns, rows, want)
				}
			}
		})
	}
}

func TestDrizzleFileThatLeavesTransactionOpenIsCommitted(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const sql = "COMMIT;--> statement-breakpoint\nCREATE INDEX CONCURRENTLY price_n ON price (n);--> statement-breakpoint\n" +
		"BEGIN;--> statement-breakpoint\nUPDATE price SET n = 7;"
	for version := range drizzleVersions {
		url := clustertest.NewDatabase(t)
		f := drizzleFolder(t, version, drizzleMigrations[0], [2]string{"index", sql})
		if _, err := runMigrations(t, url, 1, f, planAllUp); err != nil {
			t.Fatal(formatErrorChain(err))
		}

		price, applied := clustertest.QueryText(t, url, "SELECT n::text FROM price"), len(readStatus(t, url, f).Applied)
		if price != "7" || applied != 2 {
			t.Errorf("%s: got the price %s and %d applied migrations, want 7 and 2", version, price, applied)
		}
	}
}

// While dbbot runs a file, Drizzle waits, and then finds nothing to do. Drizzle itself takes no lock.
func TestDrizzleKitWaitsForRunningMigrationAndDoesNotRepeatIt(t *testing.T) {
	testkit.SkipIfShort(t)
	drizzlePackages(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := drizzleFolder(t, "stable", drizzleMigrations[:2]...)
	if _, err := runMigrations(t, url, 1, f, planOneUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	ended := make(chan error, 1)
	ctx := onFirstCrashPoint(t.Context(), "statement", func() {
		go func() { ended <- runDrizzleKit(t, "stable", url, f) }()
		const waiting = "SELECT count(*)::text FROM pg_locks WHERE NOT granted AND database = (SELECT oid FROM pg_database WHERE datname = current_database())"
		if !clustertest.Poll(t.Context(), 3*time.Minute, func() bool { return clustertest.QueryText(t, url, waiting) != "0" }) {
			t.Error("Drizzle never waited, want it to wait for the lock")
			return
		}
		c := openConn(t, url, f.Tool, 0)
		if _, err := c.ReadHistory(t.Context()); err == nil || !strings.Contains(err.Error(), "A migration is running in ") {
			t.Errorf("reading the history returned %v, want an error about the running migration", err)
		}
	})
	if _, err := runMigrationsWithContext(ctx, t, url, 2, f, planOneUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if got := clustertest.QueryText(t, url, "SELECT n::text FROM price"); got != "200" {
		t.Errorf("price = %s, want 200", got)
	}
}

// A failed file leaves nothing, and the files before it stay. drizzle-kit would have undone them.
func TestFailedDrizzleFileKeepsEarlierFilesApplied(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := drizzleFolder(t, "one", drizzleMigrations[0], drizzleMigrations[1], [2]string{"wrong", "UPDATE price SET n = 0;--> statement-breakpoint\nSELECT 1 / 0"})
	if _, err := runMigrations(t, url, 1, f, planAllUp); err == nil || !strings.Contains(formatErrorChain(err), "division by zero") {
		t.Fatalf("got %v, want division by zero", err)
	}
	v := readStatus(t, url, f)
	if got := clustertest.QueryText(t, url, "SELECT n::text FROM price"); got != "200" || len(v.Applied) != 2 || len(v.Pending) != 1 || len(v.Failed) != 0 {
		t.Errorf("price = %s, status = %+v, want 200 with two applied and one pending", got, v)
	}
	steps, err := v.PlanUp(0, "")
	if err != nil || len(steps) != 1 {
		t.Errorf("got %v, %v, want one step", steps, err)
	}
}

// drizzle-kit generates such files for a new value that becomes the default, and always fails to run them.
func TestDrizzleFileCanAddAndUseEnumValue(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := drizzleFolder(t, "stable",
		[2]string{"init", `CREATE TYPE "public"."mood" AS ENUM('sad');--> statement-breakpoint` + "\n" + `CREATE TABLE "people" ("mood" "mood" DEFAULT 'sad');`},
		[2]string{"calm", `ALTER TYPE "public"."mood" ADD VALUE 'calm';--> statement-breakpoint` + "\n" + `ALTER TABLE "people" ALTER COLUMN "mood" SET DEFAULT 'calm';`})
	if _, err := runMigrations(t, url, 1, f, planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	clustertest.Exec(t, url, "INSERT INTO people DEFAULT VALUES")
	if got := clustertest.QueryText(t, url, "SELECT mood::text FROM people"); got != "calm" {
		t.Errorf("default = %s, want calm", got)
	}
}

// A table of Drizzle 1.0 has more columns, and a row without a name would run again.
func TestMarkAppliedRepairsDrizzleRowWithoutName(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	old, all1 := drizzleFolder(t, "stable", drizzleMigrations[0]), drizzleFolder(t, "one", drizzleMigrations[:2]...)
	if _, err := runMigrations(t, url, 1, old, planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if err := runDrizzleKit(t, "one", url, all1); err != nil { // adds the columns, and runs the second migration
		t.Fatal(err)
	}
	clustertest.Exec(t, url, "UPDATE drizzle.__drizzle_migrations SET name = NULL WHERE id = 1")
	v := readStatus(t, url, all1)
	if len(v.Applied) != 2 || len(v.Notes) != 1 {
		t.Fatalf("got %+v, want two applied and one note", v)
	}
	markMigration(t, url, all1, v.Applied[0].Name, true)
	if v := readStatus(t, url, all1); len(v.Notes) != 0 {
		t.Errorf("notes %q, want none", v.Notes)
	}
	if err := runDrizzleKit(t, "one", url, all1); err != nil {
		t.Error(err)
	}
	if got := clustertest.QueryText(t, url, "SELECT n::text FROM price"); got != "200" {
		t.Errorf("price = %s, want 200", got)
	}
}
