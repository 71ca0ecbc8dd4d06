package load

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

func newTestMeter(t *testing.T, url string) *Meter {
	t.Helper()
	database := postgres.Database{Target: ops.Target{Database: "shop"}, URL: ops.Secret(url), AnswerTimeout: pgtest.AnswerTimeout}
	reader := pgtest.Must(postgres.NewReader([]postgres.Database{database}, slog.New(slog.DiscardHandler)))
	t.Cleanup(reader.Close)
	return NewMeter(reader, nil)
}

// repeatInSessions sends a statement again and again, until the test ends.
func repeatInSessions(t *testing.T, url string, sessions int, sql string) {
	t.Helper()
	var running sync.WaitGroup
	for range sessions {
		conn := clustertest.Connect(t, url)
		running.Go(func() {
			for t.Context().Err() == nil {
				if _, err := conn.PgConn().Exec(context.WithoutCancel(t.Context()), sql).ReadAll(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	t.Cleanup(running.Wait)
}

func pollLoad(t *testing.T, meter *Meter, isWanted func(postgres.Load) bool) postgres.Load {
	t.Helper()
	return pgtest.PollUntil(t, func() postgres.Load { return meter.ReadActivity(t.Context(), "shop").Load }, isWanted)
}

// forEachSetup runs a test with and without pg_stat_statements.
func forEachSetup(t *testing.T, test func(t *testing.T, url string, hasCounters bool)) {
	t.Helper()
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		t.Run("with counters", func(t *testing.T) { test(t, pgtest.CreateShop(t, c), true) })
		t.Run("without counters", func(t *testing.T) {
			url := pgtest.CreateShop(t, c)
			clustertest.Exec(t, url, "DROP EXTENSION pg_stat_statements")
			test(t, url, false)
		})
	})
}

func TestSearchWithoutIndexIsNamedWithItsIndex(t *testing.T) {
	testkit.SkipIfShort(t)
	forEachSetup(t, func(t *testing.T, url string, hasCounters bool) {
		clustertest.Exec(t, url, `CREATE TABLE "Parcel" AS SELECT n AS id, md5(n::text) AS "trackingCode" FROM generate_series(1, 60000) n`, "ANALYZE")
		repeatInSessions(t, url, 4, `SELECT "public"."Parcel"."id" FROM "public"."Parcel" WHERE "public"."Parcel"."trackingCode" = 'swordfish' LIMIT 1`)

		load := pollLoad(t, newTestMeter(t, url), func(l postgres.Load) bool {
			return checks.LoadSeverity(l, postgres.DefaultThresholds()) == ops.Critical
		})
		top := load.TopStatement()
		if want := `CREATE INDEX CONCURRENTLY ON public."Parcel" ("trackingCode");`; top.MissingIndex.SQL != want {
			t.Errorf("index = %q, want %q", top.MissingIndex.SQL, want)
		}
		if (top.ID != 0) != hasCounters || strings.Contains(string(top.Query), "swordfish") || top.IsLooped {
			t.Errorf("top statement = %+v, want no value, no loop, and an id only with counters", top)
		}
	})
}

func TestLookupInLoopIsRecognized(t *testing.T) {
	testkit.SkipIfShort(t)
	forEachSetup(t, func(t *testing.T, url string, _ bool) {
		repeatInSessions(t, url, 1, "SELECT note FROM orders WHERE id = 7")

		load := pollLoad(t, newTestMeter(t, url), func(l postgres.Load) bool { return l.TopStatement().IsLooped })
		if got := checks.LoadSeverity(load, postgres.DefaultThresholds()); got != ops.Warning {
			t.Errorf("severity of %+v = %s, want warning", load, got)
		}
	})
}

func TestWaitingSessionsAreNoLoad(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "BEGIN", "LOCK orders")
		for _, sql := range []string{"SELECT * FROM orders", "SELECT count(*) FROM orders", "SELECT pg_sleep(60)", "SELECT pg_sleep(61)"} {
			pgtest.ExecInBackground(t, clustertest.Connect(t, url), sql)
		}

		meter := newTestMeter(t, url)
		status := pgtest.PollUntil(t, func() postgres.Status { return meter.ReadStatus(t.Context(), "shop") }, func(s postgres.Status) bool {
			return s.Activity.Value.Active == 4 && len(s.BusySessions.Value.RecentSessions) == 0
		})
		if !status.Load.IsMeasured || status.Load.BusySessions != 0 {
			t.Errorf("load = %+v, want a measured load of 0", status.Load)
		}
	})
}

func TestHealthyStatusTakesAtMostThreeRoundTripsOnBothConnections(t *testing.T) {
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	clustertest.Exec(t, url, "CREATE TABLE item (id serial PRIMARY KEY)", "SELECT pg_sleep(0.1)", "SELECT pg_sleep(0.1)")
	_, readerURL := clustertest.NewRole(t, url, "reader", "IN ROLE pg_monitor")
	database := postgres.Database{URL: ops.Secret(readerURL), MigrateURL: ops.Secret(url), AnswerTimeout: pgtest.AnswerTimeout}
	reader := pgtest.Must(postgres.NewReader([]postgres.Database{database}, slog.New(slog.DiscardHandler)))
	defer reader.Close()

	_, conns, _ := reader.FindDatabase("")
	asReader, asOwner := pgtest.CountRoundTrips(conns.Reader.Driver), pgtest.CountRoundTrips(conns.Owner.Driver)
	meter := NewMeter(reader, nil)
	meter.ReadStatus(t.Context(), "") // opens the connections

	before := asReader.Load() + asOwner.Load()
	status := meter.ReadStatus(t.Context(), "")
	if count := asReader.Load() + asOwner.Load() - before; count > 3 || len(status.Statements.Value.Slow) == 0 {
		t.Errorf("got %d round trips and %+v, want at most 3 and a slow statement", count, status.Statements)
	}
}

func TestAlarmsReadAllCountersOnlyUnderHighLoad(t *testing.T) {
	testkit.SkipIfShort(t)
	for sessions, wantsCounters := range map[int]bool{1: false, 4: true} {
		t.Run(strconv.Itoa(sessions), func(t *testing.T) {
			url := pgtest.CreateShop(t, pgtest.TakeServer(t))
			const sql = "SELECT count(*) FROM generate_series(1, 300000)"
			clustertest.Exec(t, url, sql)
			repeatInSessions(t, url, sessions, sql)

			meter := newTestMeter(t, url)
			read := func() postgres.Load { return meter.ReadStatusForAlarms(t.Context(), "shop").Load }
			pgtest.PollUntil(t, read, func(l postgres.Load) bool {
				return l.BusySessions == float64(sessions) && (l.TopStatement().ID != 0) == wantsCounters
			})
		})
	}
}
