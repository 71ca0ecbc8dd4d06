package command

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

// ReportQuestion is a question about one or several databases, which it reads in parallel. title is that of the details.
func ReportQuestion(title string, about CommandInfo, question ShortQuestion, readReport Reporter) Command {
	question.Path = about.Path
	return DatabasesQuestion(about, func(ctx context.Context, asker Asker, targets []ops.Target) (answer.View, error) {
		reports := ReadReports(ctx, targets, func(ctx context.Context, target ops.Target) Report {
			r := readReport(ctx, asker, target)
			if r.Down != nil {
				return Report{ReportHeader: r.ReportHeader}
			}
			return r
		})
		if len(reports) == 1 {
			return question.ViewOfOne(title, reports[0]), nil
		}
		return question.ViewOfSeveral(title, reports), nil
	})
}

// ViewOfSeveral returns the overview of the reports with its short answer. columns are those of the overview.
func (sq ShortQuestion) ViewOfSeveral(title string, reports []Report, columns ...answer.Column) answer.View {
	view := BuildOverview(title, sq.Path, slices.Clone(reports), columns...)
	view.Short = sq.AnswerAboutAll(reports)
	return view
}

const (
	maxListedDatabases  = 4 // of more databases, those without a problem are rows of a table
	maxProblemDatabases = 8 // further databases with problems are rows of the table, too
)

// AnswerAboutAll shows each database with its fact and its problems, the worst first. It returns nil for no database.
func (sq ShortQuestion) AnswerAboutAll(reports []Report) *answer.View {
	switch len(reports) {
	case 0:
		return nil
	case 1:
		return sq.AnswerAboutOne(reports[0])
	}

	reports = ops.Map(reports, Report.withDownProblem)
	isUnread := func(r Report) bool { return r.isUnread() && r.shortSeverity() == ops.Unknown }
	unread, read := ops.Filter(reports, isUnread), slices.DeleteFunc(slices.Clone(reports), isUnread)
	servers := ops.Map(groupBySharedServer(read), takeServerProblems)
	hasProblem := func(r Report) bool { return slices.ContainsFunc(r.Short.Problems, isProblem) }

	// The warnings of a few databases come before those of their server, such as a restart.
	isMinor := func(server Report) bool {
		return len(reports) <= maxListedDatabases && server.shortSeverity() < ops.Critical
	}
	troubled := slices.Concat(slices.DeleteFunc(slices.Clone(servers), isMinor), read, ops.Filter(servers, isMinor))
	troubled = ops.Filter(troubled, hasProblem)
	answer.SortWorstFirst(troubled, Report.shortSeverity)
	others := slices.DeleteFunc(slices.Clone(read), hasProblem)

	if sq.IsChecklist {
		nameOnlyLesserProblems(troubled)
	}

	short := sq.beginAnswerAboutAll(troubled, others, len(unread))
	if len(troubled) > 0 {
		troubled = sq.describeTroubled(short, troubled)
	}
	if len(reports) <= maxListedDatabases {
		for _, r := range slices.Concat(troubled, others) {
			sq.addDatabase(short, r, maxProblemItems)
		}
		addUnreadDatabases(short, unread)
		return short
	}

	listedCount := min(len(troubled), maxProblemDatabases)
	for _, r := range troubled[:listedCount] {
		sq.addDatabase(short, r, 1)
	}
	addUnreadDatabases(short, unread)
	short.AddTable(sq.databaseTable(slices.Concat(troubled[listedCount:], others)))
	return short
}

func isProblem(p Problem) bool { return p.Severity >= ops.Warning }

// nameOnlyLesserProblems leaves the advice to the worst problems of all reports, and to one problem of each topic.
func nameOnlyLesserProblems(reports []Report) {
	var all []*Problem
	for i := range reports {
		problems := slices.Clone(reports[i].Short.Problems)
		reports[i].Short.Problems = problems
		for j := range problems {
			all = append(all, &problems[j])
		}
	}
	answer.SortWorstFirst(all, func(p *Problem) ops.Severity { return p.Severity })

	explained := map[ops.Topic]bool{}
	for _, p := range all {
		p.isOnlyNamed = len(explained) == maxProblemItems || explained[p.Topic]
		if !p.isOnlyNamed {
			explained[p.Topic] = true
		}
	}
}

// beginAnswerAboutAll writes the title if no database has a problem. It never says that all is well while something is not read.
func (sq ShortQuestion) beginAnswerAboutAll(troubled, others []Report, unreadCount int) *answer.View {
	short := answer.NewShort(ops.NoSeverity, sq.formatOKTitle(len(others)))
	for _, r := range slices.Concat(troubled, others) {
		short.Severity = max(short.Severity, r.shortSeverity())
	}
	if unreadCount > 0 {
		short.Severity = max(short.Severity, ops.Unknown)
	}

	switch {
	case len(troubled) > 0:
		return short
	case len(others) == 0:
		short.Title = "No database is read yet"
	case unreadCount > 0:
		short.Title = fmt.Sprintf("No problem found in %d of %d databases so far", len(others), len(others)+unreadCount)
	case short.Severity == ops.Unknown:
		short.Title = "No problem found, but not everything could be checked"
	}

	if len(others) > 0 {
		first := others[0]
		short.Notification = answer.JoinTexts(": ", answer.PlainText(first.shortName()), answer.JoinTexts(" · ", first.factLines()...))
	}
	return short
}

// describeTroubled makes the worst problem the title, with the databases that have it. A problem of a server, or one that
// continues the title, moves to the top. The result is the reports that are left to show.
func (sq ShortQuestion) describeTroubled(short *answer.View, troubled []Report) []Report {
	report := troubled[0]
	problems, unknown := report.splitProblems()
	worst := problems[0]
	short.Notification = answer.Textf("%s: %v", report.shortName(), worst.Headline)

	short.Title, _ = worst.formatTitle()
	if !worst.TitleIsNeeded && worst.Topic != connectionTopic { // these titles have their subject
		affected := ops.Filter(troubled, func(r Report) bool {
			return slices.ContainsFunc(r.Short.Problems, func(p Problem) bool { return p.Headline.String() == worst.Headline.String() })
		})
		short.Title += " on " + nameDatabases(affected)
	}
	if !worst.TitleIsNeeded && !report.isServer {
		return troubled
	}

	sq.addWorstProblem(short, report.Target, worst)
	troubled[0].Short.Problems = slices.Concat(problems[1:], unknown)
	if report.isServer && len(problems) == 1 {
		return troubled[1:]
	}
	return troubled
}

// nameDatabases names one or two databases, and counts more.
func nameDatabases(reports []Report) string {
	switch {
	case reports[0].isServer:
		return answer.TitleInSentence(reports[0].Title)
	case len(reports) > 2:
		return ops.FormatCount(len(reports), "database")
	}
	return strings.Join(ops.Map(reports, Report.shortName), " and ")
}

// factLines show the fact that was asked for beside other databases.
func (r Report) factLines() []answer.Text {
	switch {
	case r.Short.Lines != nil:
		return r.Short.Lines
	case r.isServerProblem:
		return []answer.Text{answer.PlainText("Down with its server.")}
	}
	return []answer.Text{Sentence(r.Short.Fact)}
}

// addDatabase shows a database beside others. At most maxItems of its problems have their advice and buttons.
func (sq ShortQuestion) addDatabase(short *answer.View, r Report, maxItems int) {
	environment := answer.Textf("%s", answer.ShortName(r.Target.Environment))
	heading := answer.JoinTexts(" · ", answer.Text{answer.StrongSpan(r.shortName())}, environment)
	short.AddParagraph(ops.NoSeverity, append([]answer.Text{heading}, r.factLines()...)...)

	problems, unknown := r.splitProblems()
	var rest []Problem
	for i, p := range problems {
		if i < maxItems && !p.isOnlyNamed {
			sq.addProblem(short, r.Target, p)
		} else {
			rest = append(rest, p)
		}
	}
	nameProblems(short, rest)

	last := short.Parts[len(short.Parts)-1].Section
	if len(problems) > 0 && len(last.Buttons) == 0 && r.Target.Database != "" {
		if button := FindInfo(sq.Path).NamedButton(r.Target); !hasSectionButton(*short, button.Name) { // its server may have it
			last.Buttons = []answer.Button{button}
		}
	}
	short.AddParagraph(ops.Unknown, unknownLines(unknown)...)
}

func hasSectionButton(view answer.View, name string) bool {
	return slices.ContainsFunc(view.Parts, func(p answer.Part) bool {
		return p.Section != nil && slices.ContainsFunc(p.Section.Buttons, func(b answer.Button) bool { return b.Name == name })
	})
}

func addUnreadDatabases(short *answer.View, unread []Report) {
	switch {
	case len(unread) > maxProblemDatabases:
		short.AddParagraph(ops.Unknown, answer.Textf("Not read yet: %d databases.", len(unread)))
	case len(unread) > 0:
		short.AddParagraph(ops.Unknown, answer.Textf("Not read yet: %s.", strings.Join(ops.Map(unread, Report.shortName), ", ")))
	}
}

// databaseTable has the figures of the databases. A name is followed by the severity, unless all is well.
func (sq ShortQuestion) databaseTable(reports []Report) answer.Table {
	columns := sq.Columns
	if columns == nil {
		columns = []answer.Column{{ID: "summary", Name: "summary"}}
	}
	table := answer.Table{ID: "databases", Columns: append([]answer.Column{{ID: "database", Name: "database"}}, columns...)}

	answer.SortWorstFirst(reports, Report.shortSeverity)
	for _, r := range reports {
		name := r.shortName()
		switch {
		case r.isDown():
			name += " (down)"
		case r.shortSeverity() > ops.OK:
			name += " (" + r.shortSeverity().String() + ")"
		}

		cells := r.Short.Cells
		if cells == nil && sq.Columns == nil {
			cells = []answer.Text{answer.Textf("%s", r.Short.Fact)}
		}
		table.Rows = append(table.Rows, append([]answer.Text{answer.PlainText(name)}, cells...))
	}
	return table
}

// takeServerProblems removes the shared problems from the databases of one server, and returns them as its report, so
// that one cause is one item.
func takeServerProblems(databases []*Report) (server Report) {
	names := nameDatabases(ops.Map(databases, func(r *Report) Report { return *r }))
	server.Title, server.isServer = "The server of "+names, true

	upCount, countByText := 0, map[string]int{}
	for _, r := range databases {
		if r.Down == nil {
			upCount++
		}
		for _, p := range r.Short.Problems {
			countByText[p.Topic.ID+p.Headline.String()]++
		}
	}

	isShared := func(p Problem) bool {
		if p.Topic == connectionTopic {
			return upCount == 0
		}
		return isProblem(p) && postgres.ConcernsServer(p.Topic.ID, countByText[p.Topic.ID+p.Headline.String()] == upCount)
	}
	for _, r := range databases {
		for _, p := range ops.Filter(r.Short.Problems, isShared) {
			if slices.ContainsFunc(server.Short.Problems, func(known Problem) bool { return known.Topic == p.Topic }) {
				continue
			}
			if p.Topic == connectionTopic {
				p.Title = server.Title + " does not answer"
			}
			if server.Target.Database == "" { // buttons and statements need a database
				server.Target.Database = r.Target.Database
			}
			server.Short.Problems = append(server.Short.Problems, p)
		}
		r.Short.Problems = slices.DeleteFunc(slices.Clone(r.Short.Problems), isShared)
		r.isServerProblem = upCount == 0
	}
	return server
}
