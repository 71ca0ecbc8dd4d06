package proposal

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/definition"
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

	numbered := ops.Filter(r.Harms.WithRepeats(), func(h harm.Harm) bool { return h.Amount.Rows > 0 })
	identify := func(h harm.Harm) string { return fmt.Sprint(h.Finding.Step, h.Finding.Statement, h.Subject) }
	for _, ofStatement := range ops.GroupBy(numbered, identify) {
		f := ofStatement[0].Finding
		written = ops.Subtract(written, []string{answer.WithoutPublicSchema(f.Table)})
		if !ofStatement[0].Amount.IsMeasured { // otherwise its harm has the number
			lines = append(lines, answer.PlainText(f.Message))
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

const (
	// A card has the lines that differ most. Removed ones come first, but leave some room for added ones.
	maxDifferenceLines   = 8
	minAddedLines        = 2
	maxDifferenceRunes   = 140 // of a line on a card
	maxDefinitionsOnCard = 4   // a card only names further ones, and the plan has their lines

	// These limit the details, because the request must stay small enough to be stored.
	maxWholeDifferenceLines = 3000
	maxWholeDifferenceRunes = 1000
)

func listChangedDefinitions(r review.Result) []definition.Change {
	if r.Rehearsal.Comparison == nil {
		return nil
	}
	return r.Rehearsal.Comparison.Definitions
}

// nameChangedDefinitions returns nil if the files replace and drop none.
func nameChangedDefinitions(r review.Result) answer.Text {
	var sentences []string
	for _, action := range []definition.Action{definition.Replaced, definition.Dropped} {
		changes := ops.Filter(listChangedDefinitions(r), func(c definition.Change) bool { return c.Action == action })
		if names := ops.Map(changes, nameDefinition); len(names) > 0 {
			sentences = append(sentences, answer.Capitalize(string(action))+": "+ops.JoinNames(names, len(names))+".")
		}
	}
	return answer.Textf("%s", strings.Join(sentences, " "))
}

func nameDefinition(c definition.Change) string {
	name := string(c.Kind) + " " + ops.PrintableName(c.Name)
	if c.Kind == definition.Policy || c.Kind == definition.Trigger {
		return name + " on " + schema.DisplayName(c.Key)
	}
	return name
}

func formatDefinitionHeading(c definition.Change) string {
	heading := answer.Capitalize(nameDefinition(c))
	if c.NewName != "" {
		heading += ", now " + ops.PrintableName(c.NewName)
	}

	switch {
	case c.Action == definition.Dropped && len(c.Lines) == 0:
		return heading + " is dropped."
	case c.Action != definition.Replaced:
		return heading + " is " + string(c.Action) + ":"
	case c.IsUnreadable:
		return heading + ": not compared, because it is not SQL."
	case len(c.Lines) == 0:
		return heading + ": the same code, apart from comments, layout and hidden strings."
	}
	return heading + ":"
}

func newDifference(target ops.Target, lines []string) answer.Code {
	title := "Difference from " + answer.ShortName(cmp.Or(target.Environment, target.Database))
	return answer.Code{Title: title, Text: strings.Join(lines, "\n"), IsAdvice: true}
}

// formatWholeDifference is empty if no definition changes.
func formatWholeDifference(r review.Result) []string {
	var lines []string
	for _, c := range listChangedDefinitions(r) {
		lines = append(lines, formatDefinitionHeading(c))
		for _, line := range c.Lines {
			lines = append(lines, formatDifferenceLine(line, maxWholeDifferenceRunes))
		}
	}

	if omitted := len(lines) - maxWholeDifferenceLines; omitted > 0 {
		lines = append(lines[:maxWholeDifferenceLines], "… "+ops.FormatCount(omitted, "more line")+", not shown")
	}
	return lines
}

func formatDifferenceLine(line definition.Line, maxRunes int) string {
	return string(line.Sign) + " " + ops.Printable(strings.ReplaceAll(line.Text, "\t", " "), maxRunes)
}

// skipCommonBeginning keeps only a few words before the place at which a long line differs.
func skipCommonBeginning(line definition.Line) definition.Line {
	const keptBytes = 40
	if utf8.RuneCountInString(line.Text) <= maxDifferenceRunes || line.Offset <= 2*keptBytes {
		return line
	}

	start := line.Offset - keptBytes
	if space := strings.IndexByte(line.Text[start:line.Offset], ' '); space >= 0 {
		start += space + 1
	}
	line.Text = "… " + strings.ToValidUTF8(line.Text[start:], "")
	return line
}

// excerptDifference is the difference for a card. It is empty if no lines differ.
func excerptDifference(r review.Result) []string {
	changes := ops.Filter(listChangedDefinitions(r), func(c definition.Change) bool {
		isNamedBySQL := c.Action == definition.Dropped && len(c.Lines) == 0
		return !isNamedBySQL
	})

	var lines, omittedNames []string
	var headingCount, omittedLines int
	for _, excerpt := range selectLines(changes) {
		omittedLines += excerpt.omittedCount
		hasOnlyHeading := len(excerpt.Lines) == 0 && excerpt.omittedCount == 0
		if len(excerpt.Lines) == 0 && (!hasOnlyHeading || headingCount >= maxDefinitionsOnCard) {
			omittedNames = append(omittedNames, answer.ShortName(excerpt.Name))
			continue
		}

		headingCount++
		lines = append(lines, formatDefinitionHeading(excerpt.Change))
		for _, line := range excerpt.Lines {
			lines = append(lines, formatDifferenceLine(skipCommonBeginning(line), maxDifferenceRunes))
		}
	}

	if omittedLines > 0 || len(omittedNames) > 0 {
		lines = append(lines, describeOmittedLines(omittedLines, omittedNames))
	}
	return lines
}

func describeOmittedLines(count int, names []string) string {
	switch lines := ops.FormatCount(count, "more line"); {
	case len(names) == 0:
		return "… " + lines + " in the full plan"
	case count == 0:
		return "… the full plan also has " + answer.JoinFewNames(names)
	default:
		return fmt.Sprintf("… %s in the full plan, also of %s", lines, answer.JoinFewNames(names))
	}
}

// definitionExcerpt is a change with only some of its lines.
type definitionExcerpt struct {
	definition.Change
	omittedCount int // of the lines that differ
}

// rankedLine is a line that differs, with the indexes of its change and of the line in that change.
type rankedLine struct {
	definition.Line
	change, position int
}

// selectLines keeps the lines that a card has room for, the removed ones first. Changes without such lines come last.
func selectLines(changes []definition.Change) []definitionExcerpt {
	excerpts := make([]definitionExcerpt, len(changes))
	var candidates []rankedLine
	for i, c := range changes {
		for position, line := range c.Lines {
			if line.Sign != definition.Kept {
				candidates = append(candidates, rankedLine{line, i, position})
				excerpts[i].omittedCount++
			}
		}
		excerpts[i].Change = c
		excerpts[i].Lines = nil
	}

	chosen := chooseHeaviestLines(candidates)
	slices.SortFunc(chosen, func(a, b rankedLine) int {
		return cmp.Or(cmp.Compare(b.Sign, a.Sign), cmp.Compare(a.position, b.position)) // "-" sorts after "+"
	})
	for _, line := range chosen {
		excerpts[line.change].Lines = append(excerpts[line.change].Lines, line.Line)
		excerpts[line.change].omittedCount--
	}

	hasLines := func(e definitionExcerpt) bool { return len(e.Lines) > 0 }
	return append(ops.Filter(excerpts, hasLines), slices.DeleteFunc(excerpts, hasLines)...)
}

// chooseHeaviestLines takes removed lines before added ones, and those that have only moved last. It skips repeats.
func chooseHeaviestLines(candidates []rankedLine) (chosen []rankedLine) {
	slices.SortStableFunc(candidates, func(a, b rankedLine) int { return cmp.Compare(b.Weight, a.Weight) })

	hasTooMany := len(candidates) > maxDifferenceLines
	isShown := map[int]bool{} // by the index of a change
	take := func(limit int, matches func(rankedLine) bool) {
		candidates = slices.DeleteFunc(candidates, func(line rankedLine) bool {
			hasRoom := len(chosen) < limit && (isShown[line.change] || len(isShown) < maxDefinitionsOnCard)
			isSame := func(other rankedLine) bool { return other.Line == line.Line && other.change == line.change }
			if !hasRoom || !matches(line) || (hasTooMany && slices.ContainsFunc(chosen, isSame)) {
				return false
			}
			chosen = append(chosen, line)
			isShown[line.change] = true
			return true
		})
	}

	isLost := func(line rankedLine) bool { return line.Sign == definition.Removed && line.Weight > 0 }
	isNew := func(line rankedLine) bool { return line.Sign == definition.Added && line.Weight > 0 }
	isFirstLost := func(line rankedLine) bool { return isLost(line) && !isShown[line.change] }
	take(maxDifferenceLines, isFirstLost) // so that one rewritten definition does not hide the others
	take(maxDifferenceLines-minAddedLines, isLost)
	take(maxDifferenceLines, func(line rankedLine) bool { return isNew(line) && isShown[line.change] })
	take(maxDifferenceLines, isLost)
	take(maxDifferenceLines, isNew)
	take(maxDifferenceLines, func(rankedLine) bool { return true })
	return chosen
}
