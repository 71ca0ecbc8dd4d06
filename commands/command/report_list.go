package command

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// MaxOverviewSections is how many reports get a section of their own, because nobody reads more on a phone. If there are more
// reports, only those with a problem get a section. The others are rows of a table.
const MaxOverviewSections = 25

// reportGroups are the reports of one answer, in the order in which both levels show them.
type reportGroups struct {
	troubled []Report // the worst first; a problem that the databases of a server share is in a report of the server
	others   []Report
	unread   []Report // nothing is known about them, not even from elsewhere
	count    int      // without the reports of servers
}

func groupReports(reports []Report) reportGroups {
	reports = ops.Map(reports, Report.withDownProblem)
	unread, read := ops.Filter(reports, Report.hasNothingToShow), slices.DeleteFunc(slices.Clone(reports), Report.hasNothingToShow)
	servers := moveSharedProblemsToServers(read)

	// The warnings of a few databases come before those of their server, such as a restart.
	isMinor := func(server Report) bool {
		return len(reports) <= maxListedDatabases && server.Severity() < ops.Critical
	}
	all := slices.Concat(slices.DeleteFunc(slices.Clone(servers), isMinor), read, ops.Filter(servers, isMinor))
	answer.SortWorstFirst(all, Report.Severity)

	hasProblem := func(r Report) bool { return slices.ContainsFunc(r.Problems, Item.isKnown) }
	troubled := ops.Filter(all, hasProblem)
	return reportGroups{troubled: troubled, others: slices.DeleteFunc(all, hasProblem), unread: unread, count: len(reports)}
}

// hasOnlyWarningsOutsideProduction reports whether a production database is among the reports without a problem, and
// all problems are warnings about other environments.
func (rg reportGroups) hasOnlyWarningsOutsideProduction() bool {
	isProduction := func(r Report) bool { return r.Target.IsProduction() }
	isImportant := func(r Report) bool { return isProduction(r) || r.serverName != "" || r.Severity() > ops.Warning }
	return slices.ContainsFunc(rg.others, isProduction) && !slices.ContainsFunc(rg.troubled, isImportant)
}

// HasIncident reports whether one of the reports is an incident.
func HasIncident(reports []Report) bool {
	return slices.ContainsFunc(reports, func(r Report) bool { return r.IsIncident })
}

// hasNothingToShow reports whether the database was not read, and no problem is known from elsewhere, such as its backups.
func (r Report) hasNothingToShow() bool { return r.isUnread() && r.Severity() == ops.Unknown }

// ViewOfSeveral returns both levels of the answer about any number of reports. Its details are an overview.
func (rq ReportQuestion) ViewOfSeveral(title string, reports []Report) answer.View {
	if len(reports) == 0 {
		return NoDatabaseView(title)
	}

	groups := groupReports(reports)
	all := slices.Concat(groups.troubled, groups.others, groups.unread)
	short := rq.answerAboutOne(all[0])
	if len(reports) > 1 {
		short = rq.answerAboutAll(groups)
	}
	view := answer.View{Title: title, Severity: short.Severity, Lead: TitleSentence(short), Short: short}
	view.Buttons = answer.RefreshAndShareButtons()

	sectionCount := len(all) - len(groups.unread)
	if len(reports) > MaxOverviewSections || rq.Columns != nil && reports[0].IsNeutral { // figures are easier to compare in a table
		sectionCount = min(MaxOverviewSections, len(groups.troubled))
	}
	for _, r := range all[:sectionCount] {
		view.AddSection(r.OverviewSection(rq.Path))
	}
	if unread := groups.unread; len(unread) > 0 {
		view.AddSection(answer.Section{
			ID: "not_read_yet", Title: "Not read yet", Severity: ops.Unknown, Summary: answer.PlainText(ops.FormatCount(len(unread), "database")),
			Lines: answer.NonEmptyLines(strings.Join(ops.Map(unread, Report.shortName), ", ")),
		})
	}

	table := rq.tabulateReports(all[sectionCount:])
	if sectionCount == 0 {
		table.Title = "All databases"
	}
	view.AddTable(table)

	slowest := slices.MaxFunc(reports, func(a, b Report) int { return cmp.Compare(a.Took, b.Took) })
	view.Notes = []answer.Text{ReadingNote(reports[0].At, slowest.Took)}
	if database := cmp.Or(all[0].Target.Database, reports[0].Target.Database); database != "" {
		view.Notes = append(view.Notes, answer.Textf("Details: %v", FindInfo(rq.Path).Literal(database)))
	}
	return view
}

// OverviewSection shows the report in the details, next to others: its problems, the advice for the worst, and its facts.
// path is the command that shows the full report.
func (r Report) OverviewSection(path string) answer.Section {
	if !r.isDownWithServer {
		r = r.withDownProblem()
	}
	section := answer.Section{ID: cmp.Or(r.ID, "database"), Title: r.DisplayName(), Severity: r.Severity(), Database: r.Target.Database}

	problems := r.ListProblems()
	lines := ops.Map(problems, Item.FullText)
	if len(problems) > 0 {
		lines = slices.Insert(lines, 1, problems[0].Advice...)
		section.Buttons = ReportQuestion{Path: path}.problemButtons(problems[0])
	}
	if len(problems) > 0 && r.Down == nil && r.Target.Database != "" {
		section.Buttons = append(slices.Clip(section.Buttons), FindInfo(path).NamedButton(r.Target))
	}

	paragraph := answer.Paragraph(ops.NoSeverity, slices.Concat(lines, r.factLines(), r.OverviewLines, unknownLines(r))...)
	section.Summary, section.Lines = paragraph.Summary, paragraph.Lines
	if r.isDown() && !r.isDownWithServer {
		section.Summary = answer.Textf("down. %v", section.Summary)
	}
	return section
}

// factLines show the fact that was asked for beside other databases.
func (r Report) factLines() []answer.Text {
	switch {
	case r.isDownWithServer:
		return append(answer.NonEmptyLines("Down with its server."), r.Lines...)
	case r.Lines != nil:
		return r.Lines
	}
	return answer.NonEmptyTexts(Sentence(r.Fact))
}

// tabulateReports has a row for each report.
func (rq ReportQuestion) tabulateReports(reports []Report) answer.Table {
	columns := rq.Columns
	if columns == nil {
		columns = []answer.Column{{ID: "summary", Name: "summary"}}
	}
	table := answer.Table{ID: "databases", Title: "Other databases", Columns: append([]answer.Column{
		{ID: "database", Name: "database"}, {ID: "environment", Name: "environment"}, {ID: "state", Name: "state"},
	}, columns...)}

	for _, r := range reports {
		exactState, _ := r.Severity().MarshalText() // for programs; people read the other text
		state := answer.Text{{Text: r.Severity().String(), ExactValue: string(exactState)}}
		cells := make([]answer.Text, len(columns))
		switch {
		case r.hasNothingToShow():
			state[0].Text = "not read yet"
		case rq.Columns == nil:
			cells[0] = r.OverviewSection(rq.Path).Summary
		default:
			copy(cells, r.Cells)
		}

		names := []answer.Text{answer.PlainText(r.shortName()), answer.PlainText(answer.ShortName(r.Target.Environment)), state}
		table.Rows = append(table.Rows, append(names, cells...))
	}
	return table
}

// moveSharedProblemsToServers moves the problems that concern a whole server from its databases to a report of the server,
// so that one cause is one item.
func moveSharedProblemsToServers(reports []Report) (servers []Report) {
	var addresses []string
	databasesByAddress := map[string][]*Report{}
	for i, r := range reports {
		if r.ServerAddress != "" && !r.isUnread() {
			addresses = appendIfNew(addresses, r.ServerAddress)
			databasesByAddress[r.ServerAddress] = append(databasesByAddress[r.ServerAddress], &reports[i])
		}
	}

	for _, address := range addresses {
		if databases := databasesByAddress[address]; len(databases) > 1 {
			servers = append(servers, takeServerProblems(databases))
		}
	}
	return ops.Filter(servers, func(server Report) bool { return len(server.Problems) > 0 })
}

// takeServerProblems removes the shared problems from the databases of one server, and returns them as its report.
func takeServerProblems(databases []*Report) Report {
	names := ops.Map(databases, (*Report).shortName)
	server := Report{serverName: "The server of " + NameDatabases(names)}
	server.ID, server.Title = "server", "Server of "+answer.JoinFewNames(names)

	upCount, countByText := 0, map[string]int{}
	for _, r := range databases {
		if r.Down == nil {
			upCount++
		}
		for _, p := range r.Problems {
			countByText[p.Topic.ID+p.Headline.String()]++
		}
	}

	isShared := func(p Item) bool {
		if p.Topic == connectionTopic {
			return upCount == 0
		}
		return p.isKnown() && checks.ConcernsServer(p.Topic.ID, countByText[p.Topic.ID+p.Headline.String()] == upCount)
	}
	for _, r := range databases {
		for _, p := range ops.Filter(r.Problems, isShared) {
			if slices.ContainsFunc(server.Problems, func(known Item) bool { return known.Topic == p.Topic }) {
				continue
			}
			if p.Topic == connectionTopic {
				p.Title = server.serverName + " does not answer"
			}
			server.Target.Database = cmp.Or(server.Target.Database, r.Target.Database) // buttons and statements need a database
			server.Problems = append(server.Problems, p)
		}
		r.Problems = slices.DeleteFunc(slices.Clone(r.Problems), isShared)
		r.isDownWithServer = upCount == 0
	}
	return server
}
