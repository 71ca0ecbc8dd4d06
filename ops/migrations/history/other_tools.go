package history

import (
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// otherToolSQL returns an expression with the JSON of a planner.OtherToolHistory, or NULL. It reads only the catalogue.
// Only the application's schema counts, because services and other applications have histories in theirs.
func (s Source) otherToolSQL() string {
	tables := ops.Filter(toolhistory.Tools, func(t toolhistory.Tool) bool { return !t.AllowsOtherTool })

	isOfApplicationSQL := "nspname = chosen.schema"
	if s.Tool.Definition().HistoryTable.Schema != "" { // the tool's history is not among the application's tables
		isOfApplicationSQL = "nspname = 'public' OR nspname = " + s.firstNamedSchemaSQL()
	}

	return `(SELECT json_build_object('Tool', tool, 'Table', nspname || '.' || relname)
		FROM ` + toolhistory.FindSQL(tables) + `
			AND (nspname = own_schema OR ` + isOfApplicationSQL + `)
			AND NOT (` + s.isOfOwnToolSQL() + `)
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
