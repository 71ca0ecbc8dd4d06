package bot

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
)

func TestApproveIsRedOnlyForDangerousChange(t *testing.T) {
	for line, want := range map[string]answer.ButtonStyle{"up orders": answer.Primary, "drop orders": answer.Danger} {
		w := newChangeFixture(t)
		w.requestChangeAs("U0ANA", line)
		r := w.requireFirstRequest(t, approval.Pending)

		card := w.buildRequestCard(t.Context(), storage.Message{Recipient: r.Conversation.Channel}, r)
		if got := card.View.Buttons[0]; got.Name != answer.Approve || got.Style != want {
			t.Errorf("%s: first button = %s, %q, want Approve, %q", line, got.Name, got.Style, want)
		}
	}
}

func TestCardAndFormOfOlderVersionHaveNoBuildWarnings(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up orders")
	r := w.requireFirstRequest(t, approval.Pending)

	supplement := ParseCardSupplement([]byte(`{"Line":{"Title":"Since then"},"Looks":2}`))
	if supplement.CheckCount != 2 || len(supplement.cardFacts(r).BuildWarnings) > 0 {
		t.Errorf("got %+v, want the checks and no warning", supplement)
	}

	form := FormSubmission{Metadata: `{"Token":"old"}`}
	if got := form.parseMetadata(); got.Token != "old" || len(got.WarnedApps) > 0 {
		t.Errorf("got %+v, want the token and no warning", got)
	}
}

func TestCheckWithoutDataAddsNothingToTheCard(t *testing.T) {
	t.Parallel()
	if facts := (CardSupplement{CheckCount: 2}).cardFacts(approval.Request{}); facts.FollowUp != nil {
		t.Errorf("follow-up = %+v, want none", facts.FollowUp)
	}
}

func TestRehearsalOfOlderVersionStaysOnItsCard(t *testing.T) {
	t.Parallel()
	stored := `{"Rehearsal":{"Section":{"Title":"On real rows","Verdict":"bad","Summary":[{"Text":"41 s."}]}}}`
	r := approval.Request{State: approval.Pending}

	card := requests.CardView(r, ParseCardSupplement([]byte(stored)).cardFacts(r)).FormatText()
	if !strings.Contains(card, "On real rows: 41 s.") {
		t.Errorf("got\n%s\nwant the stored result", card)
	}
}
