package checks

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// minLockQueue is the number of sessions that must wait for one lock at the same time before the queue is reported. The value is
// dbbot's own choice.
const minLockQueue = 5

// lockQueue is a kind of lock that many sessions take in turn. Ending its holder does not help, because the next session takes its place.
type lockQueue struct {
	isAlwaysQueue bool // nobody holds such a lock for long
	summary, fix  string
}

var (
	rowQueue = lockQueue{
		summary: "%d sessions wait for the same row%s",
		fix:     "Keep transactions that change this row short, or split it into several rows.",
	}
	lockQueues = map[string]lockQueue{
		"tuple": rowQueue, "transactionid": rowQueue,
		"notify": {
			isAlwaysQueue: true, summary: "%d commits wait for their turn to send a NOTIFY%s",
			fix: "Only one transaction with a NOTIFY commits at a time. " +
				"Send fewer notifications, or write the events to a table. Terminating a session does not help.",
		},
		"extend": {
			isAlwaysQueue: true, summary: "%d sessions wait to add pages to the same table%s",
			fix: "Insert the rows in batches. Terminating a session does not help.",
		},
		"advisory": {
			summary: "%d sessions wait for the same advisory lock%s",
			fix:     "If one session holds the lock for long, end that session. Otherwise make the work shorter, or use more locks.",
		},
	}
)

func judgeBlockedSessions(f *ops.Finding, l postgres.Locks, t postgres.Thresholds) {
	if len(l.Waits) == 0 {
		return
	}
	longest, longestQueue := l.Waits[0].Waited, postgres.LockWait{}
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
		ops.FormatCount(l.WaitingSessions, "session"), waitFor, longest, describeBlocker(l))
}

// describeBlocker names the session whose end would free most of the waiting sessions. l must have at least one wait.
func describeBlocker(l postgres.Locks) string {
	best := FindBestSessionToEnd(l.Tree()[0])
	if best == nil || best.Session.PID == 0 { // PID 0 is a prepared transaction
		return ""
	}
	return fmt.Sprintf(" (by session %d)", best.Session.PID)
}

// FindBestSessionToEnd returns the session whose end costs least and frees most sessions. Usually that is l itself. If l is working, and
// one of its waiters wants to lock a whole table while most other sessions queue behind that waiter, the result is the waiter:
// its command has not begun and can be repeated. The result is nil if ending one session would not help: when many sessions
// update the same row in turn, another one holds the row a moment later.
func FindBestSessionToEnd(l *postgres.LockTreeNode) *postgres.LockTreeNode {
	isIdle := strings.HasPrefix(l.Session.State, "idle in transaction")
	if !isIdle {
		for _, w := range l.Waiters {
			hasMostWaiters := w.CountWaiters() > 0 && 2*w.CountWaiters() >= l.CountWaiters()-1
			if w.Wait.LockType == "relation" && hasMostWaiters {
				return w
			}
		}
	}
	hasQueue := slices.ContainsFunc(l.Waiters, func(w *postgres.LockTreeNode) bool { return lockQueues[w.Wait.LockType].isAlwaysQueue })
	if hasQueue && !isIdle {
		return nil
	}
	longest := l.LongestWait()
	isShortWait := longest > 0 && longest < ops.Duration(time.Second)
	if isShortWait && l.CountWaiters() >= minLockQueue {
		return nil
	}
	return l
}

// judgeHeldLocks judges tables that are locked even for readers, and the fill level of the lock table. judgeBlockedSessions judges the
// sessions that wait for a lock.
func judgeHeldLocks(f *ops.Finding, l postgres.Locks, t postgres.Thresholds) {
	f.StopsCustomers = true
	if len(l.ExclusiveLocks) > 0 {
		e := l.ExclusiveLocks[0]
		addProblemIfOlder(f, e.TransactionAge, t.BlockedWarning, t.TransactionCritical, nil,
			"%s locked against all reads and writes, by a transaction open for %s",
			ops.Plural(len(l.ExclusiveLocks), "a table is", "tables are"), e.TransactionAge)
	}
	usedPercent := ops.Percent(int64(l.LockTableUsed), int64(max(l.LockTableSize, 1)))
	top := l.TopLockHolder
	fix := ops.Textf("End session %d, %s, which holds %d locks. Then raise max_locks_per_transaction and restart the server.",
		top.PID, ops.Printable(top.Application, maxNameLength), top.Locks)
	addProblemIfAbove(f, usedPercent, usageWarningPercent, usageCriticalPercent, fix,
		"the server's lock table is %.0f%% full. When it is full, statements fail (max_locks_per_transaction)", usedPercent)
}
