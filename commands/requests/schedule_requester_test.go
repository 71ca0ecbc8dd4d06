package requests_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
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
	entry := audit.Entry{Team: itself.Team, User: itself.User, Event: "asked", Command: r.Command, Database: "orders"}
	entry.ToState = string(approval.Approved)
	fact := requests.EntrySection(entry, asker)
	card := func(r approval.Request) answer.View { return requests.CardView(r, requests.CardFacts{}) }
	running, failed := r, r
	running.State, failed.State = approval.Running, approval.Failed
	byPerson := approval.Request{State: approval.Pending, Target: r.Target, Requester: asker.Person.ID, Reason: "so"}
	for name, tt := range map[string]struct {
		view answer.View
		want string
	}{
		"its open card":   {card(running), "Scheduled for orders (production): 0 3 * * * UTC"},
		"its failed card": {card(failed), "requested by the schedule"},
		"its notice":      {card(r), "Request #7 · succeeded · production"},
		"who agreed":      {answer.View{Lead: requests.DescribeApprovals(r)}, "not needed (scheduled by the configuration)"},
		"in the list":     {answer.View{Parts: []answer.Part{{Section: &section}}}, "requested by the schedule"},
		"in the audit":    {answer.View{Parts: []answer.Part{{Section: &fact}}}, "the schedule"},
		"a person's card": {card(byPerson), "@U0ANA requests this for orders (production): “so”"},
	} {
		text := tt.view.FormatText()
		if !strings.Contains(text, tt.want) || strings.Contains(text, "@dbbot") {
			t.Errorf("%s: want %q and no mention of dbbot, got\n%s", name, tt.want, text)
		}
	}
}
