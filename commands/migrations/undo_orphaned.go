package migrations

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// offerUndoOfOrphanedRun is offerUndo for a run whose process has ended, and that has left no file half done.
func (t Tools) offerUndoOfOrphanedRun(
	ctx context.Context, outcome *answer.View, request approval.Request, plan MigrationPlan,
) {
	if plan.Steps[0].Down || t.TaskRecords == nil {
		return
	}

	finished := outcome.Result.FinishedSteps
	run, err := t.readOrphanedRun(ctx, request, plan, finished)
	if err != nil {
		t.logUndoError("undo: could not look for the reverses of an interrupted run", request, err)
		text := answer.Textf("dbbot could not look for an Undo: %s", answer.ErrorText(err))
		outcome.Short.AddParagraph(ops.NoSeverity, text)
		return
	}
	addUndoOffer(outcome, request, finished, len(plan.Steps), run, nil)
}

// readOrphanedRun returns the stored reverses. Without them, only a run whose files all have down files can be undone.
func (t Tools) readOrphanedRun(
	ctx context.Context, request approval.Request, plan MigrationPlan, finishedCount int,
) (reverse.Run, error) {
	run, err := reverse.ReadRun(ctx, t.TaskRecords, plan.Alias, int64(request.ID))
	if isStored := run.Request != 0; err != nil || isStored {
		return run, err
	}

	files := ReadMigrationFiles(ctx, t.Databases[plan.Alias].Migrations)
	if files.Err != nil {
		return run, files.Err
	}
	for _, step := range plan.Steps[:finishedCount] {
		m, _ := ops.Find(files.Set.Migrations, func(m planner.Migration) bool { return m.Name == step.Name })
		if !m.IsReversible() {
			run.IrreversibleFile = step.Name
			run.Reason = "dbbot was interrupted before it could store a reverse."
		}
	}
	return run, nil
}
