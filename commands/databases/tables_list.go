package databases

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

const (
	// maxListedTables limits the tables, and the views, of the list without a page.
	maxListedTables = 1000
	// tablePageSize is how many tables and views fit into one answer for a coding agent.
	tablePageSize = 200
	maxTablePage  = 1000
	// maxShortTables is how many tables the short answer has.
	maxShortTables = 10
)

func parsePage(text string) (int, error) {
	if text == "" {
		return 0, nil
	}
	page, err := strconv.Atoi(text)
	if err != nil || page < 1 || page > maxTablePage {
		return 0, &ops.Error{Message: "“" + answer.ShortName(text) + "” is not the number of a page.", Hint: "For example: page=2"}
	}
	return page, nil
}

// tableListView lists the tables and then the views. Without a page it lists more, and offers the second page.
func tableListView(l postgres.TableListReport, page int) (answer.View, error) {
	all := l.Tables.Value
	pages := max(1, (len(all.Tables)+len(all.Views)+tablePageSize-1)/tablePageSize)
	if page > pages && l.Down == nil && l.Tables.Fault == nil {
		return answer.View{}, &ops.Error{Message: fmt.Sprintf("The list has only %s.", ops.FormatCount(pages, "page"))}
	}

	l.Tables.Value = selectPage(all, page)
	r := reportTableList(l)
	if page > 0 && r.Fact != "" {
		r.Fact = fmt.Sprintf("Page %d of %d: %s, the largest first, and %s", page, pages,
			answer.FormatGroupedCount(int64(all.Count), "table"), answer.FormatGroupedCount(int64(len(all.Views)), "view"))
	}
	if views := l.Tables.Value.Views; len(views) > 0 {
		r.Tables = append(r.Tables, answer.Table{
			ID: "views", Title: "Views", Columns: []answer.Column{{ID: "view", Name: "view"}},
			Rows: ops.Map(views, func(name string) []answer.Text { return []answer.Text{answer.NameCell(name)} }),
		})
	}

	view := tablesQuestion.ViewOfOne("Tables", r)
	if page > 0 {
		view.Short = nil // the page is the answer
	}
	if next := max(page, 1) + 1; next <= pages {
		call := command.TablesInfo.DatabaseCall(l.Target.Database)
		call.Args[command.PageArg] = strconv.Itoa(next)
		view.Buttons = append(view.Buttons, answer.Button{Name: fmt.Sprintf("Show page %d of %d", next, pages), Call: call})
	}
	return view, nil
}

func selectPage(list postgres.ListedTables, page int) postgres.ListedTables {
	if page == 0 {
		list.Tables, list.Views = sliceWithin(list.Tables, 0, maxListedTables), sliceWithin(list.Views, 0, maxListedTables)
		return list
	}

	start, end := (page-1)*tablePageSize, page*tablePageSize
	list.Views = sliceWithin(list.Views, start-len(list.Tables), end-len(list.Tables))
	list.Tables = sliceWithin(list.Tables, start, end)
	return list
}

// sliceWithin accepts bounds outside of the list.
func sliceWithin[T any](list []T, start, end int) []T {
	return list[min(max(start, 0), len(list)):min(max(end, 0), len(list))]
}

// reportTableList lists the tables of a database, the largest first.
func reportTableList(l postgres.TableListReport) command.Report {
	r, list := command.Report{ReportHeader: l.ReportHeader, IsNeutral: true}, l.Tables.Value
	switch {
	case l.Down != nil:
		return r
	case l.Tables.Fault != nil:
		r.AddUnread(tablesTopic, l.Tables.Fault)
		return r
	case list.Count == 0:
		r.Fact = "the database has no tables"
		return r
	}

	r.Fact, r.Footnote = "the database has "+answer.FormatGroupedCount(int64(list.Count), "table"), "estimates"
	r.Notes = answer.NonEmptyLines("Sizes are from the last VACUUM or ANALYZE of each table. Row counts are estimates.")
	if list.Count > len(list.Tables) {
		r.Notes = append(r.Notes, answer.Textf("The list has %s of them, the largest first.", answer.GroupThousands(int64(len(list.Tables)))))
	}

	table := answer.Table{
		ID: "tables",
		Columns: []answer.Column{
			{ID: "table", Name: "table"},
			{ID: "size", Name: "size", AlignRight: true},
			{ID: "rows", Name: "rows", AlignRight: true},
			{ID: "dead", Name: "dead", AlignRight: true},
			{ID: "vacuumed", Name: "vacuumed", AlignRight: true},
		},
	}
	var buttons []answer.Button
	for i, entry := range list.Tables {
		size, rows := answer.SizeText(entry.Bytes), answer.NumberText(entry.Rows)
		if entry.Bytes == 0 && entry.SinceVacuum == 0 { // PostgreSQL has not measured it yet
			size, rows = answer.PlainText("unknown"), answer.PlainText("unknown")
		}
		table.Rows = append(table.Rows, []answer.Text{
			answer.NameCell(entry.Name), size, rows, answer.NumberText(entry.DeadRows), agoText(entry.SinceVacuum),
		})
		// If a table has the name of its database, the person may have meant the table.
		if i < answer.MaxSimilarNames || strings.EqualFold(answer.WithoutPublicSchema(entry.Name), l.Target.Database) {
			buttons = append(buttons, command.TableButton(entry.Name, l.Target))
		}
	}

	short := table.Select(maxShortTables, "table", "size", "rows")
	short.Title = "Largest tables"
	r.Short.AddTable(short)
	r.Tables, r.Short.Buttons = []answer.Table{table}, buttons
	if len(buttons) > 0 {
		r.Sections = []answer.Section{{
			ID:      "details",
			Summary: answer.Text{{Text: "Details: "}, answer.LiteralSpan("/db " + command.FormatCall(buttons[0].Call))},
			Buttons: buttons,
		}}
	}
	return r
}
