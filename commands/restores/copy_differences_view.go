package restores

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// entriesPerPage fits the size of a message, also with long names and a question before each request.
const entriesPerPage = 10

// differencesView shows the tables that differ from a copy, or the columns of one. It has no keys and no values.
type differencesView struct {
	comparedCopy
	table  string // empty for all tables
	page   int    // from 1 on
	target ops.Target

	wholeCopy wholeCopyOffer // zero for one table
}

// differenceEntry is a line about a table or a column.
type differenceEntry struct {
	line    answer.Text
	buttons []answer.Button // none, or one
}

func (d differencesView) build() (answer.View, error) {
	if d.table != "" && d.ComparedTables == 0 {
		hint := "To see all tables that differ: /db " + command.FormatCall(d.DifferencesCall(""))
		message := "The copy has no table " + answer.ShortName(d.table) + "."
		return answer.View{}, &ops.Error{Message: message, Hint: hint}
	}

	entries := d.listTableEntries()
	short := answer.NewShort(ops.NoSeverity, "")
	short.Lead = answer.Textf("%v, compared with %v. Users also edit and delete rows on purpose.",
		answer.StrongSpan(answer.FormatTarget(d.target)), answer.LiteralName(d.CopyName))

	hasOneTable := len(entries) == 1 && len(d.Differing) == 1 && d.Differing[0].AreValuesCompared
	if hasOneTable {
		d.addTable(short, d.Differing[0])
	} else {
		d.addOverview(short, entries)
	}

	grown := d.describeGrownTables()
	short.AddParagraph(ops.NoSeverity, append([]answer.Text{grown}, d.describeGaps()...)...)
	if d.table == "" && !hasOneTable && len(d.Tables) > 0 {
		const text = "Missing rows return with the rows that refer to them. New rows stay."
		short.AddParagraph(ops.NoSeverity, answer.PlainText(text)).Buttons = d.ListButtons()
	}
	wholeCopy := short.AddParagraph(ops.NoSeverity, d.wholeCopy.text)
	wholeCopy.Buttons = d.wholeCopy.buttons
	if d.countDifferingTables() == 0 {
		wholeCopy.Buttons = d.wholeCopy.listButtonsWithRedLast()
	}
	if d.table != "" {
		short.Buttons = []answer.Button{{Name: "Show all tables", Call: d.DifferencesCall("")}}
	}

	view := answer.View{Title: "Differences from a copy", Lead: short.Lead, Short: short}
	view.Buttons = answer.RefreshAndShareButtons()
	view.AddTable(d.buildCountsTable())
	if grown != nil {
		view.AddSection(answer.Section{ID: "new_rows", Title: "New rows", Summary: grown})
	}
	if lines := slices.Concat(d.describeOtherTables(), d.describeGaps()); len(lines) > 0 {
		view.AddSection(answer.Section{ID: "not_compared", Title: "Not compared", Lines: lines})
	}
	return view, nil
}

func (d differencesView) addOverview(short *answer.View, entries []differenceEntry) {
	count := d.countDifferingTables()
	switch {
	case count > 0:
		short.Title = ops.FormatCount(count, "table") + ops.Plural(count, " differs", " differ") + " from the copy"
		if others := len(entries) - count; others > 0 {
			short.Title += fmt.Sprintf(", and %d more %s not compared", others, ops.Plural(others, "was", "were"))
		}
	case len(entries) > 0 || len(d.describeGaps()) > 0:
		short.Title = "dbbot found no difference in what it could compare"
	case d.table != "":
		short.Title = "Each copied row of " + answer.ShortName(d.table) + " still exists, with the same values"
	default:
		short.Title = "Each row of the copy still exists, with the same values"
	}

	d.addPage(short, entries, "tables")
	if len(d.Tables) > 1 {
		const text = "Only foreign keys relate rows. Without one, restore each table by itself."
		short.Notes = append(short.Notes, answer.PlainText(text))
	}
}

func (d differencesView) countDifferingTables() int {
	compared := ops.Filter(d.Differing, fromcopy.DifferingTable.Differs)
	shrunk := ops.Filter(d.Uncompared, func(t fromcopy.UncomparedTable) bool { return t.FewerRows > 0 })
	return len(compared) + len(shrunk) + len(d.DroppedTables)
}

// addPage shows the last page if the wanted one no longer exists.
func (d differencesView) addPage(short *answer.View, entries []differenceEntry, plural string) {
	pages := slices.Collect(slices.Chunk(entries, entriesPerPage))
	if len(pages) == 0 {
		return
	}
	page := min(d.page, len(pages))

	var lines []answer.Text
	var buttons []answer.Button
	for _, entry := range pages[page-1] {
		lines = append(lines, entry.line)
		buttons = append(buttons, entry.buttons...)
	}
	short.AddParagraph(ops.NoSeverity, lines...).Buttons = buttons
	if len(pages) == 1 {
		return
	}

	position := short.AddParagraph(ops.NoSeverity, answer.Textf("Page %d of %d.", page, len(pages)))
	if page < len(pages) {
		position.Buttons = append(position.Buttons, d.newPageButton("Show next "+plural, page+1))
	}
	if page > 1 {
		position.Buttons = append(position.Buttons, d.newPageButton("Show previous "+plural, page-1))
	}
}

func (d differencesView) newPageButton(name string, page int) answer.Button {
	call := d.DifferencesCall(d.table)
	call.Args[command.PageArg] = strconv.Itoa(page)
	return answer.Button{Name: name, Call: call}
}

func (d differencesView) listTableEntries() (entries []differenceEntry) {
	for _, table := range d.Differing {
		name := command.FormatQuotedName(table.Table)
		button := answer.Button{Name: "Show " + answer.ShortName(name), Call: d.DifferencesCall(table.NameInCopy())}
		line := answer.Textf("%v: %v", formatTableHeading(table.Table), describeDifferingTable(table))
		entries = append(entries, differenceEntry{line: line, buttons: []answer.Button{button}})
	}

	for _, line := range d.describeOtherTables() {
		entries = append(entries, differenceEntry{line: line})
	}
	return entries
}

func formatTableHeading(quoted string) answer.Span {
	return answer.StrongSpan(answer.ShortName(command.FormatQuotedName(quoted)))
}

func describeDifferingTable(table fromcopy.DifferingTable) answer.Text {
	var parts []answer.Text
	if table.RenamedFrom != "" {
		oldName := answer.LiteralName(command.FormatQuotedName(table.RenamedFrom))
		parts = append(parts, answer.Textf("The copy calls it %v.", oldName))
	}
	if table.MissingRows > 0 {
		parts = append(parts, answer.Textf("%s.", formatMissingRows(table)))
	}
	parts = append(parts, command.DescribeNewRows(table.NewRows, table.RecreatedRows))
	if table.ChangedRows > 0 {
		parts = append(parts, answer.Textf("Changed: %v.", command.DescribeChangedColumns(table.ChangedColumns)))
	}
	if !table.AreValuesCompared {
		parts = append(parts, answer.PlainText("Its values were not compared. Its button compares them."))
	}
	if len(table.DroppedColumns) > 0 {
		parts = append(parts, describeDroppedColumns(table))
	}
	return answer.JoinTexts(" ", parts...)
}

func formatMissingRows(table fromcopy.DifferingTable) string {
	return fmt.Sprintf("%s of %s %s missing", answer.GroupThousands(table.MissingRows),
		answer.FormatGroupedCount(table.CopiedRows, "row"), ops.Plural(int(table.MissingRows), "is", "are"))
}

func describeDroppedColumns(table fromcopy.DifferingTable) answer.Text {
	names := ops.Map(table.DroppedColumns, func(c relation.DroppedColumn) string { return c.Name })
	return answer.Textf("Only the copy has %v.", answer.LiteralNames(names))
}

// maxNamedGrownTables is small, because nearly every table that is in use has new rows.
const maxNamedGrownTables = 3

// describeGrownTables names the tables that differ only by new rows. It returns nil if there are none.
func (d differencesView) describeGrownTables() answer.Text {
	if len(d.Grown) == 0 {
		return nil
	}

	named := d.Grown[:min(len(d.Grown), maxNamedGrownTables)]
	text := answer.JoinTexts(", ", ops.Map(named, func(table relation.ChangedTable) answer.Text {
		name := answer.LiteralName(command.FormatQuotedName(table.Table))
		return answer.Textf("%s in %v", answer.GroupThousands(table.Rows), name)
	})...)
	if others := len(d.Grown) - len(named); others > 0 {
		text = answer.Textf("%v, and some in %s", text, ops.FormatCount(others, "other table"))
	}
	return answer.Textf("Tables with only new rows: %v.", text)
}

// describeOtherTables has a line for each table whose rows dbbot cannot restore now.
func (d differencesView) describeOtherTables() (lines []answer.Text) {
	for _, table := range d.DroppedTables {
		const text = "%v: only the copy has it. Its rows can return after a migration has created it again."
		lines = append(lines, answer.Textf(text, formatTableHeading(table)))
	}

	for _, table := range d.Uncompared {
		name := formatTableHeading(table.Table)
		if table.FewerRows == 0 {
			lines = append(lines, answer.Textf("%v: not compared, because %s.", name, table.Reason))
			continue
		}

		const text = "%v: %s fewer. dbbot cannot restore single rows, because %s."
		lines = append(lines, answer.Textf(text, name, answer.FormatGroupedCount(table.FewerRows, "row"), table.Reason))
	}
	return lines
}

// describeGaps says what the comparison as a whole lacks.
func (d differencesView) describeGaps() (lines []answer.Text) {
	if !d.hasValues {
		lines = append(lines, answer.Textf("%s To compare one table: %v", d.explainMissingValues(),
			answer.LiteralSpan("/db "+command.FormatCall(d.DifferencesCall(""))+" table=<name>")))
	}
	if d.isPartial {
		lines = append(lines, answer.PlainText("The copy has the rows of only some tables."))
	}
	lines = append(lines, answer.NonEmptyLines(d.withoutRows.Describe())...)
	return append(lines, answer.NonEmptyTexts(DescribeUnreadBackup(d.backupFault))...)
}

func (d differencesView) addTable(short *answer.View, table fromcopy.DifferingTable) {
	name := answer.ShortName(command.FormatQuotedName(table.Table))
	var counts []string
	if table.MissingRows > 0 {
		counts = append(counts, answer.FormatGroupedCount(table.MissingRows, "missing row"))
		d.addMissingRows(short, table)
	}
	if table.NewRows > 0 {
		counts = append(counts, answer.FormatGroupedCount(table.NewRows, "new row"))
	}
	if table.ChangedRows > 0 {
		counts = append(counts, answer.FormatGroupedCount(table.ChangedRows, "changed row"))
		d.addColumns(short, table)
	}
	if len(table.DroppedColumns) > 0 {
		counts = append(counts, ops.FormatCount(len(table.DroppedColumns), "dropped column"))
		advice := answer.PlainText("The values can return after a migration has added that again.")
		short.AddParagraph(ops.NoSeverity, answer.JoinTexts(" ", describeDroppedColumns(table), advice))
	}

	short.Title = name + " has " + answer.JoinNonEmpty(", ", counts...)
}

func (d differencesView) addMissingRows(short *answer.View, table fromcopy.DifferingTable) {
	newRows := command.DescribeNewRows(table.NewRows, table.RecreatedRows)
	lines := []answer.Text{answer.JoinTexts(" ", answer.Textf("%s.", formatMissingRows(table)), newRows)}
	if table.RecreatedRows > 0 {
		line := "/db " + command.FormatCall(d.TableCall(table.NameInCopy())) + command.ConditionPlaceholder
		lines = append(lines, answer.Textf("To restore only the lost rows: %v", answer.LiteralSpan(line)))
	}

	button := d.NewTableButton(table.NameInCopy())
	button.Name = command.CopyRowsBackText
	short.AddParagraph(ops.NoSeverity, lines...).Buttons = []answer.Button{button}
}

func (d differencesView) addColumns(short *answer.View, table fromcopy.DifferingTable) {
	entries := ops.Map(table.ChangedColumns, func(column relation.ChangedColumn) differenceEntry {
		line := answer.Textf("%v has changed in %s of %s.", answer.LiteralName(column.Name),
			answer.GroupThousands(column.Rows), answer.FormatGroupedCount(table.CopiedRows, "row"))
		isThis := func(c relation.NarrowedColumn) bool { return c.Name == column.Name }
		if narrowed, isNarrowed := ops.Find(table.NarrowedColumns, isThis); isNarrowed {
			const text = "%v Its type has changed from %v to %v, which cannot hold all old values. " +
				"To get them back, first widen the type with a migration. Then restore the column."
			line = answer.Textf(text, line, answer.LiteralName(narrowed.OldType), answer.LiteralName(narrowed.NewType))
		}
		return differenceEntry{line: line, buttons: []answer.Button{newColumnsButton(d.CopyOf, table, column.Name)}}
	})
	d.addPage(short, entries, "columns")

	line := "/db " + command.FormatCall(d.ChangedColumnsCall(table.TableDifference))
	const text = "Restoring a column also overwrites its later edits. To choose the columns and rows: %v"
	short.Notes = append(short.Notes, answer.Textf(text, answer.LiteralSpan(line+command.ConditionPlaceholder)))
}

func newColumnsButton(of command.CopyOf, table fromcopy.DifferingTable, columns ...string) answer.Button {
	name := answer.ShortName(columns[0])
	effect := name + " gets its values from the copy. That overwrites its later edits too. Other columns do not change."
	if len(columns) > 1 {
		name = ops.FormatCount(len(columns), "column")
		effect = answer.JoinFewNames(columns) + " get their values from the copy. That overwrites later edits too."
	}
	return answer.Button{
		Name:    "Restore " + name,
		Call:    of.ColumnsCall(table.NameInCopy(), columns...),
		Confirm: command.NewRequestConfirm("Restore the old values?", effect),
	}
}

// buildCountsTable has a row for each table, and one for each of its changed columns.
func (d differencesView) buildCountsTable() answer.Table {
	counts := answer.Table{
		ID:    "differences",
		Title: "Differences",
		Columns: []answer.Column{
			{ID: "table", Name: "Table"},
			{ID: "column", Name: "Column"},
			{ID: "missing_rows", Name: "Missing", AlignRight: true},
			{ID: "changed_rows", Name: "Changed", AlignRight: true},
			{ID: "new_rows", Name: "New", AlignRight: true},
		},
	}

	for _, table := range d.Differing {
		name := answer.Text{answer.LiteralName(command.FormatQuotedName(table.Table))}
		changed := answer.NumberText(table.ChangedRows)
		if !table.AreValuesCompared {
			changed = answer.PlainText("not compared")
		}
		missing := answer.NumberText(table.MissingRows)
		counts.Rows = append(counts.Rows, []answer.Text{name, nil, missing, changed, answer.NumberText(table.NewRows)})

		for _, column := range table.ChangedColumns {
			columnName := answer.Text{answer.LiteralName(column.Name)}
			counts.Rows = append(counts.Rows, []answer.Text{name, columnName, nil, answer.NumberText(column.Rows), nil})
		}
	}
	return counts
}
