package restores

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
)

// CreateTemporaryCopyCommand makes a copy of earlier data next to the live database. dbbot deletes the copy after a day.
func CreateTemporaryCopyCommand(t Tools) command.Command {
	return command.ChangeCommand(command.Change[wantedCopy, rewindPlan]{
		CommandInfo: command.RewindLookInfo,
		Parse:       parseCopyRequest, Plan: t.planTemporaryCopy, DescribeDifference: describeRewindDifference,
		Run: t.createTemporaryCopy, InspectOrphaned: t.cleanUpOrphanedCopyCreation,
		ApprovalCovers: func(was, is rewindPlan) bool {
			useBackups := was.RestorePlan != nil && is.RestorePlan != nil
			return useBackups && was.Alias == is.Alias && was.RestorePlan.approvalCovers(*is.RestorePlan)
		},
	})
}

func copyPlanTitle(target ops.Target) string {
	return "Restore earlier data of " + answer.ShortName(target.Database) + " to a copy"
}

const deletedAfterDayText = "dbbot deletes the copy after a day."

func (t Tools) planTemporaryCopy(ctx context.Context, wanted wantedCopy) (command.PlannedChange[rewindPlan], error) {
	hasStore := t.Databases[wanted.Target.Database].Backups != nil
	if t.meansDbbotBackup(wanted.wantedPoint) || hasStore && wanted.tables != nil {
		return t.planTemporaryCopyOfBackup(ctx, wanted)
	}
	past, point, err := t.findProviderPoint(ctx, wanted.wantedPoint)
	if err == nil && past.NoCopyReason != "" {
		if hasStore {
			wanted.TypedPoint = point.At.UTC().Format(time.RFC3339)
			return t.planTemporaryCopyOfBackup(ctx, wanted)
		}
		err = &ops.Error{
			Message: past.NoCopyReason,
			Hint:    "You can copy one of dbbot's backups instead: /db backup list " + command.QuoteArg(wanted.Target.Database),
		}
	}
	if err != nil {
		return command.PlannedChange[rewindPlan]{}, err
	}
	beginning := answer.Text{{Text: past.Service + " copies " + past.Scope + " with its data from "}}
	view := answer.View{
		Title: "Copy earlier data of " + answer.ShortName(wanted.Target.Database), Severity: ops.OK,
		Lead: slices.Concat(beginning, backups.DescribePoint(point),
			answer.PlainText(". The live data does not change. "+deletedAfterDayText)),
		Parts: []answer.Part{answer.SectionPart("Databases in it", answer.LiteralNames(past.Databases)).WithID("databases")},
		Notes: answer.NonEmptyLines(past.CopyCost),
	}
	return command.PlannedChange[rewindPlan]{
		Plan: rewindPlan{
			Alias: wanted.Target.Database, Service: past.Service, Place: past.Scope, Point: point,
			CanPutBack: past.NoRestoreReason == "",
		},
		View: view.WithShortTitle(copyPlanTitle(wanted.Target)), DatabaseIdentity: providerIdentity(past),
	}, nil
}

// planTemporaryCopyOfBackup plans a restore into a new database. Its name comes from the id of the backup, so that a second copy of the
// same backup is refused.
func (t Tools) planTemporaryCopyOfBackup(ctx context.Context, wanted wantedCopy) (command.PlannedChange[rewindPlan], error) {
	_, b, err := t.FindBackupBeforeOrOldest(ctx, wanted.Target, wanted.TypedPoint)
	if err != nil {
		return command.PlannedChange[rewindPlan]{}, err
	}
	copyName := strings.NewReplacer("-", "_", ".", "_").Replace(string(b.ID))
	copies, err := t.Restores.ListInspectionCopies(ctx, wanted.Target.Database)
	if err != nil {
		return command.PlannedChange[rewindPlan]{}, err
	}
	if i := slices.IndexFunc(copies, func(l restore.RetainedDatabase) bool { return l.Name == copyName }); i >= 0 {
		return command.PlannedChange[rewindPlan]{}, ops.NewError(
			ops.Textf("The data of %s is already in the database %s.", b.ID, copyName),
			ops.Textf("dbbot deletes this copy %v.", ops.Time(copies[i].DropAt)), nil)
	}
	planned, err := t.planRestore(ctx, wantedRestore{
		target: wanted.Target, id: string(b.ID), newDatabase: copyName, isCopy: true, tables: wanted.tables,
	})
	if err != nil {
		return command.PlannedChange[rewindPlan]{}, err
	}
	planned.View.Title = "Copy earlier data of " + answer.ShortName(wanted.Target.Database)
	planned.View.Short.Title = copyPlanTitle(wanted.Target)
	planned.View.Short.AddParagraph(ops.NoSeverity, answer.PlainText(deletedAfterDayText))
	planned.View.Lead = answer.Text{
		{Text: "dbbot restores the backup from "},
		answer.MomentSpan(b.Started),
		{Text: " into the new database "},
		answer.LiteralName(copyName),
		{Text: ". The live database does not change. " + deletedAfterDayText},
	}
	return command.PlannedChange[rewindPlan]{
		Plan: rewindPlan{
			Alias: wanted.Target.Database, Point: restorepoint.Point{At: b.Started.UTC()}, RestorePlan: &planned.Plan,
			IsOnOtherServer: planned.Plan.SystemID != b.Server.SystemID,
		},
		View: planned.View, DatabaseIdentity: planned.DatabaseIdentity,
	}, nil
}

func (t Tools) createTemporaryCopy(ctx context.Context, request approval.Request, plan rewindPlan, progress ops.Progress) (answer.View, error) {
	if plan.RestorePlan != nil {
		dropAt := time.Now().Add(restorepoint.TemporaryCopyTTL).UTC().Truncate(time.Second)
		destination := service.Destination{Name: plan.RestorePlan.DatabaseName, DropAt: dropAt, Tables: plan.RestorePlan.Tables}
		origin, progress := service.OriginOf(request), command.WithRemainingTime(progress)
		result, err := t.Restores.Restore(ctx, plan.Alias, plan.RestorePlan.ID, destination, origin, progress)
		if err != nil {
			return plan.RestorePlan.notRestoredView(result.Leftovers), err
		}
		return t.temporaryCopyView(restoredView(plan.Alias, result), plan, result.Name, t.compareWithBackup(ctx, plan, result.CopiedTables)), nil
	}
	copyName := restorepoint.TemporaryCopyName(int64(request.ID), request.RequestedAt)
	if err := t.Databases[plan.Alias].Provider.CreateCopy(ctx, plan.Point, copyName, func(phase string) { progress(phase, 0, 0) }); err != nil {
		return answer.View{}, err
	}
	return t.temporaryCopyView(answer.View{}, plan, copyName, restore.DataLoss{}), nil
}

// maxShownChangedTables is how many tables with changed rows the card names.
const maxShownChangedTables = 6

// compareWithBackup returns a zero DataLoss if the databases could not be compared. It omits the changes that a partial copy cannot undo.
func (t Tools) compareWithBackup(ctx context.Context, p rewindPlan, copiedTables []string) restore.DataLoss {
	preview, err := t.Restores.PreviewRestore(ctx, p.Alias, p.RestorePlan.ID, service.Destination{ReplacesLive: true})
	if err != nil || preview.Current.DataLoss == nil {
		return restore.DataLoss{}
	}

	loss := *preview.Current.DataLoss
	isCopied := func(table restore.TableChange) bool {
		return copiedTables == nil || slices.Contains(copiedTables, table.Name)
	}
	loss.ChangedTables = ops.Filter(loss.ChangedTables, isCopied)
	return loss
}

// maxTableButtons is how many buttons for one table the card has.
const maxTableButtons = 3

// restoreTableButtons lets people choose a table if several have fewer rows than the copy, because the application may have deleted the rows
// of the others itself. The root of a cascade comes first, because its rows bring the others along.
func restoreTableButtons(difference restore.DataLoss, copyName, alias string) (buttons []answer.Button) {
	smaller := ops.Filter(difference.ChangedTables, restore.TableChange.HasLostRows)
	if len(smaller) < 2 {
		return nil
	}

	roots := ops.Filter(smaller, func(t restore.TableChange) bool { return !t.IsCascaded })
	smaller = append(roots, ops.Filter(smaller, func(t restore.TableChange) bool { return t.IsCascaded })...)
	for _, table := range smaller[:min(len(smaller), maxTableButtons)] {
		name := strings.TrimPrefix(table.Name, "public.")
		call := ops.CommandCall{Path: command.RestoreRowsInfo.Path, Args: ops.Args{"copy": copyName, "database": alias, command.TableArg: table.Name}}
		buttons = append(buttons, answer.Button{
			Name: "Restore " + answer.ShortName(name), Call: call,
			Confirm: command.NewRequestConfirm("Restore missing rows?", "dbbot copies the rows that the live table "+answer.ShortName(name)+" lacks."),
		})
	}
	return buttons
}

func describeChangedTables(difference restore.DataLoss) []answer.Text {
	lines := answer.PrintableLines(DescribeDataLoss(difference))
	if hidden := len(lines) - maxShownChangedTables; hidden > 0 {
		lines = append(lines[:maxShownChangedTables:maxShownChangedTables], answer.Textf("%s more have changed.", ops.FormatCount(hidden, "table")))
	}
	return lines
}

// temporaryCopyView names the copy. It does not show the address, because that would open the copy to everybody in the channel.
func (t Tools) temporaryCopyView(view answer.View, p rewindPlan, copyName string, difference restore.DataLoss) answer.View {
	view.Title, view.Severity = "Earlier data of "+answer.ShortName(p.Alias), max(view.Severity, ops.OK)
	kind, access := "copy", "Its address and logins are in the console of "+p.Service+"."
	if p.RestorePlan != nil {
		kind, access = "database", "It is on the same server. Connect with the same address and login, and this name."
	}
	if t.Databases[p.Alias].HasQueryLogin {
		access = "To read it: /db query SELECT … " + command.QuoteArg(p.Alias) + " " + command.CopyArg + "=" + copyName + "."
	}
	if p.IsOnOtherServer {
		access = "It is on the server of restore_url."
	}
	view.Lead = answer.Textf("The data from %v is in the %s %v.", answer.MomentSpan(p.Point.At), kind, answer.LiteralName(copyName))
	until := answer.MomentSpan(time.Now().Add(restorepoint.TemporaryCopyTTL))
	section := answer.Section{
		ID: "copy", Title: "Copy",
		Summary: answer.Text{answer.LiteralName(copyName), {Text: ", until "}, until},
		Lines:   append(describeChangedTables(difference), answer.NonEmptyLines(access)...),
	}
	if t.CanRunStatements {
		section.Buttons = append(section.Buttons, answer.Button{
			Name: command.CopyRowsBackText, Style: answer.Primary,
			Call:    command.RestoreRowsInfo.Call(copyName, p.Alias),
			Confirm: command.NewRequestConfirm("Restore missing rows?", "dbbot copies the rows that the live database lacks."),
		})
		section.Buttons = append(section.Buttons, restoreTableButtons(difference, copyName, p.Alias)...)
	}
	var putBack ops.CommandCall
	switch {
	case p.RestorePlan != nil:
		putBack = command.RestoreOverInfo.Call(string(p.RestorePlan.ID), p.Alias)
	case p.CanPutBack:
		putBack = command.RewindLiveInfo.Call(cmp.Or(p.Point.Name, answer.FormatExactTime(p.Point.At)), p.Alias)
	}
	if !putBack.IsZero() {
		section.Buttons = append(section.Buttons,
			command.RestoreDataButton(putBack, command.DataLossWarning(p.Point.At)))
	}
	section.Buttons = append(section.Buttons, answer.Button{Name: "Delete copy", Call: command.RewindForgetInfo.Call(copyName, p.Alias)})
	view.AddSection(section)

	if view.Short == nil { // a copy at the provider has no report of a restore
		view.Short = answer.NewShort(ops.OK, "")
	}
	view.Short.Title, view.Short.Lead = "Restored earlier data of "+answer.ShortName(p.Alias)+" to a copy", view.Lead
	view.Short.AddParagraph(ops.NoSeverity, describeChangedTables(difference)...)
	view.Short.Buttons = section.Buttons
	view.Short.Notes = append(view.Short.Notes, answer.Textf("%s dbbot deletes the copy %v.", access, until))
	return view
}

func (t Tools) cleanUpOrphanedCopyCreation(ctx context.Context, request approval.Request, plan rewindPlan) (command.ChangeOutcome, answer.View, error) {
	if plan.RestorePlan != nil {
		outcome, view, err := t.cleanUpAndInspectOrphanedRestore(ctx, request, *plan.RestorePlan)
		if outcome == command.ChangeDone {
			view = t.temporaryCopyView(view, plan, plan.RestorePlan.DatabaseName, restore.DataLoss{})
		}
		return outcome, view, err
	}

	copyName := restorepoint.TemporaryCopyName(int64(request.ID), request.RequestedAt)
	past, exists, err := t.waitUntilCopyExists(ctx, plan.Alias, copyName)
	switch {
	case err != nil:
		return command.ChangeUnclear, answer.View{}, err
	case exists:
		view := t.temporaryCopyView(answer.View{}, plan, copyName, restore.DataLoss{})
		if past.IsCopyBeingCreated(copyName) {
			view = view.WithNotes(answer.PlainText(plan.Service + " is still creating it. " + past.CopyCost))
		}
		return command.ChangeDone, view, nil
	}

	state := answer.PlainText(plan.Service + " did not create the copy.")
	return command.ChangeNotDone, answer.NothingChangedView(state), nil
}

// FindTemporaryCopy returns an *ops.Error unless the database has this copy, and dbbot can connect to it.
func (t Tools) FindTemporaryCopy(ctx context.Context, database, copyName string) (TemporaryCopy, error) {
	copies, err := t.ListTemporaryCopies(ctx, database)
	if err != nil {
		return TemporaryCopy{}, err
	}
	i := slices.IndexFunc(copies, func(c TemporaryCopy) bool { return c.CopyName == copyName })
	switch {
	case i < 0:
		look := command.RewindLookInfo.Call(command.Latest, database)
		return TemporaryCopy{}, &ops.Error{
			Message:     "There is no copy " + answer.ShortName(copyName) + " of " + answer.ShortName(database) + ".",
			Hint:        "To restore earlier data to a copy: /db restore " + command.QuoteArg(database),
			Suggestions: []ops.Suggestion{{Name: command.ViewPastDataButtonName, Call: look}},
		}
	case copies[i].Service != "" && copies[i].ProviderHost == "":
		return TemporaryCopy{}, &ops.Error{
			Message: copies[i].Service + " has no address yet for " + answer.ShortName(copyName) + ".",
			Hint:    "Try again in a minute.",
		}
	}
	return copies[i], nil
}

// parseCopyRequest also reads the tables that the copy is limited to.
func parseCopyRequest(v command.Values) (wantedCopy, ops.Target, error) {
	point, target, err := parseUnambiguousPoint(v)
	wanted := wantedCopy{wantedPoint: point}
	for name := range strings.FieldsFuncSeq(v.Word(command.CopiedTablesArg), func(r rune) bool { return r == ',' }) {
		wanted.tables = append(wanted.tables, strings.TrimSpace(strings.ReplaceAll(name, `"`, "")))
	}
	return wanted, target, err
}

type wantedCopy struct {
	wantedPoint
	tables []string
}
