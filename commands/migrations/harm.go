package migrations

import (
	"cmp"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/review/compare"
	"github.com/dbbot/dbbot/ops/review/lint"
	"github.com/dbbot/dbbot/ops/review/lint/schema"
)

// maxHarmedTables keeps the sentence about the harm short. The paragraphs above it name all tables.
const maxHarmedTables = 3

// harm is one kind of harm, as the end of a sentence: "deletes data in orders". It is zero if the plan does not do it.
type harm struct {
	severity ops.Severity
	clause   string
}

// summarizeHarm returns the paragraph that a card has beside its buttons, or nil. See answer.View.Harm.
func (m migrationPreview) summarizeHarm() *answer.Section {
	harms := []harm{m.findFailureHarm(), m.findLossHarm(), m.findLiveCodeHarm(), m.findLockHarm()}
	harms = ops.Filter(harms, func(h harm) bool { return h.severity >= ops.Warning })

	severity := ops.NoSeverity
	for _, h := range harms {
		severity = max(severity, h.severity)
	}

	var sentence answer.Text
	if len(harms) > 0 {
		clauses := ops.Map(harms, func(h harm) string { return h.clause })
		sentence = answer.Text{answer.StrongSpan("This " + joinWithLastWord(clauses, "and") + ".")}
	}

	if f, isFound := m.findWorstOtherFinding(); isFound && severityOfFinding(f) > severity {
		severity = severityOfFinding(f)
		sentence = answer.JoinTexts(" ", sentence, answer.PlainText(answer.JoinNonEmpty(" ", f.Message, f.Why)))
	}
	if sentence == nil {
		return nil
	}
	return answer.Paragraph(severity, sentence)
}

func (m migrationPreview) findFailureHarm() harm {
	switch {
	case m.WillFail():
		return harm{ops.Critical, "will fail"}
	case m.MayFail():
		return harm{ops.Critical, "may fail"}
	}
	return harm{}
}

func (m migrationPreview) findLossHarm() harm {
	losses := m.DataLossFindings()
	if len(losses) == 0 {
		return harm{}
	}

	verb := "may destroy data"
	if lint.WorstUnallowedLevel(losses) == lint.Severe {
		verb = "destroys data"
	}
	severity, _ := m.judgeDataLoss()
	return harm{severity, answer.JoinNonEmpty(" in ", verb, joinHarmedTables(listTablesOfFindings(losses)))}
}

// findLiveCodeHarm prefers what the rehearsal has proved.
func (m migrationPreview) findLiveCodeHarm() harm {
	severity := ops.Warning
	for _, f := range ops.Filter(m.Findings, breaksCodeByRename) {
		severity = max(severity, severityOfFinding(f))
	}

	report := m.Rehearsal.Comparison
	failing := m.listBrokenLiveStatements()
	switch {
	case report != nil && len(report.AccessFailures) > 0:
		tables := ops.Map(report.AccessFailures, func(f compare.AccessFailure) string { return f.Table.String() })
		severity = max(severity, groupAccessFailures(report.AccessFailures).section.Severity)
		return harm{severity, "breaks queries on " + joinHarmedTables(tables)}
	case len(failing) > 0:
		return harm{severity, "breaks " + ops.FormatCount(len(failing), "live statement")}
	case m.liveCode != nil, slices.ContainsFunc(m.Findings, breaksCodeByRename):
		return harm{severity, "may break live code"}
	}
	return harm{}
}

// findLockHarm names all tables that a transaction with a warning blocks, because they wait as long as its own.
func (m migrationPreview) findLockHarm() (found harm) {
	var tables []string
	for _, transaction := range m.listBlockingTransactions() {
		if len(transaction.warnings) == 0 {
			continue
		}

		for _, f := range transaction.warnings {
			found.severity = max(found.severity, severityOfFinding(f))
		}
		for _, table := range transaction.tables {
			tables = append(tables, schema.DisplayName(table.lock.Relation))
		}
		tables = append(tables, listTablesOfFindings(transaction.warnings)...)
	}

	found.clause = "blocks " + cmp.Or(joinHarmedTables(tables), "other sessions") + " while it runs"
	return found
}

// findWorstOtherFinding skips the findings that have a clause of their own.
func (m migrationPreview) findWorstOtherFinding() (_ lint.Finding, isFound bool) {
	findings := slices.Concat(m.FindingsOfLevel(lint.Severe), m.FindingsOfLevel(lint.Warning))
	for _, f := range mergeSimilarFindings(findings) {
		if !f.LosesData && !f.PredictsRefusal() && !warnsOfLock(f) && !breaksCodeByRename(f) {
			return f, true
		}
	}
	return lint.Finding{}, false
}

func breaksCodeByRename(f lint.Finding) bool {
	return isRename(f) && f.Level != lint.Note && !f.LosesData
}

func listTablesOfFindings(findings []lint.Finding) []string {
	findings = ops.Filter(findings, func(f lint.Finding) bool { return f.Table != "" })
	return ops.Map(findings, func(f lint.Finding) string { return schema.DisplayName(f.Table) })
}

func joinHarmedTables(names []string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > maxHarmedTables {
		return ops.FormatCount(len(names), "table")
	}
	return answer.JoinNames(names)
}
