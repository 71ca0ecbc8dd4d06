package checks

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// An index that is being built is not invalid. A person who followed that advice would build it twice.
func TestTableReportDoesNotShowIndexBeingBuiltAsInvalid(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		writer, builder := clustertest.Connect(t, url), clustertest.Connect(t, url)
		pgtest.ExecSQL(t, writer, "BEGIN", "INSERT INTO orders VALUES (-1)")
		pgtest.ExecInBackground(t, builder, "CREATE INDEX CONCURRENTLY orders_note ON orders (note)")
		waitForStatus(t, r, func(s postgres.Status) bool { return s.Locks.Value.WaitingSessions == 1 })
		found := r.Table(t.Context(), "orders", "orders").Lookup.Value
		at := slices.IndexFunc(found.Indexes, func(i postgres.TableIndex) bool { return i.Name == "public.orders_note" })
		if at < 0 || found.Indexes[at].Valid || !found.Indexes[at].Building {
			t.Errorf("indexes = %+v, want public.orders_note as being built", found.Indexes)
		}
		if slices.ContainsFunc(TableFindings(found), func(f ops.Finding) bool { return f.Title == "Invalid index" }) {
			t.Errorf("findings = %+v, want no invalid index", TableFindings(found))
		}
		pgtest.ExecSQL(t, writer, "ROLLBACK")
	})
}

// Every report on tables works while all tables are locked, and shows what can be read.
func TestTableReportsAreReadableDuringExclusiveLock(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "CREATE INDEX orders_note ON orders (lower(note)) WHERE id > 5",
			"ALTER TABLE orders ADD CHECK (id <> -7)",
			"ALTER TABLE orders ADD twice int GENERATED ALWAYS AS (id * 2) STORED", "VACUUM ANALYZE")
		plain := pgtest.CreateRole(t, url, "plain")
		migration := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, migration, "BEGIN", "LOCK TABLE orders, schema_migrations IN ACCESS EXCLUSIVE MODE",
			"REINDEX TABLE orders")
		for _, url := range []string{url, plain} {
			r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
			if s := r.Sizes(t.Context(), "orders"); s.Size.Fault != nil || s.Tables.Fault != nil || !s.Tables.Value.Largest[0].IsEstimate || s.Tables.Value.Largest[0].RowBytes < 1<<20 {
				t.Errorf("sizes = %+v, want estimates without faults", s)
			}
			if s := r.DatabaseSizes(t.Context(), []string{"orders"})[0]; s.Size.Fault != nil || s.Tables.Fault != nil || s.OtherDatabases.Fault != nil {
				t.Errorf("database sizes = %+v, want no faults", s)
			}
			x := r.FindIndexProblems(t.Context(), "orders")
			for _, g := range IndexFindingsByProblem(x) {
				if g.Severity == ops.Unknown {
					t.Errorf("%s is unknown (%s), want it checked", g.Problem, g.Why)
				}
			}
			if l := r.TableList(t.Context(), "orders"); l.Tables.Fault != nil || l.Tables.Value.Count != 2 {
				t.Errorf("table list = %+v, want 2 tables", l)
			}
			if one := r.Table(t.Context(), "orders", "orders"); one.Lookup.Fault != nil || !one.Lookup.Value.Table.Locked || len(one.Lookup.Value.Columns) != 3 {
				t.Errorf("table = %+v, want it locked, with 3 columns", one)
			}
		}
	})
}

func TestEachTableProblemGivesOneWarning(t *testing.T) {
	well := func() postgres.TableLookup {
		return postgres.TableLookup{
			Table:    &postgres.TableProperties{Name: "public.orders", Kind: "r", RowSecurity: true, Policies: 1, StorageParameters: []string{"autovacuum_enabled=on", "fillfactor=90"}},
			Activity: postgres.TableActivity{LiveRows: 1_000_000, DeadRows: 200_000, SinceAutoanalyze: 1},
			Indexes:  []postgres.TableIndex{{Name: "orders_pkey", Primary: true, Valid: true}},
		}
	}
	for title, wrong := range map[string]func(*postgres.TableLookup){
		"":                       func(*postgres.TableLookup) {},
		"Locked":                 func(f *postgres.TableLookup) { f.Table.Locked = true },
		"Invalid index":          func(f *postgres.TableLookup) { f.Indexes = append(f.Indexes, postgres.TableIndex{Name: "x"}) },
		"No primary key":         func(f *postgres.TableLookup) { f.Indexes = nil },
		"Unvalidated constraint": func(f *postgres.TableLookup) { f.UnvalidatedConstraints = []string{"c"} },
		"Dead rows":              func(f *postgres.TableLookup) { f.Activity.DeadRows = 300_000 },
		"Never analysed":         func(f *postgres.TableLookup) { f.Activity.SinceAutoanalyze = 0 },
		"Autovacuum":             func(f *postgres.TableLookup) { f.Table.StorageParameters[0] = "autovacuum_enabled=FALSE" },
		"Row level security":     func(f *postgres.TableLookup) { f.Table.Policies = 0 },
	} {
		f := well()
		wrong(&f)
		var got []string
		for _, c := range TableFindings(f) {
			got = append(got, c.Title)
			if c.Severity != ops.Warning || c.Summary == "" || c.Why == "" {
				t.Errorf("finding = %+v, want a warning with summary and reason", c)
			}
		}
		if strings.Join(got, " ") != title {
			t.Errorf("findings = %q, want %q", got, title)
		}
	}
	if got := TableFindings((postgres.TableLookup{Table: &postgres.TableProperties{Kind: postgres.PlainView}})); got != nil {
		t.Errorf("findings for a view = %+v, want none", got)
	}
}
