package databases

import (
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/backends"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// maxClockDifference is how far the server's clock may be ahead of dbbot's.
const maxClockDifference = time.Minute

// takePoolProblems returns one problem for each pool that is full of open transactions, and the status without their sessions.
// A session that blocks others stays, because that is another problem.
func (s ServerStatus) takePoolProblems() (problems []command.Item, rest postgres.Status) {
	rest = s.Status
	for _, pool := range s.Status.Activity.Value.IdlePools {
		f := checks.PoolFinding(pool, s.Status.Thresholds)
		if f.Severity < ops.Warning {
			continue
		}

		p := command.NewItem(f)
		p.Title, p.Question = "Open transactions fill a connection pool", command.ActivityInfo.Path
		p.Advice, p.Buttons = append(p.Advice, statementLines(pool.Longest)...), s.endPoolButtons(pool)
		p.Advice = append(p.Advice, ExplainMissingButton(s.Target, pool.Longest)...)
		problems = append(problems, p)
		rest = filterSessions(rest, func(pid int) bool { return !slices.Contains(pool.PIDs, pid) || s.Status.Locks.Value.IsBlocker(pid) })
	}
	return problems, rest
}

// connectionFactsWithButton offers to end the idle sessions of the client that has the most, if that helps.
func (s ServerStatus) connectionFactsWithButton() command.FindingFacts {
	facts := command.ReadingFacts(s.Status.Connections, connectionFacts)
	for _, pool := range s.Status.Activity.Value.IdlePools {
		if !pool.IsInTransaction() && checks.FreesEnoughSlots(s.Status, pool.Longest, len(pool.PIDs)) {
			facts.Buttons = s.endPoolButtons(pool)
			break
		}
	}
	return facts
}

// endPoolButtons returns the button that ends all sessions of a pool with one request.
func (s ServerStatus) endPoolButtons(pool postgres.IdlePool) []answer.Button {
	buttons := EndSessionButtons(s.Asker, s.Target, pool.Longest)
	for i := range buttons {
		b := &buttons[i]
		b.Name = "End " + ops.FormatCount(len(pool.PIDs)-pool.SparedCount, "idle session")
		b.Call.Args[command.IdleSinceArg.Name] = answer.FormatExactTime(pool.IdleSince)
		b.Confirm.Title, b.Confirm.Text = b.Name+"?", endPoolEffect
	}
	return buttons
}

const endPoolEffect = "The client loses these connections, and their open transactions are rolled back. " +
	"Sessions that it has used meanwhile stay. So do those with an advisory lock, or whose last statement is LISTEN."

func isIdleSince(b backends.Backend, since time.Time) bool {
	return strings.HasPrefix(b.State, "idle") && b.StateChange != nil && !b.StateChange.After(since)
}

// describeAsPool returns the change with the texts for all idle sessions of a client.
func (s sessionSignalChange) describeAsPool(b backends.Backend, idleSince time.Time) sessionSignalChange {
	peers := ops.Filter(b.PeersIdleSince, func(since time.Time) bool { return !since.After(idleSince) })
	s.TitleFormat += " and " + ops.FormatCount(len(peers), "other idle session")
	s.effectText = endPoolEffect
	return s
}
