package crashes

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

// terminateScenario is one change from the command to the result: Ana requests to end a session, and Lee approves. After an error, they
// do what people do, and type or press again.
type terminateScenario struct {
	h     *crashEnvironment
	state *pgx.Conn // reads dbbot's own tables directly
	pid   int
	id    int64
}

func (c *crashEnvironment) connectToState(t *testing.T) *pgx.Conn {
	t.Helper()
	return clustertest.Connect(t, c.world.State)
}

// openTargetSession opens a session that may be terminated.
func (c *crashEnvironment) openTargetSession(t *testing.T) (pid int) {
	t.Helper()
	conn := clustertest.Connect(t, c.world.Databases.OwnerURL("reporting"))
	if err := conn.QueryRow(t.Context(), "SELECT pg_backend_pid()").Scan(&pid); err != nil {
		t.Fatal(err)
	}
	return pid
}

// request types a command as Ana does. She types it again if Slack shows an error or if nothing has happened.
func (ts *terminateScenario) request(t *testing.T) {
	t.Helper()
	ts.h.waitUntil(fmt.Sprintf("a request to terminate %d", ts.pid), func() bool {
		if ts.findRequest(t) {
			return true
		}
		ctx, cancel := context.WithTimeout(t.Context(), recoveryTimeout)
		defer cancel()
		answer, err := ts.h.space.Slash(ctx, "U0ANA", worldtest.OrdersChannel,
			fmt.Sprintf("/db terminate %d reporting -- it is in the way", ts.pid))
		if err != nil || answer.Outcome != workspace.Acked || len(answer.Response) > 2 {
			return false // Slack or dbbot said that the command did not arrive, so she types it again
		}
		// dbbot may have acked the command and lost it. The invariants check that a direct message tells her.
		return clustertest.Poll(t.Context(), recoveryTimeout/6, func() bool { return ts.findRequest(t) })
	})
}

func (ts *terminateScenario) findRequest(t *testing.T) bool {
	t.Helper()
	err := ts.state.QueryRow(t.Context(), "SELECT id FROM dbbot.requests WHERE command = 'terminate' AND (words::jsonb -> 'args' ->> 'pid')::int = $1 ORDER BY id DESC LIMIT 1",
		ts.pid).Scan(&ts.id)
	return err == nil // before the first instance has started, the table does not exist
}

func (ts *terminateScenario) readState(t *testing.T) (state string) {
	t.Helper()
	if err := ts.state.QueryRow(t.Context(), "SELECT state FROM dbbot.requests WHERE id = $1", ts.id).Scan(&state); err != nil {
		t.Fatal(err)
	}
	return state
}

// approve presses Approve as Lee until the request is no longer pending.
func (ts *terminateScenario) approve(t *testing.T) {
	t.Helper()
	ts.h.waitUntil(fmt.Sprintf("request %d is decided", ts.id), func() bool {
		if ts.readState(t) != "pending" {
			return true
		}
		card, found := ts.h.findCard(ts.id)
		if !found {
			return false
		}
		button := worldtest.FindButtonInBlocks(card.Blocks, "Approve")
		if button == nil {
			return false
		}
		ctx, cancel := context.WithTimeout(t.Context(), recoveryTimeout)
		defer cancel()
		_, _ = ts.h.space.Act(ctx, "U0LEE", card.Channel, card.TS, button) // the state database shows the result
		return ts.readState(t) != "pending"
	})
}

var finalStatePattern = regexp.MustCompile(`^(succeeded|failed|cancelled|interrupted|rejected|expired|withdrawn|invalidated)$`)

// waitForEnd waits until the request has ended and its card says so.
func (ts *terminateScenario) waitForEnd(t *testing.T) (state string) {
	t.Helper()
	ts.h.waitUntil(fmt.Sprintf("request %d is over", ts.id), func() bool { state = ts.readState(t); return finalStatePattern.MatchString(state) })
	ts.h.waitUntil(fmt.Sprintf("the card of request %d says %s", ts.id, state), func() bool {
		card, found := ts.h.findCard(ts.id)
		return found && strings.Contains(programtest.MessageText(card), state) && !hasDecisionButton(string(card.Blocks))
	})
	return state
}

// decisionButtonPattern matches the buttons that decide about a request. Other buttons show details or request it again.
var decisionButtonPattern = regexp.MustCompile(`"action_id":"(approve|reject|withdraw|cancel|break)`)

func hasDecisionButton(blocks string) bool { return decisionButtonPattern.MatchString(blocks) }

// findCard returns the newest message in the channel about the request.
func (c *crashEnvironment) findCard(id int64) (workspace.Message, bool) {
	if all := c.listCards(id); len(all) > 0 {
		return all[len(all)-1], true
	}
	return workspace.Message{}, false
}

func (c *crashEnvironment) listCards(id int64) (found []workspace.Message) {
	named := regexp.MustCompile(fmt.Sprintf(`#%d\b`, id))
	for _, m := range c.space.Messages(worldtest.OrdersChannel, "") {
		first, _, _ := strings.Cut(m.Text, "\n")
		if m.User == c.world.Bot && m.ThreadTS == "" && named.MatchString(first) {
			m.Channel = worldtest.OrdersChannel
			found = append(found, m)
		}
	}
	return found
}
