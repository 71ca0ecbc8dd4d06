package backups

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// databaseSummary is the short answer about the backups of one database.
type databaseSummary struct {
	target ops.Target
	short  *answer.View // as if the question were about this database alone
	fact   answer.Text  // what was asked for, in one line beside other databases
}

// maxSummaryParagraphs is how many databases get a paragraph each. If there are more, those without a problem share a table.
const maxSummaryParagraphs = 5

// combineSummaries shows the fact of every database, and the problems of the worst ones first. backupsView explains
// the titles.
func combineSummaries(summaries []databaseSummary, okTitle, noneTitle string) *answer.View {
	switch len(summaries) {
	case 0:
		return answer.NewShort(ops.NoSeverity, "No database is configured")
	case 1:
		return summaries[0].short
	}

	summaries = slices.Clone(summaries)
	answer.SortWorstFirst(summaries, func(s databaseSummary) ops.Severity { return s.short.Severity })
	short := answer.NewShort(summaries[0].short.Severity, combinedTitle(summaries, okTitle, noneTitle))

	// People mostly ask about production, so only a critical problem of another database comes before its backup.
	production := slices.IndexFunc(summaries, func(s databaseSummary) bool { return s.target.IsProduction() })
	hasMinorProblem := short.Severity > ops.OK && short.Severity < ops.Critical
	if hasMinorProblem && production > 0 && summaries[production].short.Severity == ops.OK {
		first := summaries[production]
		short.Title = first.short.Title + ", but " + answer.ShortName(summaries[0].target.Database) + " needs attention"
		summaries = slices.Insert(slices.Delete(summaries, production, production+1), 0, first)
	}
	short.Notification = answer.Textf("%v: %v", FormatTargetHeading(summaries[0].target), summaries[0].fact)
	table := answer.Table{
		ID: "databases", Columns: []answer.Column{{ID: "database", Name: "database"}, {ID: "backups", Name: "backups"}},
	}

	for _, s := range summaries {
		hasProblem := s.short.Severity > ops.OK
		if !hasProblem && len(summaries) > maxSummaryParagraphs {
			table.Rows = append(table.Rows, []answer.Text{answer.PlainText(answer.ShortName(s.target.Database)), s.fact})
			continue
		}

		short.AddParagraph(ops.NoSeverity, FormatTargetHeading(s.target), s.fact)
		short.Parts = append(short.Parts, s.short.Parts...)
		if s.short.Severity != ops.NoSeverity && len(summaries) <= maxSummaryParagraphs {
			short.Buttons = append(short.Buttons, command.BackupListInfo.NamedButton(s.target))
		}
	}

	short.AddTable(table)
	return short
}

// combinedTitle expects the worst database first.
func combinedTitle(summaries []databaseSummary, okTitle, noneTitle string) string {
	withProblem := ops.Filter(summaries, func(s databaseSummary) bool { return s.short.Severity > ops.OK })
	well := ops.Filter(summaries, func(s databaseSummary) bool { return s.short.Severity == ops.OK })

	switch {
	case len(withProblem)+len(well) == 0:
		return noneTitle
	case len(withProblem) > 1:
		return "The backups of " + ops.FormatCount(len(withProblem), "database") + " need attention"
	case len(withProblem) == 0 && len(well) > 1:
		return ops.FormatCount(len(well), "database") + " " + okTitle
	}
	return summaries[0].short.Title
}

// summarizeUnreadStore is for a database that has no store, or whose store did not answer.
func summarizeUnreadStore(k DatabaseBackups, err error) databaseSummary {
	name := answer.ShortName(k.Target.Database)
	if k.Rules.StoreLocation == "" {
		short := answer.NewShort(ops.NoSeverity, "dbbot takes no backups of "+name)
		return databaseSummary{target: k.Target, short: short, fact: answer.PlainText("No backups are configured in dbbot")}
	}

	short := answer.NewShort(ops.Unknown, "dbbot cannot read the backups of "+name)
	problem := answer.ToOpsError(err, "The backup store did not answer.")
	short.AddParagraph(ops.Unknown, answer.NonEmptyLines(problem.Message, problem.Hint)...)
	return databaseSummary{target: k.Target, short: short, fact: answer.PlainText("The latest backup is unknown")}
}

// addProviderBackups says how far back the provider can go. It does nothing if the database has no provider.
func (d databaseSummary) addProviderBackups(p *ProviderBackups) {
	if p == nil {
		return
	}

	finding := p.Findings()[0]
	summary := answer.PlainText(strings.TrimSpace(answer.EndSentenceWithSpace(finding.Summary)))
	if p.Fault != nil {
		summary = answer.Textf("dbbot cannot read the backups at the provider. %v", summary)
	}
	if d.short.Severity == ops.NoSeverity && finding.Severity == ops.OK {
		d.short.Title = p.Past.Service + " keeps backups of " + answer.ShortName(d.target.Database)
	}
	d.short.AddProblem(finding.Severity, summary, finding.Fix)
}
