package approval_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestWorkerTransitionsRejectStaleFence(t *testing.T) {
	claimed := requestAfter(t, oneLead, approveBy(lee), claimRequest)
	running := requestAfter(t, oneLead, approveBy(lee), claimRequest, startRun)
	for _, tt := range []struct {
		name string
		r    approval.Request
		do   func(r approval.Request, fence int64) (approval.Transition, error)
	}{
		{"wait", claimed, func(r approval.Request, fence int64) (approval.Transition, error) { return r.WaitFor(fence, 9, noon) }},
		{"invalidate", claimed, func(r approval.Request, fence int64) (approval.Transition, error) {
			return r.Invalidate(fence, "", noon)
		}},
		{"start", claimed, func(r approval.Request, fence int64) (approval.Transition, error) {
			return r.Start(fence, r.Digest, noon)
		}},
		{"finish", running, func(r approval.Request, fence int64) (approval.Transition, error) {
			return r.Finish(fence, approval.Failed, "", approval.Outcome{}, noon)
		}},
	} {
		if _, err := tt.do(tt.r, tt.r.Fence); err != nil {
			t.Errorf("%s with its own fence: %v, want no error", tt.name, err)
		}
		for _, fence := range []int64{0, tt.r.Fence - 1, tt.r.Fence + 1} {
			if m, err := tt.do(tt.r, fence); !errors.Is(err, approval.ErrStaleFence) || m.Event != "" {
				t.Errorf("%s with fence %d of %d: %s, %v; want ErrStaleFence", tt.name, fence, tt.r.Fence, m.Event, err)
			}
		}
	}
	if m, _ := claimed.Claim(8, noon); m.After.Fence != claimed.Fence+1 || m.After.WorkerID != 8 {
		t.Errorf("claimed again: fence %d, worker %d; want the next fence, worker 8", m.After.Fence, m.After.WorkerID)
	}
	if m, _ := running.TakeOver(8, noon); m.After.Fence != running.Fence+1 || m.After.WorkerID != 8 ||
		m.After.State != approval.Running {
		t.Errorf("taken over: fence %d, worker %d, %s; want the next fence, worker 8, running",
			m.After.Fence, m.After.WorkerID, m.After.State)
	}
}

func TestWaitingRequestReleasesClaimAndRecordsBlocker(t *testing.T) {
	r := requestAfter(t, oneLead, approveBy(lee), claimRequest, waitForOther)
	if r.WorkerID != 0 || r.WaitsFor != 9 || r.State != approval.Approved {
		t.Errorf("worker %d, waits for %s, %s; want no worker, #9, approved", r.WorkerID, r.WaitsFor, r.State)
	}
	if m, _ := requestAfter(t, oneLead, approveBy(lee), claimRequest).WaitFor(1, 41, noon); m.Detail != "for #41" {
		t.Errorf("detail = %q, want \"for #41\"", m.Detail)
	}
	if _, err := r.Start(r.Fence, r.Digest, noon); !errors.Is(err, approval.ErrWrongState) {
		t.Errorf("Start without a claim: error = %v, want ErrWrongState", err)
	}
	if m, _ := r.Claim(8, noon); m.After.WaitsFor != 0 {
		t.Errorf("after Claim: WaitsFor = %s, want none", m.After.WaitsFor)
	}
	if m, _ := r.Reject(lee, "", noon); m.After.WaitsFor != 0 {
		t.Errorf("after Reject: WaitsFor = %s, want none", m.After.WaitsFor)
	}
}

func TestRequestStartsOnlyWithApprovedPlanAndEnoughVotes(t *testing.T) {
	r := requestAfter(t, requireLeads(2), approveBy(lee), approveBy(mia), claimRequest)
	for name, edit := range map[string]func(*approval.Request) (digest string){
		"another plan was made":           func(*approval.Request) string { return strings.Repeat("0", 64) },
		"no plan was made":                func(*approval.Request) string { return "" },
		"the stored plan was changed":     func(r *approval.Request) string { r.Plan = []byte(`{"pid":4243}`); return r.Digest },
		"the stored database was changed": func(r *approval.Request) string { r.DatabaseIdentity.Database = "billing"; return r.Digest },
		"a vote was taken out":            func(r *approval.Request) string { r.Votes = r.Votes[:1]; return r.Digest },
		"a vote is the requester's":       func(r *approval.Request) string { r.Requester = lee.ID; return r.Digest },
		"more approvals are required":     func(r *approval.Request) string { r.RequiredApprovals.Count = 3; return r.Digest },
		"approvals without groups":        func(r *approval.Request) string { r.RequiredApprovals.Groups = nil; return r.Digest },
		"groups without a count":          func(r *approval.Request) string { r.RequiredApprovals.Count = 0; return r.Digest },
		"glass that may not be broken": func(r *approval.Request) string {
			r.BrokeGlass, r.Votes, r.RequiredApprovals.AllowsBreakGlass = true, nil, false
			return r.Digest
		},
	} {
		changed := r
		digest := edit(&changed)
		if m, err := changed.Start(r.Fence, digest, noon.Add(time.Minute)); !isUserError(err) || m.After.State != "" {
			t.Errorf("%s: %s, %v; want a user-facing refusal", name, m.After.State, err)
		}
	}
	alone := oneLead
	alone.RequesterSuffices = true
	for name, may := range map[string]approval.Request{
		"nobody has to agree": requestAfter(t, approval.RequiredApprovals{}, claimRequest), "alone": requestAfter(t, alone, claimRequest), "one has": requestAfter(t, oneLead, approveBy(lee), claimRequest),
		"glass": requestAfter(t, requireLeads(2), breakGlass(lee, "now"), claimRequest), "more than are asked for": requestAfter(t, requireLeads(2), approveBy(mia), breakGlass(lee, "now"), claimRequest),
	} {
		if _, err := startRun(may, noon.Add(5*time.Minute)); err != nil {
			t.Errorf("%s: %v, want it to start", name, err)
		}
	}
	m, err := r.Start(r.Fence, r.Digest, noon.Add(5*time.Minute))
	if err != nil || m.After.State != approval.Running || !m.After.StartedAt.Equal(noon.Add(5*time.Minute)) {
		t.Errorf("%s, started %s, %v; want running since 12:05", m.After.State, m.After.StartedAt, err)
	}
}

func TestFinishingRequestRecordsOutcomeAndAcceptsOnlyFinalStates(t *testing.T) {
	running := requestAfter(t, oneLead, approveBy(lee), claimRequest, startRun, cancelBy(ana))
	for _, state := range []approval.State{approval.Succeeded, approval.Failed, approval.Cancelled, approval.Interrupted} {
		outcome := approval.Outcome{View: []byte(`{"a":1}`)}
		m, err := running.Finish(running.Fence, state, "so it went", outcome, noon.Add(time.Hour))
		r := m.After
		if err != nil || r.State != state || r.StateReason != "so it went" || string(r.OutcomeView) != `{"a":1}` ||
			!r.EndedAt.Equal(noon.Add(time.Hour)) || m.Detail != string(state) {
			t.Errorf("%s: %+v, %v; want the state, reason, outcome and end time", state, r, err)
		}
		if cancelled := r.DecidedBy == ana.ID; cancelled != (state == approval.Cancelled) {
			t.Errorf("%s: DecidedBy = %v, want Ana only if cancelled", state, r.DecidedBy)
		}
	}
	for _, state := range []approval.State{approval.Pending, approval.Approved, approval.Running, approval.Rejected, approval.Expired, approval.Withdrawn, approval.Invalidated, "", "done"} {
		m, err := running.Finish(running.Fence, state, "", approval.Outcome{}, noon)
		if err == nil || m.After.State != "" {
			t.Errorf("Finish accepted the state %q, want an error", state)
		}
	}
	// When the program stops, it cancels runs although nobody has asked for that.
	started := requestAfter(t, oneLead, approveBy(lee), claimRequest, startRun)
	m, err := started.Finish(1, approval.Cancelled, "", approval.Outcome{}, noon)
	if err != nil || m.After.DecidedBy != (approval.Request{}).DecidedBy {
		t.Errorf("DecidedBy = %v, %v; want nobody", m.After.DecidedBy, err)
	}
}

func TestRequestCannotBeClaimedOrTakenOverByWorkerZero(t *testing.T) {
	if m, err := requestAfter(t, approval.RequiredApprovals{}).Claim(0, noon); err == nil {
		t.Errorf("Claim(0) = %+v, want an error", m.After)
	}
	if m, err := requestAfter(t, approval.RequiredApprovals{}, claimRequest, startRun).TakeOver(0, noon); err == nil {
		t.Errorf("TakeOver(0) = %+v, want an error", m.After)
	}
}

func TestRequestCannotWaitForItselfOrRequestZero(t *testing.T) {
	r := requestAfter(t, approval.RequiredApprovals{}, claimRequest)
	for _, holder := range []approval.RequestID{0, r.ID} {
		if m, err := r.WaitFor(r.Fence, holder, noon); err == nil {
			t.Errorf("%s waits for %s, want an error", r.ID, m.After.WaitsFor)
		}
	}
}

func TestRequestTransitionsRecordTheirActor(t *testing.T) {
	for _, tt := range []struct {
		r   approval.Request
		do  action
		who approval.Voter
	}{
		{requestAfter(t, requireLeads(2)), approveBy(lee), lee},
		{requestAfter(t, oneLead), approveBy(lee), lee},
		{requestAfter(t, oneLead), rejectBy(mia), mia},
		{requestAfter(t, oneLead), breakGlass(mia, "now"), mia},
		{requestAfter(t, oneLead), withdrawBy(ana), ana},
		{requestAfter(t, oneLead, approveBy(lee), claimRequest, startRun), cancelBy(mia), mia},
		{requestAfter(t, oneLead), remindApprovers, approval.Voter{}},
		{requestAfter(t, oneLead, approveBy(lee)), claimRequest, approval.Voter{}},
		{requestAfter(t, oneLead, approveBy(lee), claimRequest), startRun, approval.Voter{}},
	} {
		m, err := tt.do(tt.r, noon.Add(10*time.Minute))
		if err != nil || m.Actor != tt.who.ID || m.ActorName != tt.who.Name {
			t.Errorf("%s: by %v %q, %v; want %v", m.Event, m.Actor, m.ActorName, err, tt.who.ID)
		}
	}
}

func TestApprovalDecisionsRecordPersonReasonAndTime(t *testing.T) {
	at := noon.Add(time.Minute)
	rejected := requestAfter(t, oneLead, rejectBy(lee))
	if rejected.DecidedBy != lee.ID || rejected.StateReason != "no" || !rejected.DecidedAt.Equal(at) || !rejected.EndedAt.Equal(at) ||
		len(rejected.Votes) != 1 || rejected.Votes[0] != (approval.Vote{By: lee.ID, Why: "no", At: at}) {
		t.Errorf("rejected request = %+v, want Lee's vote, reason and time", rejected)
	}
	boss := ana // an approver who is also the requester
	boss.IsEntitled = true
	glass := requestAfter(t, requireLeads(2), breakGlass(boss, " the shop\nis down "))
	if glass.DecidedBy != ana.ID || !glass.BrokeGlass || glass.StateReason != "the shop is down" || glass.State != approval.Approved ||
		len(glass.Votes) != 1 || glass.Votes[0] != (approval.Vote{By: ana.ID, Approves: true, Why: glass.StateReason, At: at}) || glass.CountApprovals() != 0 {
		t.Errorf("request = %+v, want Ana's break-glass vote with its cleaned reason", glass)
	}
	withdrawn := requestAfter(t, oneLead, approveBy(lee), withdrawBy(ana))
	if withdrawn.DecidedBy != ana.ID || !withdrawn.DecidedAt.Equal(at) || !withdrawn.EndedAt.Equal(at.Add(time.Minute)) {
		t.Errorf("withdrawn request = %+v, want Ana and the times", withdrawn)
	}
	stopping := requestAfter(t, oneLead, approveBy(lee), claimRequest, startRun, cancelBy(mia))
	if want := (approval.Cancellation{By: mia.ID, Why: "too slow", At: noon.Add(4 * time.Minute)}); stopping.Cancellation == nil || *stopping.Cancellation != want {
		t.Errorf("cancellation = %+v, want %+v", stopping.Cancellation, want)
	}
}

func TestRejectionReplacesSamePersonsApproval(t *testing.T) {
	r := requestAfter(t, requireLeads(3), approveBy(lee), approveBy(mia), rejectBy(lee))
	want := []approval.Vote{{By: lee.ID, Why: "no", At: noon.Add(3 * time.Minute)}, {By: mia.ID, Approves: true, At: noon.Add(2 * time.Minute)}}
	if !slices.Equal(r.Votes, want) {
		t.Errorf("votes = %+v, want %+v", r.Votes, want)
	}
	before := requestAfter(t, requireLeads(3), approveBy(lee))
	if _, err := before.Reject(lee, "", noon); err != nil || !before.Votes[0].Approves {
		t.Errorf("votes of the original request = %+v, %v; want them unchanged", before.Votes, err)
	}
}

func TestRefusalTellsUnentitledVoterWhoMayDecide(t *testing.T) {
	some := oneLead
	some.Groups = []string{"leads", "owners"}
	alone := oneLead
	alone.RequesterSuffices = true
	for _, tt := range []struct {
		r    approval.Request
		who  approval.Voter
		want string
	}{
		{requestAfter(t, some), newVoter("U0BEN", false), "Only leads or owners can decide this."},
		{requestAfter(t, alone), newVoter("U0BEN", false), "Only leads can decide this."},
		{requestAfter(t, approval.RequiredApprovals{}), newVoter("U0BEN", false), "This needs no approval, so nobody else can decide it."},
		{requestAfter(t, some), approval.Voter{IsEntitled: true, ID: ops.PersonID{Team: "T0DEMO"}}, "Only leads or owners can decide this."},
		{requestAfter(t, some), approval.Voter{IsEntitled: true, ID: ops.PersonID{User: "U0BEN"}}, "Only leads or owners can decide this."},
		{requestAfter(t, some), approval.Voter{NotEntitledReason: "You are a guest."}, "You are a guest."},
		{requestAfter(t, some), approval.Voter{IsUnidentified: true, NotEntitledReason: "Slack sleeps."}, "Slack sleeps."},
	} {
		_, err := tt.r.Reject(tt.who, "", noon.Add(time.Minute))
		if refusal, is := errors.AsType[*approval.Refusal](err); !is || refusal.Error() != tt.want ||
			ops.ExplainError(err, "").Message != tt.want {
			t.Errorf("%v, want %q", err, tt.want)
		}
	}
}

func TestLateVoteRefusalSaysHowLongAgoRequestEnded(t *testing.T) {
	r := requestAfter(t, oneLead, rejectBy(lee))
	for d, want := range map[time.Duration]string{
		-time.Minute: "just now", 0: "just now", 999 * time.Millisecond: "just now", time.Second: "1 second ago", 59 * time.Second: "59 seconds ago",
		time.Minute: "1 minute ago", 59*time.Minute + 59*time.Second: "59 minutes ago", time.Hour: "1 hour ago",
		24*time.Hour - 1: "23 hours ago", 24 * time.Hour: "1 day ago", 72 * time.Hour: "3 days ago",
	} {
		_, err := r.Approve(mia, r.EndedAt.Add(d))
		if wantText := "This was rejected " + want + ". Nothing ran."; err == nil || err.Error() != wantText {
			t.Errorf("after %s: %v, want %q", d, err, wantText)
		}
	}
}

func TestMisplacedButtonRefusalHasMessageAndHint(t *testing.T) {
	refusal := approval.RefuseMisplacedButton(approval.ButtonPress{Button: "Approve"})
	if refusal.Action != "approve" || refusal.Code != "wrong surface" || refusal.UserError.Message == "" ||
		refusal.UserError.Hint == "" {
		t.Errorf("refusal = %+v, want \"wrong surface\" with a message and a hint", refusal)
	}
}

func TestLateVoteRefusalNamesWhoDecided(t *testing.T) {
	for name, tt := range map[string]struct {
		r    approval.Request
		want approval.Voter
	}{
		"approved by several": {requestAfter(t, requireLeads(2), approveBy(mia), approveBy(lee)), lee},
		"glass":               {requestAfter(t, oneLead, breakGlass(mia, "now")), mia},
		"rejected":            {requestAfter(t, oneLead, rejectBy(mia)), mia},
		"withdrawn":           {requestAfter(t, oneLead, withdrawBy(ana)), ana},
		"nobody":              {requestAfter(t, approval.RequiredApprovals{}), approval.Voter{}},
	} {
		_, err := tt.r.Approve(lee, noon.Add(10*time.Minute))
		if late, is := errors.AsType[*approval.Refusal](err); !is || late.Code != "late" || late.DecidedBy != tt.want.ID {
			t.Errorf("%s: %+v, want a late refusal that names %v", name, err, tt.want.ID)
		}
	}
}

func TestRequestStartsAfterBreakGlassThatThePolicyAllowedLater(t *testing.T) {
	t.Parallel()
	r := requestAfter(t, requireLeads(2), breakGlass(lee, "mia is away"), claimRequest)
	r.RequiredApprovals.AllowsBreakGlass = false

	if m, err := r.Start(r.Fence, r.Digest, noon.Add(time.Minute)); err != nil || m.After.State != approval.Running {
		t.Errorf("state = %q, error = %v; want running", m.After.State, err)
	}
}
