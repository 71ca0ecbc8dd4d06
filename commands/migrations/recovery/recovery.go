// Package recovery decides which backup or restore point precedes a change, and creates it. Read recovery.go first.
// Its tests are in commands/migrations.
package recovery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// Taker takes the backup or the restore point before a migration or a row fix.
type Taker struct {
	Databases       map[string]command.Database // by name
	Reader          postgres.JSONQuerier
	RequiredBackups backups.RequiredBackupTaker
	Backups         PointReader
	Policy          policy.Policy
	Advisor         hostvar.Advisor
}

// PointReader reads the backups in dbbot's store, and what the provider can restore.
type PointReader interface {
	ReadDatabaseBackups(ctx context.Context, target ops.Target) (backups.DatabaseBackups, error)
	ReadProviderBackups(ctx context.Context, target ops.Target) *backups.ProviderBackups
}

type PlannedPoint struct {
	Service string                 `json:"service"`
	Kind    restorepoint.PointKind `json:"kind"`
}

// BackupRequirement is what the policy requires before a migration, and what there is.
type BackupRequirement struct {
	database        string
	Rule            policy.Rule
	isOnlyForLoss   bool // Rule.Backup is not from the policy, so it does not replace the policy's other requirements
	hasStore        bool
	verifyPolicy    string                  // the setting verify; empty without a store
	newestVerified  *backup.Backup          // nil if there is none
	lackedTables    backup.OmittedTables    // the plan affects them, and newestVerified leaves out their rows
	displacedCopies []backup.ID             // they make room in dbbot's own folder
	localCopyErr    error                   // why dbbot's own folder cannot replace the missing store
	storeError      error                   // why the newest backup is unknown
	restorePoint    backups.ProviderBackups // the restore point that the provider will create
	Now             time.Time
	advisor         hostvar.Advisor
}

// ReadRequirement reads the newest backup, and asks the provider for its restore points.
func (t Taker) ReadRequirement(ctx context.Context, target ops.Target, risk ops.Risk) BackupRequirement {
	b := BackupRequirement{database: target.Database, Rule: t.Policy.Rule(risk, target), Now: time.Now()}
	b.advisor = t.Advisor
	if rules := t.Databases[target.Database].Backups; rules != nil {
		b.verifyPolicy = rules.VerifyPolicy
	}
	ctx, cancel := context.WithTimeout(ctx, command.OptionalReadTimeout)
	defer cancel()
	ops.RunParallel(
		func() {
			if b.Rule.RestorePoint == policy.BeforeMigration {
				b.previewRestorePoint(t.Backups.ReadProviderBackups(ctx, target))
			}
		},
		func() {
			b.newestVerified, b.hasStore, b.storeError = t.RequiredBackups.NewestVerified(ctx, target.Database)
		})
	return b
}

// ImpossibleBackup in a plan means that its approvers were told that no copy is possible.
const ImpossibleBackup = "impossible"

// ToPlan returns what dbbot will create.
func (b BackupRequirement) ToPlan() Plan {
	plan := Plan{Backup: b.Rule.Backup, RestorePoint: plannedPointOf(b.restorePoint)}
	if b.lacksCopy() {
		plan.Backup = ImpossibleBackup
	} else if plan.Backup == policy.NoBackup {
		plan.Backup = ""
	}
	return plan
}

// CheckFulfilled returns an error if a backup or a restore point is missing that the policy requires.
func (b BackupRequirement) CheckFulfilled() error {
	name := answer.ShortName(b.database)
	var requirement string
	switch {
	case b.restorePoint.Fault != nil:
		return &ops.Error{
			Message: "dbbot's policy requires a restore point before this change of " + name +
				", and it cannot be created now: " + answer.ErrorText(b.restorePoint.Fault),
			Hint:  "Try again in a moment.",
			Cause: b.restorePoint.Fault,
		}
	case b.Rule.Backup == policy.BeforeMigration && !b.isOnlyForLoss:
		requirement = "dbbot's policy requires a backup before this change of " + name
	case b.Rule.RequireBackup > 0:
		maxAge := ops.Duration(b.Rule.RequireBackup)
		const format = "dbbot's policy requires a verified backup of %s that is at most %s old"
		requirement = fmt.Sprintf(format, name, maxAge)
	default:
		return nil
	}
	takeBackupHint := "Take and verify one: /db backup now " + command.QuoteArg(b.database) + "."
	switch {
	case !b.hasStore && b.storeError == nil:
		return &ops.Error{
			Message: requirement + ", but no backup store is configured.",
			Hint:    b.advisor.Advise(hostvar.Backups, "Set backup: {store: …} of the database in dbbot.yml."),
		}
	case b.Rule.Backup == policy.BeforeMigration && !b.isOnlyForLoss:
		return nil
	case b.storeError != nil:
		return &ops.Error{
			Message: requirement + ", but the backup store could not be read: " + answer.ErrorText(b.storeError),
			Hint:    "Try again in a moment.",
			Cause:   errors.Join(ops.ErrUnavailable, b.storeError),
		}
	case b.newestVerified == nil:
		return &ops.Error{Message: requirement + ", but there is none.", Hint: takeBackupHint}
	case !b.newestVerified.IsVerified():
		return &ops.Error{
			Message: requirement + ", but dbbot has no key to decrypt the backups, " +
				"so it compares only their checksums.",
			Hint: "Set DBBOT_AGE_IDENTITY to the key, then verify a backup: /db backup verify " +
				string(b.newestVerified.ID),
		}
	case b.isRequirementUnmet():
		return &ops.Error{
			Message: requirement + ". " + b.describeLackedRows() + " It does not count for this change.",
			Hint:    "Remove backup: never from the policy's rule. dbbot then takes a complete backup first.",
		}
	case b.Now.Sub(b.newestVerified.Started) > b.Rule.RequireBackup:
		age := answer.FormatElapsed(b.Now, b.newestVerified.Started)
		return &ops.Error{Message: requirement + ", but the latest was taken " + age + " ago.", Hint: takeBackupHint}
	}
	return nil
}

// previewRestorePoint requires a backup instead if the provider, which may be nil, can create none.
func (b *BackupRequirement) previewRestorePoint(provider *backups.ProviderBackups) {
	if provider != nil {
		b.restorePoint = *provider
	}
	if b.restorePoint.Fault == nil && plannedPointOf(b.restorePoint) == nil {
		b.Rule.Backup = policy.BeforeMigration
	}
}

func plannedPointOf(p backups.ProviderBackups) *PlannedPoint {
	if p.Past.NewPointKind == restorepoint.NoPoint {
		return nil
	}
	return &PlannedPoint{Service: p.Past.Service, Kind: p.Past.NewPointKind}
}

// Plan is the backup and the restore point that dbbot creates before a change.
type Plan struct {
	Backup       string        `json:"backup,omitempty"` // policy.BeforeMigration, ImpossibleBackup or empty
	RestorePoint *PlannedPoint `json:"point,omitempty"`
}

// maxBytesForBackupFirst is the size above which a dump delays a release too much, and takes too much space
// for 35 days.
const maxBytesForBackupFirst = 5 << 30

// RequirePointForLoss chooses the copy for a plan that may lose values, unless the policy decides about
// backups. Without a store, or for a large database, a restore point that lasts a week suffices. Otherwise dbbot takes
// a backup, in production even without a store.
func (t Taker) RequirePointForLoss(ctx context.Context, target ops.Target, b *BackupRequirement) {
	if b.Rule.Backup != "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, command.OptionalReadTimeout)
	defer cancel()

	database := t.Databases[target.Database]
	mayAddPoint := b.Rule.RestorePoint == "" && database.Provider != nil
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
	b.Rule.Backup = policy.BeforeMigration
	b.isOnlyForLoss = true
}

func hasLastingPoint(p backups.ProviderBackups) bool {
	return p.Fault == nil && p.Past.KeepsNewPointForWeek()
}

// isTooLargeForBackupFirst is false if the size cannot be read.
func (t Taker) isTooLargeForBackupFirst(ctx context.Context, database string) bool {
	_, size := postgres.QueryFile[struct{ Bytes int64 }](ctx, t.Reader, database, "size")
	return size.Value.Bytes > maxBytesForBackupFirst
}

func (b BackupRequirement) usesLocalFolder() bool { return b.isOnlyForLoss && !b.hasStore }

func (b BackupRequirement) lacksCopy() bool {
	return b.localCopyErr != nil && plannedPointOf(b.restorePoint) == nil
}

// NoteOmittedRows finds the affected tables whose rows the newest backup leaves out. That backup then does not count
// for require_backup. Another one on request would lack the same rows, so dbbot takes a complete one first.
func (b *BackupRequirement) NoteOmittedRows(r review.Result) {
	if b.newestVerified == nil {
		return
	}

	omitted := b.newestVerified.WithoutRows
	b.lackedTables = omitted.Select(r.Rehearsal.SelectAffectedTables(r.TracedSteps, omitted.ListAffectedTables())...)
	if b.isRequirementUnmet() && b.Rule.Backup == "" {
		b.Rule.Backup = policy.BeforeMigration
		b.isOnlyForLoss = true
	}
}

// isRequirementUnmet reports whether require_backup needs rows that the newest backup lacks, and none is taken first.
func (b BackupRequirement) isRequirementUnmet() bool {
	return len(b.lackedTables) > 0 && b.Rule.RequireBackup > 0 && b.Rule.Backup != policy.BeforeMigration
}

// describeLackedRows returns "" if the newest backup has the rows of all tables that the plan affects.
func (b BackupRequirement) describeLackedRows() string {
	if len(b.lackedTables) == 0 {
		return ""
	}
	return "The latest backup leaves out the rows of " + b.lackedTables.String() + "."
}
