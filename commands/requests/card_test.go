package requests_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
)

func cancelledBy(who ops.PersonID, why string) func(*approval.Request) {
	return func(r *approval.Request) { r.Cancellation = &approval.Cancellation{By: who, Why: why, At: Noon} }
}

func addOutcome(r *approval.Request) {
	r.OutcomeView = MarshalView(answer.View{Lead: answer.PlainText("Session 4242 is gone; the three behind it go on."), Parts: []answer.Part{{Section: &answer.Section{Title: "It had", Summary: answer.PlainText("2 locks")}}}})
}

// cardCases has a request for each state with a different card.
var cardCases = []struct {
	name   string
	change []func(*approval.Request)
}{
	{"nobody has agreed yet", nil},
	{"one of two has", []func(*approval.Request){ApprovedBy(LeeID)}},
	{"one of several groups is enough", []func(*approval.Request){func(r *approval.Request) {
		r.RequiredApprovals = approval.RequiredApprovals{Groups: []string{"leads", "owners"}, Count: 1, AllowsBreakGlass: true}
		r.Reason, r.Risk, r.Target.Environment = "", ops.RiskOperate, ""
	}}},
	{"agreed", []func(*approval.Request){MarkApproved}},
	{"agreed, and another one runs", []func(*approval.Request){MarkApproved, func(r *approval.Request) { r.WaitsFor = 41 }}},
	{"alone", []func(*approval.Request){MarkApproved, func(r *approval.Request) { r.RequiredApprovals.RequesterSuffices, r.Votes = true, nil }}},
	{"nobody has to agree", []func(*approval.Request){MarkApproved, func(r *approval.Request) { r.RequiredApprovals, r.Votes = approval.RequiredApprovals{}, nil }}},
	{"broken glass", []func(*approval.Request){MarkApproved, func(r *approval.Request) {
		r.BrokeGlass, r.DecidedBy, r.StateReason = true, LeeID, "it is 3 a.m. and the shop is down"
		r.Votes = []approval.Vote{{By: LeeID, Approves: true, Why: r.StateReason, At: Noon}}
	}}},
	{"just begun", []func(*approval.Request){MarkRunning}},
	{"half way", []func(*approval.Request){MarkRunning, func(r *approval.Request) {
		r.Progress = approval.Progress{Phase: "waiting for it to go", Done: 7, Total: 12}
	}}},
	{"no end known", []func(*approval.Request){MarkRunning, func(r *approval.Request) { r.Progress = approval.Progress{Phase: "rows", Done: 900} }}},
	{"being stopped", []func(*approval.Request){MarkRunning, cancelledBy(MiaID, "wrong session")}},
	{"being stopped with dbbot", []func(*approval.Request){MarkRunning, cancelledBy(ops.PersonID{}, "dbbot is being restarted")}},
	{"succeeded", []func(*approval.Request){MarkEnded(approval.Succeeded, ""), addOutcome}},
	{"failed", []func(*approval.Request){MarkEnded(approval.Failed, "The session was not there any more")}},
	{"cancelled by somebody", []func(*approval.Request){MarkEnded(approval.Cancelled, "Nothing was changed."), cancelledBy(MiaID, "wrong session")}},
	{"cancelled by the end of dbbot", []func(*approval.Request){MarkEnded(approval.Cancelled, "dbbot was being restarted."), cancelledBy(ops.PersonID{}, "")}},
	{"interrupted", []func(*approval.Request){MarkEnded(approval.Interrupted, "The connection was lost before the server answered.")}},
	{"rejected", []func(*approval.Request){ApprovedBy(MiaID), func(r *approval.Request) {
		r.State, r.DecidedBy, r.StateReason = approval.Rejected, LeeID, "wait until the import is through"
		r.Votes = append(r.Votes, approval.Vote{By: LeeID, Why: r.StateReason})
	}}},
	{"expired", []func(*approval.Request){ApprovedBy(LeeID), func(r *approval.Request) { r.State = approval.Expired }}},
	{"withdrawn", []func(*approval.Request){func(r *approval.Request) { r.State, r.DecidedBy = approval.Withdrawn, AnaID }}},
	{"invalidated", []func(*approval.Request){MarkApproved, func(r *approval.Request) {
		r.State, r.StateReason = approval.Invalidated, "Session 4242 has begun another transaction since."
	}}},
}

func TestRequestCardsOfAllStatesMatchGoldenFile(t *testing.T) {
	var all strings.Builder
	for _, c := range cardCases {
		fmt.Fprintf(&all, "=== %s\n%s\n\n", c.name, requests.RequestView(PendingRequest(c.change...), []string{"U0LEE", "U0MIA"}).FormatText())
	}
	ExpectGolden(t, "cards.golden", all.String())
}

// Every state has a sentence, an emoji and its name. A plan inside a card has no buttons.
func TestEveryRequestStateHasTitleEmojiAndLead(t *testing.T) {
	seen := map[approval.State]bool{}
	for _, c := range cardCases {
		r := PendingRequest(c.change...)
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
