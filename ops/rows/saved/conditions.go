package saved

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// This file compares saved rows with present ones, for their return and for its forecast. In all SQL, t is a row of the
// application's table, and k a saved row.

// buildValueSQL converts a saved text back. field is key, was or became.
func (c Column) buildValueSQL(field string) string {
	return fmt.Sprintf("(k.%s ->> %s)::%s", field, c.BuildFieldSQL(), c.Type)
}

func buildOldValueSQL(c Column) string { return c.buildValueSQL("was") }

// BuildObjectSQL returns a JSON object with a text for each column.
func BuildObjectSQL(columns []Column, value func(Column) string) string {
	const objectSQL = "pg_catalog.jsonb_object(ARRAY[%s]::text[], ARRAY[%s]::text[])"
	return fmt.Sprintf(objectSQL, joinMapped(columns, ", ", Column.BuildFieldSQL), joinMapped(columns, ", ", value))
}

func buildFieldsSQL(columns []Column) string {
	return "ARRAY[" + joinMapped(columns, ", ", Column.BuildFieldSQL) + "]::text[]"
}

func (t Table) getLiveName() TableName {
	if t.hasNamesAfter {
		return t.NameAfter
	}
	return t.Name
}

// nameLiveTable returns the table for a FROM clause.
func (t Table) nameLiveTable() string {
	if t.isPartitioned {
		return string(t.getLiveName())
	}
	return "ONLY " + string(t.getLiveName())
}

func (t Table) nameLiveColumn(c Column) string {
	if t.hasNamesAfter {
		return c.NameAfter
	}
	return c.Name
}

// buildHasValueSQL compares texts, because some types have no equality. Both sides use the session's formats.
func (t Table) buildHasValueSQL(c Column, field string) string {
	if t.hasNamesAfter && c.TypeAfter != "" { // the earlier type may not exist
		const castSQL = `%s::text COLLATE "C" IS NOT DISTINCT FROM k.%s ->> %s`
		return fmt.Sprintf(castSQL, c.Cast.Apply("t."+c.NameAfter), field, c.BuildFieldSQL())
	}

	const sameSQL = `t.%s::text COLLATE "C" IS NOT DISTINCT FROM %s::text`
	return fmt.Sprintf(sameSQL, t.nameLiveColumn(c), c.buildValueSQL(field))
}

// buildMatchesSQL returns a condition: t has those values of the columns that a field of k has. A later time of the
// last edit matches too, unless the change has set nothing else.
func (t Table) buildMatchesSQL(columns []Column, field string) string {
	editTimesSQL := buildFieldsSQL(ops.Filter(t.Columns, Column.isEditTime))
	conditions := ops.Map(columns, func(c Column) string {
		condition := "NOT k." + field + " ? " + c.BuildFieldSQL() + " OR " + t.buildHasValueSQL(c, field)
		if c.isEditTime() {
			condition += fmt.Sprintf(" OR (t.%s > %s AND k.became - %s <> '{}') IS TRUE",
				t.nameLiveColumn(c), c.buildValueSQL("became"), editTimesSQL)
		}
		return "(" + condition + ")"
	})
	return cmp.Or(strings.Join(conditions, "\n  AND "), "true")
}

// buildIsUneditedSQL returns a condition for an inserted row, which stays after any edit.
func (t Table) buildIsUneditedSQL() string {
	columns := ops.Filter(t.ListSurvivingColumns(), func(c Column) bool { return !c.IsKey && !c.isUnsaved })
	conditions := joinMapped(columns, "\n  AND ", func(c Column) string { return t.buildHasValueSQL(c, "became") })
	return cmp.Or(conditions, "true")
}

// BuildIsSavedSQL returns a condition: k belongs to the table.
func (t Table) BuildIsSavedSQL() string { return "k.relation = " + t.Name.FormatLiteral() }

// BuildHasKeySQL returns a condition: a row has the key of k. It compares whole rows if a dropped table has no key.
func (t Table) BuildHasKeySQL(alias string) string {
	if len(t.ListKey()) == 0 {
		present := joinMapped(t.Columns, ", ", func(c Column) string { return alias + "." + c.Name })
		return "ROW(" + present + ")::text = ROW(" + joinMapped(t.Columns, ", ", buildOldValueSQL) + ")::text"
	}
	return joinMapped(t.ListKey(), " AND ", func(c Column) string {
		if t.hasNamesAfter && c.TypeAfter != "" {
			c.Type = c.TypeAfter
			c.OperatorSchema = ""
		}
		return c.BuildEqualitySQL(alias+"."+t.nameLiveColumn(c), c.buildValueSQL("key"))
	})
}

// buildLookupSQL returns a subquery for the row t with the key of k, if it meets a condition. The statistics may be
// wrong after a large change, so OFFSET 0 leaves PostgreSQL no other way than the key's index.
func (t Table) buildLookupSQL(conditionSQL string) string {
	conditions := []string{t.BuildHasKeySQL("t")}
	if t.isNearlyEmpty {
		conditions = append(conditions, t.buildMayExistSQL())
	}
	if conditionSQL != "" {
		conditions = append(conditions, conditionSQL)
	}

	sql := "SELECT t.tableoid, t.ctid, t.xmin, t.* FROM " + t.nameLiveTable() + " t WHERE "
	sql += strings.Join(conditions, "\n  AND ")
	if t.suitsLookups() {
		sql += " OFFSET 0"
	}
	return sql
}

// suitsLookups is false if all rows are saved, or if the key has no index while they return.
func (t Table) suitsLookups() bool {
	savesAllRows := len(t.ListDroppedColumns()) > 0 && (t.IsDropped() || !t.IsPrefilled)
	return !savesAllRows && !t.lacksKeyIndex()
}

func (t Table) lacksKeyIndex() bool {
	key := ops.Map(t.ListKey(), getName)
	return slices.ContainsFunc(t.UniqueKeys, func(unique UniqueKey) bool {
		return unique.ReturnsLast && relation.ContainsAll(unique.Columns, key)
	})
}

// buildMayExistSQL reads a nearly empty table once. PostgreSQL finds all its indexes equally good, and the wrong one
// may still have many deleted rows for each value.
func (t Table) buildMayExistSQL() string {
	wanted := joinMapped(t.ListKey(), ", ", func(c Column) string { return c.buildValueSQL("key") })
	return fmt.Sprintf("(%s) IN (SELECT %s FROM %s)", wanted, joinMapped(t.ListKey(), ", ", getName), t.nameLiveTable())
}

// buildIsTakenSQL returns a condition: a later row has the unique values that k would get. wanted is such a value.
func (r Rows) buildIsTakenSQL(t Table, key UniqueKey, wanted func(Column) string) string {
	columns := ops.Map(key.Columns, t.FindColumn)
	sameSQL := joinMapped(columns, " AND ", func(c Column) string {
		return c.BuildEqualitySQL("o."+t.nameLiveColumn(c), wanted(c))
	})
	if key.parts != nil {
		rowSQL := joinMapped(columns, ", ", func(c Column) string { return wanted(c) + " AS " + c.Name })
		sameSQL = joinMapped(key.parts, " AND ", func(part keyPart) string {
			const partSQL = "(%s) %s (SELECT %[1]s FROM (SELECT %[3]s) wanted WHERE %s) AND %[4]s"
			return fmt.Sprintf(partSQL, part.valueSQL, part.operatorSQL, rowSQL, key.predicateSQL)
		})
	}

	sql := fmt.Sprintf("SELECT FROM %s o WHERE k.was ?| %s AND %s\n    AND %s AND NOT %s", t.nameLiveTable(),
		buildFieldsSQL(columns), sameSQL, r.Transactions.BuildIsOtherSQL("o"), r.buildGivesUpSQL(t, columns))
	if !key.ReturnsLast { // otherwise it has no index
		sql += " OFFSET 0"
	}
	return "EXISTS (" + sql + ")"
}

// buildGivesUpSQL returns a condition: the row o is saved too, and gets other values in these columns.
func (r Rows) buildGivesUpSQL(t Table, columns []Column) string {
	keySQL := BuildObjectSQL(t.ListKey(), func(c Column) string { return "o." + t.nameLiveColumn(c) + "::text" })
	const givesUpSQL = "%s IN (SELECT k.key FROM %s k WHERE %s AND k.became IS NOT NULL AND k.was ?| %s)"
	return fmt.Sprintf(givesUpSQL, keySQL, r.nameSource(t), t.BuildIsSavedSQL(), buildFieldsSQL(columns))
}

// buildIsOrphanSQL returns a condition: the wanted values refer to a row that does not exist.
func (t Table) buildIsOrphanSQL(key ForeignKey, wanted func(Column) string) string {
	values := ops.Map(ops.Map(key.Columns, t.FindColumn), wanted)
	return fmt.Sprintf("(%s) IS NOT NULL AND NOT EXISTS (SELECT FROM %s p WHERE %s)",
		strings.Join(values, ", "), key.ReferencedTable,
		key.buildReferenceSQL(values, qualify("p", key.ReferencedColumns)))
}

// buildMatchSQL returns a condition: one row refers to another.
func (f ForeignKey) buildMatchSQL(alias, referencedAlias string) string {
	return f.buildReferenceSQL(qualify(alias, f.Columns), qualify(referencedAlias, f.ReferencedColumns))
}

// buildReferenceSQL compares a value for each of Columns with one for each of ReferencedColumns.
func (f ForeignKey) buildReferenceSQL(values, referenced []string) string {
	var matches []string
	for i, column := range f.Columns {
		equals := catalog.QualifyOperator(f.OperatorSchemas[column], "=")
		matches = append(matches, values[i]+" "+equals+" "+referenced[i])
	}
	return strings.Join(matches, " AND ")
}

// buildChildrenSQL returns a lateral subquery for the rows c that refer to t. Without an index, it is part of one scan.
func (f ForeignKey) buildChildrenSQL() string {
	sql := "SELECT c.tableoid, c.ctid, c.xmin, c.* FROM " + string(f.Table) + " c WHERE " + f.buildMatchSQL("c", "t")
	if f.IsIndexed {
		sql += " OFFSET 0"
	}
	return "LATERAL (" + sql + ") c"
}

func qualify(alias string, columns []string) []string {
	return ops.Map(columns, func(column string) string { return alias + "." + column })
}

// listReferringKeys returns the foreign keys that refer to the table.
func (t Table) listReferringKeys() []ForeignKey {
	return ops.Filter(t.ForeignKeys, func(key ForeignKey) bool { return key.ReferencedTable == t.Name })
}

// listOwnKeys returns the table's foreign keys, except for those to the table of an extension.
func (t Table) listOwnKeys() []ForeignKey {
	return ops.Filter(t.ForeignKeys, func(key ForeignKey) bool {
		return key.Table == t.Name && key.ReferencedTable != ""
	})
}

// buildClearsOthersSQL returns a condition: the old values of k would empty the references of other rows to t.
func (t Table) buildClearsOthersSQL() string {
	var conditions []string
	for _, key := range t.listClearingKeys() {
		changesSQL := "NOT (" + t.buildMatchesSQL(ops.Map(key.ReferencedColumns, t.FindColumn), "was") + ")"
		conditions = append(conditions,
			fmt.Sprintf("%s AND EXISTS (SELECT FROM %s c WHERE %s)", changesSQL, key.Table,
				key.buildMatchSQL("c", "t")))
	}
	return cmp.Or(strings.Join(conditions, " OR "), "false")
}

func (t Table) listClearingKeys() []ForeignKey {
	updated := ops.Map(t.listUpdatedColumns(), getName)
	return ops.Filter(t.listReferringKeys(), func(key ForeignKey) bool {
		changesTarget := ops.ContainsAny(updated, key.ReferencedColumns) && t.survive(key.ReferencedColumns)
		return key.ClearsOnUpdate && !key.ReturnsLast && changesTarget
	})
}
