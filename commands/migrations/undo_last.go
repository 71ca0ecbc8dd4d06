package migrations

import (
	"context"
	"errors"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// offerUndoOfLastMigration names the last migration, with a button that undoes it. If it has neither a down file nor a
// stored reverse, the error says why.
func (t Tools) offerUndoOfLastMigration(ctx context.Context, d DatabaseMigrations) (answer.View, error) {
	stored, err := t.readStoredReverses(ctx, d)
	if err != nil {
		return answer.View{}, err
	}
	steps, err := stored.addToStatus(d.Status).PlanDown(1)
	if err != nil {
		return answer.View{}, stored.explainMissingReverse(err, d.Status)
	}

	name := steps[0].Migration.Name
	undo, err := t.chooseUndoButton(ctx, d, name)
	if err != nil {
		return answer.View{}, err
	}

	view := answer.NewShort(ops.NoSeverity, "You can undo "+answer.ShortName(name))
	view.Lead = answer.Textf("It is the last migration on %v. Nothing was requested yet.",
		requests.DescribeTarget(d.Target))
	view.Buttons = []answer.Button{
		undo,
		{Name: command.MigrateHistoryInfo.ButtonText, Call: command.MigrateHistoryInfo.DatabaseCall(d.Target.Database)},
	}
	return *view, nil
}

// chooseUndoButton prefers the Undo of the migration's request, which is refused if another migration runs before
// somebody presses it. That Undo covers the whole request, so it fits only if the request has no other migration.
func (t Tools) chooseUndoButton(ctx context.Context, d DatabaseMigrations, name string) (answer.Button, error) {
	steps := d.Status.ListLastUpSteps()
	last, _ := ops.Find(steps, func(s planner.RecordedStep) bool { return s.Name == name })
	stepsOfRequest := ops.Filter(steps, func(s planner.RecordedStep) bool { return s.Request == last.Request })

	if t.Requests != nil && len(stepsOfRequest) == 1 {
		request, err := t.Requests.FindRequest(ctx, approval.RequestID(last.Request))
		if err != nil && !errors.Is(err, approval.ErrNotFound) {
			return answer.Button{}, err
		}
		if err == nil && isStepOfRequest(last, request) && requests.CanUndo(request) {
			return requests.UndoMigrationButton(request), nil
		}
	}

	warning := "That was " + answer.ShortName(name) + " when you asked. If a later one has run, this undoes that one."
	return answer.Button{
		Name:    "Undo",
		ID:      "Undo migration",
		Call:    command.MigrateDownInfo.DatabaseCall(d.Target.Database),
		Confirm: command.NewRequestConfirm("Undo the last migration?", warning),
	}, nil
}
