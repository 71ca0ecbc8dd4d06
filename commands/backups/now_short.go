package backups

import (
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// plannedVerificationText says how dbbot will test a backup.
var plannedVerificationText = map[backup.VerifyMethod]string{
	backup.VerifyByRestoring: "dbbot restores the backup into a scratch database and compares the data.",
	backup.VerifyByReading:   "dbbot reads the whole backup, but does not restore it.",
	backup.VerifyByChecksum:  "dbbot can only test the checksum, because it has no key to decrypt the backup.",
}

func addPlannedVerification(short *answer.View, method backup.VerifyMethod) {
	severity := ops.NoSeverity
	if method == backup.VerifyByChecksum {
		severity = ops.Warning
	}
	short.AddProblem(severity, answer.PlainText(plannedVerificationText[method]))
}

// maxTitleSuffixBytes keeps a long list of tables out of a title, which Slack would cut.
const maxTitleSuffixBytes = 70

// takenBackupShort is the notice about a new backup. b has the result of its verification, if there is one.
func (d DatabaseBackups) takenBackupShort(b backup.Backup) *answer.View {
	name := answer.ShortName(b.Database)
	short := answer.NewShort(VerificationSeverity(b), name+" is backed up")
	short.Notes = []answer.Text{answer.JoinTexts(" · ", answer.Text{LiteralBackupID(b.ID)}, d.describeNextBackup())}
	short.Buttons = []answer.Button{ListBackupsButton(b.Database)}

	switch v := b.LastVerification; {
	case v == nil:
		short.Severity, short.Title = ops.Warning, "The new backup of "+name+" is not verified"
		short.Lead = answer.Textf("%s. dbbot keeps it, but does not know if it can be restored.", describeSizeAndRows(b.Manifest))
		short.Buttons = []answer.Button{verifyBackupButton(b)}
	case b.FailedVerification():
		short.Title = "The new backup of " + name + " failed verification"
		d.addFailedVerification(short, *v)
	default:
		contents := describeSizeAndRows(b.Manifest)
		if suffix := b.WithoutRows.FormatSuffix(); len(suffix) <= maxTitleSuffixBytes {
			short.Title += suffix
			contents = describeSavedData(b.Manifest)
		}
		short.Lead = answer.Textf("%s. %s", contents, passedVerificationText[v.Method])
		short.AddProblem(ops.Warning, answer.NonEmptyLines(v.NotRestoredReason)...)
		addMissingData(short, b)
		addLimitsOfTest(short, *v)
	}
	return short
}

// verifiedBackupShort is the outcome of a verification that somebody requested.
func (d DatabaseBackups) verifiedBackupShort(id backup.ID, v backup.Verification) *answer.View {
	name := answer.ShortName(d.Target.Database)
	short := answer.NewShort(ops.OK, "Verified the backup of "+name)
	short.Notes = []answer.Text{{LiteralBackupID(id)}}

	switch {
	case len(v.Problems) > 0:
		short.Title = "The backup of " + name + " failed verification"
		d.addFailedVerification(short, v)
		return short
	case v.Method == backup.VerifyByChecksum:
		short.Severity, short.Title = ops.Warning, "The backup of "+name+" has the right checksum"
	case v.Method == backup.VerifyByReading:
		short.Title = "The backup of " + name + " is readable"
	}

	verified, _ := ops.Find(d.Backups, func(b backup.Backup) bool { return b.ID == id })
	lead := answer.JoinNonEmpty(" ", passedVerificationText[v.Method], verified.WithoutRows.Describe())
	short.Lead = answer.PlainText(lead)
	short.AddProblem(ops.Warning, answer.NonEmptyLines(v.NotRestoredReason)...)
	addLimitsOfTest(short, v)
	return short
}

// addFailedVerification adds to the error on the card, which has the first problem and the backup that people still have.
func (d DatabaseBackups) addFailedVerification(short *answer.View, v backup.Verification) {
	short.Severity = ops.Critical
	if len(v.Problems) > 1 {
		short.AddProblem(ops.Critical, answer.FirstSentences(v.Problems, "problem")...)
	}
	short.Buttons = []answer.Button{backUpNowButton(d.Target.Database), ListBackupsButton(d.Target.Database)}
}

// notTakenView is the outcome of a backup that failed. The card adds the error. d may be empty if the store is unreadable.
func (d DatabaseBackups) notTakenView(state string) answer.View {
	view := answer.View{Title: "No backup was taken", Lead: answer.PlainText(state)}
	view = view.WithShortTitle(answer.ShortName(d.Target.Database) + " was not backed up")
	view.Short.Severity = ops.Critical

	if newest := d.JudgeHealth().Verified; newest != nil {
		view.Short.Lead = d.describeGoodBackup(*newest)
	}
	view.Short.Notes = answer.NonEmptyTexts(d.describeNextBackup())
	return view
}

// describeNextBackup returns nil if no backup is scheduled.
func (d DatabaseBackups) describeNextBackup() answer.Text {
	next := d.nextScheduledRun()
	if next.IsZero() {
		return nil
	}
	return answer.Textf("next backup %v", answer.MomentSpan(next))
}

// nextScheduledRun returns the zero time if there is no valid schedule, or if the store was not read.
func (d DatabaseBackups) nextScheduledRun() time.Time {
	if d.Rules.Schedule == "" || d.ReadAt.IsZero() {
		return time.Time{}
	}

	schedule, err := backup.ParseSchedule(d.Rules.Schedule, d.Rules.TimeZone)
	if err != nil {
		return time.Time{}
	}
	return schedule.Next(d.ReadAt)
}
