package migrations

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/review/compare"
	"github.com/dbbot/dbbot/ops/review/lint"
	"github.com/dbbot/dbbot/ops/trend"
)

// maxLiveStatementRunes is the length up to which a live statement is shown in full. Those of an ORM list every column.
const maxLiveStatementRunes = 160

// liveReleases tells the statements of the live releases from those of earlier ones.
type liveReleases struct {
	apps    []liveApp
	since   time.Time              // of the newest release; zero if unknown
	reading trend.StatementReading // see trend.FindReadingAtRelease; zero if there is none
}

func (t Tools) readLiveReleases(ctx context.Context, target ops.Target) liveReleases {
	releases := liveReleases{apps: t.readLiveApps(ctx, target)}
	for _, app := range releases.apps {
		if app.since.After(releases.since) {
			releases.since = app.since
		}
	}
	if t.Readings == nil || releases.since.IsZero() {
		return releases
	}

	ctx, cancel := context.WithTimeout(ctx, optionalReadTimeout)
	defer cancel()
	history, _ := t.Readings.ListAllStatementReadings(ctx, target.Database) // without them, all statements count as live
	releases.reading, _ = trend.FindReadingAtRelease(history, releases.since, time.Now())
	return releases
}

// splitFailingStatements returns the statements that were sent since the release, with their calls since then, and the others.
func (m migrationPreview) splitFailingStatements(failing []compare.LiveStatement) (live, earlier []compare.LiveStatement) {
	reading, names := m.releases.reading, ops.Map(m.steps, func(s apply.PreparedStep) string { return s.Step.Migration.Name })
	awaitsReading := reading.At.Before(m.releases.since) && time.Since(m.releases.since) < trend.MaxReadingDelay
	if awaitsReading && len(listAppsThatLackMigrations(m.releases.apps, names)) == 0 { // the migrations have waited for this release
		return nil, failing
	}

	for _, s := range failing {
		callsBefore := reading.CountCalls(s.ID)
		switch calls := s.CallsOfAllRoles - callsBefore; {
		case callsBefore == 0 || calls < 0 || s.Since.After(reading.At): // PostgreSQL began to count after the reading
			live = append(live, s)
		case calls == 0:
			earlier = append(earlier, s)
		default:
			s.Calls, s.Since, s.CallsPerMinute = calls, reading.At, float64(calls)/max(time.Since(reading.At).Minutes(), 1)
			live = append(live, s)
		}
	}
	return live, earlier
}

// groupLiveStatements says which statements of the application fail after the migrations. It says that none fails only if that
// does not depend on their values.
func (m migrationPreview) groupLiveStatements(report compare.Report) effectGroup {
	failing, earlier := m.splitFailingStatements(report.Statements.Failing)
	checked, total := report.Statements.Checked-len(earlier), report.Statements.Total-len(earlier)
	total += report.Statements.HiddenCount
	narrows := func(r compare.Restriction) bool { return !r.OnlyWidens }
	dependsOnRequests := slices.ContainsFunc(report.Restrictions, narrows) || len(m.listAmbiguousEmbeddings()) > 0
	if checked == 0 || len(failing) == 0 && (dependsOnRequests || m.WillFail() || m.hasFailedInUse(report)) {
		return effectGroup{}
	}

	result := "none fails"
	if count := len(failing); count > 0 {
		result = fmt.Sprintf("%d %s", count, ops.Plural(count, "fails", "fail"))
	}
	group := effectGroup{section: answer.Section{
		ID: "live_statements", Title: "Application", Severity: ops.OK,
		Summary: answer.Textf("%d of %s checked, %s.", checked, ops.FormatCount(total, "live statement"), result),
	}}
	for _, statements := range groupByError(failing) {
		group.effects = append(group.effects, describeStatementsOfError(statements))
		group.minorEffects = append(group.minorEffects, ops.Map(statements[1:], describeFailingStatement)...)
	}

	switch {
	case slices.ContainsFunc(failing, isRepeated):
		group.section.Severity = ops.Warning
		hasOtherAdvice := m.hasRenames() || m.liveCode != nil && !slices.ContainsFunc(m.steps, m.wasDeferred)
		if !m.releases.reading.At.After(m.releases.since) && !hasOtherAdvice {
			group.advice = "Check that the live release no longer sends it. These statistics include earlier releases."
		}
	case len(failing) > 0, report.Statements.Skipped > 0, len(report.UntriedCode) > 0, len(report.MissingObjects) > 0:
		group.section.Severity = ops.NoSeverity
	}
	return group
}

// isRepeated is false for a statement that ran only once, which came from an earlier migration or from a person.
func isRepeated(s compare.LiveStatement) bool { return max(s.Calls, s.CallsOfAllRoles) > 1 }

// listBrokenLiveStatements returns the failing statements of the live release, if they are a reason for a warning.
func (m migrationPreview) listBrokenLiveStatements() []compare.LiveStatement {
	if m.Rehearsal.Comparison == nil {
		return nil
	}

	failing, _ := m.splitFailingStatements(m.Rehearsal.Comparison.Statements.Failing)
	if !slices.ContainsFunc(failing, isRepeated) {
		return nil
	}
	return failing
}

// breaksLiveStatement reports whether the card already shows the harm of a change by a failing statement.
func (m migrationPreview) breaksLiveStatement(changed compare.Object) bool {
	hasCause := func(s compare.LiveStatement) bool { return s.Error.Cause == changed }
	return slices.ContainsFunc(m.listBrokenLiveStatements(), hasCause)
}

// groupByError puts the most frequent statement first, in each group and among the groups.
func groupByError(failing []compare.LiveStatement) (groups [][]compare.LiveStatement) {
	byCalls := func(a, b compare.LiveStatement) int { return cmp.Compare(b.Calls, a.Calls) }
	for _, s := range slices.SortedStableFunc(slices.Values(failing), byCalls) {
		i := slices.IndexFunc(groups, func(group []compare.LiveStatement) bool {
			return group[0].Error.Code == s.Error.Code && group[0].Error.Message == s.Error.Message
		})
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], s)
	}
	return groups
}

func (m migrationPreview) listAmbiguousEmbeddings() []lint.Finding {
	isEmbedding := func(f lint.Finding) bool { return f.Rule == lint.AmbiguousEmbeddingRule }
	return ops.Filter(m.FindingsOfLevel(lint.Note), isEmbedding)
}

// hasFailedInUse reports whether the rehearsal has shown harm to statements that PostgreSQL can still plan.
func (m migrationPreview) hasFailedInUse(report compare.Report) bool {
	return len(report.AccessFailures) > 0 || slices.ContainsFunc(m.FindingsOfLevel(lint.Warning), func(f lint.Finding) bool {
		return f.Rule == lint.BrokenCodeRule || f.Rule == "function-dropped" || f.ChangesAccess() && len(report.RowChanges) > 0
	})
}

// earlierStatementsSection counts the failing statements of earlier releases. A job that runs rarely may still send them.
func (m migrationPreview) earlierStatementsSection(earlier []compare.LiveStatement) *answer.Section {
	if len(earlier) == 0 {
		return nil
	}
	return &answer.Section{
		ID: "earlier_statements", Title: "Earlier releases",
		Summary: answer.Textf("%s would fail. dbbot has seen no call from the release that is live since %v.",
			ops.FormatCount(len(earlier), "old statement"), answer.MomentSpan(m.releases.since)),
	}
}

// restrictionFormats take the name of a column or a constraint.
var restrictionFormats = map[compare.RestrictionKind]string{
	compare.NewNotNull:    "Live code may still write NULL to %v.",
	compare.NewType:       "Values of live code may not fit the new type of %v.",
	compare.NewEnum:       "Live code may send values for %v that the enum lacks. Letter case matters.",
	compare.NewConstraint: "Rows of live code may violate %v.",
}

// groupUncheckedValues says what planning a statement cannot show. It warns if free text of live code must now match an enum.
func (m migrationPreview) groupUncheckedValues(report compare.Report) effectGroup {
	group := effectGroup{section: answer.Section{ID: "unchecked_values", Title: "Not checked"}}
	if count := report.Statements.Skipped; count > 0 {
		group.effects = []effect{{answer.Textf("%s that may use the changed tables.", ops.FormatCount(count, "live statement"))}}
	}

	for _, f := range m.listAmbiguousEmbeddings() {
		group.effects = slices.Insert(group.effects, 0, effect{answer.PlainText(f.Message + " " + f.Why)})
	}

	for _, r := range report.Restrictions {
		line := effect{answer.Textf(restrictionFormats[r.Kind], answer.LiteralName(r.String()))}
		switch {
		case r.OnlyWidens, r.Kind == compare.NewNotNull && m.breaksLiveStatement(r.Object):
			group.minorEffects = append(group.minorEffects, line)
		case r.Kind == compare.NewEnum && r.IsUsed:
			group.section.Severity, group.effects = ops.Warning, slices.Insert(group.effects, 0, line)
		default:
			group.effects = append(group.effects, line)
		}
	}
	return group
}

func describeFailingStatement(s compare.LiveStatement) effect {
	return effect{answer.Textf("%v (%v) fails: %s.", statementSpan(s), describeUsage(s), formatServerError(s.Error.Message, s.Error.Code))}
}

// describeStatementsOfError shows the first of the statements that fail with the same error, and counts the others.
func describeStatementsOfError(statements []compare.LiveStatement) effect {
	s := statements[0]
	if len(statements) == 1 {
		return describeFailingStatement(s)
	}

	return effect{answer.Textf("%v (%v) and %s fail: %s.", statementSpan(s), describeUsage(s),
		ops.FormatCount(len(statements)-1, "other"), formatServerError(s.Error.Message, s.Error.Code))}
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
