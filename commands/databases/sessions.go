package databases

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// DescribedPIDs are the sessions that an earlier section has described. Later sections only name their PIDs.
type DescribedPIDs map[int]bool

// formatSessionOnce describes a session: who, since when, and its last statement. If an earlier line has described the session, only its
// pid and age follow.
func (d DescribedPIDs) formatSessionOnce(s postgres.Session) answer.Text {
	if d[s.PID] {
		return answer.Textf("%v (above)%s", pidText(s.PID), describeStateDuration(s))
	}
	d[s.PID] = true
	return answer.Textf("%v, %v%s%v", pidText(s.PID), clientName(s.User, s.Application), describeStateDuration(s), lastStatementText(s))
}

func (d DescribedPIDs) longestRunningFacts(a postgres.Activity) command.FindingFacts {
	var parts []string
	if len(a.LongestQueries) > 0 {
		parts = append(parts, "query "+a.LongestQueries[0].QueryAge.String())
	}
	if len(a.LongestTransactions) > 0 {
		parts = append(parts, "transaction "+a.LongestTransactions[0].TransactionAge.String())
	}
	if len(parts) == 0 {
		parts = []string{"nothing is running"}
	}
	f := command.FindingFacts{OkSummary: answer.PlainText(strings.Join(parts, ", "))}
	listed := DescribedPIDs{}
	// Concat copies the lists, because concurrent requests may share them.
	for _, s := range slices.Concat(a.LongestQueries, a.LongestTransactions) {
		if !listed[s.PID] {
			f.ProblemLines = append(f.ProblemLines, d.formatSessionOnce(s))
		}
		listed[s.PID] = true
	}
	for _, p := range a.PreparedTransactions {
		f.ProblemLines = append(f.ProblemLines,
			answer.Textf("prepared %s ago: %v by %v", p.Age.String(), answer.LiteralName(p.Name), answer.LiteralName(p.User)))
	}
	if checks.RunsSlowQuery(a) {
		f.AlwaysLines, f.ProblemLines = f.ProblemLines, nil
	}
	return f
}

func (d DescribedPIDs) idleInTransactionFacts(a postgres.Activity) command.FindingFacts {
	if len(a.LongestIdle) == 0 {
		return command.FindingFacts{OkSummary: answer.PlainText("none")}
	}
	idle := answer.PlainText(ops.FormatCount(a.IdleInTransaction, "session") + ", the longest " + a.LongestIdle[0].StateAge.String())
	return command.FindingFacts{OkSummary: idle, ProblemLines: ops.Map(a.LongestIdle, d.formatSessionOnce)}
}

func describeCurrentWork(s postgres.BusySession, waits map[int]postgres.LockWait) answer.Text {
	work := answer.PlainText(describeInactiveState(s))
	if w, waiting := waits[s.PID]; waiting {
		work = answer.Textf("waits for %v", describeAwaitedLock(w))
		if len(w.BlockerPIDs) > 0 && w.BlockerPIDs[0] != 0 {
			work = answer.Textf("%v, held by %d", work, w.BlockerPIDs[0])
		}
	} else if s.State == "active" {
		work = answer.PlainText(describeWaitEvent(s.WaitEventType, s.WaitEvent))
	}

	details := ""
	if s.ParallelWorkers > 0 {
		details += ", with " + ops.FormatCount(s.ParallelWorkers, "worker")
	}
	if s.HoldsAdvisoryLock {
		details += ", holds an advisory lock"
	}

	return answer.Textf("%v%s", work, details)
}

// describeInactiveState translates the states other than "active" (PostgreSQL manual, pg_stat_activity).
func describeInactiveState(s postgres.BusySession) string {
	return cmp.Or(map[string]string{
		"idle in transaction (aborted)": "idle in a failed transaction",
		"fastpath function call":        "runs a function",
		"disabled":                      "unknown: track_activities is off",
	}[s.State], answer.ShortName(s.State))
}

// describeWaitEvent translates a type of wait event (PostgreSQL manual, table 28.4). The server's own name of the event follows in
// parentheses, so that people can look it up.
func describeWaitEvent(eventType, event string) string {
	description := map[string]string{
		"": "runs", "Lock": "waits for a lock", "LWLock": "waits for shared memory", "BufferPin": "waits for a page in use",
		"IO": "waits for the disk", "Client": "waits for its client", "IPC": "waits for another process", "Timeout": "pauses",
		"Extension": "waits inside an extension",
	}[eventType]
	switch {
	case description == "":
		description = "waits"
	case eventType == "" || eventType == "Lock":
		return description
	}
	return strings.TrimSpace(description + " (" + answer.ShortName(event) + ")")
}

func pidText(n int) answer.Text {
	return answer.Text{{Text: "pid "}, answer.LiteralSpan(fmt.Sprint(n))}
}

func describeStateDuration(s postgres.Session) string {
	switch {
	case s.State == "active" && s.WaitEventType == "Lock":
		return ", waiting for a lock for " + s.QueryAge.String()
	case s.State == "active":
		return ", running for " + s.QueryAge.String()
	case strings.HasPrefix(s.State, "idle in transaction"):
		return ", idle in a transaction for " + s.StateAge.String()
	case s.State == "idle":
		return ", idle for " + s.StateAge.String()
	case s.State == "":
		return ", its state is not visible"
	}
	return answer.AgeIfKnown(s.TransactionAge, ", in a transaction for ")
}

func lastStatementText(s postgres.Session) answer.Text {
	if s.Query == "" {
		return nil
	}
	return answer.Textf(": %v", literalQuery(s.Query))
}

func clientName(user, application string) answer.Span {
	name := answer.ShortName(user)
	if application != "" && application != user {
		name += " via " + answer.ShortName(application)
	}
	return answer.LiteralSpan(name)
}

func literalQuery(q postgres.NormalizedSQL) answer.Span {
	return answer.LiteralSpan(ops.Printable(string(q), answer.MaxQueryRunes))
}

// lockTypeTexts explains PostgreSQL's lock types.
var lockTypeTexts = map[string]string{
	"transactionid": "a row that another transaction has changed", "tuple": "a row that another transaction has changed",
	"virtualxid": "an older transaction to end", "advisory": "an advisory lock", "notify": "its turn to send a NOTIFY",
}

func describeAwaitedLock(w postgres.LockWait) answer.Text {
	text := lockTypeTexts[w.LockType]
	switch {
	case text != "":
		return answer.PlainText(text)
	case w.Relation == "":
		return answer.PlainText("a lock of kind " + answer.ShortName(w.LockType))
	}
	return answer.Textf("table %v", answer.LiteralName(w.Relation))
}
