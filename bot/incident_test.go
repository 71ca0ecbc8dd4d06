package bot

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// Only people who may operate on all databases of an incident can respond to it, from its message or from /db watch.
func TestOnlyOperatorsOfTheDatabaseCanAcknowledgeOrSnoozeAlarm(t *testing.T) {
	n := newBackupFixture(t)
	const message, elsewhere = "17.1", "18.1" // timestamp of the incident's message in the state database
	press := func(user, button, at string) string {
		origin := chat.Location{Team: testTeam, Channel: "C0ORDERS", MessageTimestamp: at, IsEphemeral: at == elsewhere}
		return n.pressButtonAt(user, button, n.state.alarms.Open[0].ButtonToken, origin)
	}
	n.state.alarms = alarm.State{}.Evaluate(alarm.CheckResult{
		Observations: []problem.Problem{{
			Database: "orders", Kind: problem.SessionsBlocked, Summary: "1 session is blocked",
		}},
		IsWatched: func(string, problem.Kind) bool { return true }, ChannelOf: n.ChannelOf, NewToken: NewAlarmToken,
	}, time.Now()).State
	for _, test := range []struct{ user, button, at, wantReply string }{
		{"U0ANA", incidents.Acknowledge, message, "fault: Only leads can run operations on orders (production)."},
		{"U0GUS", incidents.Acknowledge, message, "fault: "},
		{"U0LEE", "Approve", message, "fault: This button is no longer available here."},
		{"U0LEE", incidents.Snooze, elsewhere, "Snoozed for 1 hour."},
	} {
		if got := press(test.user, test.button, test.at); !strings.Contains(got, test.wantReply) || n.state.alarms.Open[0].AcknowledgedBy != nil {
			t.Errorf("%s presses %s: reply = %q, want %q and no acknowledgement", test.user, test.button, got, test.wantReply)
		}
	}
	if got := press("U0LEE", incidents.Acknowledge, message); got != "" || n.state.alarms.Open[0].AcknowledgedBy == nil || n.state.alarms.Open[0].AcknowledgedBy.Who != lee {
		t.Errorf("reply = %q, incident = %+v, want no reply and an acknowledgement by lee", got, n.state.alarms.Open[0])
	}
	n.Databases = nil
	if got := press("U0LEE", incidents.Snooze, message); !strings.Contains(got, "is not in dbbot's configuration") {
		t.Errorf("reply = %q, want that the database is not in the configuration", got)
	}
}

// The buttons of an alarm with questions work while dbbot's own database does not answer, and however old the message is.
func TestAlarmQuestionButtonsWorkWithoutStateDatabase(t *testing.T) {
	n := newBackupFixture(t)
	n.answer = func(context.Context, command.Asker, []ops.Target) (answer.View, error) {
		return answer.View{Lead: answer.PlainText("It waits for pid 42.")}, nil
	}
	i := alarm.Incident{
		Channel: "C0ORDERS",
		Alarms: []alarm.Alarm{{
			Problem: problem.Problem{Database: "orders", Kind: problem.SessionsBlocked, Summary: "1 session waits"},
		}},
	}
	var got MessageBody
	if err := json.Unmarshal(n.IncidentMessages(alarm.IncidentUpdate{Kind: alarm.IncidentBegan, Incident: i}, time.Now())[0].Body, &got); err != nil {
		t.Fatal(err)
	}
	n.StateDB = func() (StateDB, error) { return nil, errors.New("away") }
	at := slices.IndexFunc(got.View.Buttons, func(b answer.Button) bool { return command.FormatCall(b.Call) == "status orders" })
	in := Click{
		IdempotencyKey: "1", Who: ana, Button: strings.ToLower(got.View.Buttons[at].Name), Token: got.View.Buttons[at].Token,
		Location: chat.Location{Team: testTeam, Channel: "C0ORDERS"}, ReceivedAt: time.Now(),
	}
	if n.MustAcceptBeforeAck(UserAction{Click: &in}) {
		t.Error("MustAcceptBeforeAck = true, want false: a question needs no state database")
	}
	n.HandleAnswerButton(t.Context(), in)
	if got := n.responder.takeMessages(); !strings.Contains(got, "It waits for pid 42.") {
		t.Errorf("reply = %q, want the answer about pid 42", got)
	}
}
