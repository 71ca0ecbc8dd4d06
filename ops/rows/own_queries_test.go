package rows_test

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Otherwise, the next migration that drops a column would warn that it breaks them.
func TestOwnQueriesDoNotCountAsStatementsOfTheApplication(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const schema = `CREATE TABLE customers (id serial PRIMARY KEY, email text UNIQUE, phone text);
		CREATE TABLE carts (id serial PRIMARY KEY, customer int REFERENCES customers ON DELETE CASCADE);
		INSERT INTO customers (email, phone) SELECT n || '@example.com', n FROM generate_series(1, 12000) n;
		INSERT INTO carts (customer) SELECT id FROM customers`
	server := clustertest.Start(t, map[string]string{"shared_preload_libraries": "pg_stat_statements"})
	clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE shop")
	live := newOwnedDatabaseAt(t, server.URL("shop"), schema,
		"DELETE FROM customers WHERE id < 9", "UPDATE customers SET phone = NULL WHERE id = 9",
		"INSERT INTO customers (email) VALUES ('1@example.com')")
	clustertest.Exec(t, live.adminURL, "CREATE EXTENSION pg_stat_statements", "SELECT pg_stat_statements_reset()")
	copied := newOwnedDatabase(t, schema)

	live.restore(copied, fromcopy.Selection{Table: "customers"})
	live.undoLast()
	live.restore(copied, fromcopy.Selection{IncludeChanged: true})
	live.undoLast()

	const typedSQL = "DELETE FROM customers WHERE phone IS NULL"
	live.run(typedSQL)
	live.undoLast()
	live.run("INSERT INTO carts (customer) SELECT id FROM customers WHERE phone = '20'")
	live.undoLast()

	workload := compare.ReadWorkload(t.Context(), live.conn, toolhistory.TableName{})
	got := ops.Map(workload.Statements, func(s compare.RecordedStatement) string { return s.Text })
	if !slices.Equal(got, []string{typedSQL}) {
		t.Errorf("got the statements %q, want only the typed one. %v", got, workload.ReadErr)
	}
}
