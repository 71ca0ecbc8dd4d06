package backups

import (
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/backup"
)

// KeepCommand protects a backup from the retention rules.
func KeepCommand(t Tools) command.Command {
	return storedBackupChange{
		tools: t, planVerb: "Keep", doneVerb: "Kept", doneText: " is kept until someone releases it.",
		checkAllowed: func(_ databaseBackups, b backup.Backup) error {
			if b.KeepReason != nil {
				return &ops.Error{
					Message: string(b.ID) + " is kept already.",
					Hint:    "/db backup release " + string(b.ID) + " applies the retention rules again.",
				}
			}
			return nil
		},
		planView: func(_ databaseBackups, b backup.Backup) answer.View {
			return answer.View{
				Title: "Keep " + answer.ShortName(string(b.ID)), Severity: ops.OK,
				Lead: answer.PlainText("This backup will be kept until someone releases it, whatever the retention rules say."),
			}
		},
		apply: func(ctx context.Context, store BackupEditor, p StoredBackupPlan, r approval.Request) error {
			return store.Keep(ctx, p.Alias, p.ID, backup.KeepReason{At: r.StartedAt.UTC(), By: r.Requester.User, Why: r.Reason})
		},
		isDone: func(b *backup.Backup) bool { return b != nil && b.KeepReason != nil },
	}.newCommand(command.BackupKeepInfo)
}

// StopKeepingBackupCommand applies the retention rules to a kept backup again. They may delete it.
func StopKeepingBackupCommand(t Tools) command.Command {
	return storedBackupChange{
		tools: t, planVerb: "Stop keeping", doneVerb: "Stopped keeping",
		doneText: " is released. The retention rules now decide how long it stays.",
		checkAllowed: func(_ databaseBackups, b backup.Backup) error {
			if b.KeepReason == nil {
				return &ops.Error{
					Message: string(b.ID) + " is not kept by anyone. The retention rules already apply.",
					Hint:    "/db backup schedule shows what they will delete.",
				}
			}
			return nil
		},
		planView: func(k databaseBackups, b backup.Backup) answer.View {
			view := answer.View{Title: "Release " + answer.ShortName(string(b.ID))}
			decision := k.retentionAfterRelease(b)
			if decision.Stays {
				view.Severity, view.Lead = ops.OK, answer.PlainText("The retention rules will keep this backup for now: "+decision.Why+".")
			} else {
				view.Severity = ops.Warning
				view.Lead = answer.PlainText("After this, the next successful backup will delete this backup, because " +
					decision.Why + ".")
			}
			return view
		},
		apply: func(ctx context.Context, store BackupEditor, p StoredBackupPlan, _ approval.Request) error {
			return store.StopKeeping(ctx, p.Alias, p.ID)
		},
		isDone: func(b *backup.Backup) bool { return b != nil && b.KeepReason == nil },
	}.newCommand(command.BackupReleaseInfo)
}

// retentionAfterRelease returns what the retention rules will decide about a kept backup once it is released.
func (d databaseBackups) retentionAfterRelease(b backup.Backup) backup.RetentionDecision {
	d.Backups = ops.Map(d.Backups, func(other backup.Backup) backup.Backup {
		if other.ID == b.ID {
			other.KeepReason = nil
		}
		return other
	})
	return d.retentionDecisions()[b.ID]
}

// DeleteCommand deletes one backup, but never the newest verified one.
func DeleteCommand(t Tools) command.Command {
	return storedBackupChange{
		tools: t, planVerb: "Delete", doneVerb: "Deleted", doneText: " is deleted.", checkAllowed: checkDeletable,
		planView: func(k databaseBackups, b backup.Backup) answer.View {
			return answer.View{
				Title: "Delete " + answer.ShortName(string(b.ID)), Severity: ops.Warning,
				Lead: answer.PlainText("A deleted backup cannot be recovered. " + k.describeOtherVerified(b.ID)),
			}
		},
		apply: func(ctx context.Context, store BackupEditor, p StoredBackupPlan, _ approval.Request) error {
			return store.Delete(ctx, p.Alias, p.ID)
		},
		isDone: func(b *backup.Backup) bool { return b == nil },
	}.newCommand(command.BackupDeleteInfo)
}

// checkDeletable returns an error if a backup must not be deleted. The store checks this again when it deletes the backup.
func checkDeletable(k databaseBackups, b backup.Backup) error {
	leases := leaseLines(b, k)
	switch newest := k.NewestVerified(); {
	case newest != nil && newest.ID == b.ID:
		return &ops.Error{
			Message: fmt.Sprintf("%s is the latest verified backup of %s, so dbbot does not delete it.", b.ID, answer.ShortName(k.Target.Database)),
			Hint:    "Take a newer backup first: /db backup now " + command.QuoteArg(k.Target.Database) + ".",
		}
	case b.KeepReason != nil:
		return &ops.Error{Message: string(b.ID) + " is kept, so dbbot does not delete it.", Hint: "First release it: /db backup release " + string(b.ID)}
	case len(leases) > 0:
		return &ops.Error{Message: string(b.ID) + " is in use, so dbbot does not delete it.", Hint: leases[0].String()}
	}
	return nil
}

// storedBackupChange is the common part of the commands that keep, release and delete a backup.
type storedBackupChange struct {
	tools        Tools
	checkAllowed func(databaseBackups, backup.Backup) error
	planView     func(databaseBackups, backup.Backup) answer.View
	apply        func(context.Context, BackupEditor, StoredBackupPlan, approval.Request) error
	// isDone returns true if the backup is already in the wanted state. It gets nil if the backup does not exist.
	isDone   func(*backup.Backup) bool
	doneText string // follows the backup's id

	planVerb, doneVerb string // begin the titles of the card
}

// StoredBackupPlan is what people approve: the exact bytes, and whether the backup is kept now.
type StoredBackupPlan struct {
	Alias      string    `json:"alias"` // the database's name in the configuration
	Location   string    `json:"location"`
	ID         backup.ID `json:"id"`
	ArchiveSum string    `json:"sum"` // SHA-256 of the archive
	IsKept     bool      `json:"kept"`
}

func (s storedBackupChange) newCommand(about command.CommandInfo) command.Command {
	return command.ChangeCommand(command.Change[wantedBackup, StoredBackupPlan]{
		CommandInfo: about, Parse: s.tools.parseBackup, Plan: s.plan, Run: s.run, InspectOrphaned: s.inspectOrphaned,
		DescribeDifference: func(was, is StoredBackupPlan) string { return describeOtherBackup(was.ID, is.ID) },
	})
}

func (s storedBackupChange) plan(ctx context.Context, w wantedBackup) (command.PlannedChange[StoredBackupPlan], error) {
	k, b, err := s.tools.findBackup(ctx, w.target, w.id)
	if err == nil {
		err = s.checkAllowed(k, b)
	}
	if err != nil {
		return command.PlannedChange[StoredBackupPlan]{}, err
	}
	view := s.planView(k, b)
	view.Parts = append(view.Parts, k.summaryParts(b)...)

	view.Short = answer.NewShort(view.Severity, s.planVerb+" a backup of "+answer.ShortName(w.target.Database))
	view.Short.AddParagraph(view.Severity, view.Lead)
	addBackupEvidence(view.Short, b)
	return command.PlannedChange[StoredBackupPlan]{
		Plan: StoredBackupPlan{
			Alias: w.target.Database, Location: k.Rules.StoreLocation,
			ID: b.ID, ArchiveSum: b.Archive.SHA256, IsKept: b.KeepReason != nil,
		},
		View: view, DatabaseIdentity: backupIdentity(b),
	}, nil
}

// backupIdentity makes requests about the same stored backup run one after the other.
func backupIdentity(b backup.Backup) approval.DatabaseIdentity {
	return approval.DatabaseIdentity{System: b.Server.SystemID, Database: string(b.ID)}
}

func (d databaseBackups) summaryParts(b backup.Backup) []answer.Part {
	size := answer.FormatBytes(b.StoredBytes())
	details := fmt.Sprintf(", %s ago; %s, %s", answer.FormatElapsed(d.ReadAt, b.Started), size, describeInventory(b.Contents))
	return []answer.Part{
		answer.SectionPart("Taken", answer.Text{answer.MomentSpan(b.Started), {Text: details}}).WithID("taken"),
		{Section: &answer.Section{
			ID: "verification", Title: "Verification", Severity: verificationSeverity(b), Summary: verificationText(b),
		}},
		answer.SectionPart("Kept", answer.PlainText(describeRetention(b, d.retentionDecisions()[b.ID]))).WithID("kept"),
	}
}

func (s storedBackupChange) run(ctx context.Context, r approval.Request, p StoredBackupPlan, _ ops.Progress) (answer.View, error) {
	if err := s.apply(ctx, s.tools.BackupEditor, p, r); err != nil {
		return answer.View{}, err
	}
	return s.doneView(p), nil
}

func (s storedBackupChange) doneView(p StoredBackupPlan) answer.View {
	view := answer.View{Title: "Done", Severity: ops.OK, Lead: answer.Text{LiteralBackupID(p.ID), {Text: s.doneText}}}
	return view.WithShortTitle(s.doneVerb + " a backup of " + answer.ShortName(p.Alias))
}

// inspectOrphaned only checks the backup's present state, because it does not matter who brought the backup into this state.
func (s storedBackupChange) inspectOrphaned(ctx context.Context, _ approval.Request, p StoredBackupPlan) (command.ChangeOutcome, answer.View, error) {
	k, err := s.tools.ReadDatabaseBackups(ctx, ops.Target{Database: p.Alias})
	var found *backup.Backup
	if i := slices.IndexFunc(k.Backups, func(b backup.Backup) bool { return b.ID == p.ID }); i >= 0 {
		found = &k.Backups[i]
	}
	if err == nil && s.isDone(found) {
		return command.ChangeDone, s.doneView(p), nil
	}
	return command.ChangeNotDone, nothingChangedView(answer.Textf("%v is unchanged.", LiteralBackupID(p.ID))), err
}
