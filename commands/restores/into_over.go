package restores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// RestoreIntoCommand restores a backup into a new database.
func RestoreIntoCommand(t Tools) command.Command {
	return t.restoreCommand(command.RestoreIntoInfo, t.parseRestoreInto)
}

// RestoreOverCommand replaces the live database with a backup of it.
func RestoreOverCommand(t Tools) command.Command {
	return t.restoreCommand(command.RestoreOverInfo, t.parseRestoreOver)
}

func (t Tools) restoreCommand(
	about command.CommandInfo, parse func(command.Values) (wantedRestore, ops.Target, error),
) command.Command {
	return command.ChangeCommand(command.Change[wantedRestore, RestorePlan]{
		CommandInfo: about, Parse: parse, Plan: t.planRestore, Run: t.runRestore, InspectOrphaned: t.cleanUpAndInspectOrphanedRestore,
		DescribeDifference: describeRestoreDifference, ApprovalCovers: RestorePlan.approvalCovers,
	})
}

// wantedRestore is a backup as a person named it, and where it goes.
type wantedRestore struct {
	target      ops.Target
	id          string // as typed
	newDatabase string // empty if the backup replaces the live database
	isCopy      bool
	tables      []string // of a copy, as typed
	freedBytes  int64    // by the copy that this one replaces
}

func (t Tools) parseRestore(v command.Values) (wantedRestore, ops.Target, error) {
	named, target, err := t.ParseBackup(v)
	return wantedRestore{target: target, id: named.ID, newDatabase: v.Word("name")}, target, err
}

// parseRestoreOver refuses a backup of another database. The policy of the named database decides who approves, and that policy
// must not open the data of another database.
func (t Tools) parseRestoreOver(v command.Values) (wantedRestore, ops.Target, error) {
	wanted, target, err := t.parseRestore(v)
	if owner := t.FindDatabaseByIDPrefix(wanted.id); err == nil && owner.Database != "" && owner != target {
		err = &ops.Error{
			Message: ops.Printable(wanted.id, answer.MaxEchoedRunes) + " is a backup of " + answer.ShortName(owner.Database) +
				", not of " + answer.ShortName(target.Database) + ".",
			Hint: "/db restore " + command.QuoteArg(wanted.id) + " into <name> restores it into a new database.",
		}
	}
	return wanted, target, err
}

// newDatabaseNamePattern matches names that need no quotes in SQL, and also allows hyphens.
var newDatabaseNamePattern = lazyregexp.New(`^[a-z_][a-z0-9_-]{0,62}$`)

func (t Tools) parseRestoreInto(v command.Values) (wantedRestore, ops.Target, error) {
	wanted, target, err := t.parseRestore(v)
	wanted.newDatabase = strings.ToLower(wanted.newDatabase)
	if err == nil && !newDatabaseNamePattern.MatchString(wanted.newDatabase) {
		err = &ops.Error{
			Message: "“" + ops.Printable(wanted.newDatabase, answer.MaxEchoedRunes) + "” is not a valid name for a new database.",
			Hint:    "Use up to 63 lowercase letters, digits, _ and -, and begin with a letter.",
		}
	}
	return wanted, target, err
}

func (w wantedRestore) replacesLive() bool { return w.newDatabase == "" }

func (t Tools) planRestore(ctx context.Context, wanted wantedRestore) (command.PlannedChange[RestorePlan], error) {
	exactPoint := t.suggestExactPoint(ctx, wanted)
	stored, b, err := t.FindBackup(ctx, wanted.target, wanted.id)
	if err == nil && wanted.replacesLive() && wanted.id == command.Latest {
		err = backup.CheckLatestMayReplace(stored.Backups, b.ID)
	}
	if err == nil {
		err = checkRestorable(stored, b, wanted.replacesLive())
	}
	if err != nil {
		return command.PlannedChange[RestorePlan]{}, command.WithSuggestions(err, exactPoint)
	}
	destination := service.Destination{Name: wanted.newDatabase, ReplacesLive: wanted.replacesLive(), Tables: wanted.tables}
	if wanted.isCopy {
		destination.DropAt = time.Now().Add(restorepoint.TemporaryCopyTTL)
		destination.FreedBytes = wanted.freedBytes
	}
	preview, err := t.Restores.PreviewRestore(ctx, wanted.target.Database, b.ID, destination)
	err = t.offerToCreateMissingDatabase(ctx, wanted.target.Database, b, err)
	if err == nil && preview.LacksSpace {
		err = t.lackOfSpaceError(ctx, wanted, b, preview)
	}
	if err = cmp.Or(err, preview.FaultsError()); err != nil {
		return command.PlannedChange[RestorePlan]{}, err
	}

	var erasures Erasures
	if wanted.replacesLive() {
		if erasures, err = ListErasures(ctx, t.Requests, wanted.target.Database, b.Started); err != nil {
			return command.PlannedChange[RestorePlan]{}, err
		}
	}

	view := restorePlanView(stored, b, preview, exactPoint)
	view.AddResults(erasures.ErasureSections()...)
	undone := t.addUndoneByBackup(ctx, &view, wanted.target.Database, b, preview)
	warnIfAfterLoss(stored, &view, b)
	view.Scope.Tables = wanted.tables
	return command.PlannedChange[RestorePlan]{
		Plan: RestorePlan{
			Alias: wanted.target.Database, Location: stored.Rules.StoreLocation, ID: b.ID, ArchiveSum: b.Archive.SHA256,
			ReplacesLive: wanted.replacesLive(), SystemID: preview.SystemID, DatabaseName: preview.Name,
			ServerVersion: strconv.Itoa(preview.Major), NewRoles: preview.MissingRoles, Owner: preview.FallbackOwner,
			ReplacesSchemaInPlace: preview.ReplacedDatabase != nil && preview.ReplacedDatabase.IsInPlace,
			Tables:                wanted.tables,
			RemovedUsers:          preview.CountRemovedUsers(),
			UndoneMigrations:      undone,
			Erasures:              erasures,
		},
		View:             view,
		DatabaseIdentity: approval.IdentifyDatabase(preview.SystemID, preview.NeonTimeline, preview.Name),
	}, nil
}

// suggestExactPoint suggests a restore to the exact moment that the person named, if the provider can do it. A backup is always
// from before this moment.
func (t Tools) suggestExactPoint(ctx context.Context, wanted wantedRestore) []ops.Suggestion {
	if _, isTime := parse.ParseAbsoluteTime(wanted.id); !isTime && wanted.id != command.LastReleaseWord {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, backups.OptionalReadTimeout)
	defer cancel()
	past, point, err := t.findProviderPoint(ctx, wantedPoint{wanted.target, wanted.id})
	exact, refusal := command.RewindLookInfo, past.NoCopyReason
	if wanted.replacesLive() {
		exact, refusal = command.RewindLiveInfo, past.NoRestoreReason
	}
	if err != nil || refusal != "" {
		return nil
	}
	return command.CallSuggestions(exact.Call(point.At.Format(command.PointTimeFormat), wanted.target.Database))
}

// listMissingRows omits the tables outside the application if the restore leaves them as they are.
func listMissingRows(v backup.Verification, preview restore.Preview) []string {
	if live := preview.ReplacedDatabase; live != nil && live.IsInPlace {
		return v.IncompleteTables
	}
	return v.ListIncompleteTables()
}

// incompleteBackupSections shows what the backup does not contain according to its last verification, missing rows first.
func incompleteBackupSections(b backup.Backup, preview restore.Preview) (sections []*answer.Section) {
	if b.LastVerification == nil {
		return nil
	}
	if tables := listMissingRows(*b.LastVerification, preview); len(tables) > 0 {
		sections = append(sections, &answer.Section{
			ID: "rows_will_be_missing", Title: "Rows will be missing", Severity: ops.Critical,
			Lines: answer.PrintableLines(tables),
		})
	}
	if objects := b.LastVerification.IncompleteObjects; len(objects) > 0 {
		sections = append(sections, &answer.Section{
			ID: "will_not_be_restored_exactly", Title: "Will not be restored exactly", Severity: ops.Warning,
			Lines: answer.PrintableLines(ops.Map(objects, backup.IncompleteObject.String)),
		})
	}
	return sections
}

// restorePlanView shows what the restore does. If it replaces the live database, the view first shows what is lost.
func restorePlanView(
	d backups.DatabaseBackups, b backup.Backup, preview restore.Preview, exactPoint []ops.Suggestion,
) answer.View {
	id, name := answer.ShortName(string(b.ID)), answer.ShortName(preview.Name)
	view := answer.View{
		Title: fmt.Sprintf("Restore %s into %s", id, name), Severity: backups.VerificationSeverity(b),
		Lead: answer.Textf("dbbot will restore the backup into a new database, compare it with the data at backup time, and then name it %s. "+
			"Nothing else will change. %s", name, d.DescribeLastVerification(backup.VerifyByRestoring)),
	}

	view.AddSections(append(incompleteBackupSections(b, preview), emptyTablesSection(preview))...)
	if preview.ReplacedDatabase != nil {
		live := answer.ShortName(d.Target.Database)
		view.Title, view.Severity = fmt.Sprintf("Restore %s over %s", id, live), ops.Critical
		view.Lead = answer.Textf("dbbot will restore the backup into a new database, compare it, and then replace %s with it. "+
			"The current database will be kept as %s until someone deletes it. %s",
			live, answer.ShortName(preview.ReplacedDatabase.RetainedName),
			d.DescribeLastVerification(backup.VerifyByRestoring))
		if preview.ReplacedDatabase.IsInPlace {
			view.Lead = answer.Textf("%v %s", describeInPlaceRestore(*preview.ReplacedDatabase),
				d.DescribeLastVerification(backup.VerifyByRestoring))
		}

		lines := answer.PrintableLines(DescribeDataLoss(*preview.Current.DataLoss))
		loss := *preview.Current.DataLoss
		if loss.RemovedUsers > 0 {
			lines = slices.Insert(lines, 0, answer.PlainText(DescribeRemovedUsers(loss)))
		}
		if loss.NewUsers > 0 {
			lines = append(lines, answer.PlainText(DescribeNewUsers(loss)))
		}
		if sessions := preview.Current.DataLoss.Sessions; len(sessions) > 0 {
			lines = append(lines, answer.PlainText("The restore will end "+answer.JoinNames(sessions)+"."))
		}

		view.AddSection(answer.Section{
			ID: "data_loss", Title: "Data loss", Severity: ops.Critical, Summary: describeLossPeriod(b.Started, d.ReadAt),
			Lines: lines,
		})
	}

	view.Parts = append(view.Parts, d.SummaryParts(b)...)

	space := ""
	if preview.Current.FreeBytes > 0 {
		needed := max(b.RestoredBytes(), preview.Current.NeededBytes)
		space = "; " + answer.FormatBytes(preview.Current.FreeBytes) + " free, about " + answer.FormatBytes(needed) + " needed"
	}

	server := answer.Textf("PostgreSQL %d at %s%s", preview.Major, answer.ShortName(preview.ServerAddress), space)
	view.Parts = append(view.Parts, answer.SectionPart("Where", server).WithID("server"))
	if len(preview.MissingRoles) > 0 {
		view.AddSection(answer.Section{
			ID: "new_roles", Title: "New roles", Severity: ops.Warning, Summary: answer.LiteralNames(preview.MissingRoles),
			Lines: answer.NonEmptyLines("The restore will create them. They cannot log in until someone allows it: ALTER ROLE … LOGIN"),
		})
	}

	view.AddSections(spaceSection(b, preview))
	view.Notes = ops.Map(preview.Notes, answer.PlainText)
	view.Short = restorePlanShort(d, b, preview)
	return view.WithNotes(ops.Map(exactPoint, func(n ops.Suggestion) answer.Text {
		return answer.Text{{Text: "The provider can restore exactly that time: "}, answer.LiteralSpan("/db " + command.FormatCall(n.Call))}
	})...)
}

// restoredView shows the result of a restore, missing rows first.
func restoredView(alias string, result restore.Report) answer.View {
	name := answer.LiteralName(result.Name)
	view := answer.View{
		Title: "Restored", Severity: ops.OK,
		Lead: answer.Text{name, {Text: " is restored. It matches the data at backup time."}},
	}
	if result.IsInPlace {
		view.Lead = answer.Textf("The application in %v has the schema and rows of the backup.", name)
	}
	if len(result.IncompleteObjects) > 0 {
		view.Title, view.Severity = "Restored, "+backup.SummarizeIncompleteObjects(result.IncompleteObjects), ops.Warning
		view.Lead = answer.Text{name, {Text: " has all rows of the backup, but some objects differ."}}
	}
	if len(result.IncompleteTables) > 0 {
		view.Title, view.Severity = "Restored, but rows are missing", ops.Critical
		view.Lead = answer.Text{name, {Text: " does not have all rows of the backup."}}
		view.AddSection(answer.Section{
			ID: "rows_are_missing", Title: "Rows are missing", Severity: ops.Critical,
			Lines: answer.PrintableLines(result.IncompleteTables),
		})
	}
	if len(result.IncompleteObjects) > 0 {
		view.AddSection(answer.Section{
			ID: "not_restored_exactly", Title: "Not restored exactly", Severity: ops.Warning,
			Summary: answer.PlainText("the SQL below repairs what it can"),
			Lines:   answer.PrintableLines(ops.Map(result.IncompleteObjects, backup.IncompleteObject.String)),
		})
		view.AddCode("SQL to repair it", formatRepairSQL(result))
	}
	view.Notes = append(describeCopiedTables(result.CopiedTables), ops.Map(result.Notes, answer.PlainText)...)
	view.Notes = append(answer.NonEmptyLines(result.WithoutRows.Describe()), view.Notes...)
	if result.RemovedUsers > 0 {
		view.Notes = append(view.Notes, answer.PlainText(DescribeReplacedUsers(result)))
	}
	view.Short = restoredShort(alias, result)
	return view
}

func (t Tools) runRestore(ctx context.Context, request approval.Request, plan RestorePlan, progress ops.Progress) (answer.View, error) {
	destination := service.Destination{Name: plan.DatabaseName}
	var otherBackups backups.OtherBackups
	var replaced historyReading
	if plan.ReplacesLive { // the service finds the live database by its alias
		destination = service.Destination{ReplacesLive: true, MaxRemovedUsers: plan.RemovedUsers}
		otherBackups = backups.FindOtherBackups(ctx, t.BackupReader, plan.Alias, plan.ID)
		replaced = t.rememberHistories(ctx, plan.Alias, request)
	}
	result, err := t.Restores.Restore(ctx, plan.Alias, plan.ID, destination, service.OriginOf(request), command.WithRemainingTime(progress))
	if errors.Is(err, restore.ErrCommitUnconfirmed) {
		return answer.UnknownOutcomeView("The data may be replaced."), err
	}
	if err != nil {
		problems := ops.Map(result.Problems, func(problem string) answer.Part {
			return answer.SectionPart("Problem", answer.PlainText(ops.Printable(problem, answer.MaxSpanRunes))).WithID("problem")
		})
		view := plan.notRestoredView(result.Leftovers)
		view.Parts = problems
		view.Short.AddProblem(ops.Critical, answer.FirstSentences(result.Problems, "problem")...)
		return view, err
	}

	view := restoredView(plan.Alias, result)
	t.addUndoneByRestore(ctx, &view, plan, replaced)
	view.AddResults(plan.ErasureSections()...)
	otherBackups.AddToResult(ctx, &view)
	return addUndoRestoreSection(view, plan.Alias, result), nil
}

func (t Tools) cleanUpAndInspectOrphanedRestore(ctx context.Context, request approval.Request, plan RestorePlan) (command.ChangeOutcome, answer.View, error) {
	run, err := t.Restores.CleanUpAndFindRestoreOutcome(ctx, plan.Alias, service.OriginOf(request))
	if err != nil {
		return command.ChangeUnclear, answer.View{}, err
	}
	outcome, view := command.ChangeNotDone, plan.notRestoredView(nil)
	if run.IsFinished {
		result := restore.Report{Name: run.Name, RetainedName: run.RetainedName}
		result.WithoutRows = t.findOmittedTables(ctx, plan)
		outcome, view = command.ChangeDone, answer.View{
			Title: "Restored", Severity: ops.OK,
			Lead:  answer.Text{answer.LiteralName(plan.DatabaseName), {Text: " has the data of the backup."}},
			Short: restoredShort(plan.Alias, result),
		}
		if run.IncompleteCount > 0 {
			result.IncompleteObjects = []backup.IncompleteObject{{
				Object: "dbbot stopped before it could list what differs. Verify the backup to get the list",
			}}
			view = restoredView(plan.Alias, result)
		}
		t.addUndoneByRestore(ctx, &view, plan, t.findHistoriesBefore(ctx, plan.Alias, request))
		view.AddResults(plan.ErasureSections()...)
		view = addUndoRestoreSection(view, plan.Alias, result)
	}
	return outcome, view.WithNotes(backups.LeftoverNotes(run.Repairs)...), nil
}

// addUndoRestoreSection adds buttons that undo the restore or drop the replaced database. They name this database, because later
// restores may keep more.
func addUndoRestoreSection(view answer.View, alias string, result restore.Report) answer.View {
	if result.RetainedName == "" {
		return view
	}
	undo, release := command.RestoreUndoInfo.Call(alias, result.RetainedName), command.RestoreReleaseInfo.Call(alias, result.RetainedName)
	texts := chooseRetainedTexts(result.RetainedIsUndone)
	section := answer.Section{
		ID: "kept", Title: "Kept",
		Summary: answer.Text{{Text: "the replaced database, as "}, answer.LiteralName(result.RetainedName)},
		Lines: []answer.Text{
			{{Text: "To undo: "}, answer.LiteralSpan("/db " + command.FormatCall(undo))},
			{{Text: "To delete this database for good: "}, answer.LiteralSpan("/db " + command.FormatCall(release))},
		},
		Buttons: []answer.Button{
			{Name: texts.buttonName, ID: "Undo", Call: undo, Confirm: &answer.Confirm{
				Title: texts.buttonQuestion, Yes: "Request", No: answer.GoBack,
				Text: answer.ShortName(result.RetainedName) + " becomes live again.",
			}},
			{Name: "Delete old data", ID: "Delete", Call: release, Confirm: &answer.Confirm{
				Title: "Delete it for good?", Yes: "Request", No: answer.GoBack,
				Text: answer.ShortName(result.RetainedName) + " is deleted. " + texts.afterDeletion,
			}},
		},
	}
	view.AddSection(section)

	kept := answer.Textf("dbbot keeps the replaced database as %v until you delete it.", answer.LiteralName(result.RetainedName))
	if result.IsInPlace {
		kept = answer.Textf("dbbot keeps the replaced data in the database %v until you delete it.", answer.LiteralName(result.RetainedName))
	}
	view.Short.AddParagraph(ops.NoSeverity, kept).Buttons = section.Buttons
	return view
}
