package requests_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// The code that draws a title escapes it for Slack, so the title itself must not be escaped.
func TestRequestTitleShowsAmpersandsAndAngleBracketsAsTyped(t *testing.T) {
	for _, name := range []string{"a & b", "a < b && b > c", "&amp;", "<http://a|b>"} {
		encoded, err := json.Marshal(command.MigrateUpInfo.DatabaseCall(name))
		if err != nil {
			t.Fatal(err)
		}
		request := PendingRequest()
		request.EncodedCall = string(encoded)

		want := `migrate up "` + name + `"`
		if got := requests.RequestTitle(request); !strings.HasSuffix(got, want) {
			t.Errorf("title = %q, want the suffix %q", got, want)
		}
	}
}

func TestCardQuotesTheSubjectOfItsCommitOnce(t *testing.T) {
	const subject = "Gift notes"
	plan := answer.NewShort(ops.OK, "Add column orders.note")
	quote := plan.AddParagraph(ops.NoSeverity, answer.PlainText("Latest commit: "+subject))
	quote.ID = requests.CommitSectionID
	quote.Subject = subject

	for _, reason := range []string{"", "merged: " + subject, "merged: An earlier commit"} {
		r := approval.Request{State: approval.Pending, Reason: reason, PlanView: MarshalView(answer.View{Short: plan})}
		if card := requests.CardView(r, requests.CardFacts{}).FormatText(); strings.Count(card, subject) != 1 {
			t.Errorf("got\n%s\nwant %q once", card, subject)
		}
	}
}
