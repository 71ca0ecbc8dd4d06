package databases

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

var (
	sizesQuestion = command.ShortQuestion{
		Path: "sizes", Subject: "disk space", Columns: []answer.Column{{ID: "size", Name: "size", AlignRight: true}},
	}
	tablesQuestion = command.ShortQuestion{Path: "tables"}
)

func shortSizes(s postgres.SizeReport) command.ShortReport {
	short := command.ShortReport{Problems: slices.Concat(serverFilesProblems(s.ServerFiles, s.Thresholds),
		command.UnreadProblems(wholeSizeTopic, s.Size.Fault), command.UnreadProblems(tablesTopic, s.Tables.Fault))}
	if s.Size.Fault == nil {
		short.Fact = "the database has " + s.Size.Value.Bytes.String() + describeGrowthAndLimit(s.Size.Value)
	}

	largest := firstRows(ops.Filter(s.Tables.Value.Largest, func(t postgres.TableSize) bool { return t.TotalBytes() > 0 }))
	short.AddTable(answer.Table{
		ID: "largest_tables", Title: "Largest tables",
		Columns: []answer.Column{{ID: "table", Name: "table"}, {ID: "total", Name: "total", AlignRight: true}},
		Rows: ops.Map(largest, func(t postgres.TableSize) []answer.Text {
			return []answer.Text{answer.NameCell(t.Name), estimatedSizeText(t.TotalBytes(), t.IsEstimate)}
		}),
	})

	var figures []answer.Text
	if bytes := s.Tables.Value.LargeObjects; bytes >= minNotableBytes {
		figures = append(figures, answer.Figure("Large objects", answer.SizeText(bytes)))
	}
	if bytes := s.ServerFiles.WAL.Value.Bytes; bytes >= minNotableBytes {
		figures = append(figures, answer.Figure("WAL of the server", answer.SizeText(bytes)))
	}
	short.AddLines(nil, figures...)

	if len(largest) > 0 {
		short.Buttons = []answer.Button{command.TableButton(largest[0].Name, s.Target), command.DatabaseCallButton("indexes", s.Target)}
	}
	return short
}

// serverFilesProblems returns only problems. What dbbot may not read about these files is in the details.
func serverFilesProblems(files postgres.ServerFiles, t postgres.Thresholds) (problems []command.Problem) {
	if wal := files.CheckWAL(t); wal.Severity >= ops.Warning {
		problems = append(problems, command.NewProblem(wal))
	}
	if bytes := files.TemporaryFiles.Value.Bytes; bytes >= minNotableBytes {
		problems = append(problems, command.Problem{
			Topic: TemporaryFilesTopic, Severity: ops.Warning, Question: "activity",
			Headline: answer.Textf("Temporary files use %s of the disk now.", bytes),
		})
	}
	return problems
}

// shortDatabaseSize is one database beside others.
func shortDatabaseSize(s postgres.DatabaseSizeReport) command.ShortReport {
	short := command.ShortReport{
		Problems: append(serverFilesProblems(s.ServerFiles, s.Thresholds), command.UnreadProblems(wholeSizeTopic, s.Size.Fault)...),
	}
	if s.Size.Fault != nil {
		return short
	}

	line := answer.Textf("%s%s.", s.Size.Value.Bytes, describeGrowthAndLimit(s.Size.Value))
	if largest := s.Tables.Value.Largest; len(largest) > 0 && largest[0].Bytes > 0 {
		line = answer.Textf("%v The largest table is %v with about %s.", line, answer.RelationName(largest[0].Name), largest[0].Bytes)
	}
	short.Lines, short.Cells = []answer.Text{line}, []answer.Text{answer.SizeText(s.Size.Value.Bytes)}
	return short
}

// maxShortTables is how many tables the short list has.
const maxShortTables = 10

func shortTableList(l postgres.TableListReport, buttons []answer.Button) command.ShortReport {
	list := l.Tables.Value
	short := command.ShortReport{
		Fact: "the database has " + answer.FormatGroupedCount(int64(list.Count), "table"), Footnote: "estimates", Buttons: buttons,
	}
	table := answer.Table{ID: "largest_tables", Title: "Largest tables", Columns: []answer.Column{
		{ID: "table", Name: "table"}, {ID: "size", Name: "size", AlignRight: true}, {ID: "rows", Name: "rows", AlignRight: true},
	}}

	for _, entry := range list.Tables[:min(len(list.Tables), maxShortTables)] {
		size, rows := answer.SizeText(entry.Bytes), answer.NumberText(entry.Rows)
		if entry.Bytes == 0 && entry.SinceVacuum == 0 { // PostgreSQL has not measured it yet
			size, rows = answer.PlainText("unknown"), answer.PlainText("unknown")
		}
		table.Rows = append(table.Rows, []answer.Text{answer.NameCell(entry.Name), size, rows})
	}
	short.AddTable(table)
	return short
}

func shortTable(t postgres.TableReport) command.ShortReport {
	lookup := t.Lookup.Value
	name := tableTitle(lookup)
	short := command.ShortReport{
		Fact: name + " has " + ops.FormatCount(len(lookup.Columns), "column"), Problems: command.NewProblems(lookup.Findings()...),
		Buttons: tableButtons(lookup.MatchingNames[1:], t.Target),
	}
	if !hasNoOwnRows(lookup) {
		short.Fact = fmt.Sprintf("%s has about %s in %s", name, answer.FormatLargeCount(lookup.Table.Rows, "row"), lookup.Table.Size.TotalBytes())
	}
	if i := slices.IndexFunc(short.Problems, hasTopic(postgres.LockedTopic)); i >= 0 {
		short.Problems[i].Question = "locks"
	}

	short.AddTable(answer.Table{
		ID: "columns", Title: "Columns", Columns: []answer.Column{{ID: "column", Name: "column"}, {ID: "type", Name: "type"}},
		Rows: ops.Map(lookup.Columns, func(c postgres.Column) []answer.Text {
			return []answer.Text{answer.PlainText(answer.ShortName(c.Name)), answer.PlainText(describeColumnType(c))}
		}),
	})
	if len(lookup.Indexes) > 0 {
		columns := ops.Map(lookup.Indexes, func(i postgres.TableIndex) answer.Text { return answer.Text{answer.LiteralName(i.Columns)} })
		short.AddLines(nil, answer.Figure("Indexes", answer.Textf("on %v", answer.JoinTexts(", ", columns...))))
	}
	return short
}

func describeColumnType(c postgres.Column) string {
	if c.NotNull {
		return answer.ShortName(c.Type) + " not null"
	}
	return answer.ShortName(c.Type)
}

// tableTitle is the kind and the name of a table: "View open_orders".
func tableTitle(f postgres.TableLookup) string {
	kinds := map[postgres.TableKind]string{
		postgres.MaterializedView: "Materialized view", postgres.ForeignTable: "Foreign table", postgres.PlainView: "View",
	}
	return cmp.Or(kinds[f.Table.Kind], "Table") + " " + answer.ShortName(answer.WithoutPublicSchema(f.Table.Name))
}

func hasNoOwnRows(f postgres.TableLookup) bool {
	return f.Table.Kind == postgres.PlainView || f.Table.Kind == postgres.ForeignTable
}

// tableButtons creates at most five buttons, because Slack has no room for more in a line.
func tableButtons(names []string, target ops.Target) []answer.Button {
	return ops.Map(names[:min(len(names), 5)], func(full string) answer.Button { return command.TableButton(full, target) })
}

// minNotableBytes is the smallest size that is shown for files that belong to no table.
const minNotableBytes = 32 << 20

func estimatedSizeText(b ops.Bytes, isEstimate bool) answer.Text {
	text := answer.SizeText(b)
	if isEstimate {
		text[0].Text = "about " + text[0].Text
	}
	return text
}
