package requests_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/audit"
)

// dbbot is never mentioned as a person, because it has no user in Slack.
func TestScheduleAsRequesterIsNeverMentionedAsSlackUser(t *testing.T) {
	itself := ops.PersonID{Team: "T0DEMO", User: ops.DbbotUser}
	r := approval.Request{
		ID: 7, State: approval.Succeeded, Command: "backup now", EncodedCall: "backup now orders", Risk: ops.RiskOperate,
		Target: ops.Target{Database: "orders", Environment: "production"}, Requester: itself, Reason: "0 3 * * * UTC",
	}
	section := requests.RequestSection(r, "")
	asker := command.Asker{Person: ops.Person{ID: ops.PersonID{Team: "T0DEMO", User: "U0ANA"}}}
	fact := requests.EntrySection(audit.Entry{Team: itself.Team, User: itself.User, Event: string(approval.EventApproved), Command: "backup now", Database: "orders"}, asker)
	for name, tt := range map[string]struct {
		view answer.View
		want string
	}{
		"its card":          {requests.RequestView(r, nil), "Requester: the schedule, 0 3 * * * UTC"},
		"who agreed":        {requests.RequestView(r, nil), "Approved: not needed (scheduled by the configuration)"},
		"in the list":       {answer.View{Parts: []answer.Part{{Section: &section}}}, "requested by the schedule"},
		"in the audit":      {answer.View{Parts: []answer.Part{{Section: &fact}}}, "the schedule"},
		"a person's card":   {requests.RequestView(approval.Request{Requester: asker.Person.ID}, nil), "Requester: @U0ANA"},
		"a person's reason": {requests.RequestView(approval.Request{Requester: asker.Person.ID, Reason: "so"}, nil), "@U0ANA, because “so”"},
	} {
		text := tt.view.FormatText()
		if !strings.Contains(text, tt.want) || strings.Contains(text, "@dbbot") {
			t.Errorf("%s: want %q and no mention of dbbot, got\n%s", name, tt.want, text)
		}
	}
}
