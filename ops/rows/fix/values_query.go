package fix

import (
	"fmt"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// maxComparedRows is the most rows whose values people read before they approve a statement.
const maxComparedRows = 10

// buildValuesQuery returns a SELECT for the rows that a DELETE removes, or for the old and new values of an UPDATE. It returns "" if
// there are too many rows. Only a login for queries may run it, which cannot read hidden columns.
func (s StatementParts) buildValuesQuery(own relation.RowGroup) string {
	if len(own.Keys) == 0 || len(own.Keys) > maxComparedRows {
		return ""
	}

	alias := sqltree.QuoteIdentifier(RelationAlias(s.Relation))
	columnSQL := func(name string) string { return alias + "." + sqltree.QuoteIdentifier(name) }
	values := []string{alias + ".*"}
	if !own.IsDeleted() {
		values = ops.Map(own.Table.KeyColumns, columnSQL)
	}

	for _, set := range s.Assignments {
		target := set.GetResTarget()
		column := own.Table.FindColumn(target.GetName())
		if column == nil {
			return ""
		}

		values = append(values, columnSQL(column.Name)+" AS "+sqltree.QuoteIdentifier("old "+column.Name))
		if value := formatNewValue(target); value != "" {
			values = append(values, fmt.Sprintf("(%s)::%s AS %s", value, column.Type, sqltree.QuoteIdentifier("new "+column.Name)))
		}
	}

	sql, err := s.buildSelectSQL("SELECT " + strings.Join(values, ", ") + " ORDER BY " +
		relation.JoinWithCommas(own.Table.KeyColumns, columnSQL))
	if err != nil {
		return ""
	}
	return sql
}

// formatNewValue returns "" if an assignment has no expression for the whole column.
func formatNewValue(target *pg.ResTarget) string {
	value := target.GetVal()
	if len(target.GetIndirection()) > 0 || value.GetSetToDefault() != nil || value.GetMultiAssignRef() != nil {
		return ""
	}
	return sqltree.ExpressionSQL(value)
}
