package compare

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

var missingNameCodes = []string{pgerrcode.UndefinedColumn, pgerrcode.UndefinedTable, pgerrcode.UndefinedFunction}

// addCausesOfMissingNames gives each statement that misses a name the object that has lost this name. A statement gets
// no cause if several of its tables have lost it.
func (s *Snapshot) addCausesOfMissingNames(after *Snapshot) {
	for i, o := range after.statements {
		if o.err == nil || o.missingName == "" || s.statements[i].err != nil {
			continue
		}

		var causes []Object
		for _, old := range s.tables {
			present, exists := ops.Find(after.tables, func(t table) bool { return t.Key == old.Key })
			_, name := schema.SplitKey(string(old.Key))
			losesColumn := exists && old.hasColumn(o.missingName) && !present.hasColumn(o.missingName)
			if !exists && name == o.missingName {
				causes = append(causes, Object{Table: old.Key})
			} else if losesColumn && probe.HasWord(s.application.Workload.Statements[i].Text, name) {
				causes = append(causes, Object{old.Key, o.missingName})
			}
		}

		if o.err.Code == pgerrcode.UndefinedFunction {
			o.err.Cause = Object{Name: o.missingName}
		} else if len(causes) == 1 {
			o.err.Cause = causes[0]
		}
	}
}

// missingKeyCodes are PostgreSQL's errors for ON CONFLICT (columns) and for ON CONFLICT ON CONSTRAINT.
var missingKeyCodes = []string{pgerrcode.InvalidColumnReference, pgerrcode.UndefinedObject}

// addKeyToUpsertErrors gives the upserts that need a lost key their cause, which PostgreSQL's error does not name.
func addKeyToUpsertErrors(key LostKey, workload Workload, outcomes []outcome) {
	for _, use := range findTableUses(workload, key.Table) {
		err := outcomes[use.statement].err
		lacksKey := err != nil && slices.Contains(missingKeyCodes, err.Code)
		if lacksKey && slices.ContainsFunc(use.inserts, key.isConflictTargetOf) {
			err.Cause = key.Object()
		}
	}
}

// isConflictTargetOf does not recognise a key with an expression by its parts.
func (l LostKey) isConflictTargetOf(insert *pg.InsertStmt) bool {
	target := insert.GetOnConflictClause().GetInfer()
	if name := target.GetConname(); name != "" {
		return name == l.Name
	}

	columns := ops.Map(target.GetIndexElems(), func(n *pg.Node) string {
		return sqltree.QuoteIdentifier(n.GetIndexElem().GetName())
	})
	return slices.Equal(slices.Sorted(slices.Values(columns)), slices.Sorted(slices.Values(l.Parts)))
}
