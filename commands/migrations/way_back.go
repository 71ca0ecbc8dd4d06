package migrations

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

var (
	backupTopic       = ops.Topic{ID: "backup", Title: "Backup"}
	restorePointTopic = ops.Topic{ID: "restore_point", Title: "Restore point"}
)

// describeWayBack says what dbbot keeps before the run, and whether the files can be undone.
func (m migrationPreview) describeWayBack() proposal.WayBack {
	way := proposal.WayBack{Details: m.describeBackups()}
	if m.backup.localCopyErr != nil {
		way.Notes = []proposal.Note{m.describeMissingCopy()}
	} else {
		level, sentence := m.describeCopy()
		topic := backupTopic
		if plannedPointOf(m.backup.restorePoint) != nil {
			topic = restorePointTopic
		}
		way.Notes = proposal.NewNotes(topic, level, answer.NonEmptyLines(sentence)...)
	}

	undo := proposal.NewNotes(proposal.UndoTopic, ops.NoSeverity, answer.NonEmptyLines(m.describeUndo())...)
	way.Notes = append(way.Notes, undo...)
	if m.hasProvedReverse() {
		var details []answer.Text
		way.Reverse, details = m.formatReverse()
		way.Details = append(way.Details, proposal.NewDetails(proposal.UndoTopic, ops.NoSeverity, details...)...)
	}
	return way
}

// describeCopy says how lost data could come back. Without a loss, it only announces what dbbot does before the run.
func (m migrationPreview) describeCopy() (_ ops.Severity, sentences string) {
	b := m.backup
	onlyBackup := m.nameBackupAsWayBack() + " this"
	hasPoint := plannedPointOf(b.restorePoint) != nil
	switch {
	case b.rule.Backup == policy.BeforeMigration:
		copies := b.announceBackup()
		if hasPoint {
			copies += " It also creates a restore point at " + b.restorePoint.Past.Service + "."
		}
		return ops.NoSeverity, m.describeOverwrites() + copies + m.describeRecoveryGap()
	case hasPoint:
		point := "dbbot first creates a restore point at " + b.restorePoint.Past.Service + "."
		return ops.NoSeverity, m.describeOverwrites() + point + m.describeRecoveryGap()
	case !m.Harms.NeedsBackup() && m.mayOverwrite && !m.hasProvedReverse(): // the change may be intended
		return ops.NoSeverity, m.describePossibleOverwrites() + ", and dbbot takes no backup first."
	case !m.Harms.NeedsBackup():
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

	age := answer.FormatElapsed(b.now, b.newestVerified.Started)
	latest := "The latest verified one is " + age + " old."
	switch {
	case !b.newestVerified.IsVerified():
		return ops.Warning, onlyBackup + ". The latest is " + age + " old, and dbbot could only compare its checksum."
	case b.newestVerified.IsOnlyRead():
		latest = "The latest is " + age + " old, and was " + backups.OnlyReadText + "."
	}
	return ops.NoSeverity, onlyBackup + ". " + latest + m.describeRecoveryGap()
}

// describeMissingCopy requires localCopyErr. A promised Undo lasts a week, like a restore point, so it has no colour.
func (m migrationPreview) describeMissingCopy() proposal.Note {
	b := m.backup
	level := ops.Critical
	consequence := "No copy is possible, so values that this changes or removes may be lost for good."
	switch past := b.restorePoint.Past; {
	case m.hasProvedReverse():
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
func (m migrationPreview) describeBackups() (details []proposal.Note) {
	losing := m.listStepsThatLoseData()
	if plannedPointOf(m.backup.restorePoint) != nil {
		details = m.describeRestorePoint(losing)
		losing = nil // the restore point undoes them
	}
	if m.backup.localCopyErr == nil {
		level, lines := m.backup.describeNewest(losing, m.nameBackupAsWayBack())
		details = append(details, proposal.NewDetails(backupTopic, level, lines...)...)
	}

	if usual := m.backup.rule.Approve; m.Harms.NeedsMoreApprovals() && usual.ForSeverity(true) != usual {
		const format = "dbbot found severe problems, so %d must approve, not %d"
		summary := answer.Textf(format, usual.ForSeverity(true).Count, usual.Count)
		topic := ops.Topic{ID: "more_approvals", Title: "More approvals"}
		details = append(details, proposal.NewDetails(topic, ops.Critical, summary)...)
	}
	return details
}

// describeRestorePoint is about the one that the provider will create before the migration.
func (m migrationPreview) describeRestorePoint(irreversible []string) []proposal.Note {
	past := m.backup.restorePoint.Past
	kind := "a snapshot of "
	if past.NewPointKind == restorepoint.TimePoint {
		kind = "a point in time of "
	}

	lines := answer.NonEmptyLines(
		kind+past.Scope+" at "+past.Service+", created first",
		"If that fails, nothing is run. Afterwards you can view or restore the earlier data.")
	if len(irreversible) > 0 && !m.hasProvedReverse() && m.backup.rule.Backup != policy.BeforeMigration {
		lines = append(lines, answer.PlainText("Only this can undo "+answer.JoinNames(irreversible)+"."))
	}
	return proposal.NewDetails(restorePointTopic, ops.OK, lines...)
}

// listStepsThatLoseData returns the migrations whose data no down migration brings back. A file that dbbot could not
// analyse may lose data, so it counts unless it has a down migration.
func (m migrationPreview) listStepsThatLoseData() []string {
	losesData := func(s apply.PreparedStep) bool {
		return (s.Script.ParseError != "" && lacksDownFile(s)) || m.Harms.OfFile(getName(s)).NeedsBackup()
	}
	return ops.Map(ops.Filter(m.steps, losesData), getName)
}

func lacksDownFile(s apply.PreparedStep) bool {
	return !s.Step.Down && !s.Step.Migration.IsReversible()
}

// needsBackup reports whether the files may destroy values, with or without a warning about that.
func (m migrationPreview) needsBackup() bool { return m.Harms.NeedsBackup() || m.mayOverwrite }

// describeOverwrites returns the sentence before the announcement of a backup, if no warning gives its reason.
func (m migrationPreview) describeOverwrites() string {
	if !m.mayOverwrite || m.Harms.NeedsBackup() {
		return ""
	}
	return m.describePossibleOverwrites() + ". "
}

// describePossibleOverwrites returns a sentence without its end.
func (m migrationPreview) describePossibleOverwrites() string {
	var columns []string
	for _, work := range slices.Concat(m.WorkByStep...) {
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
func (b backupRequirement) announceBackup() string {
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
func (m migrationPreview) describeRecoveryGap() string {
	if !m.needsBackup() || m.hasProvedReverse() {
		return ""
	}
	return " Affected values written after it are lost."
}

// describeNewest describes the newest backup. irreversible are the migrations that only a backup can undo. There are no
// lines if there is neither a backup store nor such a migration.
func (b backupRequirement) describeNewest(irreversible []string, onlyBackup string) (ops.Severity, []answer.Text) {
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
		summary, level = backups.DescribeNewestVerified(b.newestVerified, b.rule.RequireBackup, b.now)
	}
	lines := []answer.Text{summary}
	if b.rule.Backup == policy.BeforeMigration {
		if b.newestVerified == nil && b.storeError == nil {
			level = ops.NoSeverity
		}
		lines = append(lines, answer.PlainText("If the backup before the run fails, nothing is run."))
	}
	if len(irreversible) == 0 {
		isRequired := (b.rule.Backup == policy.BeforeMigration && !b.isOnlyForLoss) || b.rule.RequireBackup > 0
		if !isRequired && level > ops.OK { // the state of the backups is no risk of this plan
			level = ops.NoSeverity
		}
		return level, lines
	}
	onlyBackupUndoes := onlyBackup + " " + answer.JoinNames(irreversible) + ": "
	switch {
	case b.rule.Backup == policy.BeforeMigration:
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
