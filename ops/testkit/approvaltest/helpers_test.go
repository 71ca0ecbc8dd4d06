package approvaltest

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// The people in the tests: Ana makes requests, and the leads Lee and Mia decide.
var (
	ana = newVoter("U0ANA")
	lee = newVoter("U0LEE")
	mia = newVoter("U0MIA")
)

func newVoter(user string) approval.Voter {
	return approval.Voter{ID: ops.PersonID{Team: "T0DEMO", User: user}, Name: user, IsEntitled: user != "U0ANA"}
}

// storeTest is a test of a store, with helpers for common steps.
type storeTest struct {
	testing.TB
	Fixture
	drafts int
}

func newStoreTest(t testing.TB, f Fixture) *storeTest {
	if f.Peer == nil {
		f.Peer = f.Store
	}
	return &storeTest{TB: t, Fixture: f}
}

// newDraft returns a request that is not stored yet and differs from all earlier drafts. It needs the approval of one lead.
func (s *storeTest) newDraft(edits ...func(*approval.Request)) approval.Request {
	s.drafts++
	r := approval.Request{
		IdempotencyKey: fmt.Sprintf("act-%d", s.drafts), Command: "migrate down", EncodedCall: "migrate down orders", Risk: ops.RiskDestroy,
		Target:           ops.Target{Database: "orders", Environment: "production"},
		DatabaseIdentity: approval.DatabaseIdentity{System: "7123456789012345678", Database: "orders"},
		Requester:        ana.ID, Reason: "it blocks “checkout”\nsince noon", Conversation: approval.Conversation{
			Channel: "C0ORDERS", Thread: "1700000000.000100",
		},
		Plan: fmt.Appendf(nil, `{ "pid":4242, "z":1, "a":"é", "draft":%d }`, s.drafts), PlanView: []byte(`{"Title":"Terminate 4242"}`),
		RequiredApprovals: approval.RequiredApprovals{Groups: []string{"leads"}, Count: 1, Timeout: time.Hour, AllowsBreakGlass: true},
	}
	for _, edit := range edits {
		edit(&r)
	}
	r.Digest = approval.Digest(r.Command, r.DatabaseIdentity, r.Plan)
	return r
}

func withoutApproval(r *approval.Request) { r.RequiredApprovals = approval.RequiredApprovals{} }
func withApprovals(n int) func(*approval.Request) {
	return func(r *approval.Request) { r.RequiredApprovals.Count = n }
}

func onDatabase(database string) func(*approval.Request) {
	return func(r *approval.Request) { r.DatabaseIdentity.Database = database }
}

func withDatabaseName(database string) func(*approval.Request) {
	return func(r *approval.Request) { r.Target.Database = database }
}

func withRequester(v approval.Voter) func(*approval.Request) {
	return func(r *approval.Request) { r.Requester = v.ID }
}

func newRequestFunc(r approval.Request) func(time.Time) (approval.Transition, error) {
	return func(now time.Time) (approval.Transition, error) { return approval.NewRequest(r, now) }
}

// createRequest stores a new draft.
func (s *storeTest) createRequest(edits ...func(*approval.Request)) approval.Request {
	s.Helper()
	r, created, err := s.Store.CreateRequest(s.Context(), newRequestFunc(s.newDraft(edits...)))
	if err != nil || !created {
		s.Fatalf("CreateRequest: created = %v, %v; want a new request", created, err)
	}
	return r
}

// updateRequest makes a transition that must succeed.
func (s *storeTest) updateRequest(id approval.RequestID, apply approval.TransitionFunc) approval.Request {
	s.Helper()
	r, err := s.Store.UpdateRequest(s.Context(), id, apply)
	if err != nil {
		s.Fatalf("UpdateRequest(%s): %v", id, err)
	}
	return r
}

// createClaimed creates a request that needs no approval, and claims it for a worker.
func (s *storeTest) createClaimed(edits ...func(*approval.Request)) approval.Request {
	s.Helper()
	return s.updateRequest(s.createRequest(append([]func(*approval.Request){withoutApproval}, edits...)...).ID, claimBy(7))
}

func (s *storeTest) createRunning(edits ...func(*approval.Request)) approval.Request {
	s.Helper()
	r := s.createClaimed(edits...)
	return s.updateRequest(r.ID, startRun(r))
}

func (s *storeTest) findRequest(id approval.RequestID) approval.Request {
	s.Helper()
	r, err := s.Store.FindRequest(s.Context(), id)
	if err != nil {
		s.Fatalf("FindRequest(%s): %v", id, err)
	}
	return r
}

// checkUnchanged checks that the stored request still equals r.
func (s *storeTest) checkUnchanged(r approval.Request) {
	s.Helper()
	s.checkEqual("stored request", s.findRequest(r.ID), r)
}

// checkEqual compares requests as data. Times are equal if they are the same instant, and an empty list equals nil.
func (s *storeTest) checkEqual(subject string, got, want approval.Request) {
	s.Helper()
	if g, w := normalize(got), normalize(want); !reflect.DeepEqual(g, w) {
		gotText, _ := json.MarshalIndent(g, "", " ")
		wantText, _ := json.MarshalIndent(w, "", " ")
		s.Errorf("%s:\n%s\nwant\n%s", subject, gotText, wantText)
	}
}

func normalize(r approval.Request) approval.Request {
	r = cloneRequest(r)
	times := []*time.Time{&r.RequestedAt, &r.ExpiresAt, &r.RemindedAt, &r.DecidedAt, &r.StartedAt, &r.EndedAt, &r.Progress.At}
	if r.Cancellation != nil {
		times = append(times, &r.Cancellation.At)
	}
	for i := range r.Votes {
		times = append(times, &r.Votes[i].At)
	}
	for _, at := range times {
		if !at.IsZero() {
			*at = at.UTC().Round(time.Microsecond)
		}
	}
	r.Votes, r.RequiredApprovals.Groups = append([]approval.Vote{}, r.Votes...), append([]string{}, r.RequiredApprovals.Groups...)
	r.Plan, r.PlanView, r.OutcomeView = append([]byte{}, r.Plan...), append([]byte{}, r.PlanView...), append([]byte{},
		r.OutcomeView...)
	return r
}

// checkRefusal checks that err is a refusal with this code, and that it is the last refusal in the audit record.
func (s *storeTest) checkRefusal(err error, code string) {
	s.Helper()
	refusal, isRefusal := errors.AsType[*approval.Refusal](err)
	if !isRefusal || refusal.Code != code {
		s.Errorf("got %v, want a refusal: %s", err, code)
		return
	}
	if codes := s.Refused(s); len(codes) == 0 || codes[len(codes)-1] != code {
		s.Errorf("the audit has the refusals %q, want %q at the end", codes, code)
	}
}

// runParallel calls run n times in parallel, alternately with both processes' stores, and returns all errors.
func (s *storeTest) runParallel(n int, run func(i int, store approval.Store) error) []error {
	errs := make([]error, n)
	var ready, group sync.WaitGroup
	ready.Add(n)
	for i := range n {
		group.Go(func() {
			ready.Done()
			ready.Wait()
			errs[i] = run(i, []approval.Store{s.Store, s.Peer}[i%2])
		})
	}
	group.Wait()
	return errs
}

// Transitions for UpdateRequest.

func approveBy(v approval.Voter) approval.TransitionFunc {
	return func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Approve(v, now) }
}

func rejectBy(v approval.Voter, reason string) approval.TransitionFunc {
	return func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.Reject(v, reason, now)
	}
}

func claimBy(worker int64) approval.TransitionFunc {
	return func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Claim(worker, now) }
}

func startRun(held approval.Request) approval.TransitionFunc {
	return func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.Start(held.Fence, held.Digest, now)
	}
}

func waitFor(held approval.Request, holder approval.RequestID) approval.TransitionFunc {
	return func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.WaitFor(held.Fence, holder, now)
	}
}

func finishRun(held approval.Request, state approval.State) approval.TransitionFunc {
	return func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.Finish(held.Fence, state, "", approval.Outcome{View: []byte(`{ "Title":"Done" }`)}, now)
	}
}
