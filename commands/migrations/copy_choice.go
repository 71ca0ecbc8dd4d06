package migrations

import (
	"context"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// maxBytesForBackupFirst is the size above which a dump delays a release too much, and takes too much space
// for 35 days.
const maxBytesForBackupFirst = 5 << 30

// requireRecoveryPointForLoss chooses the copy for a plan that may lose values, unless the policy decides about
// backups. Without a store, or for a large database, a restore point that lasts a week suffices. Otherwise dbbot takes
// a backup, in production even without a store.
func (t Tools) requireRecoveryPointForLoss(ctx context.Context, target ops.Target, b *backupRequirement) {
	if b.rule.Backup != "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, optionalReadTimeout)
	defer cancel()

	database := t.Databases[target.Database]
	mayAddPoint := b.rule.RestorePoint == "" && database.Provider != nil
	if mayAddPoint && (!b.hasStore || t.isTooLargeForBackupFirst(ctx, target.Database)) {
		provider := t.Backups.ReadProviderBackups(ctx, target)
		if !b.hasStore || hasLastingPoint(*provider) {
			b.restorePoint = *provider
		}
	}
	if hasLastingPoint(b.restorePoint) || (!b.hasStore && database.LocalCopies == nil) {
		return
	}

	if !b.hasStore {
		b.displacedCopies, b.localCopyErr = t.RequiredBackups.CheckLocalCopy(ctx, target.Database)
	}
	if b.localCopyErr != nil {
		return
	}
	if mayAddPoint && b.restorePoint.Fault != nil { // the backup replaces it
		b.restorePoint = backups.ProviderBackups{}
	}
	b.rule.Backup = policy.BeforeMigration
	b.isOnlyForLoss = true
}

func hasLastingPoint(p backups.ProviderBackups) bool {
	return p.Fault == nil && p.Past.KeepsNewPointForWeek()
}

// isTooLargeForBackupFirst is false if the size cannot be read.
func (t Tools) isTooLargeForBackupFirst(ctx context.Context, database string) bool {
	_, size := postgres.QueryFile[struct{ Bytes int64 }](ctx, t.Reader, database, "size")
	return size.Value.Bytes > maxBytesForBackupFirst
}

func (b backupRequirement) usesLocalFolder() bool { return b.isOnlyForLoss && !b.hasStore }

func (b backupRequirement) lacksCopy() bool {
	return b.localCopyErr != nil && plannedPointOf(b.restorePoint) == nil
}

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
