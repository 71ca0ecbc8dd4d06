package checks

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func findFinding(findings []ops.Finding, topic ops.Topic) ops.Finding {
	for _, f := range findings {
		if f.Topic == topic {
			return f
		}
	}
	return ops.Finding{}
}

func TestReplicationIsOKWithoutReplicas(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		v := newTestReader(t, postgres.Database{URL: ops.Secret(pgtest.CreateShop(t, c))}).Replication(t.Context(), "orders")
		for _, f := range ReplicationFindings(v) {
			if f.Severity != ops.OK {
				t.Errorf("finding = %+v, want OK", f)
			}
		}
		if v.Unarchived.Fault != nil || v.Replication.Value.Receiver != nil || v.Archiver.Value.On {
			t.Errorf("report = %+v, want no fault, receiver or archiver", v)
		}
	})
}

// A slot without a reader keeps WAL, until its limit is reached and the reader can no longer continue.
func TestInactiveSlotWarnsAndLostSlotIsCritical(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersionOnOwnServer(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		ask := func() postgres.ReplicationReport { return r.Replication(t.Context(), "orders") }
		conn := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, conn, "CHECKPOINT", "SELECT pg_create_physical_replication_slot('old_warehouse', true)")
		v := ask()
		if f := findFinding(ReplicationFindings(v), SlotsTopic); f.Severity != ops.OK {
			t.Errorf("finding = %+v, want OK for a small slot", f)
		}

		pgtest.ExecSQL(t, conn, "CREATE TABLE written AS SELECT generate_series(1, 100) AS n")
		v = ask()
		if f := findFinding(ReplicationFindings(v), SlotsTopic); f.Severity != ops.Warning ||
			!strings.Contains(f.Summary, "slot old_warehouse is inactive and keeps") {
			t.Errorf("finding = %+v, want a warning about the inactive slot", f)
		}
		if s := v.Replication.Value.Slots[0]; DropSlotSQL(s) != "SELECT pg_drop_replication_slot('old_warehouse');" || s.RemainingWAL != nil || c.Binaries.Major >= 17 && s.InactiveFor == 0 {
			t.Errorf("slot = %+v, want its DROP statement, no WAL limit, and from 17 on an inactive time", s)
		}
		pgtest.ExecSQL(t, conn, "ALTER SYSTEM SET max_slot_wal_keep_size = '1MB'", "SELECT pg_reload_conf()")
		v = pgtest.PollUntil(t, ask, func(v postgres.ReplicationReport) bool {
			pgtest.ExecSQL(t, conn, "CREATE TABLE IF NOT EXISTS noise (n int)", "INSERT INTO noise VALUES (1)",
				"SELECT pg_switch_wal()", "CHECKPOINT")
			return v.Replication.Value.Slots[0].WALStatus == "lost"
		})
		if f := findFinding(ReplicationFindings(v), SlotsTopic); f.Severity != ops.Critical || v.Replication.Value.MaxSlotWAL != 1<<20 {
			t.Errorf("got %+v, %+v, want critical with a limit of 1 MB", f, v.Replication)
		}
	})
}

// PostgreSQL waits for as many synchronous replicas as its setting demands. /db status and the alarms count all of them.
func TestMissingSynchronousReplicasAreCritical(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url, _ := pgtest.StartPrimaryAndReplica(t, c)
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		conn, client := clustertest.Connect(t, url), clustertest.Connect(t, url)
		hangs := func() (hangs bool) {
			if err := conn.QueryRow(t.Context(), "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep')").Scan(&hangs); err != nil {
				t.Fatal(err)
			}
			return hangs
		}
		for _, test := range []struct {
			names   string
			missing int
		}{{"gone", 1}, {"*", 0}, {"FIRST 2 (*)", 1}, {"gone, walreceiver", 0}, {"2(walreceiver, gone)", 1}, {"ANY 1 (gone, walreceiver)", 0}, {"any 3 (walreceiver, gone, away)", 2}} {
			pgtest.ExecSQL(t, conn, "ALTER SYSTEM SET synchronous_standby_names = '"+test.names+"'", "SELECT pg_reload_conf()")
			s := waitForStatus(t, r, func(s postgres.Status) bool {
				return s.Replication.Value.MissingSyncReplicas == test.missing && len(s.Replication.Value.Replicas) == 1
			})
			v := pgtest.PollUntil(t, func() postgres.ReplicationReport { return r.Replication(t.Context(), "orders") },
				func(v postgres.ReplicationReport) bool {
					return v.Replication.Value.MissingSyncReplicas == test.missing
				})
			for _, f := range []ops.Finding{findFinding(StatusFindings(s, s.Thresholds), ReplicationTopic), findFinding(ReplicationFindings(v), ReplicasTopic)} {
				if strings.HasPrefix(f.Summary, "every commit waits for") != (test.missing > 0) || (f.Severity == ops.Critical) != (test.missing > 0) {
					t.Errorf("%s: finding = %+v, want critical only if replicas are missing (%d)",
						test.names, f, test.missing)
				}
			}
		}
		pgtest.ExecInBackground(t, client, "INSERT INTO orders VALUES (-1)")
		pgtest.PollUntil(t, hangs, func(hangs bool) bool { return hangs })
		pgtest.ExecSQL(t, conn, "ALTER SYSTEM SET synchronous_standby_names = ''", "SELECT pg_reload_conf()")
		pgtest.PollUntil(t, hangs, func(hangs bool) bool { return !hangs })
		waitForStatus(t, r, func(s postgres.Status) bool { return s.Replication.Value.MissingSyncReplicas == 0 })
	})
}

func TestDisabledOrBrokenSubscriptionsAreReported(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersionOnOwnServer(t, func(t *testing.T, c *privateserver.Cluster) {
		from, to := pgtest.CreateShop(t, c), pgtest.CreateShop(t, c)
		r := newTestReader(t, postgres.Database{URL: ops.Secret(to)})
		ask := func() postgres.ReplicationReport { return r.Replication(t.Context(), "orders") }
		const slot = "orders"
		clustertest.Exec(t, from, "CREATE PUBLICATION everything FOR TABLE orders", "SELECT pg_create_logical_replication_slot('"+slot+"', 'pgoutput')")
		clustertest.Exec(t, to, "TRUNCATE orders", fmt.Sprintf("CREATE SUBSCRIPTION mirror CONNECTION '%s' PUBLICATION everything WITH (create_slot = false, slot_name = '%s')", from, slot))
		t.Cleanup(func() {
			pgtest.ExecInNewSession(to, "ALTER SUBSCRIPTION mirror DISABLE", "ALTER SUBSCRIPTION mirror SET (slot_name = NONE)",
				"DROP SUBSCRIPTION mirror")
		})
		v := pgtest.PollUntil(t, ask, func(v postgres.ReplicationReport) bool {
			all := v.Subscriptions.Value
			return len(all) == 1 && all[0].Running && all[0].UncopiedTables == 0 && all[0].SinceLastMessage > 0
		})
		if f := findFinding(ReplicationFindings(v), SubscriptionsTopic); f.Severity != ops.OK {
			t.Errorf("running subscription: finding = %+v, want OK", f)
		}
		clustertest.Exec(t, to, "ALTER SUBSCRIPTION mirror DISABLE")
		if f := findFinding(ReplicationFindings(ask()), SubscriptionsTopic); f.Severity != ops.Warning ||
			f.Fix.Verbatim() != `ALTER SUBSCRIPTION "mirror" ENABLE;` {
			t.Errorf("disabled subscription: finding = %+v, want a warning with ENABLE", f)
		}
		pgtest.PollUntil(t, ask, func(v postgres.ReplicationReport) bool { return !v.Subscriptions.Value[0].Running })
		clustertest.Exec(t, from, "SELECT pg_terminate_backend(active_pid, 10000) FROM pg_replication_slots WHERE slot_name = '"+slot+"' AND active_pid IS NOT NULL", "SELECT pg_drop_replication_slot('"+slot+"')")
		clustertest.Exec(t, to, "ALTER SUBSCRIPTION mirror ENABLE")
		pgtest.PollUntil(t, ask, func(v postgres.ReplicationReport) bool {
			return findFinding(ReplicationFindings(v), SubscriptionsTopic).Severity == ops.Critical
		})
	})
}

func TestArchivingIsCriticalUntilCommandWorks(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, map[string]string{"archive_mode": "on"})
	url := c.URL("postgres")
	r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
	readFinding := func() ops.Finding {
		return findFinding(ReplicationFindings(r.Replication(t.Context(), "orders")), ArchivingTopic)
	}
	clustertest.Exec(t, url, "CREATE TABLE parcels (id int)", "SELECT pg_switch_wal()")
	if f := readFinding(); f.Severity != ops.Critical ||
		f.Summary != "archiving is on, but has no destination, and 16 MB of WAL wait on this disk" {
		t.Errorf("finding = %+v, want critical for a missing destination", f)
	}
	clustertest.Exec(t, url, "ALTER SYSTEM SET archive_command = 'false'", "SELECT pg_reload_conf()")
	pgtest.PollUntil(t, readFinding, func(f ops.Finding) bool {
		return f.Summary == "no WAL has ever reached the archive, and 16 MB of WAL wait on this disk"
	})
	clustertest.Exec(t, url, "ALTER SYSTEM SET archive_command = 'true'", "SELECT pg_reload_conf()", "INSERT INTO parcels VALUES (1)", "SELECT pg_switch_wal()")
	pgtest.PollUntil(t, readFinding, func(f ops.Finding) bool { return f.Severity == ops.OK })
}

func TestInactiveSlotIsAWarningIfItMissesWritesOrIsLargeOrOld(t *testing.T) {
	for name, test := range map[string]struct {
		slot postgres.Slot
		want ops.Severity
	}{
		"no writes since":      {postgres.Slot{KeptWAL: 372 << 10, InactiveFor: 36 * seconds}, ops.OK},
		"a checkpoint since":   {postgres.Slot{KeptWAL: 90 << 20, UnreadWAL: 232, InactiveFor: hours}, ops.OK},
		"a failing subscriber": {postgres.Slot{UnreadWAL: 8 << 10, InactiveFor: seconds}, ops.Warning},
		"before PostgreSQL 17": {postgres.Slot{KeptWAL: 372 << 10, UnreadWAL: 2 << 10}, ops.Warning},
		"forgotten":            {postgres.Slot{KeptWAL: 372 << 10, InactiveFor: 30 * hours}, ops.Warning},
		"large":                {postgres.Slot{KeptWAL: 300 << 20, InactiveFor: minutes}, ops.Warning},
		"near its limit":       {postgres.Slot{KeptWAL: 90 << 20, RemainingWAL: new(ops.Bytes(1 << 20))}, ops.Warning},
		"a replica restarts":   {postgres.Slot{Kind: "physical", InactiveFor: minutes}, ops.OK},
		"a replica is gone":    {postgres.Slot{Kind: "physical", InactiveFor: hours}, ops.Warning},
		"a replica is behind":  {postgres.Slot{Kind: "physical", KeptWAL: 1 << 20, UnreadWAL: 1 << 20}, ops.Warning},
	} {
		test.slot.WALStatus = "reserved"
		f := ops.Finding{Severity: ops.OK}
		judgeSlot(&f, test.slot, postgres.DefaultThresholds())

		if f.Severity != test.want {
			t.Errorf("%s: finding = %+v, want %s", name, f, test.want)
		}
	}
}
