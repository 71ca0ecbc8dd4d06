package migrations

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// maxLiveStatementRunes is the length up to which a live statement is shown in full. Those of an ORM list every column.
const maxLiveStatementRunes = 160

// liveStatementsSection lists the statements of the application that fail after the migrations. It may be nil.
func (m migrationPreview) liveStatementsSection(report compare.Report) *answer.Section {
	section := answer.Section{ID: "live_statements", Title: "Application"}
	section.Severity = min(ops.Warning, m.Harms.OfDetector(harm.Statements).WorstLevel())
	if m.describeWorkingStatements() != "" {
		section.Severity = ops.OK
	}

	result := "none fails"
	if count := len(m.LiveFailures); count > 0 {
		result = fmt.Sprintf("%d %s", count, ops.Plural(count, "fails", "fail"))
	} else if !m.isPlanningConclusive(report) {
		return nil
	}

	checked, total := m.countLiveStatements(report)
	all := ops.FormatCount(total, "live statement")
	lines := []answer.Text{answer.Textf("%d of %s checked, %s.", checked, all, result)}
	failing := slices.SortedStableFunc(slices.Values(m.LiveFailures), compareMostCalledFirst)
	for _, group := range ops.GroupBy(failing, compare.LiveStatement.IdentifyFailure) {
		lines = append(lines, describeFailingStatements(group...))
		for _, s := range group[1:] {
			line := answer.Textf("Fails for the same cause: %v (%v).", statementSpan(s), describeUsage(s))
			lines = append(lines, line)
		}
	}
	return fillSection(section, lines)
}

func compareMostCalledFirst(a, b compare.LiveStatement) int { return cmp.Compare(b.Calls, a.Calls) }

func (m migrationPreview) countLiveStatements(report compare.Report) (checked, total int) {
	s, earlier := report.Statements, len(m.EarlierFailures)
	return s.Checked - earlier, s.Total + s.HiddenCount - earlier
}

// isPlanningConclusive reports whether the statements that PostgreSQL can plan also work, whatever their values are.
func (m migrationPreview) isPlanningConclusive(report compare.Report) bool {
	checked, _ := m.countLiveStatements(report)
	dependsOnRequests := len(m.Harms.OfDetector(harm.Restrictions))+len(m.listAmbiguousEmbeddings()) > 0
	return checked > 0 && !dependsOnRequests && !m.WillFail() && !m.HasFailedInUse()
}

// describeWorkingStatements says that no live statement fails. It returns "" unless the rehearsal has proved that.
func (m migrationPreview) describeWorkingStatements() string {
	report := m.Rehearsal.Comparison
	if report == nil || len(m.LiveFailures) > 0 || !m.isPlanningConclusive(*report) {
		return ""
	}

	switch checked, total := m.countLiveStatements(*report); {
	case report.Statements.Skipped > 0, len(report.UntriedCode) > 0, len(report.MissingObjects) > 0:
		return ""
	case checked < total:
		return fmt.Sprintf("%d of %d live statements were checked, and none fails.", checked, total)
	default:
		return "Of " + ops.FormatCount(total, "live statement") + ", none fails."
	}
}

func (m migrationPreview) listAmbiguousEmbeddings() []lint.Finding {
	isEmbedding := func(f lint.Finding) bool { return f.Rule == lint.AmbiguousEmbeddingRule }
	return ops.Filter(m.FindingsOfLevel(lint.Note), isEmbedding)
}

// earlierStatementsSection names the failing statements that are no longer sent, for the card. It omits those whose
// cause has a warning about a live statement, and may be nil.
func (m migrationPreview) earlierStatementsSection() *answer.Section {
	const maxLines = 2
	warnings := m.Harms.OfDetector(harm.Statements).ListWarnings()
	failing := ops.Filter(m.EarlierFailures, func(s compare.LiveStatement) bool {
		hasSameCause := func(h harm.Harm) bool { return h.Statements[0].IdentifyFailure() == s.IdentifyFailure() }
		return !slices.ContainsFunc(warnings, hasSameCause)
	})
	if len(failing) == 0 {
		return nil
	}

	slices.SortStableFunc(failing, compareMostCalledFirst)
	lines := ops.Map(ops.GroupBy(failing, compare.LiveStatement.IdentifyFailure), describeEarlierStatements)
	lines = answer.TruncateLines(maxLines, lines, moreInDetails)
	return answer.Paragraph(ops.NoSeverity, append(lines, m.adviseOnEarlierStatements(failing))...)
}

// earlierStatementsSummary counts these statements, for the details. It may be nil.
func (m migrationPreview) earlierStatementsSummary() *answer.Section {
	if len(m.EarlierFailures) == 0 {
		return nil
	}

	count := ops.FormatCount(len(m.EarlierFailures), "old statement")
	summary := answer.Textf("%s would fail. %v", count, m.adviseOnEarlierStatements(m.EarlierFailures))
	return &answer.Section{ID: "earlier_statements", Title: "Earlier releases", Summary: summary}
}

// adviseOnEarlierStatements mentions the release only if no reading has a later call.
func (m migrationPreview) adviseOnEarlierStatements(failing []compare.LiveStatement) answer.Text {
	advice := "Check that no rare job, such as a monthly one, still sends " + ops.Plural(len(failing), "it.", "them.")
	since := m.LiveCode.Since
	mayBeOfRelease := func(s compare.LiveStatement) bool {
		return s.LastCall.Before.After(since) && s.LastCall.Before.After(m.LiveCode.Reading.At)
	}
	if since.IsZero() || slices.ContainsFunc(failing, mayBeOfRelease) {
		return answer.PlainText(advice)
	}

	const format = "dbbot has seen no call from the release that is live since %v. %s"
	return answer.Textf(format, answer.MomentSpan(since), advice)
}

// describeEarlierStatements shows the first of the statements that fail for the same cause. Its time is true of all.
func describeEarlierStatements(statements []compare.LiveStatement) answer.Text {
	s := statements[0]
	times := ops.Map(statements, func(s compare.LiveStatement) time.Time { return s.LastCall.Before })
	usage := answer.PlainText(answer.ShortName(s.Role))
	if !slices.ContainsFunc(times, time.Time.IsZero) {
		usage = answer.Textf("%v, no call since %v", usage, answer.MomentSpan(slices.MaxFunc(times, time.Time.Compare)))
	}

	reason := formatServerError(s.Error.Message, s.Error.Code)
	return answer.Textf("%v%s (%v) would fail: %s.", statementSpan(s), countOthers(statements), usage, reason)
}

// listUnprovenRestrictions returns the lines of a card about values that may be refused, as far as no warning has them.
func (m migrationPreview) listUnprovenRestrictions() []answer.Text {
	const maxLines = 3
	isUnproven := func(h harm.Harm) bool { return h.Detector == harm.Restrictions && !h.IsWarning() }
	return answer.TruncateLines(maxLines, listMessages(ops.Filter(m.Harms, isUnproven)), moreInDetails)
}

// uncheckedValuesSection says what planning a statement cannot show. It may be nil.
func (m migrationPreview) uncheckedValuesSection(severity ops.Severity, restrictions []answer.Text) *answer.Section {
	var lines []answer.Text
	for _, f := range m.listAmbiguousEmbeddings() {
		lines = append(lines, answer.PlainText(f.Message+" "+f.Why))
	}
	if report := m.Rehearsal.Comparison; report != nil && report.Statements.Skipped > 0 {
		count := ops.FormatCount(report.Statements.Skipped, "live statement")
		lines = append(lines, answer.Textf("%s that may use the changed tables.", count))

		const maxNamed = 3
		named := ops.Map(report.Statements.KnownSkipped, func(s compare.LiveStatement) answer.Text {
			return answer.Text{statementSpan(s)}
		})
		lines = append(lines, answer.TruncateLines(maxNamed, named, "and %d more")...)
	}

	section := answer.Section{ID: "unchecked_values", Title: "Not checked", Severity: severity}
	return fillSection(section, append(lines, restrictions...))
}

// describeFailingStatements says how many statements fail for the same cause, and shows the first one.
func describeFailingStatements(statements ...compare.LiveStatement) answer.Text {
	s := statements[0]
	consequence := ops.FormatCount(len(statements), "live statement") + " will fail:"
	reason := formatServerError(s.Error.Message, s.Error.Code)
	introduction := ops.Plural(len(statements), "It is", "The most frequent is")
	text := answer.Textf("%s. %s %v (%v).", reason, introduction, statementSpan(s), describeUsage(s))
	return answer.Figure(consequence, text)
}

func countOthers(statements []compare.LiveStatement) string {
	if len(statements) == 1 {
		return ""
	}
	return " and " + ops.FormatCount(len(statements)-1, "other")
}

func describeRetypedStatement(s compare.LiveStatement) answer.Text {
	const risk = "gets other parameter or result types. It can fail in sessions that have already prepared it."
	return answer.Textf("%v (%v) %s", statementSpan(s), describeUsage(s), risk)
}

func statementSpan(s compare.LiveStatement) answer.Span {
	withoutValues := postgres.NormalizeSQL(s.Text)
	sql := string(withoutValues)
	if len(sql) > maxLiveStatementRunes {
		sql = withoutValues.Summarize()
	}
	return answer.LiteralSpan(ops.Printable(sql, maxLiveStatementRunes))
}

// minShownPause is the time without a call after which an average rate would mislead.
const minShownPause = time.Hour

// mayHaveOutdatedCalls reports whether the calls of the failing statements may all come from earlier releases.
func (m migrationPreview) mayHaveOutdatedCalls() bool {
	if !m.LiveCode.Since.IsZero() {
		return !m.LiveCode.Reading.At.After(m.LiveCode.Since)
	}

	isStillSent := func(s compare.LiveStatement) bool { return time.Since(s.LastCall.After) < minShownPause }
	return !slices.ContainsFunc(m.LiveFailures, isStillSent)
}

func describeUsage(s compare.LiveStatement) answer.Text {
	role := answer.ShortName(s.Role)
	switch last := s.LastCall; {
	case !last.Before.IsZero() && time.Since(last.Before) >= minShownPause:
		return answer.Textf("%s, no call since %v", role, answer.MomentSpan(last.Before))
	case !last.After.IsZero():
		return answer.Textf("%s, %v, last call %v or later", role, describeCalls(s), answer.MomentSpan(last.After))
	}
	return answer.Textf("%s, %v", role, describeCalls(s))
}

func describeCalls(s compare.LiveStatement) answer.Text {
	if s.Calls > 1 && s.CallsPerMinute >= 1 {
		return answer.Textf("%s a minute", answer.FormatGroupedCount(int64(s.CallsPerMinute+0.5), "call"))
	}
	return answer.Textf("%s since %v", answer.FormatGroupedCount(s.Calls, "call"), answer.MomentSpan(s.Since))
}

func formatServerError(message, code string) string {
	return strings.TrimSpace(strings.TrimSuffix(message, ".") + answer.SQLStateInBrackets(code))
}

// describeUncheckedStatements says why live statements were not checked. It is empty if the card's figures say it all.
func describeUncheckedStatements(report compare.StatementReport) string {
	switch {
	case report.UnreadReason != "":
		return "Live statements were not checked. " + report.UnreadReason
	case report.HiddenCount > 0:
		return hiddenStatementText
	case report.Total == 0:
		return "pg_stat_statements has no live statements to check."
	case report.Checked < report.Total:
		return ops.FormatCount(report.Total-report.Checked, "live statement") +
			" could not be planned before the migrations, may run code that the copy lacks, or exceeded dbbot's limits."
	}
	return ""
}
