package databases

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/postgres/explain"
)

var statementOrders = []postgres.StatementOrder{postgres.ByTotalTime, postgres.ByMeanTime, postgres.ByCalls}

type ReadSlowFunc func(ctx context.Context, database string, by postgres.StatementOrder) postgres.SlowStatementReport

func SlowStatementsCommand(
	readSlow ReadSlowFunc, readActivity ReadFunc[postgres.ActivityReport], explain ExplainFunc, configured []ops.Target,
) command.Command {
	readers := slowReaders{readSlow: readSlow, readActivity: readActivity, explain: explain}
	return command.QuestionCommand(command.Question[postgres.StatementOrder]{
		CommandInfo: command.SlowInfo,
		Parse: func(v command.Values) (postgres.StatementOrder, []ops.Target, error) {
			order := cmp.Or(postgres.StatementOrder(strings.ToLower(v.Word("order"))), postgres.ByTotalTime)
			if !slices.Contains(statementOrders, order) {
				example := append(parse.DatabaseNames(configured[:min(len(configured), 1)]), "mean")
				return "", nil, &ops.Error{
					Message: fmt.Sprintf("“%s” is not a database and not a sort order.", answer.ShortName(v.Word("order"))),
					Hint:    "Sort orders are total, mean and calls: /db slow " + strings.Join(example, " "),
				}
			}
			return order, v.Databases(), nil
		},
		Answer: func(ctx context.Context, asker command.Asker, order postgres.StatementOrder, targets []ops.Target) (answer.View, error) {
			all := ops.MapParallel(targets, func(target ops.Target) slowStatements {
				found := readers.findSlowStatements(ctx, asker, target, order)
				asker.PartialAnswer.SetReport(slowQuestion, target, func() command.Report { return found.Report })
				return found
			})
			return buildSlowView(all), nil
		},
	})
}

var slowQuestion = command.ReportQuestion{Path: command.SlowInfo.Path}

func buildSlowView(all []slowStatements) answer.View {
	const title = "Slow statements"
	if len(all) == 0 {
		return command.NoDatabaseView(title)
	}

	view, short := slowQuestion.ViewOfOne(title, all[0].Report), buildSlowShortAnswer(all)
	if len(all) > 1 {
		view = slowQuestion.ViewOfSeveral(title, ops.Map(all, func(s slowStatements) command.Report { return s.Report }))
		view.Lead, short.Severity = command.TitleSentence(short), max(short.Severity, view.Severity)
	}
	view.Short = short
	return view
}

type slowReaders struct {
	readSlow     ReadSlowFunc
	readActivity ReadFunc[postgres.ActivityReport]
	explain      ExplainFunc
}

// findSlowStatements shows problems of running statements before the statistics, because the statistics only count statements
// that have ended.
func (sr slowReaders) findSlowStatements(
	ctx context.Context, asker command.Asker, target ops.Target, order postgres.StatementOrder,
) slowStatements {
	var stats postgres.SlowStatementReport
	var activity postgres.ActivityReport
	ops.RunParallel(
		func() { stats = sr.readSlow(ctx, target.Database, order) },
		func() { // if this panics, the statistics are still shown
			_ = ops.CapturePanic(func() { activity = sr.readActivity(ctx, target.Database) })
		})
	if stats.Down != nil {
		return slowStatements{Report: command.Report{ReportHeader: stats.ReportHeader}}
	}

	s := slowStatements{Report: reportSlowStatements(stats), order: order, statsFault: findStatsFault(stats)}
	if activity.Down == nil {
		s.addCurrentProblems(asker, activity)
	}

	s.pickWorstStatements(stats)
	s.plans = ops.MapParallel(s.worst, func(statement postgres.LoadStatement) (plan explain.Report) {
		if s.needsPlan(statement) {
			plan = sr.explain(ctx, target.Database, strconv.FormatInt(statement.ID, 10))
		}
		return plan
	})
	if len(s.worst) > 0 && s.needsPlan(s.worst[0]) {
		s.worst[0].MissingIndex = s.plans[0].MissingIndex()
	}

	// A missing index is a problem. A statement that only takes long may have to.
	s.IsNeutral = !s.isAllFast()
	if len(s.worst) > 0 && s.worst[0].MissingIndex.SQL != "" && !s.isLoadProblem {
		index := s.worst[0].MissingIndex
		s.AddFindings(ops.Finding{Topic: missingIndexTopic, Severity: ops.Warning, Summary: "an " + DescribeMissingIndex(index), Fix: index.Fix()})
	}
	return s
}

func (s *slowStatements) addCurrentProblems(asker command.Asker, activity postgres.ActivityReport) {
	sessions := reportSessionFindings(asker, activity)
	s.running, s.load = sessions.ListProblems(), activity.Load
	s.Problems, s.Sections = append(s.Problems, s.running...), append(sessions.ProblemSections(), s.Sections...)

	for _, f := range checks.LoadFindings(activity.Status, activity.Thresholds) {
		if f.Severity >= ops.Warning {
			s.isLoadProblem = true
			s.AddFinding(f, loadFacts(s.load, s.Target))
		}
	}
}

// needsPlan reports whether a statement is slow enough for an index to matter, and has not been planned yet.
func (s slowStatements) needsPlan(statement postgres.LoadStatement) bool {
	return s.statsFault == nil && statement.MeanTime >= minIndexableCallTime && statement.MissingIndex.SQL == "" && statement.Query.IsPlannable()
}

// findStatsFault returns why there are no statistics, or nil.
func findStatsFault(s postgres.SlowStatementReport) *ops.Error {
	if s.Stats.Fault == nil && len(s.Total.Worst) == 0 && s.Stats.Value.HiddenTime > 0 {
		message := ops.Words("all statements ran as other roles, and dbbot has no permission to see them")
		return ops.NewError(message, ops.SQL(s.GrantMonitorSQL()), nil)
	}
	return s.Stats.Fault
}

const (
	maxDetailedStatements = 5 // the others have one line each
	maxRecentStatements   = 3 // of the recent period
	maxExplainButtons     = 2
)

// reportSlowStatements lists the slow statements of the recent period, then those since the statistics were reset.
func reportSlowStatements(s postgres.SlowStatementReport) command.Report {
	r := command.Report{ReportHeader: s.ReportHeader}
	if fault := findStatsFault(s); fault != nil {
		r.AddUnread(statementsTopic, fault)
		return r
	}
	r.Fact, r.Notes = describeTotalTime(s), slowNotes(s)
	buttons, isDescribed := explainButtons{database: s.Target.Database}, map[int64]bool{}
	worst := s.Total.Worst
	if s.Recent != nil && len(s.Recent.Worst) > 0 {
		worst = s.Recent.Worst
		r.Sections = append(r.Sections, answer.Section{
			ID: "recent_period", Title: "In the last " + s.Recent.Period.String(),
		})
		for i, statement := range worst[:min(len(worst), maxRecentStatements)] {
			if i > 0 && isNegligible(s, statement) {
				break
			}
			isDescribed[statement.ID] = true
			r.Sections = append(r.Sections, answer.Section{
				ID: "recent_statement", Title: postgres.ShortStatementID(statement.ID),
				Summary: answer.PlainText(describeStatementCost(statement)),
				Lines:   []answer.Text{{literalQuery(statement.Query)}}, Buttons: buttons.buttonOnceFor(statement),
			})
		}
	}
	for _, statement := range worst[:min(len(worst), maxStatementsInOverview)] {
		cost := answer.Span{Text: postgres.ShortStatementID(statement.ID) + ", " + describeStatementCost(statement) + ": "}
		r.OverviewLines = append(r.OverviewLines, answer.Text{cost, literalQuery(statement.Query)})
	}
	if len(s.Total.Worst) > 0 {
		r.Sections = append(r.Sections, answer.Section{
			ID: "total_period", Title: "Since the statistics began" + ops.AgoIfKnown(s.Total.Period, ", "),
		})
	}
	for i, statement := range s.Total.Worst {
		if i > 0 && isNegligible(s, statement) {
			break
		}
		section := answer.Section{
			ID: "statement", Title: postgres.ShortStatementID(statement.ID),
			Summary: answer.PlainText(describeStatementCost(statement)),
			Buttons: buttons.buttonOnceFor(statement),
		}
		switch {
		case isDescribed[statement.ID]:
			section.Lines = []answer.Text{answer.PlainText(describeExecution(statement))}
		case i < maxDetailedStatements:
			section.Lines = []answer.Text{{literalQuery(statement.Query)}, answer.PlainText(describeExecution(statement))}
		default:
			query := answer.LiteralSpan(ops.Printable(string(statement.Query), answer.MaxNameRunes))
			section.Summary = answer.Text{{Text: describeStatementCost(statement) + ": "}, query}
		}
		r.Sections = append(r.Sections, section)
	}
	return r
}

// isNegligible reports whether a statement takes less than 1 % of the time, in a list that is ordered by this time.
func isNegligible(s postgres.SlowStatementReport, statement postgres.StatementCost) bool {
	return s.Order == postgres.ByTotalTime && statement.TimePercent() < 1
}

// describeTotalTime says how much time all statements took, and which one took the most.
func describeTotalTime(s postgres.SlowStatementReport) string {
	counters, period, emptyText := s.Total, answer.AgeIfKnown(s.Total.Period, " in "), "There are no statistics yet."
	if s.Recent != nil {
		counters, period = *s.Recent, " in the last "+s.Recent.Period.String()
		emptyText = "Nothing has run" + period + "."
	}
	if len(counters.Worst) == 0 {
		return emptyText
	}
	// The list may have another order.
	worst := slices.MaxFunc(counters.Worst, func(a, b postgres.StatementCost) int { return cmp.Compare(a.TimePercent(), b.TimePercent()) })
	return fmt.Sprintf("%s of work%s, %s of it in %s.", counters.TotalTime, period, formatTimePercent(worst.TimePercent()), postgres.ShortStatementID(worst.ID))
}

// describeStatementCost formats the share of the time and the calls: "61% of the time, 340 calls of 120 ms".
func describeStatementCost(s postgres.StatementCost) string {
	return fmt.Sprintf("%s of the time, %s of %s", formatTimePercent(s.TimePercent()), ops.FormatCount(int(s.Calls), "call"), s.MeanTime())
}

// describeExecution says how many rows a statement returns, how much it finds in the cache, and where its time goes.
func describeExecution(s postgres.StatementCost) string {
	calls := max(s.Calls, 1)
	text := "no rows"
	if s.Rows > 0 {
		rowsPerCall := ops.FormatRounded(float64(s.Rows)/float64(calls)) + " rows"
		if s.Rows == calls {
			rowsPerCall = strings.TrimSuffix(rowsPerCall, "s")
		}
		text = rowsPerCall + " a call"
	}

	if blocks := s.BlocksHit + s.BlocksRead; blocks > 0 {
		text += fmt.Sprintf(", %.0f%% cached", 100*float64(s.BlocksHit)/float64(blocks))
	}
	if s.TempBytes > 0 {
		text += fmt.Sprintf(", %s of temporary files per call", s.TempBytes/ops.Bytes(calls))
	}
	if s.Calls >= 2 && s.MaxTime >= 2*s.MeanTime() {
		text += fmt.Sprintf(", ± %s, longest %s", s.Deviation, s.MaxTime)
	}

	text += timePartText(s.IOTime, s.TotalTime, "waiting for the disk")
	return text + timePartText(s.JITTime, s.TotalTime, "compiling (JIT)")
}

// timePartText says how much of a statement's time went to one thing. It returns an empty string if that is little.
func timePartText(part, total ops.Duration, spentOn string) string {
	if total != 0 && 100*part >= minNotableTimePercent*total {
		return fmt.Sprintf(", %.0f%% of its time %s", 100*float64(part)/float64(total), spentOn)
	}
	return ""
}

// explainButtons creates the buttons that explain statements: at most maxExplainButtons, and one for each statement.
type explainButtons struct {
	database string
	usedIDs  []int64
}

func (e *explainButtons) buttonOnceFor(s postgres.StatementCost) []answer.Button {
	if slices.Contains(e.usedIDs, s.ID) || len(e.usedIDs) == maxExplainButtons || !s.Query.IsPlannable() {
		return nil
	}
	e.usedIDs = append(e.usedIDs, s.ID)
	id := postgres.ShortStatementID(s.ID)
	return []answer.Button{{Name: "Explain " + id, Call: command.ExplainInfo.Call(id, e.database)}}
}

// slowNotes say what is missing in the statistics, and how to change that.
func slowNotes(s postgres.SlowStatementReport) []answer.Text {
	var notes []answer.Text
	if s.TextFault != nil {
		notes = append(notes, answer.PlainText("Some statement texts could not be read: "+s.TextFault.Message+"."))
	}

	c := s.Stats.Value
	if c.HiddenTime > 0 {
		notes = append(notes, answer.Textf("Statements of other roles took %.0f%% of the time. "+
			"dbbot has no permission to see them: %v", c.HiddenPercent(), ops.SQL(s.GrantMonitorSQL())))
	}

	if !c.TracksIOTime {
		fix := checks.AdaptFix(s.Server.Value, checks.AlterSystem("track_io_timing = on"))
		notes = append(notes, answer.Textf("PostgreSQL does not measure the time spent on disk: %v", fix))
	}

	if c.EvictionCount > 0 {
		notes = append(notes, answer.Textf("PostgreSQL keeps %d statements and has dropped the least used ones %s: "+
			"raise pg_stat_statements.max.", c.MaxStatements, ops.FormatCount(int(c.EvictionCount), "time")))
	}

	return notes
}
