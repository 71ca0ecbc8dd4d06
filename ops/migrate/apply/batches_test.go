package apply

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/review/lint/schema"
	"github.com/dbbot/dbbot/ops/sql/script"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// writeBackfill returns a folder that creates rows, and then changes them by the linter's migration in batches.
func writeBackfill(t *testing.T, tool migrate.Tool, drizzleVersion string, rows int) (_ migrate.Folder, backfill string) {
	t.Helper()
	table := schema.Table{Constraints: []schema.Constraint{{Kind: schema.PrimaryKey, Columns: []string{"id"}}}}
	facts := schema.Facts{Tool: tool, Tables: map[string]schema.Table{"public.Order": table}}
	backfill = safersql.InBatches(script.Parse([]byte(`UPDATE "Order" SET n = n + 1`)).Statements[0].Node, facts)
	create := fmt.Sprintf(`CREATE TABLE "Order" AS SELECT id, 0 AS n FROM generate_series(1, %d) id;`, rows)
	if tool == migrate.Drizzle {
		return drizzleFolder(t, drizzleVersion, [2]string{"init", create}, [2]string{"fill", backfill}), backfill
	}

	suffix := map[migrate.Tool]string{migrate.Prisma: "/migration.sql", migrate.Supabase: ".sql", migrate.GolangMigrate: ".up.sql"}[tool]
	return writeFolder(t, tool, fileContents{"20260101000001_init" + suffix: create, "20260101000002_fill" + suffix: backfill}), backfill
}

func checkThreeBatches(t *testing.T, url string) {
	t.Helper()
	const sql = `SELECT concat_ws(' ', min(n), max(n), count(DISTINCT xmin::text)) FROM "Order"`
	if got := clustertest.QueryText(t, url, sql); got != "1 1 3" {
		t.Errorf("fewest and most changes of a row, and transactions = %s, want 1 1 3", got)
	}
}

func TestMigrationInBatchesRunsInFolderOfEachTool(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, tool := range []migrate.Tool{migrate.GolangMigrate, migrate.Prisma, migrate.Supabase, migrate.Drizzle} {
		url := clustertest.NewDatabase(t)
		folder, _ := writeBackfill(t, tool, "stable", 3000)
		_, err := runMigrations(t, url, 1, folder, planAllUp)
		testkit.FailOnError(t, err)
		checkThreeBatches(t, url)
	}
}

func runSupabasePush(t *testing.T, url string, f migrate.Folder) error {
	t.Helper()
	program, project := os.Getenv("SUPABASE_CLI"), t.TempDir()
	if program == "" {
		t.Skip("SUPABASE_CLI does not say where Supabase's program is")
	}
	testkit.FailOnError(t, os.CopyFS(filepath.Join(project, "supabase", "migrations"), os.DirFS(f.Dir)))

	cmd := exec.CommandContext(t.Context(), program, "db", "push", "--yes", "--db-url", url)
	cmd.Dir, cmd.Env = project, []string{"HOME=" + project, "DO_NOT_TRACK=1", "SUPABASE_NO_UPDATE_NOTIFIER=1", "PGSSLMODE=disable"}
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	return nil
}

func runOwnTool(t *testing.T, drizzleVersion, url string, f migrate.Folder) error {
	t.Helper()
	switch f.Tool {
	case migrate.Drizzle:
		return runDrizzleKit(t, drizzleVersion, url, f)
	case migrate.Supabase:
		return runSupabasePush(t, url, f)
	case migrate.Prisma:
		if answer := startEngine(t).runAction(t, url, f, "deploy", ""); len(answer.Applied) != 2 {
			return fmt.Errorf("%+v", answer)
		}
		return nil
	}
	return openLibrary(t, url, f).Up()
}

func TestMigrationInBatchesSaysWhetherOwnToolCanRunIt(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, tool := range map[string]migrate.Tool{
		"golang-migrate": migrate.GolangMigrate, "prisma": migrate.Prisma, "supabase": migrate.Supabase,
		"stable": migrate.Drizzle, "one": migrate.Drizzle,
	} {
		t.Run(name, func(t *testing.T) {
			small, _ := writeBackfill(t, tool, name, safersql.BatchRows-1)
			testkit.FailOnError(t, runOwnTool(t, name, clustertest.NewDatabase(t), small))

			url := clustertest.NewDatabase(t)
			large, sql := writeBackfill(t, tool, name, 3000)
			err := runOwnTool(t, name, url, large)
			if (err != nil) != strings.Contains(sql, "cannot run it") {
				t.Fatalf("got %v for:\n%s", err, sql)
			}
			if err == nil {
				checkThreeBatches(t, url)
			}
		})
	}
}
