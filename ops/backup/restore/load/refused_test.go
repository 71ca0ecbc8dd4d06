package load

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// Some extensions insert rows into their own tables when they are created. A backup has those rows, too, and its
// values win.
func TestBackupRowsOverwriteRowsInsertedByExtension(t *testing.T) {
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, `CREATE TABLE "unit s" (id int PRIMARY KEY, name text,
			double int GENERATED ALWAYS AS (id * 2) STORED, no int GENERATED ALWAYS AS IDENTITY);
		INSERT INTO "unit s" VALUES (1, 'mile'), (2, 'yard')`)
	s := TakeBackup(t, url, BackupFormat{HasZstd: true})
	clustertest.Exec(t, url, `UPDATE "unit s" SET name = 'metre'; DELETE FROM "unit s" WHERE id = 2;
		INSERT INTO "unit s" VALUES (3, 'foot')`)
	a, err := fetch.StartArchive(t.Context(), s, IgnoreProgress)
	Must(t, err)
	defer a.Close()
	incomplete, err := retryRowsOfAllTables(t.Context(), a, clustertest.Connect(t, url))
	Must(t, err)
	const rowsSQL = `SELECT string_agg(concat_ws(' ', id, name, double), ', ' ORDER BY id) FROM "unit s"`
	if got := QueryText(t, url, rowsSQL); got != "1 mile 2, 2 yard 4, 3 foot 6" || len(incomplete) > 0 {
		t.Errorf("rows = %s, incomplete tables = %q; want the backup's two rows, the third row, and none incomplete",
			got, incomplete)
	}
}

// retryRowsOfAllTables treats all tables of an archive as if PostgreSQL had refused their rows.
func retryRowsOfAllTables(ctx context.Context, a *fetch.Archive, conn *pgx.Conn) (incompleteTables []string, _ error) {
	run := &restoreRun{archive: a, mainSession: conn, progress: func(string, int64, int64) {}}
	for _, e := range a.Entries {
		if e.Kind != archive.KindTableData {
			continue
		}
		if _, err := run.retryRowsDroppingObstacles(ctx, e); err != nil {
			return nil, err
		}
	}
	return run.outcome.IncompleteTables, nil
}
