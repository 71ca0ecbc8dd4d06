package migrations

import (
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/review/lint"
)

// isSevere ignores a failure that rows decide. Otherwise a new row could invalidate an approval.
func (m migrationPreview) isSevere() bool {
	hasFailed := m.Rehearsal.Failure != nil && !m.Rehearsal.Failure.DependsOnRows
	return m.countFindings(lint.Severe) > 0 || hasFailed || m.comparisonSeverity() == ops.Critical
}

func (m migrationPreview) severity() ops.Severity {
	worst := ops.OK
	if m.Unchecked.FactsErr != nil || len(m.Status.BranchConflicts()) > 0 || m.Rehearsal.IsSlowOnRows { // not everything was checked
		worst = ops.Warning
	}
	for i := range m.steps {
		worst = max(worst, m.stepSeverity(i))
	}
	if section := m.otherDatabasesSection(); section != nil {
		worst = max(worst, section.Severity)
	}
	if section := m.changedFilesSection(); section != nil {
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
