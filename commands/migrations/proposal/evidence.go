package proposal

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
)

// describeTrial says what a harmless verdict rests on, and what a successful rehearsal has not shown.
func describeTrial(in Input, isHarmless bool) (notes []Note) {
	r := in.Review
	if !r.HasPassedRehearsal() || r.WillFail() {
		return nil
	}

	trial := ""
	if isHarmless && in.AwaitsMeasurement {
		notes = NewNotes(HowItRunsTopic, ops.OK, answer.PlainText(describeHarmlessTrial(r, in.MayOverwrite)))
		notes[0].Subject = untriedRowsSubject
	} else if isHarmless {
		trial = describeHarmlessTrial(r, in.MayOverwrite)
	}

	goodNews := answer.JoinNonEmpty(" ", trial, describeWorkingStatements(r))
	sentences := []string{goodNews, r.Gaps.FindKind(gap.OtherLocale).String()}
	if effects := r.Rehearsal.Effects; effects != nil && effects.LacksOverwrites {
		sentences = append(sentences, "The tables have too many values to compare each one.")
	}
	if r.Gaps.FindMain() == nil { // otherwise that gap says it
		sentences = append(sentences, describeLiveStatementGap(r))
	}

	level := ops.NoSeverity
	if goodNews != "" && len(notes) == 0 {
		level = ops.OK
	}
	text := answer.NonEmptyLines(answer.JoinNonEmpty(" ", sentences...))
	return append(notes, NewNotes(HowItRunsTopic, level, text...)...)
}

func describeHarmlessTrial(r review.Result, mayOverwrite bool) string {
	trial := "Tried on a copy of the schema: "
	if r.Rehearsal.Copy.HasRows() {
		trial = "Tried on a copy of the rows: "
	}
	if r.MayOverwriteValues() || mayOverwrite {
		return trial + "no long locks."
	}
	return trial + "no data loss, no long locks."
}

// describeExecution explains how the files run, and where the facts come from.
func describeExecution(r review.Result, tool planner.Tool, server apply.Server) []Note {
	lines := []answer.Text{
		answer.Textf("%s, PostgreSQL %d", tool, server.Version/10000),
		answer.PlainText("Each statement waits at most 2 s for a lock, then retries later."),
	}
	return NewDetails(HowItRunsTopic, ops.NoSeverity, append(lines, describeRehearsal(r)...)...)
}

func DescribeCopy(r review.Result) string {
	content := "made from the schema, without rows"
	if f := r.Rehearsal.Failure; r.Rehearsal.HasPassedOnLiveRows() || (f != nil && f.IsOnLiveRows) {
		content = "with the rows of the tables that the files use"
	} else if r.Rehearsal.Copy.HasRows() {
		content = "a copy with its rows"
	}
	return "a scratch database on " + r.Rehearsal.Copy.Server + ", " + content
}

// describeRehearsal says where the rehearsal ran, how long it took, what the scratch database lacked, and why results
// are missing.
func describeRehearsal(r review.Result) []answer.Text {
	trace := r.Rehearsal
	if trace.Gaps.Has(gap.Refused) || trace.Copy.Server == "" {
		reason := r.Gaps.Find(gap.Skipped, gap.Refused, gap.Stopped).String()
		const estimate = "Not rehearsed. Blocking is estimated by the linter's rules."
		return answer.NonEmptyLines(answer.JoinNonEmpty(" ", estimate, reason))
	}

	summary := fmt.Sprintf("Rehearsed in %s (PostgreSQL %d)", DescribeCopy(r), trace.Copy.Version/10000)
	if trace.Took > 0 {
		summary += fmt.Sprintf(", in %.1f s", trace.Took.Seconds())
	}

	notes := []string{summary + "."}
	if stop := r.Gaps.Find(gap.Stopped); stop != nil {
		notes = append(notes, "The rehearsal stopped. The rest is estimated by the linter's rules. "+stop.String())
	}

	for _, kind := range []gap.Kind{gap.UntriedUpdates, gap.StandIns, gap.MissingObjects} {
		notes = append(notes, r.Gaps.FindKind(kind).String())
	}

	if c := trace.Comparison; c != nil {
		notes = append(notes, describeUncheckedStatements(c.Statements))
		if len(c.UntriedRoles) > 0 {
			notes = append(notes, "dbbot could not try queries as "+compare.FormatRoles(c.UntriedRoles)+".")
		}
	}

	return answer.NonEmptyLines(notes...)
}

const (
	noLiveStatementText = "No live statement was checked."
	hiddenStatementText = "The statements of other roles were not checked, because the role of url lacks pg_monitor."
)

// RowsTopic is for what may depend on rows that dbbot has not tried.
var RowsTopic = ops.Topic{ID: "not_tried_on_rows", Title: "Rows"}

// listGaps says what dbbot has not checked. A gap that could hide a harm has a level, so the verdict is not OK.
func listGaps(r review.Result) (gaps []Note) {
	if err := r.Gaps.FindError(gap.Facts); err != nil {
		reason := answer.PlainText("The tables could not be read: " + answer.ErrorText(err))
		gaps = NewNotes(HowItRunsTopic, ops.Warning, reason)
	}
	if main := r.Gaps.FindMain(); main != nil {
		gaps = append(gaps, Note{
			Topic:    ops.Topic{ID: "not_tried", Title: "Not tried"},
			Level:    ops.Unknown,
			Sentence: answer.PlainText(answer.JoinNonEmpty(" ", main.String(), describeLiveStatementGap(r))),
			Label:    "Not tried",
		})
	}

	uncompared := answer.NonEmptyLines(r.Gaps.FindKind(gap.UncomparedDefinitions).String())
	gaps = slices.Concat(gaps, listUncheckedValues(r), describeUntriedRows(r))
	return append(gaps, NewNotes(HowItRunsTopic, ops.NoSeverity, uncompared...)...)
}

// listUncheckedValues says what planning a statement cannot show.
func listUncheckedValues(r review.Result) (gaps []Note) {
	add := func(sentence answer.Text, details ...answer.Text) {
		gaps = append(gaps, Note{Topic: uncheckedTopic, Label: "Not checked", Sentence: sentence, Details: details})
	}
	for _, f := range listAmbiguousEmbeddings(r) {
		add(answer.PlainText(f.Message + " " + f.Why))
	}

	report := r.Rehearsal.Comparison
	if report == nil {
		return gaps
	}
	if skipped := report.Statements.Skipped; skipped > 0 {
		named := ops.Map(report.Statements.KnownSkipped, func(s compare.LiveStatement) answer.Text {
			return answer.Text{statementSpan(s)}
		})
		add(answer.Textf("%s that may use the changed tables.", ops.FormatCount(skipped, "live statement")), named...)
	}

	const maxRisksOnCard = 3
	unproven := ops.Filter(r.Harms, func(h harm.Harm) bool { return h.Detector == harm.Restrictions && !h.IsWarning() })
	var stated []compare.Object
	for _, h := range unproven[:min(len(unproven), maxRisksOnCard)] {
		add(answer.PlainText(h.Finding.Message))
		stated = append(stated, h.Object)
	}
	if more := len(unproven) - maxRisksOnCard; more > 0 {
		add(answer.Textf("The plan has %s like these.", ops.FormatCount(more, "more rule")))
	}

	isUnstated := func(c compare.Restriction) bool { return !slices.Contains(stated, c.Object) }
	others := ops.Filter(report.Restrictions, isUnstated)
	lines := answer.NonEmptyLines(ops.Map(others, compare.Restriction.DescribeRisk)...)
	return append(gaps, NewDetails(uncheckedTopic, ops.NoSeverity, lines...)...)
}

// describeUntriedRows returns nothing if the files have run on rows, or if rows cannot make them fail.
func describeUntriedRows(r review.Result) []Note {
	noRows := r.Gaps.Find(gap.Rows)
	note := Note{Topic: RowsTopic, Subject: untriedRowsSubject, Advice: answer.NonEmptyLines(noRows.String())}
	switch unchecked := describeUncheckedStatement(r); {
	case r.WillFail():
		return nil
	case unchecked != "":
		note.Level = ops.Unknown
		note.Sentence = answer.Textf("%s was not tried on rows, which can make it fail.", answer.Capitalize(unchecked))
	case r.Gaps.HasKind(gap.LongLocks), r.Rehearsal.Copy.HasRows(), noRows == nil && !r.MayDependOnRows():
		return nil // the first is a harm
	default:
		note.Sentence = answer.PlainText("It was not tried on rows, which can still make it fail.")
	}
	return []Note{note}
}

// listMissingEvidence returns the evidence that the plan lacks. A failed rehearsal is evidence.
func listMissingEvidence(r review.Result) (missing answer.MissingEvidence) {
	if !r.HasPassedRehearsal() && r.Rehearsal.Failure == nil {
		missing.Rehearsal = r.Gaps.FindMain().String()
	}

	switch report := r.Rehearsal.Comparison; {
	case report == nil:
		missing.LiveStatements = "That needs a complete rehearsal."
	case describeLiveStatementGap(r) != "":
		missing.LiveStatements = describeUncheckedStatements(report.Statements)
	}
	return missing
}

// describeLiveStatementGap returns a sentence for the first screen, or "" if dbbot has checked the live statements.
func describeLiveStatementGap(r review.Result) string {
	switch report := r.Rehearsal.Comparison; {
	case report == nil, report.Statements.Checked == 0:
		return noLiveStatementText
	case report.Statements.HiddenCount > 0:
		return hiddenStatementText
	}
	return ""
}

// describeUncheckedStatement names the first cast or write that was neither counted nor tried on rows, or returns "".
func describeUncheckedStatement(r review.Result) string {
	for step := range r.TracedSteps {
		if statement, found := r.FindUncheckedStatement(step); found {
			return "the " + statement.Tag + " in " + describePosition(r, step, statement)
		}
	}
	return ""
}
