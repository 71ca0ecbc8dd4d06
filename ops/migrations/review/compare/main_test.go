package compare

import (
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

// startServer starts a server with the roles of an ordinary team, and returns the URL of its superuser in the database
// shop. The role app owns that database, and is no member of web and anon.
func startServer(t *testing.T) string {
	t.Helper()
	server := clustertest.Start(t, map[string]string{"shared_preload_libraries": "pg_stat_statements"})
	clustertest.Exec(t, server.URL("postgres"),
		"CREATE ROLE app LOGIN PASSWORD 'k'; CREATE ROLE web LOGIN PASSWORD 'k'; CREATE ROLE anon", "CREATE DATABASE shop OWNER app")
	return server.URL("shop")
}

func connectAs(t *testing.T, url, role string) *pgx.Conn {
	t.Helper()
	conn, err := connect.Open(t.Context(), connect.Options{URL: ops.Secret(clustertest.URLForRole(t, url, role, "k"))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { connect.Close(conn) })
	return conn
}

func execSQL(t *testing.T, conn *pgx.Conn, sql string) {
	t.Helper()
	if err := conn.PgConn().Exec(t.Context(), "SET search_path = public; "+sql).Close(); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}

// compareMigration creates a schema anew, and reports what a migration changes there.
func compareMigration(t *testing.T, conn *pgx.Conn, application Application, schemaSQL, migrationSQL string) Report {
	t.Helper()
	execSQL(t, conn, "DROP OWNED BY app CASCADE; "+schemaSQL)

	application.OwnerRole, application.SearchPath = "app", "public"
	before, err := TakeSnapshot(t.Context(), conn, application)
	if err != nil {
		t.Fatal(err)
	}

	execSQL(t, conn, migrationSQL)
	report, err := before.CompareWithPresent(t.Context(), conn)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func formatAll[T any](items []T, format func(T) string) string {
	return strings.Join(ops.Map(items, format), "; ")
}

// lintMigration returns the linter's warnings after a rehearsal. The linter knows nothing else about the database.
func lintMigration(t *testing.T, conn *pgx.Conn, schemaSQL, migrationSQL string) []lint.Finding {
	t.Helper()
	return lintMigrationOf(t, conn, Application{}, schemaSQL, migrationSQL)
}

func lintMigrationOf(t *testing.T, conn *pgx.Conn, application Application, schemaSQL, migrationSQL string) []lint.Finding {
	t.Helper()
	report := compareMigration(t, conn, application, schemaSQL, migrationSQL)

	step := lint.ParsedStep{Script: script.Parse([]byte(migrationSQL))}
	step.Rehearsal = lint.Rehearsal{TriedCount: len(step.Script.Statements), Comparison: &report.Comparison}
	findings := lint.Check([]lint.ParsedStep{step}, schema.Facts{Role: "app", ExposesNewTables: true})
	return ops.Filter(findings, func(f lint.Finding) bool { return f.Level != lint.Note && f.AllowReason == "" })
}

func formatMessages(findings []lint.Finding) string {
	return formatAll(findings, func(f lint.Finding) string { return f.Message })
}

// newRepeatingApplication has sent each statement five times.
func newRepeatingApplication(migrationSQL string, statements ...string) Application {
	step := lint.ParsedStep{Script: script.Parse([]byte(migrationSQL))}
	recorded := ops.Map(statements, func(sql string) RecordedStatement {
		return RecordedStatement{Role: "app", Text: sql, Usage: Usage{Calls: 5}}
	})

	return Application{
		NamedTables: lint.MentionedRelations([]lint.ParsedStep{step}),
		Workload:    Workload{Total: len(recorded), Statements: recorded},
	}
}
