package rehearse

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestRehearsalOnABackupRunsAnOlderFileThatWasMergedLater(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const historySQL = ";CREATE TABLE schema_migrations (version varchar); INSERT INTO schema_migrations VALUES ('2')"
	url := newShopDatabase(t)
	clustertest.Exec(t, url, "DROP TABLE IF EXISTS schema_migrations"+historySQL+", ('1')")

	folder := planner.Folder{Tool: planner.Dbmate, Dir: t.TempDir()}
	for name, sql := range map[string]string{"1_late.sql": "ALTER TABLE orders ADD late int", "2_x.sql": "SELECT 1"} {
		content := planner.Dbmate.FormatMigration(sql + ";")
		testkit.FailOnError(t, os.WriteFile(filepath.Join(folder.Dir, name), []byte(content), 0o600))
	}
	set, err := folder.Load()
	testkit.FailOnError(t, err)

	saved := toolhistory.Table{Name: "public.schema_migrations", Rows: &toolhistory.Rows{}, Entries: []string{"2"}}
	rows := &fakeRowSource{
		tb:        t,
		sql:       shopSQL + ";DROP TABLE IF EXISTS schema_migrations" + historySQL,
		histories: toolhistory.State{Tables: []toolhistory.Table{saved}},
	}
	options := Options{
		Alias:            "orders",
		URL:              ops.Secret(url),
		ScratchServerURL: ops.Secret(clustertest.Start(t, nil).URL("postgres")),
		Rows:             rows,
		Tool:             planner.Dbmate,
	}
	rehearse := func(sql string, applied ...planner.HistoryRow) Observation {
		current := set.CompareWith(planner.History{Tool: planner.Dbmate, Rows: applied})
		return newTestRehearser(t).RehearseOnRows(t.Context(), options, current, parseSteps(sql))
	}

	both := []planner.HistoryRow{{Version: "1"}, {Version: "2"}}
	got := rehearse("UPDATE orders SET late = 1", both...)
	if got.Failure != nil || !got.Copy.HasRows() {
		t.Errorf("got %+v %+v, want a run on rows with the later column", got, got.Failure)
	}

	rehearse("SELECT 1", both...)
	if !rows.selection.IsUsed("public", "orders") {
		t.Error("a partial copy would lack the table of the later file")
	}

	for name, count := range map[string]*toolhistory.Rows{"only a count": {Count: 1}, "not even a count": nil} {
		rows.histories.Tables = []toolhistory.Table{{Name: saved.Name, Rows: count}}
		rehearse("SELECT 1", both...)
		if !rows.selection.IsUsed("public", "orders") {
			t.Errorf("a manifest with %s: a partial copy would lack the table of the later file", name)
		}
	}

	if got := rehearse("SELECT 1", both[0]); !strings.Contains(got.refusalText(), "2_x was undone since the backup") {
		t.Errorf("got the refusal %q, want one about the undone file", got.refusalText())
	}
}
