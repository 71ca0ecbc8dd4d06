package bot

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// The process was killed after it had stored Ana's command.
func newOrphanedCommandFixture(t *testing.T) *changeFixture {
	t.Helper()
	w := newChangeFixture(t)
	in := Invocation{
		IdempotencyKey: "lost 1",
		Who:            personID("U0ANA"),
		Text:           "up orders -- xoxb-1-secret",
		Location:       chat.Location{Team: testTeam, Channel: "C0ORDERS"},
		ReceivedAt:     time.Now(),
	}
	if acceptance := w.AcceptBeforeAck(t.Context(), UserAction{Invocation: &in}); acceptance.Refusal != "" || acceptance.AfterAck == nil {
		t.Fatalf("acceptance = %+v, want work after the ack and no refusal", acceptance)
	}
	return w
}

func TestSenderOfOrphanedCommandIsNotifiedOnce(t *testing.T) {
	w := newOrphanedCommandFixture(t)
	for range 2 { // another instance finds the command, too, but she is told only once
		if err := w.NotifyOrphanedCommand(t.Context(), "lost 1"); err != nil {
			t.Fatal(err)
		}
	}
	if len(w.state.notices) != 1 {
		t.Fatalf("notices = %+v, want 1", w.state.notices)
	}
	notice := w.state.notices[0]
	if notice.Recipient != "U0ANA" || notice.Kind != storage.DirectMessage || notice.Key != "lost lost 1" {
		t.Errorf("notice = %+v, want a direct message to ana with the key \"lost lost 1\"", notice)
	}
	if !strings.HasPrefix(w.formatAuditEntries(), "command dropped U0ANA: the process") {
		t.Errorf("audit entries = %s, want command dropped", w.formatAuditEntries())
	}
}

// The message to her goes through the outbox like every other message, although it belongs to no request. If she cannot be reached, dbbot
// finally gives it up.
func TestOrphanedCommandNoticeIsDeliveredThroughOutbox(t *testing.T) {
	in := storage.Invocation{IdempotencyKey: "lost 1", Who: ana, Text: "up orders -- ***"}
	runDeliveryTest(t, "in her own channel", func(t *testing.T, p *deliveryFixture) {
		p.outbox.addMessage(lostCommandMessage(in))
		p.deliverAll(t)
		expectEqual(t, "direct message to ana", p.workspace.formatChannel("U0ANA"),
			"A command was lost / dbbot restarted before it could answer your command: up orders -- ***. Nothing was done. Type it again if you still need it.")
	})
	runDeliveryTest(t, "no channel works", func(t *testing.T, p *deliveryFixture) {
		p.workspace.errorFor = func(string, string) error { return chat.ErrDestinationGone }
		p.outbox.addMessage(lostCommandMessage(in))
		p.deliverAll(t)
		expectEqual(
			t,
			"given up",
			strings.Join(p.outbox.abandoned, "\n"),
			"direct to U0ANA: "+chat.ErrDestinationGone.Error(),
		)
	})
}

// If the command had become a request before the crash, its card is enough.
func TestOrphanedCommandWithRequestCausesNoNotice(t *testing.T) {
	w := newOrphanedCommandFixture(t)
	in := w.state.inbox["lost 1"]
	w.requestChangeAs("U0ANA", "drop orders")
	state, _ := w.StateDB()
	w.requestChange(
		t.Context(),
		state,
		Invocation{
			IdempotencyKey: in.IdempotencyKey,
			Who:            in.Who,
			Text:           "up orders",
			Location:       chat.Location{Channel: in.Channel},
			ReceivedAt:     in.ReceivedAt,
		},
	)
	delete(w.state.outcomes, "lost 1")
	if err := w.NotifyOrphanedCommand(t.Context(), "lost 1"); err != nil || len(w.messenger.posted) != 0 {
		t.Errorf("error = %v, messages = %q, want neither", err, w.messenger.posted)
	}
	expectEqual(t, "settled", w.state.outcomes["lost 1"], "request #2")
}

// If the state database fails, the command is not settled, and the next attempt handles it.
func TestOrphanedCommandStaysUnsettledIfStateDatabaseFails(t *testing.T) {
	away := errors.New("away")
	w := newOrphanedCommandFixture(t)
	w.state.callErr = away
	if err := w.NotifyOrphanedCommand(t.Context(), "lost 1"); !errors.Is(err, away) {
		t.Errorf("error while calls fail = %v, want %v", err, away)
	}
	w.state.callErr, w.state.openErr = nil, away
	if err := w.NotifyOrphanedCommand(t.Context(), "lost 1"); !errors.Is(err, away) {
		t.Errorf("error without a state database = %v, want %v", err, away)
	}
	w.state.openErr = nil
	if outcome, settled := w.state.outcomes["lost 1"]; settled && outcome != "" {
		t.Errorf("outcome in the inbox = %q, want none", outcome)
	}
	if err := w.NotifyOrphanedCommand(t.Context(), "never seen"); err != nil || len(w.state.notices) != 0 {
		t.Errorf("unknown key: error = %v, notices = %+v, want neither", err, w.state.notices)
	}
}
