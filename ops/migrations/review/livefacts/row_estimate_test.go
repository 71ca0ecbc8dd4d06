package livefacts

import (
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// The planner's estimates are close to the true numbers if the tables have statistics, and no statement runs for them.
func TestChangedRowsAreEstimatedWithoutRunningStatements(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url,
		"CREATE TABLE orders (id int, total int)", "INSERT INTO orders SELECT n, n % 2 FROM generate_series(1, 20000) n",
		"CREATE TABLE events (at int) PARTITION BY RANGE (at)", "CREATE TABLE events_1 PARTITION OF events FOR VALUES FROM (0) TO (1000)", "CREATE TABLE events_2 PARTITION OF events FOR VALUES FROM (1000) TO (2000)",
		"INSERT INTO events SELECT n FROM generate_series(0, 1999) n", "CREATE TABLE kept (id int)", "CREATE TABLE shut (id int)", "ANALYZE",
		"CREATE SEQUENCE called", "CREATE FUNCTION sly() RETURNS bigint STABLE LANGUAGE sql AS $$ SELECT nextval('called') $$",
		"CREATE RULE also AS ON DELETE TO kept DO ALSO UPDATE orders SET total = 3 WHERE total = 1",
	)
	holder := clustertest.Connect(t, url)
	if _, err := holder.Exec(t.Context(), "BEGIN; LOCK TABLE shut"); err != nil {
		t.Fatal(err)
	}
	wanted := map[string]int64{
		"UPDATE orders SET total = 2 WHERE total = 1":                                               10_000,
		"UPDATE orders SET total = total + 1":                                                       20_000,
		"-- why\nDELETE FROM orders USING events WHERE orders.id = events.at AND orders.total = 1;": 1_000,
		"DELETE FROM events": 2_000,
		"INSERT INTO kept SELECT id FROM orders WHERE total = 1":                                              10_000,
		"WITH gone AS (DELETE FROM orders WHERE total = 0 RETURNING id) INSERT INTO kept SELECT id FROM gone": 20_000,
		"DELETE FROM kept WHERE id = 1":                                                                       10_000, // because of the rewrite rule
	}
	unknown := []string{
		"UPDATE orders SET nothere = 1", "DELETE FROM shut", "UPDATE orders SET total = 1; DROP TABLE kept", "UPDATE orders SET total = 5 WHERE id > sly()", "VACUUM", "UPDATE",
	}
	c := openReader(t, url, planner.GolangMigrate)
	statements := unknown
	for sql := range wanted {
		statements = append(statements, sql)
	}
	got := c.EstimateChangedRows(t.Context(), statements)
	for sql, want := range wanted {
		if rows := got[sql]; rows < want*8/10 || rows > want*12/10 {
			t.Errorf("%s: got %d rows, want about %d", sql, rows, want)
		}
	}
	for _, sql := range unknown {
		if rows, known := got[sql]; known {
			t.Errorf("%s: got %d rows, want no estimate", sql, rows)
		}
	}
	if left, want := clustertest.QueryText(t, url, "SELECT concat_ws(' ', (SELECT count(*) FROM orders WHERE total < 2), (SELECT count(*) FROM events), (SELECT count(*) FROM kept), (SELECT is_called FROM called))"), "20000 2000 0 f"; left != want {
		t.Errorf("row counts and sequence = %s, want %s", left, want)
	}
	if held := clustertest.QueryText(t, url, "SELECT count(*)::text FROM pg_locks l JOIN pg_class ON relation = pg_class.oid WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database()) AND relname IN ('orders', 'events', 'kept')"); held != "0" {
		t.Errorf("remaining locks = %s, want 0", held)
	}
	c.conn.Close()
	if got := c.EstimateChangedRows(t.Context(), statements); len(got) != 0 {
		t.Errorf("got %v over a closed connection, want no estimates", got)
	}
}

func TestEstimateChangedRowsLimitsNumberOfStatements(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE orders (id int)")
	var statements []string
	for i := range maxExplained + 10 {
		statements = append(statements, fmt.Sprintf("UPDATE orders SET id = %d", i))
	}
	if got := openReader(t, url, planner.GolangMigrate).EstimateChangedRows(t.Context(), statements); len(got) > maxExplained {
		t.Errorf("got %d estimates, want at most %d", len(got), maxExplained)
	}
}
