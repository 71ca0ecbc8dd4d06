package migrations

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres"
)

func TestStatusIsCriticalIfHistoryIsOutsideSearchPath(t *testing.T) {
	other := migrate.OtherHistoryTable{Table: "app.schema_migrations", Rows: []migrate.HistoryRow{{Version: "2"}}}
	var status postgres.Status
	status.MigrationHistory.Value = migrate.History{TableMissing: true, OtherHistoryTables: []migrate.OtherHistoryTable{other}}
	files := FolderReading{Set: migrate.MigrationSet{Tool: migrate.GolangMigrate}}

	got := CompareMigrationsWithFolder(status, files).Finding()
	if got.Severity != ops.Critical || !strings.Contains(got.Summary, other.Table) {
		t.Errorf("got %+v, want a critical finding about %s", got, other.Table)
	}
}

func TestStatusOfPrisma8DoesNotCountAppliedMigrations(t *testing.T) {
	set := migrate.MigrationSet{Tool: migrate.Prisma}
	d := DatabaseMigrations{Set: set, Status: set.CompareWith(migrate.History{TableMissing: true, HasPrisma8: true})}
	if got, want := d.progressSummary(), "dbbot cannot tell which migrations are applied (prisma)."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
