package approval_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// Ana makes the requests. Lee and Mia are leads and may decide.
var (
	ana = newVoter("U0ANA", false)
	lee = newVoter("U0LEE", true)
	mia = newVoter("U0MIA", true)
)

func newVoter(user string, entitled bool) approval.Voter {
	return approval.Voter{ID: ops.PersonID{Team: "T0DEMO", User: user}, Name: strings.ToLower(user[2:]), IsEntitled: entitled}
}

// oneLead needs the approval of one lead within an hour, and allows breaking the glass.
var oneLead = approval.RequiredApprovals{Groups: []string{"leads"}, Count: 1, Timeout: time.Hour, AllowsBreakGlass: true}

func requireLeads(n int) approval.RequiredApprovals {
	required := oneLead
	required.Count = n
	return required
}

// newDraft returns a valid request.
func newDraft(required approval.RequiredApprovals) approval.Request {
	r := approval.Request{
		IdempotencyKey: "act-1", Command: "terminate", EncodedCall: "terminate 4242 orders", Risk: ops.RiskDestroy, Requester: ana.ID, RequiredApprovals: required,
		Target: ops.Target{Database: "orders", Environment: "production"}, DatabaseIdentity: approval.DatabaseIdentity{System: "71", Database: "orders"},
		Reason: "it blocks checkout", Plan: []byte(`{"pid":4242}`), PlanView: []byte(`{}`), Conversation: approval.Conversation{Channel: "C0ORDERS"},
	}
	r.Digest = approval.Digest(r.Command, r.DatabaseIdentity, r.Plan)
	return r
}

// action is an action on a request in its current state.
type action func(approval.Request, time.Time) (approval.Transition, error)

func approveBy(v approval.Voter) action {
	return func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Approve(v, now) }
}

func rejectBy(v approval.Voter) action {
	return func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.Reject(v, "no", now)
	}
}

func breakGlass(v approval.Voter, why string) action {
	return func(r approval.Request, now time.Time) (approval.Transition, error) { return r.BreakGlass(v, why, now) }
}

func withdrawBy(v approval.Voter) action {
	return func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Withdraw(v, now) }
}

func cancelBy(v approval.Voter) action {
	return func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.RequestCancellation(v, "too slow", now)
	}
}

func expireRequest(r approval.Request, now time.Time) (approval.Transition, error) {
	return r.Expire(now)
}

func remindApprovers(r approval.Request, now time.Time) (approval.Transition, error) {
	return r.Remind(now)
}

func claimRequest(r approval.Request, now time.Time) (approval.Transition, error) {
	return r.Claim(7, now)
}

func startRun(r approval.Request, now time.Time) (approval.Transition, error) {
	return r.Start(r.Fence, r.Digest, now)
}

func waitForOther(r approval.Request, now time.Time) (approval.Transition, error) {
	return r.WaitFor(r.Fence, 9, now)
}

func invalidateRequest(r approval.Request, now time.Time) (approval.Transition, error) {
	return r.Invalidate(r.Fence, "The plan has changed.", now)
}

func takeOver(r approval.Request, now time.Time) (approval.Transition, error) {
	return r.TakeOver(8, now)
}

func finishAs(state approval.State) action {
	return func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.Finish(r.Fence, state, "so it went", approval.Outcome{View: []byte(`{}`)}, now)
	}
}

// requestAfter returns a request with these required approvals after some actions, one minute apart. All actions must succeed.
func requestAfter(t testing.TB, required approval.RequiredApprovals, actions ...action) approval.Request {
	t.Helper()
	m, err := approval.NewRequest(newDraft(required), noon)
	if err != nil {
		t.Fatal(err)
	}
	m.After.ID = 42
	for i, do := range actions {
		if m, err = do(m.After, noon.Add(time.Duration(i+1)*time.Minute)); err != nil {
			t.Fatalf("action %d on %s: %v", i+1, m.After.State, err)
		}
	}
	return m.After
}

// formatOutcome returns the result of an action in one line: the event and the state, or the refusal.
func formatOutcome(m approval.Transition, err error) string {
	refusal, refused := errors.AsType[*approval.Refusal](err)
	switch {
	case err == nil:
		return fmt.Sprintf("%s → %s", m.Event, m.After.State)
	case refused:
		return strings.TrimSpace(fmt.Sprintf("(%s) %s %s", refusal.Code, refusal.UserError.Message, refusal.UserError.Hint))
	default:
		return "error: " + err.Error()
	}
}
