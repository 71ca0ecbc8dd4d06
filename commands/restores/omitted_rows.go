package restores

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/backup/restore"
)

// DescribeEmptyTables says before a restore which tables will be empty, because the backup leaves out their rows.
func DescribeEmptyTables(preview restore.Preview) (sentences []string) {
	for _, table := range preview.WithoutRows {
		sentence := backup.OmittedTables{table}.String() + " will be empty."
		whereabouts := describeLiveRows(preview.Current.DataLoss, table.Name)
		if whereabouts == "" {
			whereabouts = "Its rows are not in this backup."
		}
		sentences = append(sentences, sentence+" "+whereabouts)
	}

	if views := preview.WithoutRows.DescribeViews(); views != "" {
		sentences = append(sentences, views)
	}
	return sentences
}

// describeLiveRows returns "" unless the restore replaces a table that has rows.
func describeLiveRows(loss *restore.DataLoss, table string) string {
	if loss == nil {
		return ""
	}

	live, _ := ops.Find(loss.EmptiedTables, func(t restore.TableChange) bool { return t.Name == table })
	count := answer.FormatLargeCount(live.LiveRows, "row")
	switch {
	case live.LiveRows == 0:
		return ""
	case live.LiveRows < 0:
		count = "rows"
	case live.IsEstimate:
		count = "roughly " + count
	}
	return "Its " + count + ops.Plural(int(live.LiveRows), " stays", " stay") + " in the previous database."
}

// emptyTablesSection is nil if the restore fills all tables.
func emptyTablesSection(preview restore.Preview) *answer.Section {
	if len(preview.WithoutRows) == 0 {
		return nil
	}

	section := &answer.Section{
		ID:    "without_rows",
		Title: "Empty tables",
		Lines: answer.PrintableLines(DescribeEmptyTables(preview)),
	}
	if preview.ReplacedDatabase != nil {
		section.Severity = ops.Critical
	}
	return section
}

// DescribeUnsavedRows warns before a replaced database is deleted. The advice leads to the commands that copy the rows.
func DescribeUnsavedRows(rows restore.UnsavedRows) (warning, advice string) {
	warning = "The rows of " + rows.Tables.String() + " may exist nowhere else."
	advice = "The restored backup lacks them. Unless you have copied them, "
	if len(rows.CopyCommands) == 0 {
		return warning, advice + "keep this database."
	}
	return warning, advice + "first run these commands as the owner, with PGHOST and PGUSER set:"
}

// DescribeUncheckedRows warns before a replaced database is deleted, if dbbot could not read the restored backup.
func DescribeUncheckedRows(fault error) string {
	return "Not checked: whether this database has rows that the restored backup left out (backup.without_rows). " +
		"dbbot could not read that backup. " + command.ExplainCause(fault, "The backup store").Message
}

// addUnsavedRows puts the warning and the commands before everything else on the card of a deletion.
func addUnsavedRows(view *answer.View, rows restore.UnsavedRows) {
	if rows.Fault != nil {
		text := answer.PlainText(DescribeUncheckedRows(rows.Fault))
		section := answer.Section{ID: "unsaved_rows", Title: "Unsaved rows", Severity: ops.Warning, Summary: text}
		view.AddSection(section)
		view.Short.AddWithSeverity(answer.Paragraph(ops.Warning, text))
	}
	if len(rows.Tables) == 0 {
		return
	}

	warning, advice := DescribeUnsavedRows(rows)
	text := answer.Textf("%v %s", answer.StrongSpan(warning), advice)
	commands := strings.Join(rows.CopyCommands, "\n")

	view.Severity = ops.Critical
	view.AddSection(answer.Section{ID: "unsaved_rows", Title: "Unsaved rows", Severity: ops.Critical, Summary: text})
	view.AddCode("Commands that copy them", commands)

	rest := view.Short.Parts
	view.Short.Parts = nil
	view.Short.AddProblem(ops.Critical, text)
	view.Short.AddCode("", commands)
	view.Short.Parts = append(view.Short.Parts, rest...)
}

// findOmittedTables is for a restore whose report is lost. It returns none if the store cannot be read.
func (t Tools) findOmittedTables(ctx context.Context, plan RestorePlan) backup.OmittedTables {
	b, _ := ops.Find(t.tryListBackups(ctx, plan.Alias), func(b backup.Backup) bool { return b.ID == plan.ID })
	return b.WithoutRows
}

// lacksAllRowsOf reports whether a backup leaves out all tables of an alarm.
func lacksAllRowsOf(b backup.Backup, tables []loss.TableName) bool {
	isSaved := func(name loss.TableName) bool { return !b.WithoutRows.Includes(string(name)) }
	return len(tables) > 0 && !slices.ContainsFunc(tables, isSaved)
}

// omittedLossSection is for a loss of only such rows as the last backup before it leaves out. It offers a moment at the
// provider, or else an older backup that has them.
func (t Tools) omittedLossSection(
	ctx context.Context, wanted wantedState, stored backups.DatabaseBackups, lacking backup.Backup, loss time.Time,
) answer.Section {
	section := answer.Section{
		ID:      "database",
		Title:   answer.ShortName(wanted.Target.Database),
		Summary: answer.Textf("no backup has the rows of %s", wanted.nameLostTables()),
		Lines: []answer.Text{answer.Textf("The backup from %v leaves out the rows of %s (backup.without_rows).",
			answer.MomentSpan(lacking.Started), lacking.WithoutRows.String())},
	}

	older, hasOlder := ops.Find(stored.Backups, func(b backup.Backup) bool {
		return !b.Started.After(loss) && !b.FailedVerification() && !lacksAllRowsOf(b, wanted.lostTables)
	})
	at, canCopy, _ := t.findProviderTimeBefore(ctx, wanted.Target, loss) // most databases have no provider
	switch {
	case canCopy:
		offerData(&section, wanted.Target, at, at.Format(command.PointTimeFormat))
	case hasOlder:
		offerData(&section, wanted.Target, older.Started, string(older.ID))
	}

	// The alarm watches only large tables, so the same mistake may have emptied small ones.
	listLostRows := backups.NewLostRowsLister(ctx, t.BackupReader)
	lost, err := listLostRows(lacking)
	look := command.RewindLookInfo.Call(string(lacking.ID), wanted.Target.Database)
	switch {
	case err != nil:
		typed := answer.LiteralSpan("/db " + command.FormatCall(look))
		section.Lines = append(section.Lines, answer.Textf("If other tables have lost rows, too: %v", typed))
	case len(lost) > 0:
		others := answer.Textf("It has other lost data: %v.", backups.DescribeLostRows(lost))
		section.Lines = append(section.Lines, others)
		section.Buttons = append(section.Buttons, answer.Button{Name: "Restore other tables to a copy", Call: look})
	}
	return section
}

// describeOmissionOfButton names the tables that the backup of a button leaves out. It returns nil if there are none.
func describeOmissionOfButton(stored []backup.Backup, button answer.Button) []answer.Text {
	point, _ := button.Call.Args[command.RewindPointArg.Name].(string)
	offered, _ := ops.Find(stored, func(b backup.Backup) bool { return string(b.ID) == point })
	return answer.NonEmptyLines(offered.WithoutRows.Describe())
}
