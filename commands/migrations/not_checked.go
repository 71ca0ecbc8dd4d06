package migrations

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
)

const (
	noLiveStatementText = "No live statement was checked."
	hiddenStatementText = "The statements of other roles were not checked, because the role of url lacks pg_monitor."
)

// listMissingEvidence returns the evidence that the plan lacks. A failed rehearsal is evidence.
func (m migrationPreview) listMissingEvidence() (missing answer.MissingEvidence) {
	if !m.HasPassedRehearsal() && m.Rehearsal.Failure == nil {
		missing.Rehearsal = m.Gaps.FindMain().String()
	}

	switch report := m.Rehearsal.Comparison; {
	case report == nil:
		missing.LiveStatements = "That needs a complete rehearsal."
	case m.describeLiveStatementGap() != "":
		missing.LiveStatements = describeUncheckedStatements(report.Statements)
	}
	return missing
}

// describeLiveStatementGap returns a sentence for the first screen, or "" if dbbot has checked the live statements.
func (m migrationPreview) describeLiveStatementGap() string {
	switch report := m.Rehearsal.Comparison; {
	case report == nil, report.Statements.Checked == 0:
		return noLiveStatementText
	case report.Statements.HiddenCount > 0:
		return hiddenStatementText
	}
	return ""
}

// notTriedSection says what dbbot has not tried, and why. It is nil if there is nothing.
func (m migrationPreview) notTriedSection() *answer.Section {
	reason := m.Gaps.FindMain().String()
	if reason == "" {
		return nil
	}

	summary := answer.PlainText(answer.JoinNonEmpty(" ", reason, m.describeLiveStatementGap()))
	return &answer.Section{ID: "not_tried", Title: "Not tried", Severity: ops.Unknown, Summary: summary}
}

// describeGapsOfRehearsal returns the sentences about what a successful rehearsal has not shown. It omits what
// notTriedSection says.
func (m migrationPreview) describeGapsOfRehearsal() (gaps string) {
	if !m.HasPassedRehearsal() || m.WillFail() {
		return ""
	}

	gaps = m.Gaps.FindKind(gap.OtherLocale).String()
	if effects := m.Rehearsal.Effects; effects != nil && effects.LacksOverwrites {
		gaps = answer.JoinNonEmpty(" ", gaps, "The tables have too many values to compare each one.")
	}
	if m.Gaps.FindMain() == nil {
		gaps = answer.JoinNonEmpty(" ", gaps, m.describeLiveStatementGap())
	}
	return gaps
}

// summarizeGapsForPublic says what was not checked. It omits the reasons, which can name objects and servers.
func (m migrationPreview) summarizeGapsForPublic() string {
	switch missing := m.listMissingEvidence(); {
	case missing.Rehearsal != "":
		return "The files were not tried, and no live statement was checked."
	case missing.LiveStatements != "" && m.HasPassedRehearsal():
		return "Live statements were not checked."
	}
	return ""
}
