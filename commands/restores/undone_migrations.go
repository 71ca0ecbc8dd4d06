package restores

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/migrations/watched"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
)

// undoneMigrations says what replacing a database does to its migrations.
type undoneMigrations struct {
	// Comparison is that of the replaced database with its replacement, so the added entries are undone.
	toolhistory.Comparison
	fault *ops.Error // why there is no comparison

	isReadByRestoreRole bool // and not by the role that migrates
}

func compareReplacement(replaced, replacement historyReading) undoneMigrations {
	switch {
	case replaced.Fault != nil:
		return undoneMigrations{fault: replaced.Fault}
	case replacement.Fault == nil:
		return undoneMigrations{Comparison: replaced.Value.CompareWith(replacement.Value)}
	case len(replaced.Value.Tables) == 0: // there is nothing to undo
		return undoneMigrations{}
	}
	return undoneMigrations{fault: replacement.Fault}
}

func (u undoneMigrations) listUndone() []toolhistory.Change {
	return ops.Filter(u.Changes, toolhistory.Change.MayHaveNewMigrations)
}

func (u undoneMigrations) concernsConfiguredTool() bool {
	return slices.ContainsFunc(u.listUndone(), func(c toolhistory.Change) bool { return c.IsConfigured })
}

// addUndoneByBackup adds to the plan of a restore, and returns what people approve. A new database undoes nothing.
func (t Tools) addUndoneByBackup(
	ctx context.Context, view *answer.View, database string, b backup.Backup, preview restore.Preview,
) []toolhistory.Change {
	if preview.Current.DataLoss == nil {
		return nil
	}

	undone := t.findUndoneByBackup(ctx, database, b, *preview.Current.DataLoss)
	t.addUndoneToPlan(ctx, view, database, undone)
	return undone.listUndone()
}

// findUndoneByBackup reads the histories again with the role that migrates, if the role that restores may not.
func (t Tools) findUndoneByBackup(
	ctx context.Context, database string, b backup.Backup, loss restore.DataLoss,
) undoneMigrations {
	if loss.Migrations != nil && len(loss.Migrations.Unread) == 0 {
		return undoneMigrations{Comparison: *loss.Migrations}
	}

	present := t.readLiveHistories(ctx, database)
	if present.Fault != nil {
		return undoneMigrations{fault: present.Fault}
	}
	return undoneMigrations{Comparison: b.CompareHistories(present.Value)}
}

// findUndoneByRetained is for a database that an earlier request has replaced.
func (t Tools) findUndoneByRetained(
	ctx context.Context, database string, retained restore.RetainedDatabase,
) undoneMigrations {
	earlier := t.findReplacedHistories(ctx, database, func(r replacedHistory) bool {
		return r.Request == retained.Request && !r.RequestedAt.After(retained.Since)
	})
	return compareReplacement(t.readLiveHistories(ctx, database), earlier)
}

// addUndoneByPoint is for a provider's restore, whose history dbbot cannot read beforehand.
func (t Tools) addUndoneByPoint(ctx context.Context, view *answer.View, database string, point restorepoint.Point) {
	earlier := t.findReplacedHistories(ctx, database, func(r replacedHistory) bool {
		return restorepoint.RetainedCopyName(r.Request, r.RequestedAt) == point.Name
	})
	if earlier.Fault == nil {
		t.addUndoneToPlan(ctx, view, database, compareReplacement(t.readLiveHistories(ctx, database), earlier))
		return
	}

	known := t.describeMigrationsAfter(ctx, database, point.At)
	if known == nil {
		text := answer.PlainText("Migrations applied since then will be pending again.")
		view.AddSection(answer.Section{ID: "migrations", Title: "Migrations", Summary: text})
		view.Short.AddParagraph(ops.NoSeverity, text)
		return
	}

	lines := []answer.Text{
		answer.Textf("%v at least %v.", answer.StrongSpan(planWords.undo), known),
		answer.PlainText(planWords.advice),
	}
	addMigrationsSection(view, ops.Warning, lines, lines)
}

// describeMigrationsAfter returns nil if dbbot knows of none.
func (t Tools) describeMigrationsAfter(ctx context.Context, database string, earlier time.Time) answer.Text {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()

	if t.Databases[database].HasMigrations() {
		names, err := t.Histories.ListMigrationsAfter(ctx, database, earlier)
		if err != nil || len(names) == 0 {
			return nil
		}
		return answer.Textf("%s: %v", ops.FormatCount(len(names), "migration"), answer.LiteralNames(names))
	}

	record, err := watched.ReadRecord(ctx, t.TaskRecords, database)
	later := ops.Filter(record.Changes, func(c watched.Change) bool {
		return c.Kind != watched.Replaced && c.SeenAt.After(earlier)
	})
	if err != nil || len(later) == 0 {
		return nil
	}
	return answer.Textf("%s of %s, first seen %v",
		ops.FormatCount(len(later), "migration"), later[0].Tool, answer.MomentSpan(later[0].SeenAt))
}

// addUndoneToPlan tells approvers which migrations a replacement undoes.
func (t Tools) addUndoneToPlan(ctx context.Context, view *answer.View, database string, undone undoneMigrations) {
	t.nameFiles(ctx, database, undone).addTo(view, planWords)
}

// addUndoneToResult compares the histories from before a replacement with the present ones.
func (t Tools) addUndoneToResult(ctx context.Context, view *answer.View, database string, before historyReading) {
	t.addComparisonToResult(ctx, view, database, compareReplacement(before, t.readLiveHistories(ctx, database)))
}

// addUndoneByRestore is addUndoneToResult for a backup, whose plan has the answer if the histories cannot be read.
func (t Tools) addUndoneByRestore(ctx context.Context, view *answer.View, plan RestorePlan, before historyReading) {
	if !plan.ReplacesLive {
		return
	}

	after := t.readLiveHistories(ctx, plan.Alias)
	undone := compareReplacement(before, after)
	if (before.Fault != nil || after.Fault != nil) && len(plan.UndoneMigrations) > 0 {
		undone = undoneMigrations{Comparison: toolhistory.Comparison{Changes: plan.UndoneMigrations}}
	}
	t.addComparisonToResult(ctx, view, plan.Alias, undone)
}

func (t Tools) addComparisonToResult(ctx context.Context, view *answer.View, database string, undone undoneMigrations) {
	undone = t.nameFiles(ctx, database, undone)
	sections := undone.addTo(view, resultWords)
	if !undone.concernsConfiguredTool() {
		return
	}
	for _, section := range sections {
		up := command.MigrateUpInfo.DatabaseCall(database)
		section.Buttons = []answer.Button{{Name: "Migrate again", ID: "Migrate", Call: up}}
	}
}

// nameFiles replaces the entries of the configured tool by the names of their files, if the folder can be read.
func (t Tools) nameFiles(ctx context.Context, database string, undone undoneMigrations) undoneMigrations {
	if !undone.concernsConfiguredTool() || !t.Databases[database].HasMigrations() {
		return undone
	}

	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	set, _ := command.LoadFolderForStatus(ctx, t.Databases[database].Migrations) // without files, the names stay
	undone.Changes = ops.Map(undone.Changes, set.NameAddedMigrations)
	return undone
}
