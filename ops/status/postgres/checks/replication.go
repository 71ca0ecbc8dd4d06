package checks

import (
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// ReplicationFindings judges whether the copies keep up and whether WAL piles up for them, by the same rules as a status.
func ReplicationFindings(r postgres.ReplicationReport) []ops.Finding {
	findings := []ops.Finding{
		judgeReading(ReplicasTopic, r.Replication, func(f *ops.Finding, v postgres.Replication) {
			judgeReplicas(f, v, r.Thresholds, r.GrantMonitorSQL())
		}),
		judgeReading(SlotsTopic, r.Replication, func(f *ops.Finding, v postgres.Replication) { judgeSlots(f, v, r.Thresholds) }),
		judgeReading(ThisReplicaTopic, r.Replication, func(f *ops.Finding, v postgres.Replication) {
			judgeReceiver(f, v.Receiver, r.Thresholds)
		}),
		judgeReading(SubscriptionsTopic, r.Subscriptions, judgeSubscriptions),
		judgeReading(ArchivingTopic, r.Archiver, func(f *ops.Finding, _ postgres.Archiver) {
			judgeArchiving(f, r.Archiving, r.Thresholds)
		}),
	}
	if published := checkPublishedTables(r.Defects); published.Severity != ops.OK {
		findings = append(findings, published)
	}
	return adaptFindings(r.Server.Value, findings)
}

func judgeSubscriptions(f *ops.Finding, subscriptions []postgres.Subscription) {
	for _, s := range subscriptions {
		name := ops.Printable(s.Name, maxNameLength)
		switch {
		case !s.Enabled:
			addProblem(f, ops.Warning, ops.SQL("ALTER SUBSCRIPTION "+postgres.PrintableIdent(s.Name)+" ENABLE;"),
				"subscription %s is disabled", name)
		case !s.Running:
			addProblem(f, ops.Critical, ops.Words("Check this server's log. Meanwhile, the publisher keeps WAL for it."),
				"subscription %s is not running", name)
		}
	}
}

func judgeReplication(f *ops.Finding, r postgres.Replication, t postgres.Thresholds, grantSQL string) {
	judgeReplicas(f, r, t, grantSQL)
	judgeSlots(f, r, t)
	judgeReceiver(f, r.Receiver, t)
}

func judgeReplicas(f *ops.Finding, r postgres.Replication, t postgres.Thresholds, grantSQL string) {
	if r.MissingSyncReplicas > 0 {
		addProblem(f, ops.Critical, ops.Textf("Restart the missing replicas, or do not wait: %v",
			AlterSystem("synchronous_standby_names = ''")),
			"every commit waits for %d more synchronous %s", r.MissingSyncReplicas, ops.Plural(r.MissingSyncReplicas, "replica", "replicas"))
	}
	for _, x := range r.Replicas {
		name := ops.Printable(x.Name, maxNameLength)
		addProblemIfAbove(f, float64(x.UnreplayedBytes), float64(t.LagBytesWarning), float64(t.LagBytesCritical), nil,
			"replica %s is %s behind", name, x.UnreplayedBytes)
		addProblemIfOlder(f, x.ReplayLag, t.LagWarning, t.LagCritical, nil, "replica %s is %s behind", name, x.ReplayLag)
	}
	if r.Hidden > 0 {
		addProblem(f, ops.Unknown, ops.SQL(grantSQL), "dbbot cannot see how far %s behind",
			ops.Plural(r.Hidden, "the replica is", "the replicas are"))
	}
}

func judgeSlots(f *ops.Finding, r postgres.Replication, t postgres.Thresholds) {
	isReplica := r.Receiver != nil
	for _, s := range r.Slots {
		if isReplica && !s.Active {
			judgeFailoverSlot(f, s, t)
		} else {
			judgeSlot(f, s, t)
		}
	}
}

// judgeFailoverSlot judges a slot on a replica without a reader. Most likely PostgreSQL 17, Patroni or pg_failover_slots keeps it for
// a failover, so that only lost WAL and large amounts of WAL are a problem.
func judgeFailoverSlot(f *ops.Finding, s postgres.Slot, t postgres.Thresholds) {
	name := ops.Printable(s.Name, maxNameLength)
	switch {
	case s.WALStatus == "lost":
		addProblem(f, ops.Critical, ops.Words("After a failover, its consumer must be set up again."),
			"slot %s has lost WAL that its consumer needs", name)
	case keepsTooMuchWAL(s, t):
		const fix = "The WAL grows until the disk is full. " +
			"If the slot is a copy for failover, check the same slot on the primary. Otherwise, let its consumer catch up."
		addProblem(f, ops.Critical, ops.Words(fix), "slot %s keeps %s of WAL", name, s.KeptWAL)
	case s.WALStatus == "unreserved":
		judgeSlot(f, s, t)
	}
}

func judgeSlot(f *ops.Finding, s postgres.Slot, t postgres.Thresholds) {
	name := ops.Printable(s.Name, maxNameLength)
	switch {
	case s.WALStatus == "lost":
		addProblem(f, ops.Critical, ops.Words("Set up its consumer again, then drop the slot."),
			"slot %s has lost WAL that its consumer needs", name)
	case s.WALStatus == "unreserved":
		addProblem(f, ops.Critical, ops.Words("Let its consumer catch up now, or raise max_slot_wal_keep_size."),
			"slot %s is about to lose WAL that its consumer needs", name)
	case keepsTooMuchWAL(s, t):
		const fix = "The WAL grows until the disk is full. Let the slot's consumer catch up, or drop the slot if the consumer is gone."
		addProblem(f, ops.Critical, ops.Words(fix), "slot %s keeps %s of WAL", name, s.KeptWAL)
	case !s.Active && !s.IsUnused() && !IsHarmlessPause(s, t):
		const fix = "The WAL grows until its consumer returns, or the disk is full. " +
			"Check the consumer's log. If it is gone, drop the slot."
		addProblem(f, ops.Warning, ops.Words(fix), "slot %s is inactive and keeps %s of WAL", name, s.KeptWAL)
	}
}

// A consumer that fails connects again every few seconds, so only its unread WAL shows that it has stopped. A replica
// should be back after a restart. The values are dbbot's own choice.
const (
	maxIdleWAL       = 1 << 10 // a server without writes adds less
	maxPausedSlotWAL = 256 << 20
	maxConsumerPause = ops.Duration(24 * time.Hour)
	maxReplicaPause  = ops.Duration(10 * time.Minute)
)

// IsHarmlessPause reports whether a slot is inactive, but has missed no write, and its consumer can be expected back.
func IsHarmlessPause(s postgres.Slot, t postgres.Thresholds) bool {
	hasItsWAL := s.WALStatus == "reserved" || s.WALStatus == "extended"
	isSmall := s.KeptWAL < maxPausedSlotWAL && !keepsTooMuchWAL(s, t)
	hasUsedHalfOfLimit := s.RemainingWAL != nil && *s.RemainingWAL < s.KeptWAL
	if s.Active || s.UnreadWAL > maxIdleWAL || !hasItsWAL || !isSmall || hasUsedHalfOfLimit {
		return false
	}

	if s.Kind == "physical" {
		return s.InactiveFor < maxReplicaPause
	}
	return s.InactiveFor < maxConsumerPause
}

func keepsTooMuchWAL(s postgres.Slot, t postgres.Thresholds) bool {
	return t.SlotCritical > 0 && int64(s.KeptWAL) >= t.SlotCritical
}

func DropSlotSQL(s postgres.Slot) string {
	return "SELECT pg_drop_replication_slot(" + ops.QuoteLiteral(s.Name) + ");"
}

// judgeReceiver judges a replica. w is nil on a primary.
func judgeReceiver(f *ops.Finding, w *postgres.WALReceiver, t postgres.Thresholds) {
	switch {
	case w == nil:
		return
	case w.Paused:
		addProblem(f, ops.Warning, ops.SQL("SELECT pg_wal_replay_resume();"), "replay is paused on this replica")
	case !w.Streaming:
		addProblem(f, ops.Warning, ops.Words("Is the primary up, and is primary_conninfo still correct?"),
			"this replica receives nothing from its primary")
	}
	addProblemIfAbove(f, float64(w.UnreplayedBytes), float64(t.LagBytesWarning), float64(t.LagBytesCritical), nil,
		"this replica has %s of WAL to replay", w.UnreplayedBytes)
	addProblemIfOlder(f, w.Lag(), t.LagWarning, t.LagCritical, nil, "this replica is %s behind", w.Lag())
}

func checkPublishedTables(defects postgres.Reading[postgres.DatabaseDefects]) ops.Finding {
	keyless := defects.Value.PublishedWithoutKey
	return checkCondition(PublishedTablesTopic, defects.Fault, keyless.Count == 0, "every row has a replica identity", ops.Finding{
		Severity: ops.Critical, StopsCustomers: true,
		Summary: "UPDATE and DELETE fail for " + keyless.String(),
		Why:     "The table is published, but has no key that identifies its rows for subscribers.",
		Fix: ops.Textf("%v\nOr add a primary key.",
			formatSQLForEach(keyless, "ALTER TABLE %s REPLICA IDENTITY FULL;")),
	})
}

// The thresholds for WAL that waits for the archive. They are dbbot's own choice. An archive_command that hangs does not count
// as a failure, so that only the delay shows it.
const (
	archiveWarningDelay  = 15 * time.Minute
	archiveCriticalDelay = time.Hour
)

const (
	archiveFailureFix = "Check the server's log for the output of archive_command."
	archiveDelayFix   = "archive_command hangs or is too slow. If it hangs, end its process on the server. PostgreSQL starts it again."
)

func judgeArchiving(f *ops.Finding, a postgres.Archiving, t postgres.Thresholds) {
	archiver, waiting, waitingText := a.Archiver.Value, a.Unarchived.Value, ""
	if waiting.Files > 0 {
		waitingText = fmt.Sprintf(", and %s of WAL wait on this disk", waiting.Bytes)
	}
	hasRecentSuccess := archiver.SinceLastSuccess > 0 && time.Duration(archiver.SinceLastSuccess) < archiveWarningDelay
	switch {
	case !archiver.On:
	case archiver.HasNoDestination:
		addProblem(f, ops.Critical, ops.Words("Set archive_command, or archive_mode = off and restart."),
			"archiving is on, but has no destination%s", waitingText)
	case archiver.Failing && archiver.SinceLastSuccess == 0:
		addProblem(f, ops.Critical, ops.Words(archiveFailureFix), "no WAL has ever reached the archive%s", waitingText)
	case archiver.Failing:
		addProblem(f, ops.Critical, ops.Words(archiveFailureFix),
			"archiving has failed since the last success %s ago%s", archiver.SinceLastSuccess, waitingText)
	case t.SlotCritical > 0 && int64(waiting.Bytes) >= t.SlotCritical:
		addProblem(f, ops.Critical, ops.Words(archiveDelayFix), "%s of WAL wait for the archive, the oldest for %s",
			waiting.Bytes, waiting.OldestWait)
	case a.Unarchived.Fault != nil && !hasRecentSuccess:
		addProblem(f, ops.Unknown, a.Unarchived.Fault.HintText(),
			"no permission to see whether WAL waits for the archive%s", ops.AgoIfKnown(archiver.SinceLastSuccess, ", and the last was archived "))
	default:
		addProblemIfOlder(f, waiting.OldestWait, archiveWarningDelay, archiveCriticalDelay, ops.Words(archiveDelayFix),
			"WAL has waited for the archive for %s%s", waiting.OldestWait, waitingText)
	}
}

// checkArchiving does the same as judge for the readiness checklist, which also demands that there is an archive.
func checkArchiving(a postgres.Archiving, header postgres.ReportHeader) ops.Finding {
	switch {
	case !a.Archiver.Value.On && header.Server.Value.Replica:
		return okFinding("done by the primary")
	case !a.Archiver.Value.On:
		return ops.Finding{
			Severity: ops.Warning, Summary: "WAL is not archived", Why: "You can restore a backup, but no later point in time.",
			Fix: ops.Words("Set up pgBackRest or WAL-G, or your provider's point-in-time recovery."),
		}
	}
	summary := "WAL is archived" + ops.AgoIfKnown(a.Archiver.Value.SinceLastSuccess, ", the last ")
	return findingFromJudge(summary, "Unarchived WAL stays on the server and can fill the disk.", func(f *ops.Finding) {
		judgeArchiving(f, a, header.Thresholds)
	})
}

// WALFinding says how much disk space the WAL uses, and why the server keeps so much.
func WALFinding(s postgres.ServerFiles, t postgres.Thresholds) ops.Finding {
	return CheckReading(WALTopic, s.WAL, func(files postgres.WALFiles) ops.Finding {
		f := ops.Finding{Severity: ops.OK}
		if s.Replication.Fault == nil {
			judgeSlots(&f, s.Replication.Value, t)
		}
		if s.Archiver.Fault == nil && s.Unarchived.Fault == nil {
			judgeArchiving(&f, s.Archiving, t)
		}
		if f.Severity == ops.OK && files.Bytes > files.UsualBytes*5/4 {
			addProblem(&f, ops.Warning,
				ops.Words("PostgreSQL writes faster than its checkpoints finish, or a checkpoint hangs. Check the disk and the server's log."),
				"more than usual")
		}
		f.Summary = strings.TrimSuffix(files.Bytes.String()+": "+f.Summary, ": ")
		return f
	})
}
