package migrations

import (
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate/review/lint"
)

func (m migrationPreview) isSevere() bool {
	return m.countFindings(lint.Severe) > 0 || m.Rehearsal.Failure != nil || m.comparisonSeverity() == ops.Critical
}

func (m migrationPreview) severity() ops.Severity {
	worst := ops.OK
	if m.Unchecked.FactsErr != nil || len(m.Status.BranchConflicts()) > 0 { // the linter could not check everything
		worst = ops.Warning
	}
	for i := range m.steps {
		worst = max(worst, m.stepSeverity(i))
	}
	if section := m.otherDatabasesSection(); section != nil {
		worst = max(worst, section.Severity)
	}
	return max(worst, m.comparisonSeverity())
}

// comparisonSeverity is the worst severity of comparisonSections.
func (m migrationPreview) comparisonSeverity() (worst ops.Severity) {
	for _, section := range m.comparisonSections() {
		if section != nil {
			worst = max(worst, section.Severity)
		}
	}
	return worst
}
