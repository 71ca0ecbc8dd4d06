package history

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
)

const (
	// maxOtherTables limits the tables that dbbot reads, because a database with a schema for each customer may have
	// thousands.
	maxOtherTables = 20
	// maxBriefBytes limits a brief answer. The connection of a status accepts no message above 4 MB.
	maxBriefBytes = 4<<20 - 1024
)

// extensionTables are names that Prisma attributes to PostGIS, whoever created the tables. Prisma starts a history even
// if they exist.
var extensionTables = []string{"spatial_ref_sys", "geometry_columns", "geography_columns", "raster_columns", "raster_overviews"}

// Statements returns the SQL of Read, for callers that send it themselves, in one transaction. The only value of the
// last statement is the argument of Decode.
func (s Source) Statements() []string {
	answerSQL := "SELECT " + s.answerSQL() + "::text AS answer FROM chosen"
	if s.IsBrief {
		answerSQL = fmt.Sprintf(`SELECT CASE WHEN octet_length(answer) > %d THEN '{"IsTooLarge": true}' ELSE answer END
			FROM (%s OFFSET 0) whole`, maxBriefBytes, answerSQL)
	}
	return s.statementsFor(answerSQL)
}

// statementsFor returns the statements that run a query of the relations of locationSQL. Whoever may create objects on
// the tool's search path decides what an unqualified name means there. So only one statement runs on that path.
func (s Source) statementsFor(query string) []string {
	const safeSettingsSQL = "SELECT pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true), " +
		"pg_catalog.set_config('row_security', 'off', true), pg_catalog.set_config('jit', 'off', true)"
	for _, schema := range []string{s.table().Schema, s.FirstSchema} {
		if schema != "" {
			return []string{safeSettingsSQL, s.locationSQL(ops.QuoteLiteral(schema)) + query}
		}
	}

	path := "NULL" // resets the setting
	if s.SearchPath != "" {
		path = ops.QuoteLiteral(s.SearchPath)
	}
	return []string{
		"SELECT pg_catalog.set_config('search_path', " + path + ", true)",
		"SELECT pg_catalog.set_config('dbbot.first_schema', pg_catalog.current_schema()::pg_catalog.text, true)",
		safeSettingsSQL,
		s.locationSQL("nullif(current_setting('dbbot.first_schema'), '')") + query,
	}
}

// locationSQL returns a WITH clause. The server computes each of its relations only if the query needs it.
//   - expected is the schema in which the tool looks, and own is the table there;
//   - vacancy says whether that table is missing or empty;
//   - other has the tool's tables in other schemas, unless a schema is configured;
//   - moved is the one of those with which dbbot continues;
//   - chosen is the place of the table that counts, which may not exist.
func (s Source) locationSQL(expectedSchemaSQL string) string {
	table, tool := s.table(), s.toolFormat()
	isOtherSQL := fmt.Sprintf(`%t AND nspname IS DISTINCT FROM (TABLE expected)
		AND nspname !~ '^pg_' AND nspname NOT IN ('information_schema', '%s')`,
		table.Schema == "", ownership.StateSchema)
	isLastUsedSQL := "name = (SELECT " + readSQL(s.lastUsedTableSQL(), "NULL") + " #>> '{}' FROM steps)"

	return `WITH expected AS (SELECT ` + expectedSchemaSQL + `::name AS schema),
	own AS MATERIALIZED (SELECT schema, obstacle, ` + readSQL(tool.rowsSQL, "NULL") + ` AS rows
		FROM (` + tool.findSQL(table.Name, "nspname = (TABLE expected)") + `) found),
	vacancy AS MATERIALIZED (SELECT NOT EXISTS (SELECT FROM own WHERE obstacle IS NOT NULL OR rows IS NOT NULL)),
	other AS MATERIALIZED (SELECT * FROM (` + tool.findSQL(table.Name, isOtherSQL) + `) found WHERE obstacle IS DISTINCT FROM 'foreign'),
	steps AS MATERIALIZED (` + s.stepsFormat().findSQL(StepsTable, inDbbotSchemaSQL) + `),
	moved AS MATERIALIZED (SELECT * FROM other
		WHERE ` + fmt.Sprint(s.Tool.Definition().StoresOnlyVersion) + ` AND CASE WHEN ` + isLastUsedSQL + ` THEN (TABLE vacancy) END),
	chosen AS MATERIALIZED (SELECT coalesce((SELECT schema FROM moved), (TABLE expected)) AS schema)
	`
}

const inDbbotSchemaSQL = "nspname = '" + ownership.RecordSchema + "'"

// answerSQL returns an expression with the JSON of the type answer.
func (s Source) answerSQL() string {
	name, tool, steps := s.table().Name, s.toolFormat(), s.stepsFormat()
	chosenNameSQL := quotedNameSQL("chosen.schema", ops.QuoteLiteral(name))
	readAll := func(f format, tablesSQL string) string { return readTablesSQL(f, tablesSQL, chosenNameSQL) }
	olderStepsSQL := steps.findSQL(OlderStepsTable, "nspname = chosen.schema AND relkind = 'r'") // a view remains after a move

	return `json_build_object('Expected', (TABLE expected),
		'Own', (SELECT json_build_object('Schema', schema, 'Obstacle', obstacle, 'Rows', rows) FROM own),
		'Moved', ` + readAll(tool, "TABLE moved") + ` -> 0,
		'Others', CASE WHEN (TABLE vacancy) AND NOT EXISTS (TABLE moved)
			THEN ` + readAll(tool, fmt.Sprintf("TABLE other ORDER BY schema LIMIT %d", maxOtherTables)) + ` END,
		'Steps', ` + readAll(steps, "TABLE steps UNION ALL "+olderStepsSQL) + `,
		'Accepted', ` + readAll(acceptedFormat, acceptedFormat.findSQL(AcceptedTable, inDbbotSchemaSQL)) + `,
		'MayCreate', (SELECT has_schema_privilege(oid, 'CREATE') FROM pg_namespace WHERE nspname = chosen.schema),
		'HasApplicationTables', EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
			WHERE relkind = 'r' AND nspname = chosen.schema AND relname <> ALL (` + namesSQL(name, OlderStepsTable) + `)
			AND lower(relname) <> ALL (` + namesSQL(extensionTables...) + `)),
		'Prisma8', ` + s.prisma8AnswerSQL() + `,
		'HasMigrationSession', EXISTS (SELECT FROM pg_stat_activity
			WHERE application_name LIKE 'dbbot migration %/%' AND datname = current_database() AND pid <> pg_backend_pid()))`
}

// readTablesSQL returns an expression with a JSON array of foundTable, for the rows of findSQL.
func readTablesSQL(f format, tablesSQL, chosenSQL string) string {
	return "(SELECT json_agg(json_build_object('Schema', schema, 'Obstacle', obstacle, 'Rows', " +
		readSQL(f.rowsSQL, chosenSQL) + ") ORDER BY schema) FROM (" + tablesSQL + ") found)"
}

// findSQL returns a query for the schema, the quoted name and the Obstacle of the relations with a name. Their owner may
// have created anything under that name. A view, a policy or the cast of a type could run that owner's code.
func (f format) findSQL(name, conditionSQL string) string {
	return `SELECT nspname AS schema, ` + quotedNameSQL("nspname", "relname") + ` AS name, CASE
			WHEN relkind NOT IN ('r', 'p') OR (
				SELECT array_agg(attname) @> ` + namesSQL(f.columns...) + ` AND bool_and(typnamespace = 'pg_catalog'::regnamespace)
				FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
				WHERE attrelid = c.oid AND attname = ANY (` + namesSQL(slices.Concat(f.columns, f.optionalColumns)...) + `)
			) IS NOT TRUE THEN 'foreign'
			WHEN NOT (has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')) THEN 'denied'
			WHEN row_security_active(c.oid) THEN 'hidden' END AS obstacle
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relname = ` + ops.QuoteLiteral(name) + ` AND ` + conditionSQL
}

// readSQL returns an expression that evaluates the SQL of a format for a row of findSQL. It is NULL if there is an
// obstacle. chosenSQL is the value of {chosen}.
//
// Only `query_to_xml` runs SQL that a SELECT has composed. Its result is hexadecimal, so that XML needs no escapes.
// TABLESAMPLE fails if a view has just replaced the table.
func readSQL(rowsSQL, chosenSQL string) string {
	rowsSQL = strings.NewReplacer("%", "%%", "{table}", "%1$s TABLESAMPLE system (100)", "{chosen}", "%2$L").Replace(rowsSQL)
	query := "SELECT /* dbbot */ encode(convert_to(json_strip_nulls(" + rowsSQL + ")::text, getdatabaseencoding()), 'hex') AS hex"

	xml := "query_to_xml(format(" + ops.QuoteLiteral(query) + ", name, " + chosenSQL + "), false, true, '')::text"
	hex := "nullif(split_part(split_part(" + xml + ", '<hex>', 2), '<', 1), '')"
	return "CASE WHEN obstacle IS NULL THEN convert_from(decode(" + hex + ", 'hex'), getdatabaseencoding())::json END"
}

// quotedNameSQL returns an expression with a table's name in the form of dbbot's record, which always has quotation marks.
func quotedNameSQL(schemaSQL, nameSQL string) string {
	return `format('"%s"."%s"', replace(` + schemaSQL + `, '"', '""'), replace(` + nameSQL + `, '"', '""'))`
}

func namesSQL(names ...string) string {
	return "ARRAY[" + strings.Join(ops.Map(names, ops.QuoteLiteral), ", ") + "]::name[]"
}
