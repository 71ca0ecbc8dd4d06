package commandtest

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// GoodReadiness is a database without any problem.
func GoodReadiness(target ops.Target) postgres.ReadinessReport {
	var r postgres.ReadinessReport
	r.Encryption, r.Autovacuum.Value.On = postgres.FullyVerified, true
	r.Target, r.At, r.Thresholds = target, Noon, postgres.DefaultThresholds()
	r.Server.Value = postgres.Server{Version: "17.12", User: "dbbot", SeesAllSessions: true}
	r.Settings.Value = postgres.SafetySettings{
		SSL: true, ListenAddresses: "*", SessionEncrypted: true, PasswordEncryption: "scram-sha-256", Checksums: true, Durable: true,
		HasStatStatements: true, LoadsStatStatements: true, Database: target.Database,
	}
	r.Archiver.Value = postgres.Archiver{On: true, SinceLastSuccess: 40 * Seconds}
	r.Passwords.Fault = &ops.Error{Message: "no permission to read"}
	r.Connections.Value = postgres.Connections{Used: 23, Max: 100, Reserved: 3}
	r.Wraparound.Value = postgres.Wraparound{XIDAge: 150_000_000}
	return r
}

func (f FakeStatus) Locks(ctx context.Context, database string) postgres.Status {
	return f.Status(ctx, database)
}

// BlockedStatus is a database where a session blocks others, with all details that ending a session needs.
func BlockedStatus(target ops.Target) postgres.Status {
	s := IncidentStatus(target)
	for i := range s.Locks.Value.Sessions {
		session := &s.Locks.Value.Sessions[i]
		session.SessionStart, session.TransactionStart, session.QueryStart = new(SessionStart), new(TransactionStart), new(QueryStart)
	}
	return s
}

type FakeStatus map[string]postgres.Status

func (f FakeStatus) Status(_ context.Context, database string) postgres.Status { return f[database] }

// HealthyStatus is a database without any problem.
func HealthyStatus(target ops.Target) postgres.Status {
	s := postgres.Status{
		ReportHeader: postgres.ReportHeader{
			Target: target, Thresholds: postgres.DefaultThresholds(), At: Noon, Took: 12 * time.Millisecond,
		},
	}
	s.Server.Value = postgres.Server{Version: "17.6 (Debian 17.6-1.pgdg12+1)", Uptime: 12 * Days, User: "dbbot", SeesAllSessions: true}
	s.Connections.Value = postgres.Connections{
		Used: 23, InThisDatabase: 20, Active: 2, Idle: 21, Max: 100, Reserved: 3,
		TopClients: []postgres.ClientSessions{{User: "shop", Application: "web", Sessions: 18}},
	}
	s.Counters.Value = postgres.Counters{
		CounterValues: postgres.CounterValues{
			Commits: 9_000_000, Rollbacks: 1200, BlocksRead: 20_000, BlocksHit: 80_000_000,
		},
		SinceReset: 30 * Days,
		Recent:     &postgres.CounterValues{Commits: 6000, Rollbacks: 3, BlocksRead: 5, BlocksHit: 400_000}, RecentPeriod: 30 * Seconds,
	}
	s.Wraparound.Value = postgres.Wraparound{XIDAge: 150_000_000}
	s.Checkpoints.Value = postgres.Checkpoints{Timed: 8000, Requested: 12, SinceReset: 30 * Days}
	s.Statements.Value = postgres.Statements{SinceReset: 2 * Days, TotalTime: 90 * Minutes, Top: []postgres.Statement{
		{Calls: 120_000, TotalTime: 60 * Minutes, Query: "SELECT * FROM orders WHERE customer = $1"},
		{Calls: 1, TotalTime: 2 * Minutes, Query: "VACUUM orders"},
	}}
	s.Tables.Value = postgres.TableEstimates{
		TotalBytes: 12 << 30,
		Largest: []postgres.TableEstimate{
			{Name: "public.orders", Bytes: 9 << 30}, {Name: "public.items", Bytes: 2 << 30},
		},
	}
	s.Size.Value = postgres.Size{Bytes: 13 << 30, Growth: &postgres.Growth{Bytes: 40 << 20, Period: 60 * Minutes}}
	s.Statements.Value.IsTracked = true
	s.MigrationHistory.Value = planner.History{Rows: []planner.HistoryRow{{Version: "2"}}}
	s.LatentRisks = GoodReadiness(target).LatentRisks
	return s
}

// IncidentStatus is the same database with several problems.
func IncidentStatus(target ops.Target) postgres.Status {
	s := HealthyStatus(target)
	s.Connections.Value.Used, s.Connections.Value.Idle, s.Connections.Value.IdleInTransaction = 95, 90, 3
	forgotten := postgres.Session{
		PID: 4242, User: "ana", Application: "psql", State: "idle in transaction",
		TransactionAge: 14 * Minutes, StateAge: 12 * Minutes, Query: "UPDATE orders SET total = ? WHERE id = ?",
	}
	stuck := postgres.Session{
		PID: 4243, User: "shop", Application: "web", State: "active", WaitEventType: "Lock",
		TransactionAge: 4 * Minutes, QueryAge: 4 * Minutes, Query: "ALTER TABLE orders ADD COLUMN note text",
	}
	behind := postgres.Session{
		PID: 4244, User: "shop", Application: "web", State: "active", WaitEventType: "Lock",
		TransactionAge: 95 * Seconds, QueryAge: 95 * Seconds, Query: "SELECT * FROM orders",
	}
	s.Activity.Value = postgres.Activity{
		Active: 2, IdleInTransaction: 1,
		LongestTransactions: []postgres.Session{forgotten, stuck, behind},
		LongestQueries:      []postgres.Session{stuck, behind}, LongestIdle: []postgres.Session{forgotten},
	}
	s.Locks.Value = postgres.Locks{WaitingSessions: 2, Sessions: []postgres.Session{
		forgotten, stuck, behind,
	}, Waits: []postgres.LockWait{
		{
			PID: 4243, LockType: "relation", Mode: "AccessExclusiveLock", Relation: "public.orders",
			Waited: 4 * Minutes, BlockerPIDs: []int{4242},
		},
		{
			PID: 4244, LockType: "relation", Mode: "AccessShareLock", Relation: "public.orders", Waited: 95 * Seconds,
			BlockerPIDs: []int{4243},
		},
	}}
	s.Replication.Value = postgres.Replication{
		ReplicaCount: 1, SlotCount: 1,
		Replicas: []postgres.Replica{
			{Name: "replica_b", State: "streaming", Sync: "async", UnreplayedBytes: 70 << 20, ReplayLag: 9 * Seconds},
		},
		Slots: []postgres.Slot{{Name: "old_warehouse", Kind: "logical", WALStatus: "extended", KeptWAL: 40 << 30}},
	}
	s.Size = postgres.Reading[postgres.Size]{Fault: &ops.Error{Message: "took longer than 1.0 s"}}
	s.Statements = postgres.Reading[postgres.Statements]{Fault: ops.NewError(
		ops.Words("pg_stat_statements is not installed in this database"),
		ops.SQL("CREATE EXTENSION pg_stat_statements;"), postgres.ErrNoStatStatements)}
	return s
}

func DownStatus(target ops.Target) postgres.Status {
	return postgres.Status{ReportHeader: postgres.ReportHeader{
		Target: target, Thresholds: postgres.DefaultThresholds(), At: Noon, Took: 2 * time.Second,
		Down: &ops.Error{
			Message: "archive has no free connections.", Hint: "End sessions that are idle.",
			Cause: errors.New("secret"),
		},
	}}
}

// SampleStatuses has three databases: one without problems, one with problems, and one that is down.
func SampleStatuses() FakeStatus {
	return FakeStatus{
		"orders": IncidentStatus(Orders), "reporting": HealthyStatus(Reporting), "archive": DownStatus(Archive),
	}
}

// SampleLocks has a database with blocked sessions, one with a forgotten advisory lock, and one that is down.
func SampleLocks() FakeStatus {
	left := HealthyStatus(Reporting)
	left.Locks.Value.IdleAdvisoryHolders = []postgres.Session{
		{
			PID: 31, User: "shop", Application: "prisma", State: "idle", StateAge: 9 * Minutes,
			Query: "SELECT pg_advisory_lock(?)",
		},
	}
	return FakeStatus{"orders": BlockedStatus(Orders), "reporting": left, "archive": DownStatus(Archive)}
}
