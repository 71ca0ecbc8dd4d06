package history

import (
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
)

// otherToolSQL returns an expression with the JSON of a migrate.OtherToolHistory, or NULL. It reads only the catalogue.
// Only the application's schema counts, because services and other applications have histories in theirs.
func (s Source) otherToolSQL() string {
	var rows []string
	for place, table := range ownership.ToolTables {
		row := fmt.Sprintf("(%d, '%s', '%s', '%s', '%s')",
			place, table.Tool, table.Name, table.Columns, table.OwnSchema)
		rows = append(rows, row)
	}

	isOfApplicationSQL := "nspname = chosen.schema"
	if s.Tool.Definition().HistoryTable.Schema != "" { // the tool's history is not among the application's tables
		isOfApplicationSQL = "nspname = 'public' OR nspname = " + s.firstNamedSchemaSQL()
	}

	return `(SELECT json_build_object('Tool', tool, 'Table', nspname || '.' || relname)
		FROM (VALUES ` + strings.Join(rows, ", ") + `) known (place, tool, table_name, columns, own_schema),
			LATERAL (SELECT oid, relname, relnamespace FROM pg_class
				WHERE relname = table_name::name AND relkind = 'r' OFFSET 0) c
			JOIN pg_namespace n ON n.oid = relnamespace
		WHERE (nspname = own_schema OR ` + isOfApplicationSQL + `)
			AND NOT (` + s.isOfOwnToolSQL() + `)
			AND ARRAY(SELECT attname::text COLLATE "default" FROM pg_attribute WHERE attrelid = c.oid)
				@> string_to_array(columns, ' ')
		ORDER BY place LIMIT 1)`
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
