package pgtest

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

var databaseCount atomic.Int64

// CreateShop creates a database with a table, a migration table and pg_stat_statements. It returns the URL for a superuser.
func CreateShop(tb testing.TB, c *privateserver.Cluster, options ...string) string {
	tb.Helper()
	name := fmt.Sprintf("shop_%d", databaseCount.Add(1))
	createSQL, fill := "CREATE DATABASE "+name+" "+strings.Join(options, " "), ShopSQL
	if len(options) == 0 {
		createSQL = clustertest.CopyDatabaseSQL(c, ensureShopTemplate(c), name)
		fill = []string{"ANALYZE orders"} // the copy has no statistics yet
	}

	clustertest.Exec(tb, c.URL("postgres"), createSQL)
	tb.Cleanup(func() { ExecInNewSession(c.URL("postgres"), "DROP DATABASE "+name+" WITH (FORCE)") })
	ExecSQL(tb, clustertest.Connect(tb, c.URL(name)), fill...)
	return c.URL(name)
}

// templatesByServer has the name of a template database for each server. All shops are copies of it.
var templatesByServer sync.Map

// ensureShopTemplate returns the name of the template, and creates it if necessary.
func ensureShopTemplate(c *privateserver.Cluster) string {
	const name = "stock"
	once, _ := templatesByServer.LoadOrStore(c, sync.OnceFunc(func() {
		ExecInNewSession(c.URL("postgres"), "CREATE DATABASE "+name)
		ExecInNewSession(c.URL(name), ShopSQL...)
	}))
	once.(func())()
	return name
}

// ShopSQL is the content of every shop.
var ShopSQL = []string{
	"CREATE EXTENSION pg_stat_statements",
	"CREATE TABLE orders (id int PRIMARY KEY, note text)", "INSERT INTO orders SELECT n, repeat('x', 200) FROM generate_series(1, 5000) n",
	"ANALYZE orders", "CREATE TABLE schema_migrations (version bigint NOT NULL PRIMARY KEY, dirty boolean NOT NULL)",
	"INSERT INTO schema_migrations VALUES (2, false)",
}

// CreateRole creates a role that may log in, and returns the URL of the same database for it.
func CreateRole(tb testing.TB, databaseURL, name string) string {
	tb.Helper()
	quoted := connect.QuoteIdent(name)
	ExecSQL(tb, clustertest.Connect(tb, databaseURL), "CREATE ROLE "+quoted+" LOGIN PASSWORD 'swordfish'")
	tb.Cleanup(func() { ExecInNewSession(databaseURL, "DROP OWNED BY "+quoted, "DROP ROLE "+quoted) })
	return clustertest.URLForRole(tb, databaseURL, name, "swordfish")
}
