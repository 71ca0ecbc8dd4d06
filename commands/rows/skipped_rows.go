package rows

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// describeSkippedRows says why rows cannot be restored. The causes come first, and one last line has the rows that
// only depend on other skipped rows.
func describeSkippedRows(skipped []saved.SkippedRows) []answer.Text {
	var conflicts, orphans, dependent []saved.SkippedRows
	for i, rows := range skipped {
		others := slices.Concat(skipped[:i], skipped[i+1:])
		isParent := func(other saved.SkippedRows) bool { return other.Table == rows.MissingParent }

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

func sumByTable(skipped []saved.SkippedRows) (tables []relation.ChangedTable) {
	for _, rows := range skipped {
		i := slices.IndexFunc(tables, func(t relation.ChangedTable) bool { return t.Table == rows.Table })
		if i < 0 {
			tables = append(tables, rows.ChangedTable)
		} else {
			tables[i].Rows += rows.Rows
		}
	}
	return tables
}

func explainSkippedRows(s saved.SkippedRows) answer.Text {
	rows := joinRowCounts([]relation.ChangedTable{s.ChangedTable})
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
func skippedRowsSection(skipped []saved.SkippedRows) *answer.Section {
	return newSentenceSection("not_restored", "Not restored", ops.Warning, describeSkippedRows(skipped))
}

// nothingRestorableError is for rows that differ, but all of which dbbot would skip.
func nothingRestorableError(skipped []saved.SkippedRows) *ops.Error {
	lines := answer.FormatTexts(describeSkippedRows(skipped))

	advice := "First restore the missing rows."
	if slices.ContainsFunc(skipped, func(s saved.SkippedRows) bool { return s.MissingParent == "" }) {
		advice = "First change the rows that have the unique values."
	}
	return &ops.Error{
		Message: "dbbot can restore no row. " + lines[0],
		Hint:    strings.Join(append(lines[1:], advice), " "),
	}
}
