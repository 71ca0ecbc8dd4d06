package migrations

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// An undo is a plan of migrate down. A migration gets the reverse that its run has stored, or else its down file.

// storedReverses has the runs whose reverses a plan may use.
type storedReverses []reverse.Run

func (s storedReverses) find(name string) (_ reverse.Run, _ reverse.StoredFile, isFound bool) {
	for _, run := range s {
		if file, isFound := ops.Find(run.Files, func(f reverse.StoredFile) bool { return f.Name == name }); isFound {
			return run, file, true
		}
	}
	return reverse.Run{}, reverse.StoredFile{}, false
}

// addToStatus returns the status with the reverses as down files.
func (s storedReverses) addToStatus(status planner.Status) planner.Status {
	return status.WithReverses(ops.Map(s.listFiles(), func(file reverse.StoredFile) planner.Migration {
		return buildReversedMigration(file, reverse.Choices{})
	}))
}

// undoPreview is what a plan knows about its generated steps.
type undoPreview struct {
	stored  storedReverses
	since   reverse.LaterWrites
	choices reverse.Choices

	refusal        error  // the reverses no longer fit the database
	reverseRefusal string // see wantedSteps
	isFirstPart    bool   // the plan has only the down files that precede the reverses
	hasDownFiles   bool   // that a stored reverse replaces

	keepsHistory bool
	laterReaders []string // with keepsHistory: the later migrations that read the tables

	hasQueryLogin   bool
	breaksNewerCode bool // it drops, renames or requires something
}

// chooseUndoSteps is chooseSteps with the stored reverses.
func (t Tools) chooseUndoSteps(
	ctx context.Context, session runner.Session, m *migrationPreview, wanted wantedSteps, chooseSteps stepChooser,
) (steps []planner.Step, err error) {
	if wanted.undoneRequest != 0 {
		if wanted.undoneFrom, err = t.findStartOfRun(ctx, wanted); err != nil {
			return nil, err
		}
	}
	stored, err := t.readStoredReverses(ctx, m.DatabaseMigrations)
	if err != nil {
		return nil, err
	}

	for i, run := range stored {
		stored[i].Files = ops.Filter(run.Files, func(f reverse.StoredFile) bool {
			return wanted.reverseRefusal == "" || !m.hasDownFile(f.Name)
		})
	}
	m.undo = undoPreview{stored: stored, reverseRefusal: wanted.reverseRefusal}
	m.undo.hasQueryLogin = t.Databases[m.Target.Database].HasQueryLogin

	steps, err = chooseSteps(stored.addToStatus(m.Status), wanted)
	if err == nil && wanted.keepsHistory {
		err = &ops.Error{Message: "No migration has run since, so only-values is not needed.", Hint: "Leave it out."}
	}
	if blocked, hasLater := errors.AsType[*planner.LaterError](err); hasLater && wanted.keepsHistory {
		steps, err = m.planReturnOfValues(blocked)
	} else if hasLater {
		err = m.offerWaysPastLaterFiles(err, blocked, wanted)
	}
	if err != nil {
		return nil, t.explainMissingReverse(ctx, err, stored, m.Status, wanted.undoneRequest)
	}

	history, reverses := stored.listReverses(steps)
	if len(reverses) == 0 {
		return steps, nil
	}
	m.undo.hasDownFiles = !wanted.keepsHistory && slices.ContainsFunc(steps, func(s planner.Step) bool {
		return s.File().IsGenerated && m.hasDownFile(s.Migration.Name)
	})
	if wanted.keepsHistory {
		if _, err := session.RunReadOnly(ctx, reverse.AcceptNewColumns(history, reverses)); err != nil {
			return nil, err
		}
	}
	readSince := relation.StoreResult(&m.undo.since, reverse.ReadLaterWrites(history, reverses))
	if _, err := session.RunReadOnly(ctx, readSince); err != nil {
		first := slices.IndexFunc(steps, func(s planner.Step) bool { return s.File().IsGenerated })
		if first > 0 && !errors.Is(err, ops.ErrUnavailable) { // the reverses may fit after the down files
			m.undo = undoPreview{stored: stored, reverseRefusal: wanted.reverseRefusal, isFirstPart: true}
			return steps[:first], nil
		}
		m.undo.refusal = err
		return nil, err
	}
	if m.undo.choices, err = chooseValues(m.undo.since, wanted); err != nil {
		return nil, err
	}

	for i, step := range steps {
		if _, file, _ := stored.find(step.Migration.Name); step.File().IsGenerated {
			choices := m.undo.choices
			_, choices.Older = stored.listReverses(steps[i+1:])
			steps[i].Migration = buildReversedMigration(file, choices)
		}
	}
	return steps, nil
}

func (d DatabaseMigrations) hasDownFile(name string) bool {
	m := findMigration(d.Set, name)
	return m.Down != nil && !m.Down.IsBlank()
}

// explainRefusedReverse returns "" unless the stored reverses cannot run, and down files could replace some of them.
func (m migrationPreview) explainRefusedReverse() string {
	switch f := m.Rehearsal.Failure; {
	case !m.undo.hasDownFiles || errors.Is(m.undo.refusal, ops.ErrUnavailable):
		return ""
	case m.undo.refusal != nil:
		return answer.ErrorText(m.undo.refusal)
	case f != nil && f.Certain:
		return "dbbot's reverse would fail: " + wording.FormatServerError(f.Message, f.Code) + "."
	}
	return ""
}

// findStartOfRun returns the version at which the request to undo began.
func (t Tools) findStartOfRun(ctx context.Context, wanted wantedSteps) (string, error) {
	request, err := requests.FindNamedRequest(ctx, t.Requests, wanted.undoneRequest)
	if err != nil {
		return "", err
	}

	plan := readUpPlan(request)
	switch {
	case len(plan.Steps) == 0 || request.Target.Database != wanted.target.Database:
		return "", &ops.Error{
			Message: request.ID.String() + " applied no migrations to this database.",
			Hint:    "/db migrate history names the request of each migration.",
		}
	case time.Since(request.RequestedAt) >= saved.UndoTTL:
		return "", &ops.Error{
			Message: request.ID.String() + " is older than a week, so it has no Undo any more.",
			Hint:    "Merge a file that corrects it. If it has a down file, use /db migrate down.",

			Suggestions: t.findPointBefore(ctx, request).SuggestCopy(plan.Alias),
		}
	}
	return plan.From, nil
}

// readStoredReverses omits the files that have been undone or have run again since.
func (t Tools) readStoredReverses(ctx context.Context, d DatabaseMigrations) (stored storedReverses, _ error) {
	if t.TaskRecords == nil {
		return nil, nil
	}

	steps := d.Status.ListLastUpSteps()
	steps = steps[:min(len(steps), reverse.MaxFiles)]
	for _, request := range slices.Compact(ops.Map(steps, func(s planner.RecordedStep) int64 { return s.Request })) {
		run, err := t.readStoredRun(ctx, d.Target.Database, request)
		if err != nil {
			return nil, err
		}

		run.Files = ops.Filter(run.Files, func(file reverse.StoredFile) bool {
			return slices.ContainsFunc(steps, func(s planner.RecordedStep) bool {
				return s.Request == request && s.Name == file.Name && s.Sum == file.Sum
			})
		})
		stored = append(stored, run)
	}
	return stored, nil
}

// readStoredRun completes the reverses of a run that was interrupted.
func (t Tools) readStoredRun(ctx context.Context, database string, request int64) (reverse.Run, error) {
	run, err := reverse.ReadRun(ctx, t.TaskRecords, database, request)
	if err != nil {
		return run, newUnreadReversesError(err)
	}
	if len(run.Unsummarized) > 0 {
		err = t.runReadOnly(ctx, database, run.Summarize)
	}
	return run, err
}

func newUnreadReversesError(cause error) error {
	return &ops.Error{
		Message: "dbbot could not read the stored reverses.",
		Hint:    "Try again in a moment.",
		Cause:   fmt.Errorf("%w: %w", ops.ErrUnavailable, cause),
	}
}

// listReverses returns those of the generated steps, in their order.
func (s storedReverses) listReverses(steps []planner.Step) (history planner.HistoryTable, all []*reverse.Reverse) {
	for _, step := range steps {
		if run, file, _ := s.find(step.Migration.Name); step.File().IsGenerated {
			history = run.History
			all = append(all, file.Reverse)
		}
	}
	return history, all
}

func buildReversedMigration(file reverse.StoredFile, choices reverse.Choices) planner.Migration {
	shownSQL := file.Reverse.Mask(wording.MaskDefinition).FormatSQL(choices)
	return file.ToMigration(planner.NewGeneratedFile(file.Name, file.Reverse.FormatSQL(choices), shownSQL))
}

// addStoredReverses returns the folder as the approved plan has seen it, with its generated files.
func (t Tools) addStoredReverses(
	ctx context.Context, plan MigrationPlan, set planner.MigrationSet,
) (_ planner.MigrationSet, stored storedReverses, _ error) {
	for _, step := range ops.Filter(plan.Steps, func(s plannedStep) bool { return s.ReverseOf != 0 }) {
		run, err := t.readStoredRun(ctx, plan.Alias, int64(step.ReverseOf))
		if err != nil {
			return set, nil, err
		}
		run.Files = ops.Filter(run.Files, func(file reverse.StoredFile) bool { return file.Name == step.Name })
		stored = append(stored, run)
	}

	choices := plan.getChoices()
	for i, run := range stored {
		choices.Older = stored[i+1:].listAll()
		for _, file := range run.Files {
			others := ops.Filter(set.Migrations, func(m planner.Migration) bool { return m.Name != file.Name })
			set.Migrations = append(others, buildReversedMigration(file, choices))
		}
	}
	return set, stored, nil
}

func (s storedReverses) listFiles() []reverse.StoredFile {
	return slices.Concat(ops.Map(s, func(run reverse.Run) []reverse.StoredFile { return run.Files })...)
}

func (s storedReverses) listAll() []*reverse.Reverse {
	return ops.Map(s.listFiles(), func(file reverse.StoredFile) *reverse.Reverse { return file.Reverse })
}

func usesStoredReverse(r approval.Request) bool {
	var plan MigrationPlan
	if r.Command != command.MigrateDownInfo.Path || json.Unmarshal(r.Plan, &plan) != nil {
		return false
	}
	return slices.ContainsFunc(plan.Steps, func(s plannedStep) bool { return s.ReverseOf != 0 })
}

// findReverseOf returns the request that has stored the file of a step, or 0 for a file of the folder.
func (u undoPreview) findReverseOf(step planner.Step) approval.RequestID {
	if run, _, _ := u.stored.find(step.Migration.Name); step.File().IsGenerated {
		return approval.RequestID(run.Request)
	}
	return 0
}

// The tools refuse a history with a gap. So an undo takes the later migrations with it, or returns only values.

// offerWaysPastLaterFiles adds a button to the refusal for each of these that is possible.
func (m migrationPreview) offerWaysPastLaterFiles(err error, blocked *planner.LaterError, wanted wantedSteps) error {
	refusal := &ops.Error{Message: answer.ErrorText(err)}
	suggest := func(name string, flag command.Arg, effect string) {
		call := ops.CommandCall{Path: command.MigrateDownInfo.Path, Args: maps.Clone(wanted.typedArgs)}
		delete(call.Args, command.WithLaterArg.Name)
		call.Args[flag.Name] = flag.Name
		suggestion := ops.Suggestion{Name: name, Call: call, Warning: "This " + effect}
		refusal.Suggestions = append(refusal.Suggestions, suggestion)
		refusal.Hint += answer.InCurlyQuotes(name) + " " + effect + " "
	}

	status := m.undo.stored.addToStatus(m.Status)
	if _, err := status.PlanUndoWithLater(int64(wanted.undoneRequest), wanted.undoneFrom); err == nil {
		names := answer.JoinFewNames(planner.Names(blocked.Later))
		suggest("Undo all", command.WithLaterArg, "also undoes "+names+".")
	}
	if _, err := m.planReturnOfValues(blocked); err == nil {
		suggest("Return values", command.OnlyValuesArg, "brings the old values back, and undoes no migration.")
	}
	refusal.Hint += "You can merge a correcting file instead."
	return refusal
}

// planReturnOfValues returns steps that leave the database at its version.
func (m *migrationPreview) planReturnOfValues(blocked *planner.LaterError) (steps []planner.Step, _ error) {
	var tables []string
	for _, own := range blocked.Own {
		_, file, isFound := m.undo.stored.find(own.Name)
		if !isFound || !changesOnlyRows(file.Reverse) {
			return nil, &ops.Error{Message: answer.ShortName(own.Name) + " has no Undo that only returns values."}
		}
		tables = append(tables, file.Reverse.ListTableKeys()...)
		version := m.Status.CurrentVersion
		steps = append(steps, planner.Step{Migration: own, Down: true, From: version, To: version})
	}
	if len(tables) == 0 {
		return nil, &ops.Error{Message: "No saved values of that request are left to return."}
	}

	m.undo.keepsHistory = true
	for _, later := range slices.Backward(blocked.Later) {
		if mayReadTables(m.Set, later.Name, tables) {
			m.undo.laterReaders = append(m.undo.laterReaders, later.Name)
		}
	}
	return steps, nil
}

// mayReadTables is also true for a file that is gone or cannot be analysed.
func mayReadTables(set planner.MigrationSet, name string, tables []string) bool {
	m := findMigration(set, name)
	if m.Up == nil {
		return true
	}
	return slices.ContainsFunc(effects.NewReader(nil).ReadFile("", m.Up.Parse()), func(e effects.Effect) bool {
		usesRows := e.Is(effects.Read, effects.Update, effects.Delete)
		return e.Is(effects.Unknown) || (usesRows && slices.Contains(tables, e.TableKey()))
	})
}

// describeLaterReaders may return nil.
func (m migrationPreview) describeLaterReaders() answer.Text {
	names := m.undo.laterReaders
	if len(names) == 0 {
		return nil
	}
	const format = "%v ran later, and may have read these tables. What %s made from the changed values stays."
	them := ops.Plural(len(names), "it", "they")
	return answer.Textf(format, answer.LiteralNames(names), them)
}
