package rows

import (
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// describeMigratedColumns says where returning rows get their values for the columns that have changed since the copy.
func describeMigratedColumns(d relation.TableDifference) (lines []answer.Text) {
	if d.MissingRows == 0 {
		return nil
	}

	table := tableNameSpan(d.Table)
	if d.RenamedFrom != "" {
		lines = append(lines, answer.Textf("%v was renamed to %v.", tableNameSpan(d.RenamedFrom), table))
	}
	for _, column := range d.AlteredColumns {
		if column.IsConfirmed {
			lines = append(lines, describeAlteredColumn(d.Table, column))
		}
	}

	for _, column := range d.MovedColumns {
		const text = "%v of %v is new, and gets the copy's values of %v. They match in all %s compared rows."
		lines = append(lines, answer.Textf(text, answer.LiteralName(column.Name), table,
			answer.LiteralName(column.Source), answer.GroupThousands(int64(column.ComparedRows))))
	}

	if len(d.AddedColumns) > 0 {
		lines = append(lines, answer.Textf("The copy lacks %v, so the returning rows of %v get the default there.",
			joinLiteralNames(d.AddedColumns), table))
	}
	return lines
}

func describeAlteredColumn(table string, column relation.AlteredColumn) answer.Text {
	var changes []answer.Text
	if column.CopiedName != column.Name {
		changes = append(changes, answer.Textf("was renamed to %v", answer.LiteralName(column.Name)))
	}
	if column.NewType != "" {
		changes = append(changes, answer.Textf("was converted to %v", answer.LiteralName(column.NewType)))
	}
	return answer.Textf("%v of %v %v, and gets the copy's values.",
		answer.LiteralName(column.CopiedName), tableNameSpan(table), answer.JoinTexts(", ", changes...))
}

// unconfirmedColumnsSection has the altered columns of which dbbot does not know whether they have kept their values.
func (r restoreCard) unconfirmedColumnsSection() *answer.Section {
	var lines []answer.Text
	var assignments []string
	for _, d := range r.Differences {
		for _, column := range d.AlteredColumns {
			if column.IsConfirmed {
				continue
			}

			doubt := "Too few rows remain to check that."
			if column.DifferingRows > 0 {
				doubt = fmt.Sprintf("The value has changed in %d of %d compared rows.",
					column.DifferingRows, column.ComparedRows)
			}
			lines = append(lines, answer.Textf("%v %s", describeAlteredColumn(d.Table, column), doubt))
			value := fromcopy.FormatComputedValue(column.CopiedName)
			assignments = append(assignments, formatAssignment(d.Table, column.Name, value))
		}
	}

	if len(lines) > 0 {
		lines = append(lines, answer.Textf("Has a migration or a script changed the values? Then request: %v",
			answer.LiteralSpan(r.plan.formatLineWithAssignments(assignments))))
	}
	return newSentenceSection("unconfirmed_columns", "Changed columns", ops.Warning, lines)
}

// listMovedColumns returns the entries of rowChangePlan.MovedColumns.
func listMovedColumns(differences []relation.TableDifference) (entries []string) {
	for _, d := range differences {
		for _, column := range d.MovedColumns {
			entries = append(entries, d.Table+"."+column.Name+"="+column.Source)
		}
	}
	return entries
}

const valuesQuestion = "Which values should the rows get? Nothing was requested yet. "

// misfitError names the columns that need a value, and the command that gives them one.
func (r rowChangePlan) misfitError(misfits []fromcopy.Misfit) error {
	var sentences, assignments []string
	for _, misfit := range misfits {
		column, table := ops.PrintableName(misfit.Column), formatTableName(misfit.Table)
		sentences = append(sentences, fmt.Sprintf("%s of %s %s.", column, table, misfit.Reason))
		assignments = append(assignments, formatAssignment(misfit.Table, misfit.Column, misfit.Example))
	}

	const hint = "Give the returning rows a value, as a constant or as SQL on the columns of the copy: %v"
	return ops.NewError(
		ops.Words(valuesQuestion+strings.Join(sentences, " ")),
		ops.Textf(hint, ops.Code(r.formatLineWithAssignments(assignments))), nil)
}

func formatAssignment(table, column, valueSQL string) string {
	return strings.TrimPrefix(table, "public.") + "." + sqltree.QuoteIdentifier(column) + " = " + valueSQL
}

// formatLineWithAssignments returns the command of the plan as people type it, with further assignments.
func (r rowChangePlan) formatLineWithAssignments(assignments []string) string {
	call := r.buildRestoreCall()
	delete(call.Args, command.AssignmentsArg)
	delete(call.Args, command.ConditionArg)

	all := answer.JoinNonEmpty(", ", append([]string{r.Assignments}, assignments...)...)
	line := "/db " + command.FormatCall(call) + " set " + all
	if r.Condition != "" {
		line += " where " + r.Condition
	}
	return line
}

// describeUnmatchedColumns says how the values of a dropped column get into a new one, before the rows return.
func (r restoreCard) describeUnmatchedColumns() (lines []answer.Text) {
	for _, d := range r.Differences {
		if d.MissingRows == 0 || !d.MayHaveRenamedColumns() {
			continue
		}

		example := formatAssignment(d.Table, d.AddedColumns[0], sqltree.QuoteIdentifier(d.DroppedColumns[0].Name))
		const text = "The values of %v are left out. If a new column has replaced that, request this instead: %v"
		lines = append(lines, answer.Textf(text, joinLiteralNames(namesOfDroppedColumns(d)),
			answer.LiteralSpan(r.plan.formatLineWithAssignments([]string{example}))))
	}
	return lines
}
