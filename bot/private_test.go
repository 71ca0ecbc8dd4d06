package bot

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// Only the channel of a private database gets values from it. In other channels, people read that there is a problem, and the command for
// the details.
func TestValuesOfPrivateDatabaseAppearOnlyInItsOwnChannel(t *testing.T) {
	const defaultChannel, secret = "C0OPS", "role payroll uses 89 of its 90 connections"
	rules := policy.Policy{Entries: []policy.Entry{
		{Environments: []string{"hr"}, Rules: map[ops.Risk]policy.Rule{ops.RiskRead: {Allow: []string{policy.Everyone}, Private: true}}},
		{Environments: []string{"*"}, Rules: map[ops.Risk]policy.Rule{ops.RiskRead: {Allow: []string{policy.Everyone}}}},
	}}
	channels := map[string]string{"": defaultChannel, "orders": defaultChannel, "payroll": "C0HR", "salaries": ""}
	b := New(Options{
		Policy: rules, ChannelOf: func(database string) string { return channels[database] }, AlertGroups: func(string) []string { return nil },
		Databases: []ops.Target{{Database: "orders", Environment: "production"}, {Database: "payroll", Environment: "hr"}, {Database: "salaries", Environment: "hr"}},
	})
	tests := []struct {
		database, channel string
		showsValues       bool // in channel
		hasPublicView     bool // for the default channel, if dbbot cannot post in channel
	}{
		{"orders", defaultChannel, true, false},
		{"payroll", "C0HR", true, true},
		{"salaries", defaultChannel, false, true},
	}
	for _, test := range tests {
		observation := problem.Problem{
			Database: test.database, Kind: problem.ConnectionsFull, Summary: secret, Fix: "End session 4242",
		}
		incident := alarm.Incident{Channel: test.channel, Alarms: []alarm.Alarm{{Problem: observation}}}
		for _, m := range b.IncidentMessages(alarm.IncidentUpdate{Kind: alarm.IncidentWorsened, Incident: incident}, time.Now()) {
			var body MessageBody
			if err := json.Unmarshal(m.Body, &body); err != nil {
				t.Fatal(err)
			}
			text := body.View.FormatText()
			if strings.Contains(text, "89") != test.showsValues || !strings.Contains(text, test.database) {
				t.Errorf("%s: message = %s, want the name, and values shown = %t", test.database, text, test.showsValues)
			}
			if (body.PublicView != nil) != test.hasPublicView {
				t.Errorf("%s: has a public view = %t, want %t", test.database, !test.hasPublicView, test.hasPublicView)
			}
			if body.PublicView != nil && (strings.Contains(body.PublicView.FormatText(), "89") || strings.Contains(body.PublicView.FormatText(), "4242")) {
				t.Errorf("%s: public view = %s, want no values", test.database, body.PublicView.FormatText())
			}
		}
	}
	failed := approval.Request{
		ID: 7, State: approval.Failed, StateReason: secret, Command: "backup now", Target: ops.Target{Database: "salaries", Environment: "hr"}, Requester: ops.PersonID{User: ops.DbbotUser},
	}
	messages := b.MessagesFor(approval.Transition{After: failed, Event: approval.EventFinished})
	if len(messages) != 1 || messages[0].Recipient != defaultChannel || strings.Contains(string(messages[0].Body), "89") || !strings.Contains(string(messages[0].Body), "/db request 7") {
		t.Errorf("messages about a failed backup = %+v, want one without values in the default channel", messages)
	}
}
