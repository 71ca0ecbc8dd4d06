package migrations

import (
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate/lint"
)

func isAllowed(f lint.Finding) bool { return f.AllowReason != "" }

// hasDuration reports whether the harm of a finding depends on how long its statement takes.
func hasDuration(f lint.Finding) bool {
	return f.IsAboutLock && f.Statement >= 0 && !f.PredictsRefusal()
}

// describeDuration says how long the statement of a finding takes: as measured in a rehearsal with rows, otherwise as estimated.
func (m migrationPreview) describeDuration(f lint.Finding) string {
	if !hasDuration(f) {
		return ""
	}
	if estimate := m.estimateIfUnmeasured(f.Step, f.Statement); estimate.Duration > 0 {
		return " That takes " + lint.FormatApproximateDuration(estimate.Duration) + "."
	}
	return m.describeMeasuredDuration(f)
}

func (m migrationPreview) describeMeasuredDuration(f lint.Finding) string {
	if !hasDuration(f) || !m.rehearsal.HasRows {
		return ""
	}
	if s, isTraced := m.rehearsal.StatementAt(f.Step, f.Statement); isTraced {
		return " It took " + ops.FormatMilliseconds(s.Took) + " on a copy of the rows."
	}
	return ""
}

// estimateIfUnmeasured returns zero for a statement that a rehearsal has run on rows.
func (m migrationPreview) estimateIfUnmeasured(step, statement int) lint.Estimate {
	if _, isTraced := m.rehearsal.StatementAt(step, statement); isTraced && m.rehearsal.HasRows {
		return lint.Estimate{}
	}
	return m.workByStep[step][statement].Estimate
}

// estimateParagraph says how long the statements with warnings take together. It is nil if that is unknown or measured.
func (m migrationPreview) estimateParagraph() *answer.Section {
	var total time.Duration
	isCounted := map[[2]int]bool{}
	for _, f := range m.findings {
		if statement := [2]int{f.Step, f.Statement}; hasDuration(f) && f.Level != lint.Note && !isAllowed(f) && !isCounted[statement] {
			isCounted[statement] = true
			total += m.estimateIfUnmeasured(f.Step, f.Statement).Duration
		}
	}
	if total == 0 {
		return nil
	}

	paragraph := answer.Paragraph(ops.NoSeverity, answer.PlainText("dbbot estimates that the locks last "+lint.FormatApproximateDuration(total)+"."))
	paragraph.ID = requests.EstimateSectionID
	return paragraph
}
