package rows

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// maxStatements is how many statements one request can have, so that approvers still read each.
const maxStatements = 20

// joinRowStatements returns the SQL of several statements without BEGIN and COMMIT, because dbbot has its own transaction. It returns
// an *ops.Error unless dbbot can undo them together.
func joinRowStatements(statements []script.Statement) (string, error) {
	last := len(statements) - 1
	isInTransaction := last > 1 && slices.Contains([]string{"BEGIN", "START TRANSACTION"}, statements[0].Tag) && statements[last].Tag == "COMMIT"
	if isInTransaction && len(statements[0].Node.GetTransactionStmt().GetOptions()) == 0 {
		statements = statements[1:last]
	}

	isOther := func(s script.Statement) bool { return s.Kind() != script.KindRows }
	switch {
	case len(statements) == 0 || slices.ContainsFunc(statements, isOther):
		return "", &ops.Error{
			Message: "Only INSERT, UPDATE and DELETE can run together in one request.",
			Hint:    "Request each other statement on its own, or put them into a migration: /db help migrate up.",
		}
	case len(statements) > maxStatements:
		return "", &ops.Error{
			Message: fmt.Sprintf("These are %d statements. The limit is %d.", len(statements), maxStatements),
			Hint:    "Change several rows with one statement, or write a migration.",
		}
	}
	return trimStatement(strings.Join(ops.Map(statements, func(s script.Statement) string { return s.Text }), "")), nil
}

func trimStatement(sql string) string { return strings.TrimRight(strings.TrimSpace(sql), "; \n\t") }

// mergeEffects returns the number of rows and the triggers of all statements together.
func mergeEffects(effects []fix.StatementEffect) (all fix.StatementEffect) {
	if len(effects) == 1 {
		return effects[0]
	}

	addNew := func(names *[]string, more []string) {
		*names = append(*names, ops.Filter(more, func(name string) bool { return !slices.Contains(*names, name) })...)
	}
	for _, effect := range effects {
		all.Rows += effect.Rows
		all.ReferencingTables = append(all.ReferencingTables, effect.ReferencingTables...)
		all.HasReturning = all.HasReturning || effect.HasReturning
		all.TriggerEffect.IsIncomplete = all.TriggerEffect.IsIncomplete || effect.TriggerEffect.IsIncomplete
		addNew(&all.Triggers, effect.Triggers)
		addNew(&all.TriggerEffect.Saved, effect.TriggerEffect.Saved)
		addNew(&all.TriggerEffect.Unsaved, effect.TriggerEffect.Unsaved)
	}
	return all
}

// addEffectsOfEach has a line for each statement, and then what they do together.
func (s statementCard) addEffectsOfEach(view *answer.View) {
	var lines []answer.Text
	var ownRows []relation.ChangedTable
	for i, effect := range s.effects {
		one := s.cardOfStatement(i)
		line := answer.PlainText(one.formatRowsTitle())
		if keys := one.formatSampleKeys(); keys != "" {
			line = answer.Textf("%v (%s %s)", line, ops.Plural(int(effect.Rows), "key", "keys"), keys)
		}
		lines = append(lines, line)
		ownRows = append(ownRows, relation.ChangedTable{Table: effect.Table, Rows: effect.Rows})

		if reason := one.describeEveryRow(); reason != "" {
			warning := answer.Text{answer.StrongSpan(fmt.Sprintf("Statement %d: %s", i+1, reason))}
			view.AddResults(&answer.Section{ID: "problem", Title: "Problem", Severity: ops.Critical, Summary: warning})
		}
	}

	view.Title = ops.FormatCount(len(s.effects), "statement") + " on " + answer.ShortName(s.target.Database)
	view.Short.Title = summarizeStatements(s.statements, ownRows, s.effect.TotalRows(), func(v rowVerb) string { return v.command })
	view.Lead = answer.Textf("They run in one transaction. dbbot has counted the rows of each as they are now. "+
		"If more than %s would change, everything is undone.", ops.FormatCount(int(maxApprovedRows(s.effect.TotalRows())), "row"))

	section := answer.Section{ID: "statements", Title: "Statements", Lines: lines}
	view.AddSection(section)
	view.Short.AddSection(section)
	related := describeReferencingRows(s.effect.ReferencingTables)
	view.AddResults(newSentenceSection("related_rows", "Related rows", ops.NoSeverity, related))
	view.AddResults(triggerSection(s.effect.Triggers, s.effect.TriggerEffect))
}

func (s statementCard) cardOfStatement(i int) statementCard {
	s.Statement, s.effect = s.statements[i], s.effects[i]
	return s
}

// summarizeStatements returns a title: "Update 3 rows and delete 1 row in orders and users". ownRows has an entry for each statement.
func summarizeStatements(
	statements []script.Statement, ownRows []relation.ChangedTable, totalRows int64, word func(rowVerb) string,
) string {
	var verbs, tables []string
	rowsByVerb := map[string]int64{}
	for i, own := range ownRows {
		if own.Rows == 0 {
			continue
		}

		verb := strings.ToLower(word(findRowVerb(statements[i].Node)))
		if rowsByVerb[verb] == 0 {
			verbs = append(verbs, verb)
		}
		tables = ops.AppendNew(tables, own.Table)
		rowsByVerb[verb] += own.Rows
	}
	if len(verbs) == 0 {
		return "No row has changed"
	}

	changes := answer.JoinList(" and ", ops.Map(verbs, func(verb string) answer.Text {
		return answer.PlainText(verb + " " + answer.FormatGroupedCount(rowsByVerb[verb], "row"))
	}))
	return answer.Capitalize(changes.String()) + " in " + formatTablesInTitle(tables) +
		formatRelatedRows(totalRows-relation.SumChangedRows(ownRows))
}
