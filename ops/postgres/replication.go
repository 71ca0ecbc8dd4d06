package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Replication holds the replicas and slots of a server and, on a replica, how far it is behind.
type Replication struct {
	Hidden              int          `json:"hidden"`  // replicas whose state dbbot's role may not see
	MissingSyncReplicas int          `json:"missing"` // a commit waits until this many more synchronous replicas stream
	ReplicaCount        int          `json:"count"`   // all replicas; Replicas has the first thousand, the one that is farthest behind first
	Replicas            []Replica    `json:"replicas"`
	Slots               []Slot       `json:"slots"`    // without temporary slots, a thousand at most
	SlotCount           int          `json:"kept"`     // all such slots
	MaxSlotWAL          ops.Bytes    `json:"limit"`    // max_slot_wal_keep_size; 0 if there is no limit
	Receiver            *WALReceiver `json:"receiver"` // nil on a primary
}

// Replica is a server that streams from this one. The lags show where the WAL is delayed.
type Replica struct {
	Name            string       `json:"name"`
	ClientAddress   string       `json:"client"`
	State           string       `json:"state"` // streaming, catchup …
	Sync            string       `json:"sync"`
	UnsentBytes     ops.Bytes    `json:"unsent"`
	UnreplayedBytes ops.Bytes    `json:"bytes"`
	WriteLag        ops.Duration `json:"written"`
	FlushLag        ops.Duration `json:"flushed"`
	ReplayLag       ops.Duration `json:"lag"`
}

// Slot is a replication slot. The server keeps WAL until the reader of the slot has received it.
type Slot struct {
	Name               string       `json:"name"`
	Kind               string       `json:"kind"`     // physical or logical
	Database           string       `json:"database"` // only of a logical slot
	Active             bool         `json:"active"`
	WALStatus          string       `json:"wal"` // reserved, extended, unreserved or lost; empty if the slot has never kept any WAL
	KeptWAL            ops.Bytes    `json:"kept"`
	RemainingWAL       *ops.Bytes   `json:"safe"`     // how much WAL can be written until the slot may lose what its reader needs; nil if there is no limit
	InactiveFor        ops.Duration `json:"inactive"` // since PostgreSQL 17
	InvalidationReason string       `json:"reason"`   // why the server invalidated the slot; since PostgreSQL 17
}

// IsUnused reports whether the slot keeps nothing because no reader has ever used it.
func (s Slot) IsUnused() bool { return s.WALStatus == "" }

func (s Slot) DropSQL() string {
	return "SELECT pg_drop_replication_slot(" + ops.QuoteLiteral(s.Name) + ");"
}

// WALReceiver holds what a replica knows about its own replication.
type WALReceiver struct {
	Streaming       bool           `json:"streaming"`
	Paused          bool           `json:"paused"`
	UnreplayedBytes ops.Bytes      `json:"bytes"`     // received, but not replayed yet
	SinceLastReplay ops.Duration   `json:"replayed"`  // since the newest replayed transaction was committed
	Sender          string         `json:"sender"`    // host from which it receives WAL; empty if dbbot's role may not see it
	Conflicts       map[string]int `json:"conflicts"` // cancelled queries since the statistics were reset, by the reason of the conflict
}

// Lag is how far the replica is behind. The age of the last replayed commit counts only if received WAL is waiting or nothing
// streams. Otherwise it only means that the primary has committed nothing since.
func (w WALReceiver) Lag() ops.Duration {
	if w.Streaming && w.UnreplayedBytes == 0 {
		return 0
	}
	return w.SinceLastReplay
}

// String says how far the replica is behind: in time if that is known, or else in WAL.
func (w WALReceiver) String() string {
	behind := w.Lag().String()
	switch {
	case w.Lag() > 0:
	case w.UnreplayedBytes > 0: // no commit was replayed since the start, so the time is unknown
		behind = w.UnreplayedBytes.String()
	case w.Streaming:
		return "up to date with its primary"
	default:
		behind = "an unknown time"
	}
	return behind + " behind its primary"
}

// ReplicationReport holds the replicas and slots of a server, its own subscriptions, and its WAL archive.
type ReplicationReport struct {
	ReportHeader
	Replication   Reading[Replication]
	Subscriptions Reading[[]Subscription]
	Defects       Reading[DatabaseDefects] // for the published tables
	Archiving
}

type Subscription struct {
	Name             string       `json:"name"`
	Enabled          bool         `json:"enabled"`
	Running          bool         `json:"running"` // a worker applies the changes
	SinceLastMessage ops.Duration `json:"heard"`   // since the last message of the publisher
	UncopiedTables   int          `json:"copying"` // tables whose first copy is not complete
	ErrorCount       int          `json:"errors"`  // since the statistics were reset; since PostgreSQL 15
}

// Replication reads everything about replication, in one round trip. Like Status, it never fails.
func (r *Reader) Replication(ctx context.Context, name string) (v ReplicationReport) {
	v.ReportHeader = r.RunQueries(ctx, name, QueryInto("replication", &v.Replication), QueryInto("subscriptions", &v.Subscriptions),
		QueryInto("archiver", &v.Archiver), QueryInto("unarchived", &v.Unarchived), QueryInto("hazards", &v.Defects))
	return v
}

// Findings judges whether the copies keep up and whether WAL piles up for them, by the same rules as a status.
func (r ReplicationReport) Findings() []ops.Finding {
	findings := []ops.Finding{
		judgeReading(ReplicasTopic, r.Replication, func(f *ops.Finding, replication Replication) {
			replication.judgeReplicas(f, r.Thresholds, r.GrantMonitorSQL())
		}),
		judgeReading(SlotsTopic, r.Replication, func(f *ops.Finding, replication Replication) { replication.judgeSlots(f, r.Thresholds) }),
		judgeReading(ThisReplicaTopic, r.Replication, func(f *ops.Finding, replication Replication) { replication.Receiver.judge(f, r.Thresholds) }),
		judgeReading(SubscriptionsTopic, r.Subscriptions, judgeSubscriptions),
		judgeReading(ArchivingTopic, r.Archiver, func(f *ops.Finding, _ Archiver) { r.Archiving.judge(f, r.Thresholds) }),
	}
	if published := checkPublishedTables(r.Defects); published.Severity != ops.OK {
		findings = append(findings, published)
	}
	return r.Server.Value.adaptFindings(findings)
}

func judgeSubscriptions(f *ops.Finding, subscriptions []Subscription) {
	for _, s := range subscriptions {
		name := ops.Printable(s.Name, maxNameLength)
		switch {
		case !s.Enabled:
			addProblem(f, ops.Warning, ops.SQL("ALTER SUBSCRIPTION "+PrintableIdent(s.Name)+" ENABLE;"),
				"subscription %s is disabled", name)
		case !s.Running:
			addProblem(f, ops.Critical, ops.Words("Check this server's log. Meanwhile, the publisher keeps WAL for it."),
				"subscription %s is not running", name)
		}
	}
}

func (r Replication) judge(f *ops.Finding, t Thresholds, grantSQL string) {
	r.judgeReplicas(f, t, grantSQL)
	r.judgeSlots(f, t)
	r.Receiver.judge(f, t)
}

func (r Replication) judgeReplicas(f *ops.Finding, t Thresholds, grantSQL string) {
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

func (r Replication) judgeSlots(f *ops.Finding, t Thresholds) {
	isReplica := r.Receiver != nil
	for _, s := range r.Slots {
		if isReplica && !s.Active {
			s.judgeFailoverCopy(f, t)
		} else {
			s.judge(f, t)
		}
	}
}

// maxNameLength limits names from outside in a sentence.
const maxNameLength = 40

// judgeFailoverCopy judges a slot on a replica without a reader. Most likely PostgreSQL 17, Patroni or pg_failover_slots keeps it for
// a failover, so that only lost WAL and large amounts of WAL are a problem.
func (s Slot) judgeFailoverCopy(f *ops.Finding, t Thresholds) {
	name := ops.Printable(s.Name, maxNameLength)
	switch {
	case s.WALStatus == "lost":
		addProblem(f, ops.Critical, ops.Words("After a failover, its consumer must be set up again."),
			"slot %s has lost WAL that its consumer needs", name)
	case s.keepsTooMuchWAL(t):
		const fix = "The WAL grows until the disk is full. " +
			"If the slot is a copy for failover, check the same slot on the primary. Otherwise, let its consumer catch up."
		addProblem(f, ops.Critical, ops.Words(fix), "slot %s keeps %s of WAL", name, s.KeptWAL)
	case s.WALStatus == "unreserved":
		s.judge(f, t)
	}
}

func (s Slot) judge(f *ops.Finding, t Thresholds) {
	name := ops.Printable(s.Name, maxNameLength)
	switch {
	case s.WALStatus == "lost":
		addProblem(f, ops.Critical, ops.Words("Set up its consumer again, then drop the slot."),
			"slot %s has lost WAL that its consumer needs", name)
	case s.WALStatus == "unreserved":
		addProblem(f, ops.Critical, ops.Words("Let its consumer catch up now, or raise max_slot_wal_keep_size."),
			"slot %s is about to lose WAL that its consumer needs", name)
	case s.keepsTooMuchWAL(t):
		const fix = "The WAL grows until the disk is full. Let the slot's consumer catch up, or drop the slot if the consumer is gone."
		addProblem(f, ops.Critical, ops.Words(fix), "slot %s keeps %s of WAL", name, s.KeptWAL)
	case !s.Active && !s.IsUnused():
		addProblem(f, ops.Warning,
			ops.Words("The WAL grows until the disk is full. If the slot's consumer is gone, drop the slot."),
			"slot %s is inactive and keeps %s of WAL", name, s.KeptWAL)
	}
}

func (s Slot) keepsTooMuchWAL(t Thresholds) bool {
	return t.SlotCritical > 0 && int64(s.KeptWAL) >= t.SlotCritical
}

// judge judges a replica. r is nil on a primary.
func (w *WALReceiver) judge(f *ops.Finding, t Thresholds) {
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

type Archiving struct {
	Archiver   Reading[Archiver]
	Unarchived Reading[UnarchivedWAL]
}

type Archiver struct {
	On               bool         `json:"on"`
	HasNoDestination bool         `json:"nowhere"` // neither archive_command nor archive_library is set
	Archived         int64        `json:"archived"`
	Failed           int64        `json:"failed"`
	Failing          bool         `json:"failing"` // the last attempt failed
	SinceLastSuccess ops.Duration `json:"last"`    // 0 if no WAL was ever archived
}

// UnarchivedWAL is the finished WAL that is not archived yet.
type UnarchivedWAL struct {
	Files      int          `json:"files"`
	Bytes      ops.Bytes    `json:"bytes"`
	OldestWait ops.Duration `json:"oldest"` // how long the oldest file has waited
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

func (a Archiving) judge(f *ops.Finding, t Thresholds) {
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
			"no permission to see whether WAL waits for the archive%s", formatAgo(archiver.SinceLastSuccess, ", and the last was archived "))
	default:
		addProblemIfOlder(f, waiting.OldestWait, archiveWarningDelay, archiveCriticalDelay, ops.Words(archiveDelayFix),
			"WAL has waited for the archive for %s%s", waiting.OldestWait, waitingText)
	}
}

// check does the same as judge for the readiness checklist, which also demands that there is an archive.
func (a Archiving) check(header ReportHeader) ops.Finding {
	switch {
	case !a.Archiver.Value.On && header.Server.Value.Replica:
		return okFinding("done by the primary")
	case !a.Archiver.Value.On:
		return ops.Finding{
			Severity: ops.Warning, Summary: "WAL is not archived", Why: "You can restore a backup, but no later point in time.",
			Fix: ops.Words("Set up pgBackRest or WAL-G, or your provider's point-in-time recovery."),
		}
	}
	summary := "WAL is archived" + formatAgo(a.Archiver.Value.SinceLastSuccess, ", the last ")
	return findingFromJudge(summary, "Unarchived WAL stays on the server and can fill the disk.", func(f *ops.Finding) { a.judge(f, header.Thresholds) })
}

// formatAgo returns the prefix and the age, or an empty string if the age is unknown.
func formatAgo(age ops.Duration, prefix string) string {
	if age == 0 {
		return ""
	}
	return prefix + age.String() + " ago"
}
