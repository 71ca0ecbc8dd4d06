package explain

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// The planner would run the functions that a policy calls. So dbbot plans as a role without policies, and writes their conditions
// into the statement, with a parameter for each such call.

// RowPolicy combines the policies under which the role of a statement reads a table. The zero value hides no rows.
type RowPolicy struct {
	Names            []string   `json:"names"`
	Condition        Expression `json:"condition"`
	LeakproofColumns []string   `json:"leakproof"` // PostgreSQL may compare them before it has checked the policy
}

// planUnderPolicies returns false if no policy applies, or if the statement has no plan with them. The changed statement passes
// the same check for user code as any other.
func (r *Report) planUnderPolicies(ctx context.Context, reader *postgres.Reader, role ask.Role, p plannableStatement) bool {
	if p.roleOID == "" || r.hasPolicies || len(r.ListOmittedPolicies()) == 0 {
		return false
	}
	tree, err := pg.Parse(p.sql)
	if err != nil {
		return false
	}

	writer := policyWriter{PlanContext: r.PlanContext, lastParameter: p.parameterCount}
	writer.addPolicies(tree.GetStmts()[0].GetStmt(), maxViewDepth)
	p, fault := p.withTree(tree)
	if fault != nil {
		return false
	}

	attempt := *r
	attempt.hasPolicies = true
	attempt.planOnSearchPath(ctx, reader, role, p)
	if attempt.Fault == nil {
		*r = attempt
	}
	return r.hasPolicies
}

// ListOmittedPolicies returns the names of the row policies that may apply to the application, but are not in the plan.
func (r Report) ListOmittedPolicies() (names []string) {
	for _, table := range r.PlanContext.Tables {
		if !r.hasPolicies && !table.IsFiltered {
			names = append(names, table.Policy.Names...)
		}
	}
	return names
}

// maxViewDepth ends the recursion, because views can refer to each other.
const maxViewDepth = 4

type policyWriter struct {
	PlanContext
	lastParameter int
}

func (p *policyWriter) addPolicies(statement *pg.Node, viewDepth int) {
	var nodes []*pg.Node
	withNames, replaced := map[string]bool{}, map[[2]string]bool{}
	sqltree.Walk(statement, func(n *pg.Node) {
		nodes = append(nodes, n)
		for _, locking := range n.GetSelectStmt().GetLockingClause() {
			locking.GetLockingClause().LockedRels = nil // the names after FOR UPDATE OF must not become subqueries
		}
		withNames[n.GetCommonTableExpr().GetCtename()] = true
	})

	for _, n := range nodes {
		switch update, deletion, source := n.GetUpdateStmt(), n.GetDeleteStmt(), n.GetRangeVar(); {
		case update != nil:
			update.WhereClause = p.addCondition(update.GetRelation(), update.GetWhereClause())
		case deletion != nil:
			deletion.WhereClause = p.addCondition(deletion.GetRelation(), deletion.GetWhereClause())
		case source == nil, source.GetSchemaname() == "" && withNames[source.GetRelname()]:
		default:
			if rows := p.selectAllowedRows(p.findTable(source), viewDepth); rows != nil {
				alias := cmp.Or(source.GetAlias(), &pg.Alias{Aliasname: source.GetRelname()})
				n.Node = &pg.Node_RangeSubselect{RangeSubselect: &pg.RangeSubselect{Subquery: rows, Alias: alias}}
				replaced[[2]string{source.GetSchemaname(), source.GetRelname()}] = true
			}
		}
	}

	for _, n := range nodes { // a subquery has no schema
		if column := n.GetColumnRef(); len(column.GetFields()) == 3 && replaced[[2]string(sqltree.StringValues(column.Fields))] {
			column.Fields = column.Fields[1:]
		}
	}
}

func (p PlanContext) findTable(source *pg.RangeVar) PlanTable {
	table, _ := ops.Find(p.Tables, func(t PlanTable) bool {
		isInSchema := source.GetSchemaname() == t.Schema || source.GetSchemaname() == "" && t.IsInPath
		return isInSchema && source.GetRelname() == t.Name
	})
	return table
}

// selectAllowedRows returns nil if no policy applies.
func (p *policyWriter) selectAllowedRows(table PlanTable, viewDepth int) *pg.Node {
	if table.InvokerViewSQL != "" && viewDepth > 0 && fitsParserStack(table.InvokerViewSQL) {
		view := sqltree.ParseExpression("(" + strings.TrimSuffix(table.InvokerViewSQL, ";") + ")").GetSubLink().GetSubselect()
		p.addPolicies(view, viewDepth-1)
		return view
	}

	rows := table.Policy.Condition.parse("* FROM " + table.SQL + " WHERE")
	if rows == nil {
		return nil
	}
	sqltree.Walk(rows.GetWhereClause(), p.replaceCall)
	for _, term := range splitTerms(rows.GetWhereClause(), pg.BoolExprType_AND_EXPR) {
		if term.GetSubLink() != nil { // PostgreSQL never turns the subquery of a policy into a join, and IS TRUE prevents that too
			test := &pg.BooleanTest{Arg: &pg.Node{Node: term.GetNode()}, Booltesttype: pg.BoolTestType_IS_TRUE}
			term.Node = &pg.Node_BooleanTest{BooleanTest: test}
		}
	}
	return &pg.Node{Node: &pg.Node_SelectStmt{SelectStmt: rows}}
}

// addCondition is for the target of an UPDATE or DELETE, which cannot be a subquery.
func (p *policyWriter) addCondition(target *pg.RangeVar, where *pg.Node) *pg.Node {
	condition := p.selectAllowedRows(p.findTable(target), 0).GetSelectStmt().GetWhereClause()
	if condition == nil || where == nil {
		return cmp.Or(condition, where)
	}
	return pg.MakeBoolExprNode(pg.BoolExprType_AND_EXPR, []*pg.Node{condition, where}, 0)
}

func (p *policyWriter) replaceCall(n *pg.Node) {
	name := strings.Join(sqltree.StringValues(n.GetFuncCall().GetFuncname()), ".")
	resultType := p.ResultTypes[name]
	if name == "current_setting" { // only the sessions of the application have its settings
		resultType = "pg_catalog.text"
	}
	if resultType != "" {
		p.lastParameter++
		n.Node = newTypedParameter(p.lastParameter, resultType).GetNode()
	}
}

// parsePolicy returns nil unless the plan has a policy for the table.
func (t tableScan) parsePolicy() *pg.Node {
	if !t.report.hasPolicies || !t.table.IsNamed {
		return nil
	}
	return t.table.Policy.Condition.parse("WHERE").GetWhereClause()
}

// isBlockedByPolicy reports whether PostgreSQL must check the policy before it compares a key, and so cannot use its index.
func (t tableScan) isBlockedByPolicy(key indexKey) bool {
	policy := t.parsePolicy()
	if policy == nil || !key.needsGIN() && slices.Contains(t.table.Policy.LeakproofColumns, key.column) {
		return false
	}
	isOfPolicy := func(column string) bool { return slices.Contains(sqltree.ReferencedColumns(policy), column) }
	return !slices.ContainsFunc(sqltree.ReferencedColumns(sqltree.ParseExpression(key.sql)), isOfPolicy)
}

// remarkOnPolicy says how a policy keeps the step from using an index.
func (t tableScan) remarkOnPolicy() []PlanRemark {
	policy, names := t.parsePolicy(), t.table.Policy.Names
	if policy == nil || !t.report.ReadsFarMoreThanItReturns() {
		return nil
	}

	r := PlanRemark{Title: "A row policy slows this statement down"}
	subject := fmt.Sprintf("The row policy of %s (%s)", ops.PrintableName(t.table.Name), ops.JoinNames(names, len(names)))
	required, alternatives := t.findSearchKeys(t.node.IndexCondition, t.node.RecheckCondition, t.node.Filter)
	blocked, isBlocked := ops.Find(slices.Concat(required, alternatives), t.isBlockedByPolicy)
	switch {
	case !t.node.hasIndexCondition() && hasLookupForEachRow(policy):
		r.Problem = subject + " checks the rows one by one, so it cannot use an index."
		r.Fix = ops.Words("Write it as column = ANY (ARRAY(SELECT …)), or filter by that column in the statement too. Then index the column.")
	case isBlocked:
		key := ops.PrintableName(cmp.Or(blocked.column, "an expression"))
		r.Problem = subject + " must be checked first, so the condition on " + key + " cannot use an index."
		r.Fix = ops.Words("Add a plain comparison that selects few rows, or search in a SECURITY DEFINER function that checks the access itself.")
	default:
		return nil
	}
	return []PlanRemark{r}
}

// hasLookupForEachRow finds IN (SELECT …), EXISTS, and functions that get a column.
func hasLookupForEachRow(condition *pg.Node) (has bool) {
	sqltree.Walk(condition, func(n *pg.Node) {
		kind := n.GetSubLink().GetSubLinkType()
		passesColumn := n.GetFuncCall() != nil && len(sqltree.ReferencedColumns(n)) > 0
		has = has || passesColumn || kind == pg.SubLinkType_ANY_SUBLINK || kind == pg.SubLinkType_EXISTS_SUBLINK
	})
	return has
}
