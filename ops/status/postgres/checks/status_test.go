package checks

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

const (
	seconds = ops.Duration(time.Second)
	minutes = ops.Duration(time.Minute)
	hours   = ops.Duration(time.Hour)
)

// healthyStatus returns a status without any problem.
func healthyStatus() (s postgres.Status) {
	s.Thresholds = postgres.DefaultThresholds()
	s.Thresholds.CacheHitsWarning, s.Thresholds.RollbacksWarning = 99, 10
	s.Server.Value = postgres.Server{Version: "17.6", Uptime: 100 * hours, User: "dbbot", SeesAllSessions: true}
	s.Connections.Value = postgres.Connections{Used: 10, Max: 100, Reserved: 3}
	s.LatentRisks.Settings.Value.Durable, s.LatentRisks.Autovacuum.Value.On = true, true
	return s
}

var statusFindingCases = map[string]struct {
	change   func(*postgres.Status)
	topic    ops.Topic
	severity ops.Severity
	summary  string // how the summary of the finding begins
}{
	"just started": {func(s *postgres.Status) { s.Server.Value.Uptime = 3 * minutes }, ServerTopic, ops.Warning, "started 3 min ago"},
	"crashed": {
		func(s *postgres.Status) { s.Server.Value.SinceCrash = 3 * minutes },
		ServerTopic, ops.Critical, "PostgreSQL crashed and recovered 3 min ago",
	},
	"old crash": {
		func(s *postgres.Status) { s.Server.Value.SinceCrash = 10 * minutes },
		ServerTopic, ops.Warning, "PostgreSQL crashed and recovered 10 min ago",
	},
	"expired login": {func(s *postgres.Status) {
		s.Connections.Value.ExpiredLogins = []postgres.ExpiredLogin{{User: "web", ExpiredFor: 2 * hours}}
	}, ConnectionsTopic, ops.Warning, "the password of web expired 2 h ago"},
	"NOTIFY queue":                    {withLockQueue("notify"), BlockedTopic, ops.Warning, "9 commits wait for their turn to send a NOTIFY, the longest for 2 s"},
	"untested version":                {func(s *postgres.Status) { s.Server.Value.Version = "13.2" }, ServerTopic, ops.Warning, "dbbot is not tested with PostgreSQL 13"},
	"connections":                     {func(s *postgres.Status) { s.Connections.Value.Used = 73 }, ConnectionsTopic, ops.Warning, "73 of 97 usable connections are in use"},
	"few connections left":            {func(s *postgres.Status) { s.Connections.Value.Used = 88 }, ConnectionsTopic, ops.Critical, "88 of 97"},
	"connections below the threshold": {func(s *postgres.Status) { s.Connections.Value.Used = 72 }, ConnectionsTopic, ops.OK, ""},
	"database limit": {func(s *postgres.Status) {
		s.Connections.Value.InThisDatabase, s.Connections.Value.DatabaseLimit = 10, 10
	}, ConnectionsTopic, ops.Critical, "this database uses 10 of its 10 connections"},
	"hidden sessions":              {func(s *postgres.Status) { s.Connections.Value.Hidden = 1 }, ConnectionsTopic, ops.Unknown, "dbbot cannot see the activity of 1 session"},
	"hidden and full":              {func(s *postgres.Status) { s.Connections.Value.Hidden, s.Connections.Value.Used = 1, 97 }, ConnectionsTopic, ops.Critical, "97 of 97"},
	"rollbacks":                    {withCounters(postgres.CounterValues{Commits: 850, Rollbacks: 150}), ThroughputTopic, ops.Warning, "15% of the transactions are rolled back"},
	"too few transactions":         {withCounters(postgres.CounterValues{Commits: 1, Rollbacks: 90}), ThroughputTopic, ops.OK, ""},
	"cache":                        {withCounters(postgres.CounterValues{BlocksRead: 20_000, BlocksHit: 80_000}), CacheTopic, ops.Warning, "cache hit ratio is only 80.0%"},
	"too few blocks read":          {withCounters(postgres.CounterValues{BlocksRead: 9_000, BlocksHit: 1}), CacheTopic, ops.OK, ""},
	"recent cache hits are good":   {combineChanges(withCounters(postgres.CounterValues{BlocksRead: 1e6}), withRecentCounters(postgres.CounterValues{BlocksRead: 1e4, BlocksHit: 1e8})), CacheTopic, ops.OK, ""},
	"new deadlock":                 {withRecentCounters(postgres.CounterValues{Deadlocks: 1}), DeadlocksAndTempFilesTopic, ops.OK, ""},
	"recurring deadlocks":          {withRecentCounters(postgres.CounterValues{Deadlocks: 3}), DeadlocksAndTempFilesTopic, ops.Warning, "3 deadlocks in the last 1 min"},
	"cache without a limit":        {combineChanges(withCounters(postgres.CounterValues{BlocksRead: 1e6}), withDefaultThresholds), CacheTopic, ops.OK, ""},
	"rollbacks without a limit":    {combineChanges(withCounters(postgres.CounterValues{Rollbacks: 1e6}), withDefaultThresholds), ThroughputTopic, ops.OK, ""},
	"rollbacks of an older period": {combineChanges(withCounters(postgres.CounterValues{Rollbacks: 1e6}), withRecentCounters(postgres.CounterValues{Commits: 1})), ThroughputTopic, ops.Warning, "100% of the transactions are rolled back since the statistics were reset"},
	"old deadlocks":                {withCounters(postgres.CounterValues{Deadlocks: 9}), DeadlocksAndTempFilesTopic, ops.OK, ""},
	"temporary files":              {withCounters(postgres.CounterValues{TempBytes: 30 << 30}), DeadlocksAndTempFilesTopic, ops.Warning, "3 GB an hour go to temporary files"},
	"not yet an hour": {func(s *postgres.Status) {
		withCounters(postgres.CounterValues{TempBytes: 1 << 40})(s)
		s.Counters.Value.SinceReset = minutes
	}, DeadlocksAndTempFilesTopic, ops.OK, ""},
	"long batch":             {withBatch, LongestRunningTopic, ops.Warning, "a query has been running for 2 h; a transaction"},
	"long batch that blocks": {combineChanges(withBatch, func(s *postgres.Status) { s.Locks.Value.Waits = []postgres.LockWait{{PID: 8, BlockerPIDs: []int{7}}} }), LongestRunningTopic, ops.Critical, "a query has been"},
	"old transaction": {func(s *postgres.Status) {
		s.Activity.Value.LongestTransactions = []postgres.Session{{State: "idle in transaction", TransactionAge: 2 * hours}}
	}, LongestRunningTopic, ops.Critical, "a transaction has been open for 2 h"},
	"backup":      {func(s *postgres.Status) { addBackupSession(s, 50*minutes) }, LongestRunningTopic, ops.OK, ""},
	"long backup": {func(s *postgres.Status) { addBackupSession(s, 9*hours) }, LongestRunningTopic, ops.Warning, "a transaction has been open for 9 h"},
	"prepared": {func(s *postgres.Status) {
		s.Activity.Value.PreparedTransactions = []postgres.PreparedTransaction{{Age: 6 * minutes}}
	}, LongestRunningTopic, ops.Warning, "a prepared transaction has been open for 6 min"},
	"long idle":                            {func(s *postgres.Status) { s.Activity.Value.LongestIdle = []postgres.Session{{StateAge: 5 * minutes}} }, IdleInTransactionTopic, ops.Critical, "a session"},
	"hidden activity":                      {func(s *postgres.Status) { s.Activity.Value.Hidden = 2 }, IdleInTransactionTopic, ops.Unknown, "dbbot cannot see the activity of 2 sessions"},
	"untracked sessions":                   {func(s *postgres.Status) { s.Activity.Value.UntrackedCount = 2 }, LongestRunningTopic, ops.Unknown, "activity of 2 sessions is unknown"},
	"blocked a moment":                     {withBlockedSessions(1, seconds/2), BlockedTopic, ops.OK, ""},
	"blocked":                              {withBlockedSessions(1, 2*seconds), BlockedTopic, ops.Warning, "1 session is blocked for 2 s"},
	"blocked long":                         {withBlockedSessions(3, 70*seconds), BlockedTopic, ops.Critical, "3 sessions are blocked, the longest for 1 min 10 s"},
	"blocked sessions are no lock finding": {withBlockedSessions(3, 70*seconds), LocksTopic, ops.OK, ""},
	"exclusive lock": {func(s *postgres.Status) {
		s.Locks.Value.ExclusiveLocks = []postgres.ExclusiveLock{{TransactionAge: 2 * seconds}}
	}, LocksTopic, ops.Warning, "a table is locked against all reads and writes, by a transaction open for 2 s"},
	"replica lags":               {withReplica(postgres.Replica{Name: "b", ReplayLag: 9 * seconds}), ReplicationTopic, ops.Warning, "replica b is 9 s behind"},
	"replica far away":           {withReplica(postgres.Replica{Name: "b", UnreplayedBytes: 200 << 20}), ReplicationTopic, ops.Critical, "replica b is 200 MB behind"},
	"hostile replica":            {withReplica(postgres.Replica{Name: "b\n\u202e" + strings.Repeat("x", 99), UnreplayedBytes: 200 << 20}), ReplicationTopic, ops.Critical, `replica b\u000a\u202exxx`},
	"hidden replica":             {func(s *postgres.Status) { s.Replication.Value.Hidden = 1 }, ReplicationTopic, ops.Unknown, "dbbot cannot see how far the replica is behind"},
	"inactive slot":              {withSlot(postgres.Slot{Name: "s", WALStatus: "reserved", KeptWAL: 1 << 30}), ReplicationTopic, ops.Warning, "slot s is inactive and keeps 1 GB of WAL"},
	"slot lost":                  {withSlot(postgres.Slot{Name: "s", WALStatus: "lost"}), ReplicationTopic, ops.Critical, "slot s has lost WAL"},
	"slot about to lose WAL":     {withSlot(postgres.Slot{Name: "s", WALStatus: "unreserved", Active: true}), ReplicationTopic, ops.Critical, "slot s is about to lose WAL"},
	"slot never read":            {withSlot(postgres.Slot{Name: "s"}), ReplicationTopic, ops.OK, ""},
	"active slot keeps much WAL": {withSlot(postgres.Slot{Name: "s", WALStatus: "extended", Active: true, KeptWAL: 11 << 30}), ReplicationTopic, ops.Critical, "slot s keeps 11 GB of WAL"},
	"active slot":                {withSlot(postgres.Slot{Name: "s", WALStatus: "reserved", Active: true}), ReplicationTopic, ops.OK, ""},
	"inactive slot on a replica": {combineChanges(withSlot(postgres.Slot{WALStatus: "reserved", KeptWAL: 1 << 30}), withReceiver(postgres.WALReceiver{Streaming: true})), ReplicationTopic, ops.OK, ""},
	"lost slot on a replica":     {combineChanges(withSlot(postgres.Slot{Name: "s", WALStatus: "lost"}), withReceiver(postgres.WALReceiver{Streaming: true})), ReplicationTopic, ops.Critical, "slot s has lost WAL"},
	"commits wait":               {func(s *postgres.Status) { s.Replication.Value.MissingSyncReplicas = 2 }, ReplicationTopic, ops.Critical, "every commit waits for 2 more synchronous replicas"},
	"idle primary":               {withReceiver(postgres.WALReceiver{Streaming: true, SinceLastReplay: 9 * hours}), ReplicationTopic, ops.OK, ""},
	"replica behind":             {withReceiver(postgres.WALReceiver{Streaming: true, UnreplayedBytes: 10, SinceLastReplay: 2 * minutes}), ReplicationTopic, ops.Critical, "this replica is 2 min behind"},
	"replica cut off":            {withReceiver(postgres.WALReceiver{SinceLastReplay: seconds}), ReplicationTopic, ops.Warning, "this replica receives nothing from its primary"},
	"replica paused":             {withReceiver(postgres.WALReceiver{Streaming: true, Paused: true}), ReplicationTopic, ops.Warning, "replay is paused"},
	"transaction ids":            {func(s *postgres.Status) { s.Wraparound.Value.XIDAge = 1_200_000_000 }, WraparoundTopic, ops.Warning, "56% of the transaction ids are used"},
	"multixacts":                 {func(s *postgres.Status) { s.Wraparound.Value.MultixactAge = 1_700_000_000 }, WraparoundTopic, ops.Critical, "79%"},
	"checkpoints":                {func(s *postgres.Status) { s.Checkpoints.Value = postgres.Checkpoints{Timed: 5, Requested: 15} }, CheckpointsTopic, ops.Warning, "75% of the checkpoints came early"},
	"manual checkpoints": {func(s *postgres.Status) {
		s.Checkpoints.Value = postgres.Checkpoints{Timed: 15, Requested: 45, RequestedByCommand: 44}
	}, CheckpointsTopic, ops.OK, ""},
	"few checkpoints":   {func(s *postgres.Status) { s.Checkpoints.Value = postgres.Checkpoints{Requested: 9} }, CheckpointsTopic, ops.OK, ""},
	"hidden statements": {func(s *postgres.Status) { s.Statements.Value.Hidden = 1 }, StatementsTopic, ops.Unknown, "other roles' statements are hidden"},
	"small for Neon":    {func(s *postgres.Status) { s.Size.Value = postgres.Size{BranchBytes: 300 << 20, BranchLimit: 512 << 20} }, SizeTopic, ops.OK, ""},
	"large for Neon":    {func(s *postgres.Status) { s.Size.Value = postgres.Size{BranchBytes: 400 << 20, BranchLimit: 512 << 20} }, SizeTopic, ops.Warning, "400 MB of Neon's limit of 512 MB"},
	"full at Neon":      {func(s *postgres.Status) { s.Size.Value = postgres.Size{BranchBytes: 500 << 20, BranchLimit: 512 << 20} }, SizeTopic, ops.Critical, "500 MB of Neon's limit of 512 MB"},
	"size not read":     {func(s *postgres.Status) { s.Size.Fault = ask.NotReadError() }, SizeTopic, ops.Unknown, "not read in time"},
}

func TestEachStatusConditionMapsToItsSeverityAndSummary(t *testing.T) {
	for name, test := range statusFindingCases {
		t.Run(name, func(t *testing.T) {
			s := healthyStatus()
			test.change(&s)
			for _, f := range findingsForTopics(s, test.topic) {
				hasSummary := strings.HasPrefix(f.Summary, test.summary) && (test.summary == "") == (f.Summary == "")
				if f.Severity != test.severity || !hasSummary {
					t.Errorf("finding = %+v, want %s with %q", f, test.severity, test.summary)
				}
			}
		})
	}
}

func combineChanges(first, second func(*postgres.Status)) func(*postgres.Status) {
	return func(s *postgres.Status) { first(s); second(s) }
}

func withDefaultThresholds(s *postgres.Status) { s.Thresholds = postgres.DefaultThresholds() }

func withBatch(s *postgres.Status) {
	batch := []postgres.Session{{PID: 7, State: "active", QueryAge: 2 * hours, TransactionAge: 2 * hours}}
	s.Activity.Value.LongestQueries, s.Activity.Value.LongestTransactions = batch, batch
}

func withCounters(v postgres.CounterValues) func(*postgres.Status) {
	return func(s *postgres.Status) {
		s.Counters.Value = postgres.Counters{CounterValues: v, SinceReset: 10 * hours}
	}
}

func withRecentCounters(v postgres.CounterValues) func(*postgres.Status) {
	return func(s *postgres.Status) { s.Counters.Value.Recent, s.Counters.Value.RecentPeriod = &v, minutes }
}

func addBackupSession(s *postgres.Status, age ops.Duration) {
	backup := []postgres.Session{{QueryAge: age, TransactionAge: age, IsBackup: true}}
	s.Activity.Value.LongestQueries, s.Activity.Value.LongestTransactions = backup, backup
}

func withBlockedSessions(n int, longest ops.Duration) func(*postgres.Status) {
	return func(s *postgres.Status) {
		s.Locks.Value = postgres.Locks{WaitingSessions: n, Waits: []postgres.LockWait{{Waited: longest}}}
	}
}

func withLockQueue(lockType string) func(*postgres.Status) {
	return func(s *postgres.Status) {
		s.Locks.Value = postgres.Locks{WaitingSessions: 9, Waits: []postgres.LockWait{{Waited: 2 * seconds, LockType: lockType, QueueLength: 9}}}
	}
}

func withReplica(r postgres.Replica) func(*postgres.Status) {
	return func(s *postgres.Status) { s.Replication.Value.Replicas = []postgres.Replica{r} }
}

func withSlot(v postgres.Slot) func(*postgres.Status) {
	return func(s *postgres.Status) { s.Replication.Value.Slots = []postgres.Slot{v} }
}

func withReceiver(r postgres.WALReceiver) func(*postgres.Status) {
	return func(s *postgres.Status) { s.Replication.Value.Receiver = &r }
}

func TestHealthyStatusHasOnlyOKFindings(t *testing.T) {
	findings := StatusFindings(healthyStatus(), postgres.DefaultThresholds())
	for _, f := range findings {
		if f.Severity != ops.OK || f.Summary != "" || f.Fix.Verbatim() != "" {
			t.Errorf("finding = %+v, want OK without summary or fix", f)
		}
	}
	if len(findings) != 15 {
		t.Errorf("topics = %d, want 15", len(findings))
	}
	down := healthyStatus()
	down.Down = &ops.Error{Message: "gone"}
	if got := StatusFindings(down, postgres.DefaultThresholds()); got != nil {
		t.Errorf("findings of a database that is down = %v, want none", got)
	}
}

// A worse figure never gives a better severity.
func TestLongerWaitsNeverLowerStatusSeverity(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ages := rapid.SliceOfN(rapid.Int64Range(0, int64(3*hours)), 2, 2).Draw(t, "ages")
		var ranks []int
		for _, age := range []int64{min(ages[0], ages[1]), max(ages[0], ages[1])} {
			s := healthyStatus()
			withBlockedSessions(2, ops.Duration(age))(&s)
			s.Activity.Value = postgres.Activity{LongestQueries: []postgres.Session{{QueryAge: ops.Duration(age)}}, LongestIdle: []postgres.Session{{StateAge: ops.Duration(age)}}}
			sum := 0
			for _, f := range StatusFindings(s, postgres.DefaultThresholds()) {
				sum += int(f.Severity)
			}
			ranks = append(ranks, sum)
		}
		if ranks[1] < ranks[0] {
			t.Fatalf("ages %v give severities %v, want them not to fall", ages, ranks)
		}
	})
}

func TestCustomStatusThresholdsAreValidatedAndApplied(t *testing.T) {
	if faults := postgres.DefaultThresholds().Validate(); faults != nil {
		t.Errorf("faults of the defaults = %v, want none", faults)
	}
	inverted := postgres.DefaultThresholds()
	inverted.QueryWarning, inverted.WraparoundCritical = time.Hour, 1
	if got := fmt.Sprint(inverted.Validate()); got != "[query_watch must not be above query_bad. transaction_ids_watch must not be above transaction_ids_bad.]" {
		t.Errorf("faults = %s, want both inverted pairs", got)
	}
	s := healthyStatus()
	s.Activity.Value.LongestQueries = []postgres.Session{{QueryAge: 2 * minutes}}
	own := postgres.DefaultThresholds()
	own.QueryWarning, own.QueryCritical, own.SizeCritical = time.Hour, 2*time.Hour, 100<<30
	for _, f := range StatusFindings(s, own) {
		if f.Severity != ops.OK {
			t.Errorf("finding with higher thresholds = %+v, want OK", f)
		}
	}
	s.Size.Value.Bytes = 101 << 30
	if got := fmt.Sprint(StatusFindings(s, own)); !strings.Contains(got, "the database has 101 GB, and its limit is 100 GB") {
		t.Errorf("findings = %s, want one about the size limit", got)
	}
}
