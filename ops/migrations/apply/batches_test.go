package apply

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// oldBackfillSQL is what dbbot 0.19 advised for a large UPDATE. Teams have such files.
const oldBackfillSQL = `DO $batches$
#variable_conflict use_column
DECLARE dbbot_batch record;
BEGIN
  FOR dbbot_batch IN
    SELECT count(*) AS size, array_agg(id) AS keys_1
    FROM (SELECT id, (row_number() OVER (ORDER BY id) - 1) / 1000 AS dbbot_number FROM "Order") keys
    GROUP BY dbbot_number ORDER BY dbbot_number
  LOOP
    IF dbbot_batch.size = 1000 THEN COMMIT; END IF;
    UPDATE "Order" SET n = n + 1
    WHERE ("Order".id) IN (SELECT unnest(dbbot_batch.keys_1));
  END LOOP;
END $batches$;`

// writeBackfill returns a folder that creates rows, and then changes them in batches.
func writeBackfill(t *testing.T, tool planner.Tool) planner.Folder {
	t.Helper()
	const create = `CREATE TABLE "Order" AS SELECT id, 0 AS n FROM generate_series(1, 3000) id;`
	if tool == planner.Drizzle {
		return drizzleFolder(t, "stable", [2]string{"init", create}, [2]string{"fill", oldBackfillSQL})
	}

	suffix := map[planner.Tool]string{
		planner.Prisma:        "/migration.sql",
		planner.Supabase:      ".sql",
		planner.GolangMigrate: ".up.sql",
	}[tool]
	files := fileContents{"20260101000001_init" + suffix: create, "20260101000002_fill" + suffix: oldBackfillSQL}
	return writeFolder(t, tool, files)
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
	for _, tool := range []planner.Tool{planner.GolangMigrate, planner.Prisma, planner.Supabase, planner.Drizzle} {
		url := clustertest.NewDatabase(t)
		_, err := runMigrations(t, url, 1, writeBackfill(t, tool), planAllUp)
		testkit.FailOnError(t, err)
		checkThreeBatches(t, url)
	}
}

func runSupabasePush(t *testing.T, url string, f planner.Folder) error {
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

func runOwnTool(t *testing.T, drizzleVersion, url string, f planner.Folder) error {
	t.Helper()
	switch f.Tool {
	case planner.Drizzle:
		return runDrizzleKit(t, drizzleVersion, url, f)
	case planner.Supabase:
		return runSupabasePush(t, url, f)
	case planner.Prisma:
		if answer := startEngine(t).runAction(t, url, f, "deploy", ""); len(answer.Applied) != 2 {
			return fmt.Errorf("%+v", answer)
		}
		return nil
	}
	return openLibrary(t, url, f).Up()
}
