package checks

import (
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// minimalThresholds returns thresholds at which everything that lasts for a moment is a finding.
func minimalThresholds() postgres.Thresholds {
	t := postgres.DefaultThresholds()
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

func findSession(s postgres.SessionSummary, conn *pgx.Conn) postgres.BusySession {
	i := slices.IndexFunc(s.Longest, func(b postgres.BusySession) bool { return b.PID == pgtest.BackendPID(conn) })
	if i < 0 {
		return postgres.BusySession{}
	}
	return s.Longest[i]
}

func TestActivityListsBusyWaitingAndIdleSessions(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url), Thresholds: minimalThresholds()})
		ask := func() postgres.ActivityReport { return r.Activity(t.Context(), "orders") }
		a := ask()
		if a.Down != nil || a.Sessions.Fault != nil || a.Progress.Fault != nil || a.Sessions.Value.BusyCount != 0 || len(a.Progress.Value) != 0 {
			t.Fatalf("activity of an idle database = %+v, want no faults, busy sessions or progress", a)
		}
		for topic, severity := range severitiesByTopic(ActivityFindings(a)) {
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
		a = pgtest.PollUntil(t, ask, func(a postgres.ActivityReport) bool {
			return a.Locks.Value.WaitingSessions == 1 && findSession(a.Sessions.Value, ddl).WaitEventType == "Lock"
		})
		all := a.Sessions.Value
		if all.BusyCount != 3 || len(all.Longest) != 3 || all.CountByState["idle in transaction"] != 1 ||
			findSession(all, idle).PID != 0 {
			t.Errorf("sessions = %+v, want 3 busy ones, 1 of them idle in transaction", all)
		}
		if s := findSession(all, idleInTx); s.State != "idle in transaction" ||
			s.Query != "UPDATE orders SET note = ? WHERE id = ?" || s.BusyFor() <= 0 || !s.IsClient() ||
			s.SessionStart == nil || s.TransactionStart == nil {
			t.Errorf("session = %+v, want idle in transaction, with its times and its UPDATE without values", s)
		}
		if s := findSession(all, ddl); s.Application != "deploy" || s.WaitEvent != "relation" {
			t.Errorf("waiting session = %+v, want deploy, waiting for a relation", s)
		}
		if s := findSession(all, keeper); !s.HoldsAdvisoryLock || s.State != "idle" {
			t.Errorf("session = %+v, want idle with an advisory lock", s)
		}
		if got := severitiesByTopic(ActivityFindings(a)); got[BlockedTopic.Title] != ops.Warning ||
			got[IdleInTransactionTopic.Title] != ops.Critical || got[LongestRunningTopic.Title] != ops.Warning {
			t.Errorf("severities = %v, want blocked and longest warning, idle in transaction critical", got)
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
		a := newTestReader(t, postgres.Database{URL: ops.Secret(plain)}).Activity(t.Context(), "orders")
		if a.Sessions.Value.Hidden == 0 || a.Sessions.Value.BusyCount != 0 ||
			severitiesByTopic(ActivityFindings(a))[LongestRunningTopic.Title] != ops.Unknown ||
			a.GrantMonitorSQL() != `GRANT pg_monitor TO "onlooker";` {
			t.Errorf("activity without pg_monitor = %+v, want hidden sessions and the GRANT", a)
		}
		pgtest.ExecSQL(t, clustertest.Connect(t, url), "GRANT pg_monitor TO onlooker")
		a = newTestReader(t, postgres.Database{URL: ops.Secret(plain)}).Activity(t.Context(), "orders")
		if a.Sessions.Fault != nil || a.Progress.Fault != nil || a.Sessions.Value.Hidden != 0 || a.Sessions.Value.BusyCount != 1 {
			t.Errorf("activity with pg_monitor = %+v, want 1 busy session and none hidden", a)
		}
	})
}
