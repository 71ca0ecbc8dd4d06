package commands

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
)

var (
	anaID = ops.PersonID{Team: "T0DEMO", User: "U0ANA"}
	leeID = ops.PersonID{Team: "T0DEMO", User: "U0LEE"}
	miaID = ops.PersonID{Team: "T0DEMO", User: "U0MIA"}
)

// pendingRequest returns a pending request after the given changes.
func pendingRequest(change ...func(*approval.Request)) approval.Request {
	r := approval.Request{
		ID: 42, State: approval.Pending, Command: "terminate", EncodedCall: "terminate 4242 orders", Risk: ops.RiskDestroy,
		Target: ops.Target{Database: "orders", Environment: "production"}, Requester: anaID, Reason: "the checkout hangs behind it",
		Conversation: approval.Conversation{Channel: "C0ORDERS"}, Digest: "a1b2c3d4e5f60718",
		RequiredApprovals: approval.RequiredApprovals{Groups: []string{"leads"}, Count: 2, Timeout: 15 * time.Minute},
		RequestedAt:       noon, ExpiresAt: noon.Add(15 * time.Minute),
		PlanView: marshalView(answer.View{
			Title: "End session 4242", Lead: answer.PlainText("shop-web of ana, idle in transaction for 4 min, blocks 3 others."),
			Parts: []answer.Part{
				{Section: &answer.Section{Title: "It blocks", Summary: answer.PlainText("pid 4300, 4301 and 4302"), Buttons: []answer.Button{{Name: "terminate 4300"}}}},
				{Code: &answer.Code{Title: "Its last statement", Text: "update stock set n = n - $1"}},
			},
			Notes: []answer.Text{answer.PlainText("What it has not committed is lost.")},
		}),
	}
	for _, c := range change {
		c(&r)
	}
	return r
}

func marshalView(v answer.View) []byte {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return data
}

func approvedBy(who ...ops.PersonID) func(*approval.Request) {
	return func(r *approval.Request) {
		for i, by := range who {
			r.Votes = append(r.Votes, approval.Vote{By: by, Approves: true, At: noon.Add(time.Duration(i+1) * time.Minute)})
		}
	}
}

func markApproved(r *approval.Request) {
	approvedBy(leeID, miaID)(r)
	r.State, r.DecidedAt = approval.Approved, noon.Add(2*time.Minute)
}

func markRunning(r *approval.Request) {
	markApproved(r)
	r.State, r.StartedAt = approval.Running, noon.Add(2*time.Minute+time.Second)
}

func markEnded(state approval.State, why string) func(*approval.Request) {
	return func(r *approval.Request) {
		if markRunning(r); !state.IsOpen() {
			r.State, r.StateReason, r.EndedAt = state, why, r.StartedAt.Add(3200*time.Millisecond)
		}
	}
}

func cancelledBy(who ops.PersonID, why string) func(*approval.Request) {
	return func(r *approval.Request) { r.Cancellation = &approval.Cancellation{By: who, Why: why, At: noon} }
}

func addOutcome(r *approval.Request) {
	r.OutcomeView = marshalView(answer.View{Lead: answer.PlainText("Session 4242 is gone; the three behind it go on."), Parts: []answer.Part{{Section: &answer.Section{Title: "It had", Summary: answer.PlainText("2 locks")}}}})
}

// cardCases has a request for each state with a different card.
var cardCases = []struct {
	name   string
	change []func(*approval.Request)
}{
	{"nobody has agreed yet", nil},
	{"one of two has", []func(*approval.Request){approvedBy(leeID)}},
	{"one of several groups is enough", []func(*approval.Request){func(r *approval.Request) {
		r.RequiredApprovals = approval.RequiredApprovals{Groups: []string{"leads", "owners"}, Count: 1, AllowsBreakGlass: true}
		r.Reason, r.Risk, r.Target.Environment = "", ops.RiskOperate, ""
	}}},
	{"agreed", []func(*approval.Request){markApproved}},
	{"agreed, and another one runs", []func(*approval.Request){markApproved, func(r *approval.Request) { r.WaitsFor = 41 }}},
	{"alone", []func(*approval.Request){markApproved, func(r *approval.Request) { r.RequiredApprovals.RequesterSuffices, r.Votes = true, nil }}},
	{"nobody has to agree", []func(*approval.Request){markApproved, func(r *approval.Request) { r.RequiredApprovals, r.Votes = approval.RequiredApprovals{}, nil }}},
	{"broken glass", []func(*approval.Request){markApproved, func(r *approval.Request) {
		r.BrokeGlass, r.DecidedBy, r.StateReason = true, leeID, "it is 3 a.m. and the shop is down"
		r.Votes = []approval.Vote{{By: leeID, Approves: true, Why: r.StateReason, At: noon}}
	}}},
	{"just begun", []func(*approval.Request){markRunning}},
	{"half way", []func(*approval.Request){markRunning, func(r *approval.Request) {
		r.Progress = approval.Progress{Phase: "waiting for it to go", Done: 7, Total: 12}
	}}},
	{"no end known", []func(*approval.Request){markRunning, func(r *approval.Request) { r.Progress = approval.Progress{Phase: "rows", Done: 900} }}},
	{"being stopped", []func(*approval.Request){markRunning, cancelledBy(miaID, "wrong session")}},
	{"being stopped with dbbot", []func(*approval.Request){markRunning, cancelledBy(ops.PersonID{}, "dbbot is being restarted")}},
	{"succeeded", []func(*approval.Request){markEnded(approval.Succeeded, ""), addOutcome}},
	{"failed", []func(*approval.Request){markEnded(approval.Failed, "The session was not there any more")}},
	{"cancelled by somebody", []func(*approval.Request){markEnded(approval.Cancelled, "Nothing was changed."), cancelledBy(miaID, "wrong session")}},
	{"cancelled by the end of dbbot", []func(*approval.Request){markEnded(approval.Cancelled, "dbbot was being restarted."), cancelledBy(ops.PersonID{}, "")}},
	{"interrupted", []func(*approval.Request){markEnded(approval.Interrupted, "The connection was lost before the server answered.")}},
	{"rejected", []func(*approval.Request){approvedBy(miaID), func(r *approval.Request) {
		r.State, r.DecidedBy, r.StateReason = approval.Rejected, leeID, "wait until the import is through"
		r.Votes = append(r.Votes, approval.Vote{By: leeID, Why: r.StateReason})
	}}},
	{"expired", []func(*approval.Request){approvedBy(leeID), func(r *approval.Request) { r.State = approval.Expired }}},
	{"withdrawn", []func(*approval.Request){func(r *approval.Request) { r.State, r.DecidedBy = approval.Withdrawn, anaID }}},
	{"invalidated", []func(*approval.Request){markApproved, func(r *approval.Request) {
		r.State, r.StateReason = approval.Invalidated, "Session 4242 has begun another transaction since."
	}}},
}

func TestRequestCardsOfAllStatesMatchGoldenFile(t *testing.T) {
	var all strings.Builder
	for _, c := range cardCases {
		fmt.Fprintf(&all, "=== %s\n%s\n\n", c.name, requests.RequestView(pendingRequest(c.change...), []string{"U0LEE", "U0MIA"}).FormatText())
	}
	expectGolden(t, "cards.golden", all.String())
}

// Every state has a sentence, an emoji and its name. A plan inside a card has no buttons.
func TestEveryRequestStateHasTitleEmojiAndLead(t *testing.T) {
	seen := map[approval.State]bool{}
	for _, c := range cardCases {
		r := pendingRequest(c.change...)
		seen[r.State] = true
		view := requests.RequestView(r, nil)
		if !strings.HasSuffix(view.Title, ": "+string(r.State)) || requests.StateEmoji[r.State] == "" || view.Lead.String() == "" {
			t.Errorf("%s: title %q, lead %q, want the state in the title, an emoji and a lead", c.name, view.Title, view.Lead)
		}
		for _, part := range view.Parts {
			if part.Section != nil && len(part.Section.Buttons) > 0 {
				t.Errorf("%s: buttons = %v, want none inside a plan", c.name, part.Section.Buttons)
			}
		}
	}
	if len(seen) != len(requests.StateEmoji) {
		t.Errorf("cards show %d states, want %d", len(seen), len(requests.StateEmoji))
	}
}

func TestLongListOfMentionsIsTruncated(t *testing.T) {
	var ids []string
	for i := range answer.MaxNamedApprovers + 3 {
		ids = append(ids, fmt.Sprint("U", i))
	}
	if got := answer.Mentions(ids).String(); !strings.HasSuffix(got, "@U7 and 3 more") {
		t.Errorf("mentions = %s, want 8 and a count of the other 3", got)
	}
}
