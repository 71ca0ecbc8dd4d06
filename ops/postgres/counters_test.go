package postgres

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// Counters lead to a finding only if their recent values are too high.
func TestStatusWarnsAboutRecentRiseInStatisticsCounters(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.Start(t, nil).URL("postgres")
	limits := DefaultThresholds()
	limits.TempBytesWarning, limits.CacheHitsWarning, limits.RollbacksWarning = 1<<20, 99, 10
	r := newTestReader(t, Database{URL: ops.Secret(url), Thresholds: limits})
	clustertest.Exec(t, url, "CREATE TABLE parcels AS SELECT n, repeat('x', 1000) AS note FROM generate_series(1, 30000) n")
	readStatus(t, r)
	for _, fault := range []struct {
		topic    ops.Topic
		wantText string
		make     func()
	}{
		{ThroughputTopic, "% of the transactions are rolled back", func() { pgtest.ExecInNewSession(url, "DO $$ BEGIN FOR n IN 1..2000 LOOP ROLLBACK; END LOOP; END $$") }},
		{CacheTopic, "cache hit ratio is only ", func() { pgtest.ExecInNewSession(url, slices.Repeat([]string{"SELECT count(*) FROM parcels"}, 4)...) }},
		{CheckpointsTopic, "% of the checkpoints came early", func() {
			// the WAL requests a checkpoint after each segment, and the command waits until that is done
			pgtest.ExecInNewSession(url, "ALTER SYSTEM SET max_wal_size = '32MB'", "SELECT pg_reload_conf()")
			pgtest.ExecInNewSession(url,
				slices.Repeat([]string{"SELECT pg_logical_emit_message(false, 'filler', repeat('x', 1 << 20)) FROM generate_series(1, 17)", "CHECKPOINT"}, 12)...)
		}},
		{DeadlocksAndTempFilesTopic, " an hour go to temporary files", func() {
			pgtest.ExecInNewSession(url, "SET work_mem = '64kB'",
				"SELECT count(*) FROM (SELECT n FROM generate_series(1, 1000000) n ORDER BY n DESC) backwards")
		}},
	} {
		readFinding := func() ops.Finding { // as if the last read had been an hour ago
			m := &r.databases["orders"].statusHistory.counters
			m.newer.readAt = m.newer.readAt.Add(-time.Hour)
			return findFinding(StatusFindings(readStatus(t, r), limits), fault.topic)
		}
		if f := readFinding(); f.Severity != ops.OK {
			t.Errorf("finding before the fault = %+v, want OK", f)
		}
		fault.make()
		pgtest.PollUntil(t, readFinding, func(f ops.Finding) bool {
			return f.Severity == ops.Warning && strings.Contains(f.Summary, fault.wantText)
		})
	}
}

func TestStatusWarnsAboutDeadlocksOnlyIfTheyRecur(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestReader(t, Database{URL: ops.Secret(url)})
	before := readStatus(t, r).Counters.Value.CounterValues

	for i, want := range []ops.Severity{ops.OK, ops.OK, ops.Warning} {
		causeDeadlock(t, url, 2*i)
		s := waitForStatus(t, r, func(s Status) bool { return s.Counters.Value.Deadlocks > int64(i) })
		s.Counters.Value.Recent, s.Counters.Value.RecentPeriod = new(s.Counters.Value.minus(before)), minutes

		if f := findFinding(StatusFindings(s, s.Thresholds), DeadlocksAndTempFilesTopic); f.Severity != want {
			t.Errorf("finding after %d deadlocks in a minute = %+v, want %s", i+1, f, want)
		}
	}
}

// causeDeadlock makes two transactions wait for each other. PostgreSQL ends one of them, and so frees the other.
// They use the advisory locks key and key+1.
func causeDeadlock(t *testing.T, url string, key int) {
	t.Helper()
	lockFirst := fmt.Sprintf("SELECT pg_advisory_xact_lock(%d)", key)
	lockSecond := fmt.Sprintf("SELECT pg_advisory_xact_lock(%d)", key+1)
	one, other := clustertest.Connect(t, url), clustertest.Connect(t, url)
	pgtest.ExecSQL(t, one, "SET deadlock_timeout = '10ms'", "BEGIN", lockFirst)
	pgtest.ExecSQL(t, other, "SET deadlock_timeout = '1h'", "BEGIN", lockSecond)
	pgtest.ExecInBackground(t, other, lockFirst)
	readCount := clustertest.Connect(t, url)
	pgtest.PollUntil(t, func() (waits bool) { // the session that waits last detects the deadlock
		if err := readCount.QueryRow(t.Context(),
			"SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted)").Scan(&waits); err != nil {
			t.Fatal(err)
		}
		return waits
	}, func(waits bool) bool { return waits })
	_, _ = one.Exec(t.Context(), lockSecond) // fails because of the deadlock
	_ = one.Close(t.Context())               // the session reports its counters when it ends
}
