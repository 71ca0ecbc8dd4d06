package job

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// notifyWork notifies all instances of work in a transaction, which it commits if keep is true.
func (e *environment) notifyWork(r *instance, commit bool, work ...approval.Work) {
	e.Helper()
	tx, err := r.Store.Pool().Begin(e.Context())
	for _, w := range work {
		if err == nil {
			_, err = tx.Exec(e.Context(), "SELECT pg_notify($1, $2)", workChannel, fmt.Sprint(w.Kind, " ", w.ID))
		}
	}
	if err != nil {
		e.Fatal(err)
	}
	if commit {
		err = tx.Commit(e.Context())
	} else {
		err = tx.Rollback(e.Context())
	}
	if err != nil {
		e.Fatal(err)
	}
}

// An unknown notification of a later version does not stop the queue from listening.
func TestUnknownWorkNotificationIsIgnored(t *testing.T) {
	h := newEnvironment(t)
	var delivered atomic.Int64
	r := h.startInstance(&fakeHandler{deliver: func(_ context.Context, id int64) (time.Duration, error) { delivered.Add(id); return 0, nil }})
	h.notifyWork(r, false, approval.Work{Kind: approval.WorkDeliverMessage, ID: 100})
	h.notifyWork(r, true, approval.Work{Kind: "dance", ID: 7}, approval.Work{},
		approval.Work{Kind: approval.WorkDeliverMessage, ID: 1})
	h.waitUntil("the known work is done", func() bool { return delivered.Load() == 1 })
}

// A message that asks for a pause is sent again after it, and a failed one is retried.
func TestPostponedAndFailedMessagesAreRetried(t *testing.T) {
	h := newEnvironment(t)
	var paused, failed, panicked atomic.Int64
	r := h.startInstance(&fakeHandler{deliver: func(_ context.Context, id int64) (time.Duration, error) {
		switch {
		case id == 1 && paused.Add(1) < 3:
			return time.Millisecond, nil
		case id == 2 && failed.Add(1) < 2:
			return 0, errors.New("away, password=swordfish")
		case id == 3 && panicked.Add(1) < 2:
			panic("swordfish")
		}
		return 0, nil
	}})
	h.notifyWork(r, true, approval.Work{Kind: approval.WorkDeliverMessage, ID: 1},
		approval.Work{Kind: approval.WorkDeliverMessage, ID: 2}, approval.Work{Kind: approval.WorkDeliverMessage, ID: 3})
	h.waitUntil("all messages are retried", func() bool { return paused.Load() == 3 && failed.Load() == 2 && panicked.Load() == 2 })
}

// Approvers get one reminder, and then the request expires. A request that was decided in the meantime does not change.
func TestPendingRequestGetsReminderThenExpires(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	r := h.startInstance(&fakeHandler{})
	soon := func(r *approval.Request) {
		r.RequiredApprovals = approval.RequiredApprovals{Groups: []string{"leads"}, Count: 1, Timeout: 3 * time.Second}
	}
	id, decided := h.createRequest(r, "1", soon), h.createRequest(r, "2", soon)
	ana := approval.Voter{ID: newDraft("").Requester, Name: "Ana", IsEntitled: true}
	withdraw := func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Withdraw(ana, now) }
	if _, err := r.Store.UpdateRequest(t.Context(), decided, withdraw); err != nil {
		t.Fatal(err)
	}
	if got := h.waitForState(r, id, approval.Expired); got.EndedAt.Before(got.ExpiresAt) || got.RemindedAt.IsZero() ||
		!got.RemindedAt.Before(got.ExpiresAt) {
		t.Errorf("ended at %s, expiry at %s, reminded at %s; want reminder, expiry and end in this order",
			got.EndedAt, got.ExpiresAt, got.RemindedAt)
	}
	h.waitForState(r, decided, approval.Withdrawn)
}

// A message that waits for its next attempt is sent at once when its text has changed.
func TestChangedMessageSkipsRetryDelay(t *testing.T) {
	h := newEnvironment(t)
	var sent atomic.Int64
	r := h.startInstance(&fakeHandler{deliver: func(context.Context, int64) (time.Duration, error) {
		if sent.Add(1) == 1 {
			return time.Hour, nil
		}
		return 0, nil
	}})
	h.notifyWork(r, true, approval.Work{Kind: approval.WorkDeliverMessage, ID: 1})
	h.waitUntil("it waits", func() bool { return sent.Load() == 1 })
	h.notifyWork(r, true, approval.Work{Kind: approval.WorkDeliverMessage, ID: 1})
	h.waitUntil("it is sent", func() bool { return sent.Load() == 2 })
}

// Orphaned work is found and done: an approved request whose notification was lost, a message, and a command whose
// process has ended.
func TestOrphanedRequestsMessagesAndCommandsAreResumed(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	before := h.newInstance(&fakeHandler{})
	if err := before.registerWorker(t.Context()); err != nil { // this process ends after it has received a command
		t.Fatal(err)
	}
	in := storage.Invocation{IdempotencyKey: "typed", Who: newDraft("").Requester, Text: "terminate 4242 orders", Channel: "C0ORDERS", WorkerID: before.WorkerID()}
	if err := before.Store.AddInvocation(t.Context(), in); err != nil {
		t.Fatal(err)
	}
	id := h.createRequest(before, "1")
	clustertest.Exec(t, h.url, "UPDATE dbbot.inbox SET received = received - interval '1 minute'")
	var sent atomic.Int64
	d := &fakeHandler{}
	d.deliver = func(ctx context.Context, message int64) (time.Duration, error) {
		sent.Add(1)
		_, _, _, err := d.queue.Store.LeaseMessage(ctx, message, time.Minute)
		return 0, err
	}
	r := h.startInstance(d)
	h.waitForState(r, id, approval.Succeeded)
	h.waitUntil("the command's author is notified and the card is sent", func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return len(d.orphanedCommands) == 1 && d.orphanedCommands[0] == "typed" && sent.Load() > 0
	})
}

// However much changes at the same time, the home tabs are redrawn only a few times, and once after the last change.
func TestHomeTabRedrawsAreCoalesced(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	var changes, drawn, seen atomic.Int64
	release := make(chan bool)
	r := h.startInstance(&fakeHandler{redraw: func(context.Context) (time.Duration, error) {
		seen.Store(changes.Load())
		drawn.Add(1)
		<-release
		return 0, nil
	}})
	const many = 100
	for range many {
		changes.Add(1)
		h.notifyWork(r, true, approval.Work{Kind: approval.WorkRefreshHomes})
	}
	close(release)
	h.waitUntil("the last change is shown", func() bool { return seen.Load() == many })
	if n := drawn.Load(); n > many/2 {
		t.Errorf("drawn %d times for %d changes, want at most half as many", n, many)
	}
}

func TestMessageRetryDelayGrowsUpToLimit(t *testing.T) {
	last := time.Duration(0)
	for attempt := 1; attempt < 100; attempt++ {
		d := retryDelay(attempt)
		if d < last || d < time.Second || d > 5*time.Minute {
			t.Fatalf("attempt %d: %s after %s, want a growing delay between 1s and 5m", attempt, d, last)
		}
		last = d
	}
}
