package migrations

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// AcceptDifferencesCommand accepts differences between the files and the history, changes outside migrations, or the
// reason for which a release waits. It never ends a hold together with something else.
func AcceptDifferencesCommand(t Tools) command.Command {
	change := historyEditChange{tools: t, readsDrift: true, newEdit: newAcceptanceEdit}
	c := change.newCommand(command.MigrateAcceptInfo, parseAcceptance)

	bind := c.Bind
	c.Bind = func(v command.Values) (command.BoundCall, error) {
		call, err := bind(v)
		if v.Word(command.AcceptModelsArg.Name) != "" {
			call.Risk = ops.RiskChange
		}
		return call, err
	}
	return c
}

// acceptance says what somebody wants to accept. The zero value means whatever differs, except models.
type acceptance struct {
	scope         string // a value of command.AcceptScopeArg
	acceptsModels bool
	shownHold     string // only from a button; see identifyHold
}

func parseAcceptance(v command.Values) (wantedHistoryEdit, ops.Target, error) {
	w := wantedHistoryEdit{target: v.Databases()[0]}
	w.scope = strings.ToLower(v.Word(command.AcceptScopeArg.Name))
	w.acceptsModels = v.Word(command.AcceptModelsArg.Name) != ""
	w.shownHold = v.Word(command.ShownHoldArg.Name)

	isKnownScope := command.MigrateAcceptInfo.FindChoiceArg(w.scope) != ""
	if w.scope != "" && (w.acceptsModels || !isKnownScope) {
		example := newScopedAcceptCall(w.target.Database, command.AcceptFiles)
		return w, w.target, &ops.Error{
			Message: "Choose one of files, drift, release and models.",
			Hint:    "For example: /db " + command.FormatCall(example),
		}
	}
	return w, w.target, nil
}

func newScopedAcceptCall(database, scope string) ops.CommandCall {
	call := command.MigrateAcceptInfo.DatabaseCall(database)
	call.Args[command.AcceptScopeArg.Name] = scope
	return call
}

// formatCommand returns the line that people can type.
func formatCommand(call ops.CommandCall) ops.Span {
	return answer.LiteralSpan("/db " + command.FormatCall(call))
}

// differences are the things that people can accept, by the message that shows them.
type differences struct {
	holds     []acceptableHold
	heldFiles []planner.Migration // what the holds name
	files     []planner.Migration // the other differences between the folder and the history
	objects   []planner.DriftedObject
}

func (d differences) isEmpty() bool { return len(d.holds)+len(d.files)+len(d.objects) == 0 }

func newAcceptanceEdit(s DatabaseMigrations, w wantedHistoryEdit) (historyEdit, error) {
	holds, err := s.selectHolds(w.acceptance)
	if err != nil {
		return historyEdit{}, err
	}
	if w.acceptsModels {
		return s.newAcceptModelsEdit(holds)
	}

	all, err := s.listDifferences(holds)
	if err != nil && (w.scope != command.AcceptDrift || len(all.objects) == 0) {
		return historyEdit{}, err
	}

	wanted := all.limitTo(w.scope)
	endsHoldAndMore := len(wanted.holds) > 0 && len(wanted.holds)+len(wanted.files)+len(wanted.objects) > 1
	switch {
	case endsHoldAndMore:
		return historyEdit{}, all.askWhichToAccept(s.Target, endsHoldAndMoreText)
	case !wanted.isEmpty():
		return s.newAcceptDifferencesEdit(wanted), nil
	case s.driftErr != nil && w.scope != command.AcceptFiles && w.scope != command.AcceptRelease:
		return historyEdit{}, s.driftErr
	case all.isEmpty():
		return historyEdit{}, newNothingToAcceptError(w.scope)
	}
	return historyEdit{}, all.askWhichToAccept(s.Target, nothingToAcceptTexts[w.scope])
}

const endsHoldAndMoreText = "The command would end the hold of a release, and accept something else too."

var nothingToAcceptTexts = map[string]string{
	"":                    "The folder matches the migration history.",
	command.AcceptFiles:   "dbbot has found no file to accept by itself.",
	command.AcceptDrift:   "dbbot has found no change outside migrations.",
	command.AcceptRelease: "No release waits for an acceptance.",
}

func newNothingToAcceptError(scope string) error {
	if scope == command.AcceptFiles {
		scope = ""
	}
	return &ops.Error{
		Message: nothingToAcceptTexts[scope],
		Hint:    "There is nothing to accept.",
		Cause:   planner.ErrNothingToAccept,
	}
}

// selectHolds returns either the holds of models or the others. A button gets only the hold that its message showed.
func (d DatabaseMigrations) selectHolds(wanted acceptance) ([]acceptableHold, error) {
	holds := ops.Filter(d.holds, func(h acceptableHold) bool {
		return (h.Hold == release.MissingMigration) == wanted.acceptsModels
	})
	if wanted.shownHold == "" {
		return holds, nil
	}

	shown := ops.Filter(holds, func(h acceptableHold) bool { return identifyHold(h.Decision) == wanted.shownHold })
	if len(shown) == 0 && len(d.holds) > 0 {
		return nil, differences{holds: d.holds}.askWhichToAccept(d.Target, "The release now waits for another reason.")
	}
	return shown, nil
}

// listDifferences also returns the changed objects if the history allows no acceptance of files.
func (d DatabaseMigrations) listDifferences(holds []acceptableHold) (differences, error) {
	all := differences{holds: holds, objects: d.drift.Objects()}
	files, err := d.Status.PlanAcceptDifferences(listOpenNames(holds)...)
	if err != nil && !errors.Is(err, planner.ErrNothingToAccept) {
		return all, err
	}

	for _, m := range files {
		isInHold := func(h acceptableHold) bool { return h.concernsFile(m) }
		if slices.ContainsFunc(holds, isInHold) {
			all.heldFiles = append(all.heldFiles, m)
		} else if !slices.ContainsFunc(d.holds, isInHold) {
			all.files = append(all.files, m)
		}
	}
	return all, nil
}

func listOpenNames(holds []acceptableHold) []string {
	names := slices.Concat(ops.Map(holds, func(h acceptableHold) []string { return h.openNames })...)
	return ops.SortedUnique(names)
}

func (d differences) limitTo(scope string) differences {
	switch scope {
	case command.AcceptFiles:
		return differences{files: d.files}
	case command.AcceptDrift:
		return differences{objects: d.objects}
	case command.AcceptRelease:
		return differences{holds: d.holds, heldFiles: d.heldFiles}
	}
	return d
}

// askWhichToAccept shows each subject with its harm, and offers a button for each.
func (d differences) askWhichToAccept(target ops.Target, reason string) error {
	var lines []answer.Text
	var suggestions []ops.Suggestion
	if len(d.objects) > 0 {
		names := answer.TruncatedLiteralNames(planner.DescribeObjects(d.objects), maxShownObjects)
		lines = append(lines, answer.Textf("Changed outside migrations: %v.", names))
		call := newScopedAcceptCall(target.Database, command.AcceptDrift)
		suggestions = append(suggestions, ops.Suggestion{Name: "Keep the schema change", Call: call})
	}
	if len(d.files) > 0 {
		names := answer.TruncatedLiteralNames(planner.Names(d.files), maxShownObjects)
		lines = append(lines, answer.Textf("Different from the migration history: %v.", names))
		call := newScopedAcceptCall(target.Database, command.AcceptFiles)
		suggestions = append(suggestions, ops.Suggestion{Name: "Accept the files", Call: call})
	}
	for _, hold := range d.holds {
		lines = append(lines, hold.describe())
		suggestion := SuggestAcceptAndRelease(target.Database, hold.Decision)
		if len(d.holds) > 1 {
			suggestion.Name = "Accept " + answer.ShortName(hold.Names[0])
		}
		suggestions = append(suggestions, suggestion)
	}

	request := ops.Plural(len(lines), "You can accept this instead:", "Which do you mean?")
	message := answer.Textf("Nothing was accepted. %s %s", reason, request)
	question := ops.NewError(message, ops.JoinLines(lines...), nil)
	question.Suggestions = suggestions
	question.ListsChoices = true
	return question
}

func (d DatabaseMigrations) newAcceptDifferencesEdit(accepted differences) historyEdit {
	e := d.newAcceptEdit(slices.Concat(accepted.files, accepted.heldFiles))
	objects := accepted.objects
	for _, o := range objects {
		e.Objects = append(e.Objects, migrationNameAndSum{Name: planner.AcceptedObjectPrefix + o.Name, Sum: o.Sum})
	}

	effect := "migrate status no longer shows them, until a file changes again."
	if len(objects) > 0 {
		effect = "dbbot no longer reports them, until they change again."
	}
	e.view = answer.View{
		Title: "Accept " + ops.FormatCount(len(e.migrations)+len(objects), "difference"),
		Lead:  answer.PlainText(effect + " Only dbbot's own record changes. No SQL is run."),
	}

	title := "Accept " + describeAccepted(len(e.migrations), len(objects))
	e.view.Short = new(newNotice(ops.NoSeverity, title, e.view.Lead))
	if len(accepted.holds) > 0 {
		title = "End the hold of commit " + planner.Commit{ID: accepted.holds[0].ID}.ShortID()
		e.view.Short = new(newNotice(ops.NoSeverity, title, answer.PlainText("No SQL is run.")))
		e.addHolds(accepted.holds)
	}
	if len(e.migrations) > 0 {
		addMigrationNames(&e.view, e.migrations)
	}
	if len(objects) > 0 {
		names := strings.Join(planner.DescribeObjects(objects), "\n")
		e.view.AddCode("Objects", names)
		wording.AddReadableSQL(e.view.Short, names)
	}
	return e
}

// newAcceptModelsEdit accepts no other difference, because those need another permission.
func (d DatabaseMigrations) newAcceptModelsEdit(holds []acceptableHold) (historyEdit, error) {
	if len(holds) == 0 {
		return historyEdit{}, &ops.Error{
			Message: "No commit status waits only because its models lack a migration.",
			Hint:    "Run the pending migrations first. To release a build at Vercel, use /db deploy promote.",
		}
	}

	objects := ops.Map(listOpenNames(holds), func(name string) planner.Migration {
		return planner.Migration{Name: name}
	})
	e := d.newAcceptEdit(objects)

	e.view = answer.View{Title: "Release models that lack a migration", Lead: answer.PlainText("No SQL is run.")}
	e.view.Short = new(newNotice(ops.Warning, e.view.Title, e.view.Lead))
	e.addHolds(holds)
	addMigrationNames(&e.view, objects)
	return e, nil
}

func describeAccepted(fileCount, objectCount int) string {
	files := ops.FormatCount(fileCount, "difference") + " between files and history"
	objects := ops.FormatCount(objectCount, "change") + " outside migrations"
	switch {
	case objectCount == 0:
		return files
	case fileCount == 0:
		return objects
	}
	return files + ", and " + objects
}

// acceptedObjects returns the objects in the form in which dbbot records accepted migrations.
func (h HistoryEditPlan) acceptedObjects() []planner.Migration {
	return ops.Map(h.Objects, func(o migrationNameAndSum) planner.Migration {
		return planner.Migration{Name: o.Name, Up: &planner.File{Sum: o.Sum}}
	})
}

// acceptableHold is a reason for which a release waits until somebody accepts it.
type acceptableHold struct {
	release.WaitingCommit
	openNames []string // what the history must still have as accepted, so that the hold ends
}

// listAcceptableHolds returns each hold once. The migration history alone does not show all of them.
func (t Tools) listAcceptableHolds(ctx context.Context, d DatabaseMigrations) (holds []acceptableHold, _ error) {
	gates := t.Databases[d.Target.Database].ReleaseGates
	if len(gates) == 0 || t.TaskRecords == nil {
		return nil, nil
	}
	record, err := release.Records.Read(ctx, t.TaskRecords, d.Target.Database)
	if err != nil {
		return nil, err
	}

	for _, commit := range record.Value.ListNewestHolds(gates) {
		names := ops.Filter(commit.ListAcceptableNames(), func(name string) bool {
			isPending := slices.Contains(planner.Names(d.Status.Pending), name) // to accept it would defer it
			return (!isPending || d.Status.IsWaitingForTool()) && !d.Status.IsAccepted(name)
		})
		isSame := func(other acceptableHold) bool { return slices.Equal(other.openNames, names) }
		if len(names) > 0 && !slices.ContainsFunc(holds, isSame) {
			holds = append(holds, acceptableHold{WaitingCommit: commit, openNames: names})
		}
	}
	return holds, nil
}

// concernsFile reports whether the hold's message names a migration.
func (a acceptableHold) concernsFile(m planner.Migration) bool {
	return slices.Contains(slices.Concat(a.openNames, a.Names, a.OldNames, a.HistoryNames), m.Name)
}

func (a acceptableHold) describe() answer.Text {
	commit := planner.Commit{ID: a.ID}.ShortID()
	return answer.Textf("Commit %v waits. %s", answer.LiteralSpan(commit), DescribeHold(a.Decision))
}

// identifyHold returns the value of command.ShownHoldArg. Later commits that wait for the same reason have the same.
func identifyHold(d release.Decision) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %q", d.Hold, d.Names))
	return fmt.Sprintf("%x", sum[:4])
}

// SuggestAcceptAndRelease ends one hold, and accepts nothing else. Its name states the consequence, because most
// policies accept files without an approval.
func SuggestAcceptAndRelease(database string, d release.Decision) ops.Suggestion {
	call := newScopedAcceptCall(database, command.AcceptRelease)
	if d.Hold == release.MissingMigration {
		call = command.MigrateAcceptInfo.Call(database, command.AcceptModelsArg.Name)
	}
	if len(d.Names) > 0 {
		call.Args[command.ShownHoldArg.Name] = identifyHold(d)
	}
	return ops.Suggestion{Name: "Accept and release", Call: call}
}

// MayEndHold reports whether a request accepts what a release waits for.
func MayEndHold(r approval.Request) bool {
	scope := ops.ParseCommandCall(r.EncodedCall).Args[command.AcceptScopeArg.Name]
	isOfOtherSubject := scope == command.AcceptFiles || scope == command.AcceptDrift
	return r.Command == command.MigrateAcceptInfo.Path && !isOfOtherSubject
}

// addHolds adds the harm and the consequence to the plan of an acceptance.
func (h *historyEdit) addHolds(holds []acceptableHold) {
	h.HoldReasons = ops.Map(holds, func(hold acceptableHold) string { return DescribeHold(hold.Decision) })

	reasons := answer.JoinTexts(" ", ops.Map(holds, acceptableHold.describe)...)
	const consequence = "After this, it no longer waits for that. If its code does not fit the database, it fails."
	warning := answer.Textf("%v %s", reasons, consequence)
	h.view.AddResults(newSection("release", "Release", ops.Warning, warning))
}
