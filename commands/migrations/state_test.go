package migrations_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// A folder on a disk that hangs delays no answer. It blocks one thread, however many people ask.
func TestHangingMigrationsFolderTimesOutAndBlocksOneThread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hung, reading := make(chan struct{}), atomic.Int64{}
		read := func() (planner.MigrationSet, error) {
			reading.Add(1)
			<-hung
			return planner.MigrationSet{Migrations: make([]planner.Migration, 1)}, nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		asked := make([]func(), 50)
		for i := range asked {
			asked[i] = func() {
				files := readFolder(ctx, planner.Folder{Dir: "/hung"}, read)
				m := migrations.CompareMigrationsWithFolder(HealthyStatus(Orders), files)
				if f := m.Finding(); f.Severity != ops.Unknown || f.Summary != "The migrations folder could not be read in time" {
					t.Errorf("finding = %+v, want unknown after a timeout", f)
				}
			}
		}
		ops.RunParallel(asked...)
		if n := reading.Load(); n != 1 {
			t.Errorf("%d threads read the folder, want 1", n)
		}
		readAtOnce := func() (planner.MigrationSet, error) { return planner.MigrationSet{}, nil }
		other := readFolder(t.Context(), planner.Folder{Dir: "/well"}, readAtOnce)
		if other.Err != nil {
			t.Errorf("another folder: error = %v, want none", other.Err)
		}
		close(hung)
		synctest.Wait()
		f := readFolder(t.Context(), planner.Folder{Dir: "/hung"}, read)
		if len(f.Set.Migrations) != 1 || f.Err != nil {
			t.Errorf("after the disk is back: got %+v, want 1 migration", f)
		}
	})
}

func TestMismatchOfMigrationHistoryAndFolderSetsFindingSeverity(t *testing.T) {
	rows := func(rows ...planner.HistoryRow) postgres.Status {
		s := HealthyStatus(Orders)
		s.MigrationHistory.Value = planner.History{Rows: rows}
		return s
	}
	denied := HealthyStatus(Orders)
	denied.MigrationHistory.Fault = &ops.Error{Message: "no permission to read the migration table", Hint: "GRANT SELECT …"}
	files, err := NewSampleFolder(t).Load()
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		status   postgres.Status
		folder   migrations.FolderReading
		severity ops.Severity
		why      string
		short    string
	}{
		"never ran":     {rows(), migrations.FolderReading{Set: files}, ops.Warning, "4 migrations pending", "4 migrations pending"},
		"one to go":     {rows(planner.HistoryRow{Version: "3"}), migrations.FolderReading{Set: files}, ops.Warning, "1 migration pending", "1 migration pending"},
		"up to date":    {rows(planner.HistoryRow{Version: "4"}), migrations.FolderReading{Set: files}, ops.OK, "", "migrations up to date"},
		"failed":        {rows(planner.HistoryRow{Version: "3", Dirty: true}), migrations.FolderReading{Set: files}, ops.Critical, "migration 3 failed", "a migration failed"},
		"unknown":       {rows(planner.HistoryRow{Version: "9"}), migrations.FolderReading{Set: files}, ops.Warning, "the database has 9, which the folder lacks", "migrations up to date"},
		"not permitted": {denied, migrations.FolderReading{Set: files}, ops.Unknown, "no permission to read the migration table", "migrations unknown"},
		"no folder":     {rows(), migrations.FolderReading{Err: errors.New("pw")}, ops.Unknown, "The migrations folder could not be read", "migrations unknown"},
		"two of a kind": {
			rows(planner.HistoryRow{Version: "4"}),
			migrations.FolderReading{Set: planner.MigrationSet{Tool: planner.GolangMigrate, Faults: []string{"Version 1 has two up files."}}},
			ops.Critical, "Version 1 has two up files", "migrations cannot run",
		},
		"cannot run": {
			rows(),
			migrations.FolderReading{Set: planner.MigrationSet{Tool: planner.GolangMigrate, Migrations: []planner.Migration{
				{Name: "1_a", Version: 1, Up: &planner.File{Path: "1_a.up.sql", SQL: []byte("\xff\xfeS")}},
			}}},
			ops.Critical, "1 migration pending, and cannot run: 1_a", "1 migration pending",
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := migrations.CompareMigrationsWithFolder(test.status, test.folder)
			if f := m.Finding(); f.Severity != test.severity || !strings.HasPrefix(f.Summary, test.why) || m.ShortStatus() != test.short {
				t.Errorf("got %+v, %q, want %s, %q, %q", f, m.ShortStatus(), test.severity, test.why, test.short)
			}
		})
	}
}

func TestLastMigrationInFolderIsNamedAsItsToolDoes(t *testing.T) {
	for tool, want := range map[planner.Tool]string{planner.GolangMigrate: ", latest in the folder: 0004", planner.Prisma: ", latest in the folder: 0004_total"} {
		m := migrations.MigrationState{Set: planner.MigrationSet{Tool: tool, Migrations: []planner.Migration{{Name: "0003_orders"}, {Name: "0004_total"}}}}
		if got := m.DescribeLastMigrationInFolder(); got[0].Text+got[1].Text != want {
			t.Errorf("%s: got %s, want %s", tool, got, want)
		}
	}
	if got := (migrations.MigrationState{}).DescribeLastMigrationInFolder(); got[0].Text != ", and the folder is empty" {
		t.Errorf("got %s, want that the folder is empty", got)
	}
}

func readFolder(ctx context.Context, folder planner.Folder, load command.FolderLoader) migrations.FolderReading {
	set, err := command.LoadFolder(ctx, folder, load)
	return migrations.FolderReading{Set: set, Err: err}
}
