package backups

import (
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// KeepCommand protects a backup from the retention rules. With a table, it lets dbbot watch that table again.
func KeepCommand(t Tools) command.Command {
	return newStoredBackupCommand(t, command.BackupKeepInfo, func(watchedTable string) storedBackupChange {
		if watchedTable != "" {
			return newWatchTableChange(t, loss.TableName(watchedTable))
		}
		return newKeepChange(t)
	})
}

func newKeepChange(t Tools) storedBackupChange {
	return storedBackupChange{
		tools: t, planTitle: "Keep a backup of", doneTitle: "Kept a backup of",
		doneText: " is kept until someone releases it.",
		checkAllowed: func(_ DatabaseBackups, b backup.Backup) error {
			if b.IsKeptWithoutLimit() {
				return &ops.Error{
					Message: string(b.ID) + " is kept already.",
					Hint:    "/db backup release " + string(b.ID) + " applies the retention rules again.",
				}
			}
			return nil
		},
		planView: func(_ DatabaseBackups, b backup.Backup) answer.View {
			return answer.View{
				Title: "Keep " + answer.ShortName(string(b.ID)), Severity: ops.OK,
				Lead: answer.PlainText("This backup will be kept until someone releases it, whatever the retention rules say."),
			}
		},
		apply: func(ctx context.Context, store BackupEditor, p StoredBackupPlan, r approval.Request) error {
			return store.Keep(ctx, p.Alias, p.ID, backup.KeepReason{At: r.StartedAt.UTC(), By: r.Requester.User, Why: r.Reason})
		},
		isDone: func(b *backup.Backup) bool { return b != nil && b.IsKeptWithoutLimit() },
	}
}

// storedBackupChange is the common part of the commands that keep, release and delete a backup.
type storedBackupChange struct {
	tools        Tools
	checkAllowed func(DatabaseBackups, backup.Backup) error
	planView     func(DatabaseBackups, backup.Backup) answer.View
	apply        func(context.Context, BackupEditor, StoredBackupPlan, approval.Request) error
	// warnOfLoss returns what is lost with the backup. It may be nil.
	warnOfLoss func(DatabaseBackups, backup.Backup) []answer.Text
	// isDone returns true if the backup is already in the wanted state. It gets nil if the backup does not exist.
	isDone   func(*backup.Backup) bool
	doneText string      // follows the backup's id
	doneLead answer.Text // replaces the id and doneText; may be nil

	planTitle, doneTitle string // of the card; the name of the database follows
}

// StoredBackupPlan is what people approve: the exact bytes, and whether the backup is kept now.
type StoredBackupPlan struct {
	Alias      string    `json:"alias"` // the database's name in the configuration
	Location   string    `json:"location"`
	ID         backup.ID `json:"id"`
	ArchiveSum string    `json:"sum"` // SHA-256 of the archive
	IsKept     bool      `json:"kept"`

	WatchedTable string `json:"watch,omitempty"`
}

type storedBackupArgs struct {
	WantedBackup
	watchedTable string
}

func (s storedBackupChange) newCommand(about command.CommandInfo) command.Command {
	return newStoredBackupCommand(s.tools, about, func(string) storedBackupChange { return s })
}

func newStoredBackupCommand(
	t Tools, about command.CommandInfo, chooseChange func(watchedTable string) storedBackupChange,
) command.Command {
	return command.ChangeCommand(command.Change[storedBackupArgs, StoredBackupPlan]{
		CommandInfo: about,
		Parse: func(v command.Values) (storedBackupArgs, ops.Target, error) {
			wanted, target, err := t.ParseBackup(v)
			return storedBackupArgs{wanted, v.Word(command.WatchedTableArg)}, target, err
		},
		Plan: func(ctx context.Context, args storedBackupArgs) (command.PlannedChange[StoredBackupPlan], error) {
			return chooseChange(args.watchedTable).plan(ctx, args)
		},
		Run: func(ctx context.Context, r approval.Request, p StoredBackupPlan, _ ops.Progress) (answer.View, error) {
			return chooseChange(p.WatchedTable).run(ctx, r, p)
		},
		InspectOrphaned: func(
			ctx context.Context, _ approval.Request, p StoredBackupPlan,
		) (command.ChangeOutcome, answer.View, error) {
			return chooseChange(p.WatchedTable).inspectOrphaned(ctx, p)
		},
		DescribeDifference: func(was, is StoredBackupPlan) string { return DescribeOtherBackup(was.ID, is.ID) },
	})
}

func (s storedBackupChange) plan(
	ctx context.Context, w storedBackupArgs,
) (command.PlannedChange[StoredBackupPlan], error) {
	k, b, err := s.tools.FindBackup(ctx, w.Target, w.ID)
	if err == nil {
		err = s.checkAllowed(k, b)
	}
	if err != nil {
		return command.PlannedChange[StoredBackupPlan]{}, err
	}
	view := s.planView(k, b)
	view.Parts = append(view.Parts, k.SummaryParts(b)...)

	view.Short = answer.NewShort(view.Severity, s.planTitle+" "+answer.ShortName(w.Target.Database))
	if s.warnOfLoss != nil {
		warning := s.warnOfLoss(k, b)
		view.AddSections(lastRowsSection(warning))
		view.Short.AddProblem(ops.Warning, warning...)
	}
	view.Short.AddParagraph(view.Severity, view.Lead)
	AddBackupEvidence(view.Short, b)
	return command.PlannedChange[StoredBackupPlan]{
		Plan: StoredBackupPlan{
			Alias: w.Target.Database, Location: k.Rules.StoreLocation,
			ID: b.ID, ArchiveSum: b.Archive.SHA256, IsKept: b.KeepReason != nil, WatchedTable: w.watchedTable,
		},
		View: view, DatabaseIdentity: backupIdentity(b),
	}, nil
}

// backupIdentity makes requests about the same stored backup run one after the other.
func backupIdentity(b backup.Backup) approval.DatabaseIdentity {
	return approval.DatabaseIdentity{System: b.Server.SystemID, Database: string(b.ID)}
}

func (d DatabaseBackups) SummaryParts(b backup.Backup) []answer.Part {
	size := answer.FormatBytes(b.StoredBytes())
	age := answer.FormatElapsed(d.ReadAt, b.Started)
	details := fmt.Sprintf(", %s ago; %s, %s", age, size, describeInventory(b.Manifest))
	return []answer.Part{
		answer.SectionPart("Taken", answer.Text{answer.MomentSpan(b.Started), {Text: details}}).WithID("taken"),
		{Section: &answer.Section{
			ID: "verification", Title: "Verification", Severity: VerificationSeverity(b), Summary: verificationText(b),
		}},
		answer.SectionPart("Kept", answer.PlainText(describeRetention(b, d.retentionDecisions()[b.ID]))).WithID("kept"),
	}
}

func (s storedBackupChange) run(ctx context.Context, r approval.Request, p StoredBackupPlan) (answer.View, error) {
	if err := s.apply(ctx, s.tools.BackupEditor, p, r); err != nil {
		return answer.View{}, err
	}
	return s.doneView(p), nil
}

func (s storedBackupChange) doneView(p StoredBackupPlan) answer.View {
	view := answer.View{Title: "Done", Severity: ops.OK, Lead: answer.Text{LiteralBackupID(p.ID), {Text: s.doneText}}}
	if s.doneLead != nil {
		view.Lead = s.doneLead
	}
	return view.WithShortTitle(s.doneTitle + " " + answer.ShortName(p.Alias))
}

// inspectOrphaned only checks the backup's present state, because it does not matter who brought the backup into this state.
func (s storedBackupChange) inspectOrphaned(
	ctx context.Context, p StoredBackupPlan,
) (command.ChangeOutcome, answer.View, error) {
	k, err := s.tools.ReadDatabaseBackups(ctx, ops.Target{Database: p.Alias})
	var found *backup.Backup
	if i := slices.IndexFunc(k.Backups, func(b backup.Backup) bool { return b.ID == p.ID }); i >= 0 {
		found = &k.Backups[i]
	}
	if err == nil && s.isDone(found) {
		return command.ChangeDone, s.doneView(p), nil
	}
	state := answer.Textf("%v is unchanged.", LiteralBackupID(p.ID))
	return command.ChangeNotDone, answer.NothingChangedView(state), err
}
