package migrations

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/review/access"
	"github.com/dbbot/dbbot/ops/review/compare"
	"github.com/dbbot/dbbot/ops/review/harm"
	"github.com/dbbot/dbbot/ops/review/lint"
	"github.com/dbbot/dbbot/ops/sql/script"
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
		furtherLines = append(furtherLines, describeFailingStatements(s))
	}

	return []*answer.Section{
		fillSection(queries, ops.Map(failures, describeAccessFailures)),
		m.liveStatementsSection(*report),
		m.uncheckedValuesSection(m.Harms.OfDetector(harm.Restrictions).WorstLevel(), restrictions),
		fillSection(keys, listMessages(m.Harms.OfDetector(harm.Catalogue).ListWarnings())),
		m.earlierStatementsSection(),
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
	return ops.Map(joinSimilarHarms(harms), func(h harm.Harm) answer.Text { return answer.PlainText(h.Finding.Message) })
}

// maxTablesOfFailure limits the tables that are named for one error.
const maxTablesOfFailure = 8

// describeAccessFailures writes one line for a harm that the probes have found.
func describeAccessFailures(h harm.Harm) answer.Text {
	first := h.AccessFailures[0]
	reason := formatServerError(first.Error.Message, first.Error.Code)
	if len(h.AccessFailures) == 1 {
		roles, commands := compare.FormatRoles(first.Roles), formatCommands(first.Commands)
		return answer.Textf("%s cannot run %s on %v: %s.", roles, commands, answer.LiteralName(first.Table.String()), reason)
	}

	var roles, tables []string
	for _, f := range h.AccessFailures {
		roles, tables = append(roles, f.Roles...), append(tables, f.Table.String())
	}
	roles, tables = slices.Compact(slices.Sorted(slices.Values(roles))), slices.Compact(tables)

	where := answer.LiteralNames(tables[:min(len(tables), maxTablesOfFailure)])
	if len(tables) > maxTablesOfFailure {
		where = answer.Textf("%d tables, such as %v", len(tables), where)
	}
	return answer.Textf("%s cannot use %v: %s.", compare.FormatRoles(roles), where, reason)
}

func withEffect(effect access.Effect) func(lint.Finding) bool {
	return func(f lint.Finding) bool { return f.Effect == effect }
}

func isShortSequence(f lint.Finding) bool { return f.Rule == "sequence-ends-early" }

func hasEffectSection(f lint.Finding) bool { return f.Effect != "" || isShortSequence(f) }

// effectSections have the warnings of the linter that show more than a sentence.
func (m migrationPreview) effectSections() []*answer.Section {
	return []*answer.Section{
		m.describeEffect(withEffect(access.LostPrivileges), answer.Section{ID: "lost_privileges", Title: "Lost privileges"}),
		m.describeEffect(withEffect(access.ChangedPolicy), answer.Section{ID: "changed_policies", Title: "Changed policy"}),
		m.describeEffect(withEffect(access.ChangedView), answer.Section{ID: "changed_views", Title: "Changed view"}),
		m.describeEffect(isShortSequence, answer.Section{ID: "short_sequences", Title: "Sequence ends early"}),
	}
}

// describeEffect fills a section with its warnings. It returns nil if there are none.
func (m migrationPreview) describeEffect(isOfSection func(lint.Finding) bool, section answer.Section) *answer.Section {
	harms := ops.Filter(m.Harms.ListWarnings(), func(h harm.Harm) bool { return isOfSection(h.Finding) })
	section.Severity = harm.List(harms).WorstLevel()
	return fillSection(section, slices.Concat(ops.Map(harms, m.describeHarm)...))
}

// describeEffectSQL shows the old and the new rule of a finding with a section of its own, and its repair.
func describeEffectSQL(f lint.Finding) []answer.Text {
	if hasEffectSection(f) && f.SaferSQL != "" {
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

// formatCommands joins at least one command: "SELECT, UPDATE or DELETE".
func formatCommands(commands []string) string {
	last := len(commands) - 1
	return answer.JoinNonEmpty(" or ", strings.Join(commands[:last], ", "), commands[last])
}
