package losses

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/migrations/watched"
	"github.com/dbbot/dbbot/ops/status/problem"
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

// memoryStore has the backups of one database, the newest first.
type memoryStore struct {
	backups.BackupEditor
	backups []backup.Backup
}

func (m *memoryStore) UpdateLosses(_ context.Context, _ string, steps ...func(*loss.Record)) ([]backup.Backup, error) {
	m.backups = backup.UpdateLosses(m.backups, time.Now(), steps...)
	return m.backups, nil
}

func TestAlarmOfAnOlderVersionGoesOnUntilItsButtonIsPressed(t *testing.T) {
	for version, old := range map[string]struct{ kept, alarm string }{
		"0.10": {
			`{"At": "2026-12-30T03:01:00Z", "By": "dbbot", "Why": "newer backups lack public.Order"}`,
			`{"Database": "shop", "What": "backup_odd", "Wrong": "Newer backups lack public.Order."}`,
		},
		"0.18": {
			`{"At": "2026-12-30T03:01:00Z", "By": "dbbot", "Why": "newer backups lack public.Order", "LostTables": [
				{"Name": "public.Order", "Rows": 0, "RowsBefore": 900, "FoundAt": "2026-12-30T03:01:00Z"},
				{"Name": "public.Poll", "RowsBefore": 5, "Dropped": true, "FoundAt": "2026-12-31T03:01:00Z"}]}`,
			`{"Database": "shop", "What": "backup_odd", "Wrong": "The table public.Order is gone.",
				"Topic": "lost_rows", "LostTables": ["public.Order", "public.Poll"]}`,
		},
	} {
		store := &memoryStore{backups: []backup.Backup{newBackup(time.Now()), newBackup(time.Unix(1000, 0))}}
		var open problem.Problem
		testkit.FailOnError(t, json.Unmarshal([]byte(old.kept), &store.backups[1].KeepReason))
		testkit.FailOnError(t, json.Unmarshal([]byte(old.alarm), &open))
		tools := Tools{Records: &tasktest.MemoryStore{}, Store: store}
		tools.Databases = map[string]command.Database{"shop": {Backups: &command.BackupRules{}}}

		found := pgtest.Must(tools.CheckBackups(t.Context(), "shop", store.backups, []problem.Problem{open}))
		if len(found) != 1 || !found[0].IsSame(open) || !strings.Contains(found[0].Summary, "Order") {
			t.Fatalf("%s: problems = %+v, want only the open one", version, found)
		}

		open.NewestBackup = found[0].NewestBackup
		testkit.FailOnError(t, tools.Accept(t.Context(), open, loss.Answer{By: "U0LEE", MayRelease: true}))
		if kept := store.backups[1]; kept.IsKeptForLoss() || kept.IsKeptWithoutLimit() {
			t.Errorf("%s: after the answer, the backup is kept for %+v, want a limit", version, kept.KeepReason)
		}
	}
}
