package restores

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// findLastGoodTime returns the last time that has the data of a loss. stored is newest first.
func findLastGoodTime(stored []backup.Backup, wipe problem.Problem) time.Time {
	if !wipe.LossFoundAt.IsZero() {
		stored = ops.Filter(stored, func(b backup.Backup) bool { return b.Started.Before(wipe.LossFoundAt) })
	}

	kept, _ := loss.ChooseBackup(backup.ReadLosses(stored), ops.Map(wipe.EmptiedTables, loss.ParseTableName))
	if kept.Started.After(wipe.Since) {
		return kept.Started
	}
	return wipe.Since
}

// listWantedStates returns what to look for: the typed time, else the time before each open loss, else the present.
func (t Tools) listWantedStates(ctx context.Context, target ops.Target, typedPoint string) []wantedState {
	if typedPoint != "" {
		return []wantedState{{wantedPoint: wantedPoint{target, typedPoint}}}
	}

	newState := func(at time.Time) wantedState {
		return wantedState{wantedPoint: wantedPoint{target, at.UTC().Format(time.RFC3339Nano)}}
	}
	wipes := command.ListWipes(ctx, t.Alarms, target.Database)
	if len(wipes) == 0 {
		return []wantedState{newState(time.Now())}
	}

	stored := t.tryListBackups(ctx, target.Database)
	return ops.Map(wipes, func(wipe problem.Problem) wantedState {
		state := newState(findLastGoodTime(stored, wipe))
		state.lostTables = ops.Map(wipe.EmptiedTables, loss.ParseTableName)
		state.hasOtherLosses = len(wipes) > 1
		return state
	})
}

// wantedState is a moment whose data people may want back.
type wantedState struct {
	wantedPoint
	lostTables     []loss.TableName // of the open loss, if there is one
	hasOtherLosses bool             // the database has several open ones
}

const maxNamedLostTables = 3

func (w wantedState) nameLostTables() string {
	return cmp.Or(loss.JoinNames(w.lostTables, maxNamedLostTables), "the migration history")
}

// listNamedTables returns the tables that the person has chosen for a copy, and those of alarms about a later loss.
func (t Tools) listNamedTables(ctx context.Context, p rewindPlan) (names []string) {
	if p.RestorePlan != nil {
		names = slices.Clone(p.RestorePlan.Tables)
	}

	stored := t.tryListBackups(ctx, p.Alias)
	for _, kept := range stored {
		if !p.Point.At.After(kept.Started) {
			for _, table := range kept.ListOpenLosses() {
				names = append(names, string(table.Name))
			}
		}
	}

	for _, wipe := range command.ListWipes(ctx, t.Alarms, p.Alias) {
		if !p.Point.At.After(findLastGoodTime(stored, wipe)) {
			names = append(names, wipe.EmptiedTables...)
		}
	}
	return names
}

// tryListBackups returns none if the store cannot be read. The newest comes first.
func (t Tools) tryListBackups(ctx context.Context, database string) []backup.Backup {
	if t.Databases[database].FindBackups() == nil {
		return nil
	}

	stored, _ := t.BackupReader.TryReadBackupStore(ctx, database)
	return stored.Backups
}
