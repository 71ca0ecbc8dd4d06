package restore

import (
	"testing"

	"github.com/dbbot/dbbot/ops/archive"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Some extensions insert rows into their own tables when they are created. A backup has those rows, too, and its values win.
func TestBackupRowsOverwriteRowsInsertedByExtension(t *testing.T) {
	t.Parallel()
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, `CREATE TABLE "unit s" (id int PRIMARY KEY, name text, double int GENERATED ALWAYS AS (id * 2) STORED, no int GENERATED ALWAYS AS IDENTITY);
		INSERT INTO "unit s" VALUES (1, 'mile'), (2, 'yard')`)
	s := takeBackup(t, url, backupFormat{zstd: true})
	clustertest.Exec(t, url, `UPDATE "unit s" SET name = 'metre'; DELETE FROM "unit s" WHERE id = 2; INSERT INTO "unit s" VALUES (3, 'foot')`)
	a, err := s.startFetchingArchive(t.Context(), ignoreProgress)
	must(t, err)
	defer a.close()
	run := &restoreRun{archive: a, mainSession: clustertest.Connect(t, url), progress: ignoreProgress}
	for _, e := range a.Entries {
		if e.Kind == archive.KindTableData {
			_, err := run.retryRowsDroppingObstacles(t.Context(), e)
			must(t, err)
		}
	}
	const rowsSQL = `SELECT string_agg(concat_ws(' ', id, name, double), ', ' ORDER BY id) FROM "unit s"`
	if got := queryText(t, url, rowsSQL); got != "1 mile 2, 2 yard 4, 3 foot 6" || len(run.outcome.incompleteTables) > 0 {
		t.Errorf("rows = %s, incomplete tables = %q; want the backup's two rows, the third row, and no incomplete table",
			got, run.outcome.incompleteTables)
	}
}
