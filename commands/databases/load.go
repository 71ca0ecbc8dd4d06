package databases

import (
	"strconv"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// maxAbbreviatedRunes limits a statement in a short answer: about five lines on a phone.
const maxAbbreviatedRunes = 200

// AbbreviateStatement returns a statement as short answers and alarms show it.
func AbbreviateStatement(query postgres.NormalizedSQL) string {
	return ops.Printable(query.Abbreviate(), maxAbbreviatedRunes)
}

// loadFacts names the statement that causes the load, says why it is slow, and recommends the fix.
func loadFacts(load postgres.Load, target ops.Target) command.FindingFacts {
	top := load.TopStatement()
	if top.Query == "" {
		return command.FindingFacts{}
	}

	return command.FindingFacts{
		ProblemLines: answer.NonEmptyTexts(nameLoadStatement(top), describeCostAndCause(top), top.MissingIndex.Fix()),
		Buttons:      newExplainButtons(top, target.Database),
	}
}

// nameLoadStatement returns a line like "94% of the time: SELECT … FROM orders WHERE customer_id = $1".
func nameLoadStatement(s postgres.LoadStatement) answer.Text {
	query := answer.LiteralSpan(AbbreviateStatement(s.Query))
	if s.IsLooped {
		return answer.Text{query}
	}
	return answer.Textf("%s of the time: %v", formatTimePercent(s.TimePercent), query)
}

// DescribeShareCostAndCause is describeCostAndCause for a message that does not have the share of the time yet.
func DescribeShareCostAndCause(s postgres.LoadStatement) answer.Text {
	return answer.Textf("This statement takes %s of the time. %v", formatTimePercent(s.TimePercent), describeCostAndCause(s))
}

// describeCostAndCause returns sentences like "455 ms a call, 26 calls a second. It reads all 2.1 million rows of orders,
// because customer_id has no index."
func describeCostAndCause(s postgres.LoadStatement) answer.Text {
	var cost string
	switch {
	case s.MeanTime > 0:
		cost = answer.JoinNonEmpty(", ", s.MeanTime.String()+" a call", formatCallRate(s.CallsPerSecond)) + "."
	case s.LongestRunning > 0 && !s.IsLooped:
		cost = "The longest call has been running for " + s.LongestRunning.String() + "."
	}

	var cause answer.Text
	switch {
	case s.MissingIndex.SQL != "":
		index := s.MissingIndex
		cause = answer.Textf("It reads all %s rows of %v, because %v has no index.",
			ops.FormatRounded(index.TableRows), answer.LiteralName(index.Table), answer.LiteralName(index.Columns))
	case s.IsLooped:
		cause = answer.PlainText("The application probably calls it in a loop, once for each row of a list (N+1). " +
			"Load these rows with one statement: a join, or an include in your ORM.")
	}
	return answer.JoinTexts(" ", answer.Textf("%s", cost), cause)
}

// DescribeMissingIndex returns the end of a sentence that begins with "An".
func DescribeMissingIndex(index postgres.IndexAdvice) string {
	return "index on " + answer.ShortName(index.Table) + " (" + answer.ShortName(index.Columns) + ") is missing"
}

// formatCallRate uses the shortest period that has at least one call. It returns "" for an unknown rate.
func formatCallRate(perSecond float64) string {
	periods := []struct {
		name    string
		seconds float64
	}{{"a second", 1}, {"a minute", 60}, {"an hour", 60 * 60}, {"a day", 24 * 60 * 60}}
	for _, period := range periods {
		if calls := perSecond * period.seconds; calls >= 1 {
			return answer.FormatGroupedCount(int64(calls+0.5), "call") + " " + period.name
		}
	}
	return ""
}

func formatTimePercent(percent float64) string {
	if percent < 1 {
		return "under 1%"
	}
	return strconv.FormatFloat(percent, 'f', 0, 64) + "%"
}

// newExplainButtons returns the button that shows the plan of a statement, or none if the statement has no plan.
func newExplainButtons(s postgres.LoadStatement, database string) []answer.Button {
	statement := postgres.ShortStatementID(s.ID)
	if s.ID == 0 {
		statement = s.Query.WithParameters()
	}
	if !s.Query.IsPlannable() {
		return nil
	}
	return []answer.Button{{Name: "Explain statement", Call: command.ExplainInfo.Call(statement, database)}}
}

// DescribeSlowStatement returns a line like "2.0 s a call, 5 calls in 20 min: SELECT …", and the button for the plan.
func DescribeSlowStatement(s postgres.Statement, status postgres.Status) (answer.Text, []answer.Button) {
	const maxRunes = 120
	cost := s.MeanTime().String() + " a call"
	if s.MaxTime >= 2*s.MeanTime() {
		cost += " and up to " + s.MaxTime.String()
	}

	line := answer.Textf("%s, %s in %s: %v", cost, answer.FormatGroupedCount(s.Calls, "call"), status.Statements.Value.SlowPeriod,
		answer.LiteralSpan(ops.Printable(s.Query.Abbreviate(), maxRunes)))
	return line, newExplainButtons(postgres.LoadStatement{ID: s.ID, Query: s.Query}, status.Target.Database)
}
