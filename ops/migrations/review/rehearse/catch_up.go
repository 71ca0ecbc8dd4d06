package rehearse

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

const newBackupHint = "Take a new backup: /db backup now."

// listLaterSteps returns the files that may have run since a backup. They only decide which tables get their rows in
// a partial copy, so in doubt they are all applied files.
func (r *rehearsalRun) listLaterSteps(
	ctx context.Context, origin scratchdb.RowOrigin, current planner.Status,
) []lint.ParsedStep {
	if origin.IsPresent {
		return nil
	}

	var steps []planner.Step
	for _, m := range r.listLaterMigrations(ctx, origin, current) {
		if m.Up != nil {
			steps = append(steps, planner.Step{Migration: m})
		}
	}
	return lint.ParseSteps(steps)
}

func (r *rehearsalRun) listLaterMigrations(
	ctx context.Context, origin scratchdb.RowOrigin, current planner.Status,
) (later []planner.Migration) {
	source := history.AllTools{Tool: r.options.Tool, Table: r.real.history, ReadsNames: true}
	present, err := source.Read(ctx, r.real.Reader)
	if err != nil {
		return current.Applied
	}

	comparison := origin.CompareHistories(present)
	configured, _ := ops.Find(present.Tables, func(t toolhistory.Table) bool { return t.IsConfigured })
	if slices.Contains(comparison.Unread, configured.Tool) {
		return current.Applied
	}

	for _, change := range comparison.Changes {
		later = append(later, current.ListPossiblyAdded(change, origin.At)...)
	}
	return later
}

// catchUp compares the history of the copy with the real one, and runs the migrations that the copy lacks.
func (r *rehearsalRun) catchUp(ctx context.Context, current planner.Status) error {
	source := history.Source{Tool: r.options.Tool, Table: r.real.history, Alias: r.options.Alias}
	earlier, err := source.Read(ctx, r.scratch.adminConn)
	if err != nil {
		return &ops.Error{Message: "The backup's migration history is unreadable.", Hint: newBackupHint, Cause: err}
	}

	steps, err := current.StepsSinceHistory(earlier.History)
	if err != nil {
		reason := ops.ErrorMessage(err, "")
		return &ops.Error{Message: "The backup has other migrations. " + reason, Hint: newBackupHint, Cause: err}
	}
	if undone, isFound := ops.Find(steps, func(step planner.Step) bool { return step.Down }); isFound {
		name := ops.PrintableName(undone.Migration.Name)
		return &ops.Error{Message: name + " was undone since the backup.", Hint: newBackupHint}
	}
	return r.runEarlierSteps(ctx, lint.ParseSteps(steps))
}

// runEarlierSteps runs the migrations that the real database has and the copy lacks.
func (r *rehearsalRun) runEarlierSteps(ctx context.Context, steps []lint.ParsedStep) error {
	if len(steps) == 0 {
		return nil
	}
	if err := r.addStandIns(ctx, steps); err != nil {
		return err
	}

	var trace Observation
	runner, err := r.newFileRunner(ctx, &trace)
	if err != nil {
		return err
	}

	for i, step := range steps { // each of them may have rewritten all rows
		runStep := func(ctx context.Context) error { return runner.runSteps(ctx, steps[i:i+1]) }
		if err := r.limitSize(ctx, runStep); err != nil {
			return err
		}

		if f := trace.Failure; f != nil {
			return &ops.Error{
				Message: fmt.Sprintf("%s has run since the backup, and fails on the rows of the backup: %s.",
					ops.PrintableName(step.Step.Migration.Name), strings.TrimSuffix(f.Message, ".")),
				Hint: newBackupHint,
			}
		}
	}
	return nil
}
