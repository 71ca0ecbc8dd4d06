package migrations

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

const (
	// maxEffectLines limits the details, because the request must stay small enough to be stored.
	maxEffectLines = 300
	// maxConditionRunes limits the condition of a policy.
	maxConditionRunes = 1000
)

// comparisonSections have all that the rehearsal has shown to change for the application. Some may be nil.
func (m migrationPreview) comparisonSections() []*answer.Section {
	report := m.Rehearsal.Comparison
	if report == nil {
		return []*answer.Section{m.notTriedSection()}
	}

	failures := m.Harms.OfDetector(harm.Probes)
	queries := answer.Section{ID: "queries_fail", Title: "Queries will fail", Severity: failures.WorstLevel()}
	keys := answer.Section{ID: "lost_unique_keys", Title: "Unique key is dropped", Severity: ops.Warning}
	further := answer.Section{ID: "further_effects", Title: "Further effects on the application"}
	restrictions := answer.NonEmptyLines(ops.Map(report.Restrictions, compare.Restriction.DescribeRisk)...)
	furtherLines := ops.Map(report.Statements.Retyped, describeRetypedStatement)
	for _, s := range m.EarlierFailures {
		furtherLines = append(furtherLines, describeEarlierStatements([]compare.LiveStatement{s}))
	}

	return []*answer.Section{
		fillSection(queries, ops.Map(failures, describeAccessFailures)),
		m.liveStatementsSection(*report),
		m.uncheckedValuesSection(m.Harms.OfDetector(harm.Restrictions).WorstLevel(), restrictions),
		fillSection(keys, listMessages(m.Harms.OfDetector(harm.Catalogue).ListWarnings())),
		m.earlierStatementsSummary(),
		m.notTriedSection(),
		fillSection(further, furtherLines),
	}
}

// fillSection makes the first line the summary. It returns nil if there are no lines.
func fillSection(section answer.Section, lines []answer.Text) *answer.Section {
	if len(lines) == 0 {
		return nil
	}
	section.Summary = lines[0]
	section.Lines = answer.TruncateLines(maxEffectLines, lines[1:], "%d further lines are not shown.")
	return &section
}

func listMessages(harms harm.List) []answer.Text {
	messages := ops.Map(joinSimilarHarms(harms), func(h harm.Harm) string { return h.Finding.Message })
	return answer.NonEmptyLines(messages...)
}

// maxTablesOfFailure limits the tables that are named for one error.
const maxTablesOfFailure = 8

// describeAccessFailures writes one line for a harm that the probes have found.
func describeAccessFailures(h harm.Harm) answer.Text {
	var roles, tables []string
	for _, f := range h.AccessFailures {
		roles, tables = append(roles, f.Roles...), append(tables, f.Table.String())
	}
	who := compare.FormatRoles(ops.SortedUnique(roles))
	where := answer.TruncatedLiteralNames(slices.Compact(tables), maxTablesOfFailure)

	first, verb := h.AccessFailures[0], "use"
	if len(h.AccessFailures) == 1 {
		verb = "run " + policy.JoinWithOr(first.Commands) + " on"
	}
	reason := formatServerError(first.Error.Message, first.Error.Code)
	return answer.Textf("%s cannot %s %v: %s.", who, verb, where, reason)
}

// effectSection has the warnings with one effect, which need more than a sentence. It is nil if there are none.
func (m migrationPreview) effectSection(effect access.Effect, section answer.Section) *answer.Section {
	harms := ops.Filter(m.Harms.ListWarnings(), func(h harm.Harm) bool { return h.Finding.Effect == effect })
	section.Severity = harm.List(harms).WorstLevel()
	return fillSection(section, slices.Concat(ops.Map(harms, m.describeHarm)...))
}

// describeEffectSQL shows the old and the new rule of a finding with a section of its own, and its repair.
func describeEffectSQL(f lint.Finding) []answer.Text {
	if f.Effect != "" && f.SaferSQL != "" {
		return append(describeOldAndNewSQL(f), answer.Figure("Add", formatCondition(f.SaferSQL)))
	}
	return describeOldAndNewSQL(f)
}

func describeOldAndNewSQL(f lint.Finding) (lines []answer.Text) {
	if f.Before != "" {
		lines = append(lines, answer.Figure("Before", formatCondition(f.Before)))
	}
	if f.After != "" {
		lines = append(lines, answer.Figure("After", formatCondition(f.After)))
	}
	return lines
}

func formatCondition(sql string) answer.Text {
	sql = strings.Join(strings.Fields(script.Redact(sql)), " ")
	return answer.Text{answer.LiteralSpan(ops.Printable(sql, maxConditionRunes))}
}
