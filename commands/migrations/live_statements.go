package migrations

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate/compare"
	"github.com/dbbot/dbbot/ops/postgres"
)

// maxLiveStatementRunes is the length up to which a live statement is shown in full. Those of an ORM list every column.
const maxLiveStatementRunes = 160

// groupLiveStatements says how many statements of the application were checked, and which ones fail after the migrations.
func groupLiveStatements(report compare.StatementReport) effectGroup {
	if report.Checked == 0 {
		return effectGroup{}
	}

	result := "none fails"
	if count := len(report.Failing); count > 0 {
		result = fmt.Sprintf("%d %s", count, ops.Plural(count, "fails", "fail"))
	}
	group := effectGroup{effects: ops.Map(report.Failing, describeFailingStatement), section: answer.Section{
		ID: "live_statements", Title: "Application", Severity: ops.OK,
		Summary: answer.Textf("%d of %s checked, %s.", report.Checked, ops.FormatCount(report.Total, "live statement"), result),
	}}

	// A statement that ran only once came from an earlier migration or from a person.
	isRepeated := func(s compare.LiveStatement) bool { return s.Calls > 1 }
	switch {
	case slices.ContainsFunc(report.Failing, isRepeated):
		group.section.Severity = ops.Warning
		group.advice = "Check that the live release no longer sends it. These statistics include earlier releases."
	case len(report.Failing) > 0:
		group.section.Severity = ops.NoSeverity
	}
	return group
}

func describeFailingStatement(s compare.LiveStatement) effect {
	return effect{answer.Textf("%v (%v) fails: %s.", statementSpan(s), describeUsage(s), formatServerError(s.Error))}
}

func describeRetypedStatement(s compare.LiveStatement) effect {
	const harm = "gets other parameter or result types. It can fail in sessions that have already prepared it."
	return effect{answer.Textf("%v (%v) %s", statementSpan(s), describeUsage(s), harm)}
}

func statementSpan(s compare.LiveStatement) answer.Span {
	withoutValues := postgres.NormalizeSQL(s.Text)
	sql := string(withoutValues)
	if len(sql) > maxLiveStatementRunes {
		sql = withoutValues.Summarize()
	}
	return answer.LiteralSpan(ops.Printable(sql, maxLiveStatementRunes))
}

func describeUsage(s compare.LiveStatement) answer.Text {
	role := answer.ShortName(s.Role)
	if s.Calls > 1 && s.CallsPerMinute >= 1 {
		return answer.Textf("%s, %s a minute", role, answer.FormatGroupedCount(int64(s.CallsPerMinute+0.5), "call"))
	}
	return answer.Textf("%s, %s since %v", role, answer.FormatGroupedCount(s.Calls, "call"), answer.MomentSpan(s.Since))
}

func formatServerError(e compare.ServerError) string {
	return strings.TrimSuffix(e.Message, ".") + answer.SQLStateInBrackets(e.Code)
}

// describeUncheckedStatements says why live statements were not checked. It is empty if the card's figures say it all.
func describeUncheckedStatements(report compare.StatementReport) string {
	switch {
	case report.UnreadReason != "":
		return "Live statements were not checked. " + report.UnreadReason
	case report.HiddenCount > 0:
		return "The statements of other roles were not checked, because the role of url lacks pg_monitor."
	case report.Total == 0:
		return "pg_stat_statements has no live statements to check."
	case report.Checked < report.Total:
		return ops.FormatCount(report.Total-report.Checked, "live statement") + " could not be planned before the migrations."
	}
	return ""
}
