package lint

import (
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// findAnalysisError finds a statement that PostgreSQL refuses when it analyzes its names and types.
func (j *judgedStatement) findAnalysisError() Finding {
	if j.isInDoBlock() || len(j.Text) > maxInsertBytes || j.HasSecret() || !j.schema.ResolvesNamesAsBeforePlan(j.Node) {
		return Finding{}
	}
	for _, query := range j.queriesWithSameNames() {
		problem, isAnalyzed := j.schema.AnalyzedQueries[query]
		if problem != "" {
			return Finding{}.withMessage("PostgreSQL says: %s.", truncateText(problem))
		}
		if !isAnalyzed && len(j.plan.queriesToAnalyze) < maxCountQueries {
			j.plan.queriesToAnalyze = append(j.plan.queriesToAnalyze, query)
		}
	}
	return Finding{}
}

// queriesWithSameNames returns the statement if it is a query or changes rows. For others, it returns queries with their expressions.
func (j *judgedStatement) queriesWithSameNames() (queries []string) {
	conditionQuery := func(r *pg.RangeVar, condition *pg.Node) {
		if condition != nil {
			queries = append(queries, "SELECT FROM "+sqltree.RangeVarSQL(r)+" WHERE "+sqltree.ExpressionSQL(condition))
		}
	}
	switch n := j.Node.GetNode().(type) {
	case *pg.Node_SelectStmt, *pg.Node_InsertStmt, *pg.Node_UpdateStmt, *pg.Node_DeleteStmt, *pg.Node_MergeStmt:
		return []string{j.Text}
	case *pg.Node_ViewStmt:
		return []string{sqltree.Deparse(n.ViewStmt.GetQuery())}
	case *pg.Node_CreateTableAsStmt:
		if n.CreateTableAsStmt.GetQuery().GetSelectStmt() != nil {
			return []string{sqltree.Deparse(n.CreateTableAsStmt.GetQuery())}
		}
	case *pg.Node_IndexStmt:
		conditionQuery(n.IndexStmt.GetRelation(), n.IndexStmt.GetWhereClause())
		for _, p := range n.IndexStmt.GetIndexParams() {
			if e := p.GetIndexElem().GetExpr(); e != nil {
				queries = append(queries, "SELECT "+sqltree.ExpressionSQL(e)+" FROM "+sqltree.RangeVarSQL(n.IndexStmt.GetRelation()))
			}
		}
	case *pg.Node_CreatePolicyStmt:
		conditionQuery(n.CreatePolicyStmt.GetTable(), n.CreatePolicyStmt.GetQual())
		conditionQuery(n.CreatePolicyStmt.GetTable(), n.CreatePolicyStmt.GetWithCheck())
	case *pg.Node_CreateStmt:
		for _, e := range n.CreateStmt.GetTableElts() {
			queries = append(queries, j.newColumnQueries(e.GetColumnDef())...)
		}
	case *pg.Node_AlterTableStmt:
		addsColumn := sqltree.HasAlterCommand(j.Node, pg.AlterTableType_AT_AddColumn) // other commands may use it
		for _, c := range sqltree.AlterCommands(j.Node) {
			queries = append(queries, j.newColumnQueries(c.GetDef().GetColumnDef())...)
			if !addsColumn {
				conditionQuery(n.AlterTableStmt.GetRelation(), c.GetDef().GetConstraint().GetRawExpr())
				queries = append(queries, j.changedColumnQueries(c)...)
			}
		}
	}
	return queries
}

// newColumnQueries returns queries for the default of a new column, and for its reference to another table.
func (j *judgedStatement) newColumnQueries(d *pg.ColumnDef) (queries []string) {
	name := sqltree.UnqualifiedTypeName(d.GetTypeName())
	typeName := sqltree.SerialTypes[name]
	if typeName == "" && name != "" {
		typeName = sqltree.TypeSQL(d.GetTypeName())
	}
	if c := sqltree.FindConstraint(d, pg.ConstrType_CONSTR_DEFAULT); c != nil {
		queries = append(queries, castQuery(c.GetRawExpr(), typeName))
	}
	if c := sqltree.FindConstraint(d, pg.ConstrType_CONSTR_FOREIGN); c != nil {
		queries = append(queries, j.referenceQuery(c, typeName)...)
	}
	return queries
}

// changedColumnQueries returns queries for the new default of a column, for USING, and for a new foreign key.
func (j *judgedStatement) changedColumnQueries(c *pg.AlterTableCmd) []string {
	t := j.schema.Tables[j.alteredTable()]
	column, isKnown := t.Column(c.GetName())
	foreignKey := c.GetDef().GetConstraint()
	switch {
	case c.GetSubtype() == pg.AlterTableType_AT_ColumnDefault && isKnown && c.GetDef() != nil:
		return []string{castQuery(c.GetDef(), column.Type)}
	case c.GetSubtype() == pg.AlterTableType_AT_AlterColumnType && c.GetDef().GetColumnDef().GetRawDefault() != nil:
		d := c.GetDef().GetColumnDef()
		table := sqltree.RangeVarSQL(j.Node.GetAlterTableStmt().GetRelation())
		return []string{castQuery(d.GetRawDefault(), sqltree.TypeSQL(d.GetTypeName())) + " FROM " + table}
	case len(foreignKey.GetFkAttrs()) == 1:
		column, isKnown = t.Column(sqltree.StringValues(foreignKey.GetFkAttrs())[0])
		if isKnown {
			return j.referenceQuery(foreignKey, column.Type)
		}
	}
	return nil
}

// castQuery uses an explicit cast, which PostgreSQL allows in more cases than the implicit one of the statement.
func castQuery(value *pg.Node, typeName string) string {
	return "SELECT CAST((" + sqltree.ExpressionSQL(value) + ") AS " + typeName + ")"
}

// referenceQuery compares the referenced column with a value of the referring column's type.
func (j *judgedStatement) referenceQuery(foreignKey *pg.Constraint, typeName string) []string {
	t, isKnown := j.schema.Tables[j.schema.KeyOfRelation(foreignKey.GetPktable())]
	columns := sqltree.StringValues(foreignKey.GetPkAttrs())
	if len(columns) == 0 {
		columns = t.PrimaryKey()
	}
	if !isKnown || len(columns) != 1 {
		return nil
	}
	table, column := sqltree.RangeVarSQL(foreignKey.GetPktable()), sqltree.QuoteIdentifier(columns[0])
	return []string{"SELECT FROM " + table + " WHERE " + column + " = CAST(NULL AS " + typeName + ")"}
}

// isInDoBlock reports whether the names in the statement may be variables, which a query would take for columns.
func (j *judgedStatement) isInDoBlock() bool {
	return j.file.Script.Statements[j.index].Node.GetDoStmt() != nil
}
