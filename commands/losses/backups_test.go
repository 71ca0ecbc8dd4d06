package losses

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/loss"
	"github.com/dbbot/dbbot/ops/migrate/watched"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

func newBackup(started time.Time) backup.Backup {
	return backup.Backup{Manifest: backup.Manifest{ID: backup.ID(started.String()), Started: started}}
}

func TestWatchedMigrationIsBlamedOnlyForDroppedTables(t *testing.T) {
	shrunk := loss.LostTable{Name: "public.sessions", RowsBefore: 900, Rows: 100}
	emptied := loss.LostTable{Name: "public.sessions", RowsBefore: 900}
	dropped := loss.LostTable{Name: "public.coupons", RowsBefore: 900, IsDropped: true}
	restored := dropped
	restored.RestoredAt = time.Unix(1, 0)

	for _, tt := range []struct {
		name     string
		kind     watched.ChangeKind
		tables   []loss.LostTable
		isBlamed bool
	}{
		{"deleted rows", watched.Migrated, []loss.LostTable{shrunk}, false},
		{"emptied table", watched.Migrated, []loss.LostTable{emptied}, false},
		{"dropped table that is back", watched.Migrated, []loss.LostTable{restored, shrunk}, false},
		{"dropped table", watched.Migrated, []loss.LostTable{dropped}, true},
		{"dropped table and deleted rows", watched.Migrated, []loss.LostTable{shrunk, dropped}, true},
		{"emptied table after a reset", watched.Replaced, []loss.LostTable{emptied}, true},
	} {
		now := time.Now()
		tools := Tools{Records: &tasktest.MemoryStore{}}
		record := watched.Record{Changes: []watched.Change{{Tool: "Knex", Kind: tt.kind, SeenAt: now}}}
		testkit.FailOnError(t, watched.Records.Write(t.Context(), tools.Records, "orders", record))

		backups := []backup.Backup{newBackup(now.Add(time.Hour)), newBackup(now.Add(-time.Hour))}
		backups[1].KeepReason = &backup.KeepReason{LostTables: tt.tables}

		alarm := pgtest.Must(tools.CheckBackups(t.Context(), "orders", backups, nil))[0]
		if !alarm.IsOpen() {
			t.Errorf("%s: got no alarm", tt.name)
		}
		if strings.Contains(alarm.Summary, "Possible cause") != tt.isBlamed {
			t.Errorf("%s: got %q, want a cause: %t", tt.name, alarm.Summary, tt.isBlamed)
		}
	}
}
