package postgres

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestWholeStatusFillsEverySection(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		pgtest.ExecSQL(t, clustertest.Connect(t, url),
			"INSERT INTO orders SELECT n, repeat('x', 200) FROM generate_series(5001, 9000) n")
		r := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(url)}))
		s := readStatus(t, r)
		if all := statusFaults(s); all != nil {
			t.Fatalf("faults = %v, want none", all)
		}
		if v := s.Server.Value; MajorVersion(v.Version) != c.Binaries.Major || v.Replica || !v.SeesAllSessions || v.Pooled || v.User != "postgres" || v.Uptime <= 0 {
			t.Errorf("server = %+v, want an unpooled primary of this version, read as postgres", v)
		}
		if v := s.Connections.Value; v.Used < 1 || v.InThisDatabase < 1 || v.Max != 30 || v.Reserved != 3 || v.UsableSlots() != 27 || len(v.TopClients) == 0 || v.Hidden != 0 {
			t.Errorf("connections = %+v, want some of 27 usable slots in use, none hidden", v)
		}
		if v := s.Size.Value.Bytes; v < 1<<20 {
			t.Errorf("size = %s, want at least 1 MB", v)
		}
		if v := s.Tables.Value; v.Largest[0].Name != "public.orders" || v.Largest[0].Bytes < 1<<20 || v.TotalBytes < v.Largest[0].Bytes {
			t.Errorf("tables = %+v, want public.orders as the largest", v)
		}
		if v := s.Wraparound.Value; v.XIDAge <= 0 {
			t.Errorf("transaction ids = %+v, want an age", v)
		}
		if v := s.Statements.Value; v.TotalTime <= 0 || !slices.ContainsFunc(v.Top, func(s Statement) bool {
			return strings.HasPrefix(string(s.Query), "INSERT INTO orders SELECT n, repeat($1, $2) FROM generate_series($3, $4)")
		}) {
			t.Errorf("statements = %+v, want the INSERT among the top ones", v)
		}
		if v := historyOf(s); !reflect.DeepEqual(v.Rows, []planner.HistoryRow{{Version: "2"}}) {
			t.Errorf("migrations = %+v, want version 2", v)
		}
		if s.Replication.Value.Receiver != nil || s.Took <= 0 || s.At.IsZero() || s.Thresholds != DefaultThresholds() {
			t.Errorf("status = %+v, want no receiver, its times and the default thresholds", s)
		}
	})
}

func TestStatusReadsPrismaHistory(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestReader(t, withHistory(planner.Prisma, Database{URL: ops.Secret(url)}))
	if s := readStatus(t, r); !historyOf(s).TableMissing || s.MigrationHistory.Fault != nil {
		t.Fatalf("history before the first migration = %+v, want a missing table and no fault", s.MigrationHistory)
	}
	// the table as Prisma's engine creates it
	pgtest.ExecSQL(t, clustertest.Connect(t, url), `CREATE TABLE _prisma_migrations (
		id VARCHAR(36) PRIMARY KEY NOT NULL, checksum VARCHAR(64) NOT NULL, finished_at TIMESTAMPTZ,
		migration_name VARCHAR(255) NOT NULL, logs TEXT, rolled_back_at TIMESTAMPTZ,
		started_at TIMESTAMPTZ NOT NULL DEFAULT now(), applied_steps_count INTEGER NOT NULL DEFAULT 0)`,
		`INSERT INTO _prisma_migrations (id, checksum, migration_name, started_at, finished_at, rolled_back_at) VALUES
		('c', '', '20240103_c', '2024-01-03', NULL, NULL), ('a', '', '20240101_a', '2024-01-01', now(), NULL),
		('b', '', '20240102_b', '2024-01-02', NULL, now())`)
	describe := func(row planner.HistoryRow) string {
		return fmt.Sprint(row.Name, " ", row.Finished != nil, row.RolledBack != nil)
	}
	want := []string{"20240101_a true false", "20240102_b false true", "20240103_c false false"}
	if s := readStatus(t, r); !slices.Equal(ops.Map(historyOf(s).Rows, describe), want) {
		t.Errorf("history = %+v, want %+v", s.MigrationHistory, want)
	}
}

func TestStatusReadsSupabaseHistoryAndUnfinishedSteps(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t)) // the shop has a table of golang-migrate
	r := newTestReader(t, withHistory(planner.Supabase, Database{URL: ops.Secret(url)}))
	if s := readStatus(t, r); !historyOf(s).TableMissing || s.MigrationHistory.Fault != nil {
		t.Fatalf("history before the first migration = %+v, want a missing table and no fault", s.MigrationHistory)
	}
	pgtest.ExecSQL(t, clustertest.Connect(t, url), "CREATE SCHEMA supabase_migrations",
		"CREATE TABLE supabase_migrations.schema_migrations (version text NOT NULL PRIMARY KEY, statements text[], name text)",
		"INSERT INTO supabase_migrations.schema_migrations VALUES ('20240102000000', '{SELECT 2}', 'b'), ('20240101000000', NULL, NULL)")
	want := []planner.HistoryRow{{Version: "20240101000000"}, {Version: "20240102000000", Name: "b"}}
	if s := readStatus(t, r); !reflect.DeepEqual(historyOf(s).Rows, want) {
		t.Errorf("history = %+v, want both versions in order", s.MigrationHistory)
	}

	pgtest.ExecSQL(t, clustertest.Connect(t, url), "CREATE SCHEMA dbbot_migrations",
		`CREATE TABLE dbbot_migrations.steps (name text, to_version text, down boolean, mark bigint, finished timestamptz,
		request bigint, step int, sum text, from_version text, statements int, done int, whole boolean, started timestamptz, alias text, history text)`,
		`INSERT INTO dbbot_migrations.steps VALUES ('20240103000000_c', '20240103000000', false, 7, NULL), ('20240103000000_c', '20240103000000', false, 8, NULL),
		('20240104000000_done', '20240104000000', false, 9, now()), ('20240105000000_mended', '20240105000000', false, NULL, NULL),
		('20240102000000_applied_since', '20240102000000', false, 6, NULL)`)
	want = append(want, planner.HistoryRow{Version: "20240103000000", Name: "20240103000000_c", Dirty: true})
	if s := readStatus(t, r); !reflect.DeepEqual(historyOf(s).Rows, want) {
		t.Errorf("history = %+v, want only 20240103000000_c as unfinished", s.MigrationHistory)
	}

	// Without dbbot's record, the failed migration would look pending.
	reader := pgtest.CreateRole(t, url, "lacks_record")
	clustertest.Exec(t, url, "GRANT USAGE ON SCHEMA supabase_migrations TO lacks_record", "GRANT SELECT ON supabase_migrations.schema_migrations TO lacks_record")
	s := readStatus(t, newTestReader(t, withHistory(planner.Supabase, Database{URL: ops.Secret(reader)})))
	if f := s.MigrationHistory.Fault; f == nil || !strings.Contains(f.Message, "dbbot's record") {
		t.Errorf("fault = %+v, want one about dbbot's record", f)
	}
}

// The role's own search path leads to the migration table. dbbot's search path finds none of the application's objects.
func TestSearchPathFindsHistoryButNoApplicationFunctions(t *testing.T) {
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	pgtest.ExecSQL(t, clustertest.Connect(t, url), "CREATE SCHEMA app",
		"CREATE TABLE app.schema_migrations (version bigint, dirty boolean)",
		"INSERT INTO app.schema_migrations VALUES (7, true)",
		"CREATE FUNCTION app.current_database() RETURNS name LANGUAGE sql AS $$ SELECT 'somebody else'::name $$")
	r := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(url + "&search_path=app,pg_catalog")}))
	s := readStatus(t, r)
	if v := historyOf(s).Rows; !reflect.DeepEqual(v, []planner.HistoryRow{{Version: "7", Dirty: true}}) {
		t.Errorf("history = %+v, %+v, want the dirty version 7", v, s.MigrationHistory.Fault)
	}
	if s.Server.Value.Database == "somebody else" {
		t.Error("the application's current_database() ran, want PostgreSQL's")
	}
}

// The connection never writes, whatever rights the role has.
func TestReaderCannotWriteEvenAsSuperuser(t *testing.T) {
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestReader(t, Database{URL: ops.Secret(url)})
	injectPreludes(r, map[string]string{"size": "DELETE FROM public.orders"})
	if s := readStatus(t, r); s.Size.Fault == nil || connect.SQLState(s.Size.Fault.Cause) != pgerrcode.ReadOnlySQLTransaction {
		t.Errorf("got %+v, want 25006: read-only transaction", s.Size)
	}
}

func TestPingReturnsVersionAndKeepsConnection(t *testing.T) {
	r := newTestReader(t, Database{URL: ops.Secret(pgtest.CreateShop(t, pgtest.TakeServer(t)))})
	pong, err := r.Ping(t.Context(), "orders")
	if err != nil || MajorVersion(pong.Version) < OldestVersion || pong.Replica || pong.RoundTrip <= 0 {
		t.Errorf("Ping = %+v, %v, want a primary with version and duration", pong, err)
	}
	before := readStatus(t, r).Server.Value.BackendPID
	if _, err := r.Ping(t.Context(), "orders"); err != nil || readStatus(t, r).Server.Value.BackendPID != before {
		t.Errorf("second Ping: error = %v, want none and the same connection", err)
	}
	if _, err := r.Ping(t.Context(), "nonesuch"); err == nil || !strings.Contains(err.Error(), `"nonesuch"`) {
		t.Errorf("Ping of an unknown database = %v, want an error that names it", err)
	}
	if s := r.Status(t.Context(), "nonesuch"); s.Down == nil {
		t.Errorf("status of an unknown database = %+v, want down", s)
	}
}

// A server on which every query times out is as bad as one that is down, because dbbot cannot see any other problem.
func TestPingFailsIfSimplestQueryTimesOut(t *testing.T) {
	r := newTestReader(t, Database{URL: ops.Secret(pgtest.CreateShop(t, pgtest.TakeServer(t)))})
	injectPreludes(r, map[string]string{"server": "SELECT pg_sleep(2)"})
	if pong, err := r.Ping(t.Context(), "orders"); err == nil || !strings.HasPrefix(err.Error(), "orders accepts connections") {
		t.Errorf("Ping = %+v, %v, want an error that the server only accepts connections", pong, err)
	}
}

func TestSharedStatusExpiresOnlyIfItIsOlderThanTheMoment(t *testing.T) {
	r := newTestReader(t, Database{URL: ops.Secret(pgtest.CreateShop(t, pgtest.TakeServer(t)))})
	r.StatusTTL = time.Hour
	first := readStatus(t, r)

	r.ExpireStatus("orders", first.At.Add(-time.Minute))
	if at := readStatus(t, r).At; !at.Equal(first.At) {
		t.Errorf("after an earlier moment: read at %s, want the shared reading from %s", at, first.At)
	}

	r.ExpireStatus("orders", time.Now())
	if at := readStatus(t, r).At; !at.After(first.At) {
		t.Errorf("after a later moment: read at %s, want a new reading", at)
	}
}

func TestStatusReportsChangesSincePreviousRead(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestReader(t, Database{URL: ops.Secret(url)})
	if s := readStatus(t, r); s.Counters.Value.Recent != nil || s.Size.Value.Growth != nil {
		t.Fatalf("changes in the first read = %+v, %+v, want nil", s.Counters.Value.Recent, s.Size.Value.Growth)
	}
	d := r.databases["orders"]
	// as if the first read had been long ago
	AgeCounters(r, 2*minRatePeriod)
	d.statusHistory.sizes.database.newer.readAt = d.statusHistory.sizes.database.newer.readAt.Add(-2 * minGrowthPeriod)
	conn := clustertest.Connect(t, url)
	pgtest.ExecSQL(t, conn, "INSERT INTO orders SELECT n, repeat('x', 1000) FROM generate_series(10000, 12000) n", "BEGIN",
		"ROLLBACK")
	_ = conn.Close(context.Background()) // the session reports its counters when it ends
	s := waitForStatus(t, r, func(s Status) bool { return s.Counters.Value.Recent != nil && s.Counters.Value.Recent.Commits > 0 })
	if s.Size.Value.Growth == nil || s.Size.Value.Growth.Bytes < 1<<20 {
		t.Errorf("growth = %+v, want at least 1 MB", s.Size.Value.Growth)
	}
	if s.Counters.Value.RecentPeriod < ops.Duration(minRatePeriod) {
		t.Errorf("period = %s, want at least %s", s.Counters.Value.RecentPeriod, minRatePeriod)
	}
}

// The list of expensive statements contains none of dbbot's own, whatever role dbbot has.
func TestAllStatusStatementsCarryDbbotMarker(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	for _, name := range []string{"dbbot_plain", "dbbot_sees_all"} {
		plain := pgtest.CreateRole(t, url, name)
		if name == "dbbot_sees_all" {
			pgtest.ExecSQL(t, clustertest.Connect(t, url), "GRANT pg_monitor TO dbbot_sees_all")
		}
		r := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(plain)}))
		for range 3 {
			readStatus(t, r)
		}
		var all, unmarked []string
		if err := clustertest.Connect(t, url).QueryRow(t.Context(), `SELECT array_agg(query), array_agg(query) FILTER (WHERE query NOT LIKE '%/* dbbot */%')
			FROM pg_stat_statements WHERE userid = $1::regrole AND query NOT IN ('COMMIT', 'ROLLBACK')`, name).Scan(&all, &unmarked); err != nil {
			t.Fatal(err)
		}
		if len(all) < 10 || len(unmarked) > 0 {
			t.Errorf("%s: got %d statements, unmarked: %q, want at least 10, all marked", name, len(all), unmarked)
		}
	}
}
