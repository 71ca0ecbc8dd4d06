package migrations

import (
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// noteOmittedRows finds the tables of the plan whose rows the newest backup leaves out. That backup then does not count
// for require_backup. Another one on request would lack the same rows, so dbbot takes a complete one first.
func (m *migrationPreview) noteOmittedRows() {
	b := &m.backup
	if b.newestVerified == nil {
		return
	}

	omitted := b.newestVerified.WithoutRows
	affected := m.Rehearsal.SelectAffectedTables(review.ToParsedSteps(m.steps), omitted.ListAffectedTables())
	b.lackedTables = omitted.Select(affected...)
	if b.isRequirementUnmet() && b.rule.Backup == "" {
		b.rule.Backup = policy.BeforeMigration
		b.isOnlyForLoss = true
	}
}

// isRequirementUnmet reports whether require_backup needs rows that the newest backup lacks, and none is taken first.
func (b backupRequirement) isRequirementUnmet() bool {
	return len(b.lackedTables) > 0 && b.rule.RequireBackup > 0 && b.rule.Backup != policy.BeforeMigration
}

// describeLackedRows returns "" if the newest backup has the rows of all tables that the plan affects.
func (b backupRequirement) describeLackedRows() string {
	if len(b.lackedTables) == 0 {
		return ""
	}
	return "The latest backup leaves out the rows of " + b.lackedTables.String() + "."
}

func (b backupRequirement) newLackedRowsError(requirement string) error {
	return &ops.Error{
		Message: requirement + ". " + b.describeLackedRows() + " It does not count for this change.",
		Hint:    "Remove backup: never from the policy's rule. dbbot then takes a complete backup first.",
	}
}
