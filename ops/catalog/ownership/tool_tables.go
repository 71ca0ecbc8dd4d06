package ownership

// ToolTable is the default history table of a tool. An application may use the same name, so the columns count too.
type ToolTable struct {
	Tool, Name string
	Columns    string // some of them, with spaces between them
	OwnSchema  string // in which the tool creates it; empty if that is the application's
}

// ToolTables show that a tool other than the configured one migrates a database. The first match counts.
var ToolTables = []ToolTable{
	{"sqlx", "_sqlx_migrations", "version", ""},
	{"Atlas", "atlas_schema_revisions", "version", "atlas_schema_revisions"},
	{"sql-migrate", "gorp_migrations", "id", ""},
	{"goose", "goose_db_version", "version_id", ""},
	{"node-pg-migrate", "pgmigrations", "name run_on", ""},
	{"Flyway", "flyway_schema_history", "installed_rank", ""},
	{"Liquibase", "databasechangelog", "filename", ""},
	{"Diesel", "__diesel_schema_migrations", "version", ""},
	{"Bun", "bun_migrations", "name group_id", ""},
	{"Sqitch", "changes", "change_id script_hash", "sqitch"},
	{"Graphile Migrate", "migrations", "hash previous_hash", "graphile_migrate"},
	{"Knex", "knex_migrations", "name batch", ""},
	{"Kysely", "kysely_migration", "name", ""},
	{"Sequelize", "SequelizeMeta", "name", ""},
	{"MikroORM", "mikro_orm_migrations", "name", ""},
	{"TypeORM", "migrations", "id timestamp name", ""},
	{"Laravel", "migrations", "migration batch", ""},
	{"Django", "django_migrations", "app name", ""},
	{"Alembic", "alembic_version", "version_num", ""},
	{"Entity Framework", "__EFMigrationsHistory", "MigrationId", ""},
	{"golang-migrate", "schema_migrations", "version dirty", ""},
	{"Ecto", "schema_migrations", "version inserted_at", ""},
	{"dbmate or Rails", "schema_migrations", "version", ""},
}
