package restores

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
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
	migration, err := t.readLaterMigration(ctx, wanted.Target.Database, wanted.typedRequest)
	if err != nil {
		return command.PlannedChange[rewindPlan]{}, err
	}
	wanted.migration = migration

	hasStore := t.Databases[wanted.Target.Database].FindBackups() != nil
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
			Migration:  wanted.migration,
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
	copyName := formatCopyName(b.ID)
	copies, err := t.Restores.ListInspectionCopies(ctx, wanted.Target.Database)
	if err != nil {
		return command.PlannedChange[rewindPlan]{}, err
	}
	if i := slices.IndexFunc(copies, func(l restore.RetainedDatabase) bool { return l.Name == copyName }); i >= 0 {
		return command.PlannedChange[rewindPlan]{}, t.existingCopyError(ctx, b, copies[i], wanted.migration)
	}
	replacement, err := t.planCopyReplacement(ctx, wanted, copies)
	if err != nil {
		return command.PlannedChange[rewindPlan]{}, err
	}
	planned, err := t.planRestore(ctx, wantedRestore{
		target: wanted.Target, id: string(b.ID), newDatabase: copyName, isCopy: true, tables: wanted.tables,
		freedBytes: replacement.deleted.Bytes,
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
	replacement.addToPlan(&planned.View)
	t.warnOfLaterBackup(ctx, &planned.View, wanted.wantedPoint, b)

	return command.PlannedChange[rewindPlan]{
		Plan: rewindPlan{
			Alias: wanted.Target.Database, Point: restorepoint.Point{At: b.Started.UTC()}, RestorePlan: &planned.Plan,
			IsOnOtherServer: planned.Plan.SystemID != b.Server.SystemID, ReplacedCopy: replacement.deleted.Name,
			Migration: wanted.migration,
		},
		View: planned.View, DatabaseIdentity: planned.DatabaseIdentity,
	}, nil
}

func formatCopyName(id backup.ID) string {
	return strings.NewReplacer("-", "_", ".", "_").Replace(string(id))
}

// existingCopyError has the findings and the buttons of the copy's card, as they are now.
func (t Tools) existingCopyError(
	ctx context.Context, b backup.Backup, existing restore.RetainedDatabase, migration laterMigration,
) error {
	plan := rewindPlan{Alias: b.Database, Point: restorepoint.Point{At: b.Started}, RestorePlan: &RestorePlan{ID: b.ID}}
	plan.Migration = migration
	compared := t.compareWithCopy(ctx, plan, existing.Name, nil, func(string, int64, int64) {})
	compared.rowCounts = restore.DataLoss{}

	where := answer.Textf("The data from %v is already in the database %s.",
		answer.MomentSpan(b.Started), existing.Name)
	omitted := answer.NonEmptyLines(compared.missing.withoutRows.Describe())
	lines := slices.Concat([]answer.Text{where}, omitted, compared.describeTables())
	refusal := ops.NewError(answer.JoinTexts(" ", lines...),
		ops.Textf("dbbot deletes this copy %v.", ops.Time(existing.DropAt)), nil)

	refusal.Suggestions = toSuggestions(listButtons(plan, existing.Name, compared))
	return refusal
}

// warnOfLaterBackup says so if the backup of a plan is from after the moment that the person has named.
func (t Tools) warnOfLaterBackup(ctx context.Context, view *answer.View, wanted wantedPoint, b backup.Backup) {
	at, isTime, err := t.ParseTimeOrLastRelease(ctx, wanted.Target, wanted.TypedPoint)
	if err != nil || !isTime || !b.Started.After(at) {
		return
	}

	view.Lead = answer.JoinTexts(" ", describeLaterBackup(at), view.Lead)
	view.Short.AddWithSeverity(answer.Paragraph(ops.Warning, describeLaterBackup(at)))
}

func (t Tools) createTemporaryCopy(ctx context.Context, request approval.Request, plan rewindPlan, progress ops.Progress) (answer.View, error) {
	if plan.RestorePlan != nil {
		if err := t.deleteReplacedCopy(ctx, plan, progress); err != nil {
			return answer.View{}, err
		}

		dropAt := time.Now().Add(restorepoint.TemporaryCopyTTL).UTC().Truncate(time.Second)
		destination := service.Destination{Name: plan.RestorePlan.DatabaseName, DropAt: dropAt, Tables: plan.RestorePlan.Tables}
		origin, progress := service.OriginOf(request), command.WithRemainingTime(progress)
		result, err := t.Restores.Restore(ctx, plan.Alias, plan.RestorePlan.ID, destination, origin, progress)
		if err != nil {
			return plan.RestorePlan.notRestoredView(result.Leftovers), err
		}

		compared := t.compareWithCopy(ctx, plan, result.Name, result.CopiedTables, progress)
		return t.temporaryCopyView(restoredView(plan.Alias, result), plan, result.Name, compared), nil
	}
	copyName := restorepoint.TemporaryCopyName(int64(request.ID), request.RequestedAt)
	if err := t.Databases[plan.Alias].Provider.CreateCopy(ctx, plan.Point, copyName, func(phase string) { progress(phase, 0, 0) }); err != nil {
		return answer.View{}, err
	}

	compared := t.compareWithCopy(ctx, plan, copyName, nil, progress)
	return t.temporaryCopyView(answer.View{}, plan, copyName, compared), nil
}

func (t Tools) cleanUpOrphanedCopyCreation(ctx context.Context, request approval.Request, plan rewindPlan) (command.ChangeOutcome, answer.View, error) {
	if plan.RestorePlan != nil {
		outcome, view, err := t.cleanUpAndInspectOrphanedRestore(ctx, request, *plan.RestorePlan)
		if outcome == command.ChangeDone {
			view = t.temporaryCopyView(view, plan, plan.RestorePlan.DatabaseName, copyComparison{})
		}
		return outcome, view, err
	}

	copyName := restorepoint.TemporaryCopyName(int64(request.ID), request.RequestedAt)
	past, exists, err := t.waitUntilCopyExists(ctx, plan.Alias, copyName)
	switch {
	case err != nil:
		return command.ChangeUnclear, answer.View{}, err
	case exists:
		view := t.temporaryCopyView(answer.View{}, plan, copyName, copyComparison{})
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
	wanted := wantedCopy{wantedPoint: point, replaced: v.Word(command.ReplacedCopyArg)}
	wanted.typedRequest = v.Word(command.LaterMigrationArg)
	for name := range strings.FieldsFuncSeq(v.Word(command.CopiedTablesArg), func(r rune) bool { return r == ',' }) {
		wanted.tables = append(wanted.tables, strings.TrimSpace(strings.ReplaceAll(name, `"`, "")))
	}
	return wanted, target, err
}

type wantedCopy struct {
	wantedPoint
	tables   []string
	replaced string // a backup or its copy, as typed; may be empty

	typedRequest string         // may be empty
	migration    laterMigration // of that request
}
