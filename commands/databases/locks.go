package databases

import (
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/backends"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

func LocksCommand(read ReadFunc[postgres.Status]) command.Command {
	return newReportCommand("Locks", command.LocksInfo, command.ReportQuestion{OKTitle: "No session is blocked for long"}, read, reportLocks)
}

// reportLocks shows all waiting sessions of a database as a tree, with buttons that end the sessions that block the others.
// People who ask for locks want to see even short waits.
func reportLocks(asker command.Asker, status postgres.Status) command.Report {
	s, locks := ServerStatus{Target: status.Target, Asker: asker, Status: status}, status.Locks.Value
	r := command.Report{ReportHeader: status.ReportHeader, Problems: s.SessionProblems(checks.BlockedTopic, checks.LocksTopic)}

	tree := locks.Tree()
	lines, buttons := DescribedPIDs{}.lockTreeLines(tree, maxLockTreeLines), endBlockerButtons(asker, status.Target, tree)
	r.OverviewLines = lines
	shortTree := r.Short.AddParagraph(ops.NoSeverity, firstRows(lines)...)
	if len(lines) > maxShortRows {
		r.Footnote = "the details list the other blocked sessions"
	}

	switch {
	case status.Locks.Fault != nil:
	case locks.WaitingSessions == 0:
		r.Fact = "no session is blocked"
	case len(r.Problems) == 0:
		r.Fact, shortTree.Buttons = describeWaitingCount(locks.WaitingSessions)+", for a moment", buttons
	}

	for _, f := range checks.StatusFindings(status, status.Thresholds) {
		switch {
		case f.Topic == checks.BlockedTopic:
			// The tree comes last. If there is not enough space, only the end of the tree is missing.
			section := command.FindingFacts{OkSummary: answer.Textf("%s", r.Fact), AlwaysLines: append(suggestSessionToEnd(tree), lines...)}.BuildSection(f)
			section.Buttons = buttons
			r.Sections = append(r.Sections, section)
		case f.Topic == checks.LocksTopic && (f.Severity != ops.OK || locks.WaitingSessions == 0): // otherwise the tree shows it
			r.Sections = append(r.Sections, s.FindingFacts(f, nil).BuildSection(f))
		}
	}

	addAdvisoryLocks(&r, status)
	if n := status.Counters.Value.Deadlocks; n > 0 {
		r.Notes = []answer.Text{answer.Textf("%s%s. The server's log shows both statements of each deadlock.",
			ops.FormatCount(int(n), "deadlock"), ops.AgoIfKnown(status.Counters.Value.SinceReset, " since the statistics were reset "))}
	}
	return r
}

// addAdvisoryLocks notes the idle holders of advisory locks, and the few sessions that wait for one.
func addAdvisoryLocks(r *command.Report, status postgres.Status) {
	locks := status.Locks.Value
	lines := DescribeStandbys(locks)
	if holders := locks.IdleAdvisoryHolders; len(holders) > 0 && locks.WaitingSessions == 0 {
		holder := holders[0]
		typed := answer.LiteralSpan(FormatSignalCommand(backends.TerminateSession, status.Target, holder.PID))
		lines = append(lines, answer.Textf(
			"Session %d (%s) is idle and holds an advisory lock. If that is not on purpose, type %v.",
			holder.PID, clientName(holder.User, holder.Application).Text, typed))
	}
	if len(lines) == 0 {
		return
	}

	r.Sections = append(r.Sections, answer.Section{
		ID: "advisory_locks", Title: "Advisory locks", Summary: answer.JoinTexts(" ", lines...),
		Lines: ops.Map(locks.IdleAdvisoryHolders, DescribedPIDs{}.formatSessionOnce),
	})
	if locks.WaitingSessions == 0 {
		r.Short.AddParagraph(ops.NoSeverity, lines...)
		r.Lines = append([]answer.Text{command.Sentence(r.Fact)}, lines...)
	}
}

// maxLockTreeLines is more than people read at once: fifty waiting sessions and the sessions that block them.
const maxLockTreeLines = 80

func describeWaitingCount(n int) string {
	return ops.FormatCount(n, "session") + ops.Plural(n, " is blocked", " are blocked")
}

// maxStatusTreeLines limits the tree in a status. A phone does not show more, and the beginning of the tree matters most.
const maxStatusTreeLines = 10

func (d DescribedPIDs) blockedSessionsFacts(l postgres.Locks) command.FindingFacts {
	if l.WaitingSessions == 0 {
		return command.FindingFacts{OkSummary: answer.PlainText("none"), AlwaysLines: DescribeStandbys(l)}
	}
	tree := l.Tree()
	return command.FindingFacts{
		OkSummary:    answer.PlainText(ops.FormatCount(l.WaitingSessions, "session") + " blocked, only briefly"),
		ProblemLines: append(suggestSessionToEnd(tree), d.lockTreeLines(tree, maxStatusTreeLines)...),
	}
}

// suggestSessionToEnd names the session whose end would let most others continue.
func suggestSessionToEnd(tree []*postgres.LockTreeNode) []answer.Text {
	if len(tree) == 0 || tree[0].CountWaiters() == 0 || tree[0].Session.PID == 0 {
		return nil
	}
	best := checks.FindBestSessionToEnd(tree[0])
	if best == nil || best.Session.Purpose != "" {
		return nil
	}
	client := clientName(best.Session.User, best.Session.Application)

	itself := ""
	if best != tree[0] {
		itself = ", which is blocked itself and can retry later"
	}

	return []answer.Text{answer.Textf("Terminate %v, %v%s, to unblock %s.", pidText(best.Session.PID), client, itself,
		ops.FormatCount(best.CountWaiters(), "session"))}
}

// lockTreeLines draws who waits for whom, in at most maxLines lines.
func (d DescribedPIDs) lockTreeLines(tree []*postgres.LockTreeNode, maxLines int) (lines []answer.Text) {
	for _, root := range tree {
		lines = d.appendLockBranch(lines, root, 0)
	}
	return answer.TruncateLines(maxLines, lines, "and %d lines more")
}

// appendLockBranch draws a session and, indented below it, the sessions that wait for it.
func (d DescribedPIDs) appendLockBranch(lines []answer.Text, node *postgres.LockTreeNode, depth int) []answer.Text {
	var line answer.Text
	switch {
	case node.Wait != nil:
		line = append(answer.PlainText(strings.Repeat("  ", max(depth-1, 0))+"↳ "), d.formatWaitingSession(node)...)
	case node.Session.PID == 0:
		line = preparedTransactionLine(node.Session)
	default:
		line = d.formatSessionOnce(node.Session)
	}
	lines = append(lines, line)
	for _, waiter := range node.Waiters {
		lines = d.appendLockBranch(lines, waiter, depth+1)
	}
	return lines
}

func preparedTransactionLine(s postgres.Session) answer.Text {
	if s.Application == "" {
		return answer.PlainText("a prepared transaction: end it with COMMIT PREPARED or ROLLBACK PREPARED")
	}
	prepared := postgres.PreparedTransaction{Name: s.Application}
	return answer.Textf("prepared transaction %v by %v, open for %s: %v", answer.LiteralName(s.Application), answer.LiteralName(s.User), s.TransactionAge,
		answer.RecommendedStatement(checks.RollbackPreparedSQL(prepared)))
}

func (d DescribedPIDs) formatWaitingSession(node *postgres.LockTreeNode) answer.Text {
	d[node.Session.PID] = true
	session := node.Session
	return answer.Textf("%v, %v, waits %s for %v%v", pidText(session.PID), clientName(session.User, session.Application), node.Wait.Waited,
		describeAwaitedLock(*node.Wait), lastStatementText(session))
}

// exclusiveLockFacts lists the locked tables. Another section shows the sessions that wait for them.
func exclusiveLockFacts(l postgres.Locks) command.FindingFacts {
	f := command.FindingFacts{OkSummary: answer.PlainText("none waiting")}
	for _, e := range l.ExclusiveLocks {
		f.ProblemLines = append(f.ProblemLines, answer.Textf("table %v is locked by %v%s", answer.LiteralName(e.Relation), pidText(e.PID),
			answer.AgeIfKnown(e.TransactionAge, ", whose transaction has been open for ")))
	}
	return f
}

// MigrationBlockerView is what the card of a running migration shows while the migration waits for another session. It is the zero View if
// nothing blocks the migration.
func MigrationBlockerView(target ops.Target, blocker *apply.Blocker) answer.View {
	if blocker == nil {
		return answer.View{}
	}

	view := answer.View{Title: "Blocked by", Lead: describeMigrationBlocker(*blocker)}
	if blocker.PID == nil || blocker.IsAutovacuum {
		return view
	}
	view.Buttons = EndSessionButtons(command.UnrestrictedAsker, target, postgres.Session{
		PID:              int(*blocker.PID),
		State:            blocker.State,
		SessionStart:     blocker.SessionStart,
		TransactionStart: blocker.ConnectedAt,
		QueryStart:       blocker.QueryStart,
	})
	return view
}

func describeMigrationBlocker(blocker apply.Blocker) answer.Text {
	text := answer.PlainText(blocker.FormatName())
	switch {
	case blocker.ConnectedAt != nil:
		text = answer.Textf("%v, in a transaction since %v", text, answer.MomentSpan(*blocker.ConnectedAt))
	case !blocker.SeenSince.IsZero():
		text = answer.Textf("%v, since %v or earlier", text, answer.MomentSpan(blocker.SeenSince))
	}

	if blocker.SeenSince.IsZero() { // the run waits in the lock queue
		return text
	}
	text = answer.Textf("%v. dbbot waits for up to %s. This wait does not affect the application.",
		text, ops.Duration(apply.MaxTableWait))

	if blocker.DetailsErr != nil {
		cause := command.DescribeCause(blocker.DetailsErr, "The database")
		return answer.Textf("%v dbbot could not read more about this session. %v", text, cause)
	}
	return text
}
