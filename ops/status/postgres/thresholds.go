package postgres

import (
	"fmt"
	"time"
)

// Thresholds are the values from which a finding becomes a warning or critical. They are part of the configuration of a
// database, and every report carries them to package checks.
type Thresholds struct {
	ConnectionsWarning  float64 `yaml:"connections_watch"` // per cent of the usable slots
	ConnectionsCritical float64 `yaml:"connections_bad"`
	LoadWarning         float64 `yaml:"load_watch"` // average number of busy sessions
	LoadCritical        float64 `yaml:"load_bad"`

	QueryWarning        time.Duration `yaml:"query_watch"`       // age of a running query
	QueryCritical       time.Duration `yaml:"query_bad"`         // only if it blocks another session
	TransactionWarning  time.Duration `yaml:"transaction_watch"` // age of an open transaction
	TransactionCritical time.Duration `yaml:"transaction_bad"`
	IdleWarning         time.Duration `yaml:"idle_in_transaction_watch"` // time that a session has been idle inside a transaction
	IdleCritical        time.Duration `yaml:"idle_in_transaction_bad"`
	BlockedWarning      time.Duration `yaml:"blocked_watch"` // time that a session has waited for another one
	BlockedCritical     time.Duration `yaml:"blocked_bad"`

	LagWarning       time.Duration `yaml:"replication_lag_watch"` // how far a replica is behind
	LagCritical      time.Duration `yaml:"replication_lag_bad"`
	LagBytesWarning  int64         `yaml:"replication_bytes_watch"` // WAL that a replica has not replayed yet
	LagBytesCritical int64         `yaml:"replication_bytes_bad"`
	SlotCritical     int64         `yaml:"slot_bytes_bad"` // WAL that a slot keeps, with or without a reader, or that waits for the archive
	SizeCritical     int64         `yaml:"size_bad"`       // of the database; 0 if it has no limit

	WraparoundWarning  float64 `yaml:"transaction_ids_watch"` // per cent used up
	WraparoundCritical float64 `yaml:"transaction_ids_bad"`

	CacheHitsWarning         float64       `yaml:"cache_hits_watch"`            // per cent; a lower value is a warning; 0 if not judged
	CacheMinReads            int64         `yaml:"cache_hits_min_reads"`        // blocks read from disk; with fewer the hit rate is not judged
	RollbacksWarning         float64       `yaml:"rollbacks_watch"`             // per cent of transactions; 0 if not judged
	RollbacksMinTransactions int64         `yaml:"rollbacks_min"`               // transactions; with fewer the share is not judged
	CheckpointsWarning       float64       `yaml:"requested_checkpoints_watch"` // per cent of checkpoints
	CheckpointsMin           int64         `yaml:"requested_checkpoints_min"`   // checkpoints; with fewer the share is not judged
	TempBytesWarning         int64         `yaml:"temp_bytes_per_hour_watch"`   // temporary files
	RestartWarning           time.Duration `yaml:"restart_watch"`               // a shorter uptime is a warning
}

// DefaultThresholds are used for all values that are not configured. The comments name the monitoring tool that has the same
// value; "ours" marks dbbot's own choices. The ratios of cache hits and rollbacks have no limit, because healthy databases
// have all kinds of them.
func DefaultThresholds() Thresholds {
	return Thresholds{
		ConnectionsWarning:       75.0,             // per cent of the usable slots; pgMonitor's warning
		ConnectionsCritical:      90.0,             // pgMonitor's critical
		LoadWarning:              3,                // busy sessions: more than a small server has processors; ours
		LoadCritical:             8,                // ours
		QueryWarning:             time.Minute,      // age of a running query; PgHero
		QueryCritical:            5 * time.Minute,  // heroku-pg-extras and Supabase call it long-running
		TransactionWarning:       5 * time.Minute,  // age of an open transaction; heroku-pg-extras
		TransactionCritical:      time.Hour,        // ours
		IdleWarning:              time.Minute,      // idle inside a transaction; ours
		IdleCritical:             5 * time.Minute,  // pgMonitor's warning, 300 s
		BlockedWarning:           time.Second,      // PostgreSQL's deadlock_timeout: from here on log_lock_waits logs a wait
		BlockedCritical:          time.Minute,      // check_postgres' warning
		LagWarning:               5 * time.Second,  // of a replica; PgHero
		LagCritical:              time.Minute,      // ours
		LagBytesWarning:          50 << 20,         // not replayed yet; pgMonitor's warning
		LagBytesCritical:         100 << 20,        // pgMonitor's critical
		SlotCritical:             10 << 30,         // WAL that a slot or the archive keeps from being removed; ours
		WraparoundWarning:        50.0,             // per cent of the transaction ids; pgMonitor's warning
		WraparoundCritical:       75.0,             // pgMonitor's critical
		CacheMinReads:            10_000,           // blocks read (80 MB) before the cache hit ratio means anything; ours
		RollbacksMinTransactions: 100,              // transactions before the share of rollbacks means anything; ours
		CheckpointsWarning:       50.0,             // per cent requested; ours, in the spirit of checkpoint_warning
		CheckpointsMin:           10,               // checkpoints before that share means anything; ours
		TempBytesWarning:         1 << 30,          // bytes an hour; ours
		RestartWarning:           10 * time.Minute, // a server younger than this has just been restarted; ours
	}
}

// Validate returns one sentence for each pair of thresholds whose warning value is above its critical value.
func (t Thresholds) Validate() (faults []string) {
	checkPair := func(name string, warning, critical float64) {
		if warning > critical {
			faults = append(faults, fmt.Sprintf("%s_watch must not be above %s_bad.", name, name))
		}
	}
	checkPair("connections", t.ConnectionsWarning, t.ConnectionsCritical)
	checkPair("load", t.LoadWarning, t.LoadCritical)
	checkPair("query", t.QueryWarning.Seconds(), t.QueryCritical.Seconds())
	checkPair("transaction", t.TransactionWarning.Seconds(), t.TransactionCritical.Seconds())
	checkPair("idle_in_transaction", t.IdleWarning.Seconds(), t.IdleCritical.Seconds())
	checkPair("blocked", t.BlockedWarning.Seconds(), t.BlockedCritical.Seconds())
	checkPair("replication_lag", t.LagWarning.Seconds(), t.LagCritical.Seconds())
	checkPair("replication_bytes", float64(t.LagBytesWarning), float64(t.LagBytesCritical))
	checkPair("transaction_ids", t.WraparoundWarning, t.WraparoundCritical)
	return faults
}
