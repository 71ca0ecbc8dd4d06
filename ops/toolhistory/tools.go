package toolhistory

// ToolTable is the default history table of a tool. An application may use the same name, so the columns count too.
type ToolTable struct {
	Tool, Name string
	Columns    string // some of them, with spaces between them
	OwnSchema  string // in which the tool creates it; empty if that is the application's

	IsOnlyInOwnSchema     bool   // elsewhere, such a table is another tool's
	Companion             string // a table in the same schema, without which it is another tool's
	LockTable, LockColumn string // where the tool marks that it is running; may be empty
	AllowsOtherTool       bool   // teams use it beside another tool, so it says nothing about that tool's files
}

// ToolTables show that a tool other than the configured one migrates a database. Without a configured tool, dbbot
// watches them. The first match counts.
var ToolTables = []ToolTable{
	{Tool: "sqlx", Name: "_sqlx_migrations", Columns: "version"},
	{Tool: "Atlas", Name: "atlas_schema_revisions", Columns: "version", OwnSchema: "atlas_schema_revisions"},
	{Tool: "sql-migrate", Name: "gorp_migrations", Columns: "id"},
	{Tool: "goose", Name: "goose_db_version", Columns: "version_id"},
	{Tool: "node-pg-migrate", Name: "pgmigrations", Columns: "name run_on"},
	{Tool: "Flyway", Name: "flyway_schema_history", Columns: "installed_rank"},
	{
		Tool: "Liquibase", Name: "databasechangelog", Columns: "filename",
		LockTable: "databasechangeloglock", LockColumn: "locked",
	},
	{Tool: "Diesel", Name: "__diesel_schema_migrations", Columns: "version"},
	{Tool: "Bun", Name: "bun_migrations", Columns: "name group_id"},
	{Tool: "Sqitch", Name: "changes", Columns: "change_id script_hash", OwnSchema: "sqitch"},
	{Tool: "Graphile Migrate", Name: "migrations", Columns: "hash previous_hash", OwnSchema: "graphile_migrate"},
	{
		Tool: "Knex", Name: "knex_migrations", Columns: "name batch",
		LockTable: "knex_migrations_lock", LockColumn: "is_locked",
	},
	{Tool: "Kysely", Name: "kysely_migration", Columns: "name"},
	{Tool: "Sequelize", Name: "SequelizeMeta", Columns: "name"},
	{Tool: "MikroORM", Name: "mikro_orm_migrations", Columns: "name"},
	{Tool: "TypeORM", Name: "migrations", Columns: "id timestamp name"},
	{Tool: "Laravel", Name: "migrations", Columns: "migration batch"},
	{Tool: "Django", Name: "django_migrations", Columns: "app name"},
	{Tool: "Alembic", Name: "alembic_version", Columns: "version_num"},
	{Tool: "Entity Framework", Name: "__EFMigrationsHistory", Columns: "MigrationId"},
	{Tool: "Prisma", Name: PrismaHistory.Name, Columns: "migration_name checksum", AllowsOtherTool: true},
	{Tool: "Prisma", Name: "ledger", Columns: "space migration_hash", AllowsOtherTool: true},
	{Tool: "Drizzle", Name: DrizzleHistory.Name, Columns: "hash created_at", AllowsOtherTool: true},
	{
		Tool: "Supabase", Name: SupabaseHistory.Name, Columns: "version",
		OwnSchema: SupabaseHistory.Schema, IsOnlyInOwnSchema: true, AllowsOtherTool: true,
	},
	{Tool: "golang-migrate", Name: "schema_migrations", Columns: "version dirty"},
	{Tool: "Ecto", Name: "schema_migrations", Columns: "version inserted_at"},
	{Tool: "Rails", Name: "schema_migrations", Columns: "version", Companion: "ar_internal_metadata"},
	{Tool: "dbmate or Rails", Name: "schema_migrations", Columns: "version"},
}
