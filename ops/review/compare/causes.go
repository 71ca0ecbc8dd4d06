package compare

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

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
