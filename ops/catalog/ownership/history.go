package ownership

import (
	"strings"

	"github.com/dbbot/dbbot/ops/toolhistory"
)

const (
	supabaseHistorySchema = toolhistory.SupabaseSchema

	// Prisma8CandidateSchema has the history of the release candidates of Prisma 8.
	Prisma8CandidateSchema = "prisma_contract"
	// Prisma8SchemaNamesSQL lists the schemas that only Prisma 8 uses.
	Prisma8SchemaNamesSQL = `'` + Prisma8CandidateSchema + `', '_prisma'`
	// Prisma8TableNamesSQL lists the tables of the final Prisma 8. An application may use their schema, too.
	Prisma8TableNamesSQL = `'prisma.signatures', 'prisma.config', 'prisma.ledger', 'prisma.contract'`
	// HistorySchemaNamesSQL lists the schemas for which IsHistorySchema is true.
	HistorySchemaNamesSQL = `'` + RecordSchema + `', '` + supabaseHistorySchema + `'`
)

// Prisma8TablesSQL selects OID, schema and name of the tables of any version of Prisma 8, which has renamed them
// between versions. An application may have a schema prisma or a table ledger of its own, so the columns count, too.
const Prisma8TablesSQL = `SELECT c.oid, nspname, relname
  FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
  WHERE relkind IN ('r', 'p', 'v') AND nspname !~ '^pg_' AND CASE
    WHEN nspname IN (` + Prisma8SchemaNamesSQL + `)
      THEN relname NOT IN ('` + toolhistory.PrismaTableName + `', '` + OlderRecordTable + `')
    WHEN nspname = 'prisma' AND relname IN ('config', 'contract') THEN (
      SELECT count(*) = 2 FROM pg_catalog.pg_class s JOIN pg_catalog.pg_attribute ON attrelid = s.oid
      WHERE s.relnamespace = n.oid AND s.relname = 'signatures' AND attname IN ('space', 'core_hash'))
    WHEN nspname LIKE '%prisma%' OR relname IN ('marker', 'signatures', 'ledger') THEN (
      SELECT bool_or(attname = 'space') AND bool_or(attname ~ '(core|storage|migration)_hash$')
      FROM pg_catalog.pg_attribute WHERE attrelid = c.oid)
    END`

// RecordsSQL selects all relations of migration tools and of dbbot, and the histories of the provider's services.
// Their rows are no data of the application.
func RecordsSQL(configured toolhistory.TableName) string {
	return toolhistory.HistoriesSQL(configured) + `
  UNION ALL SELECT oid FROM (` + Prisma8TablesSQL + `) prisma8
  UNION ALL SELECT own.oid
  FROM pg_catalog.pg_class own JOIN pg_catalog.pg_namespace home ON home.oid = own.relnamespace
  WHERE home.nspname IN ('` + StateSchema + `', ` + HistorySchemaNamesSQL + `)
    OR own.relname = '` + OlderRecordTable + `'
    OR (` + isServiceHistorySQL + ` AND own.relowner IN (` + ProviderRolesSQL + `))`
}

// IsHistoryTable reports whether a tool or an older dbbot records migrations in the table. No server is asked, so a
// configured table without a schema is expected in the default schema.
func IsHistoryTable(schema, name string, configured toolhistory.TableName) bool {
	return name == OlderRecordTable || toolhistory.IsHistory(schema, name, configured)
}

// MayBeHistoryTable is also true for the usual names of histories that dbbot does not read, and for dbbot's record.
func MayBeHistoryTable(schema, name string, configured toolhistory.TableName) bool {
	return IsHistoryTable(schema, name, configured) || strings.HasSuffix(name, "_migrations") || schema == RecordSchema
}

// IsHistorySchema reports whether the schema has only records of migrations, which must fit the application's objects.
func IsHistorySchema(name string) bool { return name == RecordSchema || name == supabaseHistorySchema }
