package migrations

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// This file says which rows an undo returns, and names the others, on its card and in its result.

const replacedEnumText = "It rewrites the tables that use the enum. " +
	"Prepared statements may then fail until the application reconnects."

// returningValuesSection says which values return, and what happens to later writes. It may be nil.
func (m migrationPreview) returningValuesSection() *answer.Section {
	if !slices.ContainsFunc(m.steps, isGenerated) {
		return nil
	}

	var lines []string
	for _, s := range ops.Filter(m.steps, isGenerated) {
		_, file, _ := m.undo.stored.find(s.Step.Migration.Name)
		lines = append(lines, ops.Map(file.Reverse.Tables, m.describeSavedChanges)...)
		if s.Step.File().IsBlank() {
			lines = append(lines, answer.ShortName(file.Name)+" changed nothing, so only the history changes.")
		}
		if file.Reverse.ReplacesEnum {
			lines = append(lines, replacedEnumText)
		}
	}
	lines = append(lines, ops.Map(m.undo.since.NewRows, m.describeNewRows)...)
	if !m.needsBackup() && len(m.undo.since.ListUnreturned()) == 0 {
		lines = append(lines, "Nothing that was written since is lost.")
	}

	section := answer.Section{ID: "returning_values", Title: "Values"}
	return fillSection(section, answer.TruncateLines(maxShownLosses, answer.NonEmptyLines(lines...), moreInDetails))
}

// listStepsWithoutValues omits the statements that return values, which returningValuesSection describes.
func (m migrationPreview) listStepsWithoutValues() []apply.PreparedStep {
	steps := slices.Clone(m.steps)
	for i, step := range m.steps {
		steps[i].Script.Statements = nil
		for n, statement := range step.Script.Statements {
			if !isGenerated(step) || !m.returnsValues(i, n) {
				steps[i].Script.Statements = append(steps[i].Script.Statements, statement)
			}
		}
	}
	return steps
}

// describeSavedChanges subtracts the rows that will not return, or gives an upper limit.
func (m migrationPreview) describeSavedChanges(t reverse.SavedTable) string {
	table := reverse.DescribeTables([]reverse.SavedTable{t})
	unreturned := ops.Filter(m.undo.since.ListUnreturned(), func(c reverse.Count) bool { return c.Table == table })

	var sentences []string
	add := func(rows int64, format string) {
		limit := ""
		switch {
		case len(unreturned) == 1 && !unreturned[0].IsUnknown && rows == t.Updated+t.Deleted+t.Inserted:
			rows -= unreturned[0].Rows
		case len(unreturned) > 0:
			limit = "at most "
		}
		if rows > 0 {
			sentences = append(sentences, fmt.Sprintf(format, limit+answer.FormatGroupedCount(rows, "row"), table))
		}
	}
	add(t.Updated, "It returns the old values to %s of %s.")
	add(t.Deleted, "It brings back %s of %s.")
	add(t.Inserted, "It removes %s that the migration added to %s.")
	return strings.Join(sentences, " ")
}

func (m migrationPreview) describeNewRows(count reverse.Count) string {
	value := "no value"
	if _, isChosen := m.undo.choices.Values[count.Label]; isChosen {
		value = "the value of set="
	} else if count.HasDefault {
		value = "its default"
	}
	return fmt.Sprintf("%s gets %s in %s added since.", describeColumn(count), value, formatCountedRows(count))
}

func formatCountedRows(count reverse.Count) string {
	if count.IsUnknown {
		return "an unknown number of rows"
	}
	return answer.FormatGroupedCount(count.Rows, "row")
}

// describeRows ends a sentence with the keys that a channel may see.
func describeRows(format string, count reverse.Count) string {
	sentence := fmt.Sprintf(format, formatCountedRows(count)+" of "+count.Table)
	if len(count.Keys) == 0 {
		return sentence + "."
	}

	keys := strings.Join(count.Keys, ", ")
	if more := count.Rows - int64(len(count.Keys)); more > 0 {
		keys += " and " + answer.GroupThousands(more) + " more"
	}
	return sentence + ": " + keys + "."
}

// unreturnedRowsSection names the rows that the undo will leave as they are. It may be nil.
func (m migrationPreview) unreturnedRowsSection() *answer.Section {
	since := m.undo.since
	var lines []string
	for _, count := range since.Kept {
		lines = append(lines, describeRows("Undo leaves %s unchanged, because of later writes", count))
	}
	for _, count := range since.Taken {
		lines = append(lines, describeRows("Undo cannot return %s, because later rows have the unique values", count))
	}
	for _, count := range since.Orphans {
		format := "The reference stays empty in %s, because its target was deleted since"
		if count.IsDangling {
			format = "A foreign key may return as NOT VALID, because the parent of %s was deleted since"
		} else if count.IsDeleted {
			format = "Undo cannot return %s or rows that depend on them, because the parent was deleted since"
		}
		lines = append(lines, describeRows(format, count))
	}
	return buildUnreturnedSection(lines, since.ListUnreturned(), m.Target)
}

func buildUnreturnedSection(lines []string, counts []reverse.Count, target ops.Target) *answer.Section {
	section := answer.Section{ID: "unreturned_rows", Title: "Check by hand", Severity: ops.Warning}
	if sql := reverse.JoinValueQueries(counts); sql != "" {
		section.Buttons = []answer.Button{{Name: "Show values", Call: command.QueryInfo.Call(sql, target.Database)}}
	}
	return fillSection(section, answer.TruncateLines(maxShownLosses, answer.NonEmptyLines(lines...), moreInDetails))
}

// checkUnreturnedRows names the saved rows that the finished steps have not returned. The result may be nil.
func (t Tools) checkUnreturnedRows(
	ctx context.Context, request approval.Request, plan MigrationPlan, finishedCount int,
) *answer.Section {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), outcomeReadTimeout)
	defer cancel()

	plan.Steps = plan.Steps[:finishedCount]
	counts, err := t.readUnreturnedRows(ctx, plan)
	lines := ops.Map(counts, func(c reverse.Count) string { return describeRows("Undo has not returned %s", c) })
	if err != nil {
		t.logUndoError("undo: could not read which rows have not returned", request, err)
		lines = []string{"dbbot could not check whether all rows have returned: " + answer.ErrorText(err)}
	}

	section := buildUnreturnedSection(lines, counts, request.Target)
	if section != nil && err == nil {
		section.Lines = append(section.Lines, answer.PlainText(
			"Later writes were in the way. The old values stay saved for the rest of the week."))
	}
	return section
}

func (t Tools) readUnreturnedRows(ctx context.Context, plan MigrationPlan) (counts []reverse.Count, _ error) {
	_, stored, err := t.addStoredReverses(ctx, plan, planner.MigrationSet{})
	var reverses []*reverse.Reverse
	for _, step := range ops.Filter(plan.Steps, func(s plannedStep) bool { return s.ReverseOf != 0 }) {
		if _, file, isFound := stored.find(step.Name); isFound && len(file.Reverse.Tables) > 0 {
			reverses = append(reverses, file.Reverse)
		}
	}
	if err != nil || len(reverses) == 0 {
		return nil, err
	}

	session := t.Migrator.NewSession(plan.Alias)
	defer session.Close()
	_, err = session.RunReadOnly(ctx, relation.StoreResult(&counts, reverse.ReadUnreturnedRows(reverses)))
	return counts, err
}
