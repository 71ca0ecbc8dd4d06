package storage

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const nightlyCron = "0 3 * * * UTC"

var firstSlotTime = time.Date(2026, 11, 23, 3, 0, 0, 0, time.UTC)

// newDueSlot returns a slot and the request for it.
func newDueSlot(at time.Time) (ScheduleSlot, func(time.Time) (approval.Transition, error)) {
	return ScheduleSlot{"backup orders", at}, newDraft(withoutApprovals, func(r *approval.Request) { r.IdempotencyKey = "schedule/orders/" + at.Format(time.RFC3339) })
}

func registerSchedule(t *testing.T, s *Store, key, expression string) (since, now time.Time) {
	t.Helper()
	since, now, err := s.RegisterSchedule(t.Context(), key, expression)
	if err != nil {
		t.Fatal(err)
	}
	return since, now
}

// readLastSlot returns the newest handled slot, or nil. It repeats the query if the connection ended with a server that the
// test crashed.
func readLastSlot(t *testing.T, s *Store, key string) (last *time.Time) {
	t.Helper()
	clustertest.WaitUntil(t, "the schedule is read", func() bool {
		return s.pool.QueryRow(t.Context(), "SELECT last FROM dbbot.schedules WHERE key = $1", key).Scan(&last) == nil
	})
	return last
}

// A schedule is tracked from the time when it first appears in the file, and each of its slots is handled once.
func TestScheduleIsTrackedFromRegistrationOrLastSlot(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	first, now := registerSchedule(t, s, "backup orders", nightlyCron)
	if first.After(now) || now.Sub(first) > time.Minute {
		t.Errorf("new schedule: since = %v, want shortly before %v", first, now)
	}
	if again, later := registerSchedule(t, openStore(t, databaseURL), "backup orders", nightlyCron); !again.Equal(first) || !later.After(now) {
		t.Errorf("after a restart: since = %v, now = %v; want since %v and a later time", again, later, first)
	}
	slot := ScheduleSlot{"backup orders", now.Add(time.Hour)}
	for range 2 {
		if err := s.MarkSlotHandled(t.Context(), slot); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.MarkSlotHandled(t.Context(), ScheduleSlot{"backup orders", now}); err != nil { // an older slot changes nothing
		t.Fatal(err)
	}
	if since, _ := registerSchedule(t, s, "backup orders", nightlyCron); !since.Equal(slot.Due.Truncate(time.Microsecond)) {
		t.Errorf("after a slot: %v, want %v", since, slot.Due)
	}
}

// Two instances with different files, as during a deploy, lose no slot. A schedule that one of them considers new counts
// as a moment older.
func TestAlternatingScheduleExpressionsLoseNoSlot(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	for n := range 6 {
		since, now := registerSchedule(t, s, "backup orders", fmt.Sprint(n%2, " 3 * * * UTC"))
		if now.Sub(since) > 3*time.Minute || n > 0 && now.Sub(since) < time.Minute {
			t.Errorf("registration %d: since %s ago, want under 3m, and at least 1m after a change", n, now.Sub(since))
		}
	}
}

// However many instances notice that something is due, they create one request.
func TestConcurrentInstancesCreateOneRequestPerSlot(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	stores := []*Store{openStore(t, databaseURL), openStore(t, databaseURL)}
	registerSchedule(t, stores[0], "backup orders", nightlyCron)
	slot, create := newDueSlot(firstSlotTime)
	var made atomic.Int64
	var all sync.WaitGroup
	for n := range 8 {
		all.Go(func() {
			_, created, err := stores[n%2].CreateRequestUnlessSlotHandled(t.Context(), slot, create)
			if err != nil {
				t.Errorf("%v (%v)", err, causeOf(err))
			}
			if created {
				made.Add(1)
			}
		})
	}
	all.Wait()
	if made.Load() != 1 || len(collectAll(verifiedEntries(t, stores[0]))) != 1 {
		t.Errorf("got %d requests and %d audit entries, want one of each", made.Load(), len(collectAll(verifiedEntries(t, stores[0]))))
	}
	if since, _ := registerSchedule(t, stores[1], "backup orders", nightlyCron); !since.Equal(firstSlotTime) &&
		since.Before(firstSlotTime) {
		t.Errorf("handled until %v, want at least %v", since, firstSlotTime)
	}
	slot, create = newDueSlot(firstSlotTime.Add(-24 * time.Hour)) // an older slot creates no request
	if _, created, err := stores[0].CreateRequestUnlessSlotHandled(t.Context(), slot, create); created || err != nil {
		t.Errorf("older slot: created = %v, %v; want false", created, err)
	}
}

// If the same request is open already, it is returned, and the slot stays unhandled.
func TestScheduleSlotStaysUnhandledWhileSameRequestIsOpen(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	registerSchedule(t, s, "backup orders", nightlyCron)
	slot, create := newDueSlot(firstSlotTime)
	first, _, err := s.CreateRequest(t.Context(), func(now time.Time) (approval.Transition, error) {
		m, err := create(now)
		m.After.IdempotencyKey = "typed"
		return m, err
	})
	if err != nil {
		t.Fatal(err)
	}
	r, created, err := s.CreateRequestUnlessSlotHandled(t.Context(), slot, create)
	if r.ID != first.ID || created || err != nil {
		t.Errorf("got %v, created = %v, %v; want the open request", r.ID, created, err)
	}
	if last := readLastSlot(t, s, slot.Key); last != nil {
		t.Errorf("last handled slot = %v, want none", last)
	}
	mustUpdate(t, s, first.ID, claimBy(1), startRun, finishRun)
	if r, created, err := s.CreateRequestUnlessSlotHandled(t.Context(), slot, create); r.ID == first.ID || !created || err != nil {
		t.Errorf("got %v, created = %v, %v; want a new request", r.ID, created, err)
	}
}

// Whatever happens between the slot and its request, either both are stored or neither. The next instance creates a
// missing request, and none twice.
func TestScheduleSlotAndRequestAreStoredAtomically(t *testing.T) {
	testkit.SkipIfShort(t)
	databaseURL := clustertest.Start(t, nil).URL("postgres")
	s, next := openStore(t, databaseURL), openStore(t, databaseURL)
	registerSchedule(t, s, "backup orders", nightlyCron)
	crash := func() { killBackend(t, openBackend(t, databaseURL)) }
	gone := errors.New("the process is gone")
	for n, die := range []func(time.Time) (context.Context, func(time.Time) (approval.Transition, error)){
		func(at time.Time) (context.Context, func(time.Time) (approval.Transition, error)) { // an error between the slot and the request
			return t.Context(), func(time.Time) (approval.Transition, error) { return approval.Transition{}, gone }
		},
		func(at time.Time) (context.Context, func(time.Time) (approval.Transition, error)) { // the server crashes there, and restarts
			_, create := newDueSlot(at)
			var once sync.Once
			return t.Context(), func(now time.Time) (approval.Transition, error) { once.Do(crash); return create(now) }
		},
		func(at time.Time) (context.Context, func(time.Time) (approval.Transition, error)) { // the process is told to stop there
			_, create := newDueSlot(at)
			ctx, cancel := context.WithCancel(t.Context())
			return ctx, func(now time.Time) (approval.Transition, error) { cancel(); return create(now) }
		},
		func(at time.Time) (context.Context, func(time.Time) (approval.Transition, error)) { // the answer to the commit is lost
			_, create := newDueSlot(at)
			return withCommitHook(t, crash), create
		},
	} {
		at := firstSlotTime.Add(time.Duration(n) * 24 * time.Hour)
		slot, create := newDueSlot(at)
		ctx, dying := die(at)
		_, _, _ = s.CreateRequestUnlessSlotHandled(ctx, slot, dying)
		r, _, err := next.CreateRequestUnlessSlotHandled(t.Context(), slot, create)
		if err != nil {
			t.Fatalf("%d: %v (%v)", n, err, causeOf(err))
		}
		if all, err := s.ListRequests(t.Context(), approval.Filter{}); err != nil || len(all) != n+1 {
			t.Fatalf("case %d: %d requests, %v (the retry returned %v); want %d", n, len(all), err, r.ID, n+1)
		}
		if last := readLastSlot(t, s, slot.Key); last == nil || !last.Equal(at) {
			t.Fatalf("case %d: last handled slot = %v, want %v", n, last, at)
		}
		all, _ := s.ListRequests(t.Context(), approval.Filter{Limit: 1})
		mustUpdate(t, s, all[0].ID, claimBy(1), startRun, finishRun)
	}
}

// A request without a channel has no card until there is a message about it.
func TestRequestWithoutChannelHasNoCardUntilTransitionAddsOne(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t), func(o *Options) {
		o.MessagesFor = func(m approval.Transition) []Message {
			if m.Event != approval.EventFinished {
				return nil
			}
			return []Message{{Key: "card " + m.After.ID.String(), Kind: CardMessage, Recipient: "C0ORDERS"}}
		}
	})
	nowhere := func(r *approval.Request) { r.Conversation = approval.Conversation{} }
	r := mustCreate(t, s, withoutApprovals, nowhere)
	mustUpdate(t, s, r.ID, claimBy(1), startRun)
	if _, err := s.FindCard(t.Context(), r.ID); !errors.Is(err, approval.ErrNotFound) {
		t.Errorf("FindCard error = %v, want ErrNotFound", err)
	}
	mustUpdate(t, s, r.ID, finishRun)
	card, err := s.FindCard(t.Context(), r.ID)
	if err != nil || card.Recipient != "C0ORDERS" || card.WantedVersion != 1 || len(card.ButtonToken) < 26 {
		t.Errorf("card = %+v, %v; want version 1 for C0ORDERS with a token", card, err)
	}
	if _, leasedRequest, ok := leaseMessage(t, s, card.ID, longLease); !ok || leasedRequest.State != approval.Succeeded {
		t.Errorf("state = %s, leased = %v; want the succeeded request", leasedRequest.State, ok)
	}
}

// A summary is posted once for its slot.
func TestScheduledMessageIsAddedOncePerSlot(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	registerSchedule(t, s, "digest orders", "0 9 * * 1 UTC")
	for range 3 {
		if err := s.AddMessageUnlessSlotHandled(t.Context(), ScheduleSlot{"digest orders", firstSlotTime}, Message{Key: "digest", Kind: NoticeMessage, Recipient: "C0ORDERS", Body: []byte(`{}`)}, audit.Entry{Event: audit.BackupSummaryPosted}); err != nil {
			t.Fatal(err)
		}
	}
	var messages int
	if err := s.pool.QueryRow(t.Context(), "SELECT count(*) FROM dbbot.messages WHERE kind = 'notice' AND request = 0").Scan(&messages); err != nil || messages != 1 {
		t.Errorf("%d messages, %v; want 1", messages, err)
	}
	if n := len(collectAll(verifiedEntries(t, s))); n != 1 {
		t.Errorf("got %d audit entries, want 1", n)
	}
}
