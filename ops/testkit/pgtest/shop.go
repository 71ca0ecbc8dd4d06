package pgtest

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

var databaseCount atomic.Int64

// CreateShop creates a database with a table, a migration table and pg_stat_statements. It returns the URL for a superuser.
func CreateShop(tb testing.TB, c *privateserver.Cluster, options ...string) string {
	tb.Helper()
	name := fmt.Sprintf("shop_%d", databaseCount.Add(1))
	fill := ShopSQL
	if len(options) == 0 {
		options, fill = templateCopyOptions(tb, c), []string{"ANALYZE orders"} // the copy has no statistics yet
	}
	clustertest.Exec(tb, c.URL("postgres"), "CREATE DATABASE "+name+" "+strings.Join(options, " "))
	tb.Cleanup(func() { ExecInNewSession(c.URL("postgres"), "DROP DATABASE "+name+" WITH (FORCE)") })
	ExecSQL(tb, clustertest.Connect(tb, c.URL(name)), fill...)
	return c.URL(name)
}

// templatesByServer has the name of a template database for each server. All shops are copies of it.
var templatesByServer sync.Map

// templateCopyOptions returns the options of CREATE DATABASE for a copy of the template.
func templateCopyOptions(tb testing.TB, c *privateserver.Cluster) []string {
	tb.Helper()
	const name = "stock"
	once, _ := templatesByServer.LoadOrStore(c, sync.OnceFunc(func() {
		ExecInNewSession(c.URL("postgres"), "CREATE DATABASE "+name)
		ExecInNewSession(c.URL(name), ShopSQL...)
	}))
	once.(func())()
	if c.Binaries.Major < 15 {
		return []string{"TEMPLATE", name}
	}
	return []string{"TEMPLATE", name, "STRATEGY file_copy"} // PostgreSQL 14 only has this strategy
}

// ShopSQL is the content of every shop.
var ShopSQL = []string{
	"CREATE EXTENSION pg_stat_statements",
	"CREATE TABLE orders (id int PRIMARY KEY, note text)", "INSERT INTO orders SELECT n, repeat('x', 200) FROM generate_series(1, 5000) n",
	"ANALYZE orders", "CREATE TABLE schema_migrations (version bigint NOT NULL PRIMARY KEY, dirty boolean NOT NULL)",
	"INSERT INTO schema_migrations VALUES (2, false)",
}

// URLForRole returns the URL for another role.
func URLForRole(tb testing.TB, databaseURL, role, password string) string {
	tb.Helper()
	u, err := url.Parse(databaseURL)
	if err != nil {
		tb.Fatal(err)
	}
	u.User = url.UserPassword(role, password)
	return u.String()
}

// CreateRole creates a role that may log in, and returns the URL of the same database for it.
func CreateRole(tb testing.TB, databaseURL, name string) string {
	tb.Helper()
	quoted := connect.QuoteIdent(name)
	ExecSQL(tb, clustertest.Connect(tb, databaseURL), "CREATE ROLE "+quoted+" LOGIN PASSWORD 'swordfish'")
	tb.Cleanup(func() {
		conn := Must(pgx.Connect(context.Background(), databaseURL))
		Must(conn.Exec(context.Background(), "DROP OWNED BY "+quoted))
		Must(conn.Exec(context.Background(), "DROP ROLE "+quoted))
		_ = conn.Close(context.Background())
	})
	return URLForRole(tb, databaseURL, name, "swordfish")
}
