package rows

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// This file says what an undo does about columns that were dropped, renamed or added since the earlier request. It
// names and counts values, but shows none, because not everybody who reads a card may query rows.

func listOmittedColumns(preview saved.UndoPreview) (omitted []saved.OmittedColumn) {
	for _, changes := range preview.ColumnChanges {
		omitted = append(omitted, changes.Omitted...)
	}
	return omitted
}

// omitsMoreValues reports whether a newer plan omits a column or values that the approved one has not named.
func omitsMoreValues(was, is rowChangePlan) bool {
	return slices.ContainsFunc(is.OmittedColumns, func(now saved.OmittedColumn) bool {
		return !slices.ContainsFunc(was.OmittedColumns, func(approved saved.OmittedColumn) bool {
			return approved.Table == now.Table && approved.Name == now.Name && approved.Values >= now.Values
		})
	})
}

func hasValues(column saved.OmittedColumn) bool { return column.Values > 0 }

// changedColumnsSection is nil if the tables still have the columns of the saved rows.
func changedColumnsSection(tables []saved.ColumnChanges) *answer.Section {
	var lines []answer.Text
	severity := ops.NoSeverity
	for _, changes := range tables {
		table := tableNameSpan(changes.Table)
		lines = append(lines, ops.Map(changes.Omitted, describeOmittedColumn)...)

		if slices.ContainsFunc(changes.Omitted, hasValues) {
			severity = ops.Warning
		}
		if len(changes.Omitted) > 0 && len(changes.Added) > 0 { // a new column may have replaced a dropped one
			const text = "The returning rows of %v get the default in the new %s %v."
			columns := ops.Plural(len(changes.Added), "column", "columns")
			lines = append(lines, answer.Textf(text, table, columns, joinLiteralNames(changes.Added)))
		}

		for _, rename := range changes.Renamed {
			const text = "%v of %v was renamed to %v, and gets the saved values."
			line := answer.Textf(text, answer.LiteralName(rename.Old), table, answer.LiteralName(rename.New))
			lines = append(lines, line)
		}
	}
	return newSentenceSection("changed_columns", "Changed columns", severity, lines)
}

func describeOmittedColumn(column saved.OmittedColumn) answer.Text {
	dropped := answer.Textf("%v of %v was dropped", answer.LiteralName(column.Name), tableNameSpan(column.Table))
	if !hasValues(column) {
		return answer.Textf("%v. These rows had no value in it.", dropped)
	}
	return answer.Textf("%v, so Undo omits its %s.", dropped, answer.FormatGroupedCount(column.Values, "saved value"))
}

// omittedValuesSection is for the result of an undo. It is nil if all values have returned.
func (r rowChangePlan) omittedValuesSection() *answer.Section {
	lines := ops.Map(ops.Filter(r.OmittedColumns, hasValues), func(column saved.OmittedColumn) answer.Text {
		return answer.Textf("%s of %v did not return, because that column of %v was dropped.",
			answer.FormatGroupedCount(column.Values, "value"), answer.LiteralName(column.Name),
			tableNameSpan(column.Table))
	})
	return newSentenceSection("omitted_values", "Omitted values", ops.Warning, lines)
}

func onlyDroppedColumnsError(omitted []saved.OmittedColumn) error {
	columns := answer.JoinList(" and ", ops.Map(omitted, func(column saved.OmittedColumn) answer.Text {
		return answer.Textf("%v of %v", answer.LiteralName(column.Name), tableNameSpan(column.Table))
	}))
	return &ops.Error{
		Message: fmt.Sprintf("There is nothing to undo, because the %s %s %s dropped.",
			ops.Plural(len(omitted), "column", "columns"), columns.String(), ops.Plural(len(omitted), "was", "were")),
		Hint: "The other columns have no values to restore.",
	}
}
