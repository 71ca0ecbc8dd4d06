package clock

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/loss"
	"github.com/dbbot/dbbot/ops/migrate/watched"
	"github.com/dbbot/dbbot/ops/problem"
)

// observeUnusualBackups reports the open losses. Without one, it reports what is unusual about the newest backup.
func (bc *backupCheck) observeUnusualBackups(ctx context.Context) {
	stored := bc.contents.Backups
	p := problem.BackupUnusual.AbsentFrom(bc.Target.Database)
	if kept := ops.Filter(stored, backup.Backup.IsKeptForLoss); len(kept) > 0 {
		p = bc.describeLosses(ctx, p, kept)
	} else if len(stored) > 0 {
		p.Summary = describeAnomalies(p.Database, stored)
	}

	if p.IsOpen() {
		p.NewestBackup = string(stored[0].ID)
		p.Suggestion = bc.suggestCopyOfLostData()
	}
	p.Summary = answer.JoinNonEmpty(" ", p.Summary, backup.DescribeWrongClock(stored))
	bc.observations = append(bc.observations, p)
}

// describeWatchedMigrationAfter returns a sentence about a migration between a backup and the next one, or "".
// An active team migrates between most backups. So only a reset may explain rows that a remaining table has lost.
func (bc *backupCheck) describeWatchedMigrationAfter(record watched.Record, kept backup.Backup) string {
	later := ops.Filter(bc.contents.Backups, func(b backup.Backup) bool { return b.Started.After(kept.Started) })
	if len(later) == 0 {
		return ""
	}

	change, isFound := record.FindLastChange(kept.Started, later[len(later)-1].Started)
	hasDroppedTable := slices.ContainsFunc(kept.ListOpenLosses(), func(t loss.LostTable) bool { return t.IsDropped })
	mayExplainLoss := hasDroppedTable || change.Kind == watched.Replaced
	if !isFound || !mayExplainLoss {
		return ""
	}
	return "Possible cause: " + change.DescribeWithTime() + "."
}

// describeLosses takes the backups that are kept for a loss, newest first.
func (bc *backupCheck) describeLosses(ctx context.Context, p problem.Problem, kept []backup.Backup) problem.Problem {
	record, _ := watched.ReadRecord(ctx, bc.stateDB, bc.Target.Database) // the loss is worth reporting without it

	var sentences []string
	for _, b := range kept {
		keeping := "dbbot keeps the backup from " + ops.Time(b.Started).Verbatim() + ", which has that data."
		sentences = append(sentences, describeLostTables(b), keeping, bc.describeWatchedMigrationAfter(record, b))

		for _, table := range b.ListOpenLosses() {
			p.LostTables = append(p.LostTables, string(table.Name))
		}
	}
	slices.Sort(p.LostTables)

	p.Topic, p.LostTables = problem.LostRowsTopic, slices.Compact(p.LostTables)
	p.Summary = answer.JoinNonEmpty(" ", sentences...)
	p.Fix = "Restore the rows. If the deletion was intended, an approver can close this alarm."
	return p
}

const maxCountedLostTables = 3

func describeLostTables(kept backup.Backup) string {
	tables := kept.ListOpenLosses()
	if len(tables) == 0 {
		return answer.Capitalize(kept.DescribeLoss()) + "."
	}

	facts := ops.Map(tables[:min(len(tables), maxCountedLostTables)], func(table loss.LostTable) string {
		name := ops.PrintableName(table.Name.Short())
		if table.IsDropped {
			return name + " is gone"
		}
		before := answer.FormatGroupedCount(table.RowsBefore, "row")
		return name + " went from " + before + " to " + answer.GroupThousands(table.Rows)
	})
	return "The table " + strings.Join(facts, ", ") + "." + nameFurtherTables(tables[len(facts):])
}

// nameFurtherTables returns a sentence to append, because an answer to the alarm also covers these tables.
func nameFurtherTables(tables []loss.LostTable) string {
	if len(tables) == 0 {
		return ""
	}

	named := tables[:min(len(tables), problem.MaxNamedLostTables-maxCountedLostTables)]
	names := ops.Map(named, func(table loss.LostTable) string { return ops.PrintableName(table.Name.Short()) })
	if others := len(tables) - len(named); others > 0 {
		names = append(names, "and "+ops.FormatCount(others, "more table"))
	}
	return " Rows are also lost in " + strings.Join(names, ", ") + "."
}

// describeAnomalies returns "" if the newest backup is like those before it.
func describeAnomalies(database string, stored []backup.Backup) string {
	anomalies := backup.DescribeAnomalies(stored[0], stored[1:])
	if len(anomalies) == 0 {
		return ""
	}

	const pause = "Until backups are normal again, none is deleted automatically."
	return fmt.Sprintf("The latest backup of %s is unusual. %s %s", database, strings.Join(anomalies, " "), pause)
}

// suggestCopyOfLostData returns nil unless dbbot keeps a backup because newer ones lack its data.
func (bc *backupCheck) suggestCopyOfLostData() *ops.Suggestion {
	offered, lacked := backup.ChooseBackupToOffer(bc.contents.Backups)
	if lacked == "" {
		return nil
	}

	look := command.RewindLookInfo.Call(string(offered.ID), bc.Target.Database)
	return &ops.Suggestion{Name: command.ViewPastDataButtonName, Call: look}
}
