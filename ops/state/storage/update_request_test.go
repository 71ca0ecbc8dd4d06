package storage

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
)

// A transition is refused if the stored request has another version, state or fence number in the meantime.
func TestTransitionFromStaleRequestReturnsErrConflict(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	r := mustCreate(t, s)
	for name, spoil := range map[string]func(*approval.Request){
		"version": func(r *approval.Request) { r.Version-- },
		"state":   func(r *approval.Request) { r.State = approval.Approved },
		"fence":   func(r *approval.Request) { r.Fence++ },
	} {
		_, err := s.UpdateRequest(t.Context(), r.ID, func(r approval.Request, now time.Time) (approval.Transition, error) {
			m, err := r.Approve(lee, now)
			spoil(&m.Before)
			return m, err
		})
		if !errors.Is(err, approval.ErrConflict) {
			t.Errorf("stale %s: error = %v, want ErrConflict", name, err)
		}
	}
	if got := mustFind(t, s, r.ID); got.Version != 1 || len(got.Votes) != 0 {
		t.Errorf("version %d, votes %+v; want version 1 without votes", got.Version, got.Votes)
	}
	if n := len(collectAll(verifiedEntries(t, s))); n != 1 {
		t.Errorf("got %d audit entries, want 1", n)
	}
}

// If the callback fails, nothing is stored, and its error is returned unchanged.
func TestFailingTransitionFuncStoresNothing(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	r := mustCreate(t, s)
	oops := errors.New("oops")
	if _, err := s.UpdateRequest(t.Context(), r.ID, func(approval.Request, time.Time) (approval.Transition, error) { return approval.Transition{}, oops }); !errors.Is(err, oops) {
		t.Errorf("error = %v, want %v", err, oops)
	}
	if _, _, err := s.CreateRequest(t.Context(), func(time.Time) (approval.Transition, error) { return approval.Transition{}, oops }); !errors.Is(err, oops) {
		t.Errorf("error = %v, want %v", err, oops)
	}
	if n := len(collectAll(verifiedEntries(t, s))); n != 1 {
		t.Errorf("got %d audit entries, want 1", n)
	}
}

// If many callers in two processes create the same request at the same time, there is one request. Its number depends
// on who is first, because each of two concurrent inserts takes a number. Later callers use up none.
func TestConcurrentIdenticalRequestsCreateOne(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	stores := []*Store{openStore(t, databaseURL), openStore(t, databaseURL)}
	create := newDraft()
	ids := make([]approval.RequestID, 12)
	var asking sync.WaitGroup
	for n := range ids {
		asking.Go(func() {
			r, _, err := stores[n%2].CreateRequest(t.Context(), create)
			if err != nil {
				t.Errorf("%v (%v)", err, causeOf(err))
			}
			ids[n] = r.ID
		})
	}
	asking.Wait()
	if all := slices.Compact(ids); len(all) != 1 || all[0] == 0 {
		t.Errorf("ids = %v, want one", all)
	}
	for range 5 { // sequential requests use up no number
		if r, created, err := stores[0].CreateRequest(t.Context(), create); r.ID != ids[0] || created || err != nil {
			t.Errorf("got %s, created = %v, %v; want the existing request", r.ID, created, err)
		}
	}
	before := mustCreate(t, stores[0])
	_, _, _ = stores[0].CreateRequest(t.Context(), create) // exists already
	if after := mustCreate(t, stores[1]); after.ID != before.ID+1 {
		t.Errorf("id after %s = %s, want the next number", before.ID, after.ID)
	}
}

// Again and again, one request begins to wait for another at the moment when the other one ends. No waiting request is
// forgotten.
func TestWaitingRequestIsQueuedWhenBlockerEndsConcurrently(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s, peer := openStore(t, databaseURL, func(o *Options) { o.QueueWork = queueInPublicTable }), openStore(t, databaseURL, func(o *Options) { o.QueueWork = queueInPublicTable })
	for range 25 {
		holder, waiting := mustCreate(t, s, withoutApprovals), mustCreate(t, s, withoutApprovals)
		mustUpdate(t, s, holder.ID, claimBy(1), startRun)
		mustUpdate(t, s, waiting.ID, claimBy(2))
		takeQueuedWork(t, s)
		var both sync.WaitGroup
		both.Go(func() {
			if _, err := s.UpdateRequest(t.Context(), holder.ID, finishRun); err != nil {
				t.Errorf("%v (%v)", err, causeOf(err))
			}
		})
		both.Go(func() {
			if _, err := peer.UpdateRequest(t.Context(), waiting.ID, func(r approval.Request, now time.Time) (approval.Transition, error) {
				return r.WaitFor(r.Fence, holder.ID, now)
			}); err != nil {
				t.Errorf("%v (%v)", err, causeOf(err))
			}
		})
		both.Wait()
		count := 0
		for _, w := range takeQueuedWork(t, s) {
			if w.Kind == approval.WorkRunRequest && w.ID == int64(waiting.ID) {
				count++
			}
		}
		if count != 1 {
			t.Fatalf("%s was queued %d times, want 1", waiting.ID, count)
		}
		mustUpdate(t, s, waiting.ID, claimBy(1), startRun, finishRun)
	}
}
