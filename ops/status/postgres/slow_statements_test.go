package postgres

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// readSlowStatements reads the slow statements of a database that must answer.
func readSlowStatements(tb testing.TB, r *Reader, by StatementOrder) SlowStatementReport {
	tb.Helper()
	s := r.SlowStatements(tb.Context(), "orders", by)
	if s.Down != nil || s.Stats.Fault != nil || s.TextFault != nil {
		tb.Fatalf("faults = %v, %+v, %v, want none", s.Down, s.Stats.Fault, s.TextFault)
	}
	return s
}

// findStatementCost finds a statement by its beginning.
func findStatementCost(all []StatementCost, begins string) StatementCost {
	for _, s := range all {
		if strings.HasPrefix(string(s.Query), begins) {
			return s
		}
	}
	return StatementCost{}
}

func TestSlowStatementsAreRankedByTimeCallsAndRecentCost(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		app, r := clustertest.Connect(t, url), newTestReader(t, Database{URL: ops.Secret(url)})
		// the statements that have created the database may have taken longer than those that the test looks for
		pgtest.ExecSQL(t, app, "SELECT pg_stat_statements_reset(0, oid, 0) FROM pg_database WHERE datname = current_database()")
		readStatus(t, r) // leaves many statements of dbbot's own
		pgtest.ExecSQL(t, app, "SELECT count(*), pg_sleep(0.3) FROM orders WHERE note = 'swordfish'",
			"SELECT note FROM orders WHERE id < 4", "SELECT note FROM orders WHERE id < 5")

		s := readSlowStatements(t, r, ByTotalTime)
		sleeper := findStatementCost(s.Total.Worst, "SELECT count(*)")
		if sleeper != s.Total.Worst[0] || sleeper.Query != "SELECT count(*), pg_sleep($1) FROM orders WHERE note = $2" {
			t.Errorf("worst statement = %+v, want the pg_sleep without values", s.Total.Worst[0])
		}
		if sleeper.Calls != 1 || sleeper.TotalTime < ops.Duration(300*time.Millisecond) || sleeper.MaxTime != sleeper.TotalTime || sleeper.Rows != 1 || sleeper.BlocksHit+sleeper.BlocksRead == 0 || sleeper.TimePercent() < 20 || sleeper.TimePercent() > 100 {
			t.Errorf("cost = %+v, %.1f%%, want 1 call of at least 300 ms and 20%% of the time",
				sleeper, sleeper.TimePercent())
		}
		if s.Recent != nil || s.Stats.Value.SinceReset <= 0 || s.Stats.Value.HiddenTime != 0 || s.Stats.Value.MaxStatements != 5000 {
			t.Errorf("first read = %+v, %+v, want no recent costs and a time since the reset",
				s.Recent, s.Stats.Value.SinceReset)
		}
		if often := findStatementCost(readSlowStatements(t, r, ByCalls).Total.Worst, "SELECT note"); often.Calls != 2 ||
			often.Rows != 7 {
			t.Errorf("by calls: got %+v, want 2 calls and 7 rows", often)
		}
		if first := readSlowStatements(t, r, ByMeanTime).Total.Worst[0]; first.ID != sleeper.ID {
			t.Errorf("by mean time: got %+v, want the pg_sleep", first)
		}

		storeReading(t, r)
		pgtest.ExecSQL(t, app, "SELECT note, pg_sleep(0.01) FROM orders WHERE id < 3", "SELECT note FROM orders WHERE id < 9")
		s = readSlowStatements(t, r, ByTotalTime)
		if s.Recent == nil || s.Recent.Period < ops.Duration(time.Minute) || len(s.Recent.Worst) != 2 {
			t.Fatalf("recent = %+v, want 2 statements in at least a minute", s.Recent)
		}
		if now, again := s.Recent.Worst[0], s.Recent.Worst[1]; now.Query != "SELECT note, pg_sleep($1) FROM orders WHERE id < $2" || again.Calls != 1 || again.ID == now.ID {
			t.Errorf("recent = %+v, want the new pg_sleep, then 1 call of the other", s.Recent.Worst)
		}
		for _, one := range slices.Concat(s.Total.Worst, s.Recent.Worst) {
			if one.Query == "" || strings.Contains(string(one.Query), "dbbot") || strings.Contains(string(one.Query), "pg_stat_activity") {
				t.Errorf("statement = %+v, want a text that is not dbbot's", one)
			}
		}
	})
}

// A status reads the texts of statements only if one of the worst statements is new.
func TestStatusCachesStatementTexts(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		app, r := clustertest.Connect(t, url), newTestReader(t, Database{URL: ops.Secret(url)})
		readStatus(t, r) // dbbot's own statements take longest the first time
		pgtest.ExecSQL(t, app, "SELECT pg_sleep(0.3)", "SELECT pg_sleep(0.3), 'b'", "SELECT pg_sleep(0.3), 'b', 'c'")
		top := func() map[int64]NormalizedSQL {
			s := readStatus(t, r).Statements
			if s.Fault != nil || len(s.Value.Top) != 3 || s.Value.TotalTime < ops.Duration(700*time.Millisecond) {
				t.Fatalf("statements = %+v, want 3 with at least 700 ms", s)
			}
			texts := map[int64]NormalizedSQL{}
			for _, one := range s.Value.Top {
				if texts[one.ID] = one.Query; one.Query != "as remembered" && !strings.HasPrefix(string(one.Query), "SELECT pg_sleep($1)") {
					t.Errorf("statement = %+v, want a pg_sleep", one)
				}
			}
			return texts
		}
		first, remembered := top(), r.databases["orders"].statementCache.texts
		for id := range first {
			remembered[id] = "as remembered"
		}
		for id, text := range top() {
			if text != "as remembered" {
				t.Errorf("text of %d = %s, want the cached one", id, text)
			}
		}
		pgtest.ExecSQL(t, app, "SELECT pg_sleep(0.5), 1, 2, 3")
		if now := slices.Collect(maps.Values(top())); !slices.Contains(now, "SELECT pg_sleep($1), $2, $3, $4") {
			t.Errorf("texts = %q, want the new statement among them", now)
		}
	})
}

// If nothing counts statements, the answer says what is missing, and how to fix that.
func TestSlowStatementsExplainMissingOrOutdatedExtension(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	conn, r := clustertest.Connect(t, url), newTestReader(t, Database{URL: ops.Secret(url)})
	fault := func(r *Reader) ops.Error {
		s := r.SlowStatements(t.Context(), "orders", ByTotalTime)
		if s.Down != nil || s.Stats.Fault == nil {
			t.Fatalf("report = %+v, want a fault of the statistics", s)
		}
		return ops.Error{Message: s.Stats.Fault.Message, Hint: s.Stats.Fault.Hint}
	}
	pgtest.ExecSQL(t, conn, "DROP EXTENSION pg_stat_statements")
	if f := fault(r); f.Message != "pg_stat_statements is not installed in this database" || !strings.Contains(f.Hint, "CREATE EXTENSION") {
		t.Errorf("fault = %+v, want that the extension is not installed", f)
	}
	pgtest.ExecSQL(t, conn, "CREATE EXTENSION pg_stat_statements VERSION '1.8'")
	if f := fault(r); f.Message != "pg_stat_statements is older than the server" || f.Hint != "ALTER EXTENSION pg_stat_statements UPDATE;" {
		t.Errorf("fault = %+v, want that the extension is outdated", f)
	}
	pgtest.ExecSQL(t, conn, "ALTER EXTENSION pg_stat_statements UPDATE")
	readSlowStatements(t, r, ByTotalTime)

	unloaded := clustertest.Start(t, nil).URL("postgres")
	pgtest.ExecSQL(t, clustertest.Connect(t, unloaded), "CREATE EXTENSION pg_stat_statements")
	if f := fault(newTestReader(t, Database{URL: ops.Secret(unloaded)})); f.Message != "pg_stat_statements is installed, but the server has not loaded it" || !strings.Contains(f.Hint, "shared_preload_libraries") {
		t.Errorf("fault = %+v, want that the extension is not loaded", f)
	}
}

func TestStatementsOfOtherRolesAreHiddenWithoutPgMonitor(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "SELECT pg_sleep(0.05)")
		r := newTestReader(t, Database{URL: ops.Secret(pgtest.CreateRole(t, url, "blinkered"))})
		s := readSlowStatements(t, r, ByTotalTime)
		if s.Stats.Value.HiddenPercent() < 50 || s.GrantMonitorSQL() != `GRANT pg_monitor TO "blinkered";` || len(s.Total.Worst) > 1 {
			t.Errorf("got %.0f%% hidden, %s, %+v, want at least half hidden and the GRANT",
				s.Stats.Value.HiddenPercent(), s.GrantMonitorSQL(), s.Total.Worst)
		}
		pgtest.ExecSQL(t, clustertest.Connect(t, url), s.GrantMonitorSQL())
		if s := readSlowStatements(t, r, ByTotalTime); s.Stats.Value.HiddenTime != 0 ||
			findStatementCost(s.Total.Worst, "SELECT pg_sleep").Calls != 1 {
			t.Errorf("total after the grant = %+v, want the pg_sleep and nothing hidden", s.Total)
		}
	})
}

// A server with room for few statements drops the least used ones. The report says so, and also whether the server measures
// I/O times.
func TestSlowStatementsReportEvictions(t *testing.T) {
	t.Parallel()
	url := clustertest.Start(t, map[string]string{
		"shared_preload_libraries": "pg_stat_statements", "pg_stat_statements.max": "100", "track_io_timing": "on",
	}).URL("postgres")
	conn, r := clustertest.Connect(t, url), newTestReader(t, Database{URL: ops.Secret(url)})
	pgtest.ExecSQL(t, conn, "CREATE EXTENSION pg_stat_statements")
	if c := readSlowStatements(t, r, ByTotalTime).Stats.Value; c.EvictionCount != 0 || c.MaxStatements != 100 || !c.TracksIOTime {
		t.Errorf("evictions = %d, maximum = %d, I/O timed = %v, want 0, 100, true",
			c.EvictionCount, c.MaxStatements, c.TracksIOTime)
	}
	for n := range 150 {
		pgtest.ExecSQL(t, conn, "SELECT 1"+strings.Repeat(", 1", n))
	}
	if c := readSlowStatements(t, r, ByTotalTime).Stats.Value; c.EvictionCount == 0 {
		t.Error("evictions = 0, want some")
	}
}

func TestShortStatementIDHasSixHexDigits(t *testing.T) {
	for id, want := range map[int64]string{-1: "ffffff", 1 << 40: "000001", 0x4f3a9c0000000000: "4f3a9c"} {
		if got := ShortStatementID(id); got != want {
			t.Errorf("ShortStatementID(%d) = %s, want %s", id, got, want)
		}
	}
}
