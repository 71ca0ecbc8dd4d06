package command

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
)

const (
	maxTableButtons = 3

	// maxNamedOtherTables is how many tables without a button a card names. The overview has all.
	maxNamedOtherTables = 10
)

// MissingRows is what a live database lacks of a copy. The copy's card and the result of a restore show it alike.
type MissingRows struct {
	fromcopy.Losses
	CopyOf

	namedTables []string // see PreferNamedTables
}

// PreferNamedTables puts the tables first that an alarm or the person has named, with or without their schemas.
func (m MissingRows) PreferNamedTables(names []string) MissingRows {
	m.namedTables = names

	var named, others []fromcopy.TableLoss
	for _, loss := range m.Tables {
		if m.IsNamed(loss.Table) {
			loss.IsShortLived = false
			named = append(named, loss)
		} else {
			others = append(others, loss)
		}
	}
	m.Tables = slices.Concat(named, others)
	return m
}

// IsNamed takes a quoted name with its schema. Users delete rows daily, so dbbot recommends only such a table.
func (m MissingRows) IsNamed(table string) bool {
	qualified := unquoteName(table)
	_, bare, _ := strings.Cut(qualified, ".")
	return slices.ContainsFunc(m.namedTables, func(name string) bool {
		return strings.EqualFold(unquoteName(name), qualified) || strings.EqualFold(name, bare)
	})
}

// FormatQuotedName returns the name of a table or column without quotes, and without the schema public.
func FormatQuotedName(quoted string) string {
	return strings.TrimPrefix(unquoteName(quoted), "public.")
}

func unquoteName(quoted string) string { return strings.ReplaceAll(quoted, `"`, "") }

// HasLostRows ignores the tables whose rows the application probably deletes as a routine.
func (m MissingRows) HasLostRows() bool {
	return slices.ContainsFunc(m.Tables, func(loss fromcopy.TableLoss) bool { return !loss.IsShortLived })
}

// DescribeTables has a line for each table with a button, one for the others, and one for each table that has fewer
// rows and could not be compared.
func (m MissingRows) DescribeTables() []answer.Text {
	named := m.Tables[:min(len(m.Tables), maxTableButtons)]
	lines := ops.Map(named, describeTableLoss)
	if others := m.Tables[len(named):]; len(others) > 0 {
		lines = append(lines, answer.Textf("Also missing: %v.", JoinTableLosses(others)))
	}

	for _, table := range m.Uncompared {
		if table.FewerRows > 0 {
			const text = "%v has %s fewer than in the copy, and dbbot cannot restore single rows: %s."
			lines = append(lines, answer.Textf(text, answer.LiteralName(FormatQuotedName(table.Table)),
				answer.FormatGroupedCount(table.FewerRows, "row"), table.Reason))
		}
	}
	return lines
}

// HasTablesWithoutButton reports whether only the overview leads to some missing rows.
func (m MissingRows) HasTablesWithoutButton() bool { return len(m.Tables) > maxTableButtons }

// JoinTableLosses returns "3 rows of cards, 1 row of boards". It counts the tables that it does not name.
func JoinTableLosses(losses []fromcopy.TableLoss) answer.Text {
	named := losses[:min(len(losses), maxNamedOtherTables)]
	text := answer.JoinTexts(", ", ops.Map(named, func(loss fromcopy.TableLoss) answer.Text {
		rows := answer.FormatGroupedCount(loss.MissingRows, "row")
		return answer.Textf("%s of %v", rows, answer.LiteralName(FormatQuotedName(loss.Table)))
	})...)

	if others := len(losses) - len(named); others > 0 {
		return answer.Textf("%v, and rows of %s", text, ops.FormatCount(others, "other table"))
	}
	return text
}

func describeTableLoss(loss fromcopy.TableLoss) answer.Text {
	text := answer.Textf("%s of %v %s missing", answer.FormatGroupedCount(loss.MissingRows, "row"),
		answer.LiteralName(FormatQuotedName(loss.Table)), ops.Plural(int(loss.MissingRows), "is", "are"))
	if loss.RelatedRows > 0 {
		text = answer.Textf("%v, with %s", text, answer.FormatGroupedCount(loss.RelatedRows, "related row"))
	}

	text = answer.JoinTexts(" ", answer.Textf("%v.", text), DescribeNewRows(loss.NewRows, loss.RecreatedRows))
	if loss.IsShortLived {
		return answer.Textf("%v Applications often delete such rows on purpose.", text)
	}
	return text
}

// DescribeNewRows follows the number of a table's missing rows. It returns nil if the table has no new rows.
func DescribeNewRows(newRows, recreatedRows int64) answer.Text {
	if newRows == 0 {
		return nil
	}

	text := answer.Textf("%s %s new.", answer.FormatGroupedCount(newRows, "row"), ops.Plural(int(newRows), "is", "are"))
	if recreatedRows == 0 {
		return text
	}

	warning := answer.StrongSpan("A restore may double " + answer.FormatGroupedCount(recreatedRows, "row"))
	return answer.Textf("%v %v, because new rows have the same values.", text, warning)
}

const restoreRowsQuestion = "Restore missing rows?"

// ListButtons offers the table with the most probable loss first. All tables together would also bring back what the
// application has deleted on purpose, such as used tokens and finished jobs. They come first if most tables are empty.
func (m MissingRows) ListButtons() []answer.Button {
	buttons := ops.Map(m.Tables[:min(len(m.Tables), maxTableButtons)], func(loss fromcopy.TableLoss) answer.Button {
		return m.NewTableButton(loss.Table)
	})

	allTables := answer.Button{
		Name: CopyRowsBackText, ID: CopyRowsBackText,
		Call: RestoreRowsInfo.Call(m.CopyName, m.Database),
		Confirm: NewRequestConfirm(restoreRowsQuestion,
			"dbbot copies the rows that any table lacks, also those that were deleted on purpose."),
	}
	if len(buttons) > 0 {
		allTables.Name = "Restore all tables"
	}

	if m.IsEmptied && len(buttons) > 1 {
		return slices.Insert(buttons, 0, allTables)
	}
	return slices.Insert(buttons, min(len(buttons), 1), allTables)
}

// NewTableButton takes a quoted name with its schema.
func (c CopyOf) NewTableButton(table string) answer.Button {
	name := answer.ShortName(FormatQuotedName(table))
	call := c.TableCall(table)

	effect := "dbbot copies the rows that " + name + " lacks, and the missing rows that refer to them."
	return answer.Button{Name: "Restore " + name, Call: call, Confirm: NewRequestConfirm(restoreRowsQuestion, effect)}
}
