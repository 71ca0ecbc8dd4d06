package migrations

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// SquashFix is the advice for a pending file that may only repeat applied ones.
const SquashFix = "If it only repeats what has run, as after a squash, mark it as applied. " +
	"Otherwise restore the old files."

// SuggestMarkAsApplied returns the button for SquashFix.
func SuggestMarkAsApplied(database, migration string) ops.Suggestion {
	call := command.MigrateResolveInfo.Call(migration, command.AppliedWord, database)
	return ops.Suggestion{Name: "Mark as applied", Call: call}
}

// alreadyExistsCodes are PostgreSQL's codes for a duplicate table, object, column, schema and function.
var alreadyExistsCodes = []string{"42P07", "42710", "42701", "42P06", "42723"}

// adviseOnRepeatedFile replaces the hint of a refusal if a squash or a rename explains it. err may be nil.
func (m migrationPreview) adviseOnRepeatedFile(err error) error {
	status := m.Status
	if err == nil || len(status.Pending) == 0 || m.Set.Change != nil {
		return err
	}

	first := status.Pending[0].Name
	suggestions := []ops.Suggestion{SuggestMarkAsApplied(m.Target.Database, first)}
	if len(status.Renamed) > 0 && status.Renamed[0].Name == first { // its hint names the command
		return command.WithSuggestions(err, suggestions)
	}

	findsItsObjects := m.hasFailedAtExistingObject() && m.Rehearsal.Failure.Step == 0
	isRefusedByTool := len(status.ListRequiredMissingFiles()) > 0
	if !status.MayBeSquashed() || !findsItsObjects && !isRefusedByTool {
		return err
	}

	hint := answer.ShortName(first) + " replaces all files that have run. " + SquashFix
	return &ops.Error{Message: ops.ErrorMessage(err, ""), Hint: hint, Suggestions: suggestions, Cause: err}
}

func (m migrationPreview) hasFailedAtExistingObject() bool {
	failure := m.Rehearsal.Failure
	return failure != nil && slices.Contains(alreadyExistsCodes, failure.Code)
}

// suggestResolve returns the way out for a merged file whose rehearsal fails because an object already exists. It
// returns "" for other failures, and where migrate resolve cannot help.
func (m migrationPreview) suggestResolve() string {
	if !m.hasFailedAtExistingObject() || m.Set.Change != nil || !m.Status.CanMarkMigrations() {
		return ""
	}

	position := m.Rehearsal.Failure.Step
	step := m.steps[position].Step
	if step.Down || m.suggestBaseline() != "" {
		return ""
	}

	const condition = "If the database already has all changes of this file, as after a squash, "
	call := SuggestMarkAsApplied(m.Target.Database, step.Migration.Name).Call
	resolve := "mark it as applied: /db " + command.FormatCall(call) + "."
	if position == 0 {
		return condition + resolve
	}

	// golang-migrate would count the earlier files as applied, too.
	runEarlier := fmt.Sprintf("/db migrate up %d %s", position, command.QuoteArg(m.Target.Database))
	return condition + "first run the files before it: " + runEarlier + ". Then " + resolve
}
