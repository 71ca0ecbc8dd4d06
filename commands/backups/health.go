package backups

import (
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

const (
	setKeyText     = "Set DBBOT_AGE_IDENTITY to the key."
	missingKeyText = "dbbot has no key to decrypt it. " + setKeyText
)

// JudgeHealth judges the backups at the time when the store was read.
func (d DatabaseBackups) JudgeHealth() backup.Health {
	expected := d.Rules.Expectations()
	expected.AwaitsFirst = d.first != nil
	return backup.JudgeHealth(d.Backups, expected, d.ReadAt)
}

// DescribeNewestVerified warns if the newest verified backup is older than maxAge. A maxAge of 0 means no limit.
func DescribeNewestVerified(b *backup.Backup, maxAge time.Duration, now time.Time) (answer.Text, ops.Severity) {
	var d DatabaseBackups
	d.Rules.MaxAge = maxAge
	d.ReadAt = now
	if b != nil {
		d.Backups = []backup.Backup{*b}
	}

	health := d.JudgeHealth()
	text := d.describeLatestAndAge(health)
	if health.State == backup.ChecksumOnly {
		text = answer.Textf("%v. %s", text, missingKeyText)
	}
	return text, health.State.Severity()
}

// describeLatest says which backup people have, and how it was verified.
func (d DatabaseBackups) describeLatest(health backup.Health) answer.Text {
	latest := health.Latest
	switch {
	case health.State == backup.AwaitingFirst:
		return answer.PlainText("the first backup " + d.DescribeFirstBackup())
	case health.State == backup.VerifyingFirst:
		return answer.Textf("the first backup, %v, is being verified", LiteralBackupID(health.Newest.ID))
	case latest == nil:
		return answer.PlainText("there is no verified backup")
	}

	return answer.Textf("latest %s: %v, taken %s ago, %s%s", NameLatest(health), LiteralBackupID(latest.ID),
		answer.FormatElapsed(d.ReadAt, latest.Started), verifyLevelText[latest.LastVerification.Method],
		latest.WithoutRows.FormatSuffix())
}

func (d DatabaseBackups) describeLatestAndAge(health backup.Health) answer.Text {
	text := d.describeLatest(health)
	if health.Latest != nil && health.IsOverdue {
		return answer.Textf("%v, but the limit is %s", text, ops.Duration(d.Rules.MaxAge))
	}
	return text
}

// NameLatest returns "verified backup" or "backup".
func NameLatest(health backup.Health) string {
	if health.Latest != nil && health.Latest.IsTestRestored() {
		return "verified backup"
	}
	return "backup"
}

// nameGoodBackup returns the subject of a sentence about the latest backup that dbbot has opened without a problem.
func nameGoodBackup(b backup.Backup) string {
	if b.IsTestRestored() {
		return "The latest verified backup"
	}
	return "The latest good backup (" + OnlyReadText + ")"
}

// DescribeLastTestRestore returns a few words with its age, or "" if no backup has passed one.
func (d DatabaseBackups) DescribeLastTestRestore() string {
	var last time.Time
	for _, b := range d.Backups {
		if b.IsTestRestored() && b.LastVerification.At.After(last) {
			last = b.LastVerification.At
		}
	}

	if last.IsZero() {
		return ""
	}
	return "last test restore " + answer.FormatElapsed(d.ReadAt, last) + " ago"
}

// keyProblem says why dbbot does not open the backups, and what helps.
type keyProblem struct {
	summary   string // without full stop; empty if there is no such problem
	fix       string
	canVerify bool // dbbot has a key now
}

func (d DatabaseBackups) findKeyProblem(health backup.Health) keyProblem {
	const notVerified = "the latest backup is not verified, because "
	switch {
	case health.IsKeyLost:
		return keyProblem{summary: "dbbot no longer has the key to decrypt the backups", fix: setKeyText}
	case health.Latest == nil || health.IsLatestVerified():
		return keyProblem{}
	case d.CanDecrypt(health.Latest.Recipients):
		return keyProblem{summary: notVerified + "only its checksum was compared", canVerify: true}
	}

	return keyProblem{
		summary: notVerified + "dbbot has no key to decrypt it",
		fix:     setKeyText + " If you keep it offline, test it with the command dbbot verify.",
	}
}

// formatText returns nil if there is no problem.
func (k keyProblem) formatText() answer.Text {
	if k.summary == "" {
		return nil
	}
	return answer.PlainText(answer.JoinNonEmpty(" ", command.Sentence(k.summary).String(), k.fix))
}

// Finding names the worst problem of the backups and their store. A missing key comes last, because it may be intended,
// and would then hide the others for good.
func (d DatabaseBackups) Finding() ops.Finding {
	f := ops.Finding{Topic: BackupsTopic, Severity: ops.Warning}
	health := d.JudgeHealth()
	key := d.findKeyProblem(health)
	cluster := d.ClusterBackup
	ignoredNames := backup.FindNewestRegular(d.Backups).WithoutRowsWarnings

	switch {
	case health.State == backup.NewestFailed:
		faults := strings.TrimSuffix(SummarizeFaults(health.Newest.LastVerification.Problems), ".")
		f.Severity, f.Summary = health.State.Severity(), "the last backup failed verification: "+faults
		command.SetFixCall(&f, command.BackupShowInfo.Call(string(health.Newest.ID)))
	case needsNewBackup(health):
		f.Severity, f.Summary = health.State.Severity(), d.describeLatestAndAge(health).String()
		command.SetFixCall(&f, command.BackupNowInfo.DatabaseCall(d.Target.Database))
	case d.SpaceWarning != "":
		f.Summary = strings.TrimSuffix(d.SpaceWarning, ".")
		f.Fix = ops.Words("Free space there, or keep fewer backups.")
	case len(d.Faults) > 0:
		f.Summary = "in the store: " + strings.TrimSuffix(SummarizeFaults(d.Faults), ".")
	case d.isClusterBackupTooOld():
		f.Summary = "the latest backup of " + cluster.Name + " is older than " + ops.Duration(d.Rules.MaxAge).String()
	case key.canVerify:
		f.Summary = key.summary
		command.SetFixCall(&f, command.BackupVerifyInfo.Call(string(health.Latest.ID), d.Target.Database))
	case key.summary != "":
		f.Summary, f.Fix = key.summary, ops.Words(key.fix)
	case cluster != nil && cluster.Fault != "":
		f.Severity, f.Summary = ops.Unknown, cluster.Name+" did not answer"
	case len(ignoredNames) > 0:
		f.Summary = "in the latest backup: " + strings.TrimSuffix(SummarizeFaults(ignoredNames), ".")
	case health.State == backup.AwaitingFirst:
		f.Severity, f.Summary = health.State.Severity(), d.describeLatest(health).String()
	default:
		f.Severity = ops.OK
	}
	return f
}

func needsNewBackup(health backup.Health) bool {
	return health.State == backup.TooOld || health.State == backup.NoneVerified || health.State == backup.NewestFailed
}

func (d DatabaseBackups) isClusterBackupTooOld() bool {
	cluster := d.ClusterBackup
	if cluster == nil || cluster.Fault != "" {
		return false
	}
	return d.Rules.MaxAge > 0 && d.ReadAt.Sub(cluster.NewestBackupAt) > d.Rules.MaxAge
}
