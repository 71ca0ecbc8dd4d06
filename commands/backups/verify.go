package backups

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// VerifyCommand verifies a stored backup with the strongest method that is possible: by restoring it, or by its checksum if dbbot
// cannot decrypt it.
func VerifyCommand(t Tools) command.Command {
	return command.ChangeCommand(command.Change[WantedBackup, VerifyPlan]{
		CommandInfo: command.BackupVerifyInfo,
		Parse:       t.ParseBackup, Plan: t.planVerification, Run: t.runVerification,
		InspectOrphaned: t.cleanUpAndInspectOrphanedVerification,
	})
}

// VerifyPlan is what people approve: the exact bytes, and the method.
type VerifyPlan struct {
	Alias      string              `json:"alias"` // the database's name in the configuration
	Location   string              `json:"location"`
	ID         backup.ID           `json:"id"`
	ArchiveSum string              `json:"sum"` // SHA-256 of the archive
	Method     backup.VerifyMethod `json:"how"`
}

func (t Tools) planVerification(ctx context.Context, w WantedBackup) (command.PlannedChange[VerifyPlan], error) {
	k, b, err := t.FindBackup(ctx, w.Target, w.ID)
	if err != nil {
		return command.PlannedChange[VerifyPlan]{}, err
	}
	method := backup.ChooseVerifyMethod("each", nil, k.CanDecrypt(b.Recipients), k.ReadAt)
	view := answer.View{Title: "Verify " + answer.ShortName(string(b.ID)), Severity: ops.OK}
	view.Lead = answer.PlainText("dbbot restores it into a scratch database, compares it with the data at backup time, " +
		"and drops the scratch database. " + k.DescribeLastVerification(method))
	if method == backup.VerifyByChecksum {
		view.Severity = ops.Warning
		view.Lead = answer.PlainText("dbbot can only compare its checksum, because it has no key to decrypt it.")
	}
	view.Parts = k.SummaryParts(b)

	view.Short = answer.NewShort(ops.OK, "Verify a backup of "+answer.ShortName(w.Target.Database))
	addPlannedVerification(view.Short, method)
	AddBackupEvidence(view.Short, b)
	return command.PlannedChange[VerifyPlan]{
		Plan: VerifyPlan{
			Alias: w.Target.Database, Location: k.Rules.StoreLocation,
			ID: b.ID, ArchiveSum: b.Archive.SHA256, Method: method,
		},
		View: view, DatabaseIdentity: backupIdentity(b),
	}, nil
}

// DescribeLastVerification says how long the last verification with the same method took.
func (d DatabaseBackups) DescribeLastVerification(method backup.VerifyMethod) string {
	for _, b := range d.Backups {
		if b.LastVerification != nil && b.LastVerification.Method == method {
			return "The last verification took " + ops.Duration(b.LastVerification.Took).String() + "."
		}
	}
	return ""
}

func (t Tools) runVerification(ctx context.Context, r approval.Request, p VerifyPlan, progress ops.Progress) (answer.View, error) {
	verification, err := t.BackupTaker.VerifyAndRecord(ctx, p.Alias, p.ID, p.Method, service.OriginOf(r), command.WithRemainingTime(progress))
	if err != nil {
		return p.notVerifiedView(answer.PlainText("The scratch database is dropped, and " + string(p.ID) + " is unchanged.")), err
	}
	k, err := t.ReadDatabaseBackups(ctx, ops.Target{Database: p.Alias})
	if err != nil {
		return answer.View{}, err
	}
	section, fault := k.describeVerificationResult(p.ID, verification)
	view := answer.View{Title: verifiedTitle(verification), Severity: section.Severity, Parts: []answer.Part{{Section: &section}}}
	view.Lead = answer.Textf("%v is %s.", LiteralBackupID(p.ID), verifyLevelText[verification.Method])
	view.Short = k.verifiedBackupShort(p.ID, verification)
	if fault != nil {
		view.Title, view.Lead = "Backup failed verification", answer.PlainText(k.DescribeOtherVerified(p.ID))
	}
	return view, fault
}

func (v VerifyPlan) notVerifiedView(state answer.Text) answer.View {
	return answer.View{Title: "Not verified", Lead: state}.WithShortTitle("The backup of " + answer.ShortName(v.Alias) + " was not verified")
}

// verifiedTitle calls no backup verified that dbbot has not restored.
func verifiedTitle(v backup.Verification) string {
	if v.Method == backup.VerifyByChecksum {
		return "Checksum of the backup OK"
	}
	if v.Method == backup.VerifyByReading {
		return "Backup " + OnlyReadText
	}
	return "Backup verified"
}

// cleanUpAndInspectOrphanedVerification looks for a stored result, because Verify stores it at the very end.
func (t Tools) cleanUpAndInspectOrphanedVerification(ctx context.Context, r approval.Request, p VerifyPlan) (command.ChangeOutcome, answer.View, error) {
	notes := t.cleanUpOrphanedBackupJob(ctx, p.Alias, r)
	k, err := t.ReadDatabaseBackups(ctx, ops.Target{Database: p.Alias})
	if err != nil {
		return command.ChangeUnclear, answer.View{}, err
	}
	for _, b := range k.Backups {
		if b.ID != p.ID || b.LastVerification == nil {
			continue
		}
		last := *b.LastVerification
		if last.Method == p.Method && !last.At.Before(r.StartedAt) {
			section, _ := k.describeVerificationResult(b.ID, last)
			view := answer.View{Title: verifiedTitle(last), Severity: section.Severity, Short: k.verifiedBackupShort(b.ID, last)}
			view.AddSection(section)
			return command.ChangeDone, view.WithNotes(notes...), nil
		}
	}
	return command.ChangeNotDone, p.notVerifiedView(answer.Textf("%v is unchanged.", LiteralBackupID(p.ID))).WithNotes(notes...), nil
}
