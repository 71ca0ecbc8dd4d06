package reverse

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog"
)

// This file compares saved rows with present ones, for the statements of an undo and for its preview.

// buildValueSQL converts a saved text back. field is key, was or became.
func (s SavedColumn) buildValueSQL(field string) string {
	return fmt.Sprintf("(k.%s ->> %s)::%s", field, s.buildFieldSQL(), s.Type)
}

// buildHasValueSQL compares texts, because some types have no equality. Both sides use the session's formats. name is
// that of the column in t.
func (s SavedColumn) buildHasValueSQL(name, field string) string {
	return fmt.Sprintf(`t.%s::text COLLATE "C" IS NOT DISTINCT FROM %s::text`, name, s.buildValueSQL(field))
}

// A naming says what a column is called in t.
type naming func(SavedColumn) string

func getNameBefore(c SavedColumn) string { return c.Name }
func getNameAfter(c SavedColumn) string  { return c.NameAfter }

// buildMatchesSQL returns a condition: t has those values of the columns that a field of k has. A later time in a
// column such as updated_at matches too, because it belongs to the edit of another column.
func (s SavedTable) buildMatchesSQL(columns []SavedColumn, name naming, field string) string {
	conditions := ops.Map(columns, func(c SavedColumn) string {
		condition := "NOT k." + field + " ? " + c.buildFieldSQL() + " OR " + c.buildHasValueSQL(name(c), field)
		if s.isTimeColumn(c) {
			condition += fmt.Sprintf(" OR (t.%s > %s) IS TRUE", name(c), c.buildValueSQL("became"))
		}
		return "(" + condition + ")"
	})
	return cmp.Or(strings.Join(conditions, "\n  AND "), "true")
}

func (s SavedTable) isTimeColumn(c SavedColumn) bool {
	return slices.Contains(s.TimeColumns, ops.UnquoteName(c.Name))
}

// listUpdatedColumns omits the dropped ones.
func (s SavedTable) listUpdatedColumns() []SavedColumn {
	return ops.Filter(s.listSurvivingColumns(), func(c SavedColumn) bool {
		return slices.Contains(s.UpdatedColumns, ops.UnquoteName(c.Name))
	})
}

func (s SavedTable) buildIsSavedSQL() string { return "k.relation = " + ops.QuoteLiteral(s.Name) }

func (s SavedTable) buildHasKeySQL() string { return s.buildKeyMatchSQL("t", getNameBefore) }

// buildKeyMatchSQL compares whole rows if a dropped table has no key.
func (s SavedTable) buildKeyMatchSQL(alias string, name naming) string {
	if len(s.listKey()) == 0 {
		present := joinMapped(s.Columns, ", ", func(c SavedColumn) string { return alias + "." + c.Name })
		saved := joinMapped(s.Columns, ", ", func(c SavedColumn) string { return c.buildValueSQL("was") })
		return "ROW(" + present + ")::text = ROW(" + saved + ")::text"
	}
	return joinMapped(s.listKey(), " AND ", func(c SavedColumn) string {
		return c.buildEqualitySQL(alias+"."+name(c), c.buildValueSQL("key"))
	})
}

// buildIsTakenSQL returns a condition: a row that none of these transactions has written has the unique values.
func (s SavedTable) buildIsTakenSQL(
	key UniqueKey, table string, name naming, wanted func(SavedColumn) string, transactions []string,
) string {
	sameSQL := joinMapped(ops.Map(key.Columns, s.findColumn), " AND ", func(c SavedColumn) string {
		return c.buildEqualitySQL("o."+name(c), wanted(c))
	})
	return fmt.Sprintf("EXISTS (SELECT FROM ONLY %s o WHERE %s AND %s AND NOT (%s))",
		table, sameSQL, buildIsLaterSQL("o", transactions), s.buildKeyMatchSQL("o", name))
}

func buildIsLaterSQL(alias string, transactions []string) string {
	return alias + ".xmin::text NOT IN (" + joinMapped(transactions, ", ", ops.QuoteLiteral) + ")"
}

// buildIsOrphanSQL returns a condition: the wanted values refer to a row that does not exist.
func (s SavedTable) buildIsOrphanSQL(key ForeignKey, wanted func(SavedColumn) string) string {
	values := ops.Map(ops.Map(key.Columns, s.findColumn), wanted)
	return fmt.Sprintf("(%s) IS NOT NULL AND NOT EXISTS (SELECT FROM %s p WHERE %s)",
		strings.Join(values, ", "), key.ReferencedTable, key.buildReferenceSQL(values, "p"))
}

// buildReferenceSQL returns a condition: the values, one for each of Columns, refer to a row.
func (f ForeignKey) buildReferenceSQL(values []string, referencedAlias string) string {
	var matches []string
	for i, column := range f.ReferencedColumns {
		equals := catalog.QualifyOperator(f.OperatorSchemas[f.Columns[i]], "=")
		matches = append(matches, values[i]+" "+equals+" "+referencedAlias+"."+column)
	}
	return strings.Join(matches, " AND ")
}
