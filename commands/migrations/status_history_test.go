package migrations

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/postgres"
)

// fixedHistoryMigrator can only read a history.
type fixedHistoryMigrator struct {
	Migrator
	history migrate.History
}

func (f fixedHistoryMigrator) ReadHistory(context.Context, string) (apply.Server, migrate.History, error) {
	return apply.Server{}, f.history, nil
}

func TestStatusIsCriticalIfHistoryIsOutsideSearchPath(t *testing.T) {
	other := migrate.OtherHistoryTable{Table: "app.schema_migrations", Rows: []migrate.HistoryRow{{Version: "2"}}}
	tools := Tools{Migrator: fixedHistoryMigrator{
		history: migrate.History{TableMissing: true, OtherHistoryTables: []migrate.OtherHistoryTable{other}},
	}}
	var status postgres.Status
	status.MigrationHistory.Value = postgres.MigrationHistory{Rows: []postgres.MigrationRow{{Version: "2"}}, MayBeMisplaced: true}
	files := FolderReading{Set: migrate.MigrationSet{Tool: migrate.GolangMigrate}}

	got := tools.CompareStatusWithFolder(t.Context(), ops.Target{}, status, files).Finding()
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
