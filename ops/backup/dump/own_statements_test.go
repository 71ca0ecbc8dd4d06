package dump

import (
	"log/slog"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// Otherwise the status would name one as the slowest query, and a migration's card would warn that it fails.
func TestStatementsOfBackupsAreNotTheApplications(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := clustertest.Start(t, map[string]string{"shared_preload_libraries": "pg_stat_statements"})
	clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE shop", "CREATE EXTENSION pg_stat_statements")
	url := server.URL("shop")
	clustertest.Exec(t, url, logsSQL, "CREATE EXTENSION pg_stat_statements",
		"CREATE TABLE shapes AS SELECT 1 AS id", "ALTER EXTENSION pg_stat_statements ADD TABLE shapes")
	clustertest.Exec(t, server.URL("postgres"), "SELECT pg_stat_statements_reset()")

	f := newFixture(t, url)
	tables := f.takeBackup(t).Contents.Tables
	f.ParallelSessions = 2
	f.WithoutRows = []string{"logs"}
	f.takeBackup(t)

	conn := clustertest.Connect(t, url)
	if _, err := dbserver.ReadIssuedNumbers(t.Context(), conn); err != nil {
		t.Fatal(err)
	}
	countRows := func(tx pgx.Tx) error { return inventory.CountRows(t.Context(), tx, tables, func(int64, int64) {}) }
	if err := pgx.BeginFunc(t.Context(), conn, countRows); err != nil {
		t.Fatal(err)
	}

	const applicationSQL = "SELECT count(*) FROM users"
	clustertest.Exec(t, url, applicationSQL)

	live := compare.ReadWorkload(t.Context(), conn, toolhistory.TableName{}).Statements
	if len(live) != 1 || live[0].Text != applicationSQL {
		t.Errorf("live statements = %+v, want only the application's", live)
	}
	if slow := listSlowStatements(t, url); len(slow) != 1 || slow[0] != applicationSQL {
		t.Errorf("slow statements = %q, want only the application's", slow)
	}
}

func listSlowStatements(t *testing.T, url string) []string {
	t.Helper()
	database := postgres.Database{
		Target:        ops.Target{Database: "shop"},
		URL:           ops.Secret(url),
		AnswerTimeout: pgtest.AnswerTimeout,
	}
	reader, err := postgres.NewReader([]postgres.Database{database}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()

	report := reader.SlowStatements(t.Context(), "shop", postgres.ByTotalTime)
	return ops.Map(report.Total.Worst, func(s postgres.StatementCost) string { return string(s.Query) })
}
