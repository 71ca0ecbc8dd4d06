package migrations

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// Only people know what a migration is meant to do, so a plan shows them what it does. These facts have no severity,
// and they are only in the view, so they change no verdict and no digest.

// reader is who gets the short form of a plan.
type reader struct {
	command.Asker
	isOnPullRequest bool // a repository can become public, so a comment gets neither definitions nor counts
}

const (
	// A paragraph of a message has room for nine lines.
	maxTablesOnCard    = 4
	maxListedKinds     = 7
	maxTablesInDetails = 200
)

// addChangesAndSQL adds what changes, and then the SQL. If the message has no room for that, or if dbbot has generated
// it, it lists its changes. Approvers then get the SQL before they can approve: see requests.PlanIfTruncatedOnCard.
func (m migrationPreview) addChangesAndSQL(short *answer.View, r reader) {
	sql := answer.Code{Text: m.joinRedactedSQL()}
	facts := []answer.Text{m.nameChangedDefinitions()}
	var difference answer.Code
	if !r.isOnPullRequest {
		m.addIntent(short)
		facts = m.describeFacts(maxTablesOnCard)
		difference = m.excerptDifference()
	}

	short.AddParagraph(ops.NoSeverity, facts...)
	if !codeFitsMessage(difference, sql) || slices.ContainsFunc(m.steps, isGenerated) {
		short.AddParagraph(ops.NoSeverity, m.listChanges(sql.Text)...)
		short.AddCode(difference.Title, difference.Text)
		if r.AtTerminal {
			m.addWarnedStatements(short)
		}
		return
	}

	if difference.Text != "" {
		sql.Title = "What runs"
	}
	short.AddCode(difference.Title, difference.Text)
	short.AddCode(sql.Title, sql.Text)
}

// buildUncheckedView says what would run, for a person who waits for the rehearsal. It has no verdict.
func (m migrationPreview) buildUncheckedView() answer.View {
	title, _ := formatTitles(m.steps, m.Result)
	view := answer.NewShort(ops.Unknown, "Not checked yet: "+title)
	count := ops.FormatCount(len(m.steps), "migration")
	view.Lead = answer.Textf("dbbot checks what %s would do on %v.", count, requests.DescribeTarget(m.Target))
	if sql := (answer.Code{Text: m.joinRedactedSQL()}); codeFitsMessage(sql) {
		view.AddCode(sql.Title, sql.Text)
	} else {
		view.AddParagraph(ops.NoSeverity, m.listChanges(sql.Text)...)
	}
	return *view
}

// addChangesToDetails adds all that the rehearsal has shown to change.
func (m migrationPreview) addChangesToDetails(view *answer.View) {
	section := answer.Section{ID: "what_changes", Title: "What changes"}
	facts := append(m.describeFacts(maxTablesInDetails), m.nameChangedDefinitions())
	view.AddSections(fillSection(section, answer.NonEmptyTexts(facts...)))

	if difference := m.formatWholeDifference(); difference.Text != "" {
		view.Parts = append(view.Parts, answer.Part{Code: &difference})
	}
	view.AddSections(m.schemaChangeSection())
}

// addIntent quotes the subject of the branch's newest commit. That says nothing about a down migration.
func (m migrationPreview) addIntent(short *answer.View) {
	commit := m.Set.Commit
	if commit == nil || strings.TrimSpace(commit.Subject) == "" || m.steps[0].Step.Down {
		return
	}

	quote := short.AddParagraph(ops.NoSeverity, answer.Textf("Latest commit: %s", answer.InCurlyQuotes(commit.Subject)))
	quote.ID = requests.CommitSectionID
	quote.Subject = commit.Subject
}

func (m migrationPreview) listChanges(sql string) []answer.Text {
	size := answer.FormatGroupedCount(int64(strings.Count(sql, "\n")+1), "line") + " of SQL"
	net := summarizeSteps(m.listStepsWithoutValues()).OmitKeptColumns(m.Rehearsal.Schema.KeptColumns)
	changes := net.ListChanges(maxListedKinds)
	lines := []answer.Text{{answer.StrongSpan("In " + size + ":")}}
	switch {
	case areAllGenerated(m.steps) && len(changes) == 0:
		return nil
	case areAllGenerated(m.steps):
		lines = []answer.Text{{answer.StrongSpan("Schema:")}}
	case len(changes) == 0:
		return answer.NonEmptyLines("The plan has " + size + ".")
	}

	for _, change := range changes {
		lines = append(lines, answer.PlainText("• "+change))
	}
	return lines
}

// describeFacts returns a line for each table whose rows change, and says what dbbot could not count or compare.
func (m migrationPreview) describeFacts(maxTables int) (lines []answer.Text) {
	written := summarizeSteps(m.steps).ListWrittenTables()
	if effects := m.Rehearsal.Effects; effects != nil {
		lines = answer.TruncateLines(maxTables, describeRowCounts(effects.Counts, written), "and %d more tables")
	} else if len(written) > 0 && !m.MayFail() && !slices.ContainsFunc(m.steps, isGenerated) {
		lines = answer.NonEmptyLines("Changed rows of " + answer.JoinNames(written) + ": not counted.")
	}

	if uncompared := m.Gaps.FindKind(gap.UncomparedDefinitions); uncompared != nil {
		lines = append(lines, answer.PlainText(uncompared.String()))
	}
	return lines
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
