package checks

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// Only roles that may read a table see the width of its texts. If dbbot's role cannot, the finding says so, with the GRANT.
func TestIndexBloatIsUnknownWithoutSelectRight(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "CREATE INDEX orders_note ON orders (note, id)",
			"INSERT INTO orders SELECT n, repeat('x', 200) || n FROM generate_series(5001, 70000) n", "DELETE FROM orders WHERE id % 50 <> 0", "VACUUM ANALYZE")
		plain := pgtest.CreateRole(t, url, "plain")
		read := func() IndexProblemGroup {
			x := newTestReader(t, postgres.Database{URL: ops.Secret(plain)}).FindIndexProblems(t.Context(), "orders")
			return IndexFindingsByProblem(x)[5]
		}
		grant := `GRANT SELECT ON public.orders TO "plain";`
		if g := read(); g.Severity != ops.Unknown || g.Note.Verbatim() != grant {
			t.Errorf("bloat without the right = %+v, want unknown with the GRANT", g)
		}
		pgtest.ExecSQL(t, clustertest.Connect(t, url), grant)
		if g := read(); g.Severity != ops.Warning || g.Findings[0].Index != "public.orders_note" ||
			g.Findings[0].SavedBytes < 10<<20 {
			t.Errorf("bloat after the GRANT = %+v, want a warning for public.orders_note", g)
		}
	})
}

// waitForStatistics repeats a query until the server's statistics are up to date, which takes up to a second.
func waitForStatistics(t *testing.T, seen func() bool) {
	t.Helper()
	clustertest.WaitUntil(t, "the statistics are up to date", seen)
}

func TestUnusedIndexIsReportedAfterOneWeek(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "CREATE INDEX read_often ON orders (note)",
			"CREATE INDEX never_read ON orders (lower(note))",
			"INSERT INTO orders SELECT n, repeat('x', 200) || n FROM generate_series(5001, 20000) n", "VACUUM ANALYZE")
		client := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, client, "SET enable_seqscan = off", "SELECT id FROM orders WHERE note = 'x'")
		if err := client.Close(t.Context()); err != nil { // the session reports its counters when it ends
			t.Fatal(err)
		}
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		var x postgres.IndexReport
		waitForStatistics(t, func() bool { x = r.FindIndexProblems(t.Context(), "orders"); return x.Unused.Value.Count == 1 })
		if v := x.Unused.Value; v.Count != 1 || v.Indexes[0].Name != "public.never_read" || v.Indexes[0].Bytes < postgres.MinIndexBytes {
			t.Fatalf("unused = %+v, want public.never_read", x.Unused)
		}
		x.Unused.Value.SinceReset = 8 * ops.Duration(24*time.Hour)
		if g := IndexFindingsByProblem(x)[3]; g.Severity != ops.Warning || g.Findings[0].Fix.Verbatim() != "DROP INDEX CONCURRENTLY public.never_read;" {
			t.Errorf("unused after a week = %+v, want a warning with DROP INDEX", g)
		}
	})
}

// What a server counted as a replica says nothing about a primary's work, so after a failover the week begins again.
func TestUnusedIndexPeriodRestartsAfterFailover(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		s := pgtest.NewRestartableServer(t, c)
		stop := s.Start(t)
		clustertest.Exec(t, s.URL(),
			append(pgtest.ShopSQL[:len(pgtest.ShopSQL):len(pgtest.ShopSQL)], "CREATE INDEX never_read ON orders (lower(note))",
				"INSERT INTO orders SELECT n, repeat('x', 200) || n FROM generate_series(5001, 20000) n", "VACUUM ANALYZE")...)
		r := newTestReader(t, postgres.Database{URL: ops.Secret(s.URL())})
		unused := func() IndexProblemGroup {
			x := r.FindIndexProblems(t.Context(), "orders")
			if x.Unused.Value.SinceReset == 0 || x.Promoted.Fault != nil {
				t.Errorf("since reset = %s, promoted = %+v, want a duration and no fault",
					x.Unused.Value.SinceReset, x.Promoted)
			}
			x.Unused.Value.SinceReset = 60 * ops.Duration(24*time.Hour)
			return IndexFindingsByProblem(x)[3]
		}
		if g := unused(); len(g.Findings) != 1 || g.Note.Verbatim() != "Replicas have their own counters. Check them before you drop an index." {
			t.Errorf("on a primary: got %+v, want 1 finding and a note about replicas", g)
		}
		stop()
		if err := os.WriteFile(filepath.Join(s.DataDir(), "standby.signal"), nil, 0o644); err != nil {
			t.Fatal(err)
		}
		s.Start(t)
		if g := unused(); len(g.Findings) != 1 || !strings.HasPrefix(g.Note.Verbatim(), "This is a replica") {
			t.Errorf("on a replica: got %+v, want 1 finding and a note that this is a replica", g)
		}
		pgtest.ExecInNewSession(s.URL(), "SELECT pg_promote()")
		if g := unused(); g.Severity != ops.OK || len(g.Findings) > 0 || !strings.Contains(g.Note.Verbatim(), " as the primary are counted") {
			t.Errorf("just after the promotion: got %+v, want OK with a note", g)
		}
		longAgo := time.Now().Add(-8 * 24 * time.Hour)
		if err := os.Chtimes(filepath.Join(s.DataDir(), "pg_wal", "00000002.history"), longAgo, longAgo); err != nil {
			t.Fatal(err)
		}
		if g := unused(); len(g.Findings) != 1 || !strings.HasPrefix(g.Why, "no query read it in 8 days") {
			t.Errorf("a week after the promotion: got %+v, want 1 finding for 8 days", g)
		}
		x := newTestReader(t, postgres.Database{URL: ops.Secret(pgtest.CreateRole(t, s.URL(), "plain"))}).FindIndexProblems(t.Context(), "orders")
		x.Unused.Value.SinceReset = 60 * ops.Duration(24*time.Hour)
		if g := IndexFindingsByProblem(x)[3]; !strings.HasSuffix(g.Note.Verbatim(), `dbbot could not check whether there was a failover since. GRANT pg_monitor TO "plain";`) {
			t.Errorf("without pg_monitor: got %+v, want a note with the GRANT", g)
		}
	})
}
