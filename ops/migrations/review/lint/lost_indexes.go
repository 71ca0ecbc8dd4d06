package lint

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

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
