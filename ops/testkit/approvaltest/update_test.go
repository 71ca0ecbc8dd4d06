package approvaltest

import (
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

var updateChecks = []contractCheck{
	{"an unknown request returns ErrNotFound", func(b *storeTest) {
		if _, err := b.Store.FindRequest(b.Context(), 4242); !errors.Is(err, approval.ErrNotFound) {
			b.Errorf("FindRequest: %v, want ErrNotFound", err)
		}
		if _, err := b.Store.UpdateRequest(b.Context(), 4242, approveBy(lee)); !errors.Is(err, approval.ErrNotFound) {
			b.Errorf("UpdateRequest: %v, want ErrNotFound", err)
		}
	}},
	{"every transition up to the end of a run is stored", func(b *storeTest) {
		other := b.createRequest()
		r := b.createRequest(withApprovals(2))
		r = checkTransition(b, r, approveBy(lee))
		r = checkTransition(b, r, func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Remind(now) })
		r = checkTransition(b, r, approveBy(mia))
		r = checkTransition(b, r, claimBy(1))
		r = checkTransition(b, r, waitFor(r, other.ID))
		r = checkTransition(b, r, claimBy(2))
		r = checkTransition(b, r, startRun(r))
		r = checkTransition(b, r, func(r approval.Request, now time.Time) (approval.Transition, error) {
			return r.RequestCancellation(ana, "not so\nlate “at night”", now)
		})
		r = checkTransition(b, r, func(r approval.Request, now time.Time) (approval.Transition, error) { return r.TakeOver(3, now) })
		r = checkTransition(b, r, finishRun(r, approval.Cancelled))
		b.checkEvents(r.ID, approval.EventRequested, approval.EventVoted, approval.EventReminded,
			approval.EventApproved, approval.EventClaimed, approval.EventWaiting, approval.EventClaimed,
			approval.EventStarted, approval.EventCancelRequested, approval.EventTakenOver, approval.EventFinished)
	}},
	{"break glass, rejection, withdrawal and invalidation are stored", func(b *storeTest) {
		glass := func(r approval.Request, now time.Time) (approval.Transition, error) {
			return r.BreakGlass(lee, "the shop is down", now)
		}
		checkTransition(b, b.createRequest(), glass)
		checkTransition(b, b.createRequest(), rejectBy(lee, "not before the weekend"))
		checkTransition(b, b.createRequest(), func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Withdraw(ana, now) })
		held := b.createClaimed()
		checkTransition(b, held, func(r approval.Request, now time.Time) (approval.Transition, error) {
			return r.Invalidate(held.Fence, "Lee is no lead any more.", now)
		})
	}},
	{"a new vote replaces the person's earlier one", func(b *storeTest) {
		r := b.updateRequest(b.updateRequest(b.createRequest(withApprovals(3)).ID, approveBy(lee)).ID, approveBy(mia))
		if r = checkTransition(b, r, rejectBy(lee, "on second thoughts")); len(r.Votes) != 2 ||
			r.Votes[0].By != lee.ID || r.Votes[0].Approves {
			b.Errorf("votes = %+v, want two, with Lee's rejection first", r.Votes)
		}
	}},
	{"an error of the transition is returned and stores nothing", func(b *storeTest) {
		r := b.createRequest()
		b.Work(b)
		oops := errors.New("oops")
		_, err := b.Store.UpdateRequest(b.Context(), r.ID, func(r approval.Request, now time.Time) (approval.Transition, error) {
			m, _ := r.Approve(lee, now)
			return m, oops
		})
		if !errors.Is(err, oops) {
			b.Errorf("got %v, want the callback's error", err)
		}
		_, err = b.Store.UpdateRequest(b.Context(), r.ID, func(approval.Request, time.Time) (approval.Transition, error) {
			return approval.Transition{}, &ops.Error{Message: "The plan has changed."}
		})
		if marked, ok := errors.AsType[*ops.Error](err); !ok || marked.Message != "The plan has changed." {
			b.Errorf("got %v, want the callback's ops.Error", err)
		}
		b.checkUnchanged(r)
		b.checkEvents(r.ID, approval.EventRequested)
		if codes, work := b.Refused(b), b.Work(b); len(codes)+len(work) > 0 {
			b.Errorf("refusals %q, queued work %+v; want none", codes, work)
		}
	}},
	{"a refusal changes nothing, and is in the audit", func(b *storeTest) {
		r := b.createRequest()
		b.Work(b)
		got, err := b.Store.UpdateRequest(b.Context(), r.ID, approveBy(ana))
		b.checkRefusal(err, "own request")
		b.checkEqual("request returned with the refusal", got, r)
		b.checkUnchanged(r)
		b.checkEvents(r.ID, approval.EventRequested)
		if work := b.Work(b); len(work) > 0 {
			b.Errorf("queued work = %+v, want none", work)
		}
	}},
	{"a panicking transition stores nothing and blocks nobody", func(b *storeTest) {
		r := b.createRequest()
		func() {
			defer func() { _ = recover() }() // the store may or may not pass the panic on
			_, _ = b.Store.UpdateRequest(b.Context(), r.ID, func(approval.Request, time.Time) (approval.Transition, error) { panic("oops") })
		}()
		b.checkUnchanged(r)
		checkTransition(b, r, approveBy(lee))
	}},
	{"a transition gets the store's time, which never goes back", func(b *storeTest) {
		r := b.createRequest(withApprovals(3))
		last := r.RequestedAt
		for _, who := range []approval.Voter{lee, mia} {
			before := b.Now()
			b.updateRequest(r.ID, func(r approval.Request, now time.Time) (approval.Transition, error) {
				if now.Before(before) || now.Before(last) || now.After(b.Now()) {
					b.Errorf("time = %s, want it not before %s, and between %s and %s", now, last, before, b.Now())
				}
				last = now
				return r.Approve(who, now)
			})
		}
	}},
	{"a returned request shares no memory with the stored one", func(b *storeTest) {
		r := b.updateRequest(b.createRequest(withApprovals(2)).ID, approveBy(lee))
		want := cloneRequest(r)
		r.Votes[0].Approves, r.Plan[0], r.RequiredApprovals.Groups[0] = false, 'X', "everyone"
		b.checkUnchanged(want)
	}},
}

// checkTransition makes a transition, and compares what the store returns and stores with the result of the transition.
func checkTransition(b *storeTest, r approval.Request, apply approval.TransitionFunc) approval.Request {
	b.Helper()
	var made approval.Request
	got, err := b.Store.UpdateRequest(b.Context(), r.ID, func(now approval.Request, at time.Time) (approval.Transition, error) {
		b.checkEqual("request passed to the transition", now, r)
		m, err := apply(now, at)
		made = m.After
		return m, err
	})
	if err != nil {
		b.Fatalf("after %s: %v", r.State, err)
	}
	b.checkEqual("result of UpdateRequest", got, made)
	b.checkEqual("request in another process", readFromPeer(b, r.ID), made)
	return got
}
