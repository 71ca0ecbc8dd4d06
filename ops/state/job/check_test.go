package job

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestCheckDuringRunIsRepeatedOnlyWhileItIsImpossible(t *testing.T) {
	t.Parallel()
	refusal := &ops.Error{Message: "Lee is no longer an approver."}
	for _, test := range []struct {
		results []error
		timeout time.Duration
	}{
		{[]error{nil}, time.Hour},
		{[]error{refusal}, time.Hour},
		{[]error{ErrUnchecked, nil}, time.Hour},
		{[]error{ErrUnchecked}, -1},
	} {
		q := &Queue{timings: timings{uncheckedTimeout: test.timeout}}
		checks := 0
		err := q.CheckDuringRun(t.Context(), approval.Request{}, func(context.Context, approval.Request) error {
			checks++
			return test.results[checks-1]
		})
		if checks != len(test.results) || !errors.Is(err, test.results[checks-1]) {
			t.Errorf("%v: got %v after %d checks, want the last result", test.results, err, checks)
		}
	}
}

func TestApprovedRequestRunsOnlyAfterSuccessfulRecheck(t *testing.T) {
	uncheckedErr := &ops.Error{Message: "The database did not answer.", Cause: ErrUnchecked}
	cases := []struct {
		name       string
		checks     []error // results of the checks in order; the last one repeats
		state      approval.State
		wantReason string
		wantRuns   int
	}{
		{"valid", []error{nil}, approval.Succeeded, "", 1},
		{"no longer valid", []error{&ops.Error{Message: "Lee may no longer agree."}}, approval.Invalidated, "Lee may no longer agree.", 0},
		{"unchecked at first", []error{ErrUnchecked, nil}, approval.Succeeded, "", 1},
		{"unchecked at first, with a message", []error{uncheckedErr, nil}, approval.Succeeded, "", 1},
		{"unexpected error", []error{errors.New("boom"), nil}, approval.Succeeded, "", 1},
		{"a panic", []error{errAsPanic, nil}, approval.Succeeded, "", 1},
		{"always unchecked", []error{uncheckedErr}, approval.Invalidated, "dbbot could not check it before the run. The database did not answer.", 0},
	}
	h := newEnvironment(t)
	asked := make([]atomic.Int64, len(cases))
	r := h.startInstance(&fakeHandler{check: func(_ context.Context, q approval.Request) error {
		n, _ := strconv.Atoi(q.DatabaseIdentity.System) // each case has its own server
		err := cases[n].checks[min(int(asked[n].Add(1)), len(cases[n].checks))-1]
		if errors.Is(err, errAsPanic) {
			panic("check fell over")
		}
		return err
	}})
	ids := make([]approval.RequestID, len(cases))
	for n, tt := range cases {
		ids[n] = h.createRequest(r, strconv.Itoa(n))
		if tt.name == "always unchecked" {
			h.expireApproval(r, ids[n])
		}
	}
	for n, tt := range cases {
		got := h.waitForState(r, ids[n], approval.Succeeded, approval.Invalidated)
		if got.State != tt.state || got.StateReason != tt.wantReason || len(h.listEffects(r, ids[n])) != tt.wantRuns {
			t.Errorf("%s: got %s (%s), done %d times; want %s (%s), %d", tt.name, got.State, got.StateReason,
				len(h.listEffects(r, ids[n])), tt.state, tt.wantReason, tt.wantRuns)
		}
		if asked := int(asked[n].Load()); asked < len(tt.checks) {
			t.Errorf("%s: checked %d times, want %d", tt.name, asked, len(tt.checks))
		}
	}
}

var errAsPanic = errors.New("panic instead")

// expireApproval lets the approval of a request expire.
func (e *environment) expireApproval(r *instance, id approval.RequestID) {
	e.Helper()
	if _, err := r.Store.Pool().Exec(e.Context(), "UPDATE dbbot.requests SET expires = clock_timestamp() - interval '1 minute' WHERE id = $1", id); err != nil {
		e.Fatal(err)
	}
}

func TestRequestWhoseChecksKeepFailingEndsLongBeforeItsExpiry(t *testing.T) {
	testkit.SkipIfShort(t)
	refusal := &ops.Error{Message: "The password is wrong.", Hint: "Correct it.", Cause: ErrUnchecked}
	for name, isBackupEnded := range map[string]bool{"a person's request": false, "a scheduled backup": true} {
		t.Run(name, func(t *testing.T) {
			h := newEnvironment(t)
			r := h.newInstance(&fakeHandler{check: func(context.Context, approval.Request) error { return refusal }})
			within := func(q *approval.Request) { q.RequiredApprovals.Timeout = 24 * time.Hour }
			r.timings.uncheckedTimeout, r.timings.uncheckedBackupTimeout = time.Millisecond, time.Hour
			if isBackupEnded {
				r.timings.uncheckedTimeout, r.timings.uncheckedBackupTimeout = time.Hour, time.Millisecond
			}
			h.runInstance(r)

			ended := h.createRequest(r, "1", within)
			waiting := h.createRequest(r, "2", within, func(q *approval.Request) { q.Requester.User = ops.DbbotUser })
			if isBackupEnded {
				ended, waiting = waiting, ended
			}

			const reason = "The password is wrong. Correct it."
			if got := h.waitForState(r, ended, approval.Invalidated); !strings.HasSuffix(got.StateReason, reason) || got.FailedCheck() != reason {
				t.Errorf("reason = %q, failed check = %q, want %q in both", got.StateReason, got.FailedCheck(), reason)
			}
			h.waitUntil("the other request says why it waits", func() bool {
				return h.waitForState(r, waiting, approval.Approved).FailedCheck() == reason
			})
		})
	}
}

func TestRequestThatWaitsForItsCheckDelaysNoReloadAndForgetsTheFailureAtItsStart(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	var isRepaired atomic.Bool
	r := h.startInstance(&fakeHandler{check: func(context.Context, approval.Request) error {
		if isRepaired.Load() {
			return nil
		}
		return ErrUnchecked
	}})
	id := h.createRequest(r, "1")
	h.waitUntil("the check has failed", func() bool { return h.waitForState(r, id, approval.Approved).FailedCheck() != "" })

	r.WaitForRuns(t.Context())
	h.waitForState(r, id, approval.Approved)

	isRepaired.Store(true)
	if got := h.waitForState(r, id, approval.Succeeded); strings.Contains(got.Progress.Phase, "log") {
		t.Errorf("progress = %q, want nothing about the failed check", got.Progress.Phase)
	}
}

// If the approval expires between the check and the start, the request ends with a reason.
func TestApprovalExpiringAfterCheckInvalidatesRequest(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	var r *instance
	r = h.startInstance(&fakeHandler{check: func(_ context.Context, q approval.Request) error { h.expireApproval(r, q.ID); return nil }})
	got := h.waitForState(r, h.createRequest(r, "1"), approval.Invalidated, approval.Succeeded)
	if got.State != approval.Invalidated || !strings.Contains(got.StateReason, "could not start in time") {
		t.Errorf("got %s: %s, want invalidated because it could not start in time", got.State, got.StateReason)
	}
}

// A request whose stored plan differs from the checked one does not run.
func TestPlanChangedAfterCheckInvalidatesRequest(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	var r *instance
	r = h.startInstance(&fakeHandler{check: func(ctx context.Context, q approval.Request) error {
		_, err := r.Store.Pool().Exec(ctx, "UPDATE dbbot.requests SET plan = '{\"pid\":1}' WHERE id = $1", q.ID)
		return err
	}})
	id := h.createRequest(r, "1")
	if got := h.waitForState(r, id, approval.Invalidated, approval.Succeeded); got.State != approval.Invalidated ||
		len(h.listEffects(r, id)) != 0 {
		t.Errorf("got %s: %s, want invalidated without a run", got.State, got.StateReason)
	}
}

// A request that cannot be checked yet can still be withdrawn.
func TestRequestCanBeWithdrawnWhileCheckIsRetried(t *testing.T) {
	h := newEnvironment(t)
	asked := make(chan bool, 100)
	r := h.startInstance(&fakeHandler{check: func(context.Context, approval.Request) error { asked <- true; return ErrUnchecked }})
	id := h.createRequest(r, "1")
	<-asked
	lee := approval.Voter{ID: ops.PersonID{Team: "T0DEMO", User: "U0ANA"}, Name: "Ana", IsEntitled: true}
	if _, err := r.Store.UpdateRequest(t.Context(), id, func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Withdraw(lee, now) }); err != nil {
		t.Fatal(err)
	}
	h.waitUntil("the task is released", func() bool { return !r.tasks.has(task{kind: approval.WorkRunRequest, id: int64(id)}) })
	if got := h.waitForState(r, id, approval.Withdrawn); got.Fence != 1 {
		t.Errorf("fence = %d, want 1 (claimed once)", got.Fence)
	}
}

// Only one request runs on a database at a time. The others know for which request they wait, and run after its end.
func TestRequestsOnOneDatabaseRunOneAtATime(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	var at, maxRunning atomic.Int64
	release := make(chan bool)
	slow := func(d *fakeHandler) *fakeHandler {
		d.run = func(ctx context.Context, r approval.Request, _ func(string, int64, int64)) RunResult {
			maxRunning.Store(max(maxRunning.Load(), at.Add(1)))
			<-release
			at.Add(-1)
			return d.writeEffect(ctx, r)
		}
		return d
	}
	one, _ := h.startInstance(slow(&fakeHandler{})), h.startInstance(slow(&fakeHandler{}))
	var ids []approval.RequestID
	for range 5 {
		ids = append(ids, h.createRequest(one, "the only one"))
	}
	for left := len(ids); left > 0; left-- {
		var runs approval.Request
		h.waitUntil("one runs and the others wait for it", func() bool {
			waiting := 0
			for _, id := range ids {
				r, err := one.Store.FindRequest(t.Context(), id)
				if err != nil {
					t.Fatal(err)
				}
				switch {
				case r.State == approval.Running:
					runs = r
				case r.State == approval.Approved && r.WaitsFor != 0 && r.WorkerID == 0:
					waiting++
				}
			}
			return runs.State == approval.Running && waiting == left-1
		})
		if left == len(ids) {
			for _, id := range ids {
				if r := h.waitForState(one, id, approval.Running, approval.Approved); r.State == approval.Approved &&
					r.WaitsFor != runs.ID {
					t.Errorf("%s waits for %s, want the running request %s", id, r.WaitsFor, runs.ID)
				}
			}
		}
		release <- true
		h.waitForState(one, runs.ID, approval.Succeeded)
	}
	for _, id := range ids {
		if got := h.listEffects(one, id); len(got) != 1 {
			t.Errorf("%s was run by %v, want one worker", id, got)
		}
	}
	if maxRunning.Load() != 1 {
		t.Errorf("%d requests ran in parallel, want 1", maxRunning.Load())
	}
}

// An error of a check that the end of the program interrupted says nothing about the request, even if the error has a
// text for people.
func TestCheckInterruptedByShutdownLeavesRequestApproved(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	checking := make(chan bool, 1)
	r := h.startInstance(&fakeHandler{check: func(ctx context.Context, _ approval.Request) error {
		checking <- true
		<-ctx.Done()
		return &ops.Error{Message: "The database did not answer."}
	}})
	id := h.createRequest(r, "1")
	<-checking
	if err := r.stop(); err != nil {
		t.Fatal(err)
	}
	if got := h.waitForState(r, id, approval.Approved, approval.Invalidated); got.State != approval.Approved {
		t.Errorf("got %s: %s, want approved", got.State, got.StateReason)
	}
	h.waitForState(h.startInstance(&fakeHandler{}), id, approval.Succeeded)
}

// unavailableStore is a store that returns an *ops.Error while away returns true, as the real store does when its database is
// unavailable.
type unavailableStore struct {
	*storage.Store
	isUnavailable func() bool
}

func (u unavailableStore) UpdateRequest(ctx context.Context, id approval.RequestID, transition approval.TransitionFunc) (approval.Request, error) {
	if u.isUnavailable() {
		return approval.Request{}, &ops.Error{Message: "dbbot's own database cannot be reached."}
	}
	return u.Store.UpdateRequest(ctx, id, transition)
}

// An *ops.Error of the store must not be taken for a refusal of the request. Here the store is unavailable when the
// request starts, until the worker gives up.
func TestUnavailableStoreDoesNotInvalidateRequest(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	var r *instance
	var checked, over atomic.Bool
	r = h.newInstance(&fakeHandler{check: func(context.Context, approval.Request) error { checked.Store(true); return nil }}, func(o *Options) {
		o.Store = unavailableStore{o.Store.(*storage.Store), func() bool {
			if !checked.Load() || over.Swap(true) {
				return false
			}
			r.lease.release()
			return true
		}}
	})
	h.runInstance(r)
	id := h.createRequest(r, "1")
	if got := h.waitForState(r, id, approval.Succeeded, approval.Invalidated); got.State != approval.Succeeded || !over.Load() {
		t.Errorf("got %s (%s), outage happened = %v; want succeeded after an outage",
			got.State, got.StateReason, over.Load())
	}
}
