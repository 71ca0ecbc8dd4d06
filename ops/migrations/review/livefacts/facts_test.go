package livefacts

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Anybody may ask dbbot about migrations, and dbbot then works as the role that owns everything. Somebody who may
// create functions in a schema of the search path must not get them run by that.
func TestReadingHistoryAndFactsRunsNoUserDefinedFunctions(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	const trap = " LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''it was run''; END'"
	clustertest.Exec(t, url, "CREATE TABLE schema_migrations (version bigint, dirty boolean)", "INSERT INTO schema_migrations VALUES (7, false)",
		"CREATE FUNCTION json_build_object(text, text, text, boolean) RETURNS json"+trap,
		"CREATE FUNCTION joined(name, name) RETURNS text"+trap, "CREATE OPERATOR || (FUNCTION = joined, LEFTARG = name, RIGHTARG = name)")
	c := openReader(t, url, planner.GolangMigrate)
	if j, err := c.conn.ReadHistory(t.Context()); err != nil || len(j.Rows) != 1 {
		t.Errorf("got %+v, %v, want one row", j, err)
	}
	if f, err := c.ReadFacts(t.Context(), nil); err != nil || len(f.Tables) != 1 {
		t.Errorf("got %+v, %v, want one table", f, err)
	}
}

func TestFilesBeginWithTheSearchPathOfTheURL(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE SCHEMA shop")

	for parameter, tool := range map[string]planner.Tool{
		"&schema=shop":                     planner.Prisma,
		"&search_path=shop":                planner.GolangMigrate,
		"&options=-c%20search_path%3Dshop": planner.GolangMigrate,
	} {
		facts, err := openReader(t, url+parameter, tool).ReadFacts(t.Context(), nil)
		testkit.FailOnError(t, err)

		state := schema.NewState(facts)
		state.ResetSessionForFile()
		if !slices.Equal(state.SearchPath, []string{"shop"}) {
			t.Errorf("%s: got the search path %q, want shop", parameter, state.SearchPath)
		}
	}
}

// A pooler could give the session of a plan to the application, because a plan relies on an old check for one.
func TestReadsOfPlanLeaveNoSettingInSession(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	options := apply.Options{URL: ops.Secret(url), Tool: planner.Prisma, Request: 1, RequestedAt: time.Now()}
	run, err := apply.Open(t.Context(), options)
	testkit.FailOnError(t, err)
	defer run.Close()
	file := &planner.File{SQL: []byte("CREATE TABLE orders (id int)")}
	steps := apply.ParseSteps([]planner.Step{{Migration: planner.Migration{Name: "1_a", Up: file}, To: "1_a"}})
	testkit.FailOnError(t, run.Lock(t.Context(), func(string) {}))
	_, err = run.Run(t.Context(), steps, func(string, int64, int64) {})
	testkit.FailOnError(t, err)

	c, ctx := openReader(t, url, planner.Prisma), t.Context()
	_, historyErr := c.conn.ReadHistory(ctx)
	_, driftErr := c.conn.ReadDrift(ctx)
	_, factsErr := c.ReadFacts(ctx, nil)
	readErr := c.conn.RunReadOnly(ctx, func(context.Context, *pgx.Conn) error { return nil })
	testkit.FailOnError(t, errors.Join(historyErr, driftErr, factsErr, readErr, c.conn.CheckCanMigrate(ctx)))
	c.CountRows(ctx, []string{"SELECT length(set_config('work_mem', '77MB', false))", "SELECT 1 / 0"})

	var names string
	const changedSQL = "SELECT coalesce(string_agg(name, ' '), '') FROM pg_settings WHERE source = 'session'"
	if err := c.conn.Reader().Conn.QueryRow(ctx, changedSQL).Scan(&names); err != nil || names != "" || c.conn.Reader().Conn.PgConn().TxStatus() != 'I' {
		t.Errorf("changed settings = %q, %v, want none and no open transaction", names, err)
	}
}

func TestCountsShareOneTimeoutAndSurviveErrorsOfOthers(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := openReader(t, clustertest.NewDatabase(t), planner.GolangMigrate)
	const slow, slower = "SELECT count(*) FROM pg_sleep(600)", "SELECT count(*) FROM pg_sleep(1)"
	got := c.CountRows(t.Context(), []string{"SELECT 1 / 0", "SELECT 7", "SELECT 1; SELECT 2", "SELECT 1 WHERE false", slow, slower})

	want := map[string]int64{"SELECT 7": 7, "SELECT 1 WHERE false": 0, slow: lint.CountTimedOut, slower: lint.CountTimedOut}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if _, err := c.conn.ReadHistory(t.Context()); err != nil {
		t.Errorf("the next read: %v", err)
	}
}

func TestSmallTableIsCountedUnlessRowSecurityHidesRows(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE tees AS SELECT generate_series(1, 5) AS n", "ALTER TABLE tees ENABLE ROW LEVEL SECURITY")

	facts, err := openReader(t, url, planner.GolangMigrate).ReadFacts(t.Context(), []string{"tees"})
	if got := facts.Tables["public.tees"].Size(); err != nil || got != "5 rows, 8 kB" {
		t.Errorf("got %q, %v, want 5 rows, 8 kB", got, err)
	}
	if got := (schema.Table{Rows: -1, Bytes: 16384}).Size(); got != "few rows, 16 kB" {
		t.Errorf("without a count: got %q, want few rows, 16 kB", got)
	}
}

func TestRowFixDoesNotWaitForSampleOfUse(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE orders AS SELECT 1 AS id")
	network := clustertest.NewNetwork(t, url, 0)
	reader := openReader(t, network.URL, planner.GolangMigrate)

	countRoundTrips := func(step lint.ParsedStep) int {
		before := network.RoundTrips()
		facts, err := reader.ReadPlanFacts(t.Context(), []string{"orders"}, []lint.ParsedStep{step})
		testkit.FailOnError(t, err)
		if !facts.Tables["public.orders"].IsCounted {
			t.Error("the rows are not counted")
		}
		return network.RoundTrips() - before
	}

	step := lint.ParseSteps([]planner.Step{{Migration: planner.Migration{Up: &planner.File{}}}})[0]
	rowFix := step
	rowFix.IsRowFix = true
	got := countRoundTrips(rowFix)
	if withSample := countRoundTrips(step); got != withSample-1 {
		t.Errorf("got %d round trips, want one fewer than %d", got, withSample)
	}
}

// The use of a table is its current use, not the average since the server began to count.
func TestTableActivityReflectsCurrentUseInsteadOfAverage(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE orders (id int)")
	c := openReader(t, url, planner.GolangMigrate)
	used := func(average float64) float64 {
		tables := map[string]schema.Table{"public.orders": {ScansPerSecond: average}}
		c.correctRowsAndUse(t.Context(), tables)
		return tables["public.orders"].ScansPerSecond
	}
	if got := used(10_000); got != 0 {
		t.Errorf("scans per second of a table that is quiet now = %v, want 0", got)
	}
	application := clustertest.Connect(t, url+"&application_name=shop")
	ctx, stop := context.WithCancel(t.Context())
	var working sync.WaitGroup
	working.Go(func() {
		for ctx.Err() == nil {
			_, _ = application.Exec(ctx, "SELECT FROM orders") // fails at the end of the test
		}
	})
	defer func() { stop(); working.Wait() }()
	clustertest.WaitUntil(t, "somebody notices what is quiet on average, and busy now", func() bool { return used(1) >= schema.BusyRate })
}

func TestReadFactsDescribesTablesIndexesPartitionsAndDomains(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url,
		"CREATE TABLE people (id bigint PRIMARY KEY)",
		"CREATE TABLE orders (id bigint PRIMARY KEY, who bigint NOT NULL REFERENCES people, total numeric(10,2) DEFAULT 0 CONSTRAINT positive CHECK (total >= 0), gone int)",
		"ALTER TABLE orders DROP COLUMN gone",
		"CREATE INDEX orders_mixed ON orders (who, lower(who::text), total) WHERE total > 0",
		"INSERT INTO people SELECT generate_series(1, 1000)", "INSERT INTO orders SELECT n, n FROM generate_series(1, 1000) n", "VACUUM ANALYZE orders, people",
		"CREATE TABLE events (at date NOT NULL) PARTITION BY RANGE (at)",
		"CREATE TABLE events_1 PARTITION OF events FOR VALUES FROM ('2026-01-01') TO ('2027-01-01')", "CREATE TABLE events_rest PARTITION OF events DEFAULT",
		"CREATE DOMAIN positive AS int CHECK (VALUE > 0)", "CREATE DOMAIN plain AS int", "CREATE DOMAIN above AS positive", "CREATE UNLOGGED TABLE aside ()", "CREATE VIEW seen AS SELECT 1 AS one", "CREATE SCHEMA other", "CREATE TABLE other.orders (note text)",
	)
	holder := clustertest.Connect(t, url)
	if _, err := holder.Exec(t.Context(), "BEGIN; LOCK TABLE aside IN ACCESS EXCLUSIVE MODE"); err != nil {
		t.Fatal(err)
	}
	c := openReader(t, url, planner.GolangMigrate)
	f, err := c.ReadFacts(t.Context(), nil)
	for end := time.Now().Add(3 * time.Minute); err == nil && f.Tables["public.orders"].ScansPerSecond == 0 && time.Now().Before(end); {
		f, err = c.ReadFacts(t.Context(), nil) // PostgreSQL 14 updates its counters a moment later
	}
	if err != nil {
		t.Fatal(err)
	}
	if f.Version < 13 || !reflect.DeepEqual(f.SearchPath, []string{"public"}) || !f.Superuser || f.ExposesNewTables || len(f.Tables) != 8 {
		t.Errorf("version %d, path %v, superuser %v, exposes tables %v, %d tables; want >= 13, [public], true, false, 8",
			f.Version, f.SearchPath, f.Superuser, f.ExposesNewTables, len(f.Tables))
	}
	orders := f.Tables["public.orders"]
	if orders.Kind != schema.OrdinaryTable || orders.Rows != 1000 || orders.Bytes < 8192 || orders.WritesPerSecond <= 0 || orders.ScansPerSecond <= 0 || orders.LongestTransaction != 0 {
		t.Errorf("got %+v, want an unlocked table with 1000 rows, scans and writes", orders)
	}
	if want := []schema.Column{{Name: "id", Type: "bigint", NotNull: true, TypeKey: "pg_catalog.int8"}, {Name: "who", Type: "bigint", NotNull: true, TypeKey: "pg_catalog.int8"}, {Name: "total", Type: "numeric(10,2)", HasDefault: true, TypeKey: "pg_catalog.numeric"}}; !reflect.DeepEqual(orders.Columns, want) {
		t.Errorf("got %+v, want %+v", orders.Columns, want)
	}
	if want := []schema.Constraint{
		{Name: "orders_pkey", Kind: schema.PrimaryKey, Columns: []string{"id"}, Definition: "PRIMARY KEY (id)", Valid: true},
		{Name: "orders_who_fkey", Kind: schema.ForeignKey, Columns: []string{"who"}, ReferencedTable: "public.people", Definition: "FOREIGN KEY (who) REFERENCES public.people(id)", Valid: true},
		{Name: "positive", Kind: schema.CheckConstraint, Columns: []string{"total"}, Definition: "CHECK ((total >= (0)::numeric))", Valid: true},
	}; !reflect.DeepEqual(orders.Constraints, want) {
		t.Errorf("got %+v, want %+v", orders.Constraints, want)
	}
	if i := orders.Indexes[0]; i.Name != "orders_mixed" || !reflect.DeepEqual(i.Columns, []string{"who", "", "total"}) || i.Unique || !i.Partial || !i.Valid || i.Bytes == 0 || i.IsRequired || !reflect.DeepEqual(i.TypeOrderedColumns, []string{"who", "total"}) || !reflect.DeepEqual(i.ExpressionColumns, []string{"total", "who"}) {
		t.Errorf("got %+v, want the valid partial index orders_mixed with its columns", i)
	}
	events := f.Tables["public.events"]
	of := func(demands bool) schema.Domain {
		return schema.Domain{BaseType: "pg_catalog.int4", Type: "integer", HasConstraints: demands}
	}
	if domains := map[string]schema.Domain{"public.above": of(true), "public.positive": of(true), "public.plain": of(false)}; !reflect.DeepEqual(f.Domains, domains) {
		t.Errorf("got %+v, want %+v", f.Domains, domains)
	}
	if same, known := f.BinaryCoercible["pg_catalog.int4"]["pg_catalog.oid"]; !known || same || f.Role != "postgres" || !slices.Contains(f.Schemas, "other") || f.SearchPathSetting == "" {
		t.Errorf("got %+v, %s, %s, %s, want a cast from int4 to oid, role postgres, schema other and a search path",
			f.BinaryCoercible, f.Role, f.Schemas, f.SearchPathSetting)
	}
	if events.Kind != schema.PartitionedTable || !reflect.DeepEqual(events.PartitionKey, []string{"at"}) || !reflect.DeepEqual(events.Partitions, []string{"public.events_1", "public.events_rest"}) {
		t.Errorf("got %+v, want a table with two partitions by at", events)
	}
	if rest := f.Tables["public.events_rest"]; rest.Parent != "public.events" || !rest.IsDefaultPartition || f.Tables["public.events_1"].IsDefaultPartition {
		t.Errorf("got %+v, want the only default partition of events", rest)
	}
	if aside := f.Tables["public.aside"]; !aside.Unlogged || aside.LongestTransaction <= 0 {
		t.Errorf("got %+v, want an unlogged table with an open transaction", aside)
	}
	if other := f.Tables["other.orders"]; other.Rows != 0 || other.Bytes != 0 {
		t.Errorf("uncounted empty table = %+v, want no rows and no bytes", other)
	}
	assertFactsIncludeRelatedTables(t, c)
}

func assertFactsIncludeRelatedTables(t *testing.T, c *Reader) {
	t.Helper()
	for _, test := range []struct {
		names []string
		want  int
	}{
		{[]string{"seen"}, 1}, {[]string{"people"}, 2}, {[]string{"orders_mixed"}, 2}, {[]string{"events_1"}, 3}, {[]string{"orders"}, 3}, {[]string{}, 0},
	} {
		if f, err := c.ReadFacts(t.Context(), test.names); err != nil || len(f.Tables) != test.want {
			t.Errorf("%v: got %d tables, %v, want %d", test.names, len(f.Tables), err, test.want)
		}
	}
}
