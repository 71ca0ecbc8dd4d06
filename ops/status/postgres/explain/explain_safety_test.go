package explain

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// dbbot does not plan a statement if planning could run code of the database's users, whatever leads to that code.
func TestExplainRefusesStatementsThatCouldRunUserCode(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		app, r := clustertest.Connect(t, url), newTestExplainer(t, postgres.Database{URL: ops.Secret(url)})
		pgtest.ExecSQL(t, app, fmt.Sprintf(pgtest.TrapFunctionSQL, "trap()"), "CREATE SCHEMA deep",
			fmt.Sprintf(pgtest.TrapFunctionSQL, "deep.trap2(int DEFAULT 1)"), fmt.Sprintf(pgtest.TrapFunctionSQL, `"Odd ""name"()`),
			"CREATE FUNCTION wrapped() RETURNS int LANGUAGE sql AS 'SELECT trap()'", fmt.Sprintf(pgtest.TrapFunctionSQL, "trap3(orders)"),
			"CREATE VIEW innocent AS SELECT * FROM orders WHERE id = trap()", "CREATE VIEW behind AS SELECT * FROM innocent",
			"CREATE TABLE filled (id int, n int DEFAULT trap())", "CREATE TABLE indexed (id int)", "CREATE INDEX ON indexed ((id + trap()))",
			"CREATE TABLE ruled (id int)", "CREATE RULE r AS ON INSERT TO ruled DO ALSO UPDATE orders SET note = 'x' WHERE id = trap()",
			"CREATE TABLE parent (id int) PARTITION BY RANGE (id)", "CREATE TABLE child PARTITION OF parent DEFAULT", "CREATE INDEX ON child ((id * trap()))",
			"CREATE DOMAIN picky AS int CHECK (trap() = 1)", "CREATE TABLE chosen (id picky)", "CREATE DOMAIN pickier AS picky",
			"CREATE DOMAIN stocked AS int DEFAULT trap()", "CREATE TABLE store (id int, n stocked)")
		other := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, other, "EXPLAIN SELECT * FROM orders WHERE id = trap()")
		if pgtest.CountTrappedSessions(t, app) != 1 {
			t.Fatal("a plain EXPLAIN did not run the trap, want it to")
		}
		pgtest.ExecSQL(t, other, "SELECT pg_advisory_unlock_all()")

		for sql, want := range map[string]string{
			"SELECT * FROM orders WHERE id = trap()":         "trap()",
			"SELECT * FROM orders WHERE id = deep.trap2()":   "deep.trap2()",
			`SELECT * FROM orders WHERE id = "Odd ""name"()`: `"Odd ""name"()`,
			"SELECT * FROM orders WHERE id = wrapped()":      "wrapped()",
			"SELECT orders.trap3 FROM orders":                "trap3()",
			"SELECT * FROM innocent":                         "trap()",
			"SELECT count(*) FROM (SELECT * FROM behind) b":  "trap()",
			"INSERT INTO filled (id) VALUES (1)":             "trap()",
			"SELECT * FROM indexed WHERE id = 1":             "trap()",
			"INSERT INTO ruled VALUES (1)":                   "trap()",
			"SELECT * FROM parent WHERE id = 5":              "trap()",
			"INSERT INTO chosen VALUES (1)":                  "trap()",
			"SELECT * FROM orders WHERE id = 5::picky":       "trap()",
			"SELECT * FROM orders WHERE id = 5::pickier":     "trap()",
			"INSERT INTO store (id) VALUES (1)":              "trap()",
			"SELECT schema_to_xml(current_schema(), current_user IS NULL, current_user IS NULL, current_user) IS NULL": "schema_to_xml()",
		} {
			e := runAndExplain(t, app, r, sql)
			if e.Plan != nil || e.Fault == nil || !strings.Contains(e.Fault.Message, want) {
				t.Errorf("%s: fault = %+v, want no plan and a fault that names %s", sql, e.Fault, want)
			}
			if n := pgtest.CountTrappedSessions(t, app); n != 0 {
				t.Fatalf("%s: the trap ran, want no user code run", sql)
			}
		}
		if e := runAndExplain(t, app, r, "SELECT id FROM filled WHERE id = 1"); e.Plan == nil {
			t.Errorf("SELECT from a table with a default: fault = %+v, want a plan", e.Fault)
		}
		pgtest.ExecSQL(t, app, "CREATE FUNCTION same(int, text) RETURNS boolean LANGUAGE sql AS 'SELECT trap() = 1'",
			"CREATE OPERATOR === (FUNCTION = same, LEFTARG = int, RIGHTARG = text, RESTRICT = eqsel)")
		if e := runAndExplain(t, app, r, "SELECT note FROM orders WHERE id = 9"); e.Fault == nil ||
			!strings.Contains(e.Fault.Message, "operator ===") {
			t.Errorf("fault = %+v, want one that names the user's operator", e.Fault)
		}
	})
}

// The planner computes distances in the statistics of a range type with the type's own function.
func TestExplainRefusesRangeTypeWithUserFunction(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	app, r := clustertest.Connect(t, url), newTestExplainer(t, postgres.Database{URL: ops.Secret(url)})
	pgtest.ExecSQL(t, app, "CREATE FUNCTION far(int, int) RETURNS float8 IMMUTABLE LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_lock_shared(4242); RETURN $1 - $2; END'",
		"CREATE TYPE span AS RANGE (subtype = int, subtype_diff = far)", "CREATE TABLE spans AS SELECT span(n, n + 9) AS s FROM generate_series(1, 500) n", "ANALYZE spans")
	const sql = "SELECT * FROM spans WHERE s && span(length(current_user), length(current_user) + length(current_user))"
	other := clustertest.Connect(t, url)
	pgtest.ExecSQL(t, other, "EXPLAIN "+sql)
	if pgtest.CountTrappedSessions(t, app) != 1 {
		t.Fatal("a plain EXPLAIN did not run the trap, want it to")
	}
	pgtest.ExecSQL(t, other, "SELECT pg_advisory_unlock_all()")
	if e := runAndExplain(t, app, r, sql); e.Fault == nil || !strings.Contains(e.Fault.Message, "far()") {
		t.Errorf("fault = %+v, want one that names far()", e.Fault)
	}
	if pgtest.CountTrappedSessions(t, app) != 0 {
		t.Error("the trap ran, want no user code run")
	}
}

// A policy counts only if it applies to the role that plans the statement.
func TestExplainRefusesPolicyCodeOnlyIfPolicyApplies(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	super, plain := clustertest.Connect(t, url), pgtest.CreateRole(t, url, "tenant")
	pgtest.ExecSQL(t, super, "GRANT pg_monitor TO tenant", "GRANT SELECT ON orders TO tenant",
		fmt.Sprintf(pgtest.TrapFunctionSQL, "mine()"),
		"ALTER TABLE orders ENABLE ROW LEVEL SECURITY", "CREATE POLICY own ON orders USING (id = mine())")
	const sql = "SELECT note FROM orders WHERE id = 5"
	if e := runAndExplain(t, super, newTestExplainer(t, postgres.Database{URL: ops.Secret(url)}), sql); e.Plan == nil {
		t.Errorf("role without a policy: fault = %+v, want a plan", e.Fault)
	}
	if e := runAndExplain(t, super, newTestExplainer(t, postgres.Database{URL: ops.Secret(plain)}), sql); e.Fault == nil ||
		!strings.Contains(e.Fault.Message, "mine()") {
		t.Errorf("role with a policy: fault = %+v, want one that names mine()", e.Fault)
	}
	if pgtest.CountTrappedSessions(t, super) != 0 {
		t.Error("the policy ran, want no user code run")
	}
}

// dbbot refuses everything that is not a single query, before the server gets it.
func TestParsePlannableAcceptsOnlySingleQueries(t *testing.T) {
	for _, text := range []string{
		"", ";", "SELECT 1; DROP TABLE orders", "COMMIT; DROP TABLE orders", "SELECT 1; COMMIT", "COMMIT", "DROP TABLE orders", "CREATE TABLE a AS SELECT 1",
		"SELECT 1 INTO a", "SELECT 1 INTO a UNION SELECT 2", "EXPLAIN ANALYZE DELETE FROM orders", "ANALYZE SELECT", "DO 'BEGIN END'", "CALL f()", "COPY a TO PROGRAM 'id'",
		"PREPARE a AS SELECT 1", "EXECUTE a", "DECLARE c CURSOR FOR SELECT 1", "SET ROLE postgres", "LOCK orders", "REFRESH MATERIALIZED VIEW a", "<insufficient privilege>",
		"SELECT $70000", "SELECT $99999999999999999999", "SELECT " + strings.Repeat("(", 100_000) + "1" + strings.Repeat(")", 100_000), "SELECT " + strings.Repeat("NOT ", 50_000) + "true",
		"SELECT '" + strings.Repeat("x", maxPlannableBytes) + "'", "SELECT /*", "SELECT '", "SELECT $$",
	} {
		if p, fault := parsePlannable(text); fault == nil {
			t.Errorf("parsePlannable(%.80q) = %.80q, want a refusal", text, p.sql)
		}
	}
	for text, want := range map[string]string{
		"SELECT a /* ; DROP TABLE b */ FROM t -- x\n;": "SELECT a FROM t",
		"select interval $1, date $2":                  "SELECT $1::interval, $2::date",
		"select extract($1 from at) from t":            "SELECT pg_catalog.extract($1, at) FROM t",
		"select a from t where a in ($1 /*, ... */)":   "SELECT a FROM t WHERE a IN ($1)",
		`select U&"d\0061t" from t`:                    "SELECT dat FROM t",
		"(select 1) union all (values (2)) order by 1": "SELECT 1 UNION ALL VALUES (2) ORDER BY 1",
		"table t": "SELECT * FROM t",
		"SELECT 1 FROM t WHERE b IN (" + strings.Repeat("$1, ", 20_000) + "$2)": "SELECT 1 FROM t WHERE b IN (" + strings.Repeat("$1, ", 20_000) + "$2)",
	} {
		if p, fault := parsePlannable(text); fault != nil || p.sql != want {
			t.Errorf("parsePlannable(%.80q) = %.200q, %v, want %.200q", text, p.sql, fault, want)
		}
	}
}

// Even a text that passes all these checks runs nothing: the server accepts one statement at a time, in a transaction that
// cannot write.
func TestExplainCannotWriteEvenWithoutParserChecks(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		app, r := clustertest.Connect(t, url), newTestExplainer(t, postgres.Database{URL: ops.Secret(url)})
		pgtest.ExecSQL(t, app, "CREATE FUNCTION written() RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN hidden(); END'",
			"CREATE FUNCTION hidden() RETURNS int LANGUAGE plpgsql AS 'BEGIN DELETE FROM orders; RETURN 1; END'")
		for _, sql := range []string{
			"SELECT 1; COMMIT; DROP TABLE orders", "SELECT 1); DROP TABLE orders; --", "DELETE FROM orders", "DROP TABLE orders", "TRUNCATE orders",
			"SELECT * FROM orders WHERE id = written()", "COMMIT", "WITH gone AS (DELETE FROM orders RETURNING 1) SELECT * FROM gone",
		} {
			p := plannableStatement{sql: sql, searchPathSQL: "SELECT 1", preparedName: "dbbot_plan_test"}
			var plan postgres.Reading[explainOutput]
			r.reader.RunQueries(context.Background(), "orders",
				postgres.GeneratedQuery("plan", &plan, p.buildExplainStatements),
				postgres.GeneratedQuery("left", new(postgres.Reading[any]), p.deallocateStatements))
			if n := countOrders(t, app); n != 5000 {
				t.Fatalf("%s: rows = %d, want 5000", sql, n)
			}
		}
		if n := countPreparedPlans(t, r); n != 0 {
			t.Errorf("prepared statements = %d, want 0", n)
		}
	})
}

// People who may type SQL learn nothing about the values in tables that the reading role may not read.
func TestExplainAsOwnerRevealsNoTableValues(t *testing.T) {
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	super, plain := clustertest.Connect(t, url), pgtest.CreateRole(t, url, "monitor")
	pgtest.ExecSQL(t, super, "GRANT pg_monitor TO monitor",
		"CREATE TABLE salaries (id int PRIMARY KEY, pay int, since date, chief bool)",
		"INSERT INTO salaries SELECT g, 30000 + g % 7000, '2020-01-01', g < 10 FROM generate_series(1, 20000) g", "CREATE INDEX ON salaries (pay)", "ANALYZE salaries")
	r := newTestExplainer(t, postgres.Database{URL: ops.Secret(plain), MigrateURL: ops.Secret(url)})
	for _, pair := range [][2]string{
		{"pay > 20000", "pay > 200000"},
		{"pay = 1", "pay = 31000"},
		{"since > '2019-01-01'", "since > '2021-01-01'"},
		{"pay > exp(pi() * pi())::int", "pay > exp(pi() * 3.5)::int"},
		{"since > now()", "since < now()"},
		{"chief", "NOT chief"},
		{"pay > 9 * cardinality(ARRAY[]::int[])", "pay < 9 * cardinality(ARRAY[]::int[])"},
		{"since > current_date - interval '9 years'", "since > current_date - interval '1 year'"},
	} {
		var plans [2]string
		for i, condition := range pair {
			e := r.Explain(t.Context(), "orders", "SELECT * FROM salaries WHERE "+condition)
			if e.Fault != nil || !e.HidesRowCounts() {
				t.Fatalf("%s: fault = %+v, want a plan without row counts", condition, e.Fault)
			}
			e.Plan.VisitNodes(func(step, _ *PlanNode) {
				plans[i] += fmt.Sprint(step.NodeType, step.Index, step.Rows, step.TotalCost, step.Width, " ")
			})
		}
		if plans[0] != plans[1] {
			t.Errorf("plan of %s = %s, plan of %s = %s, want the same", pair[0], plans[0], pair[1], plans[1])
		}
	}
}
