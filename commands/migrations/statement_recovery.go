package migrations

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// PlanStatementRecovery chooses the backup or the restore point for a statement that may lose data, and adds it to
// the review. The result is zero for all other statements.
func (t Tools) PlanStatementRecovery(ctx context.Context, review *StatementReview, risk ops.Risk) (RecoveryPlan, error) {
	p := &review.preview
	if !p.needsBackup() {
		return RecoveryPlan{}, nil
	}

	p.backup = t.readBackupRequirement(ctx, p.Target, risk)
	p.backup.rule.RequireBackup = 0 // it applies only to migrations
	t.requireRecoveryPointForLoss(ctx, p.Target, &p.backup)
	p.noteOmittedRows()
	return RecoveryPlan{Backup: p.backup.plannedBackup(), RestorePoint: plannedPointOf(p.backup.restorePoint)}, p.backup.checkFulfilled()
}

// RunAfterRecoveryPoint calls run only if the recovery point could be created, and adds that point to the result.
func (t Tools) RunAfterRecoveryPoint(
	ctx context.Context, r approval.Request, alias string, p RecoveryPlan, progress ops.Progress, run func() (answer.View, error),
) (answer.View, error) {
	point, err := t.createRecoveryPoint(ctx, r, alias, p, "Nothing was run", progress)
	if err != nil {
		return answer.View{}, err
	}

	view, err := run()
	t.RequiredBackups.PruneLocalCopies(ctx, point.taken, true) // a failed statement may have committed a part
	if err != nil {
		return view.WithNotes(point.backupNotes()...), err
	}
	return point.addRecoverySection(view, alias), nil
}

// AddOrphanedRecoveryPoint adds the recovery point that a dead process has created to the result of its run.
func (t Tools) AddOrphanedRecoveryPoint(ctx context.Context, r approval.Request, alias string, p RecoveryPlan, view answer.View) answer.View {
	return t.findRecoveryPoint(ctx, r, alias, p).addRecoverySection(view, alias)
}

// DescribeRecoveryPoint names the backup or the restore point of an earlier request. It is nil if there is none now.
func (t Tools) DescribeRecoveryPoint(
	ctx context.Context, r approval.Request, alias string, p RecoveryPlan,
) answer.Text {
	switch found := t.findRecoveryPoint(ctx, r, alias, p); {
	case found.taken.ID != "":
		return answer.Textf("The backup %v from before %s has the old values.",
			backups.LiteralBackupID(found.taken.ID), r.ID)
	case found.past.Service != "":
		return answer.Textf("The restore point from before %s has the old values: %v.",
			r.ID, backups.DescribePoint(found.restorePoint))
	}
	return nil
}
