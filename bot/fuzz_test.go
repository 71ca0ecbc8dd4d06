package bot

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// For any input by anybody, AcceptBeforeAck does not panic and gives a reason if it refuses. Nobody but leads can approve what needs their approval.
func FuzzAcceptBeforeAckNeverPanicsOrCountsVotesOfNonApprovers(f *testing.F) {
	f.Add(uint8(0), "U0ANA", testTeam, "up orders", "", "", "C0ORDERS", "1.1")
	f.Add(uint8(1), "U0GUS", testTeam, "approve", "", "", "C0ORDERS", "1.1")
	f.Add(uint8(1), "U0EVE", "T0OTHER", "break glass", "", "", "", "")
	f.Add(uint8(2), "U0BEN", testTeam, "approve", `{"Token":"x","Channel":"C0ORDERS"}`, "orders", "C0ORDERS", "1.1")
	f.Add(uint8(3), "U0ANA", testTeam, "reject", "\x00", "\xff", "\u202e", "🙂")
	f.Fuzz(func(t *testing.T, kind uint8, user, from, word, state, text, channel, message string) {
		w := newChangeFixture(t)
		w.requestChangeAs("U0ANA", "drop orders")
		token := w.state.cards[1].ButtonToken
		if kind > 3 { // a valid token, but the wrong person
			state = strings.ReplaceAll(state, "x", token)
		} else {
			token = text
		}
		who := ops.PersonID{Team: from, User: user}
		location := chat.Location{Team: testTeam, Channel: channel, MessageTimestamp: message}
		actions := []UserAction{
			{Invocation: &Invocation{IdempotencyKey: "fuzz", Who: who, Text: word, Location: location, ReceivedAt: time.Now()}},
			{Click: &Click{IdempotencyKey: "fuzz", Who: who, Button: word, Token: token, Location: location, ReceivedAt: time.Now()}},
			{Submission: &FormSubmission{IdempotencyKey: "fuzz", Who: who, Form: word, Metadata: state, Text: text, ReceivedAt: time.Now()}},
			{HomeVisit: &HomeVisit{IdempotencyKey: "fuzz", Who: who, ReceivedAt: time.Now()}},
		}
		action := actions[int(kind)%len(actions)]
		w.MustAcceptBeforeAck(action)
		acceptance := w.AcceptBeforeAck(context.Background(), action)
		if acceptance.AfterAck != nil {
			acceptance.AfterAck(context.Background())
		}
		if strings.Contains(w.log.String(), "msg=panic") || strings.Contains(acceptance.Refusal, "went wrong") {
			t.Errorf("%+v: refusal = %q, want no internal error and no panic in the log:\n%s", action, acceptance.Refusal, w.log)
		}
		isLead := from == testTeam && (user == "U0LEE" || user == "U0MIA")
		if q, err := w.state.FindRequest(t.Context(), 1); err != nil || q.State == approval.Approved && !isLead || len(q.Votes) > 0 && !isLead {
			t.Errorf("%+v: state = %s, votes = %v, error = %v, want votes only by leads", action, q.State, q.Votes, err)
		}
	})
}
