package explain

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// runAndExplain runs a statement as its application does, and then explains it by its id.
func runAndExplain(t *testing.T, app *pgx.Conn, r *Explainer, sql string) Report {
	t.Helper()
	pgtest.ExecSQL(t, app, sql)
	return r.Explain(t.Context(), "orders", postgres.ShortStatementID(readStatementID(t, app, sql)))
}

// readStatementID returns the id under which the server counts a statement.
func readStatementID(t *testing.T, app *pgx.Conn, sql string) (id int64) {
	t.Helper()
	var plan string
	rows, err := app.Query(t.Context(), "EXPLAIN (VERBOSE) "+sql, pgx.QueryExecModeSimpleProtocol)
	if err != nil {
		t.Fatal(err)
	}
	for rows.Next() {
		if err := rows.Scan(&plan); err != nil {
			t.Fatal(err)
		}
		if _, found := fmt.Sscanf(plan, "Query Identifier: %d", &id); found == nil {
			rows.Close()
			return id
		}
	}
	t.Fatalf("EXPLAIN of %s has no query identifier (error %v), want one", sql, rows.Err())
	return 0
}

func TestExplainPlansStatementsByID(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		app, r := clustertest.Connect(t, url), newTestExplainer(t, postgres.Database{URL: ops.Secret(url)})
		for sql, want := range map[string]string{
			"SELECT note FROM orders WHERE id = 7":                                                    "Index Scan",
			"SELECT count(*) FROM orders WHERE note = 'swordfish' AND id IN (1, 2, 3)":                "Aggregate",
			"SELECT extract(epoch FROM now() - interval '1 day'), date '2026-01-01', id FROM orders":  "Seq Scan",
			"SELECT concat('x', note, 5) FROM orders WHERE id = 1 FOR UPDATE":                         "LockRows",
			"INSERT INTO orders VALUES (-7, 'new')":                                                   "ModifyTable",
			"UPDATE orders SET note = 'x' WHERE id = 8":                                               "ModifyTable",
			"DELETE FROM orders WHERE id = -8":                                                        "ModifyTable",
			"WITH gone AS (DELETE FROM orders WHERE id = -9 RETURNING id) SELECT count(*) FROM gone":  "Aggregate",
			"VALUES (1, 'a'), (2, 'b')":                                                               "Values Scan",
			"SELECT DISTINCT left(note, 1) FROM orders WHERE note LIKE 'a%' ESCAPE '!' ORDER BY 1":    "",
			"SELECT trim(both 'x' from note), position('x' in note) FROM orders WHERE id < 3 LIMIT 2": "Limit",
		} {
			before := countOrders(t, app)
			e := runAndExplain(t, app, r, sql)
			if e.Fault != nil || e.Plan == nil || !strings.Contains(e.Plan.NodeType, want) {
				t.Errorf("%s: fault = %+v, plan = %+v, want %q", sql, e.Fault, e.Plan, want)
				continue
			}
			if len(e.Matches) != 1 || e.Matches[0].Calls != 1 || strings.Contains(string(e.Matches[0].Query), "swordfish") {
				t.Errorf("%s: matches = %+v, want one with 1 call and no values", sql, e.Matches)
			}
			if after := countOrders(t, app); strings.HasPrefix(sql, "SELECT") && after != before {
				t.Errorf("%s: rows = %d, want %d", sql, after, before)
			}
		}
		if n := countPreparedPlans(t, r); n != 0 {
			t.Errorf("prepared statements in dbbot's session = %d, want 0", n)
		}
		if v := c.Binaries.Major; v >= 15 {
			merge := "MERGE INTO orders o USING (SELECT id FROM orders WHERE id < 3) s ON o.id = s.id WHEN MATCHED THEN UPDATE SET note = 'merged'"
			if e := runAndExplain(t, app, r, merge); e.Plan == nil || e.Plan.Operation != "Merge" {
				t.Errorf("MERGE: fault = %+v, want a plan with the operation Merge", e.Fault)
			}
		}
	})
}

func countOrders(t *testing.T, app *pgx.Conn) (n int) {
	t.Helper()
	if err := app.QueryRow(t.Context(), "SELECT count(*) FROM orders").Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}

func countPreparedPlans(t *testing.T, r *Explainer) int {
	t.Helper()
	var n postgres.Reading[int]
	if header := r.reader.RunQueries(t.Context(), "orders", postgres.GeneratedQuery("left", &n, func(int) []string {
		return []string{"SELECT count(*) FROM pg_prepared_statements WHERE name LIKE 'dbbot\\_plan\\_%'"}
	})); header.Down != nil || n.Fault != nil {
		t.Fatal(header.Down, n.Fault)
	}
	return n.Value
}

// dbbot finds the application's tables on the search path of its role, and on one that the application has set itself.
func TestExplainFindsTablesOnApplicationSearchPath(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		super, r := clustertest.Connect(t, url), newTestExplainer(t, postgres.Database{URL: ops.Secret(url)})
		web := clustertest.Connect(t, pgtest.CreateRole(t, url, "web shop"))
		pgtest.ExecSQL(t, super, `CREATE SCHEMA "web shop" AUTHORIZATION "web shop"`, `CREATE SCHEMA side`, `CREATE SCHEMA "it's"`,
			"CREATE TABLE side.carts (id int)",
			`CREATE TABLE "it's".bills (id int)`, `GRANT USAGE ON SCHEMA side, "it's" TO "web shop"`, `GRANT SELECT ON side.carts, "it's".bills TO "web shop"`)
		pgtest.ExecSQL(t, web, "CREATE TABLE baskets (id int)") // in the schema "$user"
		if e := runAndExplain(t, web, r, "SELECT * FROM baskets WHERE id = 3"); e.Plan == nil || e.Plan.Schema != "web shop" {
			t.Errorf("default search path: fault = %+v, want a plan in the role's schema", e.Fault)
		}
		pgtest.ExecSQL(t, super,
			fmt.Sprintf(`ALTER ROLE "web shop" IN DATABASE %s SET search_path = 'it''s'`, super.Config().Database))
		web = clustertest.Connect(t, clustertest.URLForRole(t, url, "web shop", "swordfish"))
		if e := runAndExplain(t, web, r, "SELECT * FROM bills WHERE id = 4"); e.Plan == nil || e.Plan.Schema != "it's" {
			t.Errorf("role's search path: fault = %+v, want a plan in that schema", e.Fault)
		}
		pgtest.ExecSQL(t, web, "SET search_path = side")
		if e := runAndExplain(t, web, r, "SELECT * FROM carts WHERE id = 5"); e.Plan == nil || e.Plan.Schema != "side" {
			t.Errorf("session's search path: fault = %+v, want a plan in the schema side", e.Fault)
		}
	})
}

func TestExplainWithoutRightsSuggestsGrantsOrUsesOwner(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		super, plain := clustertest.Connect(t, url), pgtest.CreateRole(t, url, "monitor")
		pgtest.ExecSQL(t, super, "GRANT pg_monitor TO monitor", "CREATE SCHEMA till", "CREATE TABLE till.sales (id int)")
		const sql = "SELECT * FROM till.sales, orders WHERE orders.id = 5"
		r := newTestExplainer(t, postgres.Database{URL: ops.Secret(plain)})
		e := runAndExplain(t, super, r, sql)
		if e.Fault == nil || e.Fault.Hint != `GRANT USAGE ON SCHEMA "till" TO "monitor";`+"\n"+`GRANT SELECT ON public.orders, till.sales TO "monitor";` {
			t.Fatalf("fault = %+v, want both GRANTs as its hint", e.Fault)
		}
		owner := newTestExplainer(t, postgres.Database{URL: ops.Secret(plain), MigrateURL: ops.Secret(url)})
		if e := runAndExplain(t, super, owner, sql); e.Plan == nil || !e.AsOwner {
			t.Errorf("with migrate_url: fault = %+v, want a plan as owner", e.Fault)
		}
		pgtest.ExecSQL(t, super, e.Fault.Hint)
		if e := runAndExplain(t, super, r, sql); e.Plan == nil || e.AsOwner {
			t.Errorf("after the grants: fault = %+v, want a plan as reader", e.Fault)
		}
	})
}

func TestExplainReportsLockedTable(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	app, migration, r := clustertest.Connect(t, url), clustertest.Connect(t, url), newTestExplainer(t,
		postgres.Database{URL: ops.Secret(url)})
	id := postgres.ShortStatementID(readStatementID(t, app, "SELECT note FROM orders WHERE id = 7"))
	pgtest.ExecSQL(t, app, "SELECT note FROM orders WHERE id = 7")
	pgtest.ExecSQL(t, migration, "BEGIN", "LOCK TABLE orders IN ACCESS EXCLUSIVE MODE")
	if e := r.Explain(t.Context(), "orders", id); e.Fault == nil ||
		!strings.HasPrefix(e.Fault.Message, "another session locks a table of this statement") {
		t.Errorf("fault = %+v, want one about the lock", e.Fault)
	}
}

func TestExplainReportsUnknownOrInvalidID(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestExplainer(t, postgres.Database{URL: ops.Secret(url)})
	if e := r.Explain(t.Context(), "orders", "ABCDEF0123"); e.Fault != nil || len(e.Matches) != 0 || e.Down != nil {
		t.Errorf("unknown id: report = %+v, want no match and no fault", e)
	}
	for _, id := range []string{"", "abc", "x' OR true --", "%", "12345678901234567890123", "note"} {
		if e := r.Explain(t.Context(), "orders", id); e.Fault == nil ||
			!strings.Contains(e.Fault.Message, "is not a statement id") {
			t.Errorf("%q: report = %+v, want a fault that it is no statement id", id, e)
		}
	}
	if e := r.Explain(t.Context(), "nowhere", "abcdef"); e.Fault == nil || !strings.Contains(e.Fault.Message, "nowhere") {
		t.Errorf("report = %+v, want a fault that names the unknown database", e)
	}
}

// dbbot accepts ids in the form of pg_stat_activity, and beginnings of ids, which can be ambiguous.
func TestExplainAcceptsFullIDAndListsAmbiguousPrefix(t *testing.T) {
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	app, r := clustertest.Connect(t, url), newTestExplainer(t, postgres.Database{URL: ops.Secret(url)})
	known := map[string]string{}
	for n := range 1600 { // two ids with the same first four digits appear after about three hundred statements
		sql := "SELECT id" + strings.Repeat(", id", n) + " FROM orders WHERE id = 1"
		id := readStatementID(t, app, sql)
		digits := postgres.ShortStatementID(id)[:4]
		if other := known[digits]; other != "" {
			pgtest.ExecSQL(t, app, other, sql)
			if e := r.Explain(t.Context(), "orders", digits); e.Fault != nil || e.Plan != nil || len(e.Matches) != 2 {
				t.Errorf("ambiguous id %s: report = %+v, want 2 matches and no plan", digits, e)
			}
			if e := r.Explain(t.Context(), "orders", fmt.Sprint(id)); e.Plan == nil || e.Matches[0].ID != id {
				t.Errorf("full id %d: report = %+v, want its plan", id, e)
			}
			return
		}
		known[digits] = sql
	}
	t.Error("no two ids have the same first digits, want such a pair")
}

// dbbot plans typed SQL as it is, and never runs it. If psql would not accept the SQL either, dbbot shows the parser's reason.
func TestExplainPlansTypedSQLWithoutRunningIt(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	app, r := clustertest.Connect(t, url), newTestExplainer(t, postgres.Database{URL: ops.Secret(url)})
	before := countOrders(t, app)
	for sql, want := range map[string]string{
		"SELECT note FROM orders WHERE id = 7":       "Index Scan",
		"select note from orders where id = $1":      "Index Scan",
		"DELETE FROM orders":                         "ModifyTable",
		"with x as (select 1 as id) select * from x": "Result",
	} {
		e := r.Explain(t.Context(), "orders", sql)
		if e.Fault != nil || e.Plan == nil || !strings.Contains(e.Plan.NodeType, want) {
			t.Errorf("%s: fault = %+v, plan = %+v, want %s", sql, e.Fault, e.Plan, want)
		}
	}
	if after := countOrders(t, app); after != before {
		t.Errorf("rows = %d, want %d", after, before)
	}
	for sql, want := range map[string]string{
		"SELECT frm orders WHERE":                        "PostgreSQL's parser rejects it: syntax error",
		"SELECT 1; DROP TABLE orders":                    "Its text has 2 statements",
		"SELECT * INTO copy FROM orders":                 "Only SELECT",
		"SELECT lo_import('x') FROM there_is_no_such":    "PostgreSQL cannot plan it",
		"SELECT " + strings.Repeat("(", 5000) + "1 FROM": "It is too long",
	} {
		if e := r.Explain(t.Context(), "orders", sql); e.Fault == nil || !strings.Contains(e.Fault.Message, want) {
			t.Errorf("%.60s: %+v, want %s", sql, e.Fault, want)
		}
	}
}
