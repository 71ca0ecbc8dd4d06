package rows

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
	"github.com/dbbot/dbbot/ops/tablerows"
)

// describeMigratedColumns says how returning rows are fitted to the migrations since the copy.
func describeMigratedColumns(d tablerows.TableDifference) (lines []answer.Text) {
	if d.MissingRows == 0 {
		return nil
	}

	table := tableNameSpan(d.Table)
	if d.RenamedFrom != "" {
		lines = append(lines, answer.Textf("%v was renamed to %v.", tableNameSpan(d.RenamedFrom), table))
	}
	for _, rename := range d.RenamedColumns {
		lines = append(lines, answer.Textf("%v of %v was renamed to %v, and keeps its values.",
			answer.LiteralName(rename.Old), table, answer.LiteralName(rename.New)))
	}

	for _, column := range d.InferredColumns {
		value := answer.PlainText("the same value")
		if column.Source != "" {
			value = answer.Textf("the value of %v", answer.LiteralName(column.Source))
		}
		lines = append(lines, answer.Textf("%v of %v is new. Returning rows get %v there as in %d of %d older rows.",
			answer.LiteralName(column.Name), table, value, column.MatchingRows, column.ComparedRows))
	}

	if len(d.AddedColumns) > 0 {
		lines = append(lines, answer.Textf("The copy lacks %v, so the returning rows of %v get the default there.",
			joinLiteralNames(d.AddedColumns), table))
	}
	return lines
}

// listInferredColumns returns the entries of rowChangePlan.Inferred.
func listInferredColumns(differences []tablerows.TableDifference) (entries []string) {
	for _, d := range differences {
		for _, column := range d.InferredColumns {
			entries = append(entries, d.Table+"."+column.Name+"="+column.Source)
		}
	}
	return entries
}

// misfitError names the columns that need a value, and the command that gives them one.
func (r rowChangePlan) misfitError(misfits []tablerows.Misfit) error {
	var sentences, assignments []string
	for _, misfit := range misfits {
		column, table := ops.PrintableName(misfit.Column), formatTableName(misfit.Table)
		sentences = append(sentences, fmt.Sprintf("%s of %s %s.", column, table, misfit.Reason))
		assignments = append(assignments, formatAssignment(misfit.Table, misfit.Column, misfit.Example))
	}

	const hint = "Give the returning rows a value, as a constant or as SQL on the columns of the copy: %v"
	return ops.NewError(
		ops.Words("The rows no longer fit, so nothing was requested. "+strings.Join(sentences, " ")),
		ops.Textf(hint, ops.Code(r.formatLineWithAssignments(slices.Compact(assignments)))), nil)
}

func formatAssignment(table, column, valueSQL string) string {
	return strings.TrimPrefix(table, "public.") + "." + sqltree.QuoteIdentifier(column) + " = " + valueSQL
}

// formatLineWithAssignments returns the command of the plan as people type it, with further assignments.
func (r rowChangePlan) formatLineWithAssignments(assignments []string) string {
	call := command.RestoreRowsInfo.Call(r.CopyName, r.Alias)
	if r.IncludeChanged {
		call.Args[command.RestoreChangedFlag] = command.RestoreChangedFlag
	}
	if r.Table != "" {
		call.Args[command.TableArg] = r.Table
	}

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
