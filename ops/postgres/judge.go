package postgres

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// StatusFindings judges each topic of a status, in the order of the report. It does no I/O. It returns nil if the database is
// down, because Status.Down has the reason.
func StatusFindings(s Status, t Thresholds) []ops.Finding {
	if s.Down != nil {
		return nil
	}
	return s.Server.Value.adaptFindings(slices.Concat([]ops.Finding{
		judgeReading(ServerTopic, s.Server, func(f *ops.Finding, v Server) { v.judge(f, t) }),
		judgeReading(RoleTopic, s.Server, func(*ops.Finding, Server) {}),
		judgeReading(BlockedTopic, s.Locks, func(f *ops.Finding, v Locks) { v.judgeBlockedSessions(f, t) }),
		judgeReading(LocksTopic, s.Locks, func(f *ops.Finding, v Locks) { v.judgeHeldLocks(f, t) }),
		judgeReading(IdleInTransactionTopic, s.Activity, func(f *ops.Finding, v Activity) { v.judgeIdle(f, t, s.GrantMonitorSQL()) }),
		judgeReading(LongestRunningTopic, s.Activity, func(f *ops.Finding, v Activity) {
			v.judgeLongRunning(f, t, s.Locks.Value, s.GrantMonitorSQL())
		}),
		judgeReading(ConnectionsTopic, s.Connections, func(f *ops.Finding, v Connections) { v.judge(f, t, s.GrantMonitorSQL()) }),
		judgeReading(ReplicationTopic, s.Replication, func(f *ops.Finding, v Replication) { v.judge(f, t, s.GrantMonitorSQL()) }),
		judgeReading(ThroughputTopic, s.Counters, func(f *ops.Finding, v Counters) { v.judgeRollbacks(f, t) }),
		judgeReading(CacheTopic, s.Counters, func(f *ops.Finding, v Counters) { v.judgeCache(f, t) }),
		judgeReading(SizeTopic, s.Size, func(f *ops.Finding, v Size) { v.judge(f, t) }),
		judgeReading(WraparoundTopic, s.Wraparound, func(f *ops.Finding, v Wraparound) { v.judge(f, t) }),
		judgeReading(CheckpointsTopic, s.Checkpoints, func(f *ops.Finding, v Checkpoints) { v.judge(f, t) }),
		judgeReading(DeadlocksAndTempFilesTopic, s.Counters, func(f *ops.Finding, v Counters) { v.judgeDeadlocksAndTempFiles(f, t) }),
		judgeReading(StatementsTopic, s.Statements, func(f *ops.Finding, v Statements) { v.judge(f, s.GrantMonitorSQL()) }),
	}, s.LoadFindings(t), s.latentRiskFindings(t)))
}

// findingsForTopics returns only the findings on these topics, with the thresholds of the database.
func findingsForTopics(s Status, topics ...ops.Topic) []ops.Finding {
	return slices.DeleteFunc(StatusFindings(s, s.Thresholds), func(f ops.Finding) bool { return !slices.Contains(topics, f.Topic) })
}

// judgeReading returns a finding that begins as OK and that judge can make worse. If the reading has a fault, the severity is
// Unknown.
func judgeReading[T any](topic ops.Topic, r Reading[T], judge func(*ops.Finding, T)) ops.Finding {
	isNotInstalled := r.Fault != nil && errors.Is(r.Fault, ErrNoStatStatements)
	if isNotInstalled { // the people who run the server decided so, and nothing has failed
		return ops.Finding{Topic: topic, Summary: r.Fault.Message, Fix: r.Fault.HintText()}
	}
	return CheckReading(topic, r, func(v T) ops.Finding {
		f := ops.Finding{Severity: ops.OK}
		judge(&f, v)
		return f
	})
}

// addProblem adds a problem to a finding. The most severe problem counts: a less severe one is dropped, and the summaries of
// equally severe ones are joined.
func addProblem(f *ops.Finding, severity ops.Severity, fix ops.Text, summary string, args ...any) {
	summary = fmt.Sprintf(summary, args...)
	switch {
	case severity > f.Severity:
		f.Severity, f.Summary, f.Fix = severity, summary, fix
	case severity == f.Severity && severity != ops.OK:
		f.Summary += "; " + summary
		if f.Fix == nil {
			f.Fix = fix
		}
	}
}

// addProblemIfAbove adds a problem if a value has reached the threshold for a warning or for a critical finding.
func addProblemIfAbove(f *ops.Finding, value, warning, critical float64, fix ops.Text, summary string, args ...any) {
	switch {
	case value >= critical:
		addProblem(f, ops.Critical, fix, summary, args...)
	case value >= warning:
		addProblem(f, ops.Warning, fix, summary, args...)
	}
}

func addProblemIfOlder(f *ops.Finding, age ops.Duration, warning, critical time.Duration, fix ops.Text, summary string, args ...any) {
	addProblemIfAbove(f, time.Duration(age).Seconds(), warning.Seconds(), critical.Seconds(), fix, summary, args...)
}

// crashWarningPeriod is how long a status warns about a crash. The value is dbbot's own choice.
const crashWarningPeriod = ops.Duration(24 * time.Hour)

// HasCrashed reports whether a crash has ended all sessions lately.
func (s Server) HasCrashed() bool { return s.SinceCrash > 0 && s.SinceCrash < crashWarningPeriod }

func (s Server) judge(f *ops.Finding, t Thresholds) {
	switch {
	case s.HasCrashed():
		fix := "Check the server's log for the cause, often a lack of memory."
		if s.EmptiedTables.Count > 0 {
			fix += " The crash emptied the unlogged " + ops.Plural(s.EmptiedTables.Count, "table ", "tables ") + s.EmptiedTables.String() + "."
		}
		addProblem(f, ops.Warning, ops.Words(fix), "PostgreSQL crashed and recovered %s ago, which ended all sessions",
			s.SinceCrash)
	case time.Duration(s.Uptime) < t.RestartWarning:
		addProblem(f, ops.Warning, ops.Words("If nobody restarted the server, check its log."), "started %s ago", s.Uptime)
	}
	if n := majorVersion(s.Version); n < oldestVersion {
		addProblem(f, ops.Warning, nil, "dbbot is not tested with PostgreSQL %d, only with %d to %d", n, oldestVersion,
			newestVersion)
	}
}

// usableXIDs is the greatest possible age of the oldest row, in transaction ids, before PostgreSQL stops accepting writes:
// half of 2^32, less the three million ids that it reserves (PostgreSQL manual, 25.1.5).
const usableXIDs = math.MaxInt32 - 3_000_000

// UsedPercent is the used share of the transaction ids or of the multixact ids, whichever is greater.
func (w Wraparound) UsedPercent() float64 { return percent(max(w.XIDAge, w.MultixactAge), usableXIDs) }

func (w Wraparound) judge(f *ops.Finding, t Thresholds) {
	first := ops.Words("Find out what prevents the freezing of rows.")
	if w.FreezeBlocker != nil && w.FreezeBlocker.isOverdue(t, nil) {
		blocker := w.FreezeBlocker.describe() + w.BlockerDatabaseSuffix()
		first = ops.Textf("First, %s must release old rows. %v", blocker, w.FreezeBlocker.releaseHint())
	}
	fix := ops.Textf("%v Then run %v%s. Leave out FREEZE, because it takes longer.",
		first, ops.Code("VACUUM"), w.databaseSuffix())
	addProblemIfAbove(f, w.UsedPercent(), t.WraparoundWarning, t.WraparoundCritical, fix,
		"%.0f%% of the transaction ids are used%s. At 100%%, PostgreSQL refuses writes", w.UsedPercent(), w.databaseSuffix())
}

// BlockerDatabaseSuffix names the database of a blocking session or prepared transaction, which can only be ended from there. It is
// empty if that is this database.
func (w Wraparound) BlockerDatabaseSuffix() string {
	b := w.FreezeBlocker
	isTransaction := b != nil && (b.Kind == VacuumBlockerSession || b.Kind == VacuumBlockerPrepared)
	if !isTransaction {
		return ""
	}
	return w.databaseSuffix()
}

// databaseSuffix names the oldest database. It is empty if that is this database.
func (w Wraparound) databaseSuffix() string {
	return wrapName(" in the database ", w.OldestDatabase, "")
}

// wrapName puts text before and after a name. It is empty if the name is.
func wrapName(before, name, after string) string {
	if name == "" {
		return ""
	}
	return before + ops.Printable(name, maxNameLength) + after
}

// judge compares the size with size_bad and with Neon's limit. PostgreSQL cannot tell how much space is left on a disk.
func (s Size) judge(f *ops.Finding, t Thresholds) {
	if t.SizeCritical > 0 && int64(s.Bytes) >= t.SizeCritical {
		addProblem(f, ops.Critical, ops.Words("Delete data, or raise size_bad."),
			"the database has %s, and its limit is %s", s.Bytes, ops.Bytes(t.SizeCritical))
	}
	addProblemIfAbove(f, percent(int64(s.BranchBytes), int64(s.BranchLimit)), usageWarningPercent, usageCriticalPercent,
		ops.Words("Drop or truncate unused tables, or choose a larger plan in Neon's console."),
		"%s of Neon's limit of %s are used. At the limit, every INSERT fails", s.BranchBytes, s.BranchLimit)
}

func (c Checkpoints) judge(f *ops.Finding, t Thresholds) {
	countedCheckpoints := c.Timed + c.Requested - c.RequestedByCommand
	if countedCheckpoints >= t.CheckpointsMin && c.RequestedPercent() >= t.CheckpointsWarning {
		addProblem(f, ops.Warning, ops.Words("Raise max_wal_size."),
			"%.0f%% of the checkpoints came early, because of much WAL", c.RequestedPercent())
	}
}

func (s Statements) judge(f *ops.Finding, grant string) {
	if s.Hidden > 0 {
		addProblem(f, ops.Unknown, ops.SQL(grant), "other roles' statements are hidden")
	}
}

func (c Connections) judge(f *ops.Finding, t Thresholds, grantSQL string) {
	fix := ops.Words("End idle sessions, or put a connection pooler in front of the applications.")
	addProblemIfAbove(f, percent(int64(c.Used), int64(c.UsableSlots())), t.ConnectionsWarning, t.ConnectionsCritical, fix,
		"%d of %d usable connections are in use", c.Used, c.UsableSlots())
	if c.DatabaseLimit > 0 {
		addProblemIfAbove(f, percent(int64(c.InThisDatabase), int64(c.DatabaseLimit)), t.ConnectionsWarning, t.ConnectionsCritical, fix,
			"this database uses %d of its %d connections", c.InThisDatabase, c.DatabaseLimit)
	}
	for _, r := range c.RoleLimits {
		if r.Sessions > 0 {
			addProblemIfAbove(f, percent(int64(r.Sessions), int64(max(r.Limit, 1))), t.ConnectionsWarning, t.ConnectionsCritical,
				ops.Textf("End its idle sessions, or raise its limit: %v", alterRole(r.User, "CONNECTION LIMIT …")),
				"role %s uses %d of its %d connections", ops.Printable(r.User, maxNameLength), r.Sessions, r.Limit)
		}
	}
	c.judgeExpiredLogins(f)
	judgeHiddenSessions(f, c.Hidden, grantSQL)
}

// never is an age that nothing reaches.
const never time.Duration = math.MaxInt64

// judgeLongRunning judges the longest query, the oldest transaction and the oldest prepared transaction. Work that blocks
// nobody is never critical: a backup or a batch may take hours.
func (a Activity) judgeLongRunning(f *ops.Finding, t Thresholds, locks Locks, grantSQL string) {
	unlessHarmless := func(s Session, critical time.Duration) time.Duration {
		if !strings.HasPrefix(s.State, "idle") && !locks.isBlocker(s.PID) {
			return never
		}
		return critical
	}

	if len(a.LongestQueries) > 0 && !a.LongestQueries[0].IsBackup {
		q := a.LongestQueries[0]
		addProblemIfOlder(f, q.QueryAge, t.QueryWarning, unlessHarmless(q, t.QueryCritical), nil, "a query has been running for %s", q.QueryAge)
	}
	if len(a.LongestTransactions) > 0 {
		x := a.LongestTransactions[0]
		warning, critical := t.TransactionWarning, unlessHarmless(x, t.TransactionCritical)
		if x.IsBackup {
			warning, critical = t.TransactionCritical, never
		}
		addProblemIfOlder(f, x.TransactionAge, warning, critical, nil, "a transaction has been open for %s", x.TransactionAge)
	}
	if len(a.PreparedTransactions) > 0 {
		p := a.PreparedTransactions[0]
		addProblemIfOlder(f, p.Age, t.TransactionWarning, t.TransactionCritical,
			ops.Textf("%v COMMIT PREPARED would complete it.", ops.SQL(p.RollbackSQL())),
			"a prepared transaction has been open for %s%s", p.Age, wrapName(" (", p.Name, ")"))
	}
	a.judgeVisibility(f, grantSQL)
}

func (a Activity) judgeIdle(f *ops.Finding, t Thresholds, grant string) {
	if len(a.LongestIdle) > 0 {
		i := a.LongestIdle[0]
		addProblemIfOlder(f, i.StateAge, t.IdleWarning, t.IdleCritical,
			ops.Words("The session keeps its locks and dead rows until it ends."),
			"a session has been idle in a transaction for %s", i.StateAge)
	}
	a.judgeVisibility(f, grant)
}

func (a Activity) judgeVisibility(f *ops.Finding, grant string) {
	judgeHiddenSessions(f, a.Hidden, grant)
	if a.UntrackedCount > 0 {
		addProblem(f, ops.Unknown, AlterSystem("track_activities = on"),
			"activity of %s is unknown, because track_activities is off", ops.FormatCount(a.UntrackedCount, "session"))
	}
}

func judgeHiddenSessions(f *ops.Finding, sessions int, grant string) {
	if sessions > 0 {
		addProblem(f, ops.Unknown, ops.SQL(grant), "dbbot cannot see the activity of %s", ops.FormatCount(sessions, "session"))
	}
}

func (l Locks) judgeBlockedSessions(f *ops.Finding, t Thresholds) {
	if len(l.Waits) == 0 {
		return
	}
	longest, longestQueue := l.Waits[0].Waited, LockWait{}
	for _, w := range l.Waits {
		_, isQueue := lockQueues[w.LockType]
		if isQueue && w.QueueLength > longestQueue.QueueLength {
			longestQueue = w
		}
	}
	if longestQueue.QueueLength >= minLockQueue {
		// Each session waits for the next one only, again and again, so the age of its statement counts.
		for _, s := range l.Sessions {
			if s.WaitEventType == "Lock" {
				longest = max(longest, s.QueryAge)
			}
		}
		queue := lockQueues[longestQueue.LockType]
		if queue.isAlwaysQueue {
			severity := ops.Warning
			if longest >= ops.Duration(t.BlockedCritical) {
				severity = ops.Critical
			}
			table := wrapName(" of ", longestQueue.Relation, "")
			addProblem(f, severity, ops.Words(queue.fix), queue.summary+", the longest for %s", longestQueue.QueueLength,
				table, longest)
			return
		}
		addProblem(f, ops.Warning, ops.Words(queue.fix), queue.summary, longestQueue.QueueLength,
			wrapName(" of ", longestQueue.Relation, ""))
	}
	waitFor := ops.Plural(l.WaitingSessions, "is blocked", "are blocked, the longest")
	addProblemIfOlder(f, longest, t.BlockedWarning, t.BlockedCritical, nil, "%s %s for %s%s",
		ops.FormatCount(l.WaitingSessions, "session"), waitFor, longest, l.blockerHint())
}

// isBlocker reports whether another session waits for this one.
func (l Locks) isBlocker(pid int) bool {
	return slices.ContainsFunc(l.Waits, func(w LockWait) bool { return slices.Contains(w.BlockerPIDs, pid) })
}

// blockerHint names the session whose end would free most of the waiting sessions. l must have at least one wait.
func (l Locks) blockerHint() string {
	best := l.Tree()[0].BestSessionToEnd()
	if best == nil || best.Session.PID == 0 { // PID 0 is a prepared transaction
		return ""
	}
	return fmt.Sprintf(" (by session %d)", best.Session.PID)
}

// minLockQueue is the number of sessions that must wait for one lock at the same time before the queue is reported. The value is
// dbbot's own choice.
const minLockQueue = 5

// judgeHeldLocks judges tables that are locked even for readers, and the fill level of the lock table. judgeBlockedSessions judges the
// sessions that wait for a lock.
func (l Locks) judgeHeldLocks(f *ops.Finding, t Thresholds) {
	f.StopsCustomers = true
	if len(l.ExclusiveLocks) > 0 {
		e := l.ExclusiveLocks[0]
		addProblemIfOlder(f, e.TransactionAge, t.BlockedWarning, t.TransactionCritical, nil,
			"%s locked against all reads and writes, by a transaction open for %s",
			ops.Plural(len(l.ExclusiveLocks), "a table is", "tables are"), e.TransactionAge)
	}
	usedPercent := percent(int64(l.LockTableUsed), int64(max(l.LockTableSize, 1)))
	top := l.TopLockHolder
	fix := ops.Textf("End session %d, %s, which holds %d locks. Then raise max_locks_per_transaction and restart the server.",
		top.PID, ops.Printable(top.Application, maxNameLength), top.Locks)
	addProblemIfAbove(f, usedPercent, usageWarningPercent, usageCriticalPercent, fix,
		"the server's lock table is %.0f%% full. When it is full, statements fail (max_locks_per_transaction)", usedPercent)
}
