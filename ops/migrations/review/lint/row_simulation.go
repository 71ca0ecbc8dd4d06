package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// rowChanges has the statements by which the plan has changed the rows of a table. With them, dbbot can count before the plan the rows
// because of which a later statement fails, for example rows that a backfill leaves without a value.
type rowChanges struct {
	statements []*pg.Node // UPDATE and DELETE, in order
	hasInserts bool       // the table has further rows, which nobody can count before the plan
	isUnknown  bool       // other statements have changed rows, too
}

// maxSimulatedChanges limits the statements of one table, because each later query nests all of them.
const maxSimulatedChanges = 50

// recordRowChanges records which rows the statement changes.
func (j *judgedStatement) recordRowChanges() {
	if !slices.ContainsFunc(j.locks, func(l locking.Lock) bool { return l.Mode == locking.RowExclusive }) {
		return
	}

	n := j.schema.AddSchemasToNames(j.Node)
	changed := j.schema.KeyOfRelation(findWrittenRelation(n))
	for _, l := range j.locks {
		if l.Mode != locking.RowExclusive {
			continue
		}
		c := j.plan.rowChanges[l.Relation]
		if n.GetInsertStmt() != nil {
			c.hasInserts = true
		} else {
			c.statements = append(c.statements, n)
		}
		isPartitioned := len(j.schema.Tables[l.Relation].Partitions) > 0
		c.isUnknown = c.isUnknown || l.Relation != changed || isPartitioned || !canSimulateChange(n)
		c.isUnknown = c.isUnknown || len(c.statements) > maxSimulatedChanges
		j.plan.rowChanges[l.Relation] = c
	}
}

func canSimulateChange(n *pg.Node) bool {
	isUpsert := n.GetInsertStmt().GetOnConflictClause().GetAction() == pg.OnConflictAction_ONCONFLICT_UPDATE
	if isUpsert || (n.GetSelectStmt() == nil && findWithClause(n) != nil) {
		return false
	}
	return !slices.ContainsFunc(n.GetUpdateStmt().GetTargetList(), func(target *pg.Node) bool {
		t := target.GetResTarget()
		return len(t.GetIndirection()) > 0 || t.GetVal().GetMultiAssignRef() != nil || t.GetVal().GetSetToDefault() != nil
	})
}

// rowsAfterPlanSQL returns a query for the rows that the table has after the previous statements of the plan. It returns "" if these have
// added no columns and changed no rows, or if nobody knows the rows.
func (j *judgedStatement) rowsAfterPlanSQL(key string) string {
	t := j.schema.WithAddedColumns(key, j.Node)
	addedColumns := ""
	for _, c := range t.Columns {
		if c.FilledValueSQL != "" {
			addedColumns += ", " + c.FilledValueSQL + " AS " + sqltree.QuoteIdentifier(c.Name)
		}
	}
	changes := j.plan.rowChanges[key]
	if addedColumns == "" && len(changes.statements) == 0 || changes.isUnknown {
		return ""
	}
	rows := "SELECT *" + addedColumns + " FROM " + sqltree.TableSQL(schema.SplitKey(key))
	for _, n := range changes.statements {
		rows = rowsAfterStatementSQL(t, n, rows)
	}
	return rows
}

// rowsAfterStatementSQL returns a query for the rows of the given query after an UPDATE or a DELETE.
func rowsAfterStatementSQL(t schema.Table, n *pg.Node, rows string) string {
	where, otherTables := sqltree.SearchCondition(n)
	relation := cmp.Or(n.GetUpdateStmt().GetRelation(), n.GetDeleteStmt().GetRelation())
	alias := sqltree.QuoteIdentifier(cmp.Or(relation.GetAlias().GetAliasname(), relation.GetRelname()))
	isChanged := matchSQL(otherTables, where)
	if n.GetDeleteStmt() != nil {
		return "SELECT * FROM (" + rows + ") " + alias + " WHERE " + isChanged + " IS NOT TRUE"
	}
	newValues := map[string]string{}
	for _, target := range n.GetUpdateStmt().GetTargetList() {
		value := sqltree.ExpressionSQL(target.GetResTarget().GetVal())
		if len(otherTables) > 0 {
			value = strings.TrimSuffix(sqltree.SelectSQL(target.GetResTarget().GetVal(), otherTables, where), ";") + " LIMIT 1"
		}
		newValues[target.GetResTarget().GetName()] = value
	}
	columns := ops.Map(t.Columns, func(c schema.Column) string {
		name := sqltree.QuoteIdentifier(c.Name)
		if newValues[c.Name] == "" {
			return alias + "." + name
		}
		return fmt.Sprintf("CASE WHEN %s THEN CAST((%s) AS %s) ELSE %s.%s END AS %s", isChanged, newValues[c.Name], c.Type, alias, name, name)
	})
	return "SELECT " + strings.Join(columns, ", ") + " FROM (" + rows + ") " + alias
}

// matchSQL returns the condition under which an UPDATE or DELETE changes a row.
func matchSQL(otherTables []*pg.Node, where *pg.Node) string {
	switch {
	case len(otherTables) > 0:
		return "EXISTS (" + strings.TrimSuffix(sqltree.SelectSQL(sqltree.NullNode(), otherTables, where), ";") + ")"
	case where != nil:
		return "(" + sqltree.ExpressionSQL(where) + ")"
	}
	return "true"
}

// readFromRowsAfterPlan changes a query so that it reads the rows that the table will have after the previous statements of the plan.
func (j *judgedStatement) readFromRowsAfterPlan(query, key string) string {
	rows := j.rowsAfterPlanSQL(key)
	if rows == "" {
		return query
	}
	_, name := schema.SplitKey(key)
	from, subquery := " FROM "+sqltree.TableSQL(schema.SplitKey(key)), " FROM ("+rows+") "
	return strings.NewReplacer(from+" o ", subquery+"o ", from+" r ", subquery+"r ", from+" ", subquery+sqltree.QuoteIdentifier(name)+" ").Replace(query)
}

// areOldRowsKnown reports whether dbbot knows what the previous statements of the plan make of the rows that the table has now.
func (j *judgedStatement) areOldRowsKnown(key string) bool {
	changes, isRecorded := j.plan.rowChanges[key]
	return !j.schema.HaveRowsChanged(key) || isRecorded && !changes.isUnknown
}

// fromAndWhereSQL returns the part after FROM of a query for the rows that match a condition.
func fromAndWhereSQL(r *pg.RangeVar, where *pg.Node) string {
	from := sqltree.RangeVarSQL(r)
	if alias := r.GetAlias().GetAliasname(); alias != "" {
		from += " " + sqltree.QuoteIdentifier(alias)
	}
	if where != nil {
		from += " WHERE " + sqltree.ExpressionSQL(where)
	}
	return from
}

// formatCurrentRows is like fromAndWhereSQL, for the rows that the table has after the previous statements of the plan.
func (j *judgedStatement) formatCurrentRows(relation *pg.RangeVar, where *pg.Node) string {
	key := j.schema.KeyOfRelation(relation)
	rows := j.rowsAfterPlanSQL(key)
	if rows == "" {
		return fromAndWhereSQL(relation, where)
	}

	isDelete := func(n *pg.Node) bool { return n.GetDeleteStmt() != nil }
	if where != nil && slices.ContainsFunc(j.plan.rowChanges[key].statements, isDelete) {
		rows += " OFFSET 0" // keeps the condition away from rows that the plan has deleted
	}

	alias := cmp.Or(relation.GetAlias().GetAliasname(), relation.GetRelname())
	return "(" + rows + ") " + fromAndWhereSQL(&pg.RangeVar{Relname: alias}, where)
}

func buildRelation(key string) *pg.RangeVar {
	schemaName, name := schema.SplitKey(key)
	return &pg.RangeVar{Schemaname: schemaName, Relname: name}
}

func formatTableKey(key string) string {
	return sqltree.TableSQL(schema.SplitKey(key))
}
