package outages

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// incidentTools have no policy, so they offer no statement.
var incidentTools = incidents.Tools{StatementButtons: rows.Tools{}}

// Each alarm rule finds its problem on a real server, and finds nothing before.
func TestEachAlarmConditionIsDetectedOnRealServer(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := clustertest.Start(t, map[string]string{"max_connections": "16", "wal_level": "logical", "autovacuum": "off"})
	url := server.URL("postgres")
	clustertest.Exec(t, url, "CREATE TABLE schema_migrations (version bigint, dirty boolean)", "INSERT INTO schema_migrations VALUES (7, false)", "CREATE TABLE goods (id int)")
	limits := postgres.DefaultThresholds()
	limits.BlockedWarning, limits.BlockedCritical, limits.IdleWarning, limits.IdleCritical = time.Millisecond, time.Millisecond, time.Millisecond, time.Millisecond
	limits.SlotCritical, limits.SizeCritical = 1<<20, 64<<20
	reader, err := postgres.NewReader([]postgres.Database{{
		Target: ops.Target{Database: "orders"}, URL: ops.Secret(url), Thresholds: limits,
		History: history.Source{Tool: planner.GolangMigrate, Alias: "orders", IsBrief: true},
	}}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(reader.Close)
	findProblems := func() map[problem.Kind]string {
		found := map[problem.Kind]string{}
		status := reader.Status(t.Context(), "orders")
		observations := incidentTools.ObserveStatus(status)
		ofOwnRules := ops.Filter(observations, func(p problem.Problem) bool { return !p.Kind.Definition().IsPerTopic })
		if len(ofOwnRules) != 11 {
			t.Fatalf("got %d observations, want 11: %+v; %v", len(ofOwnRules), ofOwnRules, status.Down)
		}
		for _, s := range observations {
			if s.Summary != "" {
				found[s.Kind] = s.Summary
			}
		}
		return found
	}
	if found := findProblems(); len(found) > 0 {
		t.Fatalf("problems of a new server = %v, want none", found)
	}
	for _, fault := range []struct {
		what     problem.Kind
		wantText string
		make     func() (undo func())
	}{
		{problem.IdleInTransaction, "a session has been idle in a transaction for", func() func() {
			return openTransaction(t, url, "SELECT 1")
		}},
		{problem.SessionsBlocked, "1 session is blocked", func() func() { return createLockWait(t, url) }},
		{problem.ConnectionsFull, "of 13 usable connections are in use", func() func() {
			return openConnections(t, url, 12)
		}},
		{problem.MigrationUnfinished, "migration 7 is unfinished", func() func() {
			return execWithUndo(t, url, "UPDATE schema_migrations SET dirty = true", "UPDATE schema_migrations SET dirty = false")
		}},
		{problem.ReplicationBehind, "slot forgotten keeps", func() func() {
			clustertest.Exec(t, url, "SELECT pg_create_physical_replication_slot('forgotten', true)")
			return execWithUndo(t, url, "CREATE TABLE much AS SELECT repeat('x', 1000) FROM generate_series(1, 5000)", "SELECT pg_drop_replication_slot('forgotten')")
		}},
		{problem.TransactionIDsLow, "79% of the transaction ids are used", func() func() { // changes only the catalogue
			return execWithUndo(t, url, "UPDATE pg_database SET datfrozenxid = (txid_current() + 2594967296)::text::xid WHERE datname = current_database()", "VACUUM (FREEZE)")
		}},
		{problem.DatabaseTooLarge, "its limit is 64 MB", func() func() {
			return execWithUndo(t, url, "CREATE TABLE more AS SELECT repeat(md5(n::text), 60) FROM generate_series(1, 40000) n", "DROP TABLE more")
		}},
	} {
		undo := fault.make()
		found := findProblems()
		if !strings.Contains(found[fault.what], fault.wantText) {
			t.Errorf("%s: problems = %v, want %q", fault.what, found, fault.wantText)
		}
		undo()
		clustertest.WaitUntil(t, string(fault.what)+" is over", func() bool { return len(findProblems()) == 0 })
	}
}

// A role without the right to see other sessions' queries still sees an alarm begin and end.
func TestAlarmBeginsAndEndsWithoutMonitoringRights(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := clustertest.Start(t, map[string]string{"max_connections": "16"})
	url := server.URL("postgres")
	clustertest.Exec(t, url, "CREATE ROLE plain LOGIN PASSWORD '"+programtest.Password+"'")
	reader, err := postgres.NewReader([]postgres.Database{{
		Target: ops.Target{Database: "orders"}, URL: ops.Secret(server.URLWithLogin("plain", programtest.Password, "postgres")), Thresholds: postgres.DefaultThresholds(),
	}}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(reader.Close)
	clustertest.Connect(t, url) // the role cannot see what this session does
	seen := func(what problem.Kind) (observations []string) {
		for _, s := range incidentTools.ObserveStatus(reader.Status(t.Context(), "orders")) {
			if s.Kind == what {
				observations = append(observations, s.Summary)
			}
		}
		return observations
	}
	for _, what := range []problem.Kind{problem.ConnectionsFull, problem.IdleInTransaction, problem.ReplicationBehind} {
		if got := seen(what); !slices.Equal(got, []string{""}) {
			t.Errorf("%s: problems = %q, want one observation without a problem", what, got)
		}
	}
	release := openConnections(t, url, 11)
	got := seen(problem.ConnectionsFull)
	if len(got) != 1 || !strings.Contains(got[0], "usable connections are in use") {
		t.Errorf("problems = %q, want one about connections", got)
	}
	release()
	clustertest.WaitUntil(t, "the alarm is over", func() bool {
		return slices.Equal(seen(problem.ConnectionsFull), []string{""})
	})
}

func execWithUndo(t *testing.T, url, sql, undo string) func() {
	t.Helper()
	clustertest.Exec(t, url, sql)
	return func() { clustertest.Exec(t, url, undo) }
}

// openTransaction opens a transaction and leaves it open.
func openTransaction(t *testing.T, url, sql string) func() {
	t.Helper()
	conn := clustertest.Connect(t, url)
	if _, err := conn.Exec(t.Context(), "BEGIN; "+sql); err != nil {
		t.Fatal(err)
	}
	return func() { closeConn(t, conn) }
}

func closeConn(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	if err := conn.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

// createLockWait makes one session wait for another.
func createLockWait(t *testing.T, url string) func() {
	t.Helper()
	release := openTransaction(t, url, "LOCK TABLE goods")
	conn, watch := clustertest.Connect(t, url), clustertest.Connect(t, url)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = conn.Exec(context.WithoutCancel(t.Context()), "BEGIN; LOCK TABLE goods")
	}()
	clustertest.WaitUntil(t, "somebody waits", func() bool {
		var waits bool
		return watch.QueryRow(t.Context(), "SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted)").Scan(&waits) == nil && waits
	})
	return func() { release(); <-done; closeConn(t, conn); closeConn(t, watch) }
}

// openConnections opens n connections.
func openConnections(t *testing.T, url string, n int) func() {
	t.Helper()
	var all []*pgx.Conn
	for range n {
		all = append(all, clustertest.Connect(t, url))
	}
	return func() {
		for _, conn := range all {
			closeConn(t, conn)
		}
	}
}
