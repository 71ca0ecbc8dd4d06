package bot

import (
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/statedb"
)

func TestApproveIsRedOnlyForDangerousChange(t *testing.T) {
	for line, want := range map[string]answer.ButtonStyle{"up orders": answer.Primary, "drop orders": answer.Danger} {
		w := newChangeFixture(t)
		w.requestChangeAs("U0ANA", line)
		r := w.requireFirstRequest(t, approval.Pending)

		card := w.buildRequestCard(t.Context(), statedb.Message{Recipient: r.Conversation.Channel}, r)
		if got := card.View.Buttons[0]; got.Name != answer.Approve || got.Style != want {
			t.Errorf("%s: first button = %s, %q, want Approve, %q", line, got.Name, got.Style, want)
		}
	}
}
