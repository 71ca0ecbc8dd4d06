package apply_test

import (
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestHistoryNamesOtherToolOnlyWithoutOwnHistory(t *testing.T) {
	t.Parallel()
	const (
		sqlx     = "CREATE TABLE _sqlx_migrations (version bigint);"
		numbered = "CREATE TABLE schema_migrations (version bigint, dirty bool);"
		atlas    = "CREATE SCHEMA atlas_schema_revisions CREATE TABLE atlas_schema_revisions (version text)"
	)
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))

	for _, tt := range []struct {
		tool      planner.Tool
		sql, want string
	}{
		{planner.GolangMigrate, sqlx, "sqlx"},
		{planner.GolangMigrate, sqlx + numbered, "sqlx"},
		{planner.GolangMigrate, sqlx + numbered + "INSERT INTO schema_migrations VALUES (1, false)", ""},
		{planner.GolangMigrate, numbered, ""},
		{planner.GolangMigrate, atlas, "Atlas"},
		{planner.GolangMigrate, "CREATE TABLE migrations (id int, name text, species text)", ""},
		{planner.Supabase, sqlx, "sqlx"},
		{planner.Supabase, numbered, "golang-migrate"},
		{planner.Supabase, "CREATE TABLE schema_migrations (version text)", "dbmate or Rails"},
		{planner.Supabase, "CREATE SCHEMA auth CREATE TABLE schema_migrations (version text)", ""},
		{planner.Drizzle, `CREATE TABLE "SequelizeMeta" (name text)`, "Sequelize"},
		{planner.Prisma, "CREATE SCHEMA keycloak CREATE TABLE databasechangelog (filename text)", ""},
	} {
		tx, err := conn.Begin(t.Context())
		testkit.FailOnError(t, err)
		_, err = tx.Exec(t.Context(), tt.sql)
		testkit.FailOnError(t, err)
		reading, err := history.Source{Tool: tt.tool}.Read(t.Context(), tx)
		testkit.FailOnError(t, err)
		testkit.FailOnError(t, tx.Rollback(t.Context()))

		got := ""
		if other := reading.FindOtherTool(); other != nil {
			got = other.Tool
		}
		if got != tt.want {
			t.Errorf("%s after %s: got %q, want %q", tt.tool, tt.sql, got, tt.want)
		}
	}
}
