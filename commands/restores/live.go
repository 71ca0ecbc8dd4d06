package restores

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

func RewindLiveCommand(t Tools) command.Command {
	return command.ChangeCommand(command.Change[wantedPoint, rewindPlan]{
		CommandInfo: command.RewindLiveInfo,
		Parse:       parseUnambiguousPoint, Plan: t.planRewindLive, DescribeDifference: describeRewindDifference,
		Run: t.backUpIfNeededAndRewindLive, InspectOrphaned: t.determineOrphanedRewindOutcome,
	})
}

func (t Tools) planRewindLive(ctx context.Context, wanted wantedPoint) (command.PlannedChange[rewindPlan], error) {
	if t.meansDbbotBackup(wanted) {
		_, b, err := t.FindBackupBeforeOrOldest(ctx, wanted.Target, wanted.TypedPoint)
		if err != nil {
			return command.PlannedChange[rewindPlan]{}, err
		}
		restoreOver := command.RestoreOverInfo.Call(string(b.ID), wanted.Target.Database)
		return command.PlannedChange[rewindPlan]{}, &ops.Error{
			Message: "Restore this backup of dbbot instead: " + string(b.ID) + ".",
			Hint:    "Type /db " + command.FormatCall(restoreOver), Suggestions: []ops.Suggestion{{Name: "Restore it", Call: restoreOver}},
		}
	}
	past, point, err := t.findProviderPoint(ctx, wanted)
	switch {
	case err != nil:
		return command.PlannedChange[rewindPlan]{}, err
	case past.NoRestoreReason != "":
		look := command.RewindLookInfo.Call(wanted.TypedPoint, wanted.Target.Database)
		return command.PlannedChange[rewindPlan]{}, &ops.Error{
			Message: past.NoRestoreReason, Hint: "You can restore the old data to a copy instead.",
			Suggestions: []ops.Suggestion{{Name: command.ViewPastDataButtonName, Call: look}},
		}
	case !past.RetainsPresentState && t.Databases[wanted.Target.Database].Backups == nil:
		return command.PlannedChange[rewindPlan]{}, &ops.Error{
			Message: past.Service + " does not keep the current data, and no backup store is configured.",
			Hint: t.Advisor.AdviseForProduction(wanted.Target, hostvar.Backups,
				"Add backup: {store: …} to the database in dbbot.yml.") + " dbbot then takes a backup first.",
		}
	}
	erasures, err := ListErasures(ctx, t.Requests, wanted.Target.Database, point.At)
	if err != nil {
		return command.PlannedChange[rewindPlan]{}, err
	}

	view := rewindPlanView(wanted.Target, past, point)
	view.AddResults(erasures.ErasureSections()...)
	t.addUndoneByPoint(ctx, &view, wanted.Target.Database, point)
	t.addSchemaDifferences(ctx, &view, wanted.Target.Database, point)
	return command.PlannedChange[rewindPlan]{
		Plan: rewindPlan{Alias: wanted.Target.Database, Service: past.Service, Place: past.Scope, Point: point, Databases: past.Databases},
		View: view, DatabaseIdentity: providerIdentity(past),
	}, nil
}

// schemaComparer is a provider that can compare the current schema with an earlier one.
type schemaComparer interface {
	CompareSchemas(ctx context.Context, to restorepoint.Point) (byDatabase map[string][]string, ok bool, err error)
}

// schemaCompareTimeout limits the comparison, because the card waits for it.
const schemaCompareTimeout = 15 * time.Second

// addSchemaDifferences shows what the rewind removes from the schema and what it brings back. The rewind is possible even if the
// comparison fails.
func (t Tools) addSchemaDifferences(ctx context.Context, view *answer.View, database string, to restorepoint.Point) {
	provider, can := command.FindProviderFeature[schemaComparer](t.Databases[database].Provider)
	if !can {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, schemaCompareTimeout)
	defer cancel()
	differences, compared, err := provider.CompareSchemas(ctx, to)
	switch {
	case err != nil:
		view.AddSection(answer.Section{ID: "schema", Title: "Schema", Summary: answer.PlainText("not compared: " + answer.ErrorText(err))})
		view.Short.AddParagraph(ops.Unknown, answer.PlainText("dbbot could not compare the schemas. "+answer.ErrorText(err)))
		return
	case compared && len(differences) == 0:
		view.AddSection(answer.Section{ID: "schema", Title: "Schema", Summary: answer.PlainText("unchanged since then")})
		view.Short.AddParagraph(ops.OK, answer.PlainText("The schema has not changed since then."))
	}
	for _, name := range slices.Sorted(maps.Keys(differences)) {
		title := "Schema of " + ops.PrintableName(name) + ": + returns, - is removed"
		view.AddCode(title, strings.Join(differences[name], "\n"))
		view.Short.AddCode(title, strings.Join(differences[name], "\n"))
	}
}

// rewindPlanView shows first what is lost, then which databases the provider returns to the earlier moment.
func rewindPlanView(target ops.Target, past restorepoint.History, point restorepoint.Point) answer.View {
	retention := "dbbot first takes a backup of " + answer.ShortName(target.Database) +
		". If that fails, nothing changes."
	if past.RetainsPresentState {
		retention = "The provider keeps the current data as a copy."
	}

	beginning := answer.Text{{Text: past.Service + " returns " + past.Scope + " to its data from "}}
	view := answer.View{
		Title: "Restore earlier data of " + answer.ShortName(target.Database), Severity: ops.Critical,
		Lead: slices.Concat(beginning, backups.DescribePoint(point), answer.PlainText(". "+retention)),
	}
	view.AddSection(answer.Section{
		ID: "lost", Title: "Lost", Severity: ops.Critical, Summary: describeLossPeriod(point.At, time.Now()),
	})
	section := answer.Section{
		ID: "returning_databases", Title: "Databases that return", Summary: answer.LiteralNames(past.Databases),
	}
	if others := len(past.Databases) - 1; others > 0 {
		section.Severity = ops.Critical
		section.Lines = answer.NonEmptyLines(fmt.Sprintf("Not only %s returns: %s cannot be excluded.",
			answer.ShortName(target.Database), ops.FormatCount(others, "other")))
	}
	view.AddSection(section)
	view.Notes = answer.NonEmptyLines(cmp.Or(past.OutageWarning, "Connections fail for a few seconds. Addresses and logins do not change."))

	view.Short = answer.NewShort(ops.Critical, "Replace "+answer.ShortName(target.Database)+" with its earlier data")
	view.Short.AddParagraph(ops.Critical, describeLostChanges(point.At))
	if len(past.Databases) > 1 || past.IsWholeServer {
		view.Short.AddParagraph(ops.Critical, answer.Textf("%v %s restores all of %s: %v.",
			answer.StrongSpan("Other databases go back too."), past.Service, past.Scope, answer.LiteralNames(past.Databases)))
	}
	view.Short.AddParagraph(ops.NoSeverity, answer.PlainText(retention))
	view.Short.AddParagraph(ops.NoSeverity, view.Notes...)
	view.Short.Notes = []answer.Text{answer.Textf("%s · %v", past.Service, backups.DescribePoint(point))}
	return view
}

func (t Tools) backUpIfNeededAndRewindLive(ctx context.Context, request approval.Request, plan rewindPlan, progress ops.Progress) (answer.View, error) {
	provider := t.Databases[plan.Alias].Provider
	past, err := provider.ReadHistory(ctx)
	if err != nil {
		return answer.View{}, err
	}
	erasures, err := ListErasures(ctx, t.Requests, plan.Alias, plan.Point.At)
	if err != nil {
		return answer.View{}, err
	}
	copyName := restorepoint.RetainedCopyName(int64(request.ID), request.RequestedAt)
	retained, failureView := providerCopySection(plan.Service, plan.Alias, copyName), answer.View{}
	if !past.RetainsPresentState {
		taken, err := backups.TakeRequiredBackup(ctx, t.RequiredBackups, plan.Alias, request, "Nothing was restored",
			progress)
		if err != nil {
			return answer.View{}, err
		}
		id := taken.ID
		retained = answer.Section{
			ID: "kept", Title: "Kept",
			Summary: answer.Text{{Text: "the previous data is the backup "}, backups.LiteralBackupID(id)},
			Buttons: []answer.Button{command.RestoreDataButton(command.RestoreOverInfo.Call(string(id), plan.Alias),
				"The previous data replaces the current data.")},
		}
		failureView.AddSection(retained)
		failureView.Short = answer.NewShort(ops.Critical, "The restore of "+answer.ShortName(plan.Alias)+" failed")
		addRetainedData(failureView.Short, retained)
	}
	replaced := t.rememberHistories(ctx, plan.Alias, request)
	if err := provider.RestoreInPlace(ctx, plan.Point, copyName, func(phase string) { progress(phase, 0, 0) }); err != nil {
		return failureView, err
	}

	view := plan.rewoundView(retained)
	view.AddResults(erasures.ErasureSections()...)
	if t.Databases[plan.Alias].Backups != nil {
		err := t.Restores.RecordRestore(ctx, plan.Alias, plan.Point.At)
		view = view.WithNotes(answer.PrintableLines(backup.DescribeUnrecordedRestore(err))...)
	}
	t.addUndoneToResult(ctx, &view, plan.Alias, replaced)
	return view, nil
}

func (r rewindPlan) rewoundView(retained answer.Section) answer.View {
	view := answer.View{
		Title: answer.ShortName(r.Alias) + " is restored", Severity: ops.OK,
		Lead:  answer.Text{answer.LiteralName(r.Alias), {Text: " has its data from "}, answer.MomentSpan(r.Point.At), {Text: " again."}},
		Parts: []answer.Part{answer.SectionPart("Restored", answer.LiteralNames(r.Databases)).WithID("restored")},
	}
	view.AddSection(retained)

	view = view.WithShortTitle("Replaced " + answer.ShortName(r.Alias) + " with its earlier data")
	if len(r.Databases) > 1 {
		view.Short.AddParagraph(ops.NoSeverity, answer.Textf("%s restored %v.", r.Service, answer.LiteralNames(r.Databases)))
	}
	addRetainedData(view.Short, retained)
	return view
}

// addRetainedData says where the data from before the restore is, with the buttons that restore or delete it.
func addRetainedData(short *answer.View, retained answer.Section) {
	short.AddParagraph(ops.NoSeverity, answer.Textf("You can undo this: %v.", retained.Summary)).Buttons = retained.Buttons
}

// ResumableRewindProviders returns the providers, by database, that do not finish an orphaned rewind by themselves.
func (t Tools) ResumableRewindProviders() map[string]restorepoint.ResumableService {
	services := map[string]restorepoint.ResumableService{}
	for name, database := range t.Databases {
		if provider, isResumable := command.FindProviderFeature[restorepoint.ResumableService](database.Provider); isResumable {
			services[name] = provider
		}
	}
	return services
}

func (t Tools) determineOrphanedRewindOutcome(ctx context.Context, request approval.Request, plan rewindPlan) (command.ChangeOutcome, answer.View, error) {
	copyName := restorepoint.RetainedCopyName(int64(request.ID), request.RequestedAt)
	past, exists, err := t.waitUntilCopyExists(ctx, plan.Alias, copyName)
	switch {
	case err != nil:
		return command.ChangeUnclear, answer.View{}, err
	case exists:
		view := plan.rewoundView(providerCopySection(plan.Service, plan.Alias, copyName))
		t.addUndoneToResult(ctx, &view, plan.Alias, t.findHistoriesBefore(ctx, plan.Alias, request))
		progress := answer.NonEmptyLines(past.NoRestoreReason) // the provider has begun, and needs some more minutes
		return command.ChangeDone, view.WithNotes(progress...), nil
	case !past.RetainsPresentState:
		state := plan.Service + " does not say whether the restore has started. Check its console."
		return command.ChangeUnclear, answer.UnknownOutcomeView(state), nil
	}
	return command.ChangeNotDone, answer.View{
		Title: "Nothing was restored", Lead: answer.PlainText(plan.Service + " has no copy of the previous data, so the restore never started."),
	}.WithShortTitle("Nothing was restored"), nil
}
