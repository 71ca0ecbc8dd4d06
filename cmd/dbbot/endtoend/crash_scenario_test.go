package endtoend

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/ops"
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

const ordersChannel = "C0ORDERS"

func (h *crashEnvironment) connectToState(t *testing.T) *pgx.Conn {
	t.Helper()
	return clustertest.Connect(t, h.world.state)
}

// openTargetSession opens a session that may be terminated.
func (h *crashEnvironment) openTargetSession(t *testing.T) (pid int) {
	t.Helper()
	conn := clustertest.Connect(t, h.world.databases.OwnerURL("reporting"))
	if err := conn.QueryRow(t.Context(), "SELECT pg_backend_pid()").Scan(&pid); err != nil {
		t.Fatal(err)
	}
	return pid
}

// request types a command as Ana does. She types it again if Slack shows an error or if nothing has happened.
func (s *terminateScenario) request(t *testing.T) {
	t.Helper()
	s.h.waitUntil(fmt.Sprintf("a request to terminate %d", s.pid), func() bool {
		if s.findRequest(t) {
			return true
		}
		ctx, cancel := context.WithTimeout(t.Context(), recoveryTimeout)
		defer cancel()
		answer, err := s.h.space.Slash(ctx, "U0ANA", ordersChannel, fmt.Sprintf("/db terminate %d reporting -- it is in the way", s.pid))
		if err != nil || answer.Outcome != workspace.Acked || len(answer.Response) > 2 {
			return false // Slack or dbbot said that the command did not arrive, so she types it again
		}
		for deadline := time.Now().Add(recoveryTimeout / 6); time.Now().Before(deadline); ops.Sleep(t.Context(), 10*time.Millisecond) {
			if s.findRequest(t) {
				return true
			}
		}
		return false // dbbot acked the command and lost it; the invariants check that a direct message tells her
	})
}

func (s *terminateScenario) findRequest(t *testing.T) bool {
	t.Helper()
	err := s.state.QueryRow(t.Context(), "SELECT id FROM dbbot.requests WHERE command = 'terminate' AND (words::jsonb -> 'args' ->> 'pid')::int = $1 ORDER BY id DESC LIMIT 1",
		s.pid).Scan(&s.id)
	return err == nil // before the first replica has started, the table does not exist
}

func (s *terminateScenario) readState(t *testing.T) (state string) {
	t.Helper()
	if err := s.state.QueryRow(t.Context(), "SELECT state FROM dbbot.requests WHERE id = $1", s.id).Scan(&state); err != nil {
		t.Fatal(err)
	}
	return state
}

// approve presses Approve as Lee until the request is no longer pending.
func (s *terminateScenario) approve(t *testing.T) {
	t.Helper()
	s.h.waitUntil(fmt.Sprintf("request %d is decided", s.id), func() bool {
		if s.readState(t) != "pending" {
			return true
		}
		card, found := s.h.findCard(s.id)
		if !found {
			return false
		}
		button := findButtonInBlocks(card.Blocks, "Approve")
		if button == nil {
			return false
		}
		ctx, cancel := context.WithTimeout(t.Context(), recoveryTimeout)
		defer cancel()
		_, _ = s.h.space.Act(ctx, "U0LEE", card.Channel, card.TS, button) // the state database shows the result
		return s.readState(t) != "pending"
	})
}

var finalStatePattern = regexp.MustCompile(`^(succeeded|failed|cancelled|interrupted|rejected|expired|withdrawn|invalidated)$`)

// waitForEnd waits until the request has ended and its card says so.
func (s *terminateScenario) waitForEnd(t *testing.T) (state string) {
	t.Helper()
	s.h.waitUntil(fmt.Sprintf("request %d is over", s.id), func() bool { state = s.readState(t); return finalStatePattern.MatchString(state) })
	s.h.waitUntil(fmt.Sprintf("the card of request %d says %s", s.id, state), func() bool {
		card, found := s.h.findCard(s.id)
		return found && strings.Contains(card.Text, state) && !hasDecisionButton(string(card.Blocks))
	})
	return state
}

// decisionButtonPattern matches the buttons that decide about a request. Other buttons show details or request it again.
var decisionButtonPattern = regexp.MustCompile(`"action_id":"(approve|reject|withdraw|cancel|break)`)

func hasDecisionButton(blocks string) bool { return decisionButtonPattern.MatchString(blocks) }

// findCard returns the newest message in the channel about the request.
func (h *crashEnvironment) findCard(id int64) (workspace.Message, bool) {
	if all := h.listCards(id); len(all) > 0 {
		return all[len(all)-1], true
	}
	return workspace.Message{}, false
}

func (h *crashEnvironment) listCards(id int64) (found []workspace.Message) {
	named := regexp.MustCompile(fmt.Sprintf(`#%d\b`, id))
	for _, m := range h.space.Messages(ordersChannel, "") {
		first, _, _ := strings.Cut(m.Text, "\n")
		if m.User == h.world.bot && m.ThreadTS == "" && named.MatchString(first) {
			m.Channel = ordersChannel
			found = append(found, m)
		}
	}
	return found
}
