package compare

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"

	"github.com/jackc/pgerrcode"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// compareView judges a view that bypasses row security, and did so before the migration. Its query alone decides what its readers
// see. The linter reports views that begin to bypass it.
func (t tablePair) compareView(after *Snapshot) (findings []lint.Finding) {
	roles := after.catalogue.ListReaders(string(t.after.Key))
	if !t.before.BypassesRowSecurity || !t.after.BypassesRowSecurity || len(roles) == 0 {
		return nil
	}

	add := func(change, oldSQL, newSQL string) {
		findings = append(findings, lint.Finding{
			Rule: "no-row-security", Level: lint.Warning, Effect: access.ChangedView, Table: string(t.after.Key), Before: oldSQL, After: newSQL,
			Message: fmt.Sprintf("%s bypasses row security for %s, and %s.", t.after.Key, ops.JoinNames(roles, len(roles)), change),
		})
	}

	old, now := parseView(t.before.ViewSQL), parseView(t.after.ViewSQL)
	if old.filter != now.filter {
		add("has another filter", old.filter, now.filter)
		if access.FilterStaysTiedToCaller(old.condition, now.condition, old.onlyTable, roles) { // as for a policy
			findings[0].Level = lint.Note
		}
	}

	var newColumns []string
	for _, c := range t.after.Columns {
		oldSQL, existed := old.columns[c.Name]
		isSame := old.removeQualifier(oldSQL) == old.removeQualifier(now.columns[c.Name])
		if existed && !isSame { // the old expression may have hidden values
			add("shows other values in "+ops.PrintableName(c.Name), oldSQL, now.columns[c.Name])
		}
		if !now.mayDependOnUser && !t.before.hasColumn(c.Name) {
			newColumns = append(newColumns, c.Name)
		}
	}
	if len(newColumns) > 0 {
		add("now also shows "+ops.JoinNames(newColumns, len(newColumns)), "", "")
	}
	return findings
}

// addLostViewColumns reports the columns that a view lacks after it was dropped and created again. It warns only
// without recorded statements, which would show whether the application reads them.
func (t tablePair) addLostViewColumns(report *Report, hasStatements bool) {
	isLost := func(c catalog.Column) bool { return t.findColumnAfter(c.Number).Name == "" }
	names := ops.Map(ops.Filter(t.before.Columns, isLost), func(c catalog.Column) string { return c.Name })
	for _, name := range names {
		report.LostViewColumns = append(report.LostViewColumns, Object{t.before.Key, name})
	}
	if len(names) == 0 || hasStatements {
		return
	}

	report.Findings = append(report.Findings, lint.Finding{
		Rule: "drop-column", Level: lint.Warning, Table: string(t.after.Key),
		Message: fmt.Sprintf("The view %s no longer has %s.", t.after.Key, ops.JoinNames(names, len(names))),
		Why:     "Queries that read such a column fail.",
		Plural:  access.NewPlural("These views lose columns:", "Queries that read them fail.", t.after.Key.String()),
	})
}

type parsedView struct {
	columns         map[string]string // their SQL by name; those of a UNION are a part of its filter
	filter          string            // the query without its columns and its order
	condition       *pg.Node          // of its WHERE clause; may be nil
	onlyTable       string            // the name or alias of its table; empty if it has several
	mayDependOnUser bool
}

// removeQualifier removes the view's only table from the names of columns. PostgreSQL adds it when a second table is joined.
func (view parsedView) removeQualifier(sql string) string {
	if view.onlyTable == "" {
		return sql
	}
	return strings.ReplaceAll(sql, sqltree.QuoteIdentifier(view.onlyTable)+".", "")
}

func parseView(viewSQL string) parsedView {
	query := schema.ParseStatement(access.SimplifyCondition(viewSQL))
	if query == nil {
		return parsedView{filter: viewSQL}
	}

	view := parsedView{columns: map[string]string{}}
	for _, node := range query.GetSelectStmt().GetTargetList() {
		target := node.GetResTarget()
		name := cmp.Or(target.GetName(), sqltree.UnqualifiedName(target.GetVal().GetColumnRef().GetFields()))
		view.columns[name] = sqltree.ExpressionSQL(target.GetVal())
	}

	view.condition = query.GetSelectStmt().GetWhereClause()
	if from := query.GetSelectStmt().GetFromClause(); len(from) == 1 {
		view.onlyTable = cmp.Or(from[0].GetRangeVar().GetAlias().GetAliasname(), from[0].GetRangeVar().GetRelname())
	}

	query.GetSelectStmt().TargetList, query.GetSelectStmt().SortClause = nil, nil
	view.filter = strings.TrimSuffix(strings.TrimPrefix(sqltree.Deparse(query), "SELECT "), ";")
	sqltree.Walk(query, func(n *pg.Node) { view.mayDependOnUser = view.mayDependOnUser || access.MayAskForCaller(n) })
	return view
}

// PostgreSQL cannot plan REFRESH MATERIALIZED VIEW, and the view's query may generate any number of rows. So dbbot runs
// it WITH NO DATA, which checks the name and the owner. The catalogue shows whether CONCURRENTLY still works.

var refreshWord = lazyregexp.New(`(?i)\brefresh\b`)

// parseRefresh returns nil for other statements.
func parseRefresh(sql string) *pg.RefreshMatViewStmt {
	if !refreshWord.MatchString(sql) {
		return nil
	}
	return schema.ParseStatement(sql).GetRefreshMatViewStmt()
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
