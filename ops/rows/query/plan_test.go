package query

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres/explain"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestExplainMeasuresOnlyWhatAQueryMayRead(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := newShop(t, "CREATE VIEW paid AS SELECT * FROM orders WHERE status = 'paid'")
	for sql, wantRows := range map[string]float64{
		`EXPLAIN ANALYZE SELECT * FROM "User"`:                    2,
		`explain (analyse on, format yaml) table orders; -- all`:  3,
		`EXPLAIN ANALYZE VERBOSE SELECT generate_series(1, 5000)`: 5000,
		`EXPLAIN (ANALYZE false) ` + endlessSQL:                   0,
		`EXPLAIN ` + endlessSQL:                                   0,
	} {
		result, err := s.run(t, sql)
		testkit.FailOnError(t, err)
		if plan, err := explain.ParsePlan(result.Plan); err != nil || plan.RowsPerPass != wantRows || result.Rows != nil {
			t.Errorf("%s: plan = %+v, %v, want %v measured rows", sql, plan, err, wantRows)
		}
	}

	refusals := map[string]string{
		`EXPLAIN ANALYZE SELECT id FROM "User" WHERE email LIKE 'a%'`: "The column User.email is hidden.",
		`EXPLAIN SELECT id FROM "User" ORDER BY "passwordHash"`:       "The column User.passwordHash is hidden.",
		`EXPLAIN ANALYZE SELECT pg_advisory_lock(1)`:                  "A query cannot call pg_advisory_lock()…",
		`EXPLAIN ANALYZE SELECT * FROM orders FOR UPDATE`:             "A query cannot lock rows.",
		`EXPLAIN ANALYZE SELECT * FROM paid WHERE id = 3`:             "A plan would count rows that the view paid may hide.",
	}
	s.expectAnswers(t, refusals)
	s.withSettings(func(d *Database) { d.URL = ops.Secret(s.adminURL) }).expectAnswers(t, refusals)

	clustertest.Exec(t, s.ownerURL, "ALTER TABLE orders ENABLE ROW LEVEL SECURITY")
	s.expectAnswers(t, map[string]string{"EXPLAIN ANALYZE TABLE orders": "A plan would count rows that a policy…"})
	clustertest.Exec(t, s.ownerURL, "CREATE POLICY paid ON orders TO "+s.reader+" USING (status = 'paid')")
	s.expectAnswers(t, map[string]string{"EXPLAIN ANALYZE TABLE orders": "A plan would count rows that a policy…"})
}
