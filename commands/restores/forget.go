package restores

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// DeleteTemporaryCopyCommand deletes a copy that restore copy has made, before its day is over.
func DeleteTemporaryCopyCommand(t Tools) command.Command {
	return command.ChangeCommand(command.Change[copyReference, copyReference]{
		CommandInfo: command.RewindForgetInfo,
		Parse: func(v command.Values) (copyReference, ops.Target, error) {
			return copyReference{Alias: v.Databases()[0].Database, CopyName: v.Word("copy")}, v.Databases()[0], nil
		},
		Plan: t.planCopyDeletion, Run: t.runCopyDeletion, InspectOrphaned: t.inspectOrphanedCopyDeletion,
	})
}

// copyReference names a copy of a database, and who has it.
type copyReference struct {
	Alias    string `json:"alias"`
	CopyName string `json:"copy"`
	Service  string `json:"service,omitempty"` // the provider that has the copy; empty for a database on the same server
}

type TemporaryCopy struct {
	copyReference
	deleteAt     time.Time
	ProviderHost string    // empty if the copy is on the same server as the live database
	BackupID     backup.ID // empty if the copy is at the provider
	IsPartial    bool      // it has the rows of only some tables

	WithoutRows backup.OmittedTables // its backup leaves out their rows
}

// ReadBackup reads the backup from which the copy was made. Its value is zero for a copy at the provider, or if the
// backup was deleted since. It fails only if another attempt may succeed, because the copy is usable without it.
func (t TemporaryCopy) ReadBackup(
	ctx context.Context, reader backups.BackupReader,
) (reading postgres.Reading[backup.Backup], _ error) {
	if t.BackupID == "" {
		return reading, nil
	}

	source, err := reader.Get(ctx, t.Alias, t.BackupID)
	switch {
	case errors.Is(err, ops.ErrUnavailable):
		return reading, err
	case err == nil:
		reading.Value = source
	case !errors.Is(err, backup.ErrMissing):
		reading.Fault = command.ExplainCause(err, "The backup store")
	}
	return reading, nil
}

// DescribeUnreadBackup says what a comparison lacks without the copy's backup. It returns nil without a fault.
func DescribeUnreadBackup(fault *ops.Error) answer.Text {
	if fault == nil {
		return nil
	}
	const text = "dbbot could not read the copy's backup, so it may overlook a reset of the ids. %v"
	return answer.Textf(text, fault.MessageText())
}

func (c copyReference) copyOf() command.CopyOf {
	return command.CopyOf{CopyName: c.CopyName, Database: c.Alias}
}

// ListTemporaryCopies lists the copies that restore copy has made, on the database's own server and at its provider.
func (t Tools) ListTemporaryCopies(ctx context.Context, alias string) (copies []TemporaryCopy, err error) {
	database := t.Databases[alias]
	if database.FindBackups() != nil {
		databases, err := t.Restores.ListInspectionCopies(ctx, alias)
		if err != nil {
			return nil, err
		}
		copies = ops.Map(databases, func(l restore.RetainedDatabase) TemporaryCopy {
			reference := copyReference{Alias: alias, CopyName: l.Name}
			return TemporaryCopy{
				copyReference: reference,
				deleteAt:      l.DropAt,
				BackupID:      l.BackupID,
				IsPartial:     l.IsPartial,
				WithoutRows:   l.Mark.WithoutRows,
			}
		})
	}
	if database.Provider != nil {
		past, err := database.Provider.ReadHistory(ctx)
		if err != nil {
			return nil, err
		}
		copies = append(copies, ops.Map(ops.Filter(past.Copies, restorepoint.Copy.IsTemporary), func(c restorepoint.Copy) TemporaryCopy {
			reference := copyReference{Alias: alias, CopyName: c.Name, Service: past.Service}
			return TemporaryCopy{copyReference: reference, deleteAt: c.CreatedAt.Add(restorepoint.TemporaryCopyTTL), ProviderHost: c.Host}
		})...)
	}
	return copies, nil
}

func (t Tools) planCopyDeletion(ctx context.Context, p copyReference) (planned command.PlannedChange[copyReference], err error) {
	copies, err := t.ListTemporaryCopies(ctx, p.Alias)
	if err != nil {
		return planned, err
	}
	i := slices.IndexFunc(copies, func(c TemporaryCopy) bool { return c.CopyName == p.CopyName })
	if i < 0 {
		return planned, unknownCopyError(p, copies)
	}
	planned.Plan = copies[i].copyReference
	system := strings.ToLower(cmp.Or(planned.Plan.Service, "PostgreSQL"))
	planned.DatabaseIdentity = approval.DatabaseIdentity{System: system, Database: p.CopyName}
	title := "Delete a copy of " + answer.ShortName(p.Alias)
	planned.View = answer.View{
		Title: title, Lead: answer.Textf("%v is deleted. The live data does not change.", answer.LiteralName(p.CopyName)),
	}.WithShortTitle(title)
	return planned, nil
}

func unknownCopyError(p copyReference, copies []TemporaryCopy) error {
	if restorepoint.IsCopyName(p.CopyName) && !(restorepoint.Copy{Name: p.CopyName}).IsTemporary() {
		release := command.RestoreReleaseInfo.Call(p.Alias, p.CopyName)
		return &ops.Error{
			Message: "“" + ops.Printable(p.CopyName, answer.MaxEchoedRunes) +
				"” is not a temporary copy. It has the data from before a restore.",
			Hint: "/db " + command.FormatCall(release) + " deletes it.", Suggestions: []ops.Suggestion{{Name: "Delete it", Call: release}},
		}
	}
	refusal := &ops.Error{
		Message: "There is no copy “" + ops.Printable(p.CopyName, answer.MaxEchoedRunes) + "” of " + answer.ShortName(p.Alias) + ".",
		Hint:    "dbbot may have deleted it after its day.",
	}
	if len(copies) > 0 {
		refusal.Hint = "There is " + answer.JoinNames(ops.Map(copies, func(c TemporaryCopy) string { return c.CopyName })) + "."
	}
	return refusal
}

func (t Tools) runCopyDeletion(ctx context.Context, _ approval.Request, p copyReference, progress ops.Progress) (answer.View, error) {
	progress("deleting "+p.CopyName, 0, 0)
	if err := t.deleteCopy(ctx, p); err != nil {
		return answer.View{}, err
	}
	return p.deletedView(), nil
}

func (c copyReference) deletedView() answer.View {
	view := answer.View{Title: "Deleted", Severity: ops.OK, Lead: answer.Textf("%v is deleted.", answer.LiteralName(c.CopyName))}
	return view.WithShortTitle("Deleted a copy of " + answer.ShortName(c.Alias))
}

// deleteCopy deletes a copy on the database's own server or at its provider.
func (t Tools) deleteCopy(ctx context.Context, p copyReference) error {
	if p.Service == "" {
		return t.Restores.DropRetainedDatabase(ctx, p.Alias, p.CopyName)
	}
	return t.Databases[p.Alias].Provider.DeleteCopy(ctx, p.CopyName)
}

func (t Tools) inspectOrphanedCopyDeletion(ctx context.Context, _ approval.Request, p copyReference) (command.ChangeOutcome, answer.View, error) {
	var exists bool
	var err error
	if provider := t.Databases[p.Alias].Provider; p.Service != "" && provider != nil {
		past, readError := provider.ReadHistory(ctx)
		exists, err = past.HasCopy(p.CopyName), readError
	} else {
		copies, readError := t.ListTemporaryCopies(ctx, p.Alias)
		exists, err = slices.ContainsFunc(copies, func(c TemporaryCopy) bool { return c.copyReference == p }), readError
	}
	if exists || err != nil {
		state := answer.Textf("%v still exists.", answer.LiteralName(p.CopyName))
		return command.ChangeNotDone, answer.NothingChangedView(state), err
	}
	return command.ChangeDone, p.deletedView(), nil
}

type ExpiredCopy struct {
	Name   string
	Delete func(context.Context) error
}

func (t Tools) ListExpiredCopies(ctx context.Context, database string, now time.Time) ([]ExpiredCopy, error) {
	copies, err := t.ListTemporaryCopies(ctx, database)
	expired := ops.Filter(copies, func(c TemporaryCopy) bool { return now.After(c.deleteAt) })
	return ops.Map(expired, func(c TemporaryCopy) ExpiredCopy {
		return ExpiredCopy{Name: c.CopyName, Delete: func(ctx context.Context) error { return t.deleteCopy(ctx, c.copyReference) }}
	}), err
}
