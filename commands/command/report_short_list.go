package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

const (
	maxListedDatabases  = 4 // of more databases, those without a problem are rows of a table
	maxProblemDatabases = 8 // further databases with problems are rows of the table, too
)

// answerAboutAll shows each database with its fact and its problems, the worst first.
func (rq ReportQuestion) answerAboutAll(groups reportGroups) *answer.View {
	short := rq.beginAnswerAboutAll(groups)
	all := slices.Concat(groups.troubled, groups.others)
	listed, maxItems := all, maxProblemItems
	if groups.count > maxListedDatabases {
		listed, maxItems = groups.troubled[:min(len(groups.troubled), maxProblemDatabases)], 1
	}

	if rq.IsChecklist {
		rq.addChecklists(short, groups.troubled, listed)
	} else {
		rq.addDatabases(short, listed, maxItems, HasIncident(all))
	}

	if len(groups.troubled) > 0 && !short.IsInconclusive {
		FindCaveat(all).MentionIn(short)
	}

	short.AddParagraph(ops.Unknown, unknownLines(ops.Filter(listed, func(r Report) bool { return r.serverName == "" })...)...)
	if unread := groups.unread; len(unread) > maxProblemDatabases {
		short.AddParagraph(ops.Unknown, answer.Textf("Not read yet: %d databases.", len(unread)))
	} else if len(unread) > 0 {
		short.AddParagraph(ops.Unknown, answer.Textf("Not read yet: %s.", strings.Join(ops.Map(unread, Report.shortName), ", ")))
	}
	short.AddTable(rq.tabulateReportsForPhone(all[len(listed):]))
	return short
}

// beginAnswerAboutAll writes the title. It never says that all is well while something is not read.
func (rq ReportQuestion) beginAnswerAboutAll(groups reportGroups) *answer.View {
	databases := "all " + ops.FormatCount(groups.count, "database")
	if groups.count == 2 {
		databases = "both databases"
	}
	short := answer.NewShort(ops.NoSeverity, capitalize(strings.Replace(rq.OKTitle, "{databases}", databases, 1)))
	for _, r := range slices.Concat(groups.troubled, groups.others, groups.unread) {
		short.Severity = max(short.Severity, r.Severity())
	}

	switch caveat := FindCaveat(slices.Concat(groups.troubled, groups.others)); {
	case caveat.MayBeOutage && groups.hasOnlyWarningsOutsideProduction():
		caveat.UseAsTitle(short)
		return short
	case len(groups.troubled) > 0:
		short.Title = describeWorstProblem(groups.troubled)
		short.Notification = answer.Textf("%s: %v", groups.troubled[0].shortName(), groups.troubled[0].ListProblems()[0].Headline)
		return short
	case len(groups.others) == 0:
		short.Title = "No database is read yet"
		return short
	case caveat.Title != "":
		caveat.UseAsTitle(short)
		return short
	case len(groups.unread) > 0:
		short.Title = fmt.Sprintf("No problem found in %d of %d databases so far", len(groups.others), groups.count)
	case short.Severity == ops.Unknown:
		short.Title = "No problem found, but not everything could be checked"
	}

	first := groups.others[0]
	short.Notification = answer.JoinTexts(": ", answer.PlainText(first.shortName()), answer.JoinTexts(" · ", first.factLines()...))
	return short
}

// FindCaveat returns the most important caveat. Beside production, it ignores other environments, which often are idle.
func FindCaveat(reports []Report) (caveat Caveat) {
	if production := ops.Filter(reports, func(r Report) bool { return r.Target.IsProduction() }); len(production) > 0 {
		reports = production
	}

	for _, r := range reports {
		if r.Caveat.MayBeOutage {
			return r.Caveat
		}
		if caveat.Title == "" {
			caveat = r.Caveat
		}
	}
	return caveat
}

// describeWorstProblem returns a title that names the worst problem, and the databases that have it.
func describeWorstProblem(troubled []Report) string {
	worst := troubled[0].ListProblems()[0]
	title, _ := worst.FormatTitle()
	switch {
	case worst.TitleIsNeeded, worst.Topic == connectionTopic: // these titles have their subject
		return title
	case troubled[0].serverName != "":
		return title + " on " + answer.TitleInSentence(troubled[0].serverName)
	}

	names, _ := locateProblem(worst, troubled)
	return title + " on " + names
}

func (r Report) hasProblem(p Item) bool {
	return slices.ContainsFunc(r.Problems, func(other Item) bool {
		return other.Headline.String() == p.Headline.String()
	})
}

// MaxNamedDatabases is how many names fit into a title.
const MaxNamedDatabases = 2

// NameDatabases returns "orders", "orders and billing" or "3 databases".
func NameDatabases(names []string) string {
	if len(names) > MaxNamedDatabases {
		return ops.FormatCount(len(names), "database")
	}
	return strings.Join(ops.Map(names, answer.ShortName), " and ")
}

func nameReports(reports []Report) string { return NameDatabases(ops.Map(reports, Report.shortName)) }

// addDatabases shows each report below its name. At most maxItems of its problems have their advice and buttons. The worst
// problem comes before all names if it is an incident, belongs to a server, or continues the title.
func (rq ReportQuestion) addDatabases(short *answer.View, reports []Report, maxItems int, isIncident bool) {
	for i, r := range reports {
		problems := r.ListProblems()
		hasTitle := i == 0 && len(problems) > 0 && !short.IsInconclusive
		if hasTitle && (r.IsIncident || problems[0].TitleIsNeeded || r.serverName != "") {
			rq.addWorstProblem(short, problems[0])
			problems = problems[1:]
		}
		if len(problems) == 0 && (r.serverName != "" || (r.isDown() && len(r.factLines()) == 0)) {
			continue
		}

		if isIncident && r.IncidentLines != nil {
			r.Lines = r.IncidentLines
			r.LineButtons = nil
		}
		short.AddParagraph(ops.NoSeverity, append([]answer.Text{r.Heading()}, r.factLines()...)...).Buttons = r.LineButtons
		itemCount := min(len(problems), maxItems)
		for _, p := range problems[:itemCount] {
			rq.addProblem(short, p)
		}
		nameProblems(short, problems[itemCount:])

		last := short.Parts[len(short.Parts)-1].Section
		if len(problems) > 0 && len(last.Buttons) == 0 && r.Target.Database != "" {
			if button := FindInfo(rq.Path).NamedButton(r.Target); !hasSectionButton(*short, button.Name) { // its server may have it
				last.Buttons = []answer.Button{button}
			}
		}
	}
}

// Heading names the report beside others.
func (r Report) Heading() answer.Text {
	return answer.JoinTexts(" · ", answer.Text{answer.StrongSpan(r.shortName())}, answer.Textf("%s", answer.ShortName(r.Target.Environment)))
}

func hasSectionButton(view answer.View, name string) bool {
	return slices.ContainsFunc(view.Parts, func(p answer.Part) bool {
		return p.Section != nil && slices.ContainsFunc(p.Section.Buttons, func(b answer.Button) bool { return b.Name == name })
	})
}

// addChecklists shows the most important problems of all reports, each topic once, and then one line for each listed database.
func (rq ReportQuestion) addChecklists(short *answer.View, troubled, listed []Report) {
	var items []Item
	all := slices.Concat(ops.Map(troubled, Report.ListProblems)...)
	SortProblems(all)
	for _, p := range all {
		if !slices.ContainsFunc(items, func(item Item) bool { return item.Topic == p.Topic }) {
			items = append(items, p)
		}
	}

	itemCount := min(len(items), maxProblemItems)
	for i, p := range items[:itemCount] {
		names, alsoOn := locateProblem(p, troubled)
		if i == 0 { // the title has the names
			p.Advice = answer.NonEmptyTexts(append(slices.Clip(p.Advice), alsoOn)...)
			rq.addWorstProblem(short, p)
		} else {
			p.Headline = answer.JoinTexts(" ", answer.Figure(names+":", p.Headline), alsoOn)
			rq.addProblem(short, p)
		}
	}
	nameProblems(short, items[itemCount:])

	listed = ops.Filter(listed, func(r Report) bool { return len(r.factLines()) > 0 })
	short.AddParagraph(ops.NoSeverity, ops.Map(listed, func(r Report) answer.Text { return answer.Figure(r.shortName()+":", r.factLines()[0]) })...)
	if len(items) > 0 && items[0].Target.Database != "" {
		short.Buttons = append(short.Buttons, FindInfo(rq.Path).NamedButton(items[0].Target))
	}
}

// locateProblem names the reports that have the problem. The sentence names those with another problem on its topic.
func locateProblem(p Item, reports []Report) (names string, alsoOn answer.Text) {
	similar := ops.Filter(reports, func(r Report) bool {
		return !r.hasProblem(p) && slices.ContainsFunc(r.ListProblems(), func(other Item) bool {
			return other.Topic == p.Topic
		})
	})
	if len(similar) > 0 {
		alsoOn = answer.Textf("Also on %s.", nameReports(similar))
	}
	return nameReports(ops.Filter(reports, func(r Report) bool { return r.hasProblem(p) })), alsoOn
}

// tabulateReportsForPhone has no room for the columns environment and state. A name is followed by the severity, unless all is well.
func (rq ReportQuestion) tabulateReportsForPhone(reports []Report) answer.Table {
	ids := ops.Map(rq.Columns, func(c answer.Column) string { return c.ID })
	table := rq.tabulateReports(reports).Select(len(reports), append(ids, "database", "summary")...)
	table.Title = ""
	for i, r := range reports {
		switch {
		case r.isDown():
			table.Rows[i][0] = answer.PlainText(r.shortName() + " (down)")
		case r.Severity() > ops.OK:
			table.Rows[i][0] = answer.PlainText(r.shortName() + " (" + r.Severity().String() + ")")
		}
	}
	return table
}
