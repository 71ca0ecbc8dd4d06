package migrations

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/review/access"
	"github.com/dbbot/dbbot/ops/review/compare"
	"github.com/dbbot/dbbot/ops/review/lint"
	"github.com/dbbot/dbbot/ops/sql/script"
)

const (
	// maxFurtherEffectLines limits the details, because the request must stay small enough to be stored.
	maxFurtherEffectLines = 300
	// maxConditionRunes limits the condition of a policy.
	maxConditionRunes = 1000
)

// comparisonSections say what the rehearsal has shown to change for the application. They warn and never refuse.
func (m migrationPreview) comparisonSections() (sections []*answer.Section) {
	report := m.Rehearsal.Comparison
	if report == nil {
		return []*answer.Section{m.notTriedSection()}
	}

	var further []effect
	for _, group := range []effectGroup{
		groupAccessFailures(report.AccessFailures),
		m.groupLiveStatements(*report),
		m.groupUncheckedValues(*report),
		m.groupLostKeys(report.LostKeys),
	} {
		section, rest := group.toSection()
		sections, further = append(sections, section), append(further, rest...)
	}

	further = append(further, ops.Map(report.Statements.Retyped, describeRetypedStatement)...)
	_, earlier := m.splitFailingStatements(report.Statements.Failing)
	further = append(further, ops.Map(earlier, describeFailingStatement)...)
	return append(sections, m.earlierStatementsSection(earlier), m.notTriedSection(), furtherEffectsSection(further))
}

func furtherEffectsSection(effects []effect) *answer.Section {
	if len(effects) == 0 {
		return nil
	}
	return &answer.Section{
		ID: "further_effects", Title: "Further effects on the application", Summary: answer.PlainText("seen in the rehearsal"),
		Lines: answer.TruncateLines(maxFurtherEffectLines, slices.Concat(effects...), "%d further lines are not shown."),
	}
}

func groupAccessFailures(failures []compare.AccessFailure) effectGroup {
	group := effectGroup{section: answer.Section{ID: "queries_fail", Title: "Queries will fail", Severity: ops.Warning}}
	if slices.ContainsFunc(failures, compare.AccessFailure.IsOutage) {
		group.section.Severity = ops.Critical
	}

	for remaining := slices.Clone(failures); len(remaining) > 0; {
		first := remaining[0]
		hasSameError := func(f compare.AccessFailure) bool { return f.Error == first.Error }
		group.effects = append(group.effects, describeAccessFailures(ops.Filter(remaining, hasSameError)))
		remaining = slices.DeleteFunc(remaining, hasSameError)
	}
	return group
}

// maxTablesOfFailure limits the tables that are named for one error.
const maxTablesOfFailure = 8

// describeAccessFailures writes one line for failures with the same error. One policy can break every table whose
// policies read its table.
func describeAccessFailures(failures []compare.AccessFailure) effect {
	first := failures[0]
	if len(failures) == 1 {
		return effect{answer.Textf("%s cannot run %s on %v: %s.",
			formatRoles(first.Roles), formatCommands(first.Commands), tableSpan(first.Table), formatServerError(first.Error.Message, first.Error.Code))}
	}

	var roles, tables []string
	for _, f := range failures {
		roles, tables = append(roles, f.Roles...), append(tables, f.Table.String())
	}
	roles, tables = slices.Compact(slices.Sorted(slices.Values(roles))), slices.Compact(tables)

	where := answer.LiteralNames(tables[:min(len(tables), maxTablesOfFailure)])
	if len(tables) > maxTablesOfFailure {
		where = answer.Textf("%d tables, such as %v", len(tables), where)
	}
	return effect{answer.Textf("%s cannot use %v: %s.", formatRoles(roles), where, formatServerError(first.Error.Message, first.Error.Code))}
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

// describeEffect returns nil if there is no such warning. The details of each file have all of them.
func (m migrationPreview) describeEffect(isOfSection func(lint.Finding) bool, section answer.Section) *answer.Section {
	group := effectGroup{section: section}
	for _, f := range m.Findings {
		if !isOfSection(f) || f.Level == lint.Note || isAllowed(f) {
			continue
		}

		lines := append(effect{answer.PlainText(f.Message)}, describeOldAndNewSQL(f)...)
		if f.SaferSQL != "" {
			lines = append(lines, answer.Figure("Add", formatCondition(f.SaferSQL)))
		}
		if len(group.effects) > 0 { // an empty line begins a paragraph
			lines = slices.Insert(lines, 0, answer.Text{{}})
		}
		group.effects, group.advice = append(group.effects, lines), f.Why
		group.section.Severity = max(group.section.Severity, severityOfFinding(f))
	}

	result, _ := group.toSection()
	return result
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

func (m migrationPreview) groupLostKeys(keys []compare.LostKey) effectGroup {
	group := effectGroup{
		section: answer.Section{ID: "lost_unique_keys", Title: "Unique key is dropped", Severity: ops.Warning},
	}
	advice := "If live code uses it, drop it after the release."
	for _, key := range keys {
		isProven := m.breaksLiveStatement(key.Object())
		if isProven && key.StopsRefresh { // the failing statement names the view
			group.minorEffects = append(group.minorEffects, describeLostKey(key, isProven))
		} else {
			group.effects = append(group.effects, describeLostKey(key, isProven))
		}

		if isProven && len(keys) == 1 {
			advice = "Drop it after the release."
		}
	}

	if !m.hasRenames() {
		group.advice = advice
	}
	return group
}

// describeLostKey leaves out the upserts if the card shows one that fails.
func describeLostKey(key compare.LostKey, breaksLiveStatement bool) effect {
	harm := ""
	switch {
	case key.StopsRefresh:
		harm = " REFRESH … CONCURRENTLY of this view then fails."
	case breaksLiveStatement && key.AllowsDuplicates:
		harm = " Duplicates are then possible."
	case key.AllowsDuplicates:
		harm = " Upserts on this key then fail, and duplicates are possible."
	case !breaksLiveStatement:
		harm = " Upserts on this key then fail."
	}

	columns := ops.Printable(strings.Join(key.Parts, ", "), maxSQLRunes)
	return effect{answer.Textf("%v.%s", answer.LiteralSpan(key.Table.String()+" ("+columns+")"), harm)}
}

func tableSpan(table compare.TableKey) answer.Span { return answer.LiteralName(table.String()) }

func formatRoles(roles []string) string {
	if len(roles) == 0 || slices.Contains(roles, compare.EveryRole) {
		return "every role"
	}
	return answer.JoinNames(roles)
}

func formatCommands(commands []string) string { return joinWithLastWord(commands, "or") }

// joinWithLastWord needs at least one item: "a, b and c".
func joinWithLastWord(items []string, word string) string {
	last := len(items) - 1
	return answer.JoinNonEmpty(" "+word+" ", strings.Join(items[:last], ", "), items[last])
}
