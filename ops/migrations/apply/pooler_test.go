package apply

import (
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// A pooler that shares sessions would keep dbbot's locks and settings for other clients. dbbot refuses every kind of
// such a pooler.
func TestMigrationConnectionRefusesTransactionAndStatementPoolers(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"transaction", "statement"} {
		directURL := clustertest.NewDatabase(t)
		proxyURL := ops.Secret(clustertest.StartPgBouncer(t, directURL, mode))
		for _, tool := range []planner.Tool{planner.GolangMigrate, planner.Prisma} { // the pooler does not accept Prisma's search path
			_, err := Open(t.Context(), Options{Alias: "orders", URL: proxyURL, Tool: tool, Request: 1})
			if refusal, ok := errors.AsType[*ops.Error](err); !ok || !strings.Contains(refusal.Message, "uses a pooler that gives each transaction another session") || !strings.Contains(refusal.Hint, "migrate_url") {
				t.Errorf("%s, %s: %v, want an error about the pooler with a hint about migrate_url", mode, tool, err)
			}
		}
		waitUntilUnlocked(t, directURL)
	}
}

// The proxies of managed services report an invented pid and drop the session settings of the URL. Migrations run
// through them as they do directly.
func TestMigrationsRunThroughManagedProxyInConfiguredSchema(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for parameter, tool := range map[string]planner.Tool{"schema=app": planner.Prisma, "search_path=app": planner.GolangMigrate} {
		direct := clustertest.NewDatabase(t)
		clustertest.Exec(t, direct, "CREATE SCHEMA app")
		url, all := clustertest.StartManagedProxy(t, direct), threeMigrations
		if tool == planner.Prisma {
			all = prismaFiles
		}
		url += map[bool]string{true: "&", false: "?"}[strings.Contains(url, "?")] + parameter
		f := writeFolder(t, tool, all)
		for request := range int64(3) {
			if _, err := runMigrations(t, url, request+1, f, planOneUp); err != nil {
				t.Fatal(formatErrorChain(err))
			}
		}
		if v := readStatus(t, url, f); len(v.Applied) != 3 || len(v.Pending) > 0 || clustertest.QueryText(t, direct, "SELECT concat(to_regclass('app.orders'), to_regclass('public.orders'))") != "app.orders" {
			t.Errorf("%s: got %d applied, want 3 in the schema app", tool, len(v.Applied))
		}
	}
}

// A proxy that gives each client a session of its own works, and the URL's search path applies.
func TestMigrationSearchPathAppliesThroughSessionPoolerAndProxy(t *testing.T) {
	t.Parallel()
	directURL := clustertest.NewDatabase(t)
	clustertest.Exec(t, directURL, "CREATE SCHEMA app")
	for name, proxyURL := range map[string]string{"a front door": clustertest.StartManagedProxy(t, directURL), "a session pooler": clustertest.StartPgBouncer(t, directURL, "session")} {
		t.Run(name, func(t *testing.T) {
			conn, err := Open(t.Context(), Options{Alias: "orders", URL: ops.Secret(proxyURL + "&search_path=app"), Tool: planner.GolangMigrate, Request: 1})
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if conn.server.Schema != "app" {
				t.Errorf("schema = %s, want app", conn.server.Schema)
			}
		})
	}
}
