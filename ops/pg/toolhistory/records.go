package toolhistory

import (
	"slices"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// FindSQL returns what follows FROM, up to the end of a condition. It finds the history tables c of some tools, in the
// schemas n. The relation known has the fields of their Tool, and its index as place. Any search path will do.
func FindSQL(tools []Tool) string {
	var rows []string
	for place, t := range tools {
		values := []string{strconv.Itoa(place), strconv.FormatBool(t.IsOnlyInOwnSchema)}
		values = append(values, strconv.FormatBool(t.HasCommonName))
		texts := []string{t.Name, t.Table, t.Columns, t.OwnSchema, t.Companion, t.LockTable, t.LockColumn}
		values = append(values, joinLiterals(texts), ops.QuoteLiteral(strings.Join(t.listOtherTables(), " ")))
		rows = append(rows, "("+strings.Join(values, ", ")+")")
	}

	return `(VALUES ` + strings.Join(rows, ", ") + `) known (place, is_only_in_own_schema, has_common_name,
				tool, table_name, columns, own_schema, companion, lock_table, lock_column, other_tables),
			LATERAL (SELECT oid, relname, relnamespace FROM pg_catalog.pg_class
				WHERE relname = table_name::pg_catalog.name AND relkind = 'r' OFFSET 0) c
			JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
		WHERE ` + HasColumnsSQL("columns") + `
			AND (NOT has_common_name OR pg_catalog.cardinality(pg_catalog.string_to_array(columns, ' ')) = (
				SELECT pg_catalog.count(*) FROM pg_catalog.pg_attribute
				WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped))
			AND (companion = '' OR (SELECT true FROM pg_catalog.pg_class
				WHERE relname = companion::pg_catalog.name AND relnamespace = n.oid))`
}

// HasColumnsSQL returns the condition that the table c has some columns. listSQL gives a text like Tool.Columns.
func HasColumnsSQL(listSQL string) string {
	return `ARRAY(SELECT pg_catalog.unnest(ARRAY[attname::pg_catalog.text,
					pg_catalog.concat(attname, ':', atttypid::pg_catalog.regtype)]) COLLATE pg_catalog."default"
				FROM pg_catalog.pg_attribute WHERE attrelid = c.oid)
			@> pg_catalog.string_to_array(` + listSQL + `, ' ')`
}

// RecordsSQL selects the OIDs of all tables of all migration tools. Their rows are no data of the application.
func RecordsSQL(configured TableName) string {
	return HistoriesSQL(configured) + `
  UNION ALL SELECT oid FROM (` + Prisma8TablesSQL + `) prisma8
  UNION ALL SELECT record.oid
  FROM (SELECT c.oid, relnamespace, other_tables, nspname = own_schema AS is_in_own_schema
      FROM ` + FindSQL(Tools) + ` OFFSET 0) found
    JOIN pg_catalog.pg_class record ON record.relnamespace = found.relnamespace
  WHERE record.oid = found.oid OR is_in_own_schema
    OR record.relname = ANY (pg_catalog.string_to_array(other_tables, ' ')::pg_catalog.name[])`
}

// commonTableNames are names of histories that say nothing without the columns.
var commonTableNames = []string{"migrations", "changes", "ledger"}

// IsRecordByName is RecordsSQL for a table about which no server can be asked, such as one in a backup. It misses the
// histories that have a common name in the application's schema.
func IsRecordByName(schema, name string, configured TableName) bool {
	if IsHistory(schema, name, configured) || isOfPrisma8(schema, name) {
		return true
	}

	return slices.ContainsFunc(Tools, func(t Tool) bool {
		isHistory := name == t.Table && !slices.Contains(commonTableNames, name)
		isInOwnSchema := t.OwnSchema != "" && schema == t.OwnSchema
		return isHistory || isInOwnSchema || slices.Contains(t.listOtherTables(), name)
	})
}

func isOfPrisma8(schema, name string) bool {
	return strings.Contains(Prisma8SchemaNamesSQL, ops.QuoteLiteral(schema)) ||
		strings.Contains(Prisma8TableNamesSQL, ops.QuoteLiteral(schema+"."+name))
}
