package rows

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/edit"
)

// describeSkippedRows says why rows cannot be restored. The causes come first, and one last line has the rows that
// only depend on other skipped rows.
func describeSkippedRows(skipped []edit.SkippedRows) []answer.Text {
	var conflicts, orphans, dependent []edit.SkippedRows
	for i, rows := range skipped {
		others := slices.Concat(skipped[:i], skipped[i+1:])
		isParent := func(other edit.SkippedRows) bool { return other.Table == rows.MissingParent }

		switch {
		case rows.MissingParent == "":
			conflicts = append(conflicts, rows)
		case slices.ContainsFunc(others, isParent):
			dependent = append(dependent, rows)
		default:
			orphans = append(orphans, rows)
		}
	}

	causes := slices.Concat(conflicts, orphans)
	if len(causes) == 0 || len(dependent) == 0 {
		return ops.Map(append(causes, dependent...), explainSkippedRows)
	}

	const text = "Rows that refer to missing ones cannot return either: %v."
	return append(ops.Map(causes, explainSkippedRows), answer.Textf(text, joinRowCounts(sumByTable(dependent))))
}

func sumByTable(skipped []edit.SkippedRows) (tables []edit.ChangedTable) {
	for _, rows := range skipped {
		i := slices.IndexFunc(tables, func(t edit.ChangedTable) bool { return t.Table == rows.Table })
		if i < 0 {
			tables = append(tables, rows.ChangedTable)
		} else {
			tables[i].Rows += rows.Rows
		}
	}
	return tables
}

func explainSkippedRows(s edit.SkippedRows) answer.Text {
	rows := joinRowCounts([]edit.ChangedTable{s.ChangedTable})
	their := ops.Plural(int(s.Rows), "its", "their")

	switch {
	case s.MissingParent != "":
		return answer.Textf("%v cannot return, because %s to missing rows of %v.",
			rows, ops.Plural(int(s.Rows), "it refers", "they refer"), tableNameSpan(s.MissingParent))
	case s.UniqueColumns == "":
		return answer.Textf("%v cannot return, because other rows have %s unique values now.", rows, their)
	}

	holder := answer.PlainText("another row")
	if s.Holder != "" {
		holder = answer.Textf("the row with %v", answer.LiteralName(s.Holder))
	}
	const text = "%v cannot return, because %s unique values are taken. For example, %v has the same %v now."
	return answer.Textf(text, rows, their, holder, answer.LiteralName(s.UniqueColumns))
}

// skippedRowsSection is nil if no rows are skipped.
func skippedRowsSection(skipped []edit.SkippedRows) *answer.Section {
	return newSentenceSection("not_restored", "Not restored", ops.Warning, describeSkippedRows(skipped))
}

// nothingRestorableError is for rows that differ, but all of which dbbot would skip.
func nothingRestorableError(skipped []edit.SkippedRows) *ops.Error {
	lines := answer.FormatTexts(describeSkippedRows(skipped))

	advice := "First restore the missing rows."
	if slices.ContainsFunc(skipped, func(s edit.SkippedRows) bool { return s.MissingParent == "" }) {
		advice = "First change the rows that have the unique values."
	}
	return &ops.Error{
		Message: "dbbot can restore no row. " + lines[0],
		Hint:    strings.Join(append(lines[1:], advice), " "),
	}
}
