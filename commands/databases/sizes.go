package databases

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

func SizesCommand(
	readOne ReadFunc[postgres.SizeReport],
	readSeveral func(ctx context.Context, databases []string) []postgres.DatabaseSizeReport,
) command.Command {
	return command.DatabasesQuestion(command.SizesInfo, func(ctx context.Context, _ command.Asker, targets []ops.Target) (answer.View, error) {
		if len(targets) == 1 {
			return command.ReportQuestion{Path: command.SizesInfo.Path}.ViewOfOne("Sizes", reportSizes(readOne(ctx, targets[0].Database))), nil
		}
		return databaseSizesView(readSeveral(ctx, parse.DatabaseNames(targets))), nil
	})
}

// beginSizeReport has the findings that the answers about one and about several databases share.
func beginSizeReport(header postgres.ReportHeader, size postgres.Reading[postgres.Size], files postgres.ServerFiles) command.Report {
	r := command.Report{ReportHeader: header, IsNeutral: true}
	if header.Down != nil {
		return r
	}

	AddServerFiles(&r, files, header.Thresholds)
	r.AddUnread(wholeSizeTopic, size.Fault)
	if size.Fault == nil {
		r.Fact = "the database has " + size.Value.Bytes.String() + describeGrowthAndLimit(size.Value)
	}
	return r
}

func reportSizes(s postgres.SizeReport) command.Report {
	r, tables := beginSizeReport(s.ReportHeader, s.Size, s.ServerFiles), s.Tables.Value
	if s.Down != nil {
		return r
	}

	r.AddUnread(tablesTopic, s.Tables.Fault)
	largest := tableSizesTable(tables.Largest)
	short := largest.Select(maxShortRows, "table", "total")
	short.Title = "Largest tables"
	r.Short.AddTable(short)

	if s.Size.Fault == nil && len(tables.Largest) > 0 {
		r.Sections = append(r.Sections, outsideTablesSections(tables, s.Size.Value.Bytes)...)
	}
	for _, section := range ops.Filter(r.Sections, func(s answer.Section) bool { return s.Severity == ops.NoSeverity }) {
		r.Short.AddParagraph(ops.NoSeverity, answer.Figure(section.Title, section.Summary))
	}
	if len(tables.Largest) == 0 {
		return r
	}

	r.Short.Buttons = []answer.Button{command.TableButton(tables.Largest[0].Name, s.Target), command.IndexesInfo.Button(s.Target)}
	r.Sections = append(r.Sections, answer.Section{
		ID: "table_count", Summary: answer.PlainText(answer.FormatGroupedCount(int64(tables.Count), "table") + " in all."), Buttons: r.Short.Buttons,
	})
	otherDatabases, notes := otherDatabasesTable(s.OtherDatabases.Value, s.GrantMonitorSQL())
	r.Tables, r.Notes = []answer.Table{largest, indexSizesTable(tables.Indexes), otherDatabases}, notes
	if slices.ContainsFunc(tables.Largest, func(t postgres.TableSize) bool { return t.IsEstimate }) {
		r.Notes = append(r.Notes, answer.PlainText("“about”: the table was locked, or there was no time to measure it, "+
			"so this is its size at the last VACUUM or ANALYZE."))
	}

	return r
}

// outsideTablesSections shows large objects and other files that belong to no table.
func outsideTablesSections(tables postgres.TableSizes, databaseSize ops.Bytes) (sections []answer.Section) {
	for _, unaccounted := range []struct {
		bytes           ops.Bytes
		id, title, more string
	}{
		{
			id: "large_objects", title: "Large objects", bytes: tables.LargeObjects,
			more: "They belong to no table. `vacuumlo` deletes those that no row refers to.",
		},
		{
			id: "unaccounted_files", title: "In no table", bytes: tables.NotableUnaccountedBytes(databaseSize),
			more: "Files left by a crash, uncommitted tables, or small tables that were never analysed.",
		},
	} {
		if unaccounted.bytes >= minNotableBytes {
			sections = append(sections, answer.Section{
				ID: unaccounted.id, Title: unaccounted.title, Summary: answer.SizeText(unaccounted.bytes),
				Lines: []answer.Text{ops.Words(unaccounted.more)},
			})
		}
	}
	return sections
}

// AddServerFiles reports the server's files that belong to no database, if they are large or a problem. Temporary files fill the
// disk while a statement runs.
func AddServerFiles(r *command.Report, files postgres.ServerFiles, t postgres.Thresholds) {
	if temporary := files.TemporaryFiles.Value; temporary.Bytes >= minNotableBytes {
		f := ops.Finding{Topic: TemporaryFilesTopic, Severity: ops.Warning, Summary: temporary.Bytes.String()}
		lines := ops.Map(temporary.Sessions, describeTemporaryFiles)
		problem := r.AddFinding(f, command.FindingFacts{ProblemLines: lines})
		problem.Headline, problem.Advice = answer.Textf("Temporary files use %s of the disk now.", temporary.Bytes), firstRows(lines)
		problem.Question = command.ActivityInfo.Path
	}

	r.AddUnread(TemporaryFilesTopic, files.TemporaryFiles.Fault)

	if wal := checks.WALFinding(files, t); wal.Severity != ops.OK || files.WAL.Value.Bytes >= minNotableBytes {
		if wal.Severity == ops.OK {
			wal.Severity = ops.NoSeverity // a size is neither good nor bad
		}
		r.AddFindings(wal)
	}
}

func describeTemporaryFiles(s postgres.SessionTemporaryFiles) answer.Text {
	if s.User == "" {
		return answer.Textf("%v has ended, but its %s stay until the server restarts", pidText(s.PID), s.Bytes)
	}
	return answer.Textf("%v, %v in %s: %s", pidText(s.PID), clientName(s.User, s.Application), answer.ShortName(s.Database), s.Bytes)
}

// tableSizesTable has a column for the growth if there is an earlier sample.
func tableSizesTable(tables []postgres.TableSize) answer.Table {
	t := answer.Table{ID: "largest_tables", Title: "Largest tables", Columns: []answer.Column{
		{ID: "table", Name: "table"},
		{ID: "total", Name: "total", AlignRight: true},
		{ID: "data", Name: "data", AlignRight: true},
		{ID: "indexes", Name: "indexes", AlignRight: true},
		{ID: "toast", Name: "TOAST", AlignRight: true},
	}}
	var period ops.Duration
	for _, table := range tables {
		if table.Growth != nil {
			period = max(period, table.Growth.Period)
		}
	}
	if period > 0 {
		t.Title += ", and their growth in the last " + period.String()
		t.Columns = append(t.Columns, answer.Column{ID: "growth", Name: "growth", AlignRight: true})
	}
	for _, table := range tables {
		if table.TotalBytes() == 0 {
			continue
		}
		name := answer.NameCell(table.Name)
		if table.PartitionCount > 1 {
			name = append(name, answer.Span{Text: fmt.Sprintf(" (%d partitions)", table.PartitionCount), ExactValue: " "})
		}
		row := []answer.Text{
			name, estimatedSizeText(table.TotalBytes(), table.IsEstimate),
			sizeOrDash(table.RowBytes), sizeOrDash(table.IndexBytes), sizeOrDash(table.TOASTBytes),
		}
		if period > 0 {
			row = append(row, growthCell(table.Growth))
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

func indexSizesTable(indexes []postgres.IndexSize) answer.Table {
	return answer.Table{
		ID: "largest_indexes", Title: "Largest indexes",
		Columns: []answer.Column{{ID: "index", Name: "index"}, {ID: "size", Name: "size", AlignRight: true}},
		Rows: ops.Map(indexes, func(index postgres.IndexSize) []answer.Text {
			return []answer.Text{
				answer.NameCell(index.Name),
				estimatedSizeText(index.Bytes, index.IsEstimate),
			}
		}),
	}
}

func sizeOrDash(b ops.Bytes) answer.Text {
	if b == 0 {
		return answer.Text{{Text: "–", ExactValue: "0"}}
	}
	return answer.SizeText(b)
}

func growthCell(g *postgres.Growth) answer.Text {
	if g == nil {
		return nil
	}
	text := sizeOrDash(g.Bytes)
	if g.Bytes > 0 {
		text[0].Text = "+" + text[0].Text
	}
	return text
}

// databaseSizesView compares the sizes of the databases, and lists the unconfigured databases on the same servers.
func databaseSizesView(reports []postgres.DatabaseSizeReport) answer.View {
	slices.SortStableFunc(reports, func(a, b postgres.DatabaseSizeReport) int {
		return cmp.Compare(b.Size.Value.Bytes, a.Size.Value.Bytes)
	})
	columns := []answer.Column{
		{ID: "size", Name: "size", AlignRight: true},
		{ID: "largest_table", Name: "largest table"},
		{ID: "growth", Name: "growth", AlignRight: true},
	}
	if !slices.ContainsFunc(reports, func(s postgres.DatabaseSizeReport) bool { return s.Size.Value.Growth != nil }) {
		columns = columns[:2] // without an earlier sample there is no growth
	}
	sum, known := ops.Bytes(0), 0
	otherDatabases, grant := postgres.OtherDatabases{}, ""
	overviews := make([]command.Report, len(reports))
	for i, s := range reports {
		overviews[i] = reportDatabaseSize(s)
		if s.Down == nil && s.Size.Fault == nil {
			sum, known = sum+s.Size.Value.Bytes, known+1
		}
		otherDatabases.Databases = append(otherDatabases.Databases, s.OtherDatabases.Value.Databases...)
		otherDatabases.UnmeasuredCount += s.OtherDatabases.Value.UnmeasuredCount
		if s.OtherDatabases.Value.Hidden > 0 {
			otherDatabases.Hidden += s.OtherDatabases.Value.Hidden
			grant = s.GrantMonitorSQL()
		}
	}

	question := command.ReportQuestion{Path: command.SizesInfo.Path, OKTitle: "{databases} together have " + sum.String(), Columns: columns}
	view := question.ViewOfSeveral("Sizes", overviews)
	if view.Severity > ops.OK { // otherwise the title has the sum
		view.Lead = answer.Textf("%s in %s. %v", sum, ops.FormatCount(known, "database"), view.Lead)
	}
	table, notes := otherDatabasesTable(otherDatabases, grant)
	view.AddTable(table)
	view.Notes = append(view.Notes, notes...)
	return view
}

// otherDatabasesTable lists the databases on the same servers that are not configured. grant is the SQL that lets dbbot measure
// the hidden ones.
func otherDatabasesTable(o postgres.OtherDatabases, grant string) (t answer.Table, notes []answer.Text) {
	t = answer.Table{
		ID: "other_databases", Title: "Other databases on this server",
		Columns: []answer.Column{{ID: "database", Name: "database"}, {ID: "size", Name: "size", AlignRight: true}},
	}

	t.Rows = ops.Map(o.Databases, func(d postgres.OtherDatabase) []answer.Text {
		return []answer.Text{answer.PlainText(answer.ShortName(d.Name)), answer.SizeText(d.Bytes)}
	})

	if o.Hidden > 0 {
		hidden := ops.FormatCount(o.Hidden, "more database")
		notes = append(notes, answer.Textf("no permission to measure %s: %v", hidden, ops.SQL(grant)))
	}

	if o.UnmeasuredCount > 0 {
		unmeasured := ops.FormatCount(o.UnmeasuredCount, "more database")
		notes = append(notes, answer.Textf("There was no time to measure %s.", unmeasured))
	}

	return t, notes
}

// reportDatabaseSize is one database beside others: its size, its largest table and its growth.
func reportDatabaseSize(s postgres.DatabaseSizeReport) command.Report {
	r := beginSizeReport(s.ReportHeader, s.Size, s.ServerFiles)
	size := command.MapReading(s.Size, answer.PlainText("unknown"), func(v postgres.Size) answer.Text { return answer.SizeText(v.Bytes) })
	r.Cells = []answer.Text{size, nil, growthCell(s.Size.Value.Growth)}
	if largest := s.Tables.Value.Largest; len(largest) > 0 {
		r.Cells[1] = append(answer.NameCell(largest[0].Name), answer.Span{Text: ", about " + largest[0].Bytes.String()})
		if largest[0].Bytes > 0 {
			table := answer.Textf("The largest table is %v with about %s.", answer.RelationName(largest[0].Name), largest[0].Bytes)
			r.Lines = []answer.Text{answer.JoinTexts(" ", command.Sentence(r.Fact), table)}
		}
	}
	return r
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
