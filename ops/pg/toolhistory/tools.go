// Package toolhistory owns two facts about every migration tool, whether dbbot runs it or only watches it: which
// tables are its records, and which entries have come or gone since an earlier state. No other package lists such
// tables. It opens no connection: ops/migrations/history reads a State. Begin with tools.go, then changes.go.
package toolhistory

import (
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// Tool describes the default history table of a migration tool. An application may use the same name, so the columns
// count too. Lists of names have spaces between them.
type Tool struct {
	Name    string // for people
	Setting string // the value of migrations.tool; empty if dbbot cannot run the tool

	Table         string
	Columns       string // some of them; a colon and a type may follow a name
	HasCommonName bool   // applications have such tables too, so it must have no other columns
	OwnSchema     string // in which the tool creates it; empty if that is the application's

	IsOnlyInOwnSchema bool   // elsewhere, such a table is another tool's
	Companion         string // a table in the same schema, without which it is another tool's
	AllowsOtherTool   bool   // teams use it beside another tool, so it says nothing about that tool's files

	LockTable   string // where the tool marks that it is running; may be empty
	LockColumn  string
	OtherTables string // further records in the same schema

	// EntryColumns name a migration. EntrySQL replaces them if a row can also stand for none, and then gives NULL.
	// It may use only these columns, and only through `format`, because a cast or an operator can be a user's code.
	EntryColumns string
	EntrySQL     string
	// StoresOnlyVersion means that the table has the current version, and no row for each migration.
	StoresOnlyVersion bool
}

// Tools are all that dbbot knows. The first match counts. A new line here is enough to watch a tool.
var Tools = []Tool{
	{
		Name:         "sqlx",
		Table:        "_sqlx_migrations",
		Columns:      "version",
		EntryColumns: "version",
	},
	{
		Name:         "Atlas",
		Table:        "atlas_schema_revisions",
		Columns:      "version",
		OwnSchema:    "atlas_schema_revisions",
		EntryColumns: "version",
	},
	{
		Name:         "sql-migrate",
		Table:        "gorp_migrations",
		Columns:      "id",
		EntryColumns: "id",
	},
	{
		Name:         "goose",
		Setting:      "goose",
		Table:        GooseHistory.Name,
		Columns:      "version_id",
		EntryColumns: "version_id",
		EntrySQL:     "nullif(format('%s', version_id), '0')", // goose begins each history with version 0
	},
	{
		Name:         "node-pg-migrate",
		Table:        "pgmigrations",
		Columns:      "name run_on",
		EntryColumns: "name",
	},
	{
		Name:         "Flyway",
		Table:        "flyway_schema_history",
		Columns:      "installed_rank",
		EntryColumns: "script",
	},
	{
		Name:         "Liquibase",
		Table:        "databasechangelog",
		Columns:      "filename",
		LockTable:    "databasechangeloglock",
		LockColumn:   "locked",
		EntryColumns: "filename id",
		EntrySQL:     "format('%s::%s', filename, id)",
	},
	{
		Name:         "Diesel",
		Table:        "__diesel_schema_migrations",
		Columns:      "version",
		EntryColumns: "version",
	},
	{
		Name:         "Bun",
		Table:        "bun_migrations",
		Columns:      "name group_id",
		OtherTables:  "bun_migration_locks",
		EntryColumns: "name",
	},
	{
		Name:         "Sqitch",
		Table:        "changes",
		Columns:      "change_id script_hash",
		OwnSchema:    "sqitch",
		EntryColumns: "change",
	},
	{
		Name:         "Graphile Migrate",
		Table:        "migrations",
		Columns:      "hash previous_hash",
		OwnSchema:    "graphile_migrate",
		EntryColumns: "filename",
	},
	{
		Name:         "Knex",
		Table:        "knex_migrations",
		Columns:      "name batch",
		LockTable:    "knex_migrations_lock",
		LockColumn:   "is_locked",
		EntryColumns: "name",
	},
	{
		Name:         "Kysely",
		Table:        "kysely_migration",
		Columns:      "name",
		OtherTables:  "kysely_migration_lock",
		EntryColumns: "name",
	},
	{
		Name:         "Sequelize",
		Table:        "SequelizeMeta",
		Columns:      "name",
		EntryColumns: "name",
	},
	{
		Name:         "MikroORM",
		Table:        "mikro_orm_migrations",
		Columns:      "name",
		EntryColumns: "name",
	},
	{
		Name:         "Payload",
		Table:        "payload_migrations",
		Columns:      "name batch",
		EntryColumns: "name",
		EntrySQL:     "nullif(format('%s', name), 'dev')", // marks a schema that was pushed without a migration
	},
	{
		Name:          "TypeORM",
		Table:         "migrations",
		Columns:       "id timestamp:bigint name",
		HasCommonName: true,
		OtherTables:   "typeorm_metadata",
		EntryColumns:  "name",
	},
	{
		Name:          "Laravel",
		Table:         "migrations",
		Columns:       "id migration batch",
		HasCommonName: true,
		EntryColumns:  "migration",
	},
	{
		Name:         "Django",
		Table:        "django_migrations",
		Columns:      "app name",
		EntryColumns: "app name",
	},
	{
		Name:              "Alembic",
		Table:             "alembic_version",
		Columns:           "version_num",
		EntryColumns:      "version_num",
		StoresOnlyVersion: true,
	},
	{
		Name:         "Entity Framework",
		Table:        "__EFMigrationsHistory",
		Columns:      "MigrationId",
		EntryColumns: "MigrationId",
	},
	{
		Name:            "Prisma",
		Setting:         "prisma",
		Table:           PrismaHistory.Name,
		Columns:         "migration_name checksum",
		AllowsOtherTool: true,
		EntryColumns:    "migration_name finished_at rolled_back_at",
		EntrySQL: "CASE WHEN finished_at IS NOT NULL AND rolled_back_at IS NULL " +
			"THEN format('%s', migration_name) END",
	},
	{
		Name:            "Prisma",
		Setting:         "prisma",
		Table:           "ledger",
		Columns:         "space migration_hash",
		AllowsOtherTool: true,
		EntryColumns:    "migration_name",
	},
	{
		Name:            "Drizzle",
		Setting:         "drizzle",
		Table:           DrizzleHistory.Name,
		Columns:         "hash created_at",
		AllowsOtherTool: true,
		EntryColumns:    "created_at:bigint",
		EntrySQL:        DrizzleVersionSQL,
	},
	{
		Name:              "Supabase",
		Setting:           "supabase",
		Table:             SupabaseHistory.Name,
		Columns:           "version",
		OwnSchema:         SupabaseHistory.Schema,
		IsOnlyInOwnSchema: true,
		AllowsOtherTool:   true,
		EntryColumns:      "version",
	},
	{
		Name:              "golang-migrate",
		Setting:           "golang-migrate",
		Table:             GolangMigrateHistory.Name,
		Columns:           "version dirty",
		EntryColumns:      "version",
		StoresOnlyVersion: true,
	},
	{
		Name:         "Ecto",
		Table:        "schema_migrations",
		Columns:      "version inserted_at",
		EntryColumns: "version",
	},
	{
		Name:         "Rails",
		Table:        "schema_migrations",
		Columns:      "version",
		Companion:    "ar_internal_metadata",
		EntryColumns: "version",
	},
	{
		Name:         "dbmate or Rails",
		Setting:      "dbmate",
		Table:        DbmateHistory.Name,
		Columns:      "version",
		EntryColumns: "version",
	},
}

// DrizzleVersionSQL gives the version of a row t of Drizzle's table: the time of its file.
const DrizzleVersionSQL = "to_char(to_timestamp(t.created_at / 1000) AT TIME ZONE 'UTC', 'YYYYMMDDHH24MISS')"

// ListTools returns Tools, after the history table that a configuration names. setting may be empty.
func ListTools(setting string, configured TableName) []Tool {
	tool, isKnown := ops.Find(Tools, func(t Tool) bool { return t.Setting == setting })
	if setting == "" || !isKnown || configured.Name == "" {
		return Tools
	}

	isDefault := configured.Name == tool.Table && configured.Schema == tool.OwnSchema
	if isDefault {
		return Tools
	}

	tool.Table = configured.Name
	tool.OwnSchema = configured.Schema
	tool.IsOnlyInOwnSchema = configured.Schema != ""
	return append([]Tool{tool}, Tools...)
}

// listOtherTables returns the tool's records beside its history.
func (t Tool) listOtherTables() []string {
	return strings.Fields(t.Companion + " " + t.LockTable + " " + t.OtherTables)
}

// FormatEntrySQL returns an expression with the name of the migration in a row t, or NULL.
func (t Tool) FormatEntrySQL() string {
	if t.EntrySQL != "" {
		return t.EntrySQL
	}

	columns := ops.Map(strings.Fields(t.EntryColumns), func(name string) string { return `"` + name + `"` })
	return "nullif(concat_ws('.', " + strings.Join(columns, ", ") + "), '')"
}
