package backups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/dump"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// TakeBackupCommand takes a backup and verifies it, and then deletes the backups that the retention rules no longer keep.
func TakeBackupCommand(t Tools) command.Command {
	return command.ChangeCommand(command.Change[ops.Target, BackupPlan]{
		CommandInfo: command.BackupNowInfo,
		Parse: func(v command.Values) (ops.Target, ops.Target, error) {
			target := v.Databases()[0]
			return target, target, nil
		},
		Plan: t.planBackup, Run: t.runBackup, InspectOrphaned: t.cleanUpAndInspectOrphanedBackup,
	})
}

// BackupPlan is what people approve. The size and the expected duration change while people read, so they are only in the view.
type BackupPlan struct {
	Alias         string                `json:"alias"` // the database's name in the configuration
	SystemID      string                `json:"system"`
	Database      string                `json:"database"`
	ServerVersion string                `json:"version"` // of the server
	DumpProgram   string                `json:"client"`
	Location      string                `json:"location"`
	Recipients    []string              `json:"recipients"`
	DumpSessions  int                   `json:"parallel"`
	VerifyPolicy  string                `json:"verify"`
	Retention     backup.RetentionRules `json:"keep"`
	WithoutRows   []string              `json:"without_rows,omitempty"`
}

func (t Tools) planBackup(ctx context.Context, target ops.Target) (planned command.PlannedChange[BackupPlan], err error) {
	if t.Databases[target.Database].Backups == nil { // it would displace one of the local copies
		return planned, t.NoBackupStoreError(target)
	}
	k, err := t.ReadDatabaseBackups(ctx, target)
	if err != nil {
		return planned, explainStoreTimeout(err)
	}
	preview, err := t.BackupTaker.Preflight(ctx, target.Database)
	if err != nil {
		return planned, err
	}
	planned.Plan = BackupPlan{
		Alias:         target.Database,
		SystemID:      preview.Server.SystemID,
		Database:      preview.Server.DatabaseName,
		ServerVersion: preview.Server.Version,
		DumpProgram:   preview.DumpProgram,
		Location:      k.Rules.StoreLocation,
		Recipients:    k.Rules.Recipients,
		DumpSessions:  k.Rules.DumpSessions,
		VerifyPolicy:  k.Rules.VerifyPolicy,
		Retention:     k.Rules.Retention,
		WithoutRows:   k.Rules.WithoutRows,
	}
	planned.View = k.backupPlanView(preview)
	planned.DatabaseIdentity = approval.IdentifyDatabase(preview.Server.SystemID, preview.NeonTimeline, preview.Server.DatabaseName)
	return planned, nil
}

// backupPlanView shows what will be backed up, where the backup goes, and which old backups will be deleted.
func (d DatabaseBackups) backupPlanView(preview dump.Preview) answer.View {
	size := answer.FormatBytes(preview.TableBytes) + " in " + ops.FormatCount(preview.TableCount, "table")
	size += preview.WithoutRows.FormatSuffix()
	view := answer.View{Title: "Back up " + answer.ShortName(d.Target.Database), Lead: answer.PlainText(size + ". " + d.describeNewestDurationAndSize())}
	add := func(id, title string, severity ops.Severity, summary answer.Text) {
		view.AddSection(answer.Section{ID: id, Title: title, Severity: severity, Summary: summary})
	}
	method := backup.ChooseVerifyMethod(d.Rules.VerifyPolicy, d.Backups, d.CanDecrypt(d.Rules.Recipients), d.ReadAt)
	server := preview.Server
	add("source", "From", ops.NoSeverity, answer.Textf("%s on PostgreSQL %s, with %s",
		answer.ShortName(server.DatabaseName), answer.ShortName(server.Version), answer.ShortName(preview.DumpProgram)))
	add("store", "To", ops.NoSeverity, answer.Textf("%s, %s", d.Rules.StoreLocation, describeEncryption(d.Rules.Recipients)))
	add("verification", "Verification", ops.NoSeverity, answer.PlainText(map[backup.VerifyMethod]string{
		backup.VerifyByRestoring: "restored into a scratch database and compared",
		backup.VerifyByReading:   "read completely, but not restored (verify: " + d.Rules.VerifyPolicy + ")",
		backup.VerifyByChecksum:  "checksum only, because dbbot has no key to decrypt it",
	}[method]))
	health := d.JudgeHealth()
	add("newest_verified", "Until now", health.State.Severity(), d.describeLatestAndAge(health))
	view.Notes = ops.Map(preview.Notes, answer.PlainText)

	view = view.WithShortTitle(view.Title)
	addPlannedVerification(view.Short, method)
	view.Short.AddProblem(ops.Warning, answer.PrintableLines(preview.WithoutRowsWarnings)...)
	if deleted := d.deletedByNextBackup(method, ""); len(deleted) > 0 {
		add("deleted_afterwards", "Deleted afterwards", ops.NoSeverity, answer.LiteralNames(deleted))
		const text = "Then it deletes %s, unless it detects a loss of data."
		view.Short.AddParagraph(ops.NoSeverity, answer.Textf(text, d.describeDeletedBackups(deleted)))
	}
	return view
}

func (d DatabaseBackups) CanDecrypt(recipients []string) bool {
	return len(recipients) == 0 || d.Rules.HasKey
}

func (d DatabaseBackups) describeNewestDurationAndSize() string {
	n := d.Newest()
	if n == nil {
		return "The first backup will show how long it takes."
	}
	return fmt.Sprintf("The last backup took %s and has %s.", backupDuration(n.Manifest), answer.FormatBytes(n.StoredBytes()))
}

// deletedByNextBackup returns the ids of the backups that the retention rules will delete after the next successful backup. requester is
// the requester of that backup, because the rules treat scheduled backups differently.
func (d DatabaseBackups) deletedByNextBackup(method backup.VerifyMethod, requester string) []string {
	next := backup.Backup{StoredAt: d.ReadAt, LastVerification: &backup.Verification{At: d.ReadAt, Method: method}}
	next.Started, next.Finished = d.ReadAt, d.ReadAt
	if newest := d.Newest(); newest != nil {
		// The rules keep more backups if the newest one looks unusual, so give the next one the same size and duration.
		next.Manifest = newest.Manifest
		next.Started, next.Finished = d.ReadAt, d.ReadAt.Add(newest.Finished.Sub(newest.Started))
	}
	next.ID, next.By = "next", requester
	var deleted []string
	for _, decision := range d.Rules.Retention.DecideRetention(append([]backup.Backup{next}, d.Backups...), d.ReadAt, d.Rules.TimeZone) {
		if !decision.Stays {
			deleted = append(deleted, string(decision.ID))
		}
	}
	slices.Sort(deleted)
	return deleted
}

// describeDeletedBackups gives the age of the newest one, because that decides what people may miss.
func (d DatabaseBackups) describeDeletedBackups(ids []string) string {
	var newest time.Time
	for _, b := range d.Backups {
		if slices.Contains(ids, string(b.ID)) && b.Started.After(newest) {
			newest = b.Started
		}
	}

	age := answer.FormatElapsed(d.ReadAt, newest)
	if len(ids) == 1 {
		return "the backup that is " + age + " old"
	}
	return ops.FormatCount(len(ids), "backup") + " that are at least " + age + " old"
}

func (t Tools) runBackup(ctx context.Context, r approval.Request, p BackupPlan, progress ops.Progress) (answer.View, error) {
	view, err := t.attemptBackup(ctx, r, p, progress)
	if errors.Is(err, ops.ErrUnavailable) {
		view = WithRetry(view, r)
	}
	return view, err
}

// attemptBackup deletes old backups only after it has verified the new one.
func (t Tools) attemptBackup(ctx context.Context, r approval.Request, p BackupPlan, progress ops.Progress) (answer.View, error) {
	progress = command.WithRemainingTime(progress)
	origin := service.OriginOf(r)
	origin.ApprovedDatabase = &approval.DatabaseIdentity{System: p.SystemID, Database: p.Database}

	taken, err := t.BackupTaker.TakeAndVerify(ctx, p.Alias, origin, progress)
	if taken.ID == "" {
		return t.tryReadBackups(ctx, p.Alias).notTakenView("There is no new backup."), err
	}
	if errors.Is(err, service.ErrOtherDatabase) {
		view := answer.View{
			Title: "Backup taken from another database", Severity: ops.Warning,
			Lead: describeTakenBackup(taken, " is taken and kept"),
		}
		return view.WithShortTitle("The backup is from another database than approved"), &ops.Error{
			Message: answer.ShortName(p.Alias) + " was another server or database when this was approved.", Hint: "Request it again.",
		}
	}
	view := answer.View{Title: "Backup taken", Lead: describeTakenBackup(taken, " is taken")}
	summary := answer.Textf("in %s, %s", backupDuration(taken.Manifest), describeEncryption(taken.Recipients))
	view.AddSection(answer.Section{ID: "taken", Title: "Taken", Severity: ops.OK, Summary: summary})
	view.Notes = answer.PrintableLines(taken.WithoutRowsWarnings)
	if err := t.addVerificationResult(ctx, taken, err, &view); err != nil {
		return view, err
	}
	progress("deleting expired backups", 0, 0)
	t.pruneBackups(ctx, p.Alias, &view)
	view.Severity = ops.OK
	return view, nil
}

// tryReadBackups returns no backups if the store does not answer. The failure of a backup must be reported in any case.
func (t Tools) tryReadBackups(ctx context.Context, database string) DatabaseBackups {
	return t.ReadBackupState(ctx, ops.Target{Database: database}).DatabaseBackups
}

// describeTakenBackup puts words between the id and the contents of a backup. They must not call a backup verified that was only
// taken.
func describeTakenBackup(b backup.Backup, words string) answer.Text {
	size := answer.FormatBytes(b.StoredBytes())
	return answer.Textf("%v%s: %s, %s.", LiteralBackupID(b.ID), words, size, describeInventory(b.Manifest))
}

// addVerificationResult adds the result of the verification to the view. verifyErr says why there is none. It returns an error if
// the backup is bad, and names another good one.
func (t Tools) addVerificationResult(ctx context.Context, taken backup.Backup, verifyErr error, view *answer.View) error {
	if taken.LastVerification == nil {
		view.Short = t.tryReadBackups(context.WithoutCancel(ctx), taken.Database).takenBackupShort(taken)
		view.Title, view.Severity = "Backup taken but not verified", ops.Warning
		view.Lead = append(view.Lead, answer.Span{Text: " It is not verified. dbbot keeps it."})
		view.Parts = append(view.Parts, notVerifiedPart(taken.ID))
		return verifyErr
	}

	k, err := t.ReadDatabaseBackups(ctx, ops.Target{Database: taken.Database})
	view.Short = k.takenBackupShort(taken)
	if err != nil {
		return err
	}

	verification := *taken.LastVerification
	section, fault := k.describeVerificationResult(taken.ID, verification)
	view.Title, view.Severity = "Backup taken and verified", section.Severity
	if verification.Method == backup.VerifyByChecksum {
		view.Title = "Backup taken, checksum OK"
	}
	if taken.IsOnlyRead() {
		view.Title = "Backup taken and " + OnlyReadText
	}
	view.AddSection(section)
	if fault != nil {
		view.Title = "Backup failed verification"
		view.Lead = append(view.Lead, answer.Span{Text: " " + k.DescribeOtherVerified(taken.ID)})
		return fault
	}
	view.Lead = describeTakenBackup(taken, " is taken and "+verifyLevelText[verification.Method])
	return nil
}

func notVerifiedPart(id backup.ID) answer.Part {
	verify := command.BackupVerifyInfo.Call(string(id))
	return answer.Part{Section: &answer.Section{
		ID: "not_verified", Title: "Not verified", Severity: ops.Warning,
		Summary: answer.Textf("Verify it with %v", answer.LiteralSpan("/db "+command.FormatCall(verify))),
		Buttons: []answer.Button{{Name: "Verify", Call: verify}},
	}}
}

func (d DatabaseBackups) describeVerificationResult(
	id backup.ID, v backup.Verification,
) (_ answer.Section, badBackupErr error) {
	section := answer.Section{
		ID: "verification", Title: "Verification", Severity: ops.OK,
		Summary: answer.Textf("%s, in %s", verifyLevelText[v.Method], ops.Duration(v.Took)),
		Lines:   answer.PrintableLines(v.Notes),
	}
	if v.Method == backup.VerifyByChecksum {
		section.Severity = ops.Warning
		section.Lines = append(section.Lines, answer.PlainText(missingKeyText))
	}
	if incomplete := backup.SummarizeIncompleteObjects(v.IncompleteObjects); incomplete != "" {
		section.Severity, section.Summary = ops.Warning, append(section.Summary, answer.Span{Text: ", " + incomplete})
	}
	if len(v.Problems) == 0 {
		return section, nil
	}
	section.Severity, section.Lines = ops.Critical, answer.PrintableLines(v.Problems)
	section.Summary = answer.Textf("%s found", ops.FormatCount(len(v.Problems), "problem"))
	return section, &ops.Error{
		Message: fmt.Sprintf("Backup %s failed verification: %s", id, SummarizeFaults(v.Problems)),
		Hint:    d.DescribeOtherVerified(id),
	}
}

// pruneBackups deletes old backups and lists them in the view. An error here is only a warning, because the new backup is good.
func (t Tools) pruneBackups(ctx context.Context, database string, view *answer.View) {
	var deleted []backup.ID
	var notDeleted []string
	needed, err := t.listBackupsNeededByRequests(ctx, database)
	if err == nil {
		deleted, notDeleted, err = t.BackupTaker.Prune(ctx, database, slices.Collect(maps.Keys(needed)))
	}
	if len(deleted) > 0 {
		ids := ops.Map(deleted, func(id backup.ID) string { return string(id) })
		view.AddSection(answer.Section{ID: "deleted", Title: "Deleted", Summary: answer.TruncatedLiteralNames(ids, len(ids))})
		view.Short.Notes = append(view.Short.Notes, answer.Textf("Deleted as expired: %v", answer.LiteralNames(ids)))
	}
	if err != nil {
		notDeleted = append(notDeleted, answer.ErrorText(err))
	}
	if problems := answer.JoinNonEmpty(" ", notDeleted...); problems != "" {
		view.AddSection(answer.Section{
			ID: "not_deleted", Title: "Not deleted", Severity: ops.Warning, Summary: answer.PlainText(problems),
		})
		view.Short.AddProblem(ops.Warning, answer.PlainText("Some expired backups were not deleted. "+problems))
	}
}

// cleanUpAndInspectOrphanedBackup looks for a manifest with the request's number. A backup's manifest is written last, so the backup is
// complete if there is one.
func (t Tools) cleanUpAndInspectOrphanedBackup(ctx context.Context, r approval.Request, p BackupPlan) (command.ChangeOutcome, answer.View, error) {
	notes := t.cleanUpOrphanedBackupJob(ctx, p.Alias, r)
	k, err := t.ReadDatabaseBackups(ctx, ops.Target{Database: p.Alias})
	taken := k.FindByRequest(r)
	if taken == nil || err != nil {
		return command.ChangeNotDone, WithRetry(k.notTakenView("The store has no files of it."), r).WithNotes(notes...), err
	}
	view := answer.View{
		Title: "The backup exists", Severity: VerificationSeverity(*taken), Short: k.takenBackupShort(*taken),
		Lead: answer.Text{LiteralBackupID(taken.ID), {Text: " was taken"}},
	}
	switch {
	case taken.PassedVerification():
		view.Lead = append(view.Lead, answer.Span{Text: " and " + verifyLevelText[taken.LastVerification.Method] + "."})
	case taken.FailedVerification():
		view.Lead = append(view.Lead, answer.Span{
			Text: ", but failed verification: " + SummarizeFaults(taken.LastVerification.Problems),
		})
	default:
		view.Lead = append(view.Lead, answer.Span{Text: ", but not verified, because dbbot stopped."})
		view.Parts = append(view.Parts, notVerifiedPart(taken.ID))
	}
	return command.ChangeDone, view.WithNotes(notes...), nil
}

// cleanUpOrphanedBackupJob removes what a dead process left behind, and lists it. If that fails now, the next backup or verification removes
// it. The outcome of the request is known in any case.
func (t Tools) cleanUpOrphanedBackupJob(ctx context.Context, database string, r approval.Request) []answer.Text {
	removed, err := t.BackupTaker.CleanUpOrphanedJob(ctx, database, service.OriginOf(r))

	problem := ""
	if err != nil {
		problem = "dbbot could not check for other leftovers. " + answer.ErrorText(err)
	}

	return append(LeftoverNotes(removed), answer.NonEmptyLines(problem)...)
}

func LeftoverNotes(removed []string) []answer.Text {
	return ops.Map(removed, func(leftover string) answer.Text {
		return answer.PlainText("Removed: " + ops.Printable(leftover, answer.MaxSpanRunes))
	})
}
