package rows

import (
	"encoding/json"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// outcomeView says what has changed, and how to undo it. result is nil if the process that ran the change has died.
func (r rowChangePlan) outcomeView(request approval.Request, result *saved.ChangeResult) answer.View {
	step, statement := r.asMigrationStep()
	view := answer.View{Title: statement.Tag + " done", Severity: ops.OK}
	view.Short = answer.NewShort(ops.OK, migrations.FormatPastTitle(step, "Ran "+statement.Tag))
	view.Short.Lead = answer.Textf("This ran on %v.", answer.StrongSpan(answer.ShortName(r.Alias)))
	if statement.Kind() != script.KindRows {
		r.addUndoStatement(&view)
		return view
	}

	kept, statements := keptRowsSection(request), step.Script.Statements
	if result != nil {
		view.Result.Rows = r.countRowBalance(statements, *result)
	}
	if len(statements) > 1 {
		count := ops.FormatCount(len(statements), "statement")
		view.Title, view.Short.Title = count+" done", "Ran "+count
	}
	switch {
	case r.SQL == "":
		describeRestoredRows(&view, result, r.Columns)
		kept.Buttons[0] = requests.UndoButton(request, "Undo")
	case result != nil:
		describeChangedRows(&view, statements, *result)
	}

	insert := statement.Node.GetInsertStmt()
	if len(statements) == 1 && insert != nil && len(insert.GetOnConflictClause().GetTargetList()) == 0 {
		kept.ID, kept.Title = "undo", "Undo"
		kept.Summary[0].Text, kept.Buttons[0] = "possible until ", requests.UndoButton(request, "Remove new rows")
	}

	canUndo := result == nil || result.Rows > 0
	if canUndo {
		view.AddSection(kept)
	}

	if result != nil {
		view.AddResults(skippedRowsSection(result.Skipped))
	}
	if r.UndoTable.Request != 0 {
		r.addUndoResults(&view, result)
	}
	view.AddResults(r.restoredDoublesSection(result), r.missedFilesSection(), r.omittedValuesSection())
	view.AddResults(r.ErasureSections()...)
	if result == nil {
		view.AddResults(unsavedTriggersSection(request))
	} else {
		view.AddResults(lostRowSecuritySection(result.Unprotected), r.incompleteRowsSection(result.Incomplete))
		view.AddResults(triggerChangesSection(*result))
		view.AddResults(newRowsSection(result.Differences), r.reassignedRowsSection(result.Differences))
	}

	if canUndo {
		offerUndo(&view, request, kept.Buttons[0])
	}
	return view
}

func (r rowChangePlan) countRowBalance(statements []script.Statement, result saved.ChangeResult) *ops.RowBalance {
	balance := &ops.RowBalance{Deleted: map[string]int64{}}
	for i, own := range result.Tables {
		if r.SQL != "" && statements[i].Node.GetDeleteStmt() != nil {
			balance.Deleted[string(loss.ParseTableName(own.Table))] += own.Rows
		}
	}
	for _, related := range result.Cascaded {
		balance.Deleted[string(loss.ParseTableName(related.Table))] += related.Rows
	}
	for _, returned := range result.Inserted {
		balance.Deleted[returned.Table] -= returned.Rows
	}

	relatedRows := result.Rows - relation.SumChangedRows(result.Tables) - relation.SumChangedRows(result.Cascaded)
	balance.MaybeDeleted = relatedRows + result.Outcome.CountRemovedRows()
	for _, change := range result.TriggerChanges {
		balance.MaybeDeleted += change.Rows
	}
	return balance
}

func describeChangedRows(view *answer.View, statements []script.Statement, result saved.ChangeResult) {
	view.Lead = answer.PlainText(answer.FormatGroupedCount(result.Rows, "row") + " changed.")
	if len(statements) > 1 {
		view.Short.Title = summarizeStatements(statements, result.Tables, result.Rows, func(v rowVerb) string { return v.past })
		return
	}

	own, verb := result.Tables[0], findRowVerb(statements[0].Node)
	rows := answer.FormatGroupedCount(own.Rows, "row")
	view.Short.Title = formatRowChange(verb.past, rows, verb.preposition, own.Table, result.Rows-own.Rows)
}

// describeRestoredRows takes no columns if whole rows have returned.
func describeRestoredRows(view *answer.View, result *saved.ChangeResult, columns []string) {
	view.Title, view.Short.Title = "Rows restored", "Restored the rows"
	view.Lead = answer.PlainText("The rows are restored.")
	if result == nil {
		return
	}

	rows := answer.FormatGroupedCount(result.Rows, "row")
	view.Lead = answer.PlainText(rows + ops.Plural(int(result.Rows), " is", " are") + " restored.")
	view.Short.Title = "Restored " + rows
	if len(columns) > 0 {
		view.Short.Title = "Restored " + answer.JoinFewNames(columns) + " in " + rows
	}
	removed := result.Outcome.CountRemovedRows()
	switch {
	case removed > 0 && removed == relation.SumChangedRows(result.Tables):
		view.Short.Title = "Removed " + answer.FormatGroupedCount(removed, "row") + " from " +
			formatTablesInTitle(namesOfTables(result.Tables))
	case len(result.Tables) > 0:
		view.Short.Title += " of " + formatTablesInTitle(namesOfTables(result.Tables))
	}
	if len(result.Tables) > 1 {
		view.Short.Lead = answer.JoinTexts(" ", describeRowsByTable(result.Tables), view.Short.Lead)
	}
}

// triggerChangesSection says what triggers have really changed. It is nil if they have changed nothing else.
func triggerChangesSection(result saved.ChangeResult) *answer.Section {
	var saved, unsaved []relation.ChangedTable
	for _, change := range result.TriggerChanges {
		if change.IsSaved {
			saved = append(saved, change.ChangedTable)
		} else {
			unsaved = append(unsaved, change.ChangedTable)
		}
	}

	var lines []answer.Text
	if len(unsaved) > 0 {
		lines = append(lines, answer.Textf("Triggers also changed %v. Undo does not restore that.", joinRowCounts(unsaved)))
	}
	if result.AlteredRows > 0 {
		lines = append(lines, answer.Textf("A trigger gave %s other values, for example the time of the last change.",
			answer.FormatGroupedCount(result.AlteredRows, "restored row")))
	}

	severity := ops.NoSeverity
	if len(lines) > 0 {
		severity = ops.Warning
	}
	if len(saved) > 0 {
		lines = append(lines, answer.Textf("Triggers also changed %v. Undo restores that too.", joinRowCounts(saved)))
	}
	return newSentenceSection("triggers", "Triggers", severity, lines)
}

// stillChangedSection offers the rows that a restore from a copy has left with other values. It is nil if there are none.
func (r rowChangePlan) stillChangedSection(tables []relation.ChangedTable) *answer.Section {
	if len(tables) == 0 {
		return nil
	}

	verb := ops.Plural(int(relation.SumChangedRows(tables)), "has", "have")
	section := &answer.Section{
		ID: "still_changed", Title: "Still changed",
		Summary: answer.Textf("%v still %s other values than in the copy.", joinRowCounts(tables), verb),
	}

	// People should choose the column, because the application changes most rows on purpose.
	section.Buttons = []answer.Button{{Name: "Show changed values", Call: r.copyOf().DifferencesCall("")}}
	return section
}

func (r rowChangePlan) addUndoStatement(view *answer.View) {
	if r.UndoSQL == "" {
		return
	}

	undo := ops.Printable(r.UndoSQL, maxSQLRunes)
	confirm := command.NewRequestConfirm("Request the undo?", "This requests: "+undo+".")
	view.Short.Buttons = []answer.Button{{Name: "Undo", Call: command.RunInfo.Call(r.UndoSQL, r.Alias), Confirm: confirm}}
	view.AddSection(answer.Section{ID: "undo", Title: "Undo", Summary: answer.Text{answer.LiteralSpan(undo)}, Buttons: view.Short.Buttons})
}

func keptRowsSection(r approval.Request) answer.Section {
	return answer.Section{
		ID: "kept", Title: "Kept", Summary: answer.Text{{Text: "the previous rows, until "}, undoDeadlineSpan(r)},
		Buttons: []answer.Button{requests.UndoButton(r, requests.UndoButtonID)},
	}
}

func offerUndo(outcome *answer.View, r approval.Request, button answer.Button) {
	outcome.Result.CanUndoRows = true
	offer := outcome.Short.AddParagraph(ops.NoSeverity,
		answer.Textf("You can undo this until %v.", undoDeadlineSpan(r)))
	offer.ID = requests.UndoOfferID
	outcome.Short.Buttons = append(outcome.Short.Buttons, button)
}

func undoDeadlineSpan(r approval.Request) answer.Span {
	return answer.MomentSpan(r.RequestedAt.Add(saved.UndoTTL))
}

// unsavedTriggersSection repeats which changes of an earlier request its undo cannot restore. It is nil if there are none.
func unsavedTriggersSection(earlier approval.Request) *answer.Section {
	var plan struct {
		Triggers relation.TriggerEffect `json:"triggers"`
	}
	isOfSeries := earlier.SeriesID() != 0 // such a statement fails if dbbot cannot save all of its changes
	if json.Unmarshal(earlier.Plan, &plan) != nil || isOfSeries {
		return nil
	}

	tables := describeTriggerTables(plan.Triggers)
	if tables == nil {
		return nil
	}
	return &answer.Section{
		ID: "unsaved_changes", Title: "Changes that stay", Severity: ops.Warning,
		Summary: answer.Textf("What the triggers of %s changed in %v is not restored.", earlier.ID, tables),
	}
}
