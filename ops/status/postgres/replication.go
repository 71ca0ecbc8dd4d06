package postgres

import (
	"context"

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
	UnreadWAL          ops.Bytes    `json:"unread"`   // the part of KeptWAL that its reader has not confirmed
	RemainingWAL       *ops.Bytes   `json:"safe"`     // how much WAL can be written until the slot may lose what its reader needs; nil if there is no limit
	InactiveFor        ops.Duration `json:"inactive"` // since PostgreSQL 17
	InvalidationReason string       `json:"reason"`   // why the server invalidated the slot; since PostgreSQL 17
}

// IsUnused reports whether the slot keeps nothing because no reader has ever used it.
func (s Slot) IsUnused() bool { return s.WALStatus == "" }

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
