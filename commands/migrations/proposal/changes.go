package proposal

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

// maxListedKinds leaves room in a paragraph of a message, which has nine lines.
const maxListedKinds = 7

func describeChanges(r review.Result, target ops.Target) Changes {
	return Changes{
		Rows:        describeChangedRows(r),
		Definitions: nameChangedDefinitions(r),
		Excerpt:     newDifference(target, excerptDifference(r)),
		Difference:  newDifference(target, formatWholeDifference(r)),
		List:        ListChanges(r.TracedSteps, r),
		Notes: slices.Concat(
			NewNotes(ChangesTopic, ops.NoSeverity, describeUnusualSteps(r)...),
			NewNotes(ChangesTopic, ops.NoSeverity, describeOpenQuestions(r)...),
			describeSchemaChanges(r.Rehearsal.Schema.Changes),
		),
	}
}

// ListChanges names what the statements of some steps of a review change, by kind.
func ListChanges(steps []lint.ParsedStep, r review.Result) []string {
	return SummarizeSteps(steps).OmitKeptColumns(r.Rehearsal.Schema.KeptColumns).ListChanges(maxListedKinds)
}

// describeChangedRows returns a line for each table whose rows change, and says what dbbot could not count or compare.
func describeChangedRows(r review.Result) (lines []answer.Text) {
	written := SummarizeSteps(r.TracedSteps).ListWrittenTables()
	if effects := r.Rehearsal.Effects; effects != nil {
		return describeRowCounts(effects.Counts, written)
	}
	if r.MayFail() || slices.ContainsFunc(r.TracedSteps, isGenerated) {
		return nil
	}

	for _, h := range r.Harms.WithRepeats() {
		if h.Subject.Measure == harm.UpdatedRows && h.Amount.Rows > 0 {
			lines = append(lines, answer.PlainText(h.Finding.Message))
			written = ops.Subtract(written, []string{answer.WithoutPublicSchema(h.Finding.Table)})
		}
	}
	if len(written) > 0 {
		lines = append(lines, answer.Textf("Changed rows of %s: not counted.", answer.JoinNames(written)))
	}
	return lines
}

// describeUnusualSteps says what the SQL does not show: where the run begins, and what the files allow themselves.
func describeUnusualSteps(r review.Result) (lines []answer.Text) {
	for _, s := range r.TracedSteps {
		if s.Step.Resume {
			resumption := wording.DescribeResumption(s.Script, s.Step.AppliedStatements)
			lines = append(lines, answer.Textf("%v: %s.", answer.LiteralName(s.Step.Migration.Name), resumption))
		}
		for _, index := range ListHalfBuiltIndexes(r, s.Script) {
			const format = "dbbot first drops the unfinished index %v of an earlier attempt."
			lines = append(lines, answer.Textf(format, answer.LiteralName(index)))
		}
	}

	for _, h := range r.Harms.WithRepeats() {
		if isAllowed(h.Finding) && !h.IsWarning() {
			lines = append(lines, describeFinding(h.Finding))
		}
	}
	return lines
}

// describeOpenQuestions returns the notes about effects that may be intended or harmful.
func describeOpenQuestions(r review.Result) []answer.Text {
	const maxLines = 2
	questions := ops.Filter(r.FindingsOfLevel(lint.Note), func(f lint.Finding) bool { return f.NeedsJudgement })
	lines := ops.Map(questions, func(f lint.Finding) answer.Text { return answer.PlainText(f.Message) })
	return answer.TruncateLines(maxLines, lines, moreInDetails)
}

// moreInDetails ends a list that is too long for the card.
const moreInDetails = "and %d more, in the details"

// maxShownSchemaChanges is how many changes of one kind are named. The others are counted.
const maxShownSchemaChanges = 12

// describeSchemaChanges lists the differences of the schema before and after the rehearsal.
func describeSchemaChanges(all []rehearse.Change) []Note {
	var counts []string
	var lines []answer.Text
	for _, action := range []rehearse.Action{rehearse.Removed, rehearse.Altered, rehearse.Added} {
		changes := ops.Filter(all, func(c rehearse.Change) bool { return c.Action == action })
		names := ops.Map(changes, func(c rehearse.Change) string { return c.Kind + " " + c.Name })
		if len(names) > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", len(names), action))
			shown := answer.TruncatedLiteralNames(names, maxShownSchemaChanges)
			lines = append(lines, answer.Textf("%s: %v", action, shown))
		}
	}
	if len(lines) == 0 {
		return nil
	}

	lines = slices.Insert(lines, 0, answer.PlainText(strings.Join(counts, ", ")+", in the rehearsal"))
	return NewDetails(ops.Topic{ID: "schema_changes", Title: "Schema changes"}, ops.NoSeverity, lines...)
}

// describeRowCounts names an unchanged table only if a statement writes to it.
func describeRowCounts(counts []lint.RowCounts, written []string) []answer.Text {
	var sentences []string
	for _, c := range counts {
		isNamed := slices.Contains(written, answer.WithoutPublicSchema(c.Key))
		isChanged := c.Added+c.Removed+c.Changed > 0 || (c.WasWritten && !c.IsCounted)
		if isNamed || isChanged {
			sentences = append(sentences, describeRowsOfTable(c))
		}
	}

	if len(sentences) > 0 {
		sentences[0] = "In the rehearsal, " + sentences[0]
	}
	return answer.NonEmptyLines(ops.Map(sentences, answer.Capitalize)...)
}

// describeRowsOfTable returns a sentence that begins with a number or a word in lower case.
func describeRowsOfTable(c lint.RowCounts) string {
	table := schema.DisplayName(c.Key)
	rows := answer.FormatGroupedCount(c.RowsBefore, "row")
	switch {
	case !c.IsCounted && c.RowsAfter == c.RowsBefore:
		return "the changed rows of " + table + " were not counted. It has " + rows + "."
	case !c.IsCounted:
		return "the changed rows of " + table + " were not counted. It went from " + rows + " to " +
			answer.GroupThousands(c.RowsAfter) + "."
	case c.RowsBefore == 0 && c.Added == 0:
		return "there was no row in " + table + "."
	case c.Added+c.Removed+c.Changed == 0:
		return "no row of " + table + " changed. It has " + rows + "."
	}

	var clauses []string
	addClause := func(count int64, verb string) {
		subject := answer.GroupThousands(count)
		if len(clauses) == 0 {
			subject += " of " + rows + " of " + table
		}
		clauses = append(clauses, subject+" "+verb)
	}

	if c.Changed > 0 {
		addClause(c.Changed, "changed ("+ops.JoinNames(c.ChangedColumns, len(c.ChangedColumns))+")")
	}
	if c.Removed > 0 {
		addClause(c.Removed, ops.Plural(int(c.Removed), "was", "were")+" deleted")
	}

	added := ops.Plural(int(c.Added), "was", "were") + " added"
	if len(clauses) == 0 {
		return answer.FormatGroupedCount(c.Added, "row") + " " + added + " to " + table + "."
	}
	if c.Added > 0 {
		addClause(c.Added, added)
	}
	return strings.Join(clauses, ", and ") + "."
}
