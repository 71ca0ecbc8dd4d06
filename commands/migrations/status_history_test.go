package migrations

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func TestStatusIsCriticalIfHistoryIsOutsideSearchPath(t *testing.T) {
	other := planner.OtherHistoryTable{Table: "app.schema_migrations", Rows: []planner.HistoryRow{{Version: "2"}}}
	var status postgres.Status
	status.MigrationHistory.Value = planner.History{TableMissing: true, OtherHistoryTables: []planner.OtherHistoryTable{other}}
	files := FolderReading{Set: planner.MigrationSet{Tool: planner.GolangMigrate}}

	got := CompareMigrationsWithFolder(status, files).Finding()
	if got.Severity != ops.Critical || !strings.Contains(got.Summary, other.Table) {
		t.Errorf("got %+v, want a critical finding about %s", got, other.Table)
	}
}

func TestUnreadableHistoryOfPrisma8IsUnknown(t *testing.T) {
	var status postgres.Status
	status.MigrationHistory.Value = planner.History{TableMissing: true, Prisma8: planner.Prisma8History{IsUnreadable: true}}
	state := CompareMigrationsWithFolder(status, FolderReading{Set: planner.MigrationSet{Tool: planner.Prisma}})
	if got := state.Finding(); got.Severity != ops.Unknown || state.ShortStatus() != "migrations unknown" {
		t.Errorf("got %+v, want an unknown state", got)
	}
}

func TestStatusAcceptsOpenTransactionOnlyInFileOfDrizzle(t *testing.T) {
	const openSQL = "COMMIT; CREATE INDEX CONCURRENTLY ON t (n); BEGIN;"
	for _, test := range []struct {
		tool planner.Tool
		sql  string
		want ops.Severity
	}{
		{planner.Drizzle, openSQL, ops.Warning},
		{planner.Drizzle, openSQL + "CREATE INDEX CONCURRENTLY ON t (m);", ops.Critical},
		{planner.Prisma, openSQL, ops.Critical},
	} {
		dir := t.TempDir()
		files := fstest.MapFS{"20260101000000_index/migration.sql": {Data: []byte(test.sql)}}
		if err := os.CopyFS(dir, files); err != nil {
			t.Fatal(err)
		}

		set, err := planner.Folder{Tool: test.tool, Dir: dir}.Load()
		got := CompareMigrationsWithFolder(postgres.Status{}, FolderReading{Set: set, Err: err}).Finding()
		if got.Severity != test.want {
			t.Errorf("%s, %s: got %+v, want %v", test.tool, test.sql, got, test.want)
		}
	}
}
