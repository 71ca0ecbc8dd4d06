package approvaltest

import (
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
)

var creatingChecks = []contractCheck{
	{"a new request is stored completely", func(b *storeTest) {
		r := b.newDraft(withApprovals(2))
		before := b.Now()
		var asked approval.Request
		got, created, err := b.Store.CreateRequest(b.Context(), func(now time.Time) (approval.Transition, error) {
			m, err := approval.NewRequest(r, now)
			asked = m.After
			return m, err
		})
		if err != nil || !created || got.ID < 1 {
			b.Fatalf("created %v, id %d, %v; want a new request", created, got.ID, err)
		}
		asked.ID = got.ID
		b.checkEqual("result of CreateRequest", got, asked)
		b.checkEqual("request in another process", readFromPeer(b, got.ID), asked)
		if got.RequestedAt.Before(before.Add(-time.Second)) || got.RequestedAt.After(b.Now()) {
			b.Errorf("requested at %s, want between %s and %s", got.RequestedAt, before, b.Now())
		}
		b.checkEvents(got.ID, approval.EventRequested)
	}},
	{"a request without required approvals is queued at once", func(b *storeTest) {
		b.Work(b)
		if r := b.createRequest(withoutApproval); r.State != approval.Approved {
			b.Errorf("state = %s, want approved", r.State)
		} else {
			b.checkQueuedRuns(r.ID)
		}
	}},
	{"a repeated idempotency key returns the first request, even after its end", func(b *storeTest) {
		first := b.newDraft()
		r, _, err := b.Store.CreateRequest(b.Context(), newRequestFunc(first))
		if err != nil {
			b.Fatal(err)
		}
		again := b.newDraft(func(r *approval.Request) { r.IdempotencyKey = first.IdempotencyKey })
		b.checkExisting(b.Peer, again, r)
		over := b.updateRequest(r.ID, rejectBy(lee, "no"))
		b.checkExisting(b.Store, again, over)
	}},
	{"the same change returns the open request", func(b *storeTest) {
		draft := b.newDraft()
		r, _, err := b.Store.CreateRequest(b.Context(), newRequestFunc(draft))
		if err != nil {
			b.Fatal(err)
		}
		draft.IdempotencyKey, draft.Requester, draft.Reason = "another act", mia.ID, "me too"
		b.checkExisting(b.Peer, draft, r)
		b.checkEvents(r.ID, approval.EventRequested)
		b.checkExisting(b.Store, draft, b.updateRequest(r.ID, approveBy(lee)))

		b.updateRequest(r.ID, rejectBy(mia, "no"))
		draft.IdempotencyKey = "a third act"
		later, created, err := b.Store.CreateRequest(b.Context(), newRequestFunc(draft))
		if err != nil || !created || later.ID <= r.ID {
			b.Errorf("after the first request ended: created = %v, %s, %v; want a new request", created, later.ID, err)
		}
	}},
	{"another command, database or plan is another change", func(b *storeTest) {
		like := b.newDraft()
		same := func(r *approval.Request) { r.Plan = like.Plan }
		first := b.createRequest(same)
		for _, other := range []func(*approval.Request){
			func(r *approval.Request) { r.Command = "cancel" },
			func(r *approval.Request) { r.DatabaseIdentity.System = "7999999999999999999" },
			onDatabase("billing"),
			func(r *approval.Request) { r.Plan = []byte(`{"pid":4343}`) },
		} {
			if r := b.createRequest(same, other); r.ID == first.ID {
				b.Errorf("the request for %+v is %s, want a new one", r.DatabaseIdentity, first.ID)
			}
		}
	}},
	{"an error in the callback stores nothing", func(b *storeTest) {
		b.Work(b)
		oops := errors.New("oops")
		draft := b.newDraft()
		_, created, err := b.Store.CreateRequest(b.Context(), func(now time.Time) (approval.Transition, error) {
			m, _ := approval.NewRequest(draft, now)
			return m, oops
		})
		if created || !errors.Is(err, oops) {
			b.Errorf("created %v, %v; want the callback's error", created, err)
		}
		if all, err := b.Store.ListRequests(b.Context(), approval.Filter{}); err != nil || len(all) > 0 {
			b.Errorf("got %d requests, %v; want none", len(all), err)
		}
		if work := b.Work(b); len(work) > 0 {
			b.Errorf("queued work = %+v, want none", work)
		}
		if _, created, err = b.Store.CreateRequest(b.Context(), newRequestFunc(draft)); err != nil || !created {
			b.Errorf("retry: created = %v, %v; want a new request", created, err)
		}
	}},
	{"the same change requested in parallel is one request", func(b *storeTest) {
		draft, key := b.newDraft(), b.newDraft().IdempotencyKey
		ids := make([]approval.RequestID, 12)
		made := make([]bool, len(ids))
		errs := b.runParallel(len(ids), func(i int, s approval.Store) error {
			mine := draft
			if i%3 > 0 { // some have the same idempotency key too
				mine.IdempotencyKey = key
			}
			r, created, err := s.CreateRequest(b.Context(), newRequestFunc(mine))
			ids[i], made[i] = r.ID, created
			return err
		})
		if err := errors.Join(errs...); err != nil {
			b.Fatal(err)
		}
		slices.Sort(ids)
		if len(slices.Compact(ids)) != 1 || countEqual(made, true) != 1 {
			b.Errorf("ids %v, created %v; want one id, created once", ids, made)
		}
	}},
}

// checkExisting checks that CreateRequest returns an existing request for this draft, and creates none.
func (s *storeTest) checkExisting(store approval.Store, draft, want approval.Request) {
	s.Helper()
	got, created, err := store.CreateRequest(s.Context(), newRequestFunc(draft))
	if err != nil || created {
		s.Fatalf("created %v, %v; want the existing request", created, err)
	}
	s.checkEqual("result of CreateRequest", got, want)
}

func readFromPeer(b *storeTest, id approval.RequestID) approval.Request {
	b.Helper()
	r, err := b.Peer.FindRequest(b.Context(), id)
	if err != nil {
		b.Fatalf("FindRequest(%s) in the other process: %v", id, err)
	}
	return r
}

// checkEvents checks the events of a request in the audit record, in order.
func (s *storeTest) checkEvents(id approval.RequestID, want ...approval.Event) {
	s.Helper()
	if got := s.Events(s, id); !slices.Equal(got, want) {
		s.Errorf("the audit of %s has %q, want %q", id, got, want)
	}
}

// checkQueuedRuns checks which requests were queued to run since the last call, in any order.
func (s *storeTest) checkQueuedRuns(want ...approval.RequestID) {
	s.Helper()
	var got []approval.RequestID
	for _, w := range s.Work(s) {
		if w.Kind == approval.WorkRunRequest {
			got = append(got, approval.RequestID(w.ID))
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		s.Errorf("in the queue to run: %v, want %v", got, want)
	}
}

func countEqual[T comparable](values []T, wanted T) (n int) {
	for _, value := range values {
		if value == wanted {
			n++
		}
	}
	return n
}
