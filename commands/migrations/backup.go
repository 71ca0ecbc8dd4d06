package migrations

import (
	"cmp"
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
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// optionalReadTimeout keeps a store, a provider or another database that hangs from using up the deadline of a plan.
const optionalReadTimeout = 30 * time.Second

// readBackupRequirement reads the newest backup, and asks the provider for its restore points.
func (t Tools) readBackupRequirement(ctx context.Context, target ops.Target, risk ops.Risk) backupRequirement {
	b := backupRequirement{database: target.Database, rule: t.Policy.Rule(risk, target), now: time.Now()}
	b.advisor = t.Advisor
	if rules := t.Databases[target.Database].Backups; rules != nil {
		b.verifyPolicy = rules.VerifyPolicy
	}
	ctx, cancel := context.WithTimeout(ctx, optionalReadTimeout)
	defer cancel()
	ops.RunParallel(
		func() {
			if b.rule.RestorePoint == policy.BeforeMigration {
				b.previewRestorePoint(t.Backups.ReadProviderBackups(ctx, target))
			}
		},
		func() {
			b.newestVerified, b.hasStore, b.storeError = t.RequiredBackups.NewestVerified(ctx, target.Database)
		})
	return b
}

// impossibleBackup in a plan means that its approvers were told that no copy is possible.
const impossibleBackup = "impossible"

// plannedBackup returns policy.BeforeMigration if dbbot takes a backup first, or impossibleBackup, or nothing.
func (b backupRequirement) plannedBackup() string {
	if b.lacksCopy() {
		return impossibleBackup
	}
	if b.rule.Backup == policy.NoBackup {
		return ""
	}
	return b.rule.Backup
}

// checkFulfilled returns an error if the policy forbids the migration, because a required backup or restore point is missing.
func (b backupRequirement) checkFulfilled() error {
	name := answer.ShortName(b.database)
	var requirement string
	switch {
	case b.restorePoint.Fault != nil:
		return &ops.Error{
			Message: "dbbot's policy requires a restore point before this change of " + name + ", and it cannot be created now: " +
				answer.ErrorText(b.restorePoint.Fault),
			Hint: "Try again in a moment.", Cause: b.restorePoint.Fault,
		}
	case b.rule.Backup == policy.BeforeMigration && !b.isOnlyForLoss:
		requirement = "dbbot's policy requires a backup before this change of " + name
	case b.rule.RequireBackup > 0:
		maxAge := ops.Duration(b.rule.RequireBackup)
		requirement = fmt.Sprintf("dbbot's policy requires a verified backup of %s that is at most %s old", name, maxAge)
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
	case b.rule.Backup == policy.BeforeMigration && !b.isOnlyForLoss:
		return nil
	case b.storeError != nil:
		return &ops.Error{
			Message: requirement + ", but the backup store could not be read: " + answer.ErrorText(b.storeError),
			Hint:    "Try again in a moment.", Cause: errors.Join(ops.ErrUnavailable, b.storeError),
		}
	case b.newestVerified == nil:
		return &ops.Error{Message: requirement + ", but there is none.", Hint: takeBackupHint}
	case !b.newestVerified.IsVerified():
		return &ops.Error{
			Message: requirement + ", but dbbot has no key to decrypt the backups, so it compares only their checksums.",
			Hint:    "Set DBBOT_AGE_IDENTITY to the key, then verify a backup: /db backup verify " + string(b.newestVerified.ID),
		}
	case b.isRequirementUnmet():
		return &ops.Error{
			Message: requirement + ". " + b.describeLackedRows() + " It does not count for this change.",
			Hint:    "Remove backup: never from the policy's rule. dbbot then takes a complete backup first.",
		}
	case b.now.Sub(b.newestVerified.Started) > b.rule.RequireBackup:
		age := answer.FormatElapsed(b.now, b.newestVerified.Started)
		return &ops.Error{Message: fmt.Sprintf("%s, but the latest was taken %s ago.", requirement, age), Hint: takeBackupHint}
	}
	return nil
}

// previewRestorePoint requires a backup instead if the provider, which may be nil, can create none.
func (b *backupRequirement) previewRestorePoint(provider *backups.ProviderBackups) {
	if provider != nil {
		b.restorePoint = *provider
	}
	if b.restorePoint.Fault == nil && plannedPointOf(b.restorePoint) == nil {
		b.rule.Backup = policy.BeforeMigration
	}
}

func plannedPointOf(p backups.ProviderBackups) *plannedRestorePoint {
	if p.Past.NewPointKind == restorepoint.NoPoint {
		return nil
	}
	return &plannedRestorePoint{Service: p.Past.Service, Kind: p.Past.NewPointKind}
}

// RecoveryPlan is the backup and the restore point that dbbot creates before a change.
type RecoveryPlan struct {
	Backup       string               `json:"backup,omitempty"` // see plannedBackup
	RestorePoint *plannedRestorePoint `json:"point,omitempty"`
}

func (m MigrationPlan) recovery() RecoveryPlan {
	return RecoveryPlan{Backup: m.Backup, RestorePoint: m.RestorePoint}
}

// recoveryPoint is the backup and the restore point from before a migration, with which people can go back.
type recoveryPoint struct {
	taken        backup.Backup // zero without a backup
	restorePoint restorepoint.Point
	past         restorepoint.History // the provider's restore points; Service is empty if there is no restore point
}

// createRecoveryPoint creates the backup and the restore point of the plan. If that fails, the change must not run, and the
// error begins with consequence.
func (t Tools) createRecoveryPoint(
	ctx context.Context, r approval.Request, alias string, p RecoveryPlan, consequence string, progress ops.Progress,
) (created recoveryPoint, err error) {
	if p.Backup == policy.BeforeMigration {
		progress("taking a backup", 0, 0)
		created.taken, err = backups.TakeRequiredBackup(ctx, t.RequiredBackups, alias, r, consequence, progress)
		if err != nil {
			return created, err
		}
		ops.MarkCrashPoint(ctx, "backed up")
	}
	if p.RestorePoint == nil {
		return created, nil
	}
	progress("creating a restore point", 0, 0)
	provider := t.Databases[alias].Provider
	now, err := t.readDatabaseTime(ctx, alias)
	if err == nil {
		name := restorepoint.PointName(int64(r.ID), r.RequestedAt)
		created.restorePoint, err = provider.EnsureCanRestoreNow(ctx, name, now, func(phase string) { progress("restore point: "+phase, 0, 0) })
	}
	if err != nil {
		failure := &ops.Error{
			Message: consequence + ", because the restore point could not be created. " + answer.ErrorText(err),
			Hint:    "Request it again when " + p.RestorePoint.Service + " works.",
		}
		if ctx.Err() != nil { // somebody stopped the change, so this is no failure
			failure.Cause = context.Cause(ctx)
		}
		return created, failure
	}
	created.past, _ = provider.ReadHistory(ctx) // an error only affects which buttons the card has
	created.past.Service = p.RestorePoint.Service
	ops.MarkCrashPoint(ctx, "restore point made")
	return created, nil
}

// readDatabaseTime returns the time of the database server, because a restore to a point in time uses that clock.
func (t Tools) readDatabaseTime(ctx context.Context, database string) (time.Time, error) {
	header, clock := postgres.QueryFile[struct{ Now time.Time }](ctx, t.Reader, database, "clock")
	switch {
	case header.Down != nil:
		return time.Time{}, header.Down
	case clock.Fault != nil:
		return time.Time{}, errors.Join(&ops.Error{Message: "The database did not return its time."}, clock.Fault)
	}
	return clock.Value.Now.UTC(), nil
}

func (r recoveryPoint) backupNotes() []answer.Text {
	if r.taken.ID == "" {
		return nil
	}

	id := backups.LiteralBackupID(r.taken.ID)
	if r.taken.IsTestRestored() {
		return []answer.Text{answer.Textf("Backup taken and verified before: %v", id)}
	}
	return []answer.Text{answer.Textf("Backup taken before: %v%s", id, r.describeMissingTest())}
}

// describeMissingTest returns the words to append to the backup's id if it has had no test restore.
func (r recoveryPoint) describeMissingTest() string {
	switch {
	case r.taken.IsTestRestored():
		return ""
	case r.taken.IsOnlyRead():
		return " (" + backups.OnlyReadText + ")"
	}
	return " (not verified)"
}

// addRecoverySection lets people look at the data from before a change. The card of that copy offers to restore it.
func (r recoveryPoint) addRecoverySection(view answer.View, alias string) answer.View {
	view.Notes = append(view.Notes, r.backupNotes()...)
	section := answer.Section{
		ID: "restore_point", Title: "Restore point", Severity: ops.OK,
		Summary: answer.Textf("the backup %v%s", backups.LiteralBackupID(r.taken.ID), r.describeMissingTest()),
	}
	point := string(r.taken.ID)
	switch {
	case r.past.Service != "":
		point = cmp.Or(r.restorePoint.Name, answer.FormatExactTime(r.restorePoint.At))
		section.Summary = append(backups.DescribePoint(r.restorePoint), answer.Span{Text: ", at " + r.past.Service})
		if !r.restorePoint.ExpiresAt.IsZero() {
			section.Lines = []answer.Text{answer.Textf("It is kept until %v.", answer.MomentSpan(r.restorePoint.ExpiresAt))}
		}
	case r.taken.ID == "":
		return view
	}
	if r.past.NoCopyReason == "" {
		look := command.RewindLookInfo.Call(point, alias)
		section.Buttons = append(section.Buttons, answer.Button{Name: command.ViewPastDataButtonName, Call: look})
	} else if r.past.NoRestoreReason == "" {
		restore := formatCommand(command.RewindLiveInfo.Call(point, alias))
		section.Lines = append(section.Lines, answer.Textf("To go back to it: %v", restore))
	}
	view.AddSection(section)
	if view.Short != nil {
		lines := append([]answer.Text{answer.Figure("Restore point:", section.Summary)}, section.Lines...)
		view.Short.AddParagraph(ops.NoSeverity, lines...).Buttons = section.Buttons
	}
	return view
}

// findRecoveryPoint finds the backup and the restore point of an orphaned migration by their names.
func (t Tools) findRecoveryPoint(ctx context.Context, r approval.Request, alias string, p RecoveryPlan) (found recoveryPoint) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), outcomeReadTimeout)
	defer cancel()
	if p.Backup == policy.BeforeMigration {
		k, _ := t.Backups.ReadDatabaseBackups(ctx, ops.Target{Database: alias})
		if b := k.FindByRequest(r); b != nil {
			found.taken = *b
		}
	}
	provider := t.Databases[alias].Provider
	if p.RestorePoint == nil || provider == nil {
		return found
	}
	past, err := provider.ReadHistory(ctx)
	point, exists := past.FindPoint(restorepoint.PointName(int64(r.ID), r.RequestedAt))
	if !exists && past.CanRestoreMoment(r.StartedAt) { // the start time comes from the clock of dbbot's own database, before anything ran
		point, exists = restorepoint.Point{At: r.StartedAt.UTC()}, true
	}
	if err == nil && exists {
		found.restorePoint, found.past = point, past
	}
	return found
}

// outcomeReadTimeout limits reading the state after a run. The run itself may have used up its own time, or may have been cancelled.
const outcomeReadTimeout = 10 * time.Second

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

// AwaitTablesFirst waits before the backup or restore point of the plan, if it has one, and adds the wait to the run.
// The view belongs to the error.
func (r RecoveryPlan) AwaitTablesFirst(
	ctx context.Context, waiter TableWaiter, run *runner.Run,
) (answer.View, error) {
	if r == (RecoveryPlan{}) {
		return answer.View{}, nil
	}

	report, err := waiter.AwaitTables(ctx, *run)
	run.EarlierWait = report.Wait
	return BuildBlockedView(run.Database, report), err
}
