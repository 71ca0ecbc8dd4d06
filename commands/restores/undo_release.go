package restores

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// RestoreUndoCommand makes the database live again that a restore has replaced.
func RestoreUndoCommand(t Tools) command.Command {
	return undoRestoreOrDeleteRetained{tools: t, isUndo: true}.newCommand(command.RestoreUndoInfo)
}

func DropReplacedDatabaseCommand(t Tools) command.Command {
	return undoRestoreOrDeleteRetained{tools: t}.newCommand(command.RestoreReleaseInfo)
}

// undoRestoreOrDeleteRetained is the common part of restore undo and restore release.
type undoRestoreOrDeleteRetained struct {
	tools  Tools
	isUndo bool // the retained database becomes live again; otherwise it is dropped
}

// RetainedDatabasePlan is what people approve: which retained database replaces which live one, or is dropped.
type RetainedDatabasePlan struct {
	Alias         string    `json:"alias"`             // the database's name in the configuration
	Service       string    `json:"service,omitempty"` // the provider that has the copy; empty for a database on the same server
	SystemID      string    `json:"system"`
	Database      string    `json:"database"` // the live database's name on the server
	RetainedName  string    `json:"aside"`
	RetainedSince time.Time `json:"since"` // tells a later database with the same name apart
}

func (r RetainedDatabasePlan) copyReference() copyReference {
	return copyReference{Alias: r.Alias, CopyName: r.RetainedName, Service: r.Service}
}

func (u undoRestoreOrDeleteRetained) newCommand(about command.CommandInfo) command.Command {
	return command.ChangeCommand(command.Change[RetainedDatabasePlan, RetainedDatabasePlan]{
		CommandInfo: about,
		Parse: func(v command.Values) (RetainedDatabasePlan, ops.Target, error) {
			return RetainedDatabasePlan{Alias: v.Databases()[0].Database, RetainedName: v.Word("name")}, v.Databases()[0], nil
		},
		Plan: u.planChange, Run: u.runChange, InspectOrphaned: u.cleanUpAndInspectOrphaned,
	})
}

// planChange finds the retained database. Without a name, it takes the newest one.
func (u undoRestoreOrDeleteRetained) planChange(ctx context.Context, p RetainedDatabasePlan) (planned command.PlannedChange[RetainedDatabasePlan], err error) {
	target := ops.Target{Database: p.Alias}
	database := u.tools.Databases[p.Alias]
	isProviderCopy := restorepoint.IsCopyName(p.RetainedName) ||
		(p.RetainedName == "" && database.FindBackups() == nil)
	if database.Provider != nil && isProviderCopy {
		return u.planDeletionOfProviderCopy(ctx, p)
	}
	if database.FindBackups() == nil {
		return planned, u.tools.NoBackupStoreError(target)
	}
	replaced, identity, err := u.tools.Restores.ListReplacedDatabases(ctx, p.Alias)
	if err != nil {
		return planned, err
	}
	i := slices.IndexFunc(replaced, func(a restore.RetainedDatabase) bool { return p.RetainedName == "" || a.Name == p.RetainedName })
	switch {
	case len(replaced) == 0:
		return planned, &ops.Error{
			Message: "There is no previous database of " + answer.ShortName(p.Alias) + ".",
			Hint:    "/db restore <id> over " + command.QuoteArg(p.Alias) + " keeps the previous database.",
		}
	case i < 0:
		return planned, unknownRetainedError(p, "among the previous databases", ops.Map(replaced, func(a restore.RetainedDatabase) string { return a.Name }))
	case u.isUndo:
		if err := u.tools.Restores.CheckLiveReplaceable(ctx, p.Alias); err != nil {
			return planned, err
		}
	}
	p.SystemID, p.Database = identity.WithoutTimeline().System, identity.Database
	p.RetainedName, p.RetainedSince = replaced[i].Name, replaced[i].Since
	view := u.planView(p, replaced[i])
	if u.isUndo {
		u.tools.addUndoneToPlan(ctx, &view, p.Alias, u.tools.findUndoneByRetained(ctx, p.Alias, replaced[i]))
	} else {
		addUnsavedRows(&view, u.tools.Restores.FindUnsavedRows(ctx, p.Alias, replaced[i]))
	}
	return command.PlannedChange[RetainedDatabasePlan]{Plan: p, View: view, DatabaseIdentity: identity}, nil
}

// unknownRetainedError says that a retained database or copy does not exist. location continues the sentence: "among the previous databases",
// "at Neon".
func unknownRetainedError(p RetainedDatabasePlan, location string, names []string) error {
	return &ops.Error{
		Message: "There is no “" + ops.Printable(p.RetainedName, answer.MaxEchoedRunes) + "” " + location + ".",
		Hint:    "There is " + answer.JoinNames(names) + ".",
	}
}

func (u undoRestoreOrDeleteRetained) planView(p RetainedDatabasePlan, database restore.RetainedDatabase) answer.View {
	texts := chooseRetainedTexts(database.IsUndone)
	view := answer.View{
		Title: "Delete the previous database of " + answer.ShortName(p.Alias), Severity: ops.Warning,
		Lead: answer.Text{answer.LiteralName(database.Name), {Text: " will be deleted. " + texts.afterDeletion}},
	}
	if u.isUndo {
		view.Title, view.Severity = texts.planTitle+answer.ShortName(p.Alias), ops.Critical
		view.Lead = answer.Textf("%v will replace %v again. "+
			"Changes since %s will be kept in a separate database.",
			answer.LiteralName(database.Name), answer.LiteralName(p.Database), texts.event)
	}

	origin := ""
	if database.Request > 0 {
		origin = " by " + approval.RequestID(database.Request).String()
	}

	name, size := answer.LiteralName(database.Name), answer.FormatBytes(database.Bytes)
	summary := answer.Textf("%v, %s, kept since %v%s", name, size, answer.MomentSpan(database.Since), origin)
	view.Parts = []answer.Part{answer.SectionPart("Kept", summary).WithID("kept")}

	view.Short = answer.NewShort(view.Severity, view.Title)
	previous := answer.Textf("%v (%s) has %s %v.", name, size, texts.dataSince, answer.MomentSpan(database.Since))
	if u.isUndo {
		view.Short.AddParagraph(ops.Critical, describeLostChanges(database.Since))
		effect := "It becomes live again. dbbot keeps the current database."
		if database.IsInPlace {
			effect = InPlaceUndoText
		}
		view.Short.AddParagraph(ops.NoSeverity, answer.Textf("%v %s", previous, effect))
	} else {
		view.Short.AddParagraph(ops.Warning, answer.Text{answer.StrongSpan(texts.warning)})
		view.Short.AddParagraph(ops.NoSeverity, answer.Textf("%v The live data does not change.", previous))
	}
	return view
}

func (u undoRestoreOrDeleteRetained) runChange(
	ctx context.Context, request approval.Request, plan RetainedDatabasePlan, progress ops.Progress,
) (answer.View, error) {
	if !u.isUndo {
		progress("removing "+plan.RetainedName, 0, 0)
		if err := u.tools.deleteCopy(ctx, plan.copyReference()); err != nil {
			return answer.View{}, err
		}
		return answer.View{
			Title: "Deleted", Severity: ops.OK,
			Lead: answer.Text{answer.LiteralName(plan.RetainedName), {Text: " was deleted."}},
		}.WithShortTitle(formatDeletedTitle(plan)), nil
	}
	replaced := u.tools.rememberHistories(ctx, plan.Alias, request)
	result, err := u.tools.Restores.UndoRestore(ctx, plan.Alias, plan.RetainedName, service.OriginOf(request), progress)
	if errors.Is(err, restore.ErrCommitUnconfirmed) {
		return answer.UnknownOutcomeView("The data may be replaced."), err
	}
	if err != nil {
		return answer.NothingChangedView(answer.Textf("%v is unchanged.", answer.LiteralName(plan.Database))), err
	}

	nowLive := chooseRetainedTexts(!result.RetainedIsUndone)
	view := answer.View{
		Title: nowLive.resultTitle, Severity: ops.OK,
		Lead: answer.Textf("%v now has %s.", answer.LiteralName(plan.Database), nowLive.data),
	}
	view = view.WithShortTitle(nowLive.doneTitle + answer.ShortName(plan.Alias))
	if result.IsInPlace && len(result.IncompleteObjects) > 0 {
		view.Severity = ops.Warning
		view.AddCode("SQL to repair it", formatRepairSQL(result))
		addRestoreGaps(view.Short, result)
	}
	u.tools.addUndoneToResult(ctx, &view, plan.Alias, replaced)
	return addUndoRestoreSection(view, plan.Alias, result), nil
}

func formatDeletedTitle(plan RetainedDatabasePlan) string {
	return "Deleted the previous data of " + answer.ShortName(plan.Alias)
}

// cleanUpAndInspectOrphaned first finishes or reverts what an orphaned undo began, because the live database may still refuse connections.
// Then it looks which databases exist: after an undo, another one is retained, and after a release none.
func (u undoRestoreOrDeleteRetained) cleanUpAndInspectOrphaned(
	ctx context.Context, request approval.Request, plan RetainedDatabasePlan,
) (command.ChangeOutcome, answer.View, error) {
	if plan.Service != "" {
		return u.tools.inspectOrphanedCopyDeletion(ctx, request, plan.copyReference())
	}
	run, err := u.tools.Restores.CleanUpAndFindRestoreOutcome(ctx, plan.Alias, service.OriginOf(request))
	if err != nil {
		return command.ChangeUnclear, answer.View{}, err
	}
	outcome, view, err := u.checkIfStillRetained(ctx, plan)
	if u.isUndo && outcome == command.ChangeDone {
		u.tools.addUndoneToResult(ctx, &view, plan.Alias, u.tools.findHistoriesBefore(ctx, plan.Alias, request))
	}
	return outcome, view.WithNotes(backups.LeftoverNotes(run.Repairs)...), err
}

func (u undoRestoreOrDeleteRetained) checkIfStillRetained(ctx context.Context, p RetainedDatabasePlan) (command.ChangeOutcome, answer.View, error) {
	replaced, identity, err := u.tools.Restores.ListReplacedDatabases(ctx, p.Alias)
	switch {
	case err != nil:
		return command.ChangeUnclear, answer.View{}, err
	case identity.WithoutTimeline().System != p.SystemID:
		return command.ChangeUnclear, answer.UnknownOutcomeView("Another server now answers under this name."), nil
	case slices.ContainsFunc(replaced, func(a restore.RetainedDatabase) bool {
		return a.Name == p.RetainedName && a.Since.Equal(p.RetainedSince)
	}):
		state := answer.Textf("%v is still kept.", answer.LiteralName(p.RetainedName))
		return command.ChangeNotDone, answer.NothingChangedView(state), nil
	}

	title := formatDeletedTitle(p)
	if u.isUndo {
		wasRedo := len(replaced) > 0 && !replaced[0].IsUndone // this run has retained the newest database
		title = chooseRetainedTexts(wasRedo).doneTitle + answer.ShortName(p.Alias)
	}
	return command.ChangeDone, answer.View{
		Title: "Done", Severity: ops.OK, Lead: answer.Text{answer.LiteralName(p.RetainedName), {Text: " is no longer kept."}},
	}.WithShortTitle(title), nil
}

// planDeletionOfProviderCopy plans the release of a copy that a provider made before restore live.
// It refuses if the provider would refuse.
func (u undoRestoreOrDeleteRetained) planDeletionOfProviderCopy(
	ctx context.Context, p RetainedDatabasePlan,
) (planned command.PlannedChange[RetainedDatabasePlan], err error) {
	past, err := u.tools.Databases[p.Alias].Provider.ReadHistory(ctx)
	if err != nil {
		return planned, err
	}
	copies := slices.DeleteFunc(slices.Clone(past.Copies), restorepoint.Copy.IsTemporary) // newest first
	i := slices.IndexFunc(copies, func(c restorepoint.Copy) bool { return p.RetainedName == "" || c.Name == p.RetainedName })
	switch {
	case len(copies) == 0:
		return planned, &ops.Error{
			Message: past.Service + " has no previous data of " + answer.ShortName(p.Alias) + ".",
			Hint:    "It keeps them only after a restore of the whole database. To find earlier data: /db restore.",
		}
	case i < 0:
		return planned, unknownRetainedError(p, "at "+past.Service, ops.Map(copies, func(c restorepoint.Copy) string { return c.Name }))
	case u.isUndo:
		live := command.RewindLiveInfo.Call(copies[i].Name, p.Alias)
		return planned, &ops.Error{
			Message:     "The previous data is at " + past.Service + ".",
			Hint:        "Type /db " + command.FormatCall(live),
			Suggestions: []ops.Suggestion{{Name: command.RestoreDataButtonName, Call: live}},
		}
	case copies[i].NoDeleteReason != "":
		return planned, &ops.Error{
			Message: past.Service + " does not delete " + answer.ShortName(copies[i].Name) + ": " + copies[i].NoDeleteReason,
			Hint:    "It uses storage until then.",
		}
	}
	p.Service, p.Database, p.RetainedName, p.RetainedSince = past.Service, past.Scope, copies[i].Name, copies[i].CreatedAt
	view := answer.View{
		Title: "Delete the previous data of " + answer.ShortName(p.Alias), Severity: ops.Warning,
		Lead:  answer.Textf("%v is deleted at %s for good. Nobody can restore it after that.", answer.LiteralName(p.RetainedName), past.Service),
		Parts: []answer.Part{answer.SectionPart("Kept since", answer.Text{answer.MomentSpan(p.RetainedSince)}).WithID("kept_since")},
	}
	view.Short = answer.NewShort(ops.Warning, view.Title)
	view.Short.AddParagraph(ops.Warning, view.Lead)
	view.Short.AddParagraph(ops.NoSeverity,
		answer.Textf("It has the data from before the restore of %v. The live data does not change.", answer.MomentSpan(p.RetainedSince)))
	return command.PlannedChange[RetainedDatabasePlan]{Plan: p, DatabaseIdentity: providerIdentity(past), View: view}, nil
}

// providerCopySection shows the copy of the state before restore live, with buttons that restore or delete this copy.
func providerCopySection(service, alias, copyName string) answer.Section {
	release := command.RestoreReleaseInfo.Call(alias, copyName)
	return answer.Section{
		ID: "kept", Title: "Kept",
		Summary: answer.Text{{Text: "the previous data is "}, answer.LiteralName(copyName), {Text: " at " + service}},
		Lines:   []answer.Text{{{Text: "It uses storage. To delete it for good: "}, answer.LiteralSpan("/db " + command.FormatCall(release))}},
		Buttons: []answer.Button{
			command.RestoreDataButton(command.RewindLiveInfo.Call(copyName, alias),
				"The previous data replaces the current data."),
			{Name: "Delete old data", ID: "Delete", Call: release, Confirm: &answer.Confirm{
				Title: "Delete it for good?", Yes: "Request", No: answer.GoBack,
				Text: answer.ShortName(copyName) + " is deleted. Nobody can restore it after that.",
			}},
		},
	}
}
