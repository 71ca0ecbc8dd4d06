package databases

import (
	"cmp"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/postgres/explain"
)

const maxStatementsInOverview = 2 // of each database, in a question about several

const (
	minSlowCallTime = postgres.MinSlowCallTime
	// minIndexableCallTime is the time of one call from which dbbot looks for a missing index.
	minIndexableCallTime = ops.Duration(5 * time.Millisecond)
	// maxOtherParagraphs is how many other databases get their statement. More are rows of a table.
	maxOtherParagraphs = 3
)

// slowStatements is what /db slow has found in one database.
type slowStatements struct {
	command.Report
	order         postgres.StatementOrder
	worst         []postgres.LoadStatement // at most two
	period        string                   // that worst is about: "last 5 min"
	load          postgres.Load
	plans         []explain.Report // of each of worst; empty for a fast statement
	isLoadProblem bool
	statsFault    *ops.Error     // why there are no statistics
	running       []command.Item // of running statements, such as locks; the worst first
}

// pickWorstStatements prefers the statements that cause a problem now to those of the statistics, which may be old.
func (s *slowStatements) pickWorstStatements(stats postgres.SlowStatementReport) {
	isCurrentLoadBetter := s.isLoadProblem && s.order == postgres.ByTotalTime || s.statsFault != nil
	if isCurrentLoadBetter {
		s.worst, s.period = slices.Clone(s.load.Statements), "right now"
		return
	}

	costs := stats.Total
	s.period = cmp.Or(answer.AgeIfKnown(costs.Period, "last "), "since the statistics began")
	if stats.Recent != nil && len(stats.Recent.Worst) > 0 {
		costs = *stats.Recent
		s.period = "last " + costs.Period.String()
	}

	worst := costs.Worst[:min(len(costs.Worst), maxStatementsInOverview)]
	isSlow := func(cost postgres.StatementCost) bool {
		return cost.Calls > 1 && cost.MeanTime() >= minSlowCallTime
	}
	if i := slices.IndexFunc(costs.Worst, isSlow); i >= len(worst) && s.order == postgres.ByTotalTime { // fast ones must not hide it
		worst = []postgres.StatementCost{worst[0], costs.Worst[i]}
	}

	for _, cost := range worst {
		statement := postgres.LoadStatement{
			ID: cost.ID, Query: cost.Query, TimePercent: cost.TimePercent(), MeanTime: cost.MeanTime(),
		}
		if costs.Period > 0 {
			statement.CallsPerSecond = float64(cost.Calls) / costs.Period.Seconds()
		}
		s.worst = append(s.worst, statement)
	}
}

// isAllFast reports whether the statements that take the most time are fast, and read little.
func (s slowStatements) isAllFast() bool {
	isSlow := func(statement postgres.LoadStatement) bool { return statement.MeanTime >= minSlowCallTime }
	readsMuch := func(plan explain.Report) bool { return len(plan.Matches) == 1 && !plan.IsMeasuredAsCheap() }
	isMeasured := len(s.worst) > 0 && s.order != postgres.ByCalls
	return isMeasured && !slices.ContainsFunc(s.plans, readsMuch) && !slices.ContainsFunc(s.worst, isSlow)
}

// buildSlowShortAnswer explains the worst statement of the worst database. Each other database gets its worst statement.
func buildSlowShortAnswer(all []slowStatements) *answer.View {
	all = slices.Clone(all)
	slices.SortStableFunc(all, slowStatements.compareImportance)
	first, others := all[0], all[1:]

	short := answer.NewShort(first.Severity(), first.title())
	first.addFindings(short)
	short.Notes = []answer.Text{answer.PlainText(answer.JoinNonEmpty(" · ", answer.FormatTarget(first.Target), first.period))}
	if len(others) == 0 {
		return short
	}

	if first.Down == nil && !slices.ContainsFunc(all, func(s slowStatements) bool { return s.Severity() != ops.OK }) {
		short.Title = "The busiest statements are fast in all databases"
	} else if first.Down == nil {
		short.Title = answer.ShortName(first.Target.Database) + ": " + answer.TitleInSentence(short.Title)
	}
	if len(others) > maxOtherParagraphs {
		short.AddTable(worstStatementsTable(others))
		return short
	}
	for _, other := range others {
		other.addSummary(short)
	}
	return short
}

// compareImportance sorts problems first, then databases with statements, the one with the slowest statement first.
func (s slowStatements) compareImportance(other slowStatements) int {
	rank := func(s slowStatements) int {
		switch severity := s.Severity(); {
		case severity >= ops.Warning && s.Down == nil:
			return 10 + int(severity)
		case severity >= ops.Warning:
			return 2
		case len(s.worst) > 0:
			return 1
		}
		return 0
	}
	meanTime := func(s slowStatements) ops.Duration { return postgres.Load{Statements: s.worst}.TopStatement().MeanTime }
	return cmp.Or(cmp.Compare(rank(other), rank(s)), cmp.Compare(meanTime(other), meanTime(s)))
}

func (s slowStatements) title() string {
	switch {
	case s.Down != nil:
		return answer.ShortName(s.Target.Database) + " could not be read"
	case len(s.running) > 0 && !s.isLoadProblem:
		title, _ := s.running[0].FormatTitle()
		return title
	case s.statsFault != nil && !s.isLoadProblem:
		return "dbbot has no statistics of statements"
	case len(s.worst) == 0:
		return "No statement has run yet"
	}

	top := s.worst[0]
	switch {
	case top.IsLooped:
		return "One statement is called far too often"
	case s.order == postgres.ByMeanTime:
		return "The slowest statement takes " + top.MeanTime.String() + " a call"
	case s.order == postgres.ByCalls:
		return "The most frequent statement takes " + formatTimePercent(top.TimePercent) + " of the time"
	case s.Severity() == ops.OK:
		return "The busiest statements are fast"
	}
	return "One statement takes " + formatTimePercent(top.TimePercent) + " of the time"
}

func (s slowStatements) addFindings(short *answer.View) {
	if s.Down != nil {
		command.NewDownItem(short.Title, s.Down).MarkShownIn(short)
		short.Lead = answer.PlainText(s.Down.MessageWithHint())
		short.Buttons = []answer.Button{command.DiagnoseInfo.Button(s.Target)}
		return
	}

	if s.isLoadProblem && !s.load.TopStatement().IsLooped {
		short.Lead = answer.PlainText(answer.Capitalize(checks.DescribeLoad(s.load)) + ".")
	}
	for _, problem := range s.running {
		problem.MarkShownIn(short)
		short.AddParagraph(problem.Severity, problem.Headline).Buttons = problem.Buttons
	}
	if len(s.worst) > 0 {
		s.addWorstStatements(short)
	}
	if s.statsFault != nil {
		fault := answer.PlainText(answer.Capitalize(s.statsFault.Message) + ".")
		short.AddParagraph(ops.NoSeverity, fault, s.statsFault.HintText()).Database = s.Target.Database
	}
}

func (s slowStatements) addWorstStatements(short *answer.View) {
	top := s.worst[0]
	explanation := describeCostAndCause(top)
	if s.Severity() == ops.OK && s.order == postgres.ByTotalTime { // the title does not have the share
		short.AddParagraph(ops.NoSeverity, answer.Textf("First, with %s of the time:", formatTimePercent(top.TimePercent)))
	}
	short.AddCode("", AbbreviateStatement(top.Query))
	section := short.AddParagraph(ops.NoSeverity, explanation, top.MissingIndex.Fix())
	section.Database, section.Buttons = s.Target.Database, newExplainButtons(top, s.Target.Database)
	s.addRemarks(short, 0)

	if len(s.worst) > 1 && s.worst[1].Query != "" && (s.worst[1].TimePercent >= 1 || s.order != postgres.ByTotalTime) {
		next := s.worst[1]
		cost := answer.JoinNonEmpty(" and ", formatTimePercent(next.TimePercent), describeMeanTime(next))
		short.AddParagraph(ops.NoSeverity, answer.Textf("Next, with %s:", cost))
		short.AddCode("", AbbreviateStatement(next.Query))
		s.addRemarks(short, 1)
	}
}

// addRemarks adds what the plan of one of the worst statements says, besides its MissingIndex.
func (s slowStatements) addRemarks(short *answer.View, i int) {
	const maxRemarks = 2
	plan, shownIndex := s.plans[i], s.worst[i].MissingIndex.SQL
	remarks := plan.Remarks()
	if len(remarks) == 0 && plan.Plan != nil && !plan.IsMeasuredAsCheap() {
		short.AddParagraph(ops.NoSeverity, answer.Textf("%s %s.", describeBlocksRead(plan.Matches[0]), noIndexHelps))
	}
	for _, remark := range remarks[:min(len(remarks), maxRemarks)] {
		if shownIndex == "" || remark.Index.SQL != shownIndex {
			short.AddParagraph(ops.NoSeverity, answer.PlainText(remark.Problem), remark.Fix).Database = s.Target.Database
		}
	}
}

func describeMeanTime(s postgres.LoadStatement) string {
	if s.MeanTime == 0 {
		return ""
	}
	return s.MeanTime.String() + " a call"
}

// addSummary adds a database that is not the worst one.
func (s slowStatements) addSummary(short *answer.View) {
	severity := s.Severity()
	if severity == ops.OK {
		severity = ops.NoSeverity
	}

	section := short.AddParagraph(severity, s.Heading(), s.summarize())
	if severity >= ops.Unknown || len(s.worst) > 0 {
		section.Buttons = []answer.Button{command.SlowInfo.NamedButton(s.Target)}
	}
}

// summarize returns one line: the problem, or the worst statement.
func (s slowStatements) summarize() answer.Text {
	switch {
	case s.Down != nil:
		return answer.PlainText(s.Down.Message)
	case len(s.running) > 0:
		return s.running[0].Headline
	case len(s.worst) == 0 && s.statsFault != nil:
		return answer.PlainText(answer.Capitalize(s.statsFault.Message) + ".")
	case len(s.worst) == 0:
		return answer.PlainText("No statement has run yet.")
	}

	top := s.worst[0]
	cost := answer.JoinNonEmpty(", ", formatTimePercent(top.TimePercent)+" of the time", describeMeanTime(top))
	return answer.Textf("%s: %v", cost, answer.LiteralSpan(ops.Printable(top.Query.Abbreviate(), answer.MaxQueryRunes)))
}

func worstStatementsTable(others []slowStatements) answer.Table {
	table := answer.Table{
		ID: "databases", Title: "Other databases",
		Columns: []answer.Column{{ID: "database", Name: "database"}, {ID: "summary", Name: "summary"}},
	}
	for _, s := range others {
		table.Rows = append(table.Rows, []answer.Text{answer.PlainText(answer.ShortName(s.Target.Database)), s.summarize()})
	}
	return table
}
