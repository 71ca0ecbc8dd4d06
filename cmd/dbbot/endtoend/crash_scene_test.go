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

// scene is one change from the command to the result: Ana requests to end a session, and Lee approves. After an error, they
// do what people do, and type or press again.
type scene struct {
	h     *crashEnvironment
	state *pgx.Conn // reads dbbot's own tables directly
	pid   int
	id    int64
}

const where = "C0ORDERS"

func (h *crashEnvironment) look(t *testing.T) *pgx.Conn {
	t.Helper()
	return clustertest.Connect(t, h.world.state)
}

// victim opens a session that may be terminated.
func (h *crashEnvironment) victim(t *testing.T) (pid int) {
	t.Helper()
	conn := clustertest.Connect(t, h.world.databases.OwnerURL("reporting"))
	if err := conn.QueryRow(t.Context(), "SELECT pg_backend_pid()").Scan(&pid); err != nil {
		t.Fatal(err)
	}
	return pid
}

// ask types a command as Ana does. She types it again if Slack shows an error or if nothing has happened.
func (s *scene) ask(t *testing.T) {
	t.Helper()
	s.h.until(fmt.Sprintf("a request to terminate %d", s.pid), func() bool {
		if s.find(t) {
			return true
		}
		ctx, cancel := context.WithTimeout(t.Context(), truth)
		defer cancel()
		answer, err := s.h.space.Slash(ctx, "U0ANA", where, fmt.Sprintf("/db terminate %d reporting -- it is in the way", s.pid))
		if err != nil || answer.Outcome != workspace.Acked || len(answer.Response) > 2 {
			return false // Slack or dbbot said that the command did not arrive, so she types it again
		}
		for deadline := time.Now().Add(truth / 6); time.Now().Before(deadline); ops.Sleep(t.Context(), 10*time.Millisecond) {
			if s.find(t) {
				return true
			}
		}
		return false // dbbot acked the command and lost it; the invariants check that a direct message tells her
	})
}

func (s *scene) find(t *testing.T) bool {
	t.Helper()
	err := s.state.QueryRow(t.Context(), "SELECT id FROM dbbot.requests WHERE command = 'terminate' AND (words::jsonb -> 'args' ->> 'pid')::int = $1 ORDER BY id DESC LIMIT 1",
		s.pid).Scan(&s.id)
	return err == nil // before the first replica has started, the table does not exist
}

func (s *scene) now(t *testing.T) (state string) {
	t.Helper()
	if err := s.state.QueryRow(t.Context(), "SELECT state FROM dbbot.requests WHERE id = $1", s.id).Scan(&state); err != nil {
		t.Fatal(err)
	}
	return state
}

// agree presses Approve as Lee until the request is no longer pending.
func (s *scene) agree(t *testing.T) {
	t.Helper()
	s.h.until(fmt.Sprintf("request %d is decided", s.id), func() bool {
		if s.now(t) != "pending" {
			return true
		}
		card, found := s.h.card(s.id)
		if !found {
			return false
		}
		button := buttonIn(card.Blocks, "Approve")
		if button == nil {
			return false
		}
		ctx, cancel := context.WithTimeout(t.Context(), truth)
		defer cancel()
		_, _ = s.h.space.Act(ctx, "U0LEE", card.Channel, card.TS, button) // the state database shows the result
		return s.now(t) != "pending"
	})
}

var over = regexp.MustCompile(`^(succeeded|failed|cancelled|interrupted|rejected|expired|withdrawn|invalidated)$`)

// end waits until the request has ended and its card says so.
func (s *scene) end(t *testing.T) (state string) {
	t.Helper()
	s.h.until(fmt.Sprintf("request %d is over", s.id), func() bool { state = s.now(t); return over.MatchString(state) })
	s.h.until(fmt.Sprintf("the card of request %d says %s", s.id, state), func() bool {
		card, found := s.h.card(s.id)
		return found && strings.Contains(card.Text, state) && !decidable(string(card.Blocks))
	})
	return state
}

// deciding matches the buttons that decide about a request. Other buttons show details or request it again.
var deciding = regexp.MustCompile(`"action_id":"(approve|reject|withdraw|cancel|break)`)

func decidable(blocks string) bool { return deciding.MatchString(blocks) }

// card returns the newest message in the channel about the request.
func (h *crashEnvironment) card(id int64) (workspace.Message, bool) {
	if all := h.cards(id); len(all) > 0 {
		return all[len(all)-1], true
	}
	return workspace.Message{}, false
}

func (h *crashEnvironment) cards(id int64) (found []workspace.Message) {
	named := regexp.MustCompile(fmt.Sprintf(`#%d\b`, id))
	for _, m := range h.space.Messages(where, "") {
		first, _, _ := strings.Cut(m.Text, "\n")
		if m.User == h.world.bot && m.ThreadTS == "" && named.MatchString(first) {
			m.Channel = where
			found = append(found, m)
		}
	}
	return found
}
