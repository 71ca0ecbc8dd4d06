package rows

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/commands/savedrows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/watched"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// UndoRowChangeCommand restores the rows that a request has changed or deleted.
func UndoRowChangeCommand(t Tools) command.Command {
	change := newRowChange(t, command.UndoInfo, func(v command.Values) (rowChangePlan, ops.Target, error) {
		request, _ := v.Number("request")
		target := v.Databases()[0]
		undoTable := saved.UndoTable{Request: int64(request)}
		return rowChangePlan{
			Alias:          target.Database,
			UndoTable:      undoTable,
			IncludeChanged: v.Word(command.IncludeChangedFlag) != "",
			KeepsValues:    v.Word(command.RestoreAsIsFlag) != "",
		}, target, nil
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
	case request.Command != command.MigrateUpInfo.Path || request.Target.Database != plan.Alias, hasNotRun(request):
		return call, nil
	}
	return requests.UndoMigrationButton(request).Call, nil
}

func hasNotRun(r approval.Request) bool {
	statesWithoutRun := []approval.State{
		approval.Pending, approval.Approved,
		approval.Rejected, approval.Withdrawn, approval.Expired, approval.Invalidated,
	}
	return r.StartedAt.IsZero() && slices.Contains(statesWithoutRun, r.State)
}

func (t Tools) planUndo(
	ctx context.Context, plan rowChangePlan,
) (planned command.PlannedChange[rowChangePlan], err error) {
	request, err := requests.FindNamedRequest(ctx, t.Requests, approval.RequestID(plan.UndoTable.Request))
	if err != nil {
		return planned, err
	}
	if request.Target.Database != plan.Alias {
		return planned, &ops.Error{Message: fmt.Sprintf("%s was about %s, not about %s.",
			request.ID, answer.ShortName(request.Target.Database), answer.ShortName(plan.Alias))}
	}

	if hasNotRun(request) {
		return planned, &ops.Error{
			Message: request.ID.String() + " has not run, so there is nothing to undo.",
			Hint:    fmt.Sprintf("Its state is “%s”. See /db request %d.", request.State, int64(request.ID)),
		}
	}
	if readRowPlan(request).isInBatches() {
		return planned, &ops.Error{
			Message: request.ID.String() + " ran in batches, so it has no Undo.",
			Hint:    "Request the opposite statement, or take the old values from a backup: /db restore.",
		}
	}

	plan.UndoTable.RequestedAt = request.RequestedAt.UTC()
	card := undoCard{plan: plan, earlier: request}
	undo := plan.toUndo()
	if t.Databases[plan.Alias].HasMigrations() {
		undo.LaterFiles, card.laterFilesErr = t.listFilesSince(ctx, request)
	} else {
		card.watchedMigration, card.laterFilesErr = t.findWatchedMigrationSince(ctx, request)
	}
	server, err := t.Statements.RunReadOnly(ctx, plan.Alias, relation.StoreResult(&card.UndoPreview, undo.Preview))
	if err != nil {
		return planned, err
	}

	card.plan.RowCount = saved.SumRows(card.Forecast.Returned)
	card.plan.Triggers = card.Triggers.Effect
	card.plan.OmittedColumns = listOmittedColumns(card.UndoPreview)
	card.plan.MissedFiles = ops.Map(card.MissedFiles, func(file relation.MissedFile) string { return file.Name })
	card.plan.UnfitTables = card.listUnfitTables()
	if card.plan.RowCount == 0 {
		return planned, card.explainNothingToUndo()
	}
	if err := card.checkOldValuesAreChosen(); err != nil {
		return planned, err
	}

	planned = card.plan.toPlannedChange(server, card.buildView())
	planned.View.Scope = newRowScope(namesOfTables(card.Forecast.ListReturnedTables()), card.Triggers.Effect)
	return planned, nil
}

func (r rowChangePlan) toUndo() saved.Undo {
	return saved.Undo{Of: r.UndoTable, OverwritesEdits: r.IncludeChanged}
}

// listFilesSince returns the migrations that have run since a request, or were undone. With an error, some are missing.
func (t Tools) listFilesSince(ctx context.Context, request approval.Request) ([]relation.LaterFile, error) {
	live, err := t.Migrations.ReadDatabaseMigrations(ctx, request.Target)
	if err != nil {
		return nil, err
	}

	later, err := live.Status.ListChangedAfter(cmp.Or(request.StartedAt, request.RequestedAt))
	return ops.Map(later, func(m planner.Migration) relation.LaterFile {
		return relation.LaterFile{Name: m.Name, Script: m.Up.Parse()}
	}), err
}

// findWatchedMigrationSince returns the zero value if dbbot has seen no migration since a request.
func (t Tools) findWatchedMigrationSince(ctx context.Context, request approval.Request) (watched.Change, error) {
	record, err := watched.ReadRecord(ctx, t.TaskRecords, request.Target.Database)
	change, _ := record.FindLastChange(cmp.Or(request.StartedAt, request.RequestedAt), time.Now())
	return change, err
}

// addUndoResults is for the outcome of an undo. result is nil if the process that ran it has died.
func (r rowChangePlan) addUndoResults(view *answer.View, result *saved.ChangeResult) {
	earlier := r.UndoTable.Request
	if result == nil {
		const text = "dbbot was interrupted, and cannot name the rows that have not returned. " +
			"/db undo %d %s names them."
		view.AddResults(answer.Paragraph(ops.Warning, answer.Textf(text, earlier, command.QuoteArg(r.Alias))))
	} else {
		view.AddResults(savedrows.FillNamedRows(changedSinceSection, result.Outcome.Named, savedrows.Result))
	}
	view.AddResults(unfitTablesSection(r.UnfitTables), triggerSection(nil, r.Triggers))

	if result != nil && result.Rows > 0 {
		view.Undone = []ops.UndoneFiles{{Request: earlier, IsComplete: true}}
	}
}

// unfitTablesSection is nil without tables.
func unfitTablesSection(tables []string) *answer.Section {
	if len(tables) == 0 {
		return nil
	}
	const text = "Undo runs no triggers, so what they keep in %v no longer fits these rows. dbbot has not saved it."
	return newSentenceSection("unfit_tables", "Triggers", ops.Warning,
		[]answer.Text{answer.Textf(text, joinTableNames(tables))})
}
