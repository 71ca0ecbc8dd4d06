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
func (r rowsSite) listLaterSteps(ctx context.Context, origin scratchdb.RowOrigin) []lint.ParsedStep {
	if origin.IsPresent {
		return nil
	}

	var steps []planner.Step
	for _, m := range r.listLaterMigrations(ctx, origin) {
		if m.Up != nil {
			steps = append(steps, planner.Step{Migration: m})
		}
	}
	return lint.ParseSteps(steps)
}

func (r rowsSite) listLaterMigrations(ctx context.Context, origin scratchdb.RowOrigin) (later []planner.Migration) {
	source := history.AllTools{Tool: r.job.options.Tool, Table: r.job.real.history, ReadsNames: true}
	present, err := source.Read(ctx, r.job.real.Reader)
	if err != nil {
		return r.current.Applied
	}

	comparison := origin.CompareHistories(present)
	configured, _ := ops.Find(present.Tables, func(t toolhistory.Table) bool { return t.IsConfigured })
	if slices.Contains(comparison.Unread, configured.Tool) {
		return r.current.Applied
	}

	for _, change := range comparison.Changes {
		later = append(later, r.current.ListPossiblyAdded(change, origin.At)...)
	}
	return later
}

// catchUp compares the history of the copy with the real one, and runs the migrations that the copy lacks.
func (r rowsSite) catchUp(ctx context.Context, db *scratchCopy) error {
	source := history.Source{Tool: r.job.options.Tool, Table: r.job.real.history, Alias: r.job.options.Alias}
	earlier, err := source.Read(ctx, db.server.adminConn)
	if err != nil {
		return &ops.Error{Message: "The backup's migration history is unreadable.", Hint: newBackupHint, Cause: err}
	}

	steps, err := r.current.StepsSinceHistory(earlier.History)
	if err != nil {
		reason := ops.ErrorMessage(err, "")
		return &ops.Error{Message: "The backup has other migrations. " + reason, Hint: newBackupHint, Cause: err}
	}
	if undone, isFound := ops.Find(steps, func(step planner.Step) bool { return step.Down }); isFound {
		name := ops.PrintableName(undone.Migration.Name)
		return &ops.Error{Message: name + " was undone since the backup.", Hint: newBackupHint}
	}
	return runEarlierSteps(ctx, db, lint.ParseSteps(steps))
}

// runEarlierSteps runs the migrations that the real database has and the copy lacks.
func runEarlierSteps(ctx context.Context, db *scratchCopy, steps []lint.ParsedStep) error {
	if len(steps) == 0 {
		return nil
	}
	if err := db.addStandIns(ctx, steps); err != nil {
		return err
	}

	for _, step := range steps { // each of them may have rewritten all rows, so each has its own size limit
		trace, err := db.runStep(ctx, step)
		if err != nil {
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
