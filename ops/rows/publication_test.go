package rows_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

const persistenceSQL = `SELECT string_agg(DISTINCT relpersistence::text, ' ') FROM pg_class
	WHERE relnamespace = 'dbbot_migrations'::regnamespace AND relkind = 'r'`

func TestOwnTablesAreUnloggedOnlyIfPublicationWouldGetThem(t *testing.T) {
	t.Parallel()
	for publication, want := range map[string]string{
		"FOR ALL TABLES":   "u",
		"FOR TABLE things": "p",
	} {
		d := newOwnedDatabase(t, thingsSQL)
		clustertest.Exec(t, d.adminURL, "CREATE PUBLICATION feed "+publication)

		d.stopBatchesHalfway(multiplySQL)
		d.run("DELETE FROM things WHERE id = 1")
		d.undoLast()
		d.expectText(persistenceSQL, want)
		d.expectText("SELECT string_agg(tablename, ' ') FROM pg_publication_tables", "things")
	}
}

func TestCrashMakesPositionUnknownAndUndoImpossible(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newOwnedDatabaseAt(t, clustertest.Start(t, nil).URL("postgres"), thingsSQL)
	clustertest.Exec(t, d.adminURL, "CREATE PUBLICATION feed FOR ALL TABLES")
	d.stopBatchesHalfway(multiplySQL)
	d.run("UPDATE things SET note = 'a' WHERE id = 1")
	clustertest.Exec(t, d.adminURL, "CHECKPOINT") // these servers commit asynchronously

	pgtest.CrashServer(t, d.adminURL)
	d.conn = clustertest.Connect(t, d.url+"&default_query_exec_mode=exec")

	preview, err := d.previewBatches(multiplySQL)
	d.failOnError("preview", err)
	if position := preview.Position; !position.IsLost || !position.IsUnfinished() || preview.HasSameKey {
		t.Errorf("got %+v, want a lost position that nobody can continue", preview)
	}

	var undo saved.UndoPreview
	err = d.read(relation.StoreResult(&undo, saved.Undo{Of: d.last}.Preview))
	if !strings.Contains(fmt.Sprint(err), "A crash or failover has lost the saved rows of #2") {
		t.Errorf("got %v, want the loss of the saved rows", err)
	}
}
