// Package rowcheck writes the queries that find the rows because of which PostgreSQL refuses a constraint or a unique index.
// The linter runs them before a migration, and a run after its failure. The package opens no connection. Read rowcheck.go first.
package rowcheck

import (
	"fmt"
	"strings"

	"github.com/jackc/pgerrcode"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Requirement is a condition that the existing rows must meet. Otherwise PostgreSQL refuses the statement.
type Requirement struct {
	Code               string       // SQLSTATE of PostgreSQL's error
	OffendingRowsSQL   string       // the query that finds the rows that do not meet the condition
	ValueCountsSQL     string       // counts the values of a foreign key, in case the referenced table is in another state
	Table              string       // key of the table with these rows; empty for the table of the statement
	Columns            []string     // of this table, whose values can be corrected; may be empty
	CascadesDeletes    bool         // the foreign key says that rows without the other row should not exist
	Problem            string       // of the offending rows, in words
	ReferencedTable    *pg.RangeVar // by a foreign key
	ReferringRowsSQL   string       // finds all rows that refer to another one, in case the referenced table is new and so has none
	IsOptional         bool         // an uncounted requirement is not worth a warning
	RunsSystemCodeOnly bool         // OffendingRowsSQL runs only PostgreSQL's own code, whatever the types of the columns are
}

// ListRequirements returns the requirements of a CREATE UNIQUE INDEX or ALTER TABLE. primaryKey returns the columns of a table's
// primary key. It is needed for foreign keys that do not name the referenced columns.
func ListRequirements(n *pg.Node, primaryKey func(*pg.RangeVar) []string) (requirements []Requirement) {
	if i := n.GetIndexStmt(); i.GetUnique() {
		keys := ops.Map(i.GetIndexParams(), func(p *pg.Node) string {
			if e := p.GetIndexElem().GetExpr(); e != nil {
				return "(" + sqltree.ExpressionSQL(e) + ")"
			}
			return sqltree.QuoteIdentifier(p.GetIndexElem().GetName())
		})
		return []Requirement{UniqueRequirement(i.GetRelation(), keys, i.GetNullsNotDistinct(), i.GetWhereClause())}
	}
	relation := n.GetAlterTableStmt().GetRelation()
	for _, c := range sqltree.AlterCommands(n) {
		if c.GetSubtype() == pg.AlterTableType_AT_SetNotNull {
			requirements = append(requirements, notNullRequirement(relation, sqltree.QuoteIdentifier(c.GetName())))
		}
		constraints := []*pg.Constraint{c.GetDef().GetConstraint()}
		column := c.GetDef().GetColumnDef()
		for _, inline := range column.GetConstraints() {
			constraints = append(constraints, sqltree.AsTableConstraint(inline.GetConstraint(), column.GetColname()))
		}
		for _, con := range constraints {
			requirements = append(requirements, constraintRequirements(relation, con, primaryKey)...)
		}
	}
	return requirements
}

func constraintRequirements(relation *pg.RangeVar, con *pg.Constraint, primaryKey func(*pg.RangeVar) []string) []Requirement {
	if con.GetSkipValidation() || con.GetIndexname() != "" {
		return nil
	}
	keys := ops.Map(sqltree.StringValues(con.GetKeys()), sqltree.QuoteIdentifier)
	switch con.GetContype() {
	case pg.ConstrType_CONSTR_CHECK:
		return []Requirement{{
			Code:             pgerrcode.CheckViolation,
			OffendingRowsSQL: "SELECT * FROM " + sqltree.RangeVarSQL(relation) + " WHERE NOT (" + sqltree.ExpressionSQL(con.GetRawExpr()) + ")",
			Columns:          sqltree.ReferencedColumns(con.GetRawExpr()),
			Problem:          "the CHECK is false for them",
		}}
	case pg.ConstrType_CONSTR_UNIQUE:
		return []Requirement{UniqueRequirement(relation, keys, con.GetNullsNotDistinct(), nil)}
	case pg.ConstrType_CONSTR_PRIMARY:
		requirements := []Requirement{UniqueRequirement(relation, keys, nullsNotDistinct, nil)}
		for _, column := range keys {
			requirements = append(requirements, notNullRequirement(relation, column))
		}
		return requirements
	case pg.ConstrType_CONSTR_EXCLUSION:
		return []Requirement{exclusionRequirement(relation, con)}
	case pg.ConstrType_CONSTR_FOREIGN:
		return []Requirement{foreignKeyRequirement(sqltree.RangeVarSQL(relation), con, primaryKey)}
	}
	return nil
}

// notNullRequirement expects the column as SQL.
func notNullRequirement(relation *pg.RangeVar, column string) Requirement {
	return Requirement{
		Code:             pgerrcode.NotNullViolation,
		OffendingRowsSQL: fmt.Sprintf("SELECT * FROM %s WHERE %s IS NULL", sqltree.RangeVarSQL(relation), column),
		Columns:          sqltree.ReferencedColumns(sqltree.ParseExpression(column)),
		Problem:          column + " is NULL",
	}
}

// nullsNotDistinct is the value of UniqueRequirement's parameter areNullsEqual for a key in which NULL equals NULL.
const nullsNotDistinct = true

// UniqueRequirement finds values that occur more than once. NULL equals NULL only if areNullsEqual is true.
func UniqueRequirement(table *pg.RangeVar, columns []string, areNullsEqual bool, where *pg.Node) Requirement {
	var conditions []string
	if where != nil {
		conditions = append(conditions, "("+sqltree.ExpressionSQL(where)+")")
	}
	if !areNullsEqual {
		conditions = append(conditions, ops.Map(columns, func(c string) string { return c + " IS NOT NULL" })...)
	}
	keys, from := strings.Join(columns, ", "), sqltree.RangeVarSQL(table)
	if len(conditions) > 0 {
		from += " WHERE " + strings.Join(conditions, " AND ")
	}
	return Requirement{
		Code:             pgerrcode.UniqueViolation,
		OffendingRowsSQL: fmt.Sprintf("SELECT %s, count(*) FROM %s GROUP BY %s HAVING count(*) > 1", keys, from, keys),
		Columns:          sqltree.ReferencedColumns(sqltree.ParseExpression(columns[len(columns)-1])),
		Problem:          keys + " exists more than once",
	}
}

// exclusionRequirement finds rows for which all operators of an exclusion constraint are true with another row.
func exclusionRequirement(table *pg.RangeVar, con *pg.Constraint) Requirement {
	values, conditions := []string{"ctid AS row_id"}, []string{"a.row_id <> b.row_id"}
	for i, exclusion := range con.GetExclusions() {
		parts := exclusion.GetList().GetItems()
		element := parts[0].GetIndexElem()
		value := sqltree.QuoteIdentifier(element.GetName())
		if element.GetExpr() != nil {
			value = "(" + sqltree.ExpressionSQL(element.GetExpr()) + ")"
		}
		operator := sqltree.UnqualifiedName(parts[1].GetList().GetItems())
		values = append(values, fmt.Sprintf("%s AS value%d", value, i))
		conditions = append(conditions, fmt.Sprintf("a.value%d %s b.value%[1]d", i, operator))
	}
	where := "true"
	if con.GetWhereClause() != nil {
		where = sqltree.ExpressionSQL(con.GetWhereClause())
	}
	rows := "(SELECT " + strings.Join(values, ", ") + " FROM " + sqltree.RangeVarSQL(table) + " WHERE " + where + ")"
	return Requirement{
		Code:             pgerrcode.ExclusionViolation,
		OffendingRowsSQL: "SELECT * FROM " + rows + " a WHERE EXISTS (SELECT FROM " + rows + " b WHERE " + strings.Join(conditions, " AND ") + ")",
		Problem:          "they exclude each other",
	}
}

// cascadeAction is FKCONSTR_ACTION_CASCADE.
const cascadeAction = "c"

// foreignKeyRequirement finds the rows whose key does not exist in the referenced table. If the referenced columns are unknown,
// it counts the keys instead, so that people can compare them.
func foreignKeyRequirement(table string, con *pg.Constraint, primaryKey func(*pg.RangeVar) []string) Requirement {
	columns, referencedColumns := sqltree.StringValues(con.GetFkAttrs()), sqltree.StringValues(con.GetPkAttrs())
	if len(referencedColumns) == 0 {
		referencedColumns = primaryKey(con.GetPktable())
	}
	referencedTable, keys := sqltree.RangeVarSQL(con.GetPktable()), sqltree.QuoteIdentifiers(columns)
	requirement := Requirement{
		Code:            pgerrcode.ForeignKeyViolation,
		ValueCountsSQL:  fmt.Sprintf("SELECT %s, count(*) FROM %s GROUP BY %s ORDER BY count(*) DESC", keys, table, keys),
		Columns:         columns,
		CascadesDeletes: con.GetFkDelAction() == cascadeAction,
		Problem:         referencedTable + " has no such row",
		ReferencedTable: con.GetPktable(),
	}
	isNotNull := ops.Map(columns, func(name string) string { return "o." + sqltree.QuoteIdentifier(name) + " IS NOT NULL" })
	from := table + " o WHERE " + strings.Join(isNotNull, " AND ")
	requirement.ReferringRowsSQL = fmt.Sprintf("SELECT %s, count(*) FROM %s GROUP BY %s", keys, from, keys)
	if len(referencedColumns) != len(columns) {
		requirement.OffendingRowsSQL = requirement.ValueCountsSQL
		return requirement
	}
	var isEqual []string
	for i := range columns {
		isEqual = append(isEqual, "r."+sqltree.QuoteIdentifier(referencedColumns[i])+" = o."+sqltree.QuoteIdentifier(columns[i]))
	}
	requirement.OffendingRowsSQL = fmt.Sprintf("SELECT %s, count(*) FROM %s AND NOT EXISTS (SELECT FROM %s r WHERE %s) GROUP BY %s",
		keys, from, referencedTable, strings.Join(isEqual, " AND "), keys)
	return requirement
}
