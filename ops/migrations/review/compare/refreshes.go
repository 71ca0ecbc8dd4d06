package compare

import (
	"github.com/jackc/pgerrcode"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// PostgreSQL cannot plan REFRESH MATERIALIZED VIEW, and the view's query may generate any number of rows. So dbbot runs
// it WITH NO DATA, which checks the name and the owner. The catalogue shows whether CONCURRENTLY still works.

var refreshWord = lazyregexp.New(`(?i)\brefresh\b`)

// parseRefresh returns nil for other statements.
func parseRefresh(sql string) *pg.RefreshMatViewStmt {
	if !refreshWord.MatchString(sql) {
		return nil
	}

	tree, err := pg.Parse(sql)
	if err != nil || len(tree.GetStmts()) != 1 {
		return nil
	}
	return tree.GetStmts()[0].GetStmt().GetRefreshMatViewStmt()
}

func formatRefreshWithoutData(refresh *pg.RefreshMatViewStmt) string {
	return "REFRESH MATERIALIZED VIEW " + sqltree.RangeVarSQL(refresh.GetRelation()) + " WITH NO DATA"
}

// checkConcurrentRefreshes stores an error in the outcomes of those that the view no longer allows.
func (t tablePair) checkConcurrentRefreshes(workload Workload, outcomes []outcome) {
	refusal := t.findRefreshRefusal()
	if refusal == nil {
		return
	}

	for i, statement := range workload.Statements {
		refresh := parseRefresh(statement.Text)
		if refresh.GetConcurrent() && t.before.Key.isNamedBy(refresh.GetRelation()) && outcomes[i].err == nil {
			outcomes[i].err = refusal
		}
	}
}

// findRefreshRefusal returns nil unless the migration makes REFRESH … CONCURRENTLY fail.
func (t tablePair) findRefreshRefusal() *ServerError {
	// The copy of an old view may be unfilled although the real one is not.
	becomesUnfilled := t.after.IsUnfilled && (!t.before.IsUnfilled || t.after.OID != t.before.OID)

	switch {
	case becomesUnfilled:
		return &ServerError{Code: pgerrcode.FeatureNotSupported, Message: "the view is left WITH NO DATA"}
	case t.losesRefreshIndex():
		const message = "the view has no unique index that CONCURRENTLY can use"
		view := Object{Table: t.after.Key}
		return &ServerError{Code: pgerrcode.ObjectNotInPrerequisiteState, Message: message, Cause: view}
	}
	return nil
}

func (t tablePair) losesRefreshIndex() bool {
	return t.staysMaterialisedView() &&
		catalog.CanRefreshConcurrently(t.before.Indexes) &&
		!catalog.CanRefreshConcurrently(t.after.Indexes)
}

func (t tablePair) staysMaterialisedView() bool {
	return t.before.Kind == catalog.MaterialisedView && t.after.Kind == catalog.MaterialisedView
}
