package services

import (
	"crypto/md5"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

// A corpus begins with the schema, the rows and the statements of an application. Each "-- file:" begins a migration, and
// may add statements of the new release. No label says whether a file is harmful: the test runs it, and then the statements.
var (
	corpusStatement = regexp.MustCompile(`(?m)^-- as (\w+) ?(\w*): (.*)$`) // the role, the person, and the SQL
	corpusWording   = regexp.MustCompile(`(?m)^-- says: (.*)$`)
)

func TestCardIsGreenOnlyIfApplicationStillWorks(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	t.Run("Supabase", func(t *testing.T) {
		t.Parallel()
		cluster := clustertest.Start(t, map[string]string{"shared_preload_libraries": "pg_stat_statements"})
		judgeCorpus(t, hosted.SetUpSupabase(t, cluster), "testdata/clubs.sql")
	})
	t.Run("own server", func(t *testing.T) {
		t.Parallel()
		server := hosted.StartOwn(t)
		clustertest.Exec(t, server.SuperuserURL(),
			"CREATE ROLE web; ALTER ROLE app CREATEDB; GRANT pg_monitor TO app; CREATE EXTENSION IF NOT EXISTS pg_stat_statements")
		judgeCorpus(t, server, "testdata/depot.sql")
	})
}

func judgeCorpus(t *testing.T, server hosted.Server, path string) {
	t.Helper()
	text, err := os.ReadFile(path)
	testkit.FailOnError(t, err)
	parts := strings.Split(string(text), "-- file: ")
	application, files := parts[0], parts[1:]
	clustertest.Exec(t, server.OwnerURL(), application)
	fixture := newRehearsingFixture(t, server)

	for _, file := range files {
		name, sql, _ := strings.Cut(file, "\n")
		t.Run(name, func(t *testing.T) {
			clustertest.Exec(t, server.SuperuserURL(), "SET search_path = public, extensions; SELECT pg_stat_statements_reset()")
			runApplication(t, server, "", application) // a statement with a single call does not count as live
			before := runApplication(t, server, "", application)
			if strings.Contains(before, "ERROR") {
				t.Fatalf("the application fails before the file: %s", before)
			}

			fixture.WriteFile(t, "1_change.up.sql", corpusWording.ReplaceAllString(sql, ""))
			card := fixture.Plan(t, "migrate up orders").View.Short

			after := runApplication(t, server, sql, application+sql)
			hasFailed := strings.Contains(after, "ERROR")
			isHarmful := hasFailed || !strings.HasPrefix(after, before)
			if isHarmful == (card.Severity == ops.OK) || hasFailed && strings.Contains(card.FormatText(), "none fails") {
				t.Errorf("the application gets %q before and %q after the file, but the card says:\n%s", before, after, card.FormatText())
			}
			if want := corpusWording.FindStringSubmatch(sql); want != nil && !strings.Contains(card.FormatText(), want[1]) {
				t.Errorf("the card lacks %q:\n%s", want[1], card.FormatText())
			}
		})
	}
}

func newRehearsingFixture(t *testing.T, server hosted.Server) *wiredtest.MigrationFixture {
	t.Helper()
	rehearser := rehearse.New(slog.New(slog.NewTextHandler(t.Output(), nil)))
	rehearser.Machine = scratchserver.NewMachine(true)
	t.Cleanup(func() { testkit.FailOnError(t, rehearser.Machine.Close()) })
	t.Cleanup(rehearser.Close)
	migrations := NewMigrations(config.Config{Databases: []config.Database{{
		Name: "orders", URL: ops.Secret(server.OwnerURL()), MigrateURL: ops.Secret(server.OwnerURL()),
		Migrations: &config.Migrations{Tool: planner.GolangMigrate, Table: "public.schema_migrations", Rehearse: config.RehearseRows},
	}}}, rehearser, nil, nil)

	fixture := wiredtest.NewMigrationFixture(t, planner.GolangMigrate, nil)
	fixture.Tools.Migrator, fixture.Tools.Rehearsals = migrations, migrations
	return fixture
}

// runApplication runs the migration and each statement in the text, and undoes them. It returns their command tags or errors.
func runApplication(t *testing.T, server hosted.Server, migration, text string) (results string) {
	t.Helper()
	conn := clustertest.Connect(t, server.SuperuserURL())
	defer func() { testkit.FailOnError(t, connect.ExecScript(t.Context(), conn, "ROLLBACK")) }()
	if err := connect.ExecScript(t.Context(), conn, "BEGIN", "SET LOCAL ROLE "+server.Owner, migration, "SAVEPOINT migrated"); err != nil {
		return err.Error()
	}

	for _, statement := range corpusStatement.FindAllStringSubmatch(text, -1) {
		role, person, sql := statement[1], statement[2], statement[3]
		settings := map[string]string{"role": role, "search_path": "public, extensions", "app.tenant": "7"}
		if person != "" {
			settings["request.jwt.claims"] = fmt.Sprintf(`{"sub": "%x"}`, md5.Sum([]byte(person)))
		}
		if role == "supabase_auth_admin" {
			settings["search_path"] = "auth"
		}
		signIn := "/* dbbot */ " + connect.TransactionSettingsSQL(settings)
		testkit.FailOnError(t, connect.ExecScript(t.Context(), conn, "ROLLBACK TO migrated", signIn))

		tag, err := conn.Exec(t.Context(), sql)
		results += fmt.Sprintln(tag, err)
	}
	return results
}
