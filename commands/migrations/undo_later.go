package migrations

import (
	"maps"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/effects"
)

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
