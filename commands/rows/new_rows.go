package rows

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// This file says what a restore of rows leaves as it is: new rows, and references that somebody has changed.

// countRows returns the tables for which count is not 0.
func countRows(
	differences []relation.TableDifference, count func(relation.TableDifference) int64,
) []relation.ChangedTable {
	all := ops.Map(differences, func(d relation.TableDifference) relation.ChangedTable {
		return relation.ChangedTable{Table: d.Table, Rows: count(d)}
	})
	return ops.Filter(all, func(t relation.ChangedTable) bool { return t.Rows > 0 })
}

func countRecreatedRows(differences []relation.TableDifference) []relation.ChangedTable {
	return countRows(differences, func(d relation.TableDifference) int64 { return d.RecreatedRows })
}

// newRowsSection counts the new rows of the tables whose missing rows return. It is nil if there are none.
func newRowsSection(differences []relation.TableDifference) *answer.Section {
	var lines []answer.Text
	lacking := ops.Filter(differences, func(d relation.TableDifference) bool { return d.MissingRows > 0 })
	tables := countRows(lacking, func(d relation.TableDifference) int64 { return d.NewRows })
	if count := int(relation.SumChangedRows(tables)); count > 0 {
		lines = append(lines, answer.Textf("%v %s new since the copy, and %s.",
			joinRowCounts(tables), ops.Plural(count, "is", "are"), ops.Plural(count, "stays", "stay")))
	}

	for _, d := range lacking {
		if d.MayMissRecreatedRows {
			const text = "%v is large, so dbbot looked for new rows only among those that meet the condition."
			lines = append(lines, answer.Textf(text, tableNameSpan(d.Table)))
		}
	}
	return newSentenceSection("new_rows", "New rows", ops.NoSeverity, lines)
}

// doubledRowsSection warns of missing rows that the application has created again. It is nil if there are none.
func doubledRowsSection(recreated []relation.ChangedTable, verb string, advice answer.Text) *answer.Section {
	if len(recreated) == 0 {
		return nil
	}

	const text = "%v %s twice. New rows have the same values under other keys."
	lines := []answer.Text{answer.Textf(text, joinRowCounts(recreated), verb), advice}
	return newSentenceSection("doubled_rows", "Doubled rows", ops.Warning, lines)
}

func (r rowChangePlan) plannedDoublesSection() *answer.Section {
	if len(r.RecreatedRows) == 0 {
		return nil
	}

	line := "/db " + command.FormatCall(r.copyOf().TableCall(r.RecreatedRows[0].Table)) + command.ConditionPlaceholder
	advice := answer.Textf("To avoid that, request only the lost rows instead: %v", answer.LiteralSpan(line))
	return doubledRowsSection(r.RecreatedRows, "may then exist", advice)
}

// restoredDoublesSection takes the plan's word if the result is lost.
func (r rowChangePlan) restoredDoublesSection(result *saved.ChangeResult) *answer.Section {
	recreated := r.RecreatedRows
	if result != nil {
		recreated = countRecreatedRows(result.Differences)
	}
	return doubledRowsSection(recreated, "may now exist", answer.PlainText("Undo removes all restored rows again."))
}

// reassignedRowsSection counts the rows that do not return to a restored row, as after a merge of two accounts. It is
// nil if there are none.
func (r rowChangePlan) reassignedRowsSection(differences []relation.TableDifference) *answer.Section {
	tables := ops.Filter(differences, func(d relation.TableDifference) bool { return d.ReassignedRows > 0 })
	if len(tables) == 0 {
		return nil
	}

	lines := ops.Map(tables, func(d relation.TableDifference) answer.Text {
		const text = "%s of %v referred to the missing rows, but %s another %v now. That stays."
		return answer.Textf(text, answer.FormatGroupedCount(d.ReassignedRows, "row"), tableNameSpan(d.Table),
			ops.Plural(int(d.ReassignedRows), "has", "have"), joinLiteralNames(d.ReassignedColumns))
	})

	call := r.copyOf().ColumnsCall(tables[0].NameInCopy(), tables[0].ReassignedColumns...)
	line := answer.LiteralSpan("/db " + command.FormatCall(call) + command.ConditionPlaceholder)
	lines = append(lines, answer.Textf("To bring the old references back after this restore: %v", line))
	return newSentenceSection("reassigned_rows", "Reassigned rows", ops.NoSeverity, lines)
}
