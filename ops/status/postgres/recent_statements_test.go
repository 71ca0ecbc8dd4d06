package postgres

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/trend"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

type storedReading struct{ reading trend.StatementReading }

func (s storedReading) FindStatementReading(_ context.Context, _ string, age time.Duration) (trend.StatementReading, time.Duration, error) {
	return s.reading, age, nil
}

// storeReading lets the recent period begin now.
func storeReading(t *testing.T, r *Reader) {
	t.Helper()
	_, reading := QueryFile[trend.StatementReading](t.Context(), r, "orders", "statement_costs")
	if reading.Fault != nil {
		t.Fatal(reading.Fault)
	}
	r.Readings = storedReading{reading.Value}
}

func TestStatusAndSlowNameTheSameStatementOfTheApplicationEveryTime(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.Start(t, map[string]string{"shared_preload_libraries": "pg_stat_statements"}).URL("postgres")
	clustertest.Exec(t, url, "CREATE EXTENSION pg_stat_statements", "CREATE TABLE item AS SELECT 1 AS n, false AS sold")
	_, queryURL := clustertest.NewRole(t, url, "query", "")
	r := newTestReader(t, Database{URL: ops.Secret(url), QueryURL: ops.Secret(queryURL)})

	expectSlowest := func(when, want string) {
		t.Helper()
		for range 2 {
			status := pgtest.PollUntil(t, func() Status { return readStatus(t, r) }, func(s Status) bool { return s.Statements.Fault == nil })
			r.AddSlowStatements(t.Context(), &status)
			slowest, _ := status.Statements.Value.FindSlowestRepeated()

			report := readSlowStatements(t, r, ByTotalTime)
			if report.Recent != nil {
				report.Total = *report.Recent
			}
			if !strings.Contains(string(slowest.Query), want) || slowest.Calls != 2 || report.Total.Worst[0].ID != slowest.ID {
				t.Errorf("%s: status has %+v, slow has %+v, want 2 calls of %s", when, slowest, report.Total.Worst[0], want)
			}
		}
	}

	const report, search = "SELECT pg_sleep(0.2) AS report", "SELECT n AS search FROM item, pg_sleep(0.11)"
	clustertest.Exec(t, url, report, report)
	expectSlowest("without a reading", "report")

	storeReading(t, r)
	const backfill = "-- Fill\nUPDATE item\n  SET n = -1, sold = TRUE FROM pg_sleep(0.2) WHERE n IS NOT NULL;"
	r.ReadMigrations = func(context.Context, string) []string { return []string{backfill, backfill} }
	clustertest.Exec(t, url, search, search, backfill, backfill, "-- Copy\nCREATE TABLE copy AS SELECT n FROM item, pg_sleep(0.3)")
	clustertest.Exec(t, queryURL, "SELECT 1, pg_sleep(0.2)", "SELECT 2, pg_sleep(0.2)")
	expectSlowest("after a migration and queries", "search")

	clustertest.Exec(t, url, "SELECT pg_stat_statements_reset()", report, report)
	expectSlowest("after a reset", "report")
}

// PostgreSQL keeps the first text of a statement, so that of a backup by an earlier release never gets the comment.
func TestStatusOmitsSlowStatementsOfBackups(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.Start(t, map[string]string{"shared_preload_libraries": "pg_stat_statements"}).URL("postgres")
	clustertest.Exec(t, url, "CREATE EXTENSION pg_stat_statements", "CREATE VIEW slow AS SELECT 1 FROM pg_sleep(0.11)")

	const applicationSQL = "SELECT count(*) FROM slow"
	clustertest.Exec(t, url, applicationSQL,
		"SELECT 0, count(*), concat(NULL) FROM ONLY public.slow t",
		"SELECT 0 AS n, count(*) FROM ONLY public.slow t",
		"COPY /* dbbot */ (TABLE slow) TO '/dev/null'")

	r := newTestReader(t, Database{URL: ops.Secret(url)})
	status := waitForStatus(t, r, func(s Status) bool { return s.Statements.Fault == nil })
	r.AddSlowStatements(t.Context(), &status)
	if got := status.Statements.Value.Slow; len(got) != 1 || got[0].Query != applicationSQL {
		t.Errorf("got %+v, want only the application's statement", got)
	}
}

func TestRecentPeriodSubtractsAReadingOfAnOlderVersion(t *testing.T) {
	const ms = ops.Duration(time.Millisecond)
	start := trend.StatementReading{Statements: map[int64]trend.StatementCost{}, Calls: map[int64]int64{-1: 10}}
	for id := range int64(200) {
		start.Statements[id] = trend.StatementCost{Calls: 10, Milliseconds: 100}
	}

	cost := func(id, calls int64, total, longest ops.Duration) Statement {
		return Statement{ID: id, Calls: calls, TotalTime: total * ms, MaxTime: longest * ms}
	}
	for name, test := range map[string]struct{ now, want Statement }{
		"more":                      {cost(1, 12, 150, 90), cost(1, 2, 50, 25)},
		"one long call":             {cost(1, 12, 2110, 2000), cost(1, 2, 2010, 2000)},
		"nothing":                   {cost(1, 10, 100, 90), cost(1, 0, 0, 0)},
		"new":                       {cost(-2, 4, 7, 3), cost(-2, 4, 7, 3)},
		"evicted and counted again": {cost(1, 4, 7, 3), cost(1, 4, 7, 3)},
		"too cheap to be stored":    {cost(-1, 12, 4100, 2000), cost(-1, 2, 4000, 2000)},
	} {
		if got := (recentPeriod{start: start}).subtractEarlierCalls(test.now); got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}
