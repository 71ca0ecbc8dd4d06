package checks

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestPrimaryAndReplicaReportStreamingAndLag(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		// A replica refuses settings that many databases have as their default.
		primaryURL, replicaURL := pgtest.StartPrimaryAndReplica(t, c,
			"ALTER DATABASE postgres SET default_transaction_isolation = serializable")
		strict := postgres.DefaultThresholds()
		strict.LagBytesWarning, strict.LagBytesCritical = 1<<20, 1<<20
		primary := newTestReader(t, postgres.Database{URL: ops.Secret(primaryURL), Thresholds: strict})
		s := waitForStatus(t, primary, func(s postgres.Status) bool { // the replica takes its slot a moment after it has connected
			v := s.Replication.Value
			return len(v.Replicas) == 1 && len(v.Slots) == 1 && v.Slots[0].Active
		})
		if v := s.Replication.Value; v.Replicas[0].Name != "walreceiver" || len(v.Slots) != 1 || !v.Slots[0].Active || v.Slots[0].Name != "for_the_replica" || v.Receiver != nil {
			t.Errorf("primary's replication = %+v, want one replica with an active slot", v)
		}
		replica := newTestReader(t, withHistory(planner.GolangMigrate, postgres.Database{URL: ops.Secret(replicaURL)}))
		s = waitForStatus(t, replica, func(s postgres.Status) bool {
			return s.Replication.Value.Receiver.Streaming && s.Replication.Value.Receiver.Lag() == 0
		})
		if v := s.Replication.Value.Receiver; !s.Server.Value.Replica || v.Paused {
			t.Errorf("replica's replication = %+v, want a replica that is not paused", s.Replication.Value)
		}
		if v := replica.Replication(t.Context(), "orders"); v.Replication.Value.Receiver == nil ||
			v.Replication.Value.Receiver.Sender == "" || findFinding(ReplicationFindings(v), ThisReplicaTopic).Severity != ops.OK {
			t.Errorf("replica's report = %+v, want OK with a sender", v.Replication)
		}
		v := primary.Replication(t.Context(), "orders")
		if v.Replication.Value.ReplicaCount != 1 || v.Replication.Value.SlotCount != 1 ||
			findFinding(ReplicationFindings(v), SlotsTopic).Severity != ops.OK ||
			findFinding(ReplicationFindings(v), ReplicasTopic).Severity != ops.OK {
			t.Errorf("primary's report = %+v, want OK with 1 replica and 1 slot", v.Replication)
		}
		pgtest.ExecInNewSession(replicaURL+"&default_transaction_isolation=read%20committed",
			"SELECT pg_create_physical_replication_slot('for_a_failover', true)")
		v = replica.Replication(t.Context(), "orders")
		if s := v.Replication.Value.Slots; len(s) != 1 || s[0].Active || s[0].IsUnused() ||
			findFinding(ReplicationFindings(v), SlotsTopic).Severity != ops.OK {
			t.Errorf("failover slot = %+v, %+v, want inactive but OK",
				v.Replication, findFinding(ReplicationFindings(v), SlotsTopic))
		}
		s = readStatus(t, replica)
		if f := findFinding(StatusFindings(s, s.Thresholds), ReplicationTopic); len(s.Replication.Value.Slots) != 1 ||
			strings.Contains(f.Summary, "slot") {
			t.Errorf("status finding = %+v, want the failover slot not mentioned", f)
		}
		checkLaggingReplica(t, primaryURL, replicaURL, primary, replica)
	})
}

// checkLaggingReplica makes a replica fall behind, which both servers report.
func checkLaggingReplica(t *testing.T, primaryURL, replicaURL string, primary, replica *postgres.Reader) {
	t.Helper()
	pgtest.ExecInNewSession(primaryURL, "INSERT INTO orders VALUES (-1)")
	waitForStatus(t, replica, func(s postgres.Status) bool { return s.Replication.Value.Receiver.SinceLastReplay > 0 })
	pgtest.ExecInNewSession(replicaURL+"&default_transaction_isolation=read%20committed", "SELECT pg_wal_replay_pause()")
	pgtest.ExecInNewSession(primaryURL, "INSERT INTO orders SELECT n, repeat('x', 500) FROM generate_series(20000, 30000) n")
	s := waitForStatus(t, replica, func(s postgres.Status) bool {
		return s.Replication.Value.Receiver.Paused && s.Replication.Value.Receiver.UnreplayedBytes > 0
	})
	if v := s.Replication.Value.Receiver; v.Lag() <= 0 || v.String() != v.Lag().String()+" behind its primary" {
		t.Errorf("receiver = %+v, want a lag", v)
	}
	if f := findFinding(ReplicationFindings(replica.Replication(t.Context(), "orders")), ThisReplicaTopic); f.Severity == ops.OK {
		t.Errorf("finding while replay is paused = %+v, want a problem", f)
	}
	waitForStatus(t, primary, func(s postgres.Status) bool {
		f := findFinding(StatusFindings(s, s.Thresholds), ReplicationTopic)
		return f.Severity == ops.Critical && strings.HasPrefix(f.Summary, "replica walreceiver is ")
	})
	if f := findFinding(ReplicationFindings(primary.Replication(t.Context(), "orders")), ReplicasTopic); f.Severity != ops.Critical {
		t.Errorf("primary's finding = %+v, want critical", f)
	}
}

// With hot_standby_feedback, the queries of a replica keep dead rows on the primary: while the replica is connected, after it
// has gone and left its slot, and without a slot. Each blocker is named, and ends as the hint says.
func TestVacuumReportNamesReplicaThatKeepsDeadRows(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		primaryURL, replicaURL := pgtest.StartPrimaryAndReplica(t, c,
			"INSERT INTO orders SELECT n, 'x' FROM generate_series(10001, 50000) n", "ANALYZE orders")
		primary := newTestReader(t, postgres.Database{URL: ops.Secret(primaryURL)})
		dead := func() ops.Finding {
			return findFinding(VacuumFindings(primary.VacuumState(t.Context(), "orders")), DeadRowsTopic)
		}
		seen := func(why string) ops.Finding {
			t.Helper()
			return pgtest.PollUntil(t, dead, func(f ops.Finding) bool {
				return f.Severity == ops.Warning && strings.HasPrefix(f.Summary, why+" prevents the removal of dead rows")
			})
		}
		query := clustertest.Connect(t, replicaURL)
		pgtest.ExecSQL(t, query, "BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT count(*) FROM orders")
		pgtest.ExecInNewSession(replicaURL, "ALTER SYSTEM SET wal_receiver_status_interval = '1s'",
			"ALTER SYSTEM SET hot_standby_feedback = on", "SELECT pg_reload_conf()")
		pgtest.PollUntil(t, func() *postgres.VacuumBlocker {
			return primary.VacuumState(t.Context(), "orders").Wraparound.Value.VacuumBlocker
		}, func(h *postgres.VacuumBlocker) bool { return h != nil && h.Kind == postgres.VacuumBlockerSlot })
		pgtest.ExecInNewSession(primaryURL, "DELETE FROM orders WHERE id > 10000", "VACUUM orders",
			"DO $$ BEGIN FOR n IN 1..100000 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$")
		seen("a query on the replica of the slot for_the_replica")

		pgtest.ExecInNewSession(replicaURL, "ALTER SYSTEM SET primary_slot_name = ''", "SELECT pg_reload_conf()")
		f := seen("the slot for_the_replica, which is inactive,")
		pgtest.ExecInNewSession(primaryURL, f.Fix.Statements()[0])
		seen("a query on the replica walreceiver")

		pgtest.ExecSQL(t, query, "ROLLBACK")
		pgtest.PollUntil(t, func() ops.Finding { pgtest.ExecInNewSession(primaryURL, "VACUUM orders"); return dead() },
			func(f ops.Finding) bool {
				return f.Severity == ops.OK
			})
	})
}
