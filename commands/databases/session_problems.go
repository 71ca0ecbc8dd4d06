package databases

import (
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// SessionTopics are the findings that one session can cause together. A forgotten transaction causes all four.
var SessionTopics = []ops.Topic{
	checks.BlockedTopic, checks.LocksTopic, checks.IdleInTransactionTopic, checks.LongestRunningTopic,
}

// maxSessionCauses is how many sessions are problems of their own. The findings sum up the others.
const maxSessionCauses = 3

// SessionProblems returns one problem for each session that causes findings on these topics. The sessions that wait for
// it belong to its problem.
func (s ServerStatus) SessionProblems(topics ...ops.Topic) []command.Item {
	judge := func(status postgres.Status) []ops.Finding {
		findings := checks.StatusFindings(status, status.Thresholds)
		return ops.Filter(findings, func(f ops.Finding) bool { return slices.Contains(topics, f.Topic) })
	}

	var problems []command.Item
	rest, hasProblem := s.Status, worstFinding(judge(s.Status)).Severity >= ops.Warning
	if slices.Contains(topics, checks.IdleInTransactionTopic) {
		problems, rest = s.takePoolProblems()
	}
	rest.Activity.Value.IdlePools = nil

	for _, cause := range listSessionCauses(rest) {
		own, others := splitSessions(rest, cause)
		findings := judge(own)
		if hasProblem && len(problems) < maxSessionCauses && worstFinding(findings).Severity >= ops.Warning {
			problems, rest = append(problems, s.describeCause(cause, findings)), others
		}
	}

	for _, f := range ops.Filter(judge(rest), func(f ops.Finding) bool { return f.Severity > ops.OK }) {
		p := command.NewItem(f)
		p.Question = command.ActivityInfo.Path
		if p.Topic == checks.BlockedTopic || p.Topic == checks.LocksTopic {
			p.Question = command.LocksInfo.Path
		}
		problems = append(problems, p)
	}
	return problems
}

// worstFinding returns the first of the most severe findings.
func worstFinding(findings []ops.Finding) (worst ops.Finding) {
	for _, f := range findings {
		if f.Severity > worst.Severity {
			worst = f
		}
	}
	return worst
}

// listSessionCauses returns the sessions that block others, with their waiters, and then the oldest other sessions.
func listSessionCauses(status postgres.Status) []*postgres.LockTreeNode {
	causes, activity := status.Locks.Value.Tree(), status.Activity.Value
	for _, session := range slices.Concat(activity.LongestIdle, activity.LongestQueries, activity.LongestTransactions) {
		if !slices.ContainsFunc(causes, func(cause *postgres.LockTreeNode) bool { return hasSession(cause, session.PID) }) {
			causes = append(causes, &postgres.LockTreeNode{Session: session})
		}
	}
	return causes
}

func hasSession(node *postgres.LockTreeNode, pid int) bool {
	inBranch := func(waiter *postgres.LockTreeNode) bool { return hasSession(waiter, pid) }
	return node.Session.PID == pid || slices.ContainsFunc(node.Waiters, inBranch)
}

// splitSessions returns a status with only the sessions of a cause, and one with everything else.
func splitSessions(status postgres.Status, cause *postgres.LockTreeNode) (own, others postgres.Status) {
	own = filterSessions(status, func(pid int) bool { return hasSession(cause, pid) })
	own.Locks.Value.WaitingSessions, own.Locks.Value.LockTableUsed = cause.CountWaiters(), 0
	if cause.Wait != nil { // in a deadlock, the root waits too
		own.Locks.Value.WaitingSessions++
	}

	others = filterSessions(status, func(pid int) bool { return !hasSession(cause, pid) })
	others.Locks.Value.WaitingSessions -= own.Locks.Value.WaitingSessions
	return own, others
}

// filterSessions copies the lists, because concurrent requests may share them. Prepared transactions have the pid 0.
func filterSessions(status postgres.Status, keeps func(pid int) bool) postgres.Status {
	keepsSession := func(s postgres.Session) bool { return keeps(s.PID) }
	activity, locks := &status.Activity.Value, &status.Locks.Value

	activity.LongestIdle = ops.Filter(activity.LongestIdle, keepsSession)
	activity.LongestQueries = ops.Filter(activity.LongestQueries, keepsSession)
	activity.LongestTransactions = ops.Filter(activity.LongestTransactions, keepsSession)
	if !keeps(0) {
		activity.PreparedTransactions = nil
	}

	locks.Sessions = ops.Filter(locks.Sessions, keepsSession)
	locks.Waits = ops.Filter(locks.Waits, func(w postgres.LockWait) bool { return keeps(w.PID) })
	locks.ExclusiveLocks = ops.Filter(locks.ExclusiveLocks, func(e postgres.ExclusiveLock) bool { return keeps(e.PID) })
	return status
}

// describeCause says what a session does and whom it blocks. findings are those of the session and its waiters alone.
func (s ServerStatus) describeCause(cause *postgres.LockTreeNode, findings []ops.Finding) command.Item {
	worst, session, waiters := worstFinding(findings), cause.Session, cause.CountWaiters()
	p := command.Item{Topic: worst.Topic, Severity: worst.Severity, Question: command.ActivityInfo.Path}
	if waiters == 0 && cause.Wait == nil {
		p.Title = describeSessionKind(session) + " stays open"
		if session.State == "active" && !session.IsBackup {
			p.Title = "A session has been busy for " + max(session.TransactionAge, session.QueryAge).String()
		}
		p.Headline, p.Advice = answer.Textf("%v.", beginSessionSentence(session)), statementLines(session)
		if !session.IsBackup && !strings.HasPrefix(session.Application, ops.DbbotUser) {
			p.Buttons = EndSessionButtons(s.Asker, s.Target, session)
			p.Advice = append(p.Advice, ExplainMissingButton(s.Target, session)...)
		}
		return p
	}

	p.Question, p.Buttons = command.LocksInfo.Path, endBlockerButtons(s.Asker, s.Target, []*postgres.LockTreeNode{cause})
	isQueue := func(f ops.Finding) bool { return f.Topic == checks.BlockedTopic && f.Fix != nil }
	queueIndex, best := slices.IndexFunc(findings, isQueue), checks.FindBestSessionToEnd(cause)
	keepsLock := session.PID == 0 || strings.HasPrefix(session.State, "idle") || hasLongDirectWait(cause)
	takeTurns := queueIndex >= 0 && !keepsLock
	if takeTurns {
		worst = findings[queueIndex]
	}
	if takeTurns || best == nil || cause.Wait != nil { // no single session is to blame
		described := command.NewItem(worst)
		p.Headline, p.Advice = described.Headline, described.Advice
		return p
	}

	blocked := ops.FormatCount(waiters, "session")
	p.Title = describeSessionKind(session) + " blocks " + blocked
	p.Headline = answer.Textf("%v, and blocks %s%s for %s.",
		beginSessionSentence(session), blocked, ops.Plural(waiters, "", ", the longest"), cause.LongestWait())
	switch {
	case session.PID == 0:
		p.Advice = []answer.Text{preparedTransactionLine(session)}
	case best.Session.Purpose != "":
		p.Advice = ExplainMissingButton(s.Target, best.Session)
	case best != cause:
		p.Advice = suggestSessionToEnd([]*postgres.LockTreeNode{cause})
	}
	return p
}

// maxLockTurn is far longer than a session holds a lock that many sessions take in turn.
const maxLockTurn = ops.Duration(10 * time.Second)

// hasLongDirectWait reports whether somebody has waited long for this very transaction.
func hasLongDirectWait(holder *postgres.LockTreeNode) bool {
	return slices.ContainsFunc(holder.Waiters, func(w *postgres.LockTreeNode) bool {
		return w.Wait.LockType == "transactionid" && w.Wait.Waited > maxLockTurn
	})
}

func isIdleInTransaction(s postgres.Session) bool {
	return strings.HasPrefix(s.State, "idle in transaction")
}

// DescribeForgottenTransaction returns a sentence if a session is idle in a transaction, except a backup's or dbbot's.
func DescribeForgottenTransaction(s postgres.Session) (sentence string, isForgotten bool) {
	if !isIdleInTransaction(s) || s.IsBackup || strings.HasPrefix(s.Application, ops.DbbotUser) {
		return "", false
	}
	return beginSessionSentence(s).String() + ".", true
}

func describeSessionKind(s postgres.Session) string {
	switch {
	case s.PID == 0:
		return "A prepared transaction"
	case s.IsBackup:
		return "A backup's transaction"
	case isIdleInTransaction(s):
		return "An idle transaction"
	case s.State == "active":
		return "A running query"
	}
	return "A session"
}

// beginSessionSentence begins a sentence: "Session 4242 (ana via psql) has left a transaction open for 14 min".
func beginSessionSentence(s postgres.Session) answer.Text {
	if s.PID == 0 {
		return answer.PlainText("A prepared transaction is still open")
	}

	subject := answer.Textf("Session %d", s.PID)
	if s.User != "" {
		subject = answer.Textf("%v (%s)", subject, clientName(s.User, s.Application).Text)
	}

	state := "holds a lock"
	switch {
	case isIdleInTransaction(s):
		state = "has left a transaction open for " + max(s.TransactionAge, s.StateAge).String()
	case s.State == "active" && s.TransactionAge > 2*s.QueryAge:
		state = "has been in a transaction for " + s.TransactionAge.String()
	case s.State == "active":
		state = "has been running a query for " + s.QueryAge.String()
	case s.State == "idle":
		state = "has been idle with a lock for " + s.StateAge.String()
	}
	return answer.Textf("%v %s", subject, state)
}

func statementLines(s postgres.Session) []answer.Text {
	if s.Query == "" {
		return nil
	}
	return []answer.Text{{literalQuery(s.Query)}}
}
