package databases_test

import (
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func replicationTools(t *testing.T) Tools {
	trouble := postgres.ReplicationReport{ReportHeader: HealthyStatus(Orders).ReportHeader}
	safe := ops.Bytes(3 << 30)
	trouble.Replication.Value = postgres.Replication{ReplicaCount: 2, SlotCount: 2, MaxSlotWAL: 50 << 30, Replicas: []postgres.Replica{
		{Name: "replica_b", State: "streaming", Sync: "async", UnreplayedBytes: 70 << 20, ReplayLag: 9 * Seconds, ClientAddress: "10.0.0.8", WriteLag: 1 * Seconds, FlushLag: 2 * Seconds},
		{Name: "replica_a", State: "streaming", Sync: "sync", ClientAddress: "10.0.0.7"},
	}, Slots: []postgres.Slot{
		{Name: "old_warehouse", Kind: "logical", WALStatus: "extended", KeptWAL: 40 << 30, InactiveFor: 3 * Days, Database: "orders", RemainingWAL: &safe},
		{Name: "replica_a", Kind: "physical", WALStatus: "reserved", Active: true},
	}}
	trouble.Subscriptions.Value = []postgres.Subscription{{Name: "prices", Enabled: true, UncopiedTables: 1, ErrorCount: 12, SinceLastMessage: 20 * Minutes}}
	trouble.Archiver.Value = postgres.Archiver{On: true, Failing: true, Archived: 900, Failed: 44, SinceLastSuccess: 50 * Minutes}
	trouble.Unarchived.Value = postgres.UnarchivedWAL{Files: 60, Bytes: 960 << 20}
	copied := postgres.ReplicationReport{ReportHeader: HealthyStatus(Reporting).ReportHeader}
	copied.Server.Value.Replica = true
	copied.Replication.Value = postgres.Replication{
		SlotCount: 1, Slots: []postgres.Slot{{Name: "warehouse", Kind: "logical", WALStatus: "reserved", KeptWAL: 16 << 20}},
		Receiver: &postgres.WALReceiver{Streaming: true, Sender: "10.0.0.6", Conflicts: map[string]int{"snapshot": 4, "buffer_pin": 1, "lock": 0}},
	}
	tools := Tools{Targets: ThreeTargets}
	tools.ReadReplication = fakeReports{replication: map[string]postgres.ReplicationReport{
		"orders": trouble, "reporting": copied, "archive": {ReportHeader: DownStatus(Archive).ReportHeader},
	}}.Replication
	return tools
}

func TestReplicationAnswersMatchGoldenFiles(t *testing.T) {
	tools := replicationTools(t)
	ExpectGolden(t, "replication.golden", Ask(t, tools, Lee, "replication").FormatShortAndDetails()+"\n")
	ExpectGolden(t, "replication_orders.golden", Ask(t, tools, Lee, "replication orders").FormatShortAndDetails()+"\n")
	ExpectGolden(t, "replication_replica.golden", Ask(t, tools, Lee, "replication reporting").FormatShortAndDetails()+"\n")
}

// Many replicas are listed in a table. A message truncates the table; a file has all of it.
func TestManyReplicasAndSlotsAreExportedAsFiles(t *testing.T) {
	r := postgres.ReplicationReport{ReportHeader: HealthyStatus(Orders).ReportHeader}
	copies := &r.Replication.Value
	for range 30 {
		copies.Slots = append(copies.Slots, postgres.Slot{Name: "connector", Kind: "logical", Active: true, WALStatus: "reserved"})
		copies.Replicas = append(copies.Replicas, postgres.Replica{Name: "replica"})
	}
	view := command.ReportQuestion{}.ViewOfOne("Replication", databases.ReportReplication(Lee, r))
	if got := answer.LongTableFiles(view); len(got) != 2 || len(view.Parts[1].Section.Lines) != databases.MaxDescribedItems {
		t.Errorf("got %d files, want 2 and a shortened list in %s", len(got), view.FormatText())
	}
}
