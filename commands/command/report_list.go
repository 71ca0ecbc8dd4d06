package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

type Reporter func(ctx context.Context, asker Asker, target ops.Target) Report

// MaxOverviewSections is how many reports get a section of their own, because nobody reads more on a phone. If there are more
// reports, only those with a problem get a section. The others are rows of a table.
const MaxOverviewSections = 25

// BuildOverview shows the reports with the worst first, and the databases that are not read yet last. A problem that all
// databases of a server share is shown once, for the server.
func BuildOverview(title, path string, reports []Report, columns ...answer.Column) answer.View {
	if len(reports) == 0 {
		return NoDatabaseView(title)
	}
	view := answer.View{Title: title, Buttons: answer.RefreshAndShareButtons()}
	servers := moveSharedProblemsToServerReports(reports)
	for _, server := range servers {
		view.AddWithSeverity(new(server.OverviewSection("")))
	}

	answer.SortWorstFirst(reports, Report.overviewSeverity)
	unread := ops.Filter(reports, Report.hasNothingToShow)
	read := slices.DeleteFunc(slices.Clone(reports), Report.hasNothingToShow)
	reports = slices.Concat(read, unread)

	sectionCount := len(read)
	hasColumns := len(columns) > 0 && reports[0].Figures != nil // figures are easier to compare in a table
	if len(reports) > MaxOverviewSections || hasColumns {
		problems := ops.Filter(reports, func(r Report) bool { return r.overviewSeverity() >= ops.Warning })
		sectionCount = min(MaxOverviewSections, len(problems))
	}
	var slowest time.Duration
	for i, r := range reports {
		view.Severity = max(view.Severity, r.Severity())
		slowest = max(slowest, r.Took)
		if i < sectionCount {
			view.AddSection(r.OverviewSection(path))
		}
	}
	view.AddSections(unreadSection(unread))
	if sectionCount < len(reports) {
		view.AddTable(remainingReportsTable(reports[sectionCount:], sectionCount, columns))
	}

	view.Lead = answer.PlainText(partialOverviewLead(servers, read, unread))
	isDatabase := func(r Report) bool { return r.Target.Database != "" } // the report about dbbot itself has no database
	first := reports[max(slices.IndexFunc(reports, isDatabase), 0)]
	view.Notes = []answer.Text{ReadingNote(first.At, slowest)}
	if path != "" {
		view.Notes = append(view.Notes, answer.Text{{Text: "Details: "}, FindInfo(path).Literal(first.Target.Database)})
	}
	return view
}

// hasNothingToShow reports whether the database was not read, and no problem is known from elsewhere, such as its backups.
func (r Report) hasNothingToShow() bool { return r.isUnread() && r.Severity() == ops.Unknown }

// unreadSection names the databases that are not read yet; nil if there are none.
func unreadSection(unread []Report) *answer.Section {
	if len(unread) == 0 {
		return nil
	}
	return &answer.Section{
		ID: "not_read_yet", Title: "Not read yet",
		Severity: ops.Unknown,
		Summary:  answer.PlainText(ops.FormatCount(len(unread), "database")),
		Lines:    []answer.Text{answer.PlainText(strings.Join(ops.Map(unread, Report.shortName), ", "))},
	}
}

// partialOverviewLead never says that all is well while databases are not read yet.
func partialOverviewLead(servers, read, unread []Report) string {
	if len(unread) == 0 {
		return overviewLead(servers, read)
	}
	missing := "Not read yet: " + answer.JoinFewNames(ops.Map(unread, Report.shortName)) + "."
	switch {
	case len(read) == 0:
		return missing
	case len(servers) == 0 && read[0].overviewSeverity() < ops.Warning:
		return fmt.Sprintf("Nothing critical in the first %d of %d. %s", len(read), len(read)+len(unread), missing)
	}
	return overviewLead(servers, read) + " " + missing
}

// overviewSeverity is the severity of the report, or unknown if the server's section already shows the problem.
func (r Report) overviewSeverity() ops.Severity {
	if r.isServerProblem {
		return ops.Unknown
	}
	return r.Severity()
}

// remainingReportsTable lists the reports without a section. alreadyShownCount is the number of reports that have one.
func remainingReportsTable(reports []Report, alreadyShownCount int, columns []answer.Column) answer.Table {
	firstColumns := []answer.Column{
		{ID: "database", Name: "database"},
		{ID: "environment", Name: "environment"},
		{ID: "state", Name: "state"},
	}
	table := answer.Table{ID: "databases", Title: "Other databases", Columns: append(firstColumns, columns...)}
	if alreadyShownCount == 0 {
		table.Title = "All databases"
	}
	if len(columns) == 0 {
		table.Columns = append(table.Columns, answer.Column{ID: "summary", Name: "summary"})
	}
	for _, r := range reports {
		exactState, _ := r.Severity().MarshalText() // for programs; people read the other text
		state := answer.Text{{Text: r.Severity().String(), ExactValue: string(exactState)}}
		cells := r.OverviewCells
		if r.hasNothingToShow() {
			state[0].Text = "not read yet"
			cells = make([]answer.Text, max(len(columns), 1))
		}

		row := []answer.Text{answer.PlainText(r.shortName()), answer.PlainText(answer.ShortName(r.Target.Environment)), state}
		if len(columns) == 0 && !r.hasNothingToShow() {
			row = append(row, r.OverviewSection("").Summary)
		}
		table.Rows = append(table.Rows, append(row, cells...))
	}
	return table
}

// overviewLead summarizes the first server with a problem, then the number of databases with problems and the worst one.
func overviewLead(servers, reports []Report) string {
	text := ""
	if len(servers) > 0 {
		first := servers[0]
		problem := first.ProblemSections()[0].Headline()
		text = fmt.Sprintf("The server of %s: %s. ", ops.FormatCount(len(first.OverviewCells), "database"), problem)
		if reports[0].overviewSeverity() < ops.Warning {
			return strings.TrimSpace(text)
		}
	}
	countBySeverity := map[ops.Severity]int{}
	for _, r := range reports {
		countBySeverity[r.overviewSeverity()]++
	}
	critical := countBySeverity[ops.Critical]
	switch {
	case critical > 0:
		return text + fmt.Sprintf("%d of %d%s: %s", critical, len(reports), answer.CriticalVerbSuffix(critical), describeWorstReport(reports))
	case countBySeverity[ops.Warning] > 0:
		return text + "Nothing is critical. Warning: " + describeWorstReport(reports)
	case countBySeverity[ops.Unknown] > 0:
		return text + "Nothing critical found, but some data could not be read."
	case reports[0].Figures != nil:
		return text
	}
	return text + AllIsWellText + "."
}

// describeWorstReport names the first report with its worst problem, then the other reports with the same severity.
func describeWorstReport(reports []Report) string {
	worst := reports[0]
	text := worst.describeFailedConnection() + "."
	if worst.Down == nil || worst.isUnread() {
		text = worst.shortName() + ", " + worst.ProblemSections()[0].Headline() + "."
	}
	equallyBad := ops.Filter(reports[1:], func(r Report) bool { return r.overviewSeverity() == worst.Severity() })
	if len(equallyBad) > 0 {
		text += " Also: " + answer.JoinFewNames(ops.Map(equallyBad, Report.shortName)) + "."
	}
	return text
}

// shortName is the name without the environment.
func (r Report) shortName() string { return cmp.Or(r.Title, answer.ShortName(r.Target.Database)) }

// moveSharedProblemsToServerReports moves the problems that concern a whole server from the reports of its databases to a report of the server.
func moveSharedProblemsToServerReports(reports []Report) []Report {
	servers := ops.Map(groupBySharedServer(reports), moveSharedProblemsToServerReport)
	servers = ops.Filter(servers, func(server Report) bool { return len(server.Sections) > 0 })
	answer.SortWorstFirst(servers, Report.Severity)
	return servers
}

// moveSharedProblemsToServerReport moves the problems that all databases of one server share to a report of the server. Its OverviewCells are
// the names of the databases.
func moveSharedProblemsToServerReport(databases []*Report) (server Report) {
	var names []string
	down := 0
	sectionCount := map[string]int{} // how many databases have the same title and summary
	for _, r := range databases {
		names = append(names, answer.ShortName(r.Target.Database))
		server.OverviewCells = append(server.OverviewCells, answer.PlainText(r.Target.Database))
		if r.Down != nil {
			down++
		}
		for _, s := range r.ProblemSections() {
			sectionCount[s.ID+s.Summary.String()]++
		}
	}
	server.ID, server.Title = "server", "Server of "+answer.JoinFewNames(names)
	if down == len(databases) {
		server.Sections = []answer.Section{{
			ID: "connection", Title: "Connection", Severity: ops.Critical,
			Summary: answer.PlainText("it does not answer"), Lines: answer.FormatFixLines(databases[0].Down.HintText()),
		}}
	}
	for _, r := range databases {
		r.isServerProblem = down == len(databases)
		r.Sections = slices.DeleteFunc(slices.Clone(r.Sections), func(s answer.Section) bool {
			isShared := sectionCount[s.ID+s.Summary.String()] == len(databases)-down
			if s.Severity < ops.Warning || !postgres.ConcernsServer(s.ID, isShared) {
				return false
			}
			if !slices.ContainsFunc(server.Sections, func(known answer.Section) bool { return known.ID == s.ID }) {
				server.Sections = append(server.Sections, s)
			}
			return true
		})
	}
	return server
}

// groupBySharedServer returns the reports of each server of which several databases were read.
func groupBySharedServer(reports []Report) (groups [][]*Report) {
	for i, r := range reports {
		if r.ServerAddress == "" || r.isUnread() {
			continue
		}

		known := slices.IndexFunc(groups, func(group []*Report) bool { return group[0].ServerAddress == r.ServerAddress })
		if known < 0 {
			groups = append(groups, []*Report{&reports[i]})
		} else {
			groups[known] = append(groups[known], &reports[i])
		}
	}
	return ops.Filter(groups, func(group []*Report) bool { return len(group) > 1 })
}
