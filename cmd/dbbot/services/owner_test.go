package services

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// objectsOfManyKinds has the prefix X in each name.
const objectsOfManyKinds = `CREATE TABLE X_notes (id serial PRIMARY KEY, n int GENERATED ALWAYS AS IDENTITY);
	CREATE TYPE X_mood AS ENUM ('ok'); CREATE DOMAIN X_cents AS int; CREATE TYPE X_pair AS (a int);
	CREATE VIEW X_view AS SELECT 1; CREATE MATERIALIZED VIEW X_totals AS SELECT 1; CREATE SEQUENCE X_numbers;
	CREATE FUNCTION X_one(text) RETURNS int LANGUAGE sql AS 'SELECT 1'; CREATE STATISTICS X_stats ON id, n FROM X_notes;
	CREATE SCHEMA "X Logs"; CREATE TABLE "X Logs".lines (day int) PARTITION BY LIST (day);
	CREATE TABLE "X Logs".first PARTITION OF "X Logs".lines DEFAULT;`

func TestMigrationsCreateObjectsAsTheApplicationsOwner(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const ownsDatabase = "ALTER DATABASE DB OWNER TO APP; "
	const ownsTable = "CREATE TABLE orders (); ALTER TABLE orders OWNER TO APP; "
	earlierVersion := "GRANT APP TO LOGIN; SET ROLE LOGIN; " + strings.ReplaceAll(objectsOfManyKinds, "X", "old")

	for name, sql := range map[string]string{
		"empty database":        ownsDatabase,
		"database of superuser": ownsTable,
		"schema of the user":    ownsDatabase + "CREATE SCHEMA AUTHORIZATION APP",
		"earlier version":       ownsDatabase + ownsTable + earlierVersion,
	} {
		t.Run(name, func(t *testing.T) {
			url := clustertest.NewDatabase(t)
			app, appURL := clustertest.NewRole(t, url, "app", "")
			login, loginURL := clustertest.NewRole(t, url, "dbbot_migrate", "CREATEDB")
			database := clustertest.QueryText(t, url, "SELECT current_database()::text")
			clustertest.Exec(t, url, strings.NewReplacer("DB", database, "APP", app, "LOGIN", login).Replace(sql))

			missing := readMissingSetup(t, url, login)
			if warning := missing.DescribeWrongOwners(); (warning != "") != (name == "earlier version") {
				t.Errorf("warning = %q, want one only after an earlier version", warning)
			}
			clustertest.Exec(t, url, missing.Statements()...)

			s := newShopOfLogin(t, loginURL, planner.GolangMigrate)
			s.WriteFile(t, "1_all.up.sql",
				strings.ReplaceAll(objectsOfManyKinds, "X", "new")+`ALTER TABLE "new Logs".lines OWNER TO `+app+";")
			s.WriteFile(t, "2_alone.up.sql", "CREATE INDEX CONCURRENTLY ON new_notes (n); CREATE TABLE later ();")
			if plan := s.askForPlan(t); !strings.Contains(plan, "succeeded in a rehearsal") {
				t.Errorf("want a rehearsal that succeeds:\n%s", plan)
			}
			s.migrateUp(t, 1)

			clustertest.Exec(t, appURL, "ALTER TABLE new_notes ADD body text; DROP TABLE later; TABLE schema_migrations")
			ownedSQL := "SELECT count(*)::text FROM pg_shdepend JOIN pg_database d ON d.oid = dbid " +
				"WHERE datname = current_database() AND deptype = 'o' AND refobjid = '" + login + "'::regrole"
			if owned := clustertest.QueryText(t, url, ownedSQL); owned != "0" {
				t.Errorf("dbbot's login owns %s objects, want none", owned)
			}
			if script := readMissingSetup(t, url, login).Script(); script != "" {
				t.Errorf("script after the migrations = %s, want none", script)
			}
		})
	}
}

func readMissingSetup(t *testing.T, url, login string) postgres.MissingSetup {
	t.Helper()
	database := postgres.Database{Target: ops.Target{Database: "orders"}, URL: ops.Secret(url)}
	reader, err := postgres.NewReader([]postgres.Database{database}, slog.New(slog.DiscardHandler))
	testkit.FailOnError(t, err)
	defer reader.Close()

	setup := reader.CheckSetup(t.Context(), "orders", []postgres.Duty{{Name: "migrate", Role: login}})
	if fault := setup.ExplainFault(); fault != nil {
		t.Fatal(fault, fault.Cause)
	}
	return setup.Missing.Value
}

func newShopOfLogin(t *testing.T, url string, tool planner.Tool) distantShop {
	t.Helper()
	rehearser := rehearse.New(slog.New(slog.DiscardHandler))
	rehearser.SizeCheckInterval = time.Hour // so that the number of round trips does not depend on the machine
	t.Cleanup(rehearser.Close)
	service := NewMigrations(config.Config{Databases: []config.Database{{
		Name: "orders", URL: ops.Secret(url), MigrateURL: ops.Secret(url),
		Migrations: &config.Migrations{Tool: tool, Rehearse: config.RehearseRows},
	}}}, rehearser, nil, nil)

	fixture := wiredtest.NewMigrationFixture(t, tool, nil)
	fixture.Tools.Migrator, fixture.Tools.Rehearsals = service, service
	return distantShop{MigrationFixture: fixture}
}
