package job

import (
	"context"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/testkit"
)

// A second notification, here or at another instance, takes nothing away from a worker that has the request.
func TestNotificationDoesNotStealClaimedRequest(t *testing.T) {
	h := newEnvironment(t)
	checking, release := make(chan bool, 1), make(chan bool)
	one := h.startInstance(&fakeHandler{check: func(context.Context, approval.Request) error {
		checking <- true
		<-release
		return nil
	}})
	id := h.createRequest(one, "1")
	<-checking
	two := h.startInstance(&fakeHandler{})
	for range 5 {
		h.notifyWork(one, true, approval.Work{Kind: approval.WorkRunRequest, ID: int64(id)})
	}
	received := task{kind: approval.WorkRunRequest, id: int64(id)}
	h.waitUntil("the other instance has handled the notification", func() bool {
		two.startTask(received, taskOrigin{})
		return two.tasks.waitUntilIdle(t.Context())
	})
	if got := h.waitForState(one, id, approval.Approved, approval.Succeeded); got.State != approval.Approved || got.Fence != 1 {
		t.Errorf("got %s, fence %d; want approved, fence 1", got.State, got.Fence)
	}
	close(release)
	if got := h.waitForState(one, id, approval.Succeeded); got.WorkerID != one.WorkerID() || len(h.listEffects(two, id)) != 1 {
		t.Errorf("run by worker %d, done by %v; want one run by the first worker", got.WorkerID, h.listEffects(two, id))
	}
}

// A worker resumes its own unfinished requests. It still holds its lock, so no other worker ever would.
func TestWorkerResumesItsOwnUnfinishedRequest(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, tt := range []struct {
		name     string
		starts   bool
		state    approval.State
		wantRuns int
	}{
		{"before it was started", false, approval.Succeeded, 1},
		{"after it was started", true, approval.Failed, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newEnvironment(t)
			r := h.newInstance(&fakeHandler{})
			id := h.createRequest(r, "1")
			runTask := task{kind: approval.WorkRunRequest, id: int64(id)}
			r.tasks.claim(runTask, false)
			h.runInstance(r)
			steps := []approval.TransitionFunc{func(q approval.Request, now time.Time) (approval.Transition, error) {
				return q.Claim(r.WorkerID(), now)
			}}
			if tt.starts {
				steps = append(steps, func(q approval.Request, now time.Time) (approval.Transition, error) {
					return q.Start(q.Fence, q.Digest, now)
				})
			}
			for _, step := range steps {
				if _, err := r.Store.UpdateRequest(t.Context(), id, step); err != nil {
					t.Fatal(err)
				}
			}
			r.tasks.releaseUnlessChanged(runTask)
			if got := h.waitForState(r, id, approval.Succeeded, approval.Failed); got.State != tt.state ||
				len(h.listEffects(r, id)) != tt.wantRuns {
				t.Errorf("got %s (%s), done by %v; want %s, %d runs",
					got.State, got.StateReason, h.listEffects(r, id), tt.state, tt.wantRuns)
			}
		})
	}
}

// takeoverStore is a store that takes a request over as soon as it has started, like another worker that found the lock free.
type takeoverStore struct{ *storage.Store }

const otherWorkerID = 999

func (t takeoverStore) UpdateRequest(ctx context.Context, id approval.RequestID, transition approval.TransitionFunc) (approval.Request, error) {
	r, err := t.Store.UpdateRequest(ctx, id, transition)
	if err == nil && r.State == approval.Running && r.WorkerID != otherWorkerID && r.Fence == 1 {
		_, err = t.Store.UpdateRequest(ctx, id, func(r approval.Request, now time.Time) (approval.Transition, error) {
			return r.TakeOver(otherWorkerID, now)
		})
	}
	return r, err
}

// A run does not begin after another worker has started to inspect it.
func TestRunDoesNotBeginAfterTakeover(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	r := h.startInstance(&fakeHandler{}, func(o *Options) { o.Store = takeoverStore{o.Store.(*storage.Store)} })
	id := h.createRequest(r, "1")
	got := h.waitForState(r, id, approval.Succeeded, approval.Failed)
	if got.State != approval.Failed || got.Fence != 3 || len(h.listEffects(r, id)) != 0 {
		t.Errorf("got %s (%s), fence %d, done by %v; want failed, fence 3, no run",
			got.State, got.StateReason, got.Fence, h.listEffects(r, id))
	}
}
