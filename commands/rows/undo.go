package rows

import (
	"context"
	"errors"
	"fmt"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// UndoRowChangeCommand restores the rows that a request has changed or deleted.
func UndoRowChangeCommand(t Tools) command.Command {
	change := newRowChange(t, command.UndoInfo, func(v command.Values) (rowChangePlan, ops.Target, error) {
		request, _ := v.Number("request")
		target, undoTable := v.Databases()[0], saved.UndoTable{Request: int64(request)}
		return rowChangePlan{Alias: target.Database, UndoTable: undoTable, IncludeChanged: v.Word(command.IncludeChangedFlag) != ""}, target, nil
	}, t.planUndo)
	change.Redirect = t.redirectToMigrateDown
	return command.ChangeCommand(change)
}

// redirectToMigrateDown is for a request that has applied migrations. The plan explains an unknown request.
func (t Tools) redirectToMigrateDown(ctx context.Context, plan rowChangePlan) (call ops.CommandCall, _ error) {
	if t.Requests == nil {
		return call, nil
	}

	request, err := t.Requests.FindRequest(ctx, approval.RequestID(plan.UndoTable.Request))
	switch {
	case errors.Is(err, approval.ErrNotFound):
		return call, nil
	case err != nil:
		return call, err
	case request.Command != command.MigrateUpInfo.Path || request.Target.Database != plan.Alias:
		return call, nil
	}
	return requests.UndoMigrationButton(request).Call, nil
}

func (t Tools) planUndo(ctx context.Context, plan rowChangePlan) (planned command.PlannedChange[rowChangePlan], err error) {
	if t.Requests == nil {
		return planned, command.ErrNoRequests
	}
	request, err := t.Requests.FindRequest(ctx, approval.RequestID(plan.UndoTable.Request))
	if err != nil {
		return planned, err
	}
	if request.Target.Database != plan.Alias {
		return planned, &ops.Error{Message: fmt.Sprintf("%s was about %s, not about %s.",
			request.ID, answer.ShortName(request.Target.Database), answer.ShortName(plan.Alias))}
	}

	if readRowPlan(request).isInBatches() {
		return planned, &ops.Error{
			Message: request.ID.String() + " ran in batches, so it has no Undo.",
			Hint:    "Request the opposite statement, or take the old values from a backup: /db restore.",
		}
	}

	plan.UndoTable.RequestedAt = request.RequestedAt.UTC()
	var preview fromcopy.UndoPreview
	server, err := t.Statements.RunReadOnly(ctx, plan.Alias,
		relation.StoreResult(&preview, fromcopy.PreviewUndo(plan.UndoTable, plan.IncludeChanged)))
	if err != nil {
		return planned, err
	}

	plan.RowCount, plan.Triggers = preview.TotalRows(), preview.TriggerEffect
	plan.RelatedTables = namesOfReferencingTables(preview.ReferencingTables)
	plan.OmittedColumns = listOmittedColumns(preview)
	if plan.RowCount == 0 {
		return planned, nothingToUndoError(request, preview)
	}
	planned = plan.toPlannedChange(server, plan.undoView(request, preview))
	planned.View.Scope = newWriteScope(preview.WritePreview)
	return planned, nil
}

func nothingToUndoError(request approval.Request, preview fromcopy.UndoPreview) error {
	switch {
	case len(preview.Skipped) > 0:
		return nothingRestorableError(preview.Skipped)
	case len(preview.ChangedSince) == 0 && len(listOmittedColumns(preview)) > 0:
		return onlyDroppedColumnsError(listOmittedColumns(preview))
	case len(preview.ChangedSince) == 0 && len(preview.DeletedSince) > 0:
		return &ops.Error{
			Message: describeDeletedSince(preview.DeletedSince).String() + " There is nothing else to undo.",
			Hint:    "To get deleted rows back, use /db restore.",
		}
	case len(preview.ChangedSince) == 0:
		return &ops.Error{Message: "The rows are already as before " + request.ID.String() + ".", Hint: "There is nothing to restore."}
	}

	call := requests.UndoButton(request, requests.UndoButtonID).Call
	call.Args[command.IncludeChangedFlag] = command.IncludeChangedFlag
	return &ops.Error{
		Message:     "Others have changed " + describeChangedValues(preview.LaterChanges).String() + " since. There is nothing else to undo.",
		Hint:        "/db " + command.FormatCall(call) + " overwrites these later changes.",
		Suggestions: []ops.Suggestion{{Name: "Undo anyway", Call: call}},
	}
}

func (r rowChangePlan) undoView(request approval.Request, preview fromcopy.UndoPreview) answer.View {
	rows, tables := relation.SumChangedRows(preview.Tables), namesOfTables(preview.Tables)
	count, returns := answer.FormatGroupedCount(rows, "row"), ops.Plural(int(rows), "returns", "return")
	call := ops.Printable(command.FormatRequestLine(request), maxSQLRunes)
	view := answer.View{
		Title: "Restore the rows of " + request.ID.String(), Severity: ops.OK,
		Lead:  answer.Textf("%s of %s %s to the state from before “%s”.", count, answer.ShortName(answer.JoinNames(tables)), returns, call),
		Notes: answer.NonEmptyLines("The current rows are kept for a week."),
	}

	change := "restore " + count + " of "
	if preview.RemovedRows == rows {
		change = "remove " + count + " from "
	}
	view.Short = answer.NewShort(ops.OK, "Undo "+request.ID.String()+": "+change+formatTablesInTitle(tables))

	view.AddResults(skippedRowsSection(preview.Skipped), changedColumnsSection(preview.ColumnChanges))
	view.AddResults(r.changedSinceSection(preview.LaterChanges), unsavedTriggersSection(request))
	addWriteEffects(&view, preview.WritePreview)

	effect := answer.Textf("This reverts what %v has changed in %v.", answer.LiteralSpan(call), joinRowCounts(preview.Tables))
	if 0 < preview.RemovedRows && preview.RemovedRows < rows {
		effect = answer.Textf("%v That removes %s.", effect, answer.FormatGroupedCount(preview.RemovedRows, "new row"))
	}
	view.Short.AddParagraph(ops.NoSeverity, effect)
	view.Short.Notes = append(view.Short.Notes, answer.PlainText("This can be undone too."))
	return view
}

// changedSinceSection is nil if nobody has changed the values of the request since.
func (r rowChangePlan) changedSinceSection(later fromcopy.LaterChanges) *answer.Section {
	var lines []answer.Text
	switch {
	case len(later.ChangedSince) == 0:
	case r.IncludeChanged:
		lines = append(lines, answer.Textf("This overwrites later changes to %v.", describeChangedValues(later)))
	default:
		lines = append(lines, answer.Textf("Others have changed %v since. Undo keeps their changes.", describeChangedValues(later)))
	}
	if len(later.DeletedSince) > 0 {
		lines = append(lines, describeDeletedSince(later.DeletedSince))
	}
	return newSentenceSection("changed_since", "Changed since", ops.Warning, lines)
}

// describeChangedValues returns "2 rows of users (plan and credits)".
func describeChangedValues(later fromcopy.LaterChanges) answer.Text {
	if len(later.ChangedColumns) == 0 {
		return joinRowCounts(later.ChangedSince)
	}
	return answer.Textf("%v (%v)", joinRowCounts(later.ChangedSince), joinLiteralNames(later.ChangedColumns))
}

func describeDeletedSince(tables []relation.ChangedTable) answer.Text {
	return answer.Textf("Others have deleted %v since, which Undo does not bring back.", joinRowCounts(tables))
}
