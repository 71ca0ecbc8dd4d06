package toolhistory

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// TableName is the table in which a tool keeps its migration history. Schema is empty if the search path decides.
// Functions that take the configured table also know the tools' default tables, so they accept the zero value.
type TableName struct{ Schema, Name string }

func (t TableName) String() string { return t.Schema + "." + t.Name }

// The default tables of the migration tools.
var (
	GolangMigrateHistory = TableName{Name: "schema_migrations"}
	GooseHistory         = TableName{Name: "goose_db_version"}
	DbmateHistory        = GolangMigrateHistory
	PrismaHistory        = TableName{Name: PrismaTableName}
	DrizzleHistory       = TableName{Schema: "drizzle", Name: "__drizzle_migrations"}
	SupabaseHistory      = TableName{Schema: SupabaseSchema, Name: GolangMigrateHistory.Name}
)

// unrecordedHistoryNames are the tables that stored checksums of schemas omit. Another name would look like drift.
var unrecordedHistoryNames = []string{GolangMigrateHistory.Name, PrismaHistory.Name, DrizzleHistory.Name}

// defaultHistoryNames count in all schemas. The table of dbmate has the same name as that of golang-migrate.
var defaultHistoryNames = append([]string{GooseHistory.Name}, unrecordedHistoryNames...)

const (
	PrismaTableName = "_prisma_migrations"
	SupabaseSchema  = "supabase_migrations"

	// FallbackTable is dbbot's record beside the tool's history, if the role cannot create a schema.
	FallbackTable = "dbbot_migrations"

	defaultSchema = "public"
)

// HistoriesSQL selects the histories of the tools that dbbot can run, except those of Prisma 8. Stored checksums of
// schemas omit them, so the result must not grow. RecordsSQL has the tables of all tools.
func HistoriesSQL(configured TableName) string {
	return HistoriesByExpressionsSQL(ops.QuoteLiteral(configured.Schema), ops.QuoteLiteral(configured.Name))
}

// UnrecordedHistoriesSQL selects the histories that stored checksums of schemas omit.
func UnrecordedHistoriesSQL() string {
	return `SELECT oid FROM pg_catalog.pg_class WHERE relname IN (` + joinLiterals(unrecordedHistoryNames) + `)`
}

// HistoriesByExpressionsSQL is HistoriesSQL for a query that gets the configured table in parameters. Without a
// schema, the table needs the columns of a history, because another schema may use its name for other data.
func HistoriesByExpressionsSQL(schemaSQL, nameSQL string) string {
	return `SELECT own.oid
  FROM pg_catalog.pg_class own JOIN pg_catalog.pg_namespace home ON home.oid = own.relnamespace
  WHERE ` + IsHistorySQL(schemaSQL, nameSQL)
}

// IsHistorySQL returns a condition for a relation with the alias own, and its schema with the alias home.
func IsHistorySQL(schemaSQL, nameSQL string) string {
	return `own.relname IN (` + joinLiterals(defaultHistoryNames) + `)
    OR own.relname = ` + nameSQL + `::pg_catalog.name AND CASE ` + schemaSQL + `::pg_catalog.name
      WHEN home.nspname THEN true
      WHEN '' THEN (
        SELECT columns @> '{version,dirty}' OR columns @> '{version,statements}'
          OR columns @> '{migration_name,checksum}' OR columns = '{id,hash,created_at}'
          OR columns @> '{id,hash,created_at,applied_at}' OR columns @> '{version_id,is_applied}'
          OR columns = '{version}' AND is_varchar
        FROM (SELECT pg_catalog.array_agg(attname ORDER BY attnum) AS columns,
            pg_catalog.bool_and(atttypid = 'pg_catalog.varchar'::pg_catalog.regtype) AS is_varchar
          FROM pg_catalog.pg_attribute WHERE attrelid = own.oid AND attnum > 0 AND NOT attisdropped) found)
      END`
}

// IsHistory reports whether an older dbbot, or a tool that dbbot can run, records migrations in the table. No server
// is asked, so a configured table without a schema is expected in the default schema.
func IsHistory(schema, name string, configured TableName) bool {
	isConfigured := name == configured.Name && schema == cmp.Or(configured.Schema, defaultSchema)
	return isConfigured || name == FallbackTable || slices.Contains(defaultHistoryNames, name)
}

// HistoryStatementPattern returns a regular expression with which PostgreSQL finds statements on history tables.
func HistoryStatementPattern(configured TableName) string {
	pattern := strings.Join(defaultHistoryNames, "|")
	if configured.Name == "" {
		return pattern
	}

	schemaPattern := `"?` + regexp.QuoteMeta(cmp.Or(configured.Schema, defaultSchema)) + `"?\.`
	if configured.Schema == "" || configured.Schema == defaultSchema {
		schemaPattern = "(" + schemaPattern + ")?"
	}
	return pattern + `|\m(from|into|update)\s+` + schemaPattern + `"?` + regexp.QuoteMeta(configured.Name) + `"?(\s|$)`
}

func joinLiterals(names []string) string { return strings.Join(ops.Map(names, ops.QuoteLiteral), ", ") }
