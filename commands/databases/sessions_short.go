package databases

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

var activityQuestion = command.ShortQuestion{Subject: "sessions", OKTitle: "No query or transaction takes too long"}

func shortActivity(asker command.Asker, a postgres.ActivityReport) command.ShortReport {
	s := ServerStatus{Target: a.Target, Asker: asker, Status: a.Status}
	short := command.ShortReport{Problems: slices.Concat(
		s.SessionProblems(postgres.BlockedTopic, postgres.IdleInTransactionTopic, postgres.LongestRunningTopic),
		command.UnreadProblems(ops.Topic{ID: "sessions", Title: "Sessions"}, a.Sessions.Fault))}
	if a.Sessions.Fault != nil {
		return short
	}

	short.Fact = "sessions: " + describeSessionCounts(a.Sessions)
	switch running := a.Sessions.Value.CountByState["active"]; running {
	case 0:
		short.Title = "No query is running"
	default:
		short.Title = fmt.Sprintf("%d %s running", running, ops.Plural(running, "query is", "queries are"))
	}

	waits := map[int]postgres.LockWait{}
	for _, w := range a.Locks.Value.Waits {
		waits[w.PID] = w
	}
	lines := ops.Map(firstRows(a.Sessions.Value.Longest), func(b postgres.BusySession) answer.Text {
		return answer.Textf("%v session %d (%s) %v%v", answer.StrongSpan(b.BusyFor().String()), b.PID,
			busySessionName(b).Text, describeCurrentWork(b, waits), lastStatementText(b.Session))
	})
	var buttons []answer.Button
	if len(short.Problems) == 0 { // a problem has its own buttons
		buttons = endBlockerButtons(asker, a.Target, a.Locks.Value.Tree())
	}
	short.AddLines(buttons, lines...)
	short.AddLines(nil, ops.Map(a.Progress.Value, progressLine)...)
	short.Lines = []answer.Text{command.Sentence(short.Fact)}
	if len(lines) > 0 && len(short.Problems) == 0 {
		short.Lines = append(short.Lines, answer.Textf("Longest: %v", lines[0]))
	}
	return short
}

var locksQuestion = command.ShortQuestion{Subject: "locks", OKTitle: "No session is blocked for long"}

func shortLocks(asker command.Asker, status postgres.Status) command.ShortReport {
	s, locks := ServerStatus{Target: status.Target, Asker: asker, Status: status}, status.Locks.Value
	short := command.ShortReport{Problems: s.SessionProblems(postgres.BlockedTopic, postgres.LocksTopic)}
	if status.Locks.Fault != nil {
		return short
	}

	tree := locks.Tree()
	var buttons []answer.Button
	switch {
	case locks.WaitingSessions == 0:
		short.Fact = "no session is blocked"
	case len(short.Problems) == 0: // people who ask for locks want to see even short waits
		short.Fact = describeWaitingCount(locks.WaitingSessions) + ", for a moment"
		buttons = endBlockerButtons(asker, status.Target, tree)
	}

	var lines []answer.Text
	for _, root := range tree {
		lines = DescribedPIDs{}.appendLockBranch(lines, root, 0)
	}
	short.AddLines(buttons, firstRows(lines)...)
	if len(lines) > maxShortRows {
		short.Footnote = "the details list the other blocked sessions"
	}

	if holders := locks.IdleAdvisoryHolders; len(holders) > 0 && locks.WaitingSessions == 0 {
		line := answer.Textf("Session %d (%s) is idle and holds an advisory lock. A migration that needs this lock will fail.",
			holders[0].PID, clientName(holders[0].User, holders[0].Application).Text)
		short.AddLines(EndSessionButtons(asker, status.Target, holders[0]), line)
		short.Lines = []answer.Text{command.Sentence(short.Fact), line}
	}
	return short
}

var connectionsQuestion = command.ShortQuestion{
	Subject: "connections", OKTitle: "{databases} have free connections",
	Columns: []answer.Column{{ID: "connections", Name: "connections", AlignRight: true}},
}

func shortConnections(asker command.Asker, c postgres.ConnectionReport) command.ShortReport {
	short := command.ShortReport{Problems: command.NewProblems(c.Findings()...)}
	if c.Connections.Fault != nil {
		return short
	}

	v := c.Connections.Value
	short.Cells = []answer.Text{answer.Textf("%d of %d", v.Used, v.UsableSlots())}
	short.Fact = fmt.Sprintf("%d of %d connections are in use", v.Used, v.UsableSlots())
	isScarce := worstFinding(c.Findings()).Severity >= ops.Warning
	if isScarce { // the problem says how many are in use
		short.Fact = fmt.Sprintf("%d of %d connections are free", max(v.UsableSlots()-v.Used, 0), v.UsableSlots())
	}

	states := answer.JoinNonEmpty(", ", answer.CountIfAny(v.Active, "running"), answer.CountIfAny(v.Idle, "idle"),
		answer.CountIfAny(v.IdleInTransaction, "idle in a transaction"))
	var elsewhere answer.Text
	if others := v.Used - v.InThisDatabase; others > 0 {
		elsewhere = answer.Textf("Other databases of the server use %d of them.", others)
	}
	short.AddLines(nil, answer.JoinTexts(" ", command.Sentence(states), elsewhere))

	clients := c.Clients.Value
	short.AddTable(answer.Table{
		ID: "clients", Title: "Most connections",
		Columns: []answer.Column{{ID: "client", Name: "who"}, {ID: "sessions", Name: "sessions", AlignRight: true}},
		Rows: ops.Map(firstRows(clients.Groups), func(g postgres.ClientGroup) []answer.Text {
			return []answer.Text{answer.PlainText(clientName(g.User, g.Application).Text), answer.NonZeroText(g.Sessions)}
		}),
	})

	if isScarce && len(clients.LongestIdle) > 0 {
		longest := clients.LongestIdle[0]
		short.AddLines(EndSessionButtons(asker, c.Target, longest), answer.Textf("%s idle for %s or more. Session %d (%s) has been idle for %s.",
			ops.FormatCount(clients.LongIdleCount, "session")+ops.Plural(clients.LongIdleCount, " has been", " have been"),
			postgres.LongIdleTime, longest.PID, clientName(longest.User, longest.Application).Text, longest.StateAge))
	}
	return short
}
