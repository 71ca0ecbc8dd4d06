package history

import (
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/toolhistory"
)

// otherToolSQL returns an expression with the JSON of a migrate.OtherToolHistory, or NULL. It reads only the catalogue.
// Only the application's schema counts, because services and other applications have histories in theirs.
func (s Source) otherToolSQL() string {
	tables := ops.Filter(toolhistory.ToolTables, func(t toolhistory.ToolTable) bool { return !t.AllowsOtherTool })

	isOfApplicationSQL := "nspname = chosen.schema"
	if s.Tool.Definition().HistoryTable.Schema != "" { // the tool's history is not among the application's tables
		isOfApplicationSQL = "nspname = 'public' OR nspname = " + s.firstNamedSchemaSQL()
	}

	return `(SELECT json_build_object('Tool', tool, 'Table', nspname || '.' || relname)
		FROM ` + toolTablesSQL(tables) + `
			AND (nspname = own_schema OR ` + isOfApplicationSQL + `)
			AND NOT (` + s.isOfOwnToolSQL() + `)
		ORDER BY place LIMIT 1)`
}

// toolTablesSQL returns what follows FROM, up to the end of a condition. It finds the tables c in the schemas n.
func toolTablesSQL(tables []toolhistory.ToolTable) string {
	var rows []string
	for place, t := range tables {
		texts := []string{t.Tool, t.Name, t.Columns, t.OwnSchema, t.Companion, t.LockTable, t.LockColumn}
		rows = append(rows, fmt.Sprintf("(%d, %t, '%s')", place, t.IsOnlyInOwnSchema, strings.Join(texts, "', '")))
	}

	return `(VALUES ` + strings.Join(rows, ", ") + `) known (place, is_only_in_own_schema,
				tool, table_name, columns, own_schema, companion, lock_table, lock_column),
			LATERAL (SELECT oid, relname, relnamespace FROM pg_class
				WHERE relname = table_name::name AND relkind = 'r' OFFSET 0) c
			JOIN pg_namespace n ON n.oid = relnamespace
		WHERE ARRAY(SELECT attname::text COLLATE "default" FROM pg_attribute WHERE attrelid = c.oid)
				@> string_to_array(columns, ' ')
			AND (companion = ''
				OR (SELECT true FROM pg_class WHERE relname = companion::name AND relnamespace = n.oid))`
}

// firstNamedSchemaSQL returns an expression with the first schema of the tool's search path, apart from "$user".
func (s Source) firstNamedSchemaSQL() string {
	pathSQL := "(SELECT reset_val FROM pg_settings WHERE name = 'search_path')"
	if s.SearchPath != "" {
		pathSQL = ops.QuoteLiteral(s.SearchPath)
	}
	return `btrim(split_part(replace(` + pathSQL + `, '"$user",', ''), ',', 1), ' "')`
}

// isOfOwnToolSQL is true for the configured table. It also is for the tool's default table, which a second folder of
// the same tool may use.
func (s Source) isOfOwnToolSQL() string {
	names := namesSQL(s.table().Name, s.Tool.Definition().HistoryTable.Name)
	return "nspname = chosen.schema AND relname = ANY (" + names + ")"
}
