package migrations_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

func TestUntriedPlanIsNotGreenAndNeedsNoFurtherApproval(t *testing.T) {
	for reason, tt := range map[string]struct {
		isOff   bool
		trace   rehearse.Observation
		verdict ops.Severity
	}{
		"The setting rehearse is off in dbbot.yml.": {isOff: true, verdict: ops.Unknown},
		"No server.": {trace: rehearse.Observation{Gaps: NewGaps(gap.Skipped, "No server.")}, verdict: ops.Unknown},
		"No right.":  {trace: rehearse.Observation{Gaps: NewGaps(gap.Refused, "No right.")}, verdict: ops.Unknown},
		"No time.":   {trace: rehearse.Observation{Gaps: NewGaps(gap.Stopped, "No time.")}, verdict: ops.Unknown},
	} {
		s := newCardFixture(t, addGiftNote)
		s.Tools.Rehearsals, s.Trace = FakeRehearser{IsDisabled: tt.isOff}, tt.trace
		planned := s.Plan(t, "migrate up orders")

		var document answer.Document
		encoded, err := answer.MarshalDocument(planned.View)
		if err != nil || json.Unmarshal(encoded, &document) != nil {
			t.Fatalf("%s: %v", encoded, err)
		}
		if document.Severity != tt.verdict || document.NotChecked.Rehearsal != reason || planned.Severe {
			t.Errorf("%s: severe = %v, and JSON:\n%s", reason, planned.Severe, encoded)
		}

		offer := requests.OfferView(planRequest(t, s, "migrate up orders"), answer.PlainText("Leads decide."))
		hasLine := strings.Contains(offer.FormatText(), "Not tried: "+reason+" No live statement was checked.\n")
		if !hasLine || offer.Verdict() == ops.OK || offer.Buttons[0].Style == answer.Primary {
			t.Errorf("want the reason and nothing green, got %q:\n%s", offer.Buttons[0].Style, offer.FormatText())
		}
	}
}
