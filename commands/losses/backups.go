package losses

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/migrations/watched"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// CheckBackups ends the losses that approved requests explain, and returns a problem for each other one that the
// backups show. The problem without a time is about what else is unusual. stored is newest first, and open has the
// database's problems.
func (t Tools) CheckBackups(
	ctx context.Context, database string, stored []backup.Backup, open []problem.Problem,
) ([]problem.Problem, error) {
	if len(stored) == 0 {
		return nil, nil
	}

	live, recordErr := Records.Read(ctx, t.Records, database) // before the store, which an answer changes first
	stored, approvalsErr := t.applyApprovals(ctx, database, stored)
	record := loss.Record{Live: live.Value.Contents, Backups: backup.ReadLosses(stored)}
	shown := ops.Filter(open, func(p problem.Problem) bool { return p.Topic == problem.LostRowsTopic })
	found := record.GroupByMessage(ops.Map(shown, newScope))

	unusual := describeAnomalies(database, stored)
	var problems []problem.Problem
	for _, foundAt := range slices.SortedFunc(maps.Keys(found), time.Time.Compare) {
		p := t.describeLoss(ctx, database, stored, found[foundAt])
		p.LossFoundAt = foundAt
		if foundAt.IsZero() { // an older version has raised its alarm
			unusual = p
		} else {
			problems = append(problems, p)
		}
	}

	unusual.Summary = answer.JoinNonEmpty(" ", unusual.Summary, backup.DescribeWrongClock(stored))
	return append(problems, unusual), errors.Join(recordErr, approvalsErr)
}

// applyApprovals comes before the alarm, because a backup records every loss: it may be taken without the requests at
// hand. If they cannot be read, the losses stay open.
func (t Tools) applyApprovals(ctx context.Context, database string, stored []backup.Backup) ([]backup.Backup, error) {
	var recent []loss.Backup
	stored = backup.UpdateLosses(stored, time.Now(), func(record *loss.Record) {
		recent = ops.Filter(record.Backups, func(b loss.Backup) bool { return b.IsCompared && len(b.Lost) > 0 })
	})
	if len(recent) == 0 {
		return stored, nil
	}

	changes, err := t.readChanges(ctx, database, recent[len(recent)-1].Started)
	if err != nil {
		return stored, err
	}

	// Only the second step finds that returned rows are missing again.
	apply := func(record *loss.Record) { record.ApplyChanges(changes) }
	updated, err := t.Store.UpdateLosses(ctx, database, apply, apply)
	if len(updated) == 0 {
		return stored, err
	}
	return updated, err
}

// describeAnomalies reports how the newest backup differs from those before it, unless a loss explains that.
func describeAnomalies(database string, stored []backup.Backup) problem.Problem {
	p := problem.BackupUnusual.AbsentFrom(database)
	anomalies := strings.Join(backup.DescribeAnomalies(stored[0], stored[1:]), " ")
	if anomalies != "" && !slices.ContainsFunc(stored[1:], backup.Backup.IsKeptForLoss) {
		const pause = "Until backups are normal again, none is deleted automatically."
		p.Summary = fmt.Sprintf("The latest backup of %s is unusual. %s %s", database, anomalies, pause)
		p.NewestBackup = string(stored[0].ID)
	}
	return p
}

// describeLoss takes the backups that have the rows of one loss.
func (t Tools) describeLoss(
	ctx context.Context, database string, stored []backup.Backup, kept []loss.Backup,
) problem.Problem {
	p := problem.BackupUnusual.AbsentFrom(database)
	p.Topic = problem.LostRowsTopic
	p.NewestBackup = string(stored[0].ID)
	p.Fix = "Restore the rows. If the deletion was intended, an approver can close this alarm."

	for _, b := range kept {
		lost := answer.Capitalize(cmp.Or(b.UnnamedLoss, loss.Describe(b.Lost, problem.MaxNamedLostTables))) + "."
		keeping := "dbbot keeps the backup from " + ops.Time(b.Started).Verbatim() + ", which has that data."
		cause := t.describeCause(ctx, database, b, backup.FindSuccessor(stored, backup.ID(b.ID)).Started)
		p.Summary = answer.JoinNonEmpty(" ", p.Summary, lost, keeping, cause)
		for _, table := range b.Lost {
			if table.Name != "" {
				p.LostTables = append(p.LostTables, string(table.Name))
			}
		}
	}
	p.LostTables = ops.SortedUnique(p.LostTables)

	if offered, isFound := loss.ChooseBackup(kept, nil); isFound {
		look := command.RewindLookInfo.Call(offered.ID, database)
		p.Suggestion = &ops.Suggestion{Name: command.ViewPastDataButtonName, Call: look}
	}
	return p
}

// describeCause returns a sentence about a watched migration between a backup and the next one, or "".
// An active team migrates between most backups. So only a reset may explain rows that a remaining table has lost.
func (t Tools) describeCause(ctx context.Context, database string, kept loss.Backup, next time.Time) string {
	change, isFound := t.findWatchedMigration(ctx, database, kept.Started, next)
	hasDroppedTable := slices.ContainsFunc(kept.Lost, func(table loss.LostTable) bool { return table.IsDropped })
	mayExplainLoss := hasDroppedTable || change.Kind == watched.Replaced
	if !isFound || !mayExplainLoss {
		return ""
	}
	return "Possible cause: " + change.DescribeWithTime() + "."
}
