package ownership

import "github.com/dbbot/dbbot/ops/pg/toolhistory"

const (
	supabaseHistorySchema = toolhistory.SupabaseSchema

	// HistorySchemaNamesSQL lists the schemas for which IsHistorySchema is true.
	HistorySchemaNamesSQL = `'` + RecordSchema + `', '` + supabaseHistorySchema + `'`
)

// RecordsSQL selects all relations of migration tools and of dbbot, and the histories of the provider's services.
// Their rows are no data of the application.
func RecordsSQL(configured toolhistory.TableName) string {
	return toolhistory.RecordsSQL(configured) + `
  UNION ALL SELECT own.oid
  FROM pg_catalog.pg_class own JOIN pg_catalog.pg_namespace home ON home.oid = own.relnamespace
  WHERE home.nspname IN ('` + StateSchema + `', ` + HistorySchemaNamesSQL + `)
    OR own.relname = '` + FallbackTable + `'
    OR (` + isServiceHistorySQL + ` AND own.relowner IN (` + ProviderRolesSQL + `))`
}

// IsHistorySchema reports whether the schema has only records of migrations, which must fit the application's objects.
func IsHistorySchema(name string) bool { return name == RecordSchema || name == supabaseHistorySchema }
