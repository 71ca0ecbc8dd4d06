package migrations

import (
	"context"
	"errors"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/migrations/recovery"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Values that no undo returns are only in the backup or the restore point from before their migration.

// findRequestOfStep only logs an error, because its callers have an answer without the request.
func (t Tools) findRequestOfStep(ctx context.Context, step planner.RecordedStep) (_ approval.Request, isFound bool) {
	if t.Requests == nil {
		return approval.Request{}, false
	}
	id := approval.RequestID(step.Request)
	request, err := t.Requests.FindRequest(ctx, id)
	if !errors.Is(err, approval.ErrNotFound) {
		t.logUndoError("undo: could not read the request of a migration", approval.Request{ID: id}, err)
	}
	return request, err == nil && isStepOfRequest(step, request)
}

// findPointBefore returns the zero value if the backup or the restore point of a migration's request is gone.
func (t Tools) findPointBefore(ctx context.Context, request approval.Request) recovery.Point {
	plan := readUpPlan(request)
	return t.NewPointTaker().FindPoint(ctx, request, plan.Alias, plan.getRecovery()).PrecedeMigration(request.ID)
}

// addPointAndReleases ends the result of a successful run of up migrations. Without an Undo, the copy comes first.
func (t Tools) addPointAndReleases(
	ctx context.Context, view answer.View, target ops.Target, alias string, point recovery.Point,
) answer.View {
	if view.Result.CanUndoMigration {
		t.addWaitingReleases(ctx, &view, target)
		return point.AddSection(view, alias)
	}
	view = point.AddSection(view, alias)
	t.addWaitingReleases(ctx, &view, target)
	return view
}

// addPointOfRun offers the run's own point. If its down files may have left changed values, that point lacks the old
// ones too. It then offers the point from before the oldest such migration.
func (t Tools) addPointOfRun(
	ctx context.Context, view answer.View, plan MigrationPlan, steps []apply.PreparedStep, own recovery.Point,
) answer.View {
	undone := ops.Filter(steps[:min(view.Result.FinishedSteps, len(steps))], mayLeaveChangedValues)
	if len(undone) == 0 {
		return own.AddSection(view, plan.Alias)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), command.OutcomeReadTimeout)
	defer cancel()

	earlier := t.findPointBeforeUndone(ctx, plan.Alias, getName(undone[len(undone)-1]))
	view.AddResults(buildLeftValuesSection(undone, earlier))
	view = view.WithNotes(own.DescribeAsBeforeUndo()...)
	return earlier.AddSection(view, plan.Alias)
}

func (t Tools) findPointBeforeUndone(ctx context.Context, database, name string) recovery.Point {
	_, history, err := t.Migrator.ReadHistory(ctx, database)
	t.logUndoError("undo: could not read the history", approval.Request{Target: ops.Target{Database: database}}, err)

	for _, step := range slices.Backward(history.RecordedSteps) {
		if step.Name != name || step.Down {
			continue
		}
		if request, isFound := t.findRequestOfStep(ctx, step); isFound {
			return t.findPointBefore(ctx, request)
		}
		break
	}
	return recovery.Point{}
}

// buildLeftValuesSection warns unless each down file writes rows, because such a file may have returned the values.
func buildLeftValuesSection(undone []apply.PreparedStep, earlier recovery.Point) *answer.Section {
	section := &answer.Section{ID: "unreturned_values", Title: "Values"}
	format := "dbbot has not checked whether the down file of %s returns all values."
	if unreturned := ops.Filter(undone, returnsNoValues); len(unreturned) > 0 {
		undone = unreturned
		section.Severity = ops.Warning
		format = "The down file of %s returns no values."
	}
	section.Summary = answer.Textf(format, answer.JoinFewNames(ops.Map(undone, getName)))

	source := "The restore point below has those from before the migration."
	if !earlier.Exists() {
		source = "dbbot finds no backup from just before the migration. /db backup list shows the others."
	}
	section.Summary = answer.Textf("%v %s", section.Summary, source)
	return section
}

func returnsNoValues(down apply.PreparedStep) bool {
	return !slices.ContainsFunc(effects.NewReader(nil).ReadFile("", down.Script), func(e effects.Effect) bool {
		return e.Is(effects.Update, effects.Insert) || runsUnreadCode(e, down.Script)
	})
}

func runsUnreadCode(e effects.Effect, file script.Script) bool {
	if e.Is(effects.Call) {
		return slices.Contains([]string{"SELECT", "CALL"}, file.Statements[e.Statement].Tag)
	}
	return e.Is(effects.Unknown)
}

// mayLeaveChangedValues is true for a team's down file whose migration may overwrite, delete or drop values.
func mayLeaveChangedValues(down apply.PreparedStep) bool {
	up := down.Step.Migration.Up
	if !down.Step.Down || isGenerated(down) || up == nil {
		return false
	}

	if proposal.LeavesEarlierLosses(lint.ParsedStep{Step: down.Step, Script: down.Script}) {
		return true
	}
	file := up.Parse()
	return slices.ContainsFunc(effects.NewReader(nil).ReadFile("", file), func(e effects.Effect) bool {
		return runsUnreadCode(e, file)
	})
}
