package recovery

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

var (
	backupTopic       = ops.Topic{ID: "backup", Title: "Backup"}
	restorePointTopic = ops.Topic{ID: "restore_point", Title: "Restore point"}
)

// Loss is what a change may destroy, with what dbbot keeps before it.
type Loss struct {
	Requirement  BackupRequirement
	Review       review.Result
	Files        []string // whose data no down migration brings back
	MayOverwrite bool     // also without a warning
	HasUndo      bool     // with all values
}

// Describe says what dbbot keeps before the run, and how lost data could come back.
func (l Loss) Describe() proposal.WayBack {
	if l.Requirement.localCopyErr != nil {
		return proposal.WayBack{Notes: []proposal.Note{l.describeMissingCopy()}, Details: l.describeBackups()}
	}

	topic := backupTopic
	if plannedPointOf(l.Requirement.restorePoint) != nil {
		topic = restorePointTopic
	}
	level, sentence := l.describeCopy()
	notes := proposal.NewNotes(topic, level, answer.NonEmptyLines(sentence)...)
	return proposal.WayBack{Notes: notes, Details: l.describeBackups()}
}

// nameBackupAsWayBack begins a sentence about values that the files destroy.
func (l Loss) nameBackupAsWayBack() string {
	if l.HasUndo {
		return "After a week, only a backup can undo"
	}
	return "Only a backup can undo"
}

// describeCopy says how lost data could come back. Without a loss, it only announces what dbbot does before the run.
func (l Loss) describeCopy() (_ ops.Severity, sentences string) {
	b := l.Requirement
	onlyBackup := l.nameBackupAsWayBack() + " this"
	hasPoint := plannedPointOf(b.restorePoint) != nil
	switch {
	case b.Rule.Backup == policy.BeforeMigration:
		copies := b.announceBackup()
		if hasPoint {
			copies += " It also creates a restore point at " + b.restorePoint.Past.Service + "."
		}
		return ops.NoSeverity, l.describeOverwrites() + copies + l.describeRecoveryGap()
	case hasPoint:
		point := "dbbot first creates a restore point at " + b.restorePoint.Past.Service + "."
		return ops.NoSeverity, l.describeOverwrites() + point + l.describeRecoveryGap()
	case !l.Review.Harms.NeedsBackup() && l.MayOverwrite && !l.HasUndo: // the change may be intended
		return ops.NoSeverity, l.describePossibleOverwrites() + ", and dbbot takes no backup first."
	case !l.Review.Harms.NeedsBackup():
		return ops.NoSeverity, ""
	case b.storeError != nil:
		return ops.Unknown, onlyBackup + ", and dbbot could not read the backup store."
	case !b.hasStore:
		return ops.Warning, onlyBackup + ", and dbbot takes none of this database."
	case b.newestVerified == nil:
		return ops.Critical, onlyBackup + ", and there is no verified backup."
	case len(b.lackedTables) > 0:
		return ops.Critical, onlyBackup + ". " + b.describeLackedRows()
	}

	age := answer.FormatElapsed(b.Now, b.newestVerified.Started)
	latest := "The latest verified one is " + age + " old."
	switch {
	case !b.newestVerified.IsVerified():
		return ops.Warning, onlyBackup + ". The latest is " + age + " old, and dbbot could only compare its checksum."
	case b.newestVerified.IsOnlyRead():
		latest = "The latest is " + age + " old, and was " + backups.OnlyReadText + "."
	}
	return ops.NoSeverity, onlyBackup + ". " + latest + l.describeRecoveryGap()
}

// describeMissingCopy requires localCopyErr. A promised Undo lasts a week, like a restore point, so it has no colour.
func (l Loss) describeMissingCopy() proposal.Note {
	b := l.Requirement
	level := ops.Critical
	consequence := "No copy is possible, so values that this changes or removes may be lost for good."
	switch past := b.restorePoint.Past; {
	case l.HasUndo:
		level = ops.NoSeverity
		consequence = "No backup is possible, so the old values are kept only for the week of the Undo."
	case !b.lacksCopy():
		level = ops.Warning
		consequence = "The only copy is a restore point at " + past.Service + ", which may last only " +
			ops.Duration(past.LatestMoment.Sub(past.EarliestMoment)).String() + "."
	}

	reason := "No backup store is configured. " + ops.ErrorMessageWithHint(b.localCopyErr, "See dbbot's log.")
	advice := b.advisor.Advise(hostvar.Backups, "To get a backup first, set backup: {store: …} in dbbot.yml.")
	return proposal.Note{
		Topic:    backupTopic,
		Level:    level,
		Sentence: answer.PlainText(consequence),
		Advice:   answer.NonEmptyLines(reason + " " + advice),
	}
}

// describeBackups returns the details about the restore point, the newest backup and additional approvals.
func (l Loss) describeBackups() (details []proposal.Note) {
	losing := l.Files
	if plannedPointOf(l.Requirement.restorePoint) != nil {
		details = l.describeRestorePoint(losing)
		losing = nil // the restore point undoes them
	}
	if l.Requirement.localCopyErr == nil {
		level, lines := l.Requirement.describeNewest(losing, l.nameBackupAsWayBack())
		details = append(details, proposal.NewDetails(backupTopic, level, lines...)...)
	}

	if usual := l.Requirement.Rule.Approve; l.Review.Harms.NeedsMoreApprovals() && usual.ForSeverity(true) != usual {
		const format = "dbbot found severe problems, so %d must approve, not %d"
		summary := answer.Textf(format, usual.ForSeverity(true).Count, usual.Count)
		topic := ops.Topic{ID: "more_approvals", Title: "More approvals"}
		details = append(details, proposal.NewDetails(topic, ops.Critical, summary)...)
	}
	return details
}

// describeRestorePoint is about the one that the provider will create before the migration.
func (l Loss) describeRestorePoint(irreversible []string) []proposal.Note {
	past := l.Requirement.restorePoint.Past
	kind := "a snapshot of "
	if past.NewPointKind == restorepoint.TimePoint {
		kind = "a point in time of "
	}

	lines := answer.NonEmptyLines(
		kind+past.Scope+" at "+past.Service+", created first",
		"If that fails, nothing is run. Afterwards you can view or restore the earlier data.")
	if len(irreversible) > 0 && !l.HasUndo && l.Requirement.Rule.Backup != policy.BeforeMigration {
		lines = append(lines, answer.PlainText("Only this can undo "+answer.JoinNames(irreversible)+"."))
	}
	return proposal.NewDetails(restorePointTopic, ops.OK, lines...)
}

// describeOverwrites returns the sentence before the announcement of a backup, if no warning gives its reason.
func (l Loss) describeOverwrites() string {
	if !l.MayOverwrite || l.Review.Harms.NeedsBackup() {
		return ""
	}
	return l.describePossibleOverwrites() + ". "
}

// describePossibleOverwrites returns a sentence without its end.
func (l Loss) describePossibleOverwrites() string {
	var columns []string
	for _, work := range slices.Concat(l.Review.WorkByStep...) {
		if work.MayOverwrite || work.MayFillNulls {
			columns = append(columns, work.OverwrittenColumns...)
		}
	}
	if len(columns) == 0 {
		return "This may change or remove values"
	}

	return "This may change or remove values, such as those of " + answer.JoinNames(ops.SortedUnique(columns))
}

// announceBackup promises no test restore, because only the run shows whether a server has room for one. It says so if
// the settings or the last backup speak against one.
func (b BackupRequirement) announceBackup() string {
	last := b.newestVerified
	switch {
	case b.usesLocalFolder() && len(b.displacedCopies) > 0:
		newest := b.displacedCopies[len(b.displacedCopies)-1]
		return "dbbot first takes a backup on its own disk. For room, it deletes " +
			ops.FormatCount(len(b.displacedCopies), "old backup") + " there, up to " + string(newest) + "."
	case b.usesLocalFolder():
		return "dbbot first takes a backup on its own disk."
	case last != nil && !last.IsVerified():
		return "dbbot first takes a backup, of which it can probably compare only the checksum."
	case b.verifyPolicy == "never":
		return "dbbot first takes a backup, which will be " + backups.OnlyReadText + "."
	case last != nil && (last.IsOnlyRead() || b.verifyPolicy == "daily" || b.verifyPolicy == "weekly"):
		return "dbbot first takes a backup, which will probably be " + backups.OnlyReadText + "."
	}
	if len(b.lackedTables) > 0 {
		return b.describeLackedRows() + " So dbbot first takes a complete backup."
	}
	return "dbbot first takes a backup."
}

// describeRecoveryGap returns a sentence to append if the plan destroys data. The application can write until it runs.
func (l Loss) describeRecoveryGap() string {
	if l.HasUndo || (!l.Review.Harms.NeedsBackup() && !l.MayOverwrite) {
		return ""
	}
	return " Affected values written after it are lost."
}

// describeNewest describes the newest backup. irreversible are the migrations that only a backup can undo. There are no
// lines if there is neither a backup store nor such a migration.
func (b BackupRequirement) describeNewest(irreversible []string, onlyBackup string) (ops.Severity, []answer.Text) {
	var level ops.Severity
	var summary answer.Text
	switch {
	case b.storeError != nil:
		level = ops.Unknown
		summary = answer.PlainText("the backup store could not be read: " + answer.ErrorText(b.storeError))
	case b.usesLocalFolder():
		summary = answer.PlainText("No backup store is configured, so the backup stays for 35 days if there is room.")
	case !b.hasStore && len(irreversible) == 0:
		return level, nil
	case !b.hasStore:
		summary = answer.PlainText("none: no backup store is configured")
		level = ops.Warning
	default:
		summary, level = backups.DescribeNewestVerified(b.newestVerified, b.Rule.RequireBackup, b.Now)
	}
	lines := []answer.Text{summary}
	if b.Rule.Backup == policy.BeforeMigration {
		if b.newestVerified == nil && b.storeError == nil {
			level = ops.NoSeverity
		}
		lines = append(lines, answer.PlainText("If the backup before the run fails, nothing is run."))
	}
	if len(irreversible) == 0 {
		isRequired := (b.Rule.Backup == policy.BeforeMigration && !b.isOnlyForLoss) || b.Rule.RequireBackup > 0
		if !isRequired && level > ops.OK { // the state of the backups is no risk of this plan
			level = ops.NoSeverity
		}
		return level, lines
	}
	onlyBackupUndoes := onlyBackup + " " + answer.JoinNames(irreversible) + ": "
	switch {
	case b.Rule.Backup == policy.BeforeMigration:
		lines = append(lines, answer.PlainText(onlyBackupUndoes+"the one that dbbot takes first."))
	case len(b.lackedTables) > 0:
		level = ops.Critical
		names := answer.JoinNames(irreversible)
		lines = append(lines, answer.Textf("%s %s. %s", onlyBackup, names, b.describeLackedRows()))
	case b.newestVerified != nil:
		id := command.QuoteArg(string(b.newestVerified.ID))
		restore := answer.LiteralSpan("/db restore " + id + " over " + command.QuoteArg(b.database))
		const format = "%s%v. All changes since the backup are lost."
		lines = append(lines, answer.Textf(format, onlyBackupUndoes, restore))
	case b.hasStore && b.storeError == nil:
		backupNow := answer.LiteralSpan("/db backup now " + command.QuoteArg(b.database))
		lines = append(lines, answer.Textf("%stake one with %v.", onlyBackupUndoes, backupNow))
	}
	return level, lines
}
