package migrations

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Without an Undo, people merge the reverse of the schema, and get the values from the backup before the migration.

const schemaFileAdvice = "To take the schema back, merge this file as a new migration. It returns no values."

// adviseOnSchemaFile returns the sentences before the file. shownSQL is empty if a message has no room for it. The
// thread of the request then has its outcome as a file.
func adviseOnSchemaFile(request approval.RequestID, sql string) (advice, shownSQL string) {
	if wording.CodeFitsMessage(answer.Code{Text: sql}) {
		return schemaFileAdvice, sql
	}
	return "To take the schema back, merge the reverse in the thread of " + request.String() +
		" as a new migration. It returns no values.", ""
}

func buildSchemaReversesKey(plan MigrationPlan) string {
	files := ops.Map(plan.Steps, func(s plannedStep) string { return s.Name + s.Sum })
	return fmt.Sprintf("%s %x", plan.Alias, sha256.Sum256(fmt.Append(nil, files)))
}

// saveSchemaReverses also stores those of files with an Undo, because the run may still lose that.
func (t Tools) saveSchemaReverses(ctx context.Context, m migrationPreview, plan MigrationPlan) {
	reverses := m.Rehearsal.SchemaReverses
	if !m.forecastsUndo || len(reverses) == 0 {
		return
	}
	err := reverse.SaveSchemaReverses(ctx, t.TaskRecords, buildSchemaReversesKey(plan), reverses)
	t.logUndoError("undo: could not store the reverses of the schema", approval.Request{Target: m.Target}, err)
}

// readSchemaFile returns the masked file that takes back the schema of some steps of a request, or "". The steps are
// consecutive, and their last is the database's newest migration. The file is useless unless it includes obstacle.
func (t Tools) readSchemaFile(ctx context.Context, request approval.Request, names []string, obstacle string) string {
	plan := readUpPlan(request)
	reverses, err := reverse.ReadSchemaReverses(ctx, t.TaskRecords, buildSchemaReversesKey(plan))
	t.logUndoError("undo: could not read the reverses of the schema", request, err)

	var file schemaFile
	for i, r := range slices.Backward(reverses) {
		name := plan.Steps[i].Name
		if slices.Contains(names, name) && !file.add(name, r) {
			break
		}
	}
	if !slices.Contains(file.names, obstacle) {
		return ""
	}
	return file.format(ops.Subtract(names, file.names))
}

// schemaFile has the reverses of several migrations, the newest first.
type schemaFile struct {
	names    []string
	reverses []*reverse.SchemaReverse
}

// add refuses a reverse that is missing, or that needs what a newer one defers.
func (s *schemaFile) add(name string, r *reverse.SchemaReverse) (isAdded bool) {
	conflicts := func(newer *reverse.SchemaReverse) bool { return !r.CanFollow(newer) }
	if r == nil || slices.ContainsFunc(s.reverses, conflicts) {
		return false
	}
	s.names = append(s.names, name)
	s.reverses = append(s.reverses, r)
	return true
}

// format takes the older migrations that stay. It returns "" if no statement can run now.
func (s *schemaFile) format(omitted []string) string {
	maskStatement := func(sql string) string { return wording.MaskDefinition(sql) + ";" }
	var lines, deferred, sequences []string
	for i, r := range s.reverses {
		if len(r.Statements) > 0 {
			lines = append(lines, formatComment("Reverses the schema of "+answer.ShortName(s.names[i])))
			lines = append(lines, ops.Map(r.Statements, maskStatement)...)
		}
		deferred = append(deferred, ops.Map(r.Deferred, maskStatement)...)
		sequences = append(sequences, r.Sequences...)
	}
	if len(lines) == 0 {
		return ""
	}

	if len(omitted) > 0 {
		lines = append(lines, formatComment("This does not reverse "+answer.JoinFewNames(omitted)+"."))
	}
	if len(deferred) > 0 {
		lines = append(lines, formatComment("Restore the values. Then run this in another migration:"))
		lines = append(lines, ops.Map(deferred, formatComment)...)
	}
	for _, name := range sequences {
		lines = append(lines, formatComment("The sequence "+name+" starts again. Move it past the old values."))
	}
	if slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, "***") }) {
		lines = slices.Insert(lines, 0, formatComment("Replace each *** by its value."))
	}
	return strings.Join(lines, "\n")
}

// formatComment also covers the further lines of a text.
func formatComment(text string) string {
	return "-- " + strings.NewReplacer("\n", "\n-- ", "\r", "\r-- ").Replace(text)
}

// offerSchemaFile adds the file to the result of a run that has no Undo.
func (t Tools) offerSchemaFile(
	ctx context.Context, outcome *answer.View, request approval.Request, finished int, run reverse.Run,
) {
	names := readUpPlan(request).listNames()
	if run.Reason == "" || finished > len(names) {
		return
	}
	sql := t.readSchemaFile(ctx, request, names[:finished], run.IrreversibleFile)
	if sql == "" {
		return
	}

	summary := answer.PlainText(schemaFileAdvice)
	outcome.AddSection(answer.Section{ID: "schema_reverse", Title: "Schema", Summary: summary})
	outcome.AddCode("The reverse of the schema", sql)

	advice, shownSQL := adviseOnSchemaFile(request.ID, sql)
	outcome.Short.AddParagraph(ops.NoSeverity, answer.PlainText(advice))
	outcome.Short.AddCode("", shownSQL)
}

// explainMissingReverse adds why dbbot has kept no reverse of a file that lacks a down file, and what remains. undone
// is the request to undo, or 0.
func (t Tools) explainMissingReverse(
	ctx context.Context, err error, stored storedReverses, status planner.Status, undone approval.RequestID,
) error {
	name := planner.FindIrreversibleName(err)
	steps := status.ListLastUpSteps()
	step, isRecorded := ops.Find(steps, func(step planner.RecordedStep) bool { return step.Name == name })
	if name == "" || !isRecorded {
		return err
	}

	request, hasRequest := t.findRequestOfStep(ctx, step)
	var copies []ops.Suggestion
	if hasRequest {
		copies = t.findPointBefore(ctx, request).SuggestCopy(request.Target.Database)
	}
	run, _ := ops.Find(stored, func(run reverse.Run) bool { return run.Request == step.Request })
	if run.IrreversibleFile != name || run.LacksRehearsal {
		return command.WithSuggestions(err, copies)
	}

	refusal := &ops.Error{
		Message:     answer.ShortName(name) + " cannot be undone. " + run.Reason,
		Hint:        "Merge a file that corrects it.",
		Cause:       err,
		Suggestions: copies,
	}
	if hasRequest {
		refusal.SQL = t.readSchemaFile(ctx, request, listNamesToReverse(steps, step, undone), name)
	}
	if refusal.SQL != "" {
		refusal.Hint, refusal.SQL = adviseOnSchemaFile(request.ID, refusal.SQL)
	}
	if len(copies) > 0 {
		refusal.Hint += fmt.Sprintf(" “%s” has the values from before %s.", copies[0].Name, request.ID)
	} else {
		refusal.Hint += " If values are lost, /db restore gets them from a backup."
	}
	return refusal
}

// listNamesToReverse takes the applied steps, the newest first. It returns none if another request has run since,
// because the reverse was not proved after that. Only the undo of a request goes past the obstacle.
func listNamesToReverse(
	steps []planner.RecordedStep, obstacle planner.RecordedStep, undone approval.RequestID,
) (names []string) {
	for _, step := range steps {
		if step.Request != obstacle.Request {
			break
		}
		names = append(names, step.Name)
		if step.Name == obstacle.Name && int64(undone) != obstacle.Request {
			break
		}
	}
	return names
}
