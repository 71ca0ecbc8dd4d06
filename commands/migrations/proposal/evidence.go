package proposal

import (
	"fmt"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
)

// describeTrial says what a harmless verdict rests on, and what a successful rehearsal has not shown.
func describeTrial(in Input, isHarmless bool) (notes []Note) {
	r := in.Review
	if !r.HasPassedRehearsal() || r.WillFail() {
		return nil
	}

	trial := ""
	if isHarmless {
		trial = describeHarmlessTrial(r, in.MayOverwrite)
	}
	if trial != "" && in.AwaitsMeasurement {
		notes = NewNotes(HowItRunsTopic, ops.OK, answer.PlainText(trial))
		notes[0].Subject = untriedRowsSubject
		trial = ""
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
	if goodNews != "" {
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
