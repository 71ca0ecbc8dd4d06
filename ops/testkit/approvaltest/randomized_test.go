package approvaltest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// randomSteps is enough for several requests to run, to wait for each other and to end.
const randomSteps = 600

var randomizedChecks = []contractCheck{{"random calls give the same results as in MemoryStore", func(b *storeTest) {
	w := &comparedStores{
		storeTest: b, Rand: rand.New(rand.NewPCG(1, 2)), locations: map[string]ButtonLocation{},
		owner: map[string]approval.RequestID{},
	}
	w.memory = NewMemoryStore(func() time.Time { return w.now })
	b.Work(b)
	for n := range randomSteps {
		w.step = fmt.Sprintf("step %d", n)
		steps := []func(){w.createRandom, w.pressRandom, w.pressRandom, w.updateRandom, w.updateRandom, w.updateRandom, w.reportRandom}
		steps[w.IntN(len(steps))]()
		if b.Failed() {
			return
		}
	}
	w.compareHistory()
}}}

// comparedStores are the store under test and a MemoryStore that gets the same calls at the same times.
type comparedStores struct {
	*storeTest
	*rand.Rand
	memory    *MemoryStore
	now       time.Time // the store's time of the current step
	step      string
	ids       []approval.RequestID // both stores use the same ids
	tokens    []string
	locations map[string]ButtonLocation
	owner     map[string]approval.RequestID
}

// pickOne returns a random value.
func pickOne[T any](w *comparedStores, values ...T) T { return values[w.IntN(len(values))] }

// createRandom creates a request from one of a few drafts, so that drafts repeat.
func (c *comparedStores) createRandom() {
	draft := c.newDraft(func(r *approval.Request) {
		n := c.IntN(6)
		r.IdempotencyKey, r.Plan = fmt.Sprintf("random-%d", c.IntN(randomSteps/4)), fmt.Appendf(nil, `{"n": %d}`, n)
		r.DatabaseIdentity.Database = pickOne(c, "orders", "billing")
		r.Requester = pickOne(c, ana, mia).ID
		r.RequiredApprovals = pickOne(c, approval.RequiredApprovals{}, r.RequiredApprovals, r.RequiredApprovals)
		r.RequiredApprovals.Count = min(r.RequiredApprovals.Count, 1) * (1 + c.IntN(2))
	})
	c.step += fmt.Sprintf(": %s asks, %s, %d must agree", draft.IdempotencyKey, draft.DatabaseIdentity.Database,
		draft.RequiredApprovals.Count)
	got, created, err := c.Store.CreateRequest(c.Context(), func(now time.Time) (approval.Transition, error) {
		c.now = now
		return approval.NewRequest(draft, now)
	})
	want, wantCreated, wantErr := c.memory.CreateRequest(c.Context(), newRequestFunc(draft))
	if created != wantCreated {
		c.Errorf("%s: created = %v, want %v", c.step, created, wantCreated)
	}
	c.compareResults(got, err, want, wantErr)
	if created {
		c.ids = append(c.ids, got.ID)
	}
}

// randomTransition returns a random transition, mostly one that is possible in the request's state.
func (c *comparedStores) randomTransition(id approval.RequestID) approval.TransitionFunc {
	v := pickOne(c, ana, lee, mia, newVoter("U0KIM"))
	v.IsUnidentified = c.IntN(12) == 0
	fence, worker, holder := int64(c.IntN(4)), int64(1+c.IntN(3)), c.randomID()
	own := c.IntN(8) > 0
	held := func(r approval.Request) int64 {
		if own {
			return r.Fence
		}
		return fence
	}
	type apply = approval.TransitionFunc
	starts := func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.Start(held(r), r.Digest, now)
	}
	likely := map[approval.State][]apply{
		approval.Pending: {
			approveBy(v), approveBy(v), approveBy(v), rejectBy(v, "no"),
			func(r approval.Request, now time.Time) (approval.Transition, error) {
				return r.BreakGlass(v, "the shop is down", now)
			},
			func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Expire(now) },
			func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Remind(now) },
		},
		approval.Approved: {
			claimBy(worker), claimBy(worker), claimBy(worker), starts, starts, starts, rejectBy(v, "no"),
			func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Withdraw(v, now) },
			func(r approval.Request, now time.Time) (approval.Transition, error) {
				return r.WaitFor(held(r), holder, now)
			},
			func(r approval.Request, now time.Time) (approval.Transition, error) {
				return r.WaitFor(held(r), holder, now)
			},
			func(r approval.Request, now time.Time) (approval.Transition, error) {
				return r.Invalidate(held(r), "It has changed.", now)
			},
		},
		approval.Running: {
			func(r approval.Request, now time.Time) (approval.Transition, error) {
				return r.RequestCancellation(v, "too slow", now)
			},
			func(r approval.Request, now time.Time) (approval.Transition, error) { return r.TakeOver(worker, now) },
			func(r approval.Request, now time.Time) (approval.Transition, error) {
				return r.Finish(held(r), approval.Succeeded, "", approval.Outcome{View: []byte(`{}`)}, now)
			},
		},
	}
	state := pickOne(c, approval.Pending, approval.Approved, approval.Running)
	if r, err := c.memory.FindRequest(c.Context(), id); err == nil && r.State.IsOpen() && c.IntN(5) > 0 {
		state = r.State
	}
	n := c.IntN(len(likely[state]))
	c.step += fmt.Sprintf(": act %d of %s: %s (unseen %v), fence %d (own %v), worker %d, holder %s", n, state, v.Name,
		v.IsUnidentified, fence, own, worker, holder)
	return likely[state][n]
}

// randomID returns the id of a recent request, because most of these are open.
func (c *comparedStores) randomID() approval.RequestID {
	return pickOne(c, append(c.ids[max(0, len(c.ids)-8):], 1)...)
}

func (c *comparedStores) updateRandom() {
	id := c.randomID()
	c.step += ": move of " + id.String()
	apply := c.randomTransition(id)
	got, err := c.Store.UpdateRequest(c.Context(), id, c.withSharedTime(apply))
	want, wantErr := c.memory.UpdateRequest(c.Context(), id, apply)
	c.compareResults(got, err, want, wantErr)
}

// pressRandom presses a button, mostly at its own location.
func (c *comparedStores) pressRandom() {
	if len(c.ids) > 0 && (len(c.tokens) == 0 || c.IntN(3) == 0) {
		id, at := c.randomID(), pickOne(c, cardLocation, ButtonLocation{Home: lee.ID})
		token := c.Token(c, id, at)
		c.memory.BindToken(token, id, at)
		c.tokens, c.locations[token], c.owner[token] = append(c.tokens, token), at, id
	}
	token := pickOne(c, append(c.tokens[max(0, len(c.tokens)-8):], "nobody's")...)
	p := newPress(fmt.Sprintf("random-click-%d", c.IntN(randomSteps)), token)
	if c.locations[token].Home == lee.ID || c.IntN(6) == 0 {
		p.Channel, p.MessageTimestamp = "", ""
	}
	p.Who = pickOne(c, lee, lee, lee, mia).ID
	c.step += fmt.Sprintf(": press %s of %s in %q by %s", p.IdempotencyKey, token, p.Channel, p.Who.User)
	apply := c.randomTransition(c.owner[token])
	got, err := c.Store.HandleRequestButton(c.Context(), p, c.withSharedTime(apply))
	want, wantErr := c.memory.HandleRequestButton(c.Context(), p, apply)
	c.compareResults(got, err, want, wantErr)
}

// reportRandom reports progress. The call does not receive the store's time, so report reads it afterwards.
func (c *comparedStores) reportRandom() {
	id, fence := c.randomID(), int64(c.IntN(4))
	c.step += fmt.Sprintf(": report of %s, fence %d", id, fence)
	done := c.Int64N(100)
	got, err := c.Store.ReportProgress(c.Context(), id, fence, approval.Progress{Phase: "on the way", Done: done})
	if err == nil {
		c.now = c.findRequest(id).Progress.At
	}
	want, wantErr := c.memory.ReportProgress(c.Context(), id, fence, approval.Progress{Phase: "on the way", Done: done})
	if errors.Is(err, approval.ErrNotFound) { // for a missing request, a store may return either error
		err = approval.ErrStaleFence
	}
	if errors.Is(wantErr, approval.ErrNotFound) {
		wantErr = approval.ErrStaleFence
	}
	if (got == nil) != (want == nil) || errorKind(err) != errorKind(wantErr) {
		c.Errorf("%s: got %+v, %v; want %+v, %v", c.step, got, err, want, wantErr)
	}
}

// withSharedTime gives the store's time of a transition to the MemoryStore.
func (c *comparedStores) withSharedTime(apply approval.TransitionFunc) approval.TransitionFunc {
	return func(r approval.Request, now time.Time) (approval.Transition, error) {
		c.now = now
		return apply(r, now)
	}
}

// compareResults compares the results of both stores, and the requests that both have queued to run.
func (c *comparedStores) compareResults(got approval.Request, err error, want approval.Request, wantErr error) {
	if errorKind(err) != errorKind(wantErr) {
		c.Errorf("%s: error = %v, want %v", c.step, err, wantErr)
		return
	}
	if _, refused := errors.AsType[*approval.Refusal](err); err == nil || refused {
		c.checkEqual(c.step, got, want)
	}
	if got, want := queuedRuns(c.Work(c)), queuedRuns(c.memory.TakeWork()); !slices.Equal(got, want) {
		c.Errorf("%s: queued runs = %v, want %v", c.step, got, want)
	}
}

// compareHistory compares everything that both stores have at the end.
func (c *comparedStores) compareHistory() {
	ctx := context.Background()
	for _, f := range []approval.Filter{{Limit: 200}, {States: []approval.State{approval.Running, approval.Approved}}, {Requester: mia.ID}} {
		want, _ := c.memory.ListRequests(ctx, f)
		c.checkList("at the end", f, want)
	}
	for _, id := range c.ids {
		var want []approval.Event
		for _, m := range c.memory.Transitions() {
			if m.After.ID == id {
				want = append(want, m.Event)
			}
		}
		c.checkEvents(id, want...)
	}
	var want []string
	for _, r := range c.memory.Refusals() {
		want = append(want, r.Code)
	}
	if got := c.Refused(c); !slices.Equal(got, want) {
		c.Errorf("refusals in the audit = %q, want %q", got, want)
	}
}

func queuedRuns(queued []approval.Work) (ids []int64) {
	for _, x := range queued {
		if x.Kind == approval.WorkRunRequest {
			ids = append(ids, x.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// errorKind returns a text that is equal for errors with the same meaning.
func errorKind(err error) string {
	if refusal, ok := errors.AsType[*approval.Refusal](err); ok {
		return "refusal: " + refusal.Action + ", " + refusal.Code
	}
	if visible, ok := errors.AsType[*ops.Error](err); ok {
		return "shown: " + visible.Message
	}
	if busy, ok := errors.AsType[*approval.BusyError](err); ok {
		return busy.Error()
	}
	for _, known := range []error{approval.ErrNotFound, approval.ErrDuplicate, approval.ErrStaleFence, approval.ErrWrongState, approval.ErrNotDue, approval.ErrConflict} {
		if errors.Is(err, known) {
			return known.Error()
		}
	}
	if err != nil {
		return "unknown: " + err.Error()
	}
	return ""
}
