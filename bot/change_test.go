package bot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestOnlyChangesAndDecisionsMustBeAcceptedBeforeAck(t *testing.T) {
	w := newChangeFixture(t)
	typed := func(words string) UserAction { return UserAction{Invocation: &Invocation{Text: words}} }
	pressed := func(button string) UserAction { return UserAction{Click: &Click{Button: button}} }
	tests := []struct {
		action UserAction
		want   bool
	}{
		{typed("up orders"), true},
		{typed("drop orders -- it is old"), true},
		{typed("status"), false},
		{typed("dance"), false},
		{typed(""), false},
		{pressed("approve"), true},
		{pressed("Reject"), true},
		{pressed("withdraw"), true},
		{pressed("cancel"), true},
		{pressed("break glass"), true},
		{pressed("End 4242"), true},
		{pressed(""), true},
		{pressed("Refresh"), false},
		{pressed("share"), false},
		{UserAction{Submission: &FormSubmission{}}, true},
		{UserAction{HomeVisit: &HomeVisit{}}, false},
		{UserAction{}, false},
	}
	for _, tt := range tests {
		if got := w.MustAcceptBeforeAck(tt.action); got != tt.want {
			t.Errorf("MustAcceptBeforeAck(%+v) = %v, want %v", tt.action, got, tt.want)
		}
		if newBotFixture(t).MustAcceptBeforeAck(tt.action) {
			t.Errorf("MustAcceptBeforeAck(%+v) without a state database = true, want false", tt.action)
		}
	}
	if acceptance := w.AcceptBeforeAck(t.Context(), UserAction{}); acceptance.Refusal != "" || acceptance.AfterAck != nil {
		t.Errorf("acceptance of an empty action = %+v, want an empty one", acceptance)
	}
}

// dbbot refuses a Change in private, with the reason, and records the refusal.
func TestRefusedChangeIsExplainedPrivatelyAndAudited(t *testing.T) {
	tests := []struct {
		name       string
		change     func(*changeFixture)
		user       string
		words      string
		want       string // empty if there is a card and no reply
		auditEntry string
	}{
		{"an engineer", nil, "U0ANA", "up orders", "", ""},
		{"a guest", nil, "U0GUS", "up orders", "You are a guest in this workspace", "command refused U0GUS up orders: You are a guest in this workspace"},
		{"an outsider", nil, "U0EVE", "up orders", "You are from another organisation", "command refused U0EVE up orders: You are from another"},
		{
			"a person without permission", func(w *changeFixture) { w.directory.rosters["S0ENGINEER"] = nil }, "U0ANA", "up orders",
			"Only engineers or leads can change orders (production). Ask one of them. U0LEE or U0MIA can help.", "command refused U0ANA up orders: Only engineers or leads can",
		},
		{"when slack is down", func(w *changeFixture) { w.directory.err = errSlackDown }, "U0ANA", "up orders", "dbbot could not read your account", "command refused U0ANA up orders: dbbot could not read your account"},
		{"nothing to do", func(w *changeFixture) { w.failPlanWith(&ops.Error{Message: "Nothing is pending."}) }, "U0ANA", "up orders", "Nothing is pending.", "command refused U0ANA up orders: Nothing is pending."},
		{"a plan that panics", func(w *changeFixture) {
			w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) { panic("planning") }
		}, "U0ANA", "up orders", "Something went wrong here", "command refused U0ANA up orders: Something went wrong here"},
		{"rate limit", func(w *changeFixture) { w.coordinator.wait = time.Second }, "U0ANA", "up orders", "Too many requests. Try again in 1 s.", ""},
		{
			"externally shared channel", func(w *changeFixture) { w.directory.externalChannels = map[string]bool{"C0ORDERS": true} }, "U0ANA", "up orders",
			"People from another organisation can read this channel, so you cannot request changes here. Use a channel of your own workspace.", "command refused U0ANA up orders: People from another",
		},
	}
	for _, tt := range tests {
		w := newChangeFixture(t)
		if tt.change != nil {
			tt.change(w)
		}
		got := w.requestChangeAs(tt.user, tt.words)
		if tt.want == "" && got != "" || !strings.HasPrefix(strings.TrimPrefix(got, "only "+tt.user+": "), tt.want) {
			t.Errorf("%s: reply = %s, want %q", tt.name, got, tt.want)
		}
		if !strings.HasPrefix(w.formatAuditEntries(), tt.auditEntry) || tt.auditEntry == "" && w.formatAuditEntries() != "" {
			t.Errorf("%s: audit entries = %q, want %q", tt.name, w.formatAuditEntries(), tt.auditEntry)
		}
		if requested, _ := w.state.ListRequests(t.Context(), approval.Filter{}); len(requested) != 0 && tt.want != "" {
			t.Errorf("%s: requests = %d, want 0", tt.name, len(requested))
		}
		if outcome := w.state.outcomes["type 1"]; outcome == "" {
			t.Errorf("%s: the command has no outcome in the inbox, want one", tt.name)
		}
	}
}

// If the same change is already requested, the answer refers to that request. A command that is delivered twice makes one request.
func TestDuplicateChangeRefersToTheOpenRequest(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up orders")
	expectEqual(t, "ben asks for it too", w.requestChangeAs("U0BEN", "up orders -- please"),
		"only U0BEN: Already requested: #1 (https://demo.example/1) by @U0ANA. No new request was created.")
	retry := UserAction{Invocation: &Invocation{
		IdempotencyKey: "type 1",
		Who:            personID("U0ANA"),
		Text:           "up orders",
		Location:       chat.Location{Team: testTeam, Channel: "C0ORDERS"},
		ReceivedAt:     time.Now(),
	}}
	expectEqual(t, "slack delivers it again", w.handleAction(retry), "fault: dbbot has already received this.")
	w.pressCardButton("U0ANA", "withdraw", 1)
	expectEqual(t, "once it is over, it can be asked for again", w.requestChangeAs("U0BEN", "up orders")+w.describeState(2), "pending")
}

// The card is posted where the user asked. In a direct message, or if Slack does not say who reads the channel, it goes to the database's
// channel, and the requester is told where.
func TestCardIsPostedWhereTypedOrElseInDatabaseChannel(t *testing.T) {
	const there = "only U0ANA: Your request #1 is in #C0ORDERS, where others can see it."
	tests := []struct {
		name     string
		location chat.Location
		change   func(*changeFixture)
		want     string
		place    approval.Conversation
	}{
		{"in a channel", chat.Location{Channel: "C0GENERAL"}, nil, "", approval.Conversation{Channel: "C0GENERAL"}},
		{
			"in a thread",
			chat.Location{Channel: "C0GENERAL", Thread: "3.3"},
			nil,
			"",
			approval.Conversation{Channel: "C0GENERAL", Thread: "3.3"},
		},
		{
			"in a direct message",
			chat.Location{Channel: "D0ANA", IsDirectMessage: true},
			nil,
			there,
			approval.Conversation{Channel: "C0ORDERS"},
		},
		{"in a home tab", chat.Location{}, nil, there, approval.Conversation{Channel: "C0ORDERS"}},
		{
			"where slack does not say who reads",
			chat.Location{Channel: "G0LEADS"},
			func(w *changeFixture) { w.directory.hidesChannelInfo = true },
			there,
			approval.Conversation{Channel: "C0ORDERS"},
		},
		{
			"no channel works",
			chat.Location{},
			func(w *changeFixture) { w.ChannelOf = func(string) string { return "" } },
			"only U0ANA: dbbot found no channel in which others can approve this. " +
				"Request it in a channel that dbbot is in, or ask dbbot's operator to set slack.channel.",
			approval.Conversation{},
		},
	}
	for _, tt := range tests {
		w := newChangeFixture(t)
		if tt.change != nil {
			tt.change(w)
		}
		tt.location.Team = testTeam
		expectEqual(t, tt.name, w.requestChangeIn("U0ANA", "up orders", tt.location), tt.want)
		if q, _ := w.state.FindRequest(t.Context(), 1); q.Conversation != tt.place {
			t.Errorf("%s: conversation = %+v, want %+v", tt.name, q.Conversation, tt.place)
		}
	}
}

// If the state database is missing, slow or not configured, the person is told in time that nothing was accepted, and nothing happens.
func TestChangeActionsAreRefusedWhileStateDatabaseIsUnavailable(t *testing.T) {
	const wantReply = "fault: dbbot's own database did not answer in time. Nothing was done, and nothing will run later. To see what does not answer: /db ping"
	tests := []struct {
		name   string
		change func(*fakeStateDB)
		want   string
	}{
		{"not set up", func(v *fakeStateDB) {
			v.openErr = &ops.Error{Message: "Nothing can be changed here yet.", Hint: "Set state.url."}
		}, "fault: Nothing can be changed here yet. Set state.url."},
		{"away", func(v *fakeStateDB) { v.callErr = errors.New("dial tcp 10.0.0.1: refused") }, wantReply},
		{"slow", func(v *fakeStateDB) { v.hangs = true }, wantReply},
	}
	for _, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			w := newChangeFixture(t)
			w.requestChangeAs("U0ANA", "up orders")
			tt.change(w.state)
			for _, action := range []func() string{
				func() string { return w.requestChangeAs("U0ANA", "drop orders") },
				func() string { return w.pressCardButton("U0LEE", "approve", 1) },
				func() string { return w.pressCardButton("U0LEE", "reject", 1) },
				func() string { return w.submitForm("U0LEE", "orders") },
			} {
				startedAt := time.Now()
				if got := action(); got != tt.want && !strings.HasPrefix(got, "fault: This button is from another version") {
					t.Errorf("%s: reply = %s, want %s", tt.name, got, tt.want)
				}
				if took := time.Since(startedAt); took >= 3*time.Second { // the clock of synctest: exact
					t.Errorf("%s: took %s, want less than 3s", tt.name, took)
				}
			}
			w.state.openErr, w.state.callErr, w.state.hangs = nil, nil, false
			time.Sleep(time.Minute)
			synctest.Wait()
			requested, _ := w.state.ListRequests(t.Context(), approval.Filter{})
			if expectEqual(t, tt.name, w.describeState(1), "pending"); len(requested) != 1 || len(w.state.Transitions()) != 1 || len(w.state.inbox) != 1 {
				t.Errorf("%s: got %d requests, %d transitions and %d commands, want 1 of each",
					tt.name, len(requested), len(w.state.Transitions()), len(w.state.inbox))
			}
		})
	}
}

// If the state database fails after storing the command, the requester is told within ten seconds that the command was not accepted.
func TestRequesterIsToldIfStateDatabaseHangsDuringPlanning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newChangeFixture(t)
		plan := w.plan
		w.plan = func(ctx context.Context) (command.PlannedChange[json.RawMessage], error) {
			w.state.hangs = true
			return plan(ctx)
		}
		startedAt := time.Now()
		expectLines(t, w.requestChangeAs("U0ANA", "up orders"), planningReply, "only U0ANA: dbbot's own database did not answer")
		if took := time.Since(startedAt); took > AnswerTimeout+2*recordTimeout {
			t.Errorf("took %s, want an end soon after the deadline", took)
		}
	})
}

// dbbot gives up a database that hangs within ten seconds, whether it respects its context or not.
func TestHangingPlanTimesOutWithoutCreatingRequest(t *testing.T) {
	for name, ignores := range map[string]bool{"stops in time": false, "never stops": true} {
		synctest.Test(t, func(t *testing.T) {
			w, release := newChangeFixture(t), make(chan struct{})
			defer close(release)
			w.plan = func(ctx context.Context) (command.PlannedChange[json.RawMessage], error) {
				if ignores {
					<-release
				}
				<-ctx.Done()
				return command.PlannedChange[json.RawMessage]{}, ctx.Err()
			}
			startedAt := time.Now()
			expectEqual(t, name, w.requestChangeAs("U0ANA", "up orders"),
				"only U0ANA: "+planningReply+"\nonly U0ANA: “up” could not be planned in time. No request was created. To see what does not answer: /db ping")
			if took := time.Since(startedAt); took > AnswerTimeout+abandonDelay {
				t.Errorf("%s: took %s, want an end at the deadline", name, took)
			}
		})
	}
}

// If Slack does not accept the reply, the outbox sends it, so that the person is never told later that the command was lost. If the reply
// cannot be stored either, the command stays in the inbox, and whichever process finds it there tells the person.
func TestReplyThatSlackRefusesIsSentThroughOutbox(t *testing.T) {
	for _, tt := range []struct {
		name, user, want string
		before           func(*changeFixture)
	}{
		{"a refusal", "U0GUS", "You are a guest in this workspace, and dbbot only works for full members. Ask a full member to check for you.", func(*changeFixture) {}},
		{"a hint", "U0ANA", "Already requested: #1 by @U0BEN. No new request was created.", func(w *changeFixture) { w.requestChangeAs("U0BEN", "up orders") }},
	} {
		runDeliveryTest(t, tt.name, func(t *testing.T, p *deliveryFixture) {
			tt.before(p.changeFixture)
			p.responder.failuresLeft = 1
			expectEqual(t, "where it was asked", p.requestChangeAs(tt.user, "up orders -- xoxb-1-hunter2"), "")
			for _, notice := range p.outbox.notices {
				p.outbox.addMessage(notice)
			}
			p.deliverAll(t)
			if got := p.workspace.formatChannel(tt.user); got != tt.want+" / Answer to: up orders -- ***" {
				t.Errorf("direct message to %s = %q, want %q and the redacted command", tt.user, got, tt.want)
			}
			if err := p.NotifyOrphanedCommand(t.Context(), fmt.Sprint("type ", p.actionCount)); err != nil || len(p.outbox.notices) != 1 {
				t.Errorf("after a restart: error = %v, notices = %+v, want no error and 1 notice", err, p.outbox.notices)
			}
		})
	}
	w := newChangeFixture(t)
	w.responder.failuresLeft = 1
	w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) {
		w.state.callErr = errors.New("away")
		return newPlan("to version 7"), nil
	}
	expectEqual(t, "the state database fails too", w.requestChangeAs("U0ANA", "up orders"), "")
	if outcome, settled := w.state.outcomes["type 1"]; settled && outcome != "" {
		t.Errorf("outcome in the inbox = %q, want none", outcome)
	}
}

// If the program stops in the meantime, the person is told.
func TestShutdownDuringPlanningTellsRequesterToRetry(t *testing.T) {
	w := newChangeFixture(t)
	ctx, cancel := context.WithCancel(t.Context())
	w.plan = func(ctx context.Context) (command.PlannedChange[json.RawMessage], error) {
		cancel()
		<-ctx.Done()
		return command.PlannedChange[json.RawMessage]{}, ctx.Err()
	}
	acceptance := w.AcceptBeforeAck(ctx, UserAction{Invocation: &Invocation{
		IdempotencyKey: "1",
		Who:            personID("U0ANA"),
		Text:           "up orders",
		Location:       chat.Location{Channel: "C0ORDERS"},
		ReceivedAt:     time.Now(),
	}})
	acceptance.AfterAck(ctx)
	expectEqual(t, "said", w.responder.takeMessages(), "only U0ANA: dbbot is restarting. Try again in a minute.")
	expectEqual(t, "settled", w.state.outcomes["1"], "busy up")
	expectEqual(t, "that is no refusal", w.formatAuditEntries(), "")

	ctx, cancel = context.WithCancel(t.Context())
	w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) {
		w.state.hangs = true
		cancel()
		return newPlan("to version 7"), nil
	}
	acceptance = w.AcceptBeforeAck(ctx, UserAction{Invocation: &Invocation{
		IdempotencyKey: "2",
		Who:            personID("U0ANA"),
		Text:           "up orders",
		Location:       chat.Location{Channel: "C0ORDERS"},
		ReceivedAt:     time.Now(),
	}})
	acceptance.AfterAck(ctx)
	expectEqual(t, "shutdown while the request is stored", w.responder.takeMessages(), "only U0ANA: dbbot is restarting. Try again in a minute.")
}

// The crash tests kill the process exactly at these points.
func TestRequestAndApprovalPassCrashPointsInOrder(t *testing.T) {
	var steps []string
	w := newChangeFixture(t)
	w.ctx = ops.WithCrashPoints(t.Context(), func(step string) { steps = append(steps, step) })
	w.requestChangeAs("U0ANA", "up orders")
	w.pressCardButton("U0LEE", "approve", 1)
	expectEqual(t, "steps", strings.Join(steps, " "), "received planned asked decided")
}

// The inbox stores who typed what and where, without secrets and with a limited length. The audit record has who made the request.
func TestInboxStoresCommandRedactedAndTruncated(t *testing.T) {
	w := newChangeFixture(t)
	origin := chat.Location{Team: testTeam, Channel: "C0GENERAL", Thread: "3.3"}
	w.requestChangeIn("U0ANA", "up orders -- xoxb-1-hunter2", origin)
	in := w.state.inbox["type 1"]
	if in.Who != personID("U0ANA") || in.Channel != "C0GENERAL" || in.Thread != "3.3" || in.ReceivedAt.IsZero() || strings.Contains(in.Text, "hunter2") ||
		in.Text != "up orders -- ***" {
		t.Errorf("stored invocation = %+v, want ana's redacted command with channel, thread and time", in)
	}
	if long := newStoredInvocation(Invocation{Text: strings.Repeat("ä", 2*maxStoredTextLength)}); len([]rune(long.Text)) > maxStoredTextLength+1 { // one more character shows that the text was truncated
		t.Errorf("stored characters = %d, want at most %d", len([]rune(long.Text)), maxStoredTextLength+1)
	}
	expectEqual(t, "actor of the first transition", w.state.Transitions()[0].ActorName, "U0ANA")
}

// The metrics count commands and their outcomes, with few labels.
func TestRequestMetricCountsChangesAndClicksByOutcome(t *testing.T) {
	w := newChangeFixture(t)
	w.requestChangeAs("U0ANA", "up orders")
	w.pressCardButton("U0BEN", "approve", 1)
	w.pressCardButton("U0LEE", "reject", 1)
	w.submitForm("U0LEE", "no")
	w.pressButtonAt("U0LEE", "End 4242", "GONE", chat.Location{Team: testTeam, Channel: "C0ORDERS"})
	w.state.callErr = approval.ErrConflict
	expectEqual(t, "conflicting clicks", w.pressCardButton("U0MIA", "approve", 1), "fault: Your click was not counted, because many people pressed at the same moment. Press again.")
	w.state.openErr = &ops.Error{Message: "not yet"}
	w.pressCardButton("U0MIA", "approve", 1)
	want := `
# HELP dbbot_requests_total Commands, clicks and home tabs, by command and outcome.
# TYPE dbbot_requests_total counter
dbbot_requests_total{command="approve",outcome="busy"} 1
dbbot_requests_total{command="approve",outcome="refused"} 1
dbbot_requests_total{command="none",outcome="answered"} 1
dbbot_requests_total{command="none",outcome="busy"} 1
dbbot_requests_total{command="none",outcome="misunderstood"} 1
dbbot_requests_total{command="reject",outcome="answered"} 3
dbbot_requests_total{command="up",outcome="answered"} 1
`
	if err := testutil.GatherAndCompare(w.registry, strings.NewReader(want), "dbbot_requests_total"); err != nil {
		t.Error(err)
	}
}
