package postgres

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// minimalThresholds returns thresholds at which everything that lasts for a moment is a finding.
func minimalThresholds() Thresholds {
	t := DefaultThresholds()
	t.IdleWarning, t.IdleCritical, t.TransactionWarning, t.QueryWarning, t.BlockedWarning = 1, 1, 1, 1, 1
	return t
}

// severitiesByTopic returns the severities by topic.
func severitiesByTopic(findings []ops.Finding) map[string]ops.Severity {
	all := map[string]ops.Severity{}
	for _, f := range findings {
		all[f.Title] = f.Severity
	}
	return all
}

func (s SessionSummary) findSession(conn *pgx.Conn) BusySession {
	i := slices.IndexFunc(s.Longest, func(b BusySession) bool { return b.PID == pgtest.BackendPID(conn) })
	if i < 0 {
		return BusySession{}
	}
	return s.Longest[i]
}

func TestActivityListsBusyWaitingAndIdleSessions(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, Database{URL: ops.Secret(url), Thresholds: minimalThresholds()})
		ask := func() ActivityReport { return r.Activity(t.Context(), "orders") }
		a := ask()
		if a.Down != nil || a.Sessions.Fault != nil || a.Progress.Fault != nil || a.Sessions.Value.BusyCount != 0 || len(a.Progress.Value) != 0 {
			t.Fatalf("activity of an idle database = %+v, want no faults, busy sessions or progress", a)
		}
		for topic, severity := range severitiesByTopic(a.Findings()) {
			if severity != ops.OK {
				t.Errorf("idle database: %s = %s, want OK", topic, severity)
			}
		}

		idleInTx, ddl, keeper, idle := clustertest.Connect(t, url), clustertest.Connect(t,
			url+"&application_name=deploy"), clustertest.Connect(t, url), clustertest.Connect(t, url)
		pgtest.ExecSQL(t, idleInTx, "BEGIN", "UPDATE orders SET note = 'the customer''s secret' WHERE id = 1")
		pgtest.ExecSQL(t, keeper, "SELECT pg_advisory_lock(42)")
		pgtest.ExecSQL(t, idle, "SELECT 1")
		pgtest.ExecInBackground(t, ddl, "ALTER TABLE orders ADD COLUMN total int")
		a = pgtest.PollUntil(t, ask, func(a ActivityReport) bool {
			return a.Locks.Value.WaitingSessions == 1 && a.Sessions.Value.findSession(ddl).WaitEventType == "Lock"
		})
		all := a.Sessions.Value
		if all.BusyCount != 3 || len(all.Longest) != 3 || all.CountByState["idle in transaction"] != 1 ||
			all.findSession(idle).PID != 0 {
			t.Errorf("sessions = %+v, want 3 busy ones, 1 of them idle in transaction", all)
		}
		if s := all.findSession(idleInTx); s.State != "idle in transaction" ||
			s.Query != "UPDATE orders SET note = ? WHERE id = ?" || s.BusyFor() <= 0 || !s.IsClient() ||
			s.SessionStart == nil || s.TransactionStart == nil {
			t.Errorf("session = %+v, want idle in transaction, with its times and its UPDATE without values", s)
		}
		if s := all.findSession(ddl); s.Application != "deploy" || s.WaitEvent != "relation" {
			t.Errorf("waiting session = %+v, want deploy, waiting for a relation", s)
		}
		if s := all.findSession(keeper); !s.HoldsAdvisoryLock || s.State != "idle" {
			t.Errorf("session = %+v, want idle with an advisory lock", s)
		}
		if got := severitiesByTopic(a.Findings()); got[BlockedTopic.Title] != ops.Warning ||
			got[IdleInTransactionTopic.Title] != ops.Critical || got[LongestRunningTopic.Title] != ops.Warning {
			t.Errorf("severities = %v, want blocked and longest warning, idle in transaction critical", got)
		}
	})
}

func TestProgressShowsVacuumIndexBuildAndCopy(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, Database{URL: ops.Secret(url)})
		of := func(conn *pgx.Conn, phase string) Progress {
			seen := func(p Progress) bool { // the first reports have no complete row yet
				return p.PID == pgtest.BackendPID(conn) && p.Command != "" && strings.HasPrefix(p.Phase, phase)
			}
			a := pgtest.PollUntil(t, func() ActivityReport { return r.Activity(t.Context(), "orders") },
				func(a ActivityReport) bool {
					return slices.ContainsFunc(a.Progress.Value, seen)
				})
			return a.Progress.Value[slices.IndexFunc(a.Progress.Value, seen)]
		}
		vacuum := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, vacuum, "SET vacuum_cost_delay = 100", "SET vacuum_cost_limit = 1")
		pgtest.ExecInBackground(t, vacuum, "VACUUM orders")
		if p := of(vacuum, "scanning heap"); p.Command != "VACUUM" || p.Relation != "public.orders" || p.Total == 0 || p.Percent() > 100 {
			t.Errorf("progress = %+v, want VACUUM of public.orders with a total", p)
		}

		writer, index := clustertest.Connect(t, url), clustertest.Connect(t, url)
		pgtest.ExecSQL(t, writer, "CREATE TABLE parcels (id int)", "BEGIN", "INSERT INTO parcels VALUES (1)")
		pgtest.ExecInBackground(t, index, "CREATE INDEX CONCURRENTLY ON parcels (id)")
		if p := of(index, "waiting for writers"); p.Command != "CREATE INDEX CONCURRENTLY" || p.Total != 1 || p.Percent() != 0 {
			t.Errorf("progress = %+v, want CREATE INDEX CONCURRENTLY at 0 of 1", p)
		}

		loader := clustertest.Connect(t, url)
		rows, more := io.Pipe()
		done := make(chan struct{})
		go func() {
			defer close(done)
			_, _ = loader.PgConn().CopyFrom(context.Background(), rows, "COPY parcels FROM STDIN") // the test cancels it below
		}()
		t.Cleanup(func() { _ = more.CloseWithError(io.ErrUnexpectedEOF); <-done })
		if _, err := io.WriteString(more, strings.Repeat("7\n", 100_000)); err != nil {
			t.Fatal(err)
		}
		if p := of(loader, ""); p.Command != "COPY FROM" || p.Relation != "public.parcels" || p.Percent() != 0 {
			t.Errorf("progress = %+v, want COPY FROM into public.parcels without a percentage", p)
		}
	})
}

// A role without rights sees how many sessions are hidden, and which GRANT shows them. pg_monitor is enough to see all of
// them.
func TestActivityHidesSessionsWithoutPgMonitor(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		plain := pgtest.CreateRole(t, url, "onlooker")
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "BEGIN", "LOCK TABLE orders IN ACCESS EXCLUSIVE MODE")
		a := newTestReader(t, Database{URL: ops.Secret(plain)}).Activity(t.Context(), "orders")
		if a.Sessions.Value.Hidden == 0 || a.Sessions.Value.BusyCount != 0 ||
			severitiesByTopic(a.Findings())[LongestRunningTopic.Title] != ops.Unknown ||
			a.GrantMonitorSQL() != `GRANT pg_monitor TO "onlooker";` {
			t.Errorf("activity without pg_monitor = %+v, want hidden sessions and the GRANT", a)
		}
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "GRANT pg_monitor TO onlooker")
		a = newTestReader(t, Database{URL: ops.Secret(plain)}).Activity(t.Context(), "orders")
		if a.Sessions.Fault != nil || a.Progress.Fault != nil || a.Sessions.Value.Hidden != 0 || a.Sessions.Value.BusyCount != 1 {
			t.Errorf("activity with pg_monitor = %+v, want 1 busy session and none hidden", a)
		}
	})
}
