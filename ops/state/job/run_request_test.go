package job

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/testkit"

	"github.com/jackc/pgx/v5/pgconn"
)

// requestCancellation requests the cancellation of a run, as the Cancel button does.
func (e *environment) requestCancellation(r *instance, id approval.RequestID) {
	e.Helper()
	ana := approval.Voter{ID: ops.PersonID{Team: "T0DEMO", User: "U0ANA"}, Name: "Ana", IsEntitled: true}
	if _, err := r.Store.UpdateRequest(e.Context(), id, func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.RequestCancellation(ana, "wrong session", now)
	}); err != nil {
		e.Fatal(err)
	}
}

func TestCancellationReachesRunWithItsCause(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, dropsNotice := range []bool{false, true} {
		name := map[bool]string{false: "by notice", true: "by report, where the notice was lost"}[dropsNotice]
		t.Run(name, func(t *testing.T) {
			h := newEnvironment(t)
			runs, received := make(chan bool, 1), make(chan time.Time, 1)
			d := &fakeHandler{}
			d.run = func(ctx context.Context, r approval.Request, p func(string, int64, int64)) RunResult {
				runs <- true
				defer func() { received <- time.Now() }()
				return d.runUntilCancelled(ctx, r, p)
			}
			r := h.newInstance(d)
			if dropsNotice {
				r.lease.onNotification = func(n *pgconn.Notification) {
					if n.Channel != cancelChannel {
						r.startOrCancelNotifiedWork(n)
					}
				}
			} else {
				r.timings.reportInterval = time.Hour
			}
			h.runInstance(r)
			id := h.createRequest(r, "1")
			<-runs
			elsewhere := h.newInstance(&fakeHandler{}) // another instance handles the button
			pressed := time.Now()
			h.requestCancellation(elsewhere, id)
			got := h.waitForState(r, id, approval.Cancelled, approval.Failed)
			if got.State != approval.Cancelled || got.StateReason != "wrong session By U0ANA." || got.DecidedBy.User != "U0ANA" {
				t.Errorf("got %s: %q by %v, want cancelled by U0ANA with the reason",
					got.State, got.StateReason, got.DecidedBy)
			}
			t.Logf("from the press to the run, with its transaction: %s", (<-received).Sub(pressed).Round(100*time.Microsecond))
		})
	}
}

func TestLatestProgressOfRunIsStored(t *testing.T) {
	h := newEnvironment(t)
	done := make(chan bool)
	r := h.startInstance(&fakeHandler{run: func(_ context.Context, _ approval.Request, progress func(string, int64, int64)) RunResult {
		for i := range int64(1000) {
			progress("copying", i+1, 1000)
		}
		<-done
		return RunResult{State: approval.Succeeded}
	}})
	id := h.createRequest(r, "1")
	h.waitUntil("the newest progress is stored", func() bool {
		got, err := r.Store.FindRequest(t.Context(), id)
		return err == nil && got.Progress.Phase == "copying" && got.Progress.Done == 1000 && got.Progress.Total == 1000
	})
	close(done)
	h.waitForState(r, id, approval.Succeeded)
}

// After a panic, the handler inspects what the run did until then.
func TestPanickingRunIsInspectedForItsResult(t *testing.T) {
	type transition = func(context.Context, approval.Request) RunResult
	d := &fakeHandler{}
	cases := map[string]struct { // by server
		run, inspect transition
		state        approval.State
		wantReason   string
	}{
		"before anything happened": {newPanickingRun(d, false), nil, approval.Failed, "It did not happen."},
		"after it happened":        {newPanickingRun(d, true), nil, approval.Succeeded, ""},
		"inspection panics too":    {newPanickingRun(d, true), newPanickingRun(d, false), approval.Interrupted, "dbbot had an internal error. The cause is in its log under "},
	}
	d.run = func(ctx context.Context, r approval.Request, _ func(string, int64, int64)) RunResult {
		return cases[r.DatabaseIdentity.System].run(ctx, r)
	}
	d.inspect = func(ctx context.Context, r approval.Request) RunResult {
		if inspect := cases[r.DatabaseIdentity.System].inspect; inspect != nil {
			return inspect(ctx, r)
		}
		return d.inspectEffect(ctx, r)
	}
	h := newEnvironment(t)
	r := h.startInstance(d)
	for name, tt := range cases {
		got := h.waitForState(r, h.createRequest(r, name), approval.Succeeded, approval.Failed, approval.Interrupted)
		if got.State != tt.state || !strings.HasPrefix(got.StateReason, tt.wantReason) ||
			strings.Contains(got.StateReason, "swordfish") {
			t.Errorf("%s: got %s (%s), want %s (%s…) without the secret",
				name, got.State, got.StateReason, tt.state, tt.wantReason)
		}
	}
}

func newPanickingRun(d *fakeHandler, done bool) func(context.Context, approval.Request) RunResult {
	return func(ctx context.Context, r approval.Request) RunResult {
		if done {
			d.writeEffect(ctx, r)
		}
		panic("password=swordfish")
	}
}

func TestInvalidRunStateBecomesInterruptedAndInvalidOutcomeIsDropped(t *testing.T) {
	long := []byte(`"` + strings.Repeat("x", maxOutcomeBytes) + `"`)
	for _, tt := range []struct {
		name    string
		result  RunResult
		state   approval.State
		outcome string
	}{
		{
			"valid result",
			RunResult{State: approval.Succeeded, Outcome: approval.Outcome{View: []byte(`{"a":1}`)}},
			approval.Succeeded, `{"a":1}`,
		},
		{"empty result", RunResult{}, approval.Interrupted, ""},
		{"state is not final", RunResult{State: approval.Running}, approval.Interrupted, ""},
		{
			"outcome is not JSON",
			RunResult{State: approval.Failed, Why: "no", Outcome: approval.Outcome{View: []byte("{")}},
			approval.Failed, "",
		},
		{
			"outcome is too long",
			RunResult{State: approval.Succeeded, Outcome: approval.Outcome{View: long}},
			approval.Succeeded, "",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := tt.result.normalized()
			lacksReason := got.State == approval.Interrupted && got.Why == ""
			if got.State != tt.state || string(got.Outcome.View) != tt.outcome || lacksReason {
				t.Errorf("got %+v, want %s with outcome %q", got, tt.state, tt.outcome)
			}
			if len(got.Outcome.View) > 0 && !json.Valid(got.Outcome.View) {
				t.Errorf("outcome = %s, want valid JSON", got.Outcome.View)
			}
		})
	}
}

// flakyStore is a store that returns an error now and then, before or after it has stored the update.
type flakyStore struct {
	*storage.Store
	shouldFail func(r approval.Request, before bool) bool
}

func (f flakyStore) UpdateRequest(ctx context.Context, id approval.RequestID, transition approval.TransitionFunc) (approval.Request, error) {
	if r, err := f.FindRequest(ctx, id); err == nil && f.shouldFail(r, true) {
		return r, errors.New("the state database is away")
	}
	r, err := f.Store.UpdateRequest(ctx, id, transition)
	if err == nil && f.shouldFail(r, false) {
		return approval.Request{}, errors.New("the answer was lost")
	}
	return r, err
}

// Each answer of the state database is lost once, before or after the update. Each step happens once anyway.
func TestRequestRunsOnceDespiteLostStoreReplies(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, before := range []bool{true, false} {
		t.Run(map[bool]string{true: "before the commit", false: "after the commit"}[before], func(t *testing.T) {
			h := newEnvironment(t)
			d := &fakeHandler{}
			seen := map[approval.State]bool{}
			r := h.startInstance(d, func(o *Options) {
				o.Store = flakyStore{o.Store.(*storage.Store), func(r approval.Request, is bool) bool {
					first := is == before && !seen[r.State]
					seen[r.State] = seen[r.State] || first
					return first
				}}
			})
			id := h.createRequest(r, "1")
			got := h.waitForState(r, id, approval.Succeeded, approval.Failed, approval.Interrupted)
			if got.State != approval.Succeeded || len(h.listEffects(r, id)) != 1 || d.countInspections(id) != 0 {
				t.Errorf("got %s (%s), run by %v, %d inspections; want succeeded, one run, no inspection",
					got.State, got.StateReason, h.listEffects(r, id), d.countInspections(id))
			}
			h.waitUntil("the task is released", func() bool { return !r.tasks.has(task{kind: approval.WorkRunRequest, id: int64(id)}) })
			if err := r.stop(); err != nil {
				t.Error(err)
			}
			if len(seen) < 2 {
				t.Errorf("failures were injected in states %v, want at least two", seen)
			}
		})
	}
}

// If the store refuses a result with its outcome, the result is stored without it.
func TestRunResultIsStoredWithoutOutcomeIfStoreRejectsOutcome(t *testing.T) {
	h := newEnvironment(t)
	r := h.startInstance(&fakeHandler{}, func(o *Options) { o.Store = outcomeRejectingStore{o.Store.(*storage.Store), new(atomic.Int64)} })
	got := h.waitForState(r, h.createRequest(r, "1"), approval.Succeeded)
	if len(got.OutcomeView) != 0 {
		t.Errorf("outcome = %s, want none", got.OutcomeView)
	}
	if got.Result == nil || got.Result.FinishedSteps != 1 {
		t.Errorf("result = %+v, want the handler's", got.Result)
	}
}

type outcomeRejectingStore struct {
	*storage.Store
	refused *atomic.Int64
}

func (o outcomeRejectingStore) UpdateRequest(ctx context.Context, id approval.RequestID, transition approval.TransitionFunc) (approval.Request, error) {
	var fault error
	r, err := o.Store.UpdateRequest(ctx, id, func(r approval.Request, now time.Time) (approval.Transition, error) {
		m, err := transition(r, now)
		if len(m.After.OutcomeView) > 0 {
			fault = errors.New("this cannot be written")
			return approval.Transition{}, fault
		}
		return m, err
	})
	return r, err
}
