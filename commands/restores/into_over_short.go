package restores

import (
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// restorePlanShort is the card of a restore. What is lost comes first.
func restorePlanShort(d backups.DatabaseBackups, b backup.Backup, preview restore.Preview) *answer.View {
	live := answer.ShortName(d.Target.Database)
	short := answer.NewShort(ops.OK, fmt.Sprintf("Restore a backup of %s into %s", live, answer.ShortName(preview.Name)))
	effect := answer.Textf("dbbot creates the database %v. The live data does not change.", answer.LiteralName(preview.Name))

	if preview.ReplacedDatabase != nil {
		short.Title = "Replace " + live + " with a backup"
		effect = answer.Textf("dbbot keeps the current database as %v, so you can undo this.",
			answer.LiteralName(preview.ReplacedDatabase.RetainedName))

		loss := *preview.Current.DataLoss
		if loss.RemovedUsers > 0 {
			short.AddProblem(ops.Critical, answer.PlainText(DescribeRemovedUsers(loss)))
		}

		lines := append([]answer.Text{describeLostChanges(b.Started)},
			answer.FirstSentences(DescribeDataLoss(loss), "table")...)
		if preview.ReplacedDatabase.IsInPlace {
			effect = describeInPlaceRestore(*preview.ReplacedDatabase)
		}
		if loss.NewUsers > 0 {
			lines = append(lines, answer.PlainText(DescribeNewUsers(loss)))
		}
		if len(loss.Sessions) > 0 {
			lines = append(lines, answer.Textf("Ends %s.", answer.JoinNames(loss.Sessions)))
		}
		short.AddProblem(ops.Critical, lines...)
	}

	if empty := emptyTablesSection(preview); empty != nil {
		short.AddProblem(empty.Severity, empty.Lines...)
	}
	if v := b.LastVerification; v != nil {
		addListedProblem(short, ops.Critical, "Rows will be missing.",
			answer.FirstSentences(listMissingRows(*v, preview), "table"))
		addListedProblem(short, ops.Warning, "The restore will not be exact.",
			backups.DescribeObjects(v.IncompleteObjects))
	}
	if len(preview.MissingRoles) > 0 {
		roles := ops.Plural(len(preview.MissingRoles), "role", "roles")
		short.AddProblem(ops.Warning, answer.Textf("Creates the %s %v, without login.", roles, answer.LiteralNames(preview.MissingRoles)))
	}

	if space := spaceSection(b, preview); space != nil {
		short.AddProblem(space.Severity, space.Lines...)
	}

	short.AddParagraph(ops.NoSeverity, effect)
	backups.AddBackupEvidence(short, b)
	short.Notes = append(short.Notes, answer.PrintableLines(preview.Notes)...)
	return short
}

func describeInPlaceRestore(live restore.LiveDatabase) answer.Text {
	return answer.Textf("%s dbbot keeps the current data in the database %v, so you can undo this.",
		InPlaceRestoreText, answer.LiteralName(live.RetainedName))
}

func describeLostChanges(since time.Time) answer.Text {
	return answer.Textf("%v %v.", answer.StrongSpan("Loses all changes since"), answer.MomentSpan(since))
}

// addListedProblem adds nothing if the list is empty.
func addListedProblem(short *answer.View, severity ops.Severity, heading string, list []answer.Text) {
	if len(list) > 0 {
		short.AddProblem(severity, slices.Concat([]answer.Text{{answer.StrongSpan(heading)}}, list)...)
	}
}

// restoredShort is the outcome of a restore. alias names the live database in the configuration.
func restoredShort(alias string, result restore.Report) *answer.View {
	name := answer.LiteralName(result.Name)
	short := answer.NewShort(ops.OK, "Restored a backup into "+name.Text)
	if result.RetainedName != "" {
		name = answer.StrongSpan(alias)
		short.Title = "Replaced " + answer.ShortName(alias) + " with a backup"
	}

	short.Lead = answer.Textf("%v has the data of the backup.", name)
	if result.IsInPlace {
		short.Lead = answer.Textf("The application in %v has the schema and rows of the backup. Files in Storage did not change.", name)
	}
	if len(result.IncompleteTables) > 0 {
		short.Title += ", but rows are missing"
		short.Lead = answer.Textf("%v does not have all rows of the backup.", name)
	}

	if result.RemovedUsers > 0 {
		short.AddParagraph(ops.NoSeverity, answer.PlainText(DescribeReplacedUsers(result)))
	}
	short.AddParagraph(ops.NoSeverity, answer.NonEmptyLines(result.WithoutRows.Describe())...)
	short.AddParagraph(ops.NoSeverity, describeCopiedTables(result.CopiedTables)...)
	addRestoreGaps(short, result)
	return short
}

// formatRepairSQL hides secrets, such as the value of a setting, because everybody in the channel reads the result.
func formatRepairSQL(result restore.Report) string {
	return script.Redact(backup.FormatRepairScript(result.IncompleteObjects))
}

// addRestoreGaps says what a restored database lacks, missing rows first.
func addRestoreGaps(short *answer.View, result restore.Report) {
	short.AddProblem(ops.Critical, answer.FirstSentences(result.IncompleteTables, "table")...)
	addListedProblem(short, ops.Warning, "These objects differ from the backup:",
		backups.DescribeObjects(result.IncompleteObjects))

	if slices.ContainsFunc(result.IncompleteObjects, func(o backup.IncompleteObject) bool { return o.RepairSQL != "" }) {
		short.AddCode("SQL to repair it", formatRepairSQL(result))
	}
	short.Notes = append(short.Notes, answer.PrintableLines(result.Notes)...)
}

// warnIfAfterLoss tells approvers that an earlier backup has data that the chosen one lacks.
func warnIfAfterLoss(d backups.DatabaseBackups, view *answer.View, chosen backup.Backup) {
	earlier, loss := backup.FindBackupBeforeLoss(d.Backups, chosen.ID)
	if loss == "" {
		return
	}

	lines := []answer.Text{
		answer.Textf("%v %v", answer.StrongSpan("This backup may lack the data that you want."),
			backups.DescribeLoss(earlier, loss)),
		answer.Textf("To restore that one, use its id: %v", backups.LiteralBackupID(earlier.ID)),
	}
	view.AddSection(answer.Section{ID: "after_loss", Title: "Taken after a loss", Severity: ops.Warning, Lines: lines})
	view.Short.Severity = max(view.Short.Severity, ops.Warning)
	view.Short.Parts = slices.Insert(view.Short.Parts, 0, answer.Part{Section: answer.Paragraph(ops.Warning, lines...)})
}
