package planner

import (
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestFindFoldersNamesToolThatDbbotCannotRun(t *testing.T) {
	const (
		kysely = "import { Kysely } from 'kysely'\nexport async function up(db: Kysely<any>) {}"
		knex   = "exports.up = function (knex) {}"
	)

	for _, tt := range []struct{ tool, file, content string }{
		{"goose in Go", "migrations/00001_a.go", "func init() { goose.AddMigrationContext(up, down) }"},
		{"sql-migrate", "internal/store/db/files/1_a.sql", "-- +migrate Up"},
		{"Flyway", "src/main/resources/db/migration/V1__a.sql", ""},
		{"Liquibase", "db/changelog.yaml", "databaseChangeLog:"},
		{"Kysely", "src/database/migrations/20240324T085400-a.ts", kysely},
		{"Kysely", "migrations/initial.ts", kysely},
		{"Knex", "migrations/20240101000000_a.js", knex},
		{"Knex", "db/changes/20240101000000_a.ts", "import type { Knex } from 'knex'\nexport const up = () => {}"},
		{"TypeORM", "src/migration/1700000000000-A.ts", "class A implements MigrationInterface { async up() {} }"},
		{"Sequelize", "migrations/20240101000000-a.cjs", "module.exports = { up: async (queryInterface) => {} }"},
		{"MikroORM", "migrations/Migration20240101000000.ts", "import '@mikro-orm/migrations'\nasync up() {}"},
		{"AdonisJS", "migrations/1_a.ts", "import '@adonisjs/lucid/schema'\nasync up() { this.db.knex }"},
		{"Alembic", "alembic/versions/ae1027a6acf_a.py", "down_revision = None"},
		{"Django", "shop/migrations/0001_initial.py", "class Migration(migrations.Migration):"},
		{"Rails", "db/migrate/20240101000000_a.rb", "class A < ActiveRecord::Migration[7.1]"},
	} {
		// The search meets the other files first.
		_, err := FindFolders(writeFolder(t, "404-page.js", "seed.sql", tt.file+"="+tt.content))

		cause, _ := errors.AsType[OtherToolError](err)
		text := ops.ErrorMessageWithHint(err, "")
		want := "of " + tt.tool + ", which dbbot cannot run: " + tt.file
		if !cause.IsNamed || !strings.Contains(text, want) || !strings.Contains(text, "status, backups and queries") {
			t.Errorf("%s: got %q, want %q and what still works", tt.file, text, want)
		}
	}
}

func TestFindFoldersNamesNoToolForCodeThatOnlyUsesItsLibrary(t *testing.T) {
	for _, file := range []string{
		"seeds/01_users.js=exports.seed = function (knex) {}",
		"src/migrations/run.ts=import { Migrator } from 'kysely'\nawait migrator.migrateToLatest()",
		"src/db.ts=import { Kysely } from 'kysely'\nconst up = true",
		"migrations/README.md=We used knex: exports.up = …",
	} {
		_, err := FindFolders(writeFolder(t, file))
		if cause, _ := errors.AsType[OtherToolError](err); cause.IsNamed {
			t.Errorf("%q: got %v, want no tool's name", file, err)
		}
	}
}

func TestFindFoldersPrefersSupportedTool(t *testing.T) {
	dir := writeFolder(t,
		"migrations/1_old.js=exports.up = function (knex) {}", "db/prisma/migrations/1_a/migration.sql")
	if folders, err := FindFolders(dir); err != nil || len(folders) != 1 || folders[0].Tool != Prisma {
		t.Errorf("got %+v, %v, want the folder of Prisma", folders, err)
	}
}
