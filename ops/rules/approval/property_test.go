package approval_test

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"

	"pgregory.net/rapid"
)

// requestModel is a request to which random people do random things, with a second, simpler implementation of the rules.
type requestModel struct {
	t   *rapid.T
	r   approval.Request
	now time.Time

	approvers  map[ops.PersonID]bool // people whose approval counts
	brokeGlass bool                  // somebody has validly broken the glass
	isRejected bool
	expiresAt  time.Time // when the request expires, before and after its approval
	ownerFence int64     // the only fence that may write
}

var (
	userGenerator      = rapid.SampledFrom([]string{"U0ANA", "U0LEE", "U0MIA", "U0BEN", ""})
	approvalsGenerator = rapid.Custom(func(t *rapid.T) approval.RequiredApprovals {
		if rapid.IntRange(0, 5).Draw(t, "free") == 0 {
			return approval.RequiredApprovals{}
		}
		return approval.RequiredApprovals{
			Groups: []string{"leads"}, Count: rapid.IntRange(1, 3).Draw(t,
				"count"), Timeout: time.Duration(rapid.IntRange(1, 120).Draw(t, "within")) * time.Second,
			RequesterSuffices: rapid.IntRange(0, 7).Draw(t, "alone") == 0, AllowsBreakGlass: rapid.Bool().Draw(t, "break glass"),
		}
	})
	voterGenerator = rapid.Custom(func(t *rapid.T) approval.Voter {
		v := newVoter("U0XXX", rapid.IntRange(0, 3).Draw(t, "entitled") > 0)
		v.ID.User = userGenerator.Draw(t, "who")
		v.ID.Team = rapid.SampledFrom([]string{"T0DEMO", "T0DEMO", "T0DEMO", "T0OTHER"}).Draw(t, "team")
		v.IsUnidentified = rapid.IntRange(0, 7).Draw(t, "unseen") == 0
		return v
	})
	reasonGenerator   = rapid.SampledFrom([]string{"", " \n", "the shop is down"})
	endStateGenerator = rapid.SampledFrom([]approval.State{approval.Succeeded, approval.Failed, approval.Cancelled, approval.Interrupted, approval.Approved})
	// allowedNextStates has the allowed next states. A state that leads to itself allows transitions that only record something.
	allowedNextStates = map[approval.State][]approval.State{
		approval.Pending:  {approval.Pending, approval.Approved, approval.Rejected, approval.Expired, approval.Withdrawn},
		approval.Approved: {approval.Approved, approval.Running, approval.Rejected, approval.Withdrawn, approval.Invalidated},
		approval.Running:  {approval.Running, approval.Succeeded, approval.Failed, approval.Cancelled, approval.Interrupted},
	}
)

// No sequence of actions starts a run without the required approvals. A rejection ends every request that does not run yet, and an ended
// request never changes. The request is always consistent.
func TestRandomActionsNeverStartRunWithoutApprovals(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		draft := newDraft(approvalsGenerator.Draw(t, "terms"))
		m, err := approval.NewRequest(draft, noon)
		if err != nil {
			t.Fatal(err)
		}
		m.After.ID = 42
		hold := draft.RequiredApprovals.Timeout
		if m.After.State == approval.Approved {
			hold = max(hold, time.Minute)
			if draft.RequiredApprovals.Count == 0 {
				hold = 30 * time.Minute
			}
		}
		l := &requestModel{t: t, r: m.After, now: noon, approvers: map[ops.PersonID]bool{}, expiresAt: noon.Add(hold)}
		t.Repeat(map[string]func(*rapid.T){
			"time passes": func(t *rapid.T) {
				l.now = l.now.Add(time.Duration(rapid.IntRange(1, 40).Draw(t, "seconds")) * time.Second)
			},
			"agree":       l.checkApprove,
			"deny":        l.checkReject,
			"break glass": l.checkBreakGlass,
			"withdraw":    l.checkWithdraw,
			"cancel":      l.checkCancel,
			"expire":      func(*rapid.T) { l.applyTransition(l.r.Expire(l.now)) },
			"remind":      func(*rapid.T) { l.applyTransition(l.r.Remind(l.now)) },
			"claim":       func(t *rapid.T) { l.applyClaim(l.r.Claim(rapid.Int64Range(1, 3).Draw(t, "worker"), l.now)) },
			"wait":        l.withRandomFence(func(f int64) (approval.Transition, error) { return l.r.WaitFor(f, 9, l.now) }),
			"invalidate":  l.withRandomFence(func(f int64) (approval.Transition, error) { return l.r.Invalidate(f, "", l.now) }),
			"start":       l.checkStart,
			"take over":   func(t *rapid.T) { l.applyClaim(l.r.TakeOver(rapid.Int64Range(1, 3).Draw(t, "worker"), l.now)) },
			"finish": l.withRandomFence(func(f int64) (approval.Transition, error) {
				return l.r.Finish(f, endStateGenerator.Draw(l.t, "end"), "", approval.Outcome{}, l.now)
			}),
			"": func(t *rapid.T) { l.checkInvariants(t) },
		})
	})
}

// canVote returns whether a person's vote can count.
func canVote(v approval.Voter) bool {
	return v.IsEntitled && !v.IsUnidentified && v.ID.User != "" && v.ID != ana.ID
}

func (r *requestModel) isInTime() bool { return r.now.Before(r.expiresAt) }

func (r *requestModel) checkApprove(t *rapid.T) {
	v := voterGenerator.Draw(t, "voter")
	before := r.r.State
	ok := r.applyTransition(r.r.Approve(v, r.now))
	if want := before == approval.Pending && r.isInTime() && canVote(v) && !r.approvers[v.ID]; ok != want {
		t.Fatalf("Approve succeeded = %v, want %v", ok, want)
	}
	if ok {
		r.approvers[v.ID] = true
		r.recordApproval(before)
	}
}

func (r *requestModel) checkReject(t *rapid.T) {
	v := voterGenerator.Draw(t, "voter")
	before := r.r.State
	ok := r.applyTransition(r.r.Reject(v, reasonGenerator.Draw(t, "why"), r.now))
	stoppable := before == approval.Pending && r.isInTime() || before == approval.Approved
	if want := stoppable && canVote(v); ok != want {
		t.Fatalf("Reject succeeded = %v, want %v", ok, want)
	}
	r.isRejected = r.isRejected || ok
}

func (r *requestModel) checkBreakGlass(t *rapid.T) {
	v, why := voterGenerator.Draw(t, "voter"), reasonGenerator.Draw(t, "why")
	before := r.r.State
	ok := r.applyTransition(r.r.BreakGlass(v, why, r.now))
	may := canVote(v) || v.ID == ana.ID && v.IsEntitled && !v.IsUnidentified
	if want := before == approval.Pending && r.isInTime() && may && r.r.RequiredApprovals.AllowsBreakGlass &&
		why == "the shop is down"; ok != want {
		t.Fatalf("BreakGlass succeeded = %v, want %v", ok, want)
	}
	if ok {
		r.brokeGlass, r.approvers[v.ID] = true, canVote(v)
		r.recordApproval(before)
	}
}

// recordApproval records when the request got its last required approval.
func (r *requestModel) recordApproval(before approval.State) {
	if before == approval.Pending && r.r.State == approval.Approved {
		r.expiresAt = r.now.Add(max(r.r.RequiredApprovals.Timeout, time.Minute))
	}
}

func (r *requestModel) checkWithdraw(t *rapid.T) {
	v := voterGenerator.Draw(t, "voter")
	before := r.r.State
	ok := r.applyTransition(r.r.Withdraw(v, r.now))
	if want := v.ID == ana.ID && !v.IsUnidentified && (before == approval.Pending || before == approval.Approved); ok != want {
		t.Fatalf("Withdraw succeeded = %v, want %v", ok, want)
	}
}

func (r *requestModel) checkCancel(t *rapid.T) {
	v := voterGenerator.Draw(t, "voter")
	before := r.r
	ok := r.applyTransition(r.r.RequestCancellation(v, "", r.now))
	may := canVote(v) || v.ID == ana.ID && !v.IsUnidentified
	if want := may && before.State == approval.Running && before.Cancellation == nil; ok != want {
		t.Fatalf("RequestCancellation succeeded = %v, want %v", ok, want)
	}
}

// applyClaim applies a transition that assigns the request to a worker.
func (r *requestModel) applyClaim(m approval.Transition, err error) {
	if r.applyTransition(m, err) {
		r.ownerFence = r.r.Fence
	}
}

// withRandomFence applies a transition with some fence. Only the last fence may write, and only until the claim is released.
func (r *requestModel) withRandomFence(do func(fence int64) (approval.Transition, error)) func(*rapid.T) {
	return func(t *rapid.T) {
		fence := rapid.Int64Range(max(0, r.r.Fence-2), r.r.Fence+1).Draw(t, "fence")
		m, err := do(fence)
		if r.applyTransition(m, err) && fence != r.ownerFence {
			t.Fatalf("fence %d wrote, want only fence %d to write", fence, r.ownerFence)
		}
		if m.Event == approval.EventWaiting {
			r.ownerFence = -1
		}
	}
}

func (r *requestModel) checkStart(t *rapid.T) {
	digest := rapid.SampledFrom([]string{r.r.Digest, r.r.Digest, r.r.Digest, "another"}).Draw(t, "digest")
	r.withRandomFence(func(f int64) (approval.Transition, error) {
		m, err := r.r.Start(f, digest, r.now)
		held := r.r.State == approval.Approved && f > 0 && f == r.ownerFence
		if want := held && !r.isRejected && r.isInTime() && digest == r.r.Digest && r.hasApprovals(); want != (err == nil) {
			t.Fatalf("Start error = %v, want success = %v; held %v, rejected %v, in time %v, approved %v, required %+v",
				err, want, held, r.isRejected, r.isInTime(), r.hasApprovals(), r.r.RequiredApprovals)
		}
		return m, err
	})(t)
}

// hasApprovals is the second implementation of RequiredApprovals.
func (r *requestModel) hasApprovals() bool {
	return r.r.RequiredApprovals.Count == 0 || r.r.RequiredApprovals.RequesterSuffices || r.brokeGlass &&
		r.r.RequiredApprovals.AllowsBreakGlass || len(r.approvers) >= r.r.RequiredApprovals.Count
}

// applyTransition stores a transition after checking that its next state is allowed. It returns whether there was one.
func (r *requestModel) applyTransition(m approval.Transition, err error) bool {
	before := r.r
	if err != nil {
		refusal, refused := errors.AsType[*approval.Refusal](err)
		if refused && (refusal.Code == "" || refusal.Action == "" || refusal.UserError.Message == "") {
			r.t.Fatalf("refusal = %+v, want a code, an action and a message", refusal)
		}
		if !reflect.DeepEqual(m, approval.Transition{}) {
			r.t.Fatalf("got error %v and transition %+v, want only one of them", err, m)
		}
		return false
	}
	switch after := m.After; {
	case !reflect.DeepEqual(m.Before, before):
		r.t.Fatalf("%s: Before = %+v, want %+v", m.Event, m.Before, before)
	case after.Version != before.Version+1:
		r.t.Fatalf("%s: version %d after %d, want the next one", m.Event, after.Version, before.Version)
	case after.Fence < before.Fence:
		r.t.Fatalf("%s: fence %d after %d, want no decrease", m.Event, after.Fence, before.Fence)
	case !slices.Contains(allowedNextStates[before.State], after.State):
		r.t.Fatalf("%s leads from %s to %s, want an allowed state", m.Event, before.State, after.State)
	case (after.State == approval.Approved && before.State == approval.Pending) != slices.Contains(m.FollowUpWork(),
		approval.Work{Kind: approval.WorkEndSession, ID: 42}):
		r.t.Fatalf("%s → %s gives the work %+v, want a run only on approval", before.State, after.State, m.FollowUpWork())
	}
	r.r = m.After
	return true
}

// checkInvariants checks what must always be true of a request.
func (r *requestModel) checkInvariants(t *rapid.T) {
	request := r.r
	people := map[ops.PersonID]bool{}
	agreeing := 0
	for _, v := range request.Votes {
		if people[v.By] {
			t.Fatalf("%v has two votes: %+v; want one", v.By, request.Votes)
		}
		people[v.By] = true
		if v.Approves && r.approvers[v.By] {
			agreeing++
		}
	}
	switch {
	case request.CountApprovals() > agreeing:
		t.Fatalf("CountApprovals() = %d, want at most %d", request.CountApprovals(), agreeing)
	case request.State.IsOpen() != request.EndedAt.IsZero():
		t.Fatalf("state %s, ended at %s; want an end time only in a final state", request.State, request.EndedAt)
	case (request.State == approval.Approved || !request.StartedAt.IsZero()) && !r.hasApprovals():
		t.Fatalf("%s without the required approvals, want pending: %+v", request.State, request)
	case request.State == approval.Pending && r.isRejected:
		t.Fatal("state = pending after a rejection, want rejected")
	case !slices.Equal(request.Plan, newDraft(oneLead).Plan) || request.Requester != ana.ID || request.IdempotencyKey != "act-1":
		t.Fatalf("request = %+v, want the original plan, requester and key", request)
	}
}
