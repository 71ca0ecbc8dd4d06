package causes

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// The shortest timeouts of Prisma and the drivers are some seconds. These ages are far below the limits of the status.
const (
	minBlockedAge = ops.Duration(time.Second)
	minBusyAge    = ops.Duration(5 * time.Second)
)

func formatSession(s postgres.Session) string {
	if s.PID == 0 {
		return "A prepared transaction"
	}
	return fmt.Sprintf("Session %d (%s)", s.PID, answer.ShortName(cmp.Or(s.Application, s.User, "hidden")))
}

func describeState(s postgres.Session) answer.Text {
	switch {
	case strings.HasPrefix(s.State, "idle in transaction"):
		return answer.Textf("has left a transaction open for %s", s.StateAge)
	case s.State == "idle":
		return answer.Textf("has been idle for %s", s.StateAge)
	case s.State == "active" && s.Query != "":
		return answer.Textf("has been running %v for %s", answer.LiteralSpan(ops.Printable(string(s.Query), answer.MaxQueryRunes)), s.QueryAge)
	}
	return answer.PlainText("holds a lock")
}

// judgeBlockers looks for what makes a statement slow: a lock, load, or the statement itself.
func (i inquiry) judgeBlockers() evidence {
	sessions := i.judgeSessions("active")
	_, isBlocked := i.findBlocker()
	if !i.Plan.GivenAsSQL || isBlocked {
		return sessions
	}

	if fault := i.Plan.Fault; fault != nil {
		sessions.text = answer.Textf("%v The statement was not planned. %v", sessions.text, command.Sentence(fault.Message))
		sessions.fix = answer.Textf("Type %v and the whole statement.", answer.LiteralSpan("/db explain"))
		return sessions
	}

	explain := answer.Button{Name: "Explain statement", Call: command.ExplainInfo.Call(i.pasted.Names["statement"], i.target().Database)}
	remarks := i.Plan.Remarks()
	if len(remarks) == 0 {
		sessions.text = answer.Textf("%v dbbot found no index that would help this statement.", sessions.text)
		sessions.weight, sessions.buttons = max(sessions.weight, hasNames), append(sessions.buttons, explain)
		sessions.fix = answer.PlainText("Let it read fewer rows, or raise its timeout.")
		return sessions
	}

	plan := newEvidence(fitsError, "%s", remarks[0].Problem)
	plan.fix, plan.buttons, plan.severity = remarks[0].Fix, []answer.Button{explain}, sessions.severity
	if index := remarks[0].Index; index.SQL != "" {
		plan.title = "The statement timed out, and an " + databases.DescribeMissingIndex(index)
	}
	return plan
}

// judgeBusySessions also looks for open transactions, because each of them keeps a connection of its pool.
func (i inquiry) judgeBusySessions() evidence {
	return i.judgeSessions("active", "idle in transaction", "idle in transaction (aborted)")
}

func (i inquiry) judgeSessions(busyStates ...string) evidence {
	if fault := cmp.Or(i.Status.Locks.Fault, i.Facts.Sessions.Fault); fault != nil {
		return newUnreadEvidence(fault)
	}
	if blocker, found := i.findBlocker(); found {
		return blocker
	}
	if load, found := i.findProblem(checks.LoadTopic); found {
		load.title, load.isIndirect = i.databaseName()+" is under high load", true
		return load
	}

	isFull := func(pool postgres.IdlePool) bool {
		return checks.PoolFinding(pool, i.Status.Thresholds).Severity >= ops.Warning
	}
	if pool, found := i.findProblem(checks.IdleInTransactionTopic); found && slices.ContainsFunc(i.Status.Activity.Value.IdlePools, isFull) {
		return pool
	}

	sessions := i.Facts.Sessions.Value
	index := slices.IndexFunc(sessions.Longest, func(s postgres.BusySession) bool {
		isOfApplication := s.IsClient() && !strings.HasPrefix(s.Application, ops.DbbotUser) && s.Application != "pg_dump"
		isBusy := slices.Contains(busyStates, s.State) && s.Purpose != postgres.AdvisoryWaiter
		return isOfApplication && isBusy && s.StateAge >= minBusyAge
	})
	if index >= 0 {
		longest := sessions.Longest[index].Session
		busy := newEvidence(fitsError, "%s %v.", formatSession(longest), describeState(longest))
		if len(i.Status.Locks.Value.AllWaitersOf(longest.PID)) == 0 {
			busy.text = answer.Textf("%v It blocks nobody.", busy.text)
		}

		busy.buttons = databases.EndSessionButtons(i.asker, i.target(), longest)
		busy.lines = databases.ExplainMissingButton(i.target(), longest)
		return busy
	}

	if slow, found := i.findSlowStatement(); found && !i.Plan.GivenAsSQL {
		return slow
	}

	switch standbys := databases.DescribeStandbys(i.Status.Locks.Value); {
	case len(standbys) > 0:
		return newEvidence(excluded, "%v No other session is blocked now.", standbys[0])
	case sessions.Hidden > 0:
		return newEvidence(excluded, "No session is blocked now. dbbot's role may not see what the sessions run.")
	case slices.Contains(busyStates, "idle in transaction"):
		return newEvidence(excluded, "No session is blocked now, no query runs long, and no transaction is left open.")
	}
	return newEvidence(excluded, "No session is blocked now, and no query runs long.")
}

// findSlowStatement looks for a statement that has ended, because people paste a timeout after it has happened.
func (i inquiry) findSlowStatement() (_ evidence, found bool) {
	statements := i.Status.Statements.Value
	long := ops.Filter(statements.Slow, func(s postgres.Statement) bool { return s.MaxTime >= postgres.MinOutlierTime })
	if _, hasProblem := i.findProblem(lockTopics...); hasProblem || len(long) == 0 {
		return evidence{}, false
	}

	longest := slices.MaxFunc(long, func(a, b postgres.Statement) int { return cmp.Compare(a.MaxTime, b.MaxTime) })
	line, buttons := databases.DescribeSlowStatement(longest, i.Status)
	slow := newEvidence(fitsError, "No session is blocked now. The slowest statement took %v", line)
	slow.buttons = buttons
	if statements.SlowPeriod > recentStartAge { // it may have run long before the error
		slow.weight = hasNames
	}
	return slow, true
}

func (i inquiry) findBlocker() (_ evidence, found bool) {
	tree := i.Status.Locks.Value.Tree()
	index := slices.IndexFunc(tree, func(root *postgres.LockTreeNode) bool { return root.LongestWait() >= minBlockedAge })
	if index < 0 {
		return evidence{}, false
	}

	root := tree[index]
	waiters := ops.FormatCount(root.CountWaiters(), "session")
	blocker := newEvidence(fitsError, "%s %v. Others have been waiting for its lock for %s, and keep their connections meanwhile.",
		formatSession(root.Session), describeState(root.Session), root.LongestWait())
	blocker.title = fmt.Sprintf("%s blocks %s on %s", formatSession(root.Session), waiters, i.databaseName())
	blocker.isIndirect = true
	blocker.fix = answer.PlainText("Let it finish, or end it.")

	if problem, isProblem := i.findProblem(checks.BlockedTopic); isProblem {
		blocker.severity = problem.severity
	}
	if best := checks.FindBestSessionToEnd(root); best != nil && root.Wait == nil {
		blocker.buttons = databases.EndSessionButtons(i.asker, i.target(), best.Session)
		blocker.lines = databases.ExplainMissingButton(i.target(), best.Session)
	}
	return blocker, true
}

func (i inquiry) judgeDeadlocks() evidence {
	if fault := i.Status.Counters.Fault; fault != nil {
		return newUnreadEvidence(fault)
	}

	counted := newEvidence(excluded, "PostgreSQL has counted no deadlock.")
	if deadlocks := i.Status.Counters.Value.Deadlocks; deadlocks > 0 {
		counted = newEvidence(hasNames, "PostgreSQL has counted %s since its statistics were reset.", ops.FormatCount(int(deadlocks), "deadlock"))
	}
	if isolation := i.findSettings("default_transaction_isolation"); len(isolation) > 0 {
		return newEvidence(hasNames, "%v Conflicts are expected with %v.", counted.text, listItems(isolation, formatSetting))
	}
	return counted
}
