package stories

import (
	"log/slog"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/demo"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

// expectShopProblems checks that the shop has rows, a pending migration and three problems. It solves one of them.
func expectShopProblems(t *testing.T, s demo.Addresses) {
	t.Helper()
	expectReaderCannotWrite(t, s)
	expectReadableLog(t, s)
	expectInitialMigrations(t, s)
	conn, err := pgx.Connect(t.Context(), s.ShopReader.Reveal())
	if err != nil {
		t.Fatal(err)
	}
	defer connect.Close(conn)
	for what, sql := range map[string]string{
		"rows":                `SELECT sum(reltuples) > 200000 FROM pg_class WHERE relkind = 'r'`,
		"many connections":    `SELECT count(*) >= 9 FROM pg_stat_activity WHERE usename = 'app'`,
		"idle in transaction": `SELECT count(*) = 1 FROM pg_stat_activity WHERE state = 'idle in transaction' AND application_name = 'support-console'`,
		"one blocked":         `SELECT count(*) = 1 FROM pg_stat_activity WHERE application_name = 'warehouse' AND cardinality(pg_blocking_pids(pid)) = 1`,
		"slow query":          `SELECT count(*) = 1 FROM pg_stat_activity WHERE state = 'active' AND application_name = 'weekly-report' AND query LIKE '%pg_sleep%'`,
		"statements counted":  `SELECT count(*) > 0 FROM pg_extension WHERE extname = 'pg_stat_statements'`,
		"traffic":             `SELECT xact_commit > 100 FROM pg_stat_database WHERE datname = 'shop'`,
	} {
		worldtest.WaitForSQLCondition(t, conn, what, sql)
	}

	// Somebody terminates the session that forgot its transaction: the session is gone, the waiting session continues, and
	// so does the demo.
	super, err := pgx.Connect(t.Context(), s.Superuser.Reveal())
	if err != nil {
		t.Fatal(err)
	}
	defer connect.Close(super)
	const end = `SELECT bool_and(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE application_name = $1`
	for _, application := range []string{"support-console", "storefront"} {
		if _, err := super.Exec(t.Context(), end, application); err != nil {
			t.Fatal(err)
		}
	}
	worldtest.WaitForSQLCondition(t, conn, "nobody blocked",
		`SELECT count(*) = 0 FROM pg_stat_activity WHERE cardinality(pg_blocking_pids(pid)) > 0`)
	worldtest.WaitForSQLCondition(t, conn, "the others are back",
		`SELECT count(*) = 4 FROM pg_stat_activity WHERE application_name = 'storefront'`)
}

func expectReaderCannotWrite(t *testing.T, s demo.Addresses) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), s.ShopReader.Reveal())
	if err != nil {
		t.Fatal(err)
	}
	defer connect.Close(conn)
	for _, sql := range []string{"UPDATE orders SET status = 'sent'", "SELECT * FROM customers", "CREATE TABLE x (y int)", "SELECT * FROM schema_migrations"} {
		if _, err := conn.Exec(t.Context(), sql); err == nil {
			t.Errorf("the reading role ran %s, want a refusal", sql)
		}
	}
}

// expectReadableLog checks that /db logs finds the errors of the failing checkout, although the demo's log is not in JSON.
func expectReadableLog(t *testing.T, s demo.Addresses) {
	t.Helper()
	database := postgres.Database{Target: ops.Target{Database: "shop"}, URL: s.ShopReader}
	reader, err := postgres.NewReader([]postgres.Database{database}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()

	var lines postgres.Reading[[]postgres.ServerLogLine]
	hasLines := func() bool {
		_, lines = postgres.QueryFile[[]postgres.ServerLogLine](t.Context(), reader, "shop", "server_log")
		return len(lines.Value) > 0
	}
	if !clustertest.Poll(t.Context(), programtest.WaitTimeout, hasLines) {
		t.Fatalf("the log has no lines: %v", lines.Fault)
	}
}

func expectInitialMigrations(t *testing.T, s demo.Addresses) {
	t.Helper()
	var version int
	var dirty bool
	conn, err := pgx.Connect(t.Context(), s.ShopOwner.Reveal())
	if err != nil {
		t.Fatal(err)
	}
	defer connect.Close(conn)
	err = conn.QueryRow(t.Context(), "SELECT version, dirty FROM schema_migrations").Scan(&version, &dirty)
	if err != nil || version != programtest.AppliedMigrationCount || dirty {
		t.Errorf("version %d, dirty %v, %v, want the clean version 3", version, dirty, err)
	}
}
