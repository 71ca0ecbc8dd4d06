package postgres_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// These tests of package checks need the reader's memory or its queries, which export_test.go provides.

func findFinding(findings []ops.Finding, topic ops.Topic) ops.Finding {
	finding, _ := ops.Find(findings, func(f ops.Finding) bool { return f.Topic == topic })
	return finding
}

// Counters lead to a finding only if their recent values are too high.
func TestStatusWarnsAboutRecentRiseInStatisticsCounters(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.Start(t, nil).URL("postgres")
	limits := postgres.DefaultThresholds()
	limits.TempBytesWarning, limits.CacheHitsWarning, limits.RollbacksWarning = 1<<20, 99, 10
	r := postgres.NewTestReader(t, postgres.Database{URL: ops.Secret(url), Thresholds: limits})
	clustertest.Exec(t, url, "CREATE TABLE parcels AS SELECT n, repeat('x', 1000) AS note FROM generate_series(1, 30000) n")
	postgres.ReadStatus(t, r)
	for _, fault := range []struct {
		topic    ops.Topic
		wantText string
		make     func()
	}{
		{checks.ThroughputTopic, "% of the transactions are rolled back", func() { pgtest.ExecInNewSession(url, "DO $$ BEGIN FOR n IN 1..2000 LOOP ROLLBACK; END LOOP; END $$") }},
		{checks.CacheTopic, "cache hit ratio is only ", func() { pgtest.ExecInNewSession(url, slices.Repeat([]string{"SELECT count(*) FROM parcels"}, 4)...) }},
		{checks.CheckpointsTopic, "% of the checkpoints came early", func() {
			// the WAL requests a checkpoint after each segment, and the command waits until that is done
			pgtest.ExecInNewSession(url, "ALTER SYSTEM SET max_wal_size = '32MB'", "SELECT pg_reload_conf()")
			pgtest.ExecInNewSession(url,
				slices.Repeat([]string{"SELECT pg_logical_emit_message(false, 'filler', repeat('x', 1 << 20)) FROM generate_series(1, 17)", "CHECKPOINT"}, 12)...)
		}},
		{checks.DeadlocksAndTempFilesTopic, " went to temporary files", func() {
			pgtest.ExecInNewSession(url, "SET work_mem = '64kB'",
				"SELECT count(*) FROM (SELECT n FROM generate_series(1, 1000000) n ORDER BY n DESC) backwards")
		}},
	} {
		readFinding := func() ops.Finding { // as if the last read had been an hour ago
			postgres.AgeCounters(r, time.Hour)
			return findFinding(checks.StatusFindings(postgres.ReadStatus(t, r), limits), fault.topic)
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
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := postgres.NewTestReader(t, postgres.Database{URL: ops.Secret(url)})
	before := postgres.ReadStatus(t, r).Counters.Value.CounterValues

	for i, want := range []ops.Severity{ops.OK, ops.OK, ops.Warning} {
		causeDeadlock(t, url, 2*i)
		s := postgres.WaitForStatus(t, r, func(s postgres.Status) bool { return s.Counters.Value.Deadlocks > int64(i) })
		recent := postgres.SubtractCounters(s.Counters.Value.CounterValues, before)
		s.Counters.Value.Recent, s.Counters.Value.RecentPeriod = &recent, ops.Duration(time.Minute)

		if f := findFinding(checks.StatusFindings(s, s.Thresholds), checks.DeadlocksAndTempFilesTopic); f.Severity != want {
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

// Each minute has a number of transactions and a share of rollbacks. want has an X for each warning.
func TestOnlyLastingRollbacksFarAboveTheUsualShareAreAWarning(t *testing.T) {
	for name, tt := range map[string]struct {
		transactions int64
		percents     []int64
		want         string
	}{
		"sign-ups fail":                {1000, []int64{1, 1, 66, 66, 66, 66, 66, 1}, "...XXXX."},
		"failures pause and return":    {1000, []int64{0, 66, 66, 66, 0, 66, 66}, "..XX..X"},
		"a single burst":               {1000, []int64{0, 0, 90, 0, 0}, "....."},
		"every read ends in ROLLBACK":  {1000, []int64{70, 80, 95, 90, 70}, "....."},
		"a high usual share rises":     {1000, []int64{30, 30, 90, 90}, "...X"},
		"a small share multiplies":     {1000, []int64{0, 0, 8, 8, 8}, "...XX"},
		"few transactions must add up": {50, []int64{0, 0, 0, 60, 60, 60}, ".....X"},
		"the usual share is not known": {10, []int64{0, 100, 100, 100}, "...."},
	} {
		fillChanges := postgres.NewStatusHistory()
		var total postgres.CounterValues
		var got strings.Builder
		for minute, percent := range tt.percents {
			total.Rollbacks += tt.transactions * percent / 100
			total.Commits += tt.transactions * (100 - percent) / 100
			var status postgres.Status
			status.Counters.Value.CounterValues = total
			fillChanges(&status, time.Unix(int64(60*minute), 0))

			f := findFinding(checks.StatusFindings(status, postgres.DefaultThresholds()), checks.ThroughputTopic)
			got.WriteString(map[bool]string{true: "X", false: "."}[f.Severity == ops.Warning && !f.StopsCustomers])
		}
		if got.String() != tt.want {
			t.Errorf("%s: checks = %s, want %s", name, &got, tt.want)
		}
	}
}

// A topic whose section could not be read is never OK.
func TestUnreadStatusSectionsHaveUnknownSeverity(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, fault := postgres.Status{}, &ops.Error{Message: "not permitted"}
		topics := map[string][]string{
			"server": {checks.ServerTopic.Title, checks.RoleTopic.Title}, "connections": {checks.ConnectionsTopic.Title}, "activity": {checks.LongestRunningTopic.Title, checks.IdleInTransactionTopic.Title},
			"locks": {checks.BlockedTopic.Title, checks.LocksTopic.Title}, "replication": {checks.ReplicationTopic.Title}, "freeze": {checks.WraparoundTopic.Title}, "size": {checks.SizeTopic.Title},
			"counters": {checks.ThroughputTopic.Title, checks.CacheTopic.Title, checks.DeadlocksAndTempFilesTopic.Title}, "checkpoints": {checks.CheckpointsTopic.Title}, "statements": {checks.StatementsTopic.Title},
		}
		unread := map[string]bool{}
		for _, section := range postgres.StatusSections() {
			if rapid.Bool().Draw(t, section) {
				postgres.StoreFault(&s, section, fault)
				for _, topic := range topics[section] {
					unread[topic] = true
				}
			}
		}
		for _, f := range checks.StatusFindings(s, postgres.DefaultThresholds()) {
			if unread[f.Title] != (f.Severity == ops.Unknown) {
				t.Fatalf("finding = %+v, want unknown only if its section is unread (was read: %v)", f, !unread[f.Title])
			}
		}
	})
}
