package backups

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// describeSizeAndRows is describeSavedData, and names the tables whose rows are left out.
func describeSizeAndRows(m backup.Manifest) string {
	return describeSavedData(m) + m.WithoutRows.FormatSuffix()
}

// describeSavedData returns "1.3 MB, 230,267 rows in 7 tables".
func describeSavedData(m backup.Manifest) string {
	var rows int64
	for _, table := range m.Contents.Tables {
		rows += table.Rows
	}

	size, tables := answer.FormatBytes(m.StoredBytes()), ops.FormatCount(len(m.SavedTables()), "table")
	switch {
	case len(m.Contents.Tables) == 0: // a list of backups has the contents of the newest one only
		return size
	case m.Contents.DescribeUncountedTables() != "":
		return size + ", " + tables
	}
	return fmt.Sprintf("%s, %s in %s", size, answer.FormatLargeCount(rows, "row"), tables)
}

// describeBackupTime returns the time of a backup, and its age.
func (d DatabaseBackups) describeBackupTime(b backup.Backup) answer.Text {
	return answer.Textf("%v, %s ago", answer.MomentSpan(b.Started), answer.FormatElapsed(d.ReadAt, b.Started))
}

// describeFallback says which backup people have if the excluded one is bad or deleted.
func (d DatabaseBackups) describeFallback(excluded backup.ID) answer.Text {
	others := ops.Filter(d.Backups, func(b backup.Backup) bool { return b.ID != excluded && b.IsVerified() })
	if len(others) == 0 {
		return answer.Textf("%s has no other verified backup.", answer.ShortName(d.Target.Database))
	}
	return d.describeGoodBackup(others[0])
}

func (d DatabaseBackups) describeGoodBackup(b backup.Backup) answer.Text {
	return answer.Textf("%s is from %v%s.", nameGoodBackup(b), d.describeBackupTime(b), b.WithoutRows.FormatSuffix())
}

// passedVerificationText says what a verification without problems has shown.
var passedVerificationText = map[backup.VerifyMethod]string{
	backup.VerifyByRestoring: "Verified by a test restore.",
	backup.VerifyByReading:   "It was " + OnlyReadText + ".",
	backup.VerifyByChecksum:  "Only the checksum is tested. " + missingKeyText,
}

// addLimitsOfTest says what a passed verification has not shown, and how a real restore would differ.
func addLimitsOfTest(short *answer.View, v backup.Verification) {
	short.AddProblem(ops.Warning, answer.NonEmptyLines(v.RestoreWarning)...)
	if len(v.Untested) > 0 {
		short.AddParagraph(ops.NoSeverity, answer.Textf("Not tested: %s.", answer.JoinNames(v.Untested)))
	}
	addDifferingObjects(short, v.IncompleteObjects)
}

const damagedIndexText = "The live database is damaged: it has duplicates despite a unique index. " +
	"Remove them there, and rebuild the index with REINDEX. Until then, upserts fail after a restore."

// addDifferingObjects says which objects a restore does not recreate exactly, and whether somebody must act. That is
// only the case if the cause is in the live database.
func addDifferingObjects(short *answer.View, objects []backup.IncompleteObject) {
	if len(objects) == 0 {
		return
	}

	var causeFixes []string
	advice := "You need not act now. After a restore, dbbot gives you the SQL for the repair."
	for _, object := range objects {
		if object.CauseFixSQL != "" && !slices.Contains(causeFixes, object.CauseFixSQL) {
			causeFixes = append(causeFixes, object.CauseFixSQL)
		}
		if object.RepairSQL == "" {
			advice = "You need not act now. Check this after a restore."
		}
	}

	severity := ops.NoSeverity
	if len(causeFixes) > 0 {
		severity, advice = ops.Warning, "To fix later backups, run this in the live database:"
	}
	if slices.ContainsFunc(objects, backup.IncompleteObject.HasDuplicateValues) {
		if severity == ops.NoSeverity {
			advice = ""
		}
		severity, advice = ops.Warning, answer.JoinNonEmpty(" ", damagedIndexText, advice)
	}

	heading := answer.Textf("In a restore, %s:", backup.SummarizeIncompleteObjects(objects))
	lines := slices.Concat([]answer.Text{heading}, DescribeObjects(objects), answer.NonEmptyLines(advice))
	short.AddProblem(severity, lines...)
	short.AddCode("", answer.JoinNonEmpty("\n", causeFixes...))
}

func DescribeObjects(objects []backup.IncompleteObject) []answer.Text {
	sentences := ops.Map(objects, func(object backup.IncompleteObject) string { return answer.Capitalize(object.String()) })
	return answer.FirstSentences(sentences, "object")
}

// addMissingData warns about rows that a backup lacks or that dbbot could not count. Rows that the setting leaves
// out are intended, so only their effect on materialized views is named, and the names that had no effect.
func addMissingData(short *answer.View, b backup.Backup) {
	short.AddParagraph(ops.NoSeverity, answer.NonEmptyLines(b.WithoutRows.DescribeViews())...)
	short.AddProblem(ops.Warning, answer.PrintableLines(b.WithoutRowsWarnings)...)
	short.AddProblem(ops.Warning, answer.PrintableLines(b.DescribeMissingData())...)
}

func ListBackupsButton(database string) answer.Button {
	return command.BackupListInfo.Button(ops.Target{Database: database})
}

func backUpNowButton(database string) answer.Button {
	return command.BackupNowInfo.Button(ops.Target{Database: database})
}

func verifyBackupButton(b backup.Backup) answer.Button {
	return command.CallButton(command.BackupVerifyInfo.Call(string(b.ID), b.Database))
}

// AddBackupEvidence tells approvers which backup a plan means, and whether it is verified.
func AddBackupEvidence(short *answer.View, b backup.Backup) {
	state := "It was never verified."
	switch {
	case b.PassedVerification():
		state = "It is " + verifyLevelText[b.LastVerification.Method] + "."
	case b.FailedVerification():
		state = "It failed verification."
	case b.IsBeingVerified():
		state = "It is being verified now."
	}

	evidence := answer.Textf("The backup is from %v: %s. %s", answer.MomentSpan(b.Started), describeSizeAndRows(b.Manifest), state)
	short.AddProblem(VerificationSeverity(b), evidence)
	short.Notes = append(short.Notes, answer.Text{LiteralBackupID(b.ID)})
}

// FormatTargetHeading returns "orders · production", with the name in bold.
func FormatTargetHeading(target ops.Target) answer.Text {
	name := answer.Text{answer.StrongSpan(answer.ShortName(target.Database))}
	if target.Environment == "" {
		return name
	}
	return answer.Textf("%v · %s", name, answer.ShortName(target.Environment))
}
