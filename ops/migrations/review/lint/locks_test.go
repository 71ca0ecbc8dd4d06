package lint

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// fixtureSQL creates the tables for the statements below.
//
//go:embed testdata/world.sql
var fixtureSQL string

//go:embed testdata/filling.sql
var fixtureRowsSQL string

// fixtureFacts are the facts about these tables.
func fixtureFacts() schema.Facts {
	col := func(name, kind string) schema.Column { return schema.Column{Name: name, Type: kind} }
	id, notNullID := schema.Column{Name: "id", Type: "bigint", NotNull: true}, schema.Column{Name: "id", Type: "integer", NotNull: true}
	return schema.Facts{Version: 15, SearchPath: []string{"public"}, UTC: true, Domains: map[string]schema.Domain{"public.positive": {BaseType: "pg_catalog.int4", Type: "integer", HasConstraints: true}, "public.plain": {BaseType: "pg_catalog.int4", Type: "integer"}}, BinaryCoercible: binaryCoercibleTypes, Tables: map[string]schema.Table{
		"public.p": {Kind: schema.OrdinaryTable, Columns: []schema.Column{id, col("kind", "text")}},
		"public.t": {
			Kind:    schema.OrdinaryTable,
			Columns: []schema.Column{id, col("a", "integer"), col("v", "character varying(20)"), col("n", "numeric(10,2)"), col("ts", "timestamp without time zone"), col("txt", "text"), col("j", "jsonb"), col("c", "cidr"), col("pid", "bigint"), col("nn", "integer"), col("later", "bigint"), col("code", "character varying(20)")},
			Constraints: []schema.Constraint{
				{Name: "t_pkey", Kind: schema.PrimaryKey, Columns: []string{"id"}, Valid: true},
				{Name: "t_pid_fkey", Kind: schema.ForeignKey, Columns: []string{"pid"}, ReferencedTable: "public.p", Valid: true},
				{Name: "t_later_fkey", Kind: schema.ForeignKey, Columns: []string{"later"}, ReferencedTable: "public.p"},
				{Name: "nn_there", Kind: schema.CheckConstraint, Columns: []string{"nn"}, Definition: "CHECK ((nn IS NOT NULL))", Valid: true},
				{Name: "t_code", Kind: schema.CheckConstraint, Columns: []string{"code"}, Definition: "CHECK (((code)::text <> ''::text))", Valid: true},
				{Name: "t_old", Kind: schema.CheckConstraint, Columns: []string{"a"}, Definition: "CHECK ((a > '-1'::integer)) NOT VALID"},
			},
			Indexes: []schema.Index{{Name: "t_pkey", Columns: []string{"id"}, Unique: true, Valid: true}, {Name: "t_a", Columns: []string{"a"}, Valid: true}, {Name: "t_unique", Columns: []string{"id", "a"}, Unique: true, Valid: true}},
		},
		"public.child":  {Kind: schema.OrdinaryTable, Columns: []schema.Column{id, col("tid", "bigint")}, Constraints: []schema.Constraint{{Name: "child_fkey", Kind: schema.ForeignKey, Columns: []string{"tid"}, ReferencedTable: "public.t", Valid: true}}},
		"public.u":      {Kind: schema.OrdinaryTable, Unlogged: true, Columns: []schema.Column{col("id", "bigint")}},
		"public.free":   {Kind: schema.OrdinaryTable, Columns: []schema.Column{col("id", "bigint"), col("pid", "bigint")}, Indexes: []schema.Index{{Name: "free_id", Columns: []string{"id"}, Unique: true, Valid: true}}},
		"public.part":   {Kind: schema.PartitionedTable, PartitionKey: []string{"id"}, Columns: []schema.Column{col("id", "integer"), col("x", "integer")}, Partitions: []string{"public.part_1"}},
		"public.part_1": {Kind: schema.OrdinaryTable, Parent: "public.part", Columns: []schema.Column{col("id", "integer"), col("x", "integer")}},
		"public.rest":   {Kind: schema.PartitionedTable, PartitionKey: []string{"id"}, Partitions: []string{"public.rest_1", "public.rest_other"}},
		"public.rest_1": {Kind: schema.OrdinaryTable, Parent: "public.rest"}, "public.rest_other": {Kind: schema.OrdinaryTable, Parent: "public.rest", IsDefaultPartition: true},
		"public.loose":     {Kind: schema.OrdinaryTable},
		"public.bound":     {Kind: schema.OrdinaryTable, Columns: []schema.Column{notNullID}, Constraints: []schema.Constraint{{Name: "bound_there", Kind: schema.CheckConstraint, Columns: []string{"id"}, Definition: "CHECK (((id >= 200000) AND (id < 300000)))", Valid: true}}},
		"public.nullable":  {Kind: schema.OrdinaryTable, Columns: []schema.Column{col("id", "integer")}, Constraints: []schema.Constraint{{Name: "nullable_there", Kind: schema.CheckConstraint, Columns: []string{"id"}, Definition: "CHECK (((id >= 200000) AND (id < 300000)))", Valid: true}}},
		"public.otherwise": {Kind: schema.OrdinaryTable, Columns: []schema.Column{notNullID}, Constraints: []schema.Constraint{{Name: "otherwise_there", Kind: schema.CheckConstraint, Columns: []string{"x"}, Definition: "CHECK ((x > 0))", Valid: true}}},
		"public.tv":        {Kind: schema.View}, "public.tm": {Kind: schema.MaterialisedView},
	}}
}

//go:embed testdata/tried.sql
var measuredStatementsSQL string

// measuredStatements are the statements whose locks the test measures, one for each line. The tests of rehearsals trace them, too.
var measuredStatements = strings.Split(strings.TrimSpace(measuredStatementsSQL), "\n")

// TestPredictedLocksMatchServer runs every statement in a transaction, on empty tables and on tables with rows. It compares the
// server's locks, rewrites and scans with Predict, and rolls back.
func TestPredictedLocksMatchServer(t *testing.T) {
	testkit.SkipIfShort(t)
	for _, filled := range []bool{false, true} {
		url := clustertest.NewDatabase(t)
		clustertest.Exec(t, url, fixtureSQL)
		if filled {
			clustertest.Exec(t, url, fixtureRowsSQL)
		}
		conn := clustertest.Connect(t, url)
		for _, sql := range measuredStatements {
			t.Run(fmt.Sprintf("filled=%v/%s", filled, sql), func(t *testing.T) {
				s := script.Parse([]byte(sql)).Statements[0]
				predicted := locking.Predict(s, fixtureFacts())
				if slices.ContainsFunc(predicted, func(l locking.Lock) bool { return l.New }) {
					t.Errorf("got %+v, want no lock on a new relation", predicted)
				}
				measured := measureLocks(t, conn, sql, predicted)
				if !filled {
					predicted = withoutEmptyScans(measured, predicted)
				}
				if formatLocks(predicted) != formatLocks(measured) {
					t.Errorf("predicted\n%swant as on the server\n%s", formatLocks(predicted), formatLocks(measured))
				}
			})
		}
	}
}

// TestLocksOnMissingTableAreMarkedNew expects that nobody waits for a table that another statement of the plan creates.
func TestLocksOnMissingTableAreMarkedNew(t *testing.T) {
	s := script.Parse([]byte("ALTER TABLE fresh ADD FOREIGN KEY (pid) REFERENCES p")).Statements[0]
	want := []locking.Lock{{Mode: locking.ShareRowExclusive, Relation: "public.fresh", Scan: true, New: true}, {Mode: locking.ShareRowExclusive, Relation: "public.p", Scan: true}}
	if got := locking.Predict(s, fixtureFacts()); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := locking.Predict(s, schema.Facts{}); got[0].New {
		t.Errorf("without facts: %+v, want no new relation", got)
	}
}

// TestLocksOnSequenceCreatedByPlanAreMarkedNew has a sequence as pg_dump writes it for a serial column: a later statement gives it to its table.
func TestLocksOnSequenceCreatedByPlanAreMarkedNew(t *testing.T) {
	for sql, isNew := range map[string]bool{
		"CREATE SEQUENCE s; ALTER SEQUENCE s OWNED BY t.id":               true,
		"CREATE SEQUENCE IF NOT EXISTS s; ALTER SEQUENCE s OWNED BY t.id": false,
		"SELECT 1; ALTER SEQUENCE s OWNED BY t.id":                        false,
	} {
		_, work := CheckAndEstimate([]ParsedStep{parseStep(sql)}, fixtureFacts())
		if locks := work[0][1].Locks; len(locks) != 1 || locks[0].New != isNew {
			t.Errorf("%s: got %+v, want one lock with New = %t", sql, locks, isNew)
		}
	}
}

// TestLocksArePredictedForConcurrentAndVacuumStatements has the statements that cannot be measured in a transaction.
func TestLocksArePredictedForConcurrentAndVacuumStatements(t *testing.T) {
	for sql, want := range map[string]string{
		"CREATE INDEX CONCURRENTLY ON t (v)":                    "  public.t ShareUpdateExclusive scan\n",
		"DROP INDEX CONCURRENTLY t_a":                           "  public.t ShareUpdateExclusive\n  public.t_a ShareUpdateExclusive\n",
		"REINDEX TABLE CONCURRENTLY t":                          "  public.t ShareUpdateExclusive scan\n",
		"ALTER TABLE part DETACH PARTITION part_1 CONCURRENTLY": "  public.part ShareUpdateExclusive\n  public.part_1 AccessExclusive\n",
		"VACUUM t": "  public.t ShareUpdateExclusive\n", "VACUUM FULL t": "  public.t AccessExclusive rewrite scan\n",
		"DO $$ BEGIN END $$": "", "SELECT 1": "", "CREATE TYPE m AS ENUM ('a')": "",
	} {
		if got := formatLocks(locking.Predict(script.Parse([]byte(sql)).Statements[0], fixtureFacts())); got != want {
			t.Errorf("%s:\n%s, want %v", sql, got, want)
		}
	}
}

func TestBlockedAccessDependsOnLockMode(t *testing.T) {
	for mode, want := range map[string]string{locking.AccessExclusive: "reads and writes", locking.Exclusive: "writes", locking.ShareRowExclusive: "writes", locking.Share: "writes", locking.ShareUpdateExclusive: "", locking.RowExclusive: ""} {
		if got := (locking.Lock{Mode: mode}).BlockedAccess(); got != want {
			t.Errorf("%s: got %q, want %q", mode, got, want)
		}
	}
}

// withoutEmptyScans ignores scans of tables without rows, since they cost nothing.
func withoutEmptyScans(measured, predicted []locking.Lock) []locking.Lock {
	predicted = slices.Clone(predicted)
	for i, s := range predicted {
		at := slices.IndexFunc(measured, func(d locking.Lock) bool { return d.Relation == s.Relation })
		predicted[i].Scan = s.Scan && at >= 0 && measured[at].Scan
	}
	return predicted
}
