package restores

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// storeTimeout limits the wait for the backup store, because an answer also works without its losses.
const storeTimeout = 20 * time.Second

// findLastGoodTime returns the present time unless dbbot has noticed that the database was wiped.
func (t Tools) findLastGoodTime(ctx context.Context, target ops.Target) time.Time {
	wipe, isWiped := command.FindWipe(ctx, t.Alarms, target)
	if !isWiped {
		return time.Now()
	}
	return backup.FindLastTimeWithRows(t.tryListBackups(ctx, target.Database), wipe.Since, wipe.EmptiedTables)
}

// listNamedTables returns the tables that the person has chosen for a copy, and those of alarms about a later loss.
func (t Tools) listNamedTables(ctx context.Context, p rewindPlan) (names []string) {
	if p.RestorePlan != nil {
		names = slices.Clone(p.RestorePlan.Tables)
	}

	stored := t.tryListBackups(ctx, p.Alias)
	for _, kept := range stored {
		if !p.Point.At.After(kept.Started) {
			names = append(names, ops.Map(kept.ListOpenLosses(), func(l backup.LostTable) string { return l.Name })...)
		}
	}

	wipe, isWiped := command.FindWipe(ctx, t.Alarms, ops.Target{Database: p.Alias})
	if isWiped && !p.Point.At.After(backup.FindLastTimeWithRows(stored, wipe.Since, wipe.EmptiedTables)) {
		names = append(names, wipe.EmptiedTables...)
	}
	return names
}

// tryListBackups returns none if the store cannot be read. The newest comes first.
func (t Tools) tryListBackups(ctx context.Context, database string) []backup.Backup {
	if t.Databases[database].Backups == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	stored, _ := t.BackupReader.TryReadBackupStore(ctx, database)
	return stored.Backups
}
