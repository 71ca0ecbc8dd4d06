package recovery

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// Point is the backup and the restore point from before a migration, with which people can go back.
type Point struct {
	Taken        backup.Backup // zero without a backup
	restorePoint restorepoint.Point
	past         restorepoint.History // the provider's restore points; Service is empty if there is no restore point

	migration approval.RequestID // the copy's card leads to what it has changed; may be 0
}

// PrecedeMigration returns the point as that of a request that has applied migrations.
func (p Point) PrecedeMigration(request approval.RequestID) Point {
	p.migration = request
	return p
}

// Exists reports whether there is a backup or a restore point.
func (p Point) Exists() bool { return p.Taken.ID != "" || p.past.Service != "" }

// formatArg returns the point as a command names it.
func (p Point) formatArg() string {
	if p.past.Service == "" {
		return string(p.Taken.ID)
	}
	return cmp.Or(p.restorePoint.Name, answer.FormatExactTime(p.restorePoint.At))
}

// SuggestCopy returns the button that restores the point to a copy, or none if that is impossible.
func (p Point) SuggestCopy(alias string) []ops.Suggestion {
	if !p.Exists() || p.past.NoCopyReason != "" {
		return nil
	}
	call := command.RewindLookInfo.Call(p.formatArg(), alias)
	if p.migration != 0 {
		call.Args[command.LaterMigrationArg] = strconv.FormatInt(int64(p.migration), 10)
	}
	return []ops.Suggestion{{Name: command.ViewPastDataButtonName, Call: call}}
}

// DescribeAsBeforeUndo returns notes for the result of an undo whose button uses an earlier point.
func (p Point) DescribeAsBeforeUndo() (notes []answer.Text) {
	if p.Taken.ID != "" {
		id := backups.LiteralBackupID(p.Taken.ID)
		notes = append(notes, answer.Textf("Backup from before this undo: %v%s", id, p.describeMissingTest()))
	}
	if p.past.Service != "" {
		point := backups.DescribePoint(p.restorePoint)
		notes = append(notes, answer.Textf("Restore point from before this undo: %v", point))
	}
	return notes
}

// CreatePoint creates the backup and the restore point of the plan. If that fails, the change must not run, and the
// error begins with consequence.
func (t Taker) CreatePoint(
	ctx context.Context, r approval.Request, alias string, p Plan, consequence string, progress ops.Progress,
) (created Point, err error) {
	if p.Backup == policy.BeforeMigration {
		progress("taking a backup", 0, 0)
		created.Taken, err = backups.TakeRequiredBackup(ctx, t.RequiredBackups, alias, r, consequence, progress)
		if err != nil {
			return created, err
		}
		ops.MarkCrashPoint(ctx, "backed up")
	}
	if p.RestorePoint == nil {
		return created, nil
	}
	progress("creating a restore point", 0, 0)
	provider := t.Databases[alias].Provider
	now, err := t.readDatabaseTime(ctx, alias)
	if err == nil {
		name := restorepoint.PointName(int64(r.ID), r.RequestedAt)
		showPhase := func(phase string) { progress("restore point: "+phase, 0, 0) }
		created.restorePoint, err = provider.EnsureCanRestoreNow(ctx, name, now, showPhase)
	}
	if err != nil {
		failure := &ops.Error{
			Message: consequence + ", because the restore point could not be created. " + answer.ErrorText(err),
			Hint:    "Request it again when " + p.RestorePoint.Service + " works.",
		}
		if ctx.Err() != nil { // somebody stopped the change, so this is no failure
			failure.Cause = context.Cause(ctx)
		}
		return created, failure
	}
	created.past, _ = provider.ReadHistory(ctx) // an error only affects which buttons the card has
	created.past.Service = p.RestorePoint.Service
	ops.MarkCrashPoint(ctx, "restore point made")
	return created, nil
}

// readDatabaseTime returns the time of the database server, because a restore to a point in time uses that clock.
func (t Taker) readDatabaseTime(ctx context.Context, database string) (time.Time, error) {
	header, clock := postgres.QueryFile[struct{ Now time.Time }](ctx, t.Reader, database, "clock")
	switch {
	case header.Down != nil:
		return time.Time{}, header.Down
	case clock.Fault != nil:
		return time.Time{}, errors.Join(&ops.Error{Message: "The database did not return its time."}, clock.Fault)
	}
	return clock.Value.Now.UTC(), nil
}

func (p Point) ListNotes() []answer.Text {
	if p.Taken.ID == "" {
		return nil
	}

	id := backups.LiteralBackupID(p.Taken.ID)
	if p.Taken.IsTestRestored() {
		return []answer.Text{answer.Textf("Backup taken and verified before: %v", id)}
	}
	return []answer.Text{answer.Textf("Backup taken before: %v%s", id, p.describeMissingTest())}
}

// describeMissingTest returns the words to append to the backup's id if it has had no test restore.
func (p Point) describeMissingTest() string {
	switch {
	case p.Taken.IsTestRestored():
		return ""
	case p.Taken.IsOnlyRead():
		return " (" + backups.OnlyReadText + ")"
	}
	return " (not verified)"
}

// AddSection lets people look at the data from before a change. The card of that copy offers to restore it.
func (p Point) AddSection(view answer.View, alias string) answer.View {
	view.Notes = append(view.Notes, p.ListNotes()...)
	section := answer.Section{
		ID:       "restore_point",
		Title:    "Restore point",
		Severity: ops.OK,
		Summary:  answer.Textf("the backup %v%s", backups.LiteralBackupID(p.Taken.ID), p.describeMissingTest()),
	}
	switch {
	case p.past.Service != "":
		section.Summary = append(backups.DescribePoint(p.restorePoint), answer.Span{Text: ", at " + p.past.Service})
		if !p.restorePoint.ExpiresAt.IsZero() {
			expiry := answer.MomentSpan(p.restorePoint.ExpiresAt)
			section.Lines = []answer.Text{answer.Textf("It is kept until %v.", expiry)}
		}
	case p.Taken.ID == "":
		return view
	}
	section.Buttons = ops.Map(p.SuggestCopy(alias), command.NewSuggestionButton)
	if len(section.Buttons) == 0 && p.past.NoRestoreReason == "" {
		restore := answer.LiteralSpan("/db " + command.FormatCall(command.RewindLiveInfo.Call(p.formatArg(), alias)))
		section.Lines = append(section.Lines, answer.Textf("To go back to it: %v", restore))
	}
	view.AddSection(section)
	if view.Short != nil {
		lines := append([]answer.Text{answer.Figure("Restore point:", section.Summary)}, section.Lines...)
		view.Short.AddParagraph(ops.NoSeverity, lines...).Buttons = section.Buttons
	}
	return view
}

// FindPoint finds the backup and the restore point of an earlier request by their names.
func (t Taker) FindPoint(ctx context.Context, r approval.Request, alias string, p Plan) (found Point) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), command.OutcomeReadTimeout)
	defer cancel()
	if p.Backup == policy.BeforeMigration {
		k, _ := t.Backups.ReadDatabaseBackups(ctx, ops.Target{Database: alias})
		if b := k.FindByRequest(r); b != nil {
			found.Taken = *b
		}
	}
	provider := t.Databases[alias].Provider
	if p.RestorePoint == nil || provider == nil {
		return found
	}
	past, err := provider.ReadHistory(ctx)
	point, exists := past.FindPoint(restorepoint.PointName(int64(r.ID), r.RequestedAt))
	if !exists { // the start time is by the clock of dbbot's own database, before anything ran
		point = restorepoint.Point{At: r.StartedAt.UTC()}
	}
	if err == nil && (exists || past.CanRestoreMoment(r.StartedAt)) {
		found.restorePoint = point
		found.past = past
	}
	return found
}

// RunAfterRecoveryPoint calls run only if the recovery point could be created, and adds that point to the result.
func (t Taker) RunAfterRecoveryPoint(
	ctx context.Context, r approval.Request, alias string, p Plan, progress ops.Progress,
	run func() (answer.View, error),
) (answer.View, error) {
	point, err := t.CreatePoint(ctx, r, alias, p, "Nothing was run", progress)
	if err != nil {
		return answer.View{}, err
	}

	view, err := run()
	t.RequiredBackups.PruneLocalCopies(ctx, point.Taken, true) // a failed statement may have committed a part
	if err != nil {
		return view.WithNotes(point.ListNotes()...), err
	}
	return point.AddSection(view, alias), nil
}

// DescribeRecoveryPoint names the backup or the restore point of an earlier request. It is nil if there is none now.
func (t Taker) DescribeRecoveryPoint(
	ctx context.Context, r approval.Request, alias string, p Plan,
) answer.Text {
	switch found := t.FindPoint(ctx, r, alias, p); {
	case found.Taken.ID != "":
		return answer.Textf("The backup %v from before %s has the old values.",
			backups.LiteralBackupID(found.Taken.ID), r.ID)
	case found.past.Service != "":
		return answer.Textf("The restore point from before %s has the old values: %v.",
			r.ID, backups.DescribePoint(found.restorePoint))
	}
	return nil
}
