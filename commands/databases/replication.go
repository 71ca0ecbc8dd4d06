package databases

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

func ReplicationCommand(read ReadFunc[postgres.ReplicationReport]) command.Command {
	question := command.ReportQuestion{OKTitle: "No replica or slot of {databases} is behind"}
	return newReportCommand("Replication", command.ReplicationInfo, question, read, reportReplication)
}

func reportReplication(_ command.Asker, v postgres.ReplicationReport) command.Report {
	replication := v.Replication.Value
	r := command.Report{ReportHeader: v.ReportHeader}
	r.Tables = []answer.Table{replicaTableIfMany(replication.Replicas), slotTableIfMany(replication.Slots)}
	factsByTopic := map[ops.Topic]command.FindingFacts{
		checks.ReplicasTopic: command.ReadingFacts(v.Replication, replicaFacts),
		checks.SlotsTopic: command.ReadingFacts(v.Replication, func(r postgres.Replication) command.FindingFacts {
			return slotFacts(r, v.Server.Value)
		}),
		checks.ThisReplicaTopic:   command.ReadingFacts(v.Replication, walReceiverFacts),
		checks.SubscriptionsTopic: command.ReadingFacts(v.Subscriptions, subscriptionFacts),
		checks.ArchivingTopic:     command.ReadingFacts(v.Archiver, archiverFacts),
	}

	lines := ops.Map(firstRows(replication.Replicas), summarizeReplica)
	for _, finding := range checks.ReplicationFindings(v) {
		if finding.Topic == checks.ThisReplicaTopic && v.Replication.Fault == nil && replication.Receiver == nil {
			continue // a primary receives nothing
		}

		facts := factsByTopic[finding.Topic]
		problem := r.AddFinding(finding, facts)
		switch {
		case finding.Topic == checks.SlotsTopic && len(facts.ProblemLines) > 0:
			problem.Advice = append(problem.Advice, facts.ProblemLines[0])
		case finding.Topic == checks.ArchivingTopic && finding.Severity <= ops.OK:
			lines = append(lines, answer.Figure(finding.Title, facts.OkSummary))
		}
	}

	if v.Replication.Fault == nil {
		r.Fact = answer.JoinNonEmpty(", ", ServerStatus{Status: postgres.Status{Replication: v.Replication}}.ReplicationFigure(),
			formatCountIfAny(replication.SlotCount, "slot"), formatCountIfAny(len(v.Subscriptions.Value), "subscription"))
		r.Short.AddParagraph(ops.NoSeverity, lines...)
		if note := describePausedSlots(replication, v.Thresholds); note != nil {
			r.Short.AddParagraph(ops.NoSeverity, note)
			r.Lines = []answer.Text{command.Sentence(r.Fact), note}
		}
	}
	return r
}

func summarizeReplica(r postgres.Replica) answer.Text {
	lag := "up to date"
	if r.UnreplayedBytes > 0 || r.ReplayLag > 0 {
		lag = r.UnreplayedBytes.String() + answer.AgeIfKnown(r.ReplayLag, " and ") + " behind"
	}
	return answer.Figure(answer.ShortName(r.Name), answer.Textf("%s, %s", answer.ShortName(r.State), lag))
}

// maxDescribedItems is how many replicas, slots or subscriptions are described in lines. If there are more, a table lists all of
// them.
const maxDescribedItems = 5

func replicaFacts(r postgres.Replication) command.FindingFacts {
	count := "none"
	if r.ReplicaCount > 0 {
		count = ops.FormatCount(r.ReplicaCount, "replica")
	}

	f := command.FindingFacts{OkSummary: answer.PlainText(count)}
	for _, replica := range r.Replicas[:min(len(r.Replicas), maxDescribedItems)] {
		address := ""
		if replica.ClientAddress != "" {
			address = " at " + answer.ShortName(replica.ClientAddress)
		}

		f.AlwaysLines = append(f.AlwaysLines, answer.Textf("%v%s: %s, %s, %s",
			answer.LiteralName(replica.Name), address, answer.ShortName(replica.State), answer.ShortName(replica.Sync), describeReplicaLag(replica)))
	}

	return f
}

// describeReplicaLag shows how far a replica is behind, and the lag of each step. A replica that writes at once and replays late
// is busy. A replica that writes late has a slow network.
func describeReplicaLag(x postgres.Replica) string {
	if x.UnreplayedBytes == 0 && x.ReplayLag == 0 {
		return "up to date"
	}

	lag := x.UnreplayedBytes.String() + " behind"
	if x.UnsentBytes > 0 {
		lag += ", " + x.UnsentBytes.String() + " of it not sent yet"
	}
	if x.ReplayLag > 0 {
		lag += fmt.Sprintf(", written after %s, flushed after %s, replayed after %s",
			x.WriteLag, x.FlushLag, x.ReplayLag)
	}

	return lag
}

func slotFacts(s postgres.Replication, server postgres.Server) command.FindingFacts {
	f := command.FindingFacts{OkSummary: answer.PlainText("none")}
	if s.SlotCount > 0 {
		explanation := ", all active"
		if inactive := ops.Filter(s.Slots, func(slot postgres.Slot) bool { return !slot.Active }); len(inactive) > 0 {
			explanation = fmt.Sprintf(", %d inactive", len(inactive))
		}
		if server.Replica {
			explanation = ". Inactive slots on a replica may be there for a failover"
		}

		f.OkSummary = answer.PlainText(ops.FormatCount(s.SlotCount, "slot") + explanation)
	}
	for _, slot := range s.Slots[:min(len(s.Slots), maxDescribedItems)] {
		line := slotLine(slot)
		if slot.RemainingWAL != nil && slot.WALStatus != "lost" {
			line = answer.Textf("%v, safe for %s more", line, max(*slot.RemainingWAL, 0))
		}
		f.AlwaysLines = append(f.AlwaysLines, line)
		if !slot.Active && !server.Replica {
			f.ProblemLines = append(f.ProblemLines,
				answer.Textf("To drop %s and free its WAL: %v", answer.ShortName(slot.Name), answer.RecommendedStatement(checks.DropSlotSQL(slot))))
		}
	}
	if s.MaxSlotWAL == 0 && len(f.ProblemLines) > 0 {
		fix := checks.AdaptFix(server, checks.AlterSystem("max_slot_wal_keep_size = '50GB'"))
		f.ProblemLines = append(f.ProblemLines, answer.Textf("To limit the WAL that slots keep: %v", fix))
	}
	return f
}

func walReceiverFacts(replication postgres.Replication) command.FindingFacts {
	r := replication.Receiver
	if r == nil {
		return command.FindingFacts{}
	}
	f := command.FindingFacts{OkSummary: answer.PlainText(r.String())}
	if r.Sender != "" {
		f.AlwaysLines = append(f.AlwaysLines, answer.Textf("receives from %v", answer.LiteralName(r.Sender)))
	}
	conflicts := answer.JoinNonEmpty(", ", ops.Map(slices.Sorted(maps.Keys(r.Conflicts)), func(reason string) string {
		return answer.CountIfAny(int(r.Conflicts[reason]), "for a "+strings.ReplaceAll(reason, "_", " "))
	})...)
	if conflicts != "" {
		f.AlwaysLines = append(f.AlwaysLines, answer.Textf("queries cancelled so far because of replay conflicts: %s. "+
			"hot_standby_feedback = on prevents conflicts about snapshots", conflicts))
	}
	return f
}

func subscriptionFacts(subscriptions []postgres.Subscription) command.FindingFacts {
	count := ""
	if len(subscriptions) > 0 {
		count = ops.FormatCount(len(subscriptions), "subscription") + ", all running"
	}

	f := command.FindingFacts{OkSummary: answer.PlainText(cmp.Or(count, "none"))}
	for _, s := range subscriptions[:min(len(subscriptions), maxDescribedItems)] {
		state := "not running"
		if s.Running {
			state = "running"
		}
		if s.UncopiedTables > 0 {
			state += ", " + ops.FormatCount(s.UncopiedTables, "table") + " not completely copied yet"
		}
		if s.ErrorCount > 0 {
			state += ", " + ops.FormatCount(s.ErrorCount, "error") + " so far"
		}

		lastMessage := ops.AgoIfKnown(s.SinceLastMessage, ", last message ")
		f.AlwaysLines = append(f.AlwaysLines, answer.Textf("%v: %s%s", answer.LiteralName(s.Name), state, lastMessage))
	}

	return f
}

func archiverFacts(a postgres.Archiver) command.FindingFacts {
	switch {
	case !a.On:
		return command.FindingFacts{OkSummary: answer.PlainText("off, so you can restore backups, but no moments between them")}
	case a.SinceLastSuccess == 0:
		return command.FindingFacts{OkSummary: answer.PlainText("on, nothing to archive yet")}
	}
	return command.FindingFacts{
		OkSummary:    answer.PlainText("the last WAL was archived " + a.SinceLastSuccess.String() + " ago"),
		ProblemLines: []answer.Text{answer.Textf("%d files archived, %d attempts failed", a.Archived, a.Failed)},
	}
}

// replicaTableIfMany has no rows if replicaFacts already describes all replicas.
func replicaTableIfMany(replicas []postgres.Replica) answer.Table {
	table := answer.Table{ID: "replicas", Title: "Replicas", Columns: []answer.Column{
		{ID: "name", Name: "name"},
		{ID: "source", Name: "from"},
		{ID: "state", Name: "state"},
		{ID: "sync", Name: "sync"},
		{ID: "behind", Name: "behind", AlignRight: true},
		{ID: "written", Name: "written", AlignRight: true},
		{ID: "flushed", Name: "flushed", AlignRight: true},
		{ID: "replayed", Name: "replayed", AlignRight: true},
	}}
	if len(replicas) <= maxDescribedItems {
		return table
	}
	for _, replica := range replicas {
		table.Rows = append(table.Rows, []answer.Text{
			{answer.LiteralName(replica.Name)},
			answer.PlainText(answer.ShortName(replica.ClientAddress)),
			answer.PlainText(answer.ShortName(replica.State)),
			answer.PlainText(answer.ShortName(replica.Sync)),
			answer.SizeText(replica.UnreplayedBytes),
			answer.DurationText(replica.WriteLag),
			answer.DurationText(replica.FlushLag),
			answer.DurationText(replica.ReplayLag),
		})
	}
	return table
}

func slotTableIfMany(slots []postgres.Slot) answer.Table {
	table := answer.Table{ID: "slots", Title: "Slots", Columns: []answer.Column{
		{ID: "name", Name: "name"},
		{ID: "kind", Name: "kind"},
		{ID: "database", Name: "database"},
		{ID: "read", Name: "read"},
		{ID: "wal", Name: "WAL"},
		{ID: "keeps", Name: "keeps", AlignRight: true},
	}}
	if len(slots) <= maxDescribedItems {
		return table
	}

	for _, slot := range slots {
		read := "no"
		if slot.Active {
			read = "yes"
		}

		table.Rows = append(table.Rows, []answer.Text{
			{answer.LiteralName(slot.Name)},
			answer.PlainText(slot.Kind), answer.PlainText(answer.ShortName(slot.Database)),
			answer.PlainText(read), answer.PlainText(slot.WALStatus), answer.SizeText(slot.KeptWAL),
		})
	}

	return table
}
