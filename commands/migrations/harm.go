package migrations

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
)

// moreInDetails ends a list that is too long for the card.
const moreInDetails = "and %d more, in the details"

// harmParagraphs states each harm of the review once, the worst first. Those of one kind and level share a paragraph,
// except the first failures and changes of access. asker decides which buttons end the sessions that block the run.
func (m migrationPreview) harmParagraphs(asker command.Asker) (paragraphs []*answer.Section) {
	harms := joinSimilarHarms(m.joinTransactionLocks(ops.Filter(m.Harms.ListWarnings(), func(h harm.Harm) bool {
		return h.Kind != harm.LosesData && h.Finding.Rule != lint.LockHeldRule // see blockedTablesParagraph
	})))
	slices.SortStableFunc(harms, func(a, b harm.Harm) int {
		return cmp.Or(cmp.Compare(b.Level, a.Level), cmp.Compare(a.Kind, b.Kind))
	})

	isExplained := map[string]bool{}
	for i, h := range harms {
		isFailure := h.Kind == harm.Fails || h.Detector == harm.Statements
		standsAlone := i < maxShownRisks && (isFailure || h.Kind == harm.ChangesAccess)
		if i == 0 || standsAlone || h.Kind != harms[i-1].Kind || h.Level != harms[i-1].Level {
			paragraphs = append(paragraphs, answer.Paragraph(h.Level))
		}

		if h.Kind == harm.Blocks && isExplained[h.Finding.Why] {
			h.Finding.Why = ""
		}
		isExplained[h.Finding.Why] = true

		paragraph := paragraphs[len(paragraphs)-1]
		paragraph.Lines = append(paragraph.Lines, m.describeHarm(h)...)
		paragraph.Forecast = cmp.Or(paragraph.Forecast, m.forecastHarm(h))
		if h.Kind == harm.Fails {
			paragraph.Subject += formatFailureSubject(h.Finding.Step, h.Finding.Statement)
		}
		if h.Detector == harm.Statements || h.Detector == harm.Probes {
			paragraph.ID = requests.FailingStatementsSectionID
		}
		if h.Finding.Holder != nil {
			paragraph.Buttons = m.endLockHolderButtons(asker)
		}
	}
	for _, p := range paragraphs {
		p.Summary, p.Lines = p.Lines[0], answer.TruncateLines(maxShownLosses, p.Lines, moreInDetails)[1:]
	}

	if m.Harms.NeedsBackup() {
		paragraphs = slices.Insert(paragraphs, 0, m.dataLossParagraph())
	}
	answer.SortWorstFirst(paragraphs, func(s *answer.Section) ops.Severity { return s.Severity })
	return paragraphs
}

// formatFailureSubject identifies a failing statement, so that a later rehearsal can replace its paragraph.
func formatFailureSubject(step, statement int) string {
	return fmt.Sprintf("fails %d/%d;", step, statement)
}

// joinSimilarHarms writes one sentence for all harms that differ only in their objects or their positions.
func joinSimilarHarms(harms harm.List) (joined harm.List) {
	positions := map[string]int{}
	for _, h := range harms {
		plural := h.Finding.Plural
		key := h.Level.String() + cmp.Or(plural.Opening, h.Finding.Message)
		position, hasSimilar := positions[key]
		if !hasSimilar || h.Finding.Message == "" {
			positions[key], joined = len(joined), append(joined, h)
			continue
		}

		first := &joined[position].Finding
		isNew := func(name string) bool { return !slices.Contains(first.Plural.Names, name) }
		newNames := ops.Filter(plural.Names, isNew)
		if names := slices.Concat(first.Plural.Names, newNames); len(newNames) > 0 {
			first.Plural.Names = names
			first.Message, first.Why = plural.Opening+" "+ops.JoinNames(names, len(names))+".", plural.Why
		}
	}
	return joined
}

// describeHarm returns the lines of a card for the best evidence of a harm.
func (m migrationPreview) describeHarm(h harm.Harm) []answer.Text {
	f := h.Finding
	switch {
	case h.Detector == harm.Statements:
		return []answer.Text{describeFailingStatements(h.Statements...)}
	case h.Detector == harm.Probes:
		return []answer.Text{answer.Figure("Queries will fail:", describeAccessFailures(h))}
	case h.Detector == harm.Rehearsal && h.Kind == harm.Fails:
		paragraph := requests.AsParagraph(*m.rehearsalFailureSection())
		return append([]answer.Text{paragraph.Summary}, paragraph.Lines...)
	case f.Holder != nil:
		return answer.NonEmptyLines(answer.EndSentenceWithSpace(f.Message) + "The run will wait for it.")
	}

	sentences := answer.JoinNonEmpty(" ", f.Message, f.Why) + m.describeMeasuredDuration(f) + describeAllowance(f)
	return append(answer.NonEmptyLines(sentences), describeEffectSQL(f)...)
}

// describeAllowance returns a sentence to append if the file allows a finding.
func describeAllowance(f lint.Finding) string {
	if !isAllowed(f) {
		return ""
	}
	return " The file allows this: " + answer.InCurlyQuotes(ops.Printable(f.AllowReason, maxSQLRunes))
}

// describeCertaintyOfLoss returns the sentence that begins the losses, or "" if there are none.
func (m migrationPreview) describeCertaintyOfLoss() string {
	sentences := map[ops.Severity]string{ops.Critical: "Data will be lost.", ops.Warning: "Data may be lost."}
	return sentences[m.Harms.OfKind(harm.LosesData).WorstLevel()]
}

// dataLossParagraph lists all losses. It has the colour of the plan, so that a card never shows them without one.
func (m migrationPreview) dataLossParagraph() *answer.Section {
	losses := m.Harms.OfKind(harm.LosesData)
	sameLosses := ops.GroupBy(losses, func(h harm.Harm) string { return h.Finding.Message + h.Finding.AllowReason })
	lines := ops.Map(sameLosses, func(same []harm.Harm) answer.Text {
		f := same[0].Finding
		if _, hasSize := m.Facts.Tables[f.Table]; hasSize && f.Rule == "change-without-where" {
			f.Message = strings.TrimSuffix(f.Message, ".") + " (" + m.Facts.TableWithPartitions(f.Table).Size() + ")."
		}
		if len(same) > 1 {
			f.Message += " This holds for each of " + answer.FormatGroupedCount(int64(len(same)), "statement") + "."
		}
		return answer.PlainText(f.Message + describeAllowance(f))
	})

	lines[0] = answer.Figure(m.describeCertaintyOfLoss(), lines[0])
	paragraph := answer.Paragraph(m.severity(), answer.TruncateLines(maxShownLosses, lines, moreInDetails)...)
	paragraph.Forecast = m.forecastHarm(harm.Harm{Kind: harm.LosesData, Level: losses.WorstLevel()})
	return paragraph
}
