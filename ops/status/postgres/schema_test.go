package postgres

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// While an index is being built, it is not reported as invalid. After the build was cancelled, it is.
func TestIndexIsInvalidOnlyAfterBuildIsCancelled(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		plain := pgtest.CreateRole(t, url, "plain")
		reads := newTestReader(t, Database{URL: ops.Secret(plain)})
		idleInTx, builder := clustertest.Connect(t, url), clustertest.Connect(t, url)
		pgtest.ExecSQL(t, idleInTx, "BEGIN", "UPDATE orders SET note = 'x' WHERE id = 1")
		pgtest.ExecInBackground(t, builder, "CREATE INDEX CONCURRENTLY orders_note ON orders (note)")
		waitForStatus(t, newTestReader(t, Database{URL: ops.Secret(url)}), func(s Status) bool {
			return s.Locks.Value.WaitingSessions == 1
		})
		if x := reads.FindIndexProblems(t.Context(), "orders"); x.Invalid.Fault != nil || x.Invalid.Value.Count != 0 {
			t.Errorf("invalid indexes during the build = %+v, want none", x.Invalid)
		}
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "SELECT pg_cancel_backend("+strconv.Itoa(pgtest.BackendPID(builder))+")")
		waitForStatus(t, newTestReader(t, Database{URL: ops.Secret(url)}), func(s Status) bool {
			return s.Locks.Value.WaitingSessions == 0
		})
		pgtest.ExecSQL(t, idleInTx, "COMMIT")
		if x := reads.FindIndexProblems(t.Context(), "orders"); x.Invalid.Value.Count != 1 || x.Invalid.Value.Indexes[0].Name != "public.orders_note" {
			t.Errorf("invalid indexes after the cancel = %+v, want public.orders_note", x.Invalid)
		}
	})
}

// waitForStatistics repeats a query until the server's statistics are up to date, which takes up to a second.
func waitForStatistics(t *testing.T, seen func() bool) {
	t.Helper()
	clustertest.WaitUntil(t, "the statistics are up to date", seen)
}

// A crash resets the counters, although the uptime of the server does not change.
func TestUnusedIndexPeriodRestartsAfterCrash(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		s := pgtest.NewRestartableServer(t, c)
		s.Start(t)
		r := newTestReader(t, Database{URL: ops.Secret(s.URL())})
		before := time.Now()
		pgtest.CrashServer(t, s.URL())
		if since := r.FindIndexProblems(t.Context(), "orders").Unused.Value.SinceReset; since == 0 || since > ops.Duration(time.Since(before)) {
			t.Errorf("since reset = %s, want above 0 and at most %s", since, time.Since(before))
		}
	})
}

func TestSizesSumPartitionsAndReportGrowth(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		conn := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, conn, "CREATE TABLE days (day int, note text) PARTITION BY RANGE (day)", "CREATE INDEX ON days (day)",
			"CREATE TABLE days_1 PARTITION OF days FOR VALUES FROM (0) TO (10000)", "CREATE TABLE days_2 PARTITION OF days FOR VALUES FROM (10000) TO (99999)",
			"INSERT INTO days SELECT n, repeat('x', 300) FROM generate_series(1, 20000) n")
		r := newTestReader(t, Database{URL: ops.Secret(url)})
		var s SizeReport
		waitForStatistics(t, func() bool { // there was no VACUUM yet, so the tables are found by their number of rows
			s = r.Sizes(t.Context(), "orders")
			return s.Tables.Value.Largest[0].Name == "public.days"
		})
		if top := s.Tables.Value.Largest[0]; top.PartitionCount != 2 || top.RowBytes < 5<<20 || top.IndexBytes < 100<<10 || top.IsEstimate || top.Growth != nil {
			t.Errorf("largest table = %+v, want exact sizes of 2 partitions and no growth", top)
		}
		d := r.databases["orders"]
		d.sizeHistory.tables.newer.readAt, d.sizeHistory.database.newer.readAt = time.Now().Add(-2*minGrowthPeriod), time.Now().Add(-2*minGrowthPeriod)
		pgtest.ExecSQL(t, conn, "INSERT INTO days SELECT n, repeat('x', 300) FROM generate_series(1, 20000) n")
		s = r.Sizes(t.Context(), "orders")
		if top := s.Tables.Value.Largest[0]; top.Growth == nil || top.Growth.Bytes < 5<<20 || top.Growth.Period < ops.Duration(minGrowthPeriod) || s.Size.Value.Growth.Bytes < 5<<20 {
			t.Errorf("growth = %+v, want at least 5 MB", top.Growth)
		}
	})
}

func TestDatabaseSizesListOnlyAccessibleOtherDatabases(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url, other := pgtest.CreateShop(t, c), pgtest.CreateShop(t, c)
		otherName := other[strings.LastIndex(other, "/")+1:]
		otherName, _, _ = strings.Cut(otherName, "?")
		names := func(o OtherDatabases) (names []string) {
			for _, d := range o.Databases {
				names = append(names, d.Name)
			}
			return names
		}
		r := newTestReader(t, Database{URL: ops.Secret(url)})
		if s := r.DatabaseSizes(t.Context(), []string{"orders", "nowhere"}); !slices.Contains(names(s[0].OtherDatabases.Value), otherName) || s[1].Down == nil {
			t.Errorf("other databases = %+v, want %s, and the unknown one down", s[0].OtherDatabases, otherName)
		}
		plain := pgtest.CreateRole(t, url, "plain")
		pgtest.ExecSQL(t, clustertest.Connect(t, other), "REVOKE CONNECT ON DATABASE "+otherName+" FROM public")
		s := newTestReader(t, Database{URL: ops.Secret(plain)}).DatabaseSizes(t.Context(), []string{"orders"})
		if v := s[0].OtherDatabases.Value; v.Hidden != 1 || slices.Contains(names(v), otherName) || s[0].OtherDatabases.Fault != nil {
			t.Errorf("other databases without CONNECT = %+v, want 1 hidden", s[0].OtherDatabases)
		}
	})
}

func TestTableLookupResolvesNameAndReturnsDetails(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		pgtest.ExecSQL(t, clustertest.Connect(t, url),
			"CREATE SCHEMA archive", "CREATE TABLE archive.orders (id int)", "CREATE TABLE archive.bills (id int)", "CREATE SCHEMA other", "CREATE TABLE other.bills (id int)",
			`CREATE TABLE "Order ""Items""" (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, "order" int NOT NULL REFERENCES orders ON DELETE CASCADE, state text DEFAULT 'new', at timestamptz DEFAULT now(), twice int GENERATED ALWAYS AS (id * 2) STORED) WITH (autovacuum_enabled = false)`,
			`ALTER TABLE "Order ""Items""" ENABLE ROW LEVEL SECURITY`, `ALTER TABLE "Order ""Items""" ADD CONSTRAINT positive CHECK (id > 0) NOT VALID`,
			"CREATE FUNCTION remember() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'",
			`CREATE TRIGGER audit AFTER INSERT ON "Order ""Items""" FOR EACH ROW EXECUTE FUNCTION remember()`,
			`GRANT SELECT, INSERT, UPDATE ON "Order ""Items""" TO public`)
		r := newTestReader(t, Database{URL: ops.Secret(url)})
		for typed, want := range map[string][]string{
			"orders": {"public.orders", "archive.orders"}, "ORDERS": {"public.orders", "archive.orders"}, "archive.orders": {"archive.orders"},
			`"archive"."orders"`: {"archive.orders"}, "order items": {`public."Order ""Items"""`}, "bills": {"archive.bills", "other.bills"}, "nothing": {},
		} {
			f := r.Table(t.Context(), "orders", typed).Lookup
			if f.Fault != nil || !slices.Equal(f.Value.MatchingNames, want) || (f.Value.Table != nil) != (typed != "bills" && typed != "nothing") {
				t.Errorf("%s: lookup = %+v, want %q", typed, f, want)
			}
		}
		if f := r.Table(t.Context(), "orders", "ordesr").Lookup; !slices.Contains(f.Value.SimilarNames, "orders") {
			t.Errorf("lookup = %+v, want orders as a similar name", f)
		}
		f := r.Table(t.Context(), "orders", "order items").Lookup.Value
		if c := f.Columns; len(c) != 5 || !c[0].Identity || c[0].Type != "integer" || !c[1].NotNull || c[2].Default != "'new'::text" || c[3].Default != "now()" || !c[4].Generated || c[4].Default != "" {
			t.Errorf("columns = %+v, want 5 with identity, NOT NULL, defaults and a generated one", c)
		}
		if f.Table.StorageParameters[0] != "autovacuum_enabled=false" || !f.Table.RowSecurity || f.Table.Owner != "postgres" || f.UnvalidatedConstraints[0] != "positive" || f.Triggers[0].Name != "audit" {
			t.Errorf("got %+v %+v, want storage parameter, row security, owner, constraint and trigger", f.Table, f)
		}
		if f.RefersTo[0] != (ForeignKeyReference{`"order"`, "public.orders", "c"}) || f.Writers[0] != (TableWriter{"everybody", "insert, update"}) || !f.Indexes[0].Primary || f.Indexes[0].Columns != "id" {
			t.Errorf("got %+v %+v %+v, want the foreign key, PUBLIC's rights and the primary key",
				f.RefersTo, f.Writers, f.Indexes)
		}
		var orders TableLookup
		clustertest.WaitUntil(t, "the statistics arrive, which PostgreSQL 14 sends later", func() bool {
			orders = r.Table(t.Context(), "orders", "orders").Lookup.Value
			return orders.Activity.SinceAnalyze != 0
		})
		if orders.ReferredBy[0].Table != `public."Order ""Items"""` || orders.Table.Rows != 5000 || orders.Table.Size.RowBytes < 1<<20 {
			t.Errorf("orders = %+v, want the referring table, 5000 rows and a size", orders)
		}
	})
}
