package main

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// historyFolders have the migrations a and b for each tool.
var historyFolders = map[planner.Tool]map[string]string{
	planner.GolangMigrate: {"1_a.up.sql": "SELECT 1", "2_b.up.sql": "SELECT 2"},
	planner.Prisma:        {"1_a/migration.sql": "SELECT 1", "2_b/migration.sql": "SELECT 2"},
	planner.Supabase:      {"1_a.sql": "SELECT 1", "2_b.sql": "SELECT 2"},
	planner.Drizzle:       {"20260101000000_a/migration.sql": "SELECT 1", "20260102000000_b/migration.sql": "SELECT 2"},
}

type historyCase struct {
	tool              planner.Tool
	table, parameters string // the setting migrations.table, and the end of the URLs
	sql, superuserSQL string

	severity ops.Severity
	summary  string // a part of the finding
	backup   string // the version in the manifest
}

func versionTableSQL(schema, row string) string {
	return fmt.Sprintf("CREATE SCHEMA IF NOT EXISTS %[1]s; CREATE TABLE %[1]s.schema_migrations (version bigint, dirty boolean);"+
		"INSERT INTO %[1]s.schema_migrations VALUES (%[2]s);", schema, row)
}

// prismaTableSQL takes rows of name, finished_at and rolled_back_at. All have the checksum of the first migration.
func prismaTableSQL(schema string, rows ...string) string {
	table := schema + "._prisma_migrations"
	sql := "CREATE SCHEMA IF NOT EXISTS " + schema + ";" + planner.Prisma.Definition().CreateTableSQL(schema, table)
	for _, row := range rows {
		sql += "INSERT INTO " + table + " (id, checksum, started_at, migration_name, finished_at, rolled_back_at) " +
			"VALUES (gen_random_uuid(), " + firstChecksumSQL + ", clock_timestamp(), " + row + ");"
	}
	return sql
}

// drizzleTableSQL creates a history with the first migration.
func drizzleTableSQL(schema, name string) string {
	table := schema + "." + name
	return planner.Drizzle.Definition().CreateTableSQL(schema, table) +
		"INSERT INTO " + table + " (hash, created_at) VALUES (" + firstChecksumSQL + ", 1767225600000);"
}

const (
	firstChecksumSQL = "encode(sha256('SELECT 1'), 'hex')"
	appliedPrismaRow = "'1_a', now(), NULL"
	noVersion        = "none"
	onePending       = "1 migration pending"
)

var historyCases = map[string]historyCase{
	"on the search path": {tool: planner.GolangMigrate, sql: versionTableSQL("public", "2, false"), severity: ops.OK, backup: "2"},
	"on the search path of the URL": {
		tool: planner.GolangMigrate, parameters: "&search_path=app", sql: versionTableSQL("app", "2, false") + versionTableSQL("public", "1, true"),
		severity: ops.OK, backup: "2",
	},
	"on the search path of the owner only": {
		tool: planner.GolangMigrate, sql: versionTableSQL("application", "2, false") + "GRANT USAGE ON SCHEMA application TO reader;" +
			"GRANT SELECT ON schema_migrations TO reader",
		severity: ops.OK, backup: "2",
	},
	"outside the search path": {
		tool: planner.GolangMigrate, sql: versionTableSQL("app", "2, false"),
		severity: ops.Critical, summary: "but app.schema_migrations has one", backup: "2",
	},
	"in several schemas": {
		tool: planner.GolangMigrate, sql: versionTableSQL("app", "2, false") + versionTableSQL("billing", "1, false"),
		severity: ops.Critical, summary: "app.schema_migrations", backup: noVersion,
	},
	"in several schemas, one configured": {
		tool: planner.GolangMigrate, table: "billing.schema_migrations", sql: versionTableSQL("app", "2, false") + versionTableSQL("billing", "1, false"),
		severity: ops.Warning, summary: onePending, backup: "1",
	},
	"missing": {tool: planner.GolangMigrate, severity: ops.Warning, summary: "2 migrations pending", backup: noVersion},
	"dirty": {
		tool: planner.GolangMigrate, sql: versionTableSQL("public", "2, true"),
		severity: ops.Critical, summary: "migration 2 failed", backup: "2 dirty",
	},
	"of another tool": {
		tool: planner.GolangMigrate, sql: "CREATE TABLE schema_migrations (version varchar)", severity: ops.Unknown, backup: noVersion,
	},
	"unreadable except for backups": {
		tool: planner.GolangMigrate, superuserSQL: versionTableSQL("public", "2, false"), severity: ops.Unknown, backup: "2",
	},

	"Prisma with a failed migration": {
		tool: planner.Prisma, sql: prismaTableSQL("public", appliedPrismaRow, "'2_b', NULL, NULL"),
		severity: ops.Critical, summary: "migration 2_b failed", backup: "1_a dirty",
	},
	"Prisma with a rolled back migration": {
		tool: planner.Prisma, sql: prismaTableSQL("public", appliedPrismaRow, "'2_b', NULL, now()"),
		severity: ops.Warning, summary: onePending, backup: "1_a",
	},
	"Prisma with an edited file": {
		tool: planner.Prisma, sql: prismaTableSQL("public", appliedPrismaRow, "'2_b', now(), NULL"),
		severity: ops.Warning, summary: "edited since it was applied: 2_b", backup: "2_b",
	},
	"Prisma in the schema of the URL": {
		tool: planner.Prisma, parameters: "&schema=app", sql: prismaTableSQL("app", appliedPrismaRow),
		severity: ops.Warning, summary: onePending, backup: "1_a",
	},
	"Prisma in several schemas": {
		tool: planner.Prisma, sql: prismaTableSQL("app", appliedPrismaRow) + prismaTableSQL("billing", appliedPrismaRow),
		severity: ops.Critical, summary: "app._prisma_migrations", backup: noVersion,
	},
	"Prisma of another application": {
		tool: planner.Prisma, sql: prismaTableSQL("theirs", "'9_theirs', NULL, NULL"),
		severity: ops.Warning, summary: "2 migrations pending", backup: noVersion,
	},

	"Supabase": {
		tool: planner.Supabase, sql: versionTableSQL("auth", "9, true") + "CREATE SCHEMA supabase_migrations;" +
			"CREATE TABLE supabase_migrations.schema_migrations AS SELECT '1'::text AS version",
		severity: ops.Warning, summary: onePending, backup: "1",
	},
	"Drizzle before 1.0": {
		tool: planner.Drizzle, sql: drizzleTableSQL("drizzle", "__drizzle_migrations"),
		severity: ops.Warning, summary: onePending, backup: "20260101000000",
	},
	"Drizzle 1.0 with its own table and schema": {
		tool: planner.Drizzle, table: "app.journal",
		sql:      drizzleTableSQL("app", "journal") + "ALTER TABLE app.journal ADD name text DEFAULT '20260101000000_a'",
		severity: ops.Warning, summary: onePending, backup: "20260101000000",
	},
	"Drizzle with its own table outside the search path": {
		tool: planner.Drizzle, table: "journal",
		sql:      drizzleTableSQL("app", "journal") + "ALTER TABLE app.journal ADD name text DEFAULT '20260101000000_a'",
		severity: ops.Critical, summary: "but app.journal has one", backup: noVersion,
	},
}

// The three read with different roles. A backup has no folder, so it records no version if only the names of the files
// can tell whose history a table is.
func TestStatusMigrationsAndBackupAgreeAboutHistory(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databases := programtest.TakeDatabases(t)
	for name, test := range historyCases {
		t.Run(name, func(t *testing.T) {
			cfg := test.createDatabase(t, databases)
			set, err := planner.Folder{Tool: test.tool, Dir: cfg.Databases[0].Migrations.Dir}.Load()
			if err != nil {
				t.Fatal(err)
			}

			ofStatus, ofMigrations := readStateAsStatus(t, cfg, set), readStateAsMigrations(t, cfg.Databases[0], set)
			for reader, state := range map[string]migrations.MigrationState{"status": ofStatus, "migrate status": ofMigrations} {
				if got := state.Finding(); got.Severity != test.severity || !strings.Contains(got.Summary, test.summary) {
					t.Errorf("%s: got %v %q, want %v with %q", reader, got.Severity, got.Summary, test.severity, test.summary)
				}
			}
			if got, want := describeState(ofStatus), describeState(ofMigrations); got != want {
				t.Errorf("status has %s, want that of migrate status: %s", got, want)
			}

			if got := describeBackupState(takeBackup(t, cfg).Migration); got != test.backup {
				t.Errorf("backup has the version %s, want %s", got, test.backup)
			}
		})
	}
}

// createDatabase creates the database and the folder of a case, and returns their configuration.
func (h historyCase) createDatabase(t *testing.T, databases programtest.Databases) config.Config {
	t.Helper()
	name, dir := "history_"+ops.NewReference(), t.TempDir()
	clustertest.Exec(t, databases.Server.URL("postgres"), "CREATE DATABASE "+name+" OWNER application")
	clustertest.Exec(t, databases.OwnerURL(name), h.sql)
	clustertest.Exec(t, databases.Server.URL(name), h.superuserSQL)

	for file, sql := range historyFolders[h.tool] {
		path := filepath.Join(dir, "migrations", file)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		programtest.WriteFile(t, path, sql)
	}

	path := filepath.Join(dir, "dbbot.yml")
	programtest.WriteFile(t, path, fmt.Sprintf(`databases:
  - {name: shop, environment: production, url: %q, migrate_url: %q, backup_url: %q,
     migrations: {tool: %s, dir: %q, table: %q, rehearse: false}, backup: {store: %q, verify: never}}`,
		databases.ReaderURL(name), databases.OwnerURL(name)+h.parameters, databases.BackupURL(name),
		h.tool, filepath.Join(dir, "migrations"), h.table, "file://"+t.TempDir()))
	cfg, err := config.Load(path, func(string) (string, bool) { return "", false }, config.Need{})
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func readStateAsStatus(t *testing.T, cfg config.Config, set planner.MigrationSet) migrations.MigrationState {
	t.Helper()
	databases := cfg.PostgresDatabases()
	databases[0].AnswerTimeout = time.Minute
	reader, err := postgres.NewReader(databases, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	return migrations.CompareMigrationsWithFolder(reader.Status(t.Context(), "shop"), migrations.FolderReading{Set: set})
}

func readStateAsMigrations(t *testing.T, d config.Database, set planner.MigrationSet) migrations.MigrationState {
	t.Helper()
	conn, err := apply.Open(t.Context(), apply.Options{URL: d.MigrateURL, Alias: d.Name, Tool: set.Tool, Table: d.Migrations.Table})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	history, err := conn.ReadHistory(t.Context())
	if err != nil {
		return migrations.NewMigrationState(set, planner.Status{}, err)
	}
	return migrations.NewMigrationState(set, set.CompareWith(history), nil)
}

func takeBackup(t *testing.T, cfg config.Config) backup.Manifest {
	t.Helper()
	backups := services.NewBackups(cfg)
	defer backups.Close()
	manifest, err := backups.TakeBackup(t.Context(), "shop", service.Origin{By: "terminal"}, func(string, int64, int64) {})
	if err != nil {
		t.Fatal(err)
	}
	return manifest
}

func describeState(state migrations.MigrationState) string {
	s := state.Status
	return fmt.Sprintf("version %q, pending %v, failed %v, faults %v", s.CurrentVersion, planner.Names(s.Pending), s.Failed, s.Faults)
}

func describeBackupState(state *backup.MigrationState) string {
	switch {
	case state == nil:
		return noVersion
	case state.Dirty:
		return state.Version + " dirty"
	}
	return state.Version
}
