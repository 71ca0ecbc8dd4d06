package rows

import (
	"context"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// MigrationReader compares the migration history of a database with its folder.
type MigrationReader interface {
	ReadDatabaseMigrations(ctx context.Context, target ops.Target) (migrations.DatabaseMigrations, error)
}

// laterMigrations are the migrations that have run, or were undone, since the time of a copy.
type laterMigrations struct {
	files      []relation.LaterFile // of the configured tool
	others     []toolhistory.Change // of the tools whose files dbbot does not read
	unread     []string             // the tools whose histories were not compared
	hasHistory bool
	err        error // why some may be missing; it prevents no restore
}

func (t Tools) readLaterMigrations(ctx context.Context, database string, source copySource) (later laterMigrations) {
	present, earlier, err := t.Statements.ReadLiveAndCopiedHistories(ctx, database, source.Connection)
	if err != nil {
		return laterMigrations{err: err}
	}

	hasFolder := t.Databases[database].HasMigrations()
	if hasFolder {
		later.files, later.err = t.listLaterFiles(ctx, database, source)
	}

	comparison := present.CompareWith(earlier)
	later.others = ops.Filter(comparison.Changes, func(c toolhistory.Change) bool { return !c.IsConfigured })
	later.unread = comparison.Unread
	later.hasHistory = hasFolder || len(present.Tables)+len(earlier.Tables) > 0
	return later
}

// listLaterFiles returns the files that have run since the time of a copy. With an error, some may be missing.
func (t Tools) listLaterFiles(
	ctx context.Context, database string, source copySource,
) (files []relation.LaterFile, _ error) {
	steps, err := t.listLaterSteps(ctx, database, source)
	for _, step := range steps {
		file, name := step.File(), step.Migration.Name
		if file == nil {
			continue
		}
		if step.Down {
			name = file.Path
		}
		files = append(files, relation.LaterFile{Name: name, Script: file.Parse()})
	}
	return files, err
}

func (t Tools) listLaterSteps(ctx context.Context, database string, source copySource) ([]planner.Step, error) {
	live, err := t.Migrations.ReadDatabaseMigrations(ctx, ops.Target{Database: database})
	if err != nil {
		return nil, err
	}

	earlier, err := t.Statements.ReadHistoryOfCopy(ctx, database, source.Connection)
	if err != nil {
		return nil, err
	}
	return live.Status.StepsSinceHistory(earlier)
}

const unknownMigrationsText = "Migrations since the copy were not checked, because dbbot finds no migration history."

// describeMissedMigrations has a sentence for each migration that ran without the restored rows.
func (r restoreCard) describeMissedMigrations(files []relation.MissedFile) []answer.Text {
	return append(ops.Map(files, describeMissedFile), describeOtherMigrations(r.later.others)...)
}

// checkValuesAreChosen returns a question if a missed migration may have changed values, and nobody has chosen them.
// Assignments answer it only if they cover each column that a file has written.
func (r restoreCard) checkValuesAreChosen() error {
	var assignments []string
	files := ops.Filter(r.MissedFiles, func(file relation.MissedFile) bool { return file.NeedsValues })
	for _, file := range files {
		for _, open := range file.Unassigned {
			assignment := formatAssignment(open.Table, open.Column, "<SQL>")
			assignments = ops.AppendNew(assignments, assignment)
		}
	}

	missed := r.describeMissedMigrations(files)
	isAssigned := r.plan.Assignments != "" && len(assignments) == 0
	if len(missed) == 0 || r.plan.KeepsValues || isAssigned {
		return nil
	}
	if len(assignments) == 0 {
		assignments = []string{"<table>.<column> = <SQL>"}
	}

	asIs := r.plan
	asIs.KeepsValues = true
	call := asIs.buildRestoreCall()
	hint := ops.Textf("To keep their old values: %v", ops.Code("/db "+command.FormatCall(call)))
	if len(r.plan.Columns) == 0 {
		line := ops.Code(r.plan.formatLineWithAssignments(assignments))
		hint = ops.JoinLines(ops.Textf("To compute them from the columns of the copy: %v", line), hint)
	}

	question := ops.NewError(ops.Words(valuesQuestion+strings.Join(answer.FormatTexts(missed), " ")), hint, nil)
	question.Suggestions = []ops.Suggestion{{Name: "Keep old values", Call: call}}
	return question
}

// missedFilesSection tells the approvers what the requester has chosen. It is nil if the rows have missed nothing.
func (r restoreCard) missedFilesSection() *answer.Section {
	lines := r.describeMissedMigrations(r.MissedFiles)
	switch {
	case len(lines) == 0, r.plan.Assignments == "" && !r.plan.KeepsValues:
	case r.plan.Assignments == "":
		lines = append(lines, answer.PlainText("They keep their old values, as requested."))
	default:
		lines = append(lines, answer.PlainText("They get the values below, and keep their other old values."))
	}
	return newSentenceSection("missed_migrations", "Missed migrations", ops.NoSeverity, lines)
}

// uncheckedFilesSection is nil if dbbot has read all migration histories.
func (r restoreCard) uncheckedFilesSection() *answer.Section {
	lines := answer.NonEmptyTexts(command.DescribeUnreadHistories(r.later.unread))
	if r.later.err != nil {
		reason := ops.ErrorMessage(r.later.err, "The migration history of the copy is unreadable.")
		lines = append(lines, answer.Textf("dbbot could not check all migrations since the copy. %s", reason))
	}
	return newSentenceSection("unchecked_migrations", "Unchecked migrations", ops.Warning, lines)
}

// describeOtherMigrations has sentences about the tools whose files dbbot does not read.
func describeOtherMigrations(changes []toolhistory.Change) (lines []answer.Text) {
	for _, change := range changes {
		if change.MayHaveNewMigrations() {
			added := command.DescribeAddedMigrations(change, command.MaxNamedMigrations)
			lines = append(lines, answer.Textf("The rows have missed %v.", added))
		}
		if change.HasUndoneMigrations() {
			removed := command.DescribeRemovedMigrations(change, command.MaxNamedMigrations)
			lines = append(lines, answer.Textf("The rows are from before the rollback of %v.", removed))
		}
	}
	return lines
}

func describeMissedFile(file relation.MissedFile) answer.Text {
	var effects []answer.Text
	if len(file.Written) > 0 {
		effects = append(effects, answer.Textf("wrote to %v", joinTableNames(file.Written)))
	}
	if len(file.MaybeWritten) > 0 {
		effects = append(effects, answer.Textf("may have written to %v", joinTableNames(file.MaybeWritten)))
	}
	if len(file.Read) > 0 {
		effects = append(effects, answer.Textf("filled another table from %v", joinTableNames(file.Read)))
	}
	return answer.Textf("The rows have missed %v, which %v.",
		answer.LiteralName(file.Name), answer.JoinTexts(", and ", effects...))
}

// missedFilesSection keeps the names of the files on the finished card. It is nil if there are none.
func (r rowChangePlan) missedFilesSection() *answer.Section {
	var lines []answer.Text
	if len(r.MissedFiles) > 0 {
		lines = append(lines, answer.Textf("%v did not run on the restored rows.", joinLiteralNames(r.MissedFiles)))
	}
	lines = append(lines, describeOtherMigrations(r.OtherMigrations)...)
	return newSentenceSection("missed_migrations", "Missed migrations", ops.NoSeverity, lines)
}
