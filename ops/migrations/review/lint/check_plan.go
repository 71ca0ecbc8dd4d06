package lint

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

var levelsBySeverity = map[ops.Severity]Level{ops.OK: Note, ops.Warning: Warning, ops.Critical: Severe}

// addResultFindings adds what the catalogues before and after the plan show to the findings about its files.
func (p *planCheck) addResultFindings(steps []ParsedStep, findingsByStep [][]Finding) {
	if len(p.statements) == 0 {
		return
	}
	add := func(f Finding, cause access.Statement) {
		f.Statement, f.Line = cause.Index, steps[cause.Step].Script.Statements[cause.Index].Line
		findingsByStep[cause.Step] = append(findingsByStep[cause.Step], f)
	}

	comparison := cmp.Or(steps[0].Rehearsal.Comparison, &Comparison{})
	for step, findings := range findingsByStep {
		findingsByStep[step] = p.removeReplacedIndexFindings(findings, comparison)
	}

	known := slices.Concat(findingsByStep...)
	for _, f := range comparison.Findings {
		f.IsFromRehearsal = true
		if why := p.explainHarmlessCalls(f, comparison); why != "" {
			f.Level, f.Why = Note, why
		}
		if !comparison.isKnownLoss(f, known) {
			add(f, p.findStatementAbout(f))
		}
	}

	for _, lost := range comparison.LostIndexes {
		if !slices.ContainsFunc(known, lost.isReportedBy) {
			add(p.judgeLostIndex(lost), p.findCauseOfLostIndex(lost))
		}
	}

	if effects := steps[0].Rehearsal.Effects; effects != nil {
		for _, f := range p.judgeEffects(*effects, known, findingsByStep) {
			f.IsFromRehearsal = true
			add(f, p.findCauseOfEffect(f, steps))
		}
	}

	plan := access.Plan{Statements: p.statements, State: p.schema, Before: comparison.Before, After: comparison.After, Traffic: comparison.Traffic}
	for _, f := range access.Check(plan) {
		add(Finding{
			Rule: f.Rule, Level: levelsBySeverity[f.Severity], Table: f.Table, Message: f.Message, Why: f.Why, SaferSQL: f.SaferSQL,
			Effect: f.Effect, Before: f.Before, After: f.After, Plural: f.Plural,
			Policy: f.Policy,
		}, f.Cause)
	}
}

// explainHarmlessCalls returns a sentence if probably nobody makes the calls of a function that now fail. The live statements
// are checked separately.
func (p *planCheck) explainHarmlessCalls(f Finding, c *Comparison) string {
	callers, areCallersKnown := c.FunctionCallers[f.Name]
	switch {
	case f.Rule != "function-dropped" || c.After.Objects == nil || access.IsCalledInDatabase(f.Name, c.After):
		return ""
	case access.IsCalledInDatabase(f.Name, c.Before):
		return "The policies and functions that called it no longer do."
	case p.schema.ExposesNewTables && !slices.Contains(c.BrokenNamedCalls, f.Name):
		return "Only calls by position fail, and Supabase's API names the arguments."
	case areCallersKnown && len(callers) == 0:
		return "No live statement calls it. Check code that runs rarely."
	}
	return ""
}

// isKnownLoss reports whether the finding of a statement has the same table or column, or everything in a schema.
func (c *Comparison) isKnownLoss(lost Finding, findings []Finding) bool {
	return lost.LosesData && slices.ContainsFunc(findings, func(known Finding) bool {
		isUnnamedLoss := known.LosesData && known.Table == "" && lost.Name == ""
		renamed, exists := c.After.Tables[known.Table]
		isSameTable := known.Table == lost.Table || exists && renamed.OID == c.Before.Tables[lost.Table].OID
		return isUnnamedLoss || known.Rule == lost.Rule && isSameTable && known.Name == lost.Name
	})
}

// findStatementAbout returns the last statement that names the object of a finding, or else the last one of the plan. It prefers
// one at which the file allows the finding.
func (p *planCheck) findStatementAbout(f Finding) access.Statement {
	_, table := schema.SplitKey(f.Table)
	naming := ops.Filter(p.statements, func(s access.Statement) bool {
		return strings.Contains(strings.ToLower(s.Text), strings.ToLower(cmp.Or(f.Name, table)))
	})
	allowing := ops.Filter(naming, func(s access.Statement) bool { return slices.Contains(s.AllowedRules, f.Rule) })

	byPreference := slices.Concat(p.statements[len(p.statements)-1:], naming, allowing)
	return byPreference[len(byPreference)-1]
}

// LostIndex is an index without which recorded statements had a worse plan in a rehearsal.
type LostIndex struct {
	Table           string // its key
	Name            string
	StatementCount  int
	PartialName     string // of an index that serves them only for some values; may be empty
	ReferencedTable string // its key, if only the check of a foreign key needs the index
}

func (l LostIndex) isReportedBy(f Finding) bool { return f.Table == l.Table && f.indexName == l.Name }

// removeReplacedIndexFindings withdraws the prediction about a dropped index if another one does its work after all
// files. A plan that is worse nevertheless gets the finding of judgeLostIndex.
func (p *planCheck) removeReplacedIndexFindings(findings []Finding, c *Comparison) []Finding {
	return slices.DeleteFunc(findings, func(f Finding) bool {
		if f.indexName == "" {
			return false
		}

		schemaName, _ := schema.SplitKey(f.Table)
		key := schema.RelationKey(schemaName, f.indexName)
		return slices.Contains(c.ReplacedIndexes, key) || p.schema.IsIndexReplaced(key)
	})
}

// judgeLostIndex returns a note for a small table, which PostgreSQL reads quickly without an index.
func (p *planCheck) judgeLostIndex(lost LostIndex) Finding {
	f := Finding{Rule: usedIndexRule, Level: Warning, Table: lost.Table, IsFromRehearsal: true}
	_, isKnown := p.schema.Tables[lost.Table]
	if table := p.schema.TableWithPartitions(lost.Table); isKnown && isSmallWork(table, table.RowCount()) {
		f.Level = Note
	}
	size := sizeInBrackets(p.schema.Facts, lost.Table)
	f.Why = "PostgreSQL may then read all of " + schema.DisplayName(lost.Table) + size + "."

	name := truncateName(lost.Name)
	statements := ops.FormatCount(lost.StatementCount, "recorded statement")
	switch {
	case lost.ReferencedTable != "":
		referenced := schema.DisplayName(lost.ReferencedTable)
		return f.withMessage("Deletes from %s lose the index %s, which a foreign key needs.", referenced, name)
	case lost.PartialName != "":
		f.NeedsJudgement = f.Level != Note
		f.Level = Note
		f.Why = "pg_stat_statements records no values."
		return f.withMessage("dbbot does not know whether the partial index %s replaces %s for %s.",
			truncateName(lost.PartialName), name, statements)
	}
	return f.withMessage("%s %s the index %s.", statements, ops.Plural(lost.StatementCount, "loses", "lose"), name)
}

// findCauseOfLostIndex falls back on the table, because an index also goes with one of its columns.
func (p *planCheck) findCauseOfLostIndex(lost LostIndex) access.Statement {
	f := Finding{Rule: usedIndexRule, Table: lost.Table}
	namesIndex := func(s access.Statement) bool {
		return strings.Contains(strings.ToLower(s.Text), strings.ToLower(lost.Name))
	}
	if slices.ContainsFunc(p.statements, namesIndex) {
		f.Name = lost.Name
	}
	return p.findStatementAbout(f)
}
