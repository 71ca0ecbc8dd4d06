package migrations

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/reverse"
)

// offerUndoOfOrphanedRun is offerUndo for a run that has applied all its files, and whose process has then ended.
func (t Tools) offerUndoOfOrphanedRun(
	ctx context.Context, outcome *answer.View, request approval.Request, plan MigrationPlan,
) {
	if plan.Steps[0].Down || t.TaskRecords == nil {
		return
	}

	*outcome = outcome.WithShortTitle(requests.PastPlanTitle(request))
	run, err := reverse.ReadRun(ctx, t.TaskRecords, plan.Alias, int64(request.ID))
	if err != nil {
		text := answer.Textf("dbbot could not look for an Undo: %s", answer.ErrorText(err))
		outcome.Short.AddParagraph(ops.NoSeverity, text)
		return
	}

	if isStored := run.Request != 0; !isStored {
		files := ReadMigrationFiles(ctx, t.Databases[plan.Alias].Migrations)
		for _, step := range plan.Steps {
			m, _ := ops.Find(files.Set.Migrations, func(m migrate.Migration) bool { return m.Name == step.Name })
			if !m.IsReversible() {
				run.IrreversibleFile = step.Name
				run.Reason = "dbbot was interrupted before it could store a reverse."
			}
		}
	}
	addUndoOffer(outcome, request, len(plan.Steps), len(plan.Steps), run, nil)
}
