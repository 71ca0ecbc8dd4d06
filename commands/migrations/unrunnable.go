package migrations

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// unrunnableSection lists the pending files that cannot be run, each with the reason that migrate plan gives. It is nil
// if all can run.
func (d DatabaseMigrations) unrunnableSection() *answer.Section {
	section := answer.Section{ID: "cannot_run", Title: "Cannot run", Severity: ops.Warning}
	section.Reasons = map[string]string{}
	resumedCount := 0
	if _, resumes := d.Status.FindResumableMigration(); resumes { // the failed migration runs before the pending ones
		resumedCount = 1
	}

	var names []string
	bytesLeft, hint := maxParsedBytes, ""
	for i, m := range d.Status.Pending {
		if m.Up == nil || len(m.Up.SQL) > bytesLeft {
			continue
		}
		bytesLeft -= len(m.Up.SQL)
		reason := m.Up.RefusalReason()
		if reason == "" {
			continue
		}

		if !m.Up.NeedsTool() {
			section.Severity = ops.Critical
		}
		hint = cmp.Or(hint, d.unrunnableFileHint(m.Up, resumedCount+i))
		names = append(names, m.Name)
		section.Reasons[m.Name] = reason
		path := answer.LiteralSpan(ops.Printable(m.Up.Path, answer.MaxNameRunes))
		section.Lines = append(section.Lines, answer.Text{path, {Text: ": " + reason}})
	}
	if len(names) == 0 {
		return nil
	}

	section.Summary = answer.LiteralNames(names)
	section.Lines = append(section.Lines, answer.PlainText(hint))
	return &section
}

// unrunnableFileHint says that a file that cannot run also stops all files after it. The given number of pending
// migrations come before it and can run.
func (d DatabaseMigrations) unrunnableFileHint(file *planner.File, runnable int) string {
	hint := "Fix this file first."
	if file.NeedsTool() {
		hint = RunWithToolFix
	}
	if runnable == 0 {
		return hint
	}
	return fmt.Sprintf("%s Only the migrations before it can run: /db migrate up %d %s.",
		hint, runnable, command.QuoteArg(d.Target.Database))
}

// RunWithToolFix is the way out for a correct migration that dbbot cannot run.
const RunWithToolFix = "Run it with your own tool or application, or rewrite it in plain SQL."

// describeStop names the next migration after the plan, if it was undone, or if dbbot cannot run it.
func (m migrationPreview) describeStop() []answer.Text {
	last, pending := m.steps[len(m.steps)-1].Step, m.Status.Pending
	next := slices.Index(planner.Names(pending), last.Migration.Name) + 1
	if last.Down || next == len(pending) {
		return nil
	}
	if undone := m.Status.ListUndone(pending[next : next+1]); len(undone) > 0 {
		return []answer.Text{answer.Textf("%s This stops before it.", DescribeUndo(undone))}
	}
	if !pending[next].Up.NeedsTool() {
		return nil
	}

	file := pending[next].Up
	name := answer.LiteralName(file.Path)
	return []answer.Text{answer.Textf("This stops before %v. %s %s", name, file.RefusalReason(), RunWithToolFix)}
}

// maxParsedBytes limits the size of the pending files that migrate status parses. migrate plan parses all of them.
const maxParsedBytes = 4 << 20

// A migration is partly committed if it stopped in a DO block or a CALL with commits of its own.

const partlyCommittedText = "Some rows may have changed, because the interrupted statement commits while it runs."

func (d DatabaseMigrations) describeHowToRepeatCommits(name string) answer.Text {
	const risk = "A new run begins that statement again, and may change those rows twice."
	return answer.Textf("%s If that is harmless: %v", risk, formatUpToCommand(name, d.Target))
}

// findRepeatedCommits returns the first step's migration if the plan begins its interrupted statement again.
func (m migrationPreview) findRepeatedCommits() (name string, found bool) {
	if !m.steps[0].Step.Resume {
		return "", false
	}
	return m.Status.FindPartlyCommitted()
}

// checkRepeatedCommitsAreNamed refuses a plan that may change rows twice, unless the person named that very file.
func (m migrationPreview) checkRepeatedCommitsAreNamed(wanted wantedSteps) error {
	name, found := m.findRepeatedCommits()
	isNamed := wanted.toVersion != "" && len(m.steps) == 1
	if !found || isNamed || wanted.revision != "" {
		return nil
	}

	message := answer.Textf("%v is unfinished, and runs again only if you name it. %s",
		answer.LiteralName(name), partlyCommittedText)
	refusal := ops.NewError(message, m.describeHowToRepeatCommits(name), nil)
	refusal.Suggestions = []ops.Suggestion{{Call: command.MigrateStatusInfo.DatabaseCall(m.Target.Database)}}
	return refusal
}

// describeRepeatedCommits returns nothing unless the plan may change rows twice.
func (m migrationPreview) describeRepeatedCommits() []proposal.Note {
	name, found := m.findRepeatedCommits()
	if !found {
		return nil
	}

	const format = "An interrupted run of %v may have changed some rows. Its statement begins again."
	return []proposal.Note{{
		Topic:    ops.Topic{ID: "repeated_commits", Title: "May change rows twice"},
		Level:    ops.Warning,
		Sentence: answer.Textf(format, answer.LiteralName(name)),
		Advice:   answer.NonEmptyLines("Check that it skips those rows, or that changing them again is harmless."),
		Label:    "May change rows twice",
	}}
}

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
	if !status.MayBeSquashed() || (!findsItsObjects && !isRefusedByTool) {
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
