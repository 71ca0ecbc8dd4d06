package rows

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/commands/savedrows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/watched"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

var changedSinceSection = answer.Section{ID: "changed_since", Title: "Changed since"}

// undoCard has what the card of an undo of rows says.
type undoCard struct {
	saved.UndoPreview
	plan    rowChangePlan
	earlier approval.Request

	watchedMigration watched.Change // the last one since; dbbot has no file that says what it wrote
	laterFilesErr    error
}

// buildCall returns the command of this undo, with one more flag.
func (u undoCard) buildCall(flag string) ops.CommandCall {
	call := requests.UndoButton(u.earlier, requests.UndoButtonID).Call
	call.Args[flag] = flag
	if u.plan.IncludeChanged {
		call.Args[command.IncludeChangedFlag] = command.IncludeChangedFlag
	}
	if u.plan.KeepsValues {
		call.Args[command.RestoreAsIsFlag] = command.RestoreAsIsFlag
	}
	return call
}

// listUnfitTables returns the tables in which triggers have kept something for the earlier request, without an undo.
func (u undoCard) listUnfitTables() []string {
	earlier := readRowPlan(u.earlier).Triggers
	return ops.Filter(u.UnsavedTables, func(table string) bool { return slices.Contains(earlier.Unsaved, table) })
}

func (u undoCard) explainNothingToUndo() error {
	staying := u.Forecast.ListStaying()
	switch {
	case len(staying) == 0 && len(u.plan.OmittedColumns) > 0:
		return onlyDroppedColumnsError(u.plan.OmittedColumns)
	case len(staying) == 0:
		return &ops.Error{
			Message: "The rows are already as before " + u.earlier.ID.String() + ".",
			Hint:    "There is nothing to restore.",
		}
	}

	refusal := &ops.Error{
		Message: "No row can return. " + strings.Join(savedrows.DescribeNamed(staying, savedrows.Forecast), " "),
		Hint: "Change the rows that are in the way, and request it again. " +
			"To get deleted rows back, use /db restore.",
	}
	isEdited := func(c saved.Count) bool { return c.Reason == saved.Edited && c.Kind != saved.Deleted }
	if slices.ContainsFunc(staying, isEdited) {
		call := u.buildCall(command.IncludeChangedFlag)
		refusal.Hint = "/db " + command.FormatCall(call) + " overwrites these later changes."
		refusal.Suggestions = []ops.Suggestion{{Name: "Undo anyway", Call: call}}
	}
	return refusal
}

// checkOldValuesAreChosen returns a question if a later migration may have changed values, and nobody has chosen them.
func (u undoCard) checkOldValuesAreChosen() error {
	files := ops.Filter(u.MissedFiles, func(file relation.MissedFile) bool { return file.NeedsValues })
	lines := u.describeMissedMigrations(files)
	if len(lines) == 0 || u.plan.KeepsValues {
		return nil
	}

	call := u.buildCall(command.RestoreAsIsFlag)
	missed := strings.Join(answer.FormatTexts(lines), " ")
	const hint = "To keep their old values: %v Then correct them with /db run."
	question := ops.NewError(ops.Words(valuesQuestion+missed),
		ops.Textf(hint, ops.Code("/db "+command.FormatCall(call))), nil)
	question.Suggestions = []ops.Suggestion{{Name: "Keep old values", Call: call}}
	return question
}

func (u undoCard) buildView() answer.View {
	returned := answer.PlainText(strings.Join(savedrows.DescribeReturned(u.Forecast, savedrows.Forecast), " "))
	call := answer.LiteralSpan(ops.Printable(command.FormatRequestLine(u.earlier), maxSQLRunes))
	effect := answer.Textf("This reverts %v. %v", call, returned)
	view := answer.View{
		Title:    "Restore the rows of " + u.earlier.ID.String(),
		Severity: ops.OK,
		Lead:     effect,
		Notes:    answer.NonEmptyLines("The current rows are kept for a week."),
	}

	count := answer.FormatGroupedCount(u.plan.RowCount, "row")
	change := "restore " + count + " of "
	if u.Forecast.CountRemovedRows() == u.plan.RowCount {
		change = "remove " + count + " from "
	}
	tables := formatTablesInTitle(namesOfTables(u.Forecast.ListReturnedTables()))
	view.Short = answer.NewShort(ops.OK, "Undo "+u.earlier.ID.String()+": "+change+tables)

	view.AddResults(savedrows.FillNamedRows(changedSinceSection, u.Forecast.Named, savedrows.Forecast))
	view.AddResults(changedColumnsSection(u.ColumnChanges), u.missedFilesSection(), unsavedTriggersSection(u.earlier))
	addTriggerEffects(&view, u.Triggers)

	view.Short.AddParagraph(ops.NoSeverity, effect)
	view.Short.Notes = append(view.Short.Notes, answer.PlainText("This can be undone too."))
	return view
}

func (u undoCard) describeMissedMigrations(files []relation.MissedFile) []answer.Text {
	lines := ops.Map(files, describeMissedFile)
	if u.watchedMigration.Tool == "" {
		return lines
	}
	return append(lines, answer.Textf("The old values may have missed %s.", u.watchedMigration.DescribeWithTime()))
}

// missedFilesSection is nil if the rows have missed no migration.
func (u undoCard) missedFilesSection() *answer.Section {
	lines := u.describeMissedMigrations(u.MissedFiles)
	severity := ops.NoSeverity
	if len(lines) > 0 && u.plan.KeepsValues {
		lines = append(lines, answer.PlainText("They keep their old values, as requested."))
	}
	if u.laterFilesErr != nil {
		severity = ops.Warning
		reason := ops.ErrorMessage(u.laterFilesErr, "The migration history is unreadable.")
		lines = append(lines, answer.Textf("dbbot could not check all migrations since %s. %s", u.earlier.ID, reason))
	}
	return newSentenceSection("missed_migrations", "Missed migrations", severity, lines)
}
