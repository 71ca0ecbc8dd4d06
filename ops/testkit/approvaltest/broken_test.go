package approvaltest

import (
	"context"
	"encoding/json"
	"errors"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Each of these stores breaks one rule of the contract. The contract's tests have to notice every one of them.
func TestApprovalStoreContractDetectsEachBrokenStore(t *testing.T) {
	for _, tt := range []struct {
		name       string
		breakStore func(m *MemoryStore, f *Fixture)
	}{
		{"ignores idempotency keys", editCreated(func(r *approval.Request, n int) { r.IdempotencyKey += string(rune('a' + n)) })},
		{"makes a request for a change whose request is open", editCreated(func(r *approval.Request, n int) { r.Command += string(rune('a' + n)) })},
		{"loses the reason", editCreated(func(r *approval.Request, _ int) { r.Reason = "" })},
		{"loses the thread", editCreated(func(r *approval.Request, _ int) { r.Conversation.Thread = "" })},
		{"reformats plans", editCreated(func(r *approval.Request, _ int) { r.Plan = compactJSON(r.Plan) })},
		{"rounds times to seconds", editTransition(func(m *approval.Transition) { m.After.DecidedAt = m.After.DecidedAt.Truncate(time.Second) })},
		{"loses votes' reasons", editTransition(func(m *approval.Transition) {
			for i := range m.After.Votes {
				m.After.Votes[i].Why = ""
			}
		})},
		{"adds a vote for every change of mind", editTransition(func(m *approval.Transition) {
			if n := len(m.Before.Votes); n > 0 && m.Event == approval.EventRejected {
				m.After.Votes = append(slices.Clone(m.Before.Votes), approval.Vote{By: m.Actor})
			}
		})},
		{"counts versions twice", editTransition(func(m *approval.Transition) { m.After.Version++ })},
		{"loses the result", editTransition(func(m *approval.Transition) { m.After.Result = nil })},
		{"loses the outcome", editTransition(func(m *approval.Transition) { m.After.OutcomeView = nil })},
		{"loses the cancellation", editTransition(func(m *approval.Transition) { m.After.Cancellation = nil })},
		{"audits a transition twice", func(_ *MemoryStore, f *Fixture) {
			events := f.Events
			f.Events = func(t testing.TB, id approval.RequestID) []approval.Event {
				return append(events(t, id), approval.EventVoted)
			}
		}},
		{"audits no refusal", func(_ *MemoryStore, f *Fixture) { f.Refused = func(testing.TB) []string { return nil } }},
		{"stores a failed transition", replaceUpdate(storeFailedTransition)},
		{"turns every error into ErrNotFound", replaceUpdate(hideErrors)},
		{"gives its own process' time", replaceUpdate(func(m *MemoryStore, id approval.RequestID, apply approval.TransitionFunc) (approval.Request, error) {
			return m.UpdateRequest(context.Background(), id, func(r approval.Request, now time.Time) (approval.Transition, error) {
				return apply(r, now.Add(time.Hour))
			})
		})},
		{"updates without a lock", replaceUpdate(updateWithoutLock)},
		{"starts two on one database", replaceUpdate(startWithoutCheck)},
		{"never queues the next run", replaceUpdate(dropNextRun)},
		{"queues all waiting requests", replaceUpdate(queueAllWaiting)},
		{"ignores duplicate clicks", editPress(func(p *approval.ButtonPress, n int) { p.IdempotencyKey += string(rune('a' + n)) })},
		{"takes a button from any channel", editPress(func(p *approval.ButtonPress, _ int) { p.Channel = cardLocation.Channel })},
		{"takes a button from any message", editPress(func(p *approval.ButtonPress, _ int) { p.MessageTimestamp = cardLocation.Message })},
		{"takes a button from any home tab", editPress(func(p *approval.ButtonPress, _ int) { p.Who = lee.ID })},
		{"takes a failed click for a repeat", func(m *MemoryStore, f *Fixture) { f.Store = &forgetfulStore{MemoryStore: m} }},
		{"lets anybody report", editReport(func(m *MemoryStore, id approval.RequestID, fence *int64) { *fence = m.requests[id-1].Fence })},
		{"counts a report as a transition", editReport(func(m *MemoryStore, id approval.RequestID, _ *int64) { m.requests[id-1].Version++ })},
		{"keeps no progress", func(m *MemoryStore, f *Fixture) { f.Store = &silentStore{MemoryStore: m} }},
		{"lists the oldest first", editList(nil, slices.Reverse)},
		{"lists every state", editList(func(f *approval.Filter) { f.States = nil }, nil)},
		{"lists everybody's", editList(func(f *approval.Filter) { f.Requester = ops.PersonID{} }, nil)},
		{"takes no database for all", editList(func(f *approval.Filter) {
			if len(f.Databases) == 0 {
				f.Databases = nil
			}
		}, nil)},
		{"ignores Since", editList(func(f *approval.Filter) { f.Since = time.Time{} }, nil)},
		{"lists fifty at most", editList(func(f *approval.Filter) { f.Limit = 0 }, nil)},
		{"lists as many as there are", listWithoutLimit},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for _, c := range contractChecks() {
				m := NewMemoryStore(newRisingClock())
				f := newMemoryFixture(m, m)
				tt.breakStore(m, &f)
				f.Peer = f.Store
				if testFails(t, c, f) {
					return
				}
			}
			t.Error("all checks passed, want one to fail")
		})
	}
}

// failureRecorder records that a check failed, instead of failing the test.
type failureRecorder struct {
	testing.TB
	mu     sync.Mutex
	failed bool
}

func (f *failureRecorder) fail()                 { f.mu.Lock(); defer f.mu.Unlock(); f.failed = true }
func (f *failureRecorder) Errorf(string, ...any) { f.fail() }
func (f *failureRecorder) Error(...any)          { f.fail() }
func (f *failureRecorder) Fatalf(string, ...any) { f.fail(); runtime.Goexit() }
func (f *failureRecorder) Fatal(...any)          { f.fail(); runtime.Goexit() }

func testFails(t *testing.T, c contractCheck, f Fixture) bool {
	r := &failureRecorder{TB: t}
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.test(newStoreTest(r, f))
	}()
	<-done
	return r.failed
}

// brokenStore is a MemoryStore with one replaced method.
type brokenStore struct {
	*MemoryStore
	create func(create func(time.Time) (approval.Transition, error)) (approval.Request, bool, error)
	update func(id approval.RequestID, apply approval.TransitionFunc) (approval.Request, error)
	press  func(p approval.ButtonPress, apply approval.TransitionFunc) (approval.Request, error)
	report func(id approval.RequestID, fence int64, p approval.Progress) (*approval.Cancellation, error)
	list   func(f approval.Filter) ([]approval.Request, error)
}

func (b *brokenStore) CreateRequest(ctx context.Context, create func(time.Time) (approval.Transition, error)) (approval.Request, bool, error) {
	if b.create != nil {
		return b.create(create)
	}
	return b.MemoryStore.CreateRequest(ctx, create)
}

func (b *brokenStore) UpdateRequest(ctx context.Context, id approval.RequestID, apply approval.TransitionFunc) (approval.Request, error) {
	if b.update != nil {
		return b.update(id, apply)
	}
	return b.MemoryStore.UpdateRequest(ctx, id, apply)
}

func (b *brokenStore) HandleRequestButton(
	ctx context.Context, p approval.ButtonPress, apply approval.TransitionFunc,
) (approval.Request, error) {
	if b.press != nil {
		return b.press(p, apply)
	}
	return b.MemoryStore.HandleRequestButton(ctx, p, apply)
}

func (b *brokenStore) ReportProgress(
	ctx context.Context, id approval.RequestID, fence int64, p approval.Progress,
) (*approval.Cancellation, error) {
	if b.report != nil {
		return b.report(id, fence, p)
	}
	return b.MemoryStore.ReportProgress(ctx, id, fence, p)
}

func (b *brokenStore) ListRequests(ctx context.Context, f approval.Filter) ([]approval.Request, error) {
	if b.list != nil {
		return b.list(f)
	}
	return b.MemoryStore.ListRequests(ctx, f)
}

func editCreated(edit func(r *approval.Request, n int)) func(*MemoryStore, *Fixture) {
	return func(m *MemoryStore, f *Fixture) {
		n := 0
		f.Store = &brokenStore{MemoryStore: m, create: func(create func(time.Time) (approval.Transition, error)) (approval.Request, bool, error) {
			return m.CreateRequest(context.Background(), func(now time.Time) (approval.Transition, error) {
				transition, err := create(now)
				n++
				edit(&transition.After, n)
				return transition, err
			})
		}}
	}
}

func replaceUpdate(
	do func(m *MemoryStore, id approval.RequestID, apply approval.TransitionFunc) (approval.Request, error),
) func(*MemoryStore, *Fixture) {
	return func(m *MemoryStore, f *Fixture) {
		f.Store = &brokenStore{MemoryStore: m, update: func(id approval.RequestID, apply approval.TransitionFunc) (approval.Request, error) {
			return do(m, id, apply)
		}}
	}
}

func editTransition(edit func(*approval.Transition)) func(*MemoryStore, *Fixture) {
	return replaceUpdate(func(m *MemoryStore, id approval.RequestID, apply approval.TransitionFunc) (approval.Request, error) {
		return m.UpdateRequest(context.Background(), id, func(r approval.Request, now time.Time) (approval.Transition, error) {
			transition, err := apply(r, now)
			transition.After = cloneRequest(transition.After)
			edit(&transition)
			return transition, err
		})
	})
}

func editPress(edit func(p *approval.ButtonPress, n int)) func(*MemoryStore, *Fixture) {
	return func(m *MemoryStore, f *Fixture) {
		var mu sync.Mutex
		n := 0
		f.Store = &brokenStore{MemoryStore: m, press: func(p approval.ButtonPress, apply approval.TransitionFunc) (approval.Request, error) {
			mu.Lock()
			n++
			edit(&p, n)
			mu.Unlock()
			return m.HandleRequestButton(context.Background(), p, apply)
		}}
	}
}

func editReport(edit func(m *MemoryStore, id approval.RequestID, fence *int64)) func(*MemoryStore, *Fixture) {
	return func(m *MemoryStore, f *Fixture) {
		f.Store = &brokenStore{MemoryStore: m, report: func(id approval.RequestID, fence int64, p approval.Progress) (*approval.Cancellation, error) {
			edit(m, id, &fence)
			return m.ReportProgress(context.Background(), id, fence, p)
		}}
	}
}

func editList(edit func(*approval.Filter), spoil func([]approval.Request)) func(*MemoryStore, *Fixture) {
	return func(m *MemoryStore, f *Fixture) {
		f.Store = &brokenStore{MemoryStore: m, list: func(f approval.Filter) ([]approval.Request, error) {
			if edit != nil {
				edit(&f)
			}
			all, err := m.ListRequests(context.Background(), f)
			if spoil != nil {
				spoil(all)
			}
			return all, err
		}}
	}
}

func listWithoutLimit(m *MemoryStore, f *Fixture) {
	f.Store = &brokenStore{MemoryStore: m, list: func(f approval.Filter) (all []approval.Request, err error) {
		if f.Limit <= 200 {
			return m.ListRequests(context.Background(), f)
		}
		for _, r := range slices.Backward(m.requests) {
			all = append(all, cloneRequest(r))
		}
		return all, nil
	}}
}

func compactJSON(plan []byte) []byte {
	var data any
	_ = json.Unmarshal(plan, &data)
	plan, _ = json.Marshal(data)
	return plan
}

func storeFailedTransition(m *MemoryStore, id approval.RequestID, apply approval.TransitionFunc) (approval.Request, error) {
	var failed error
	r, err := m.UpdateRequest(context.Background(), id, func(r approval.Request, now time.Time) (approval.Transition, error) {
		transition, err := apply(r, now)
		failed = err
		if transition.After.ID != 0 {
			return transition, nil
		}
		return transition, err
	})
	return r, errors.Join(failed, err)
}

func hideErrors(m *MemoryStore, id approval.RequestID, apply approval.TransitionFunc) (approval.Request, error) {
	r, err := m.UpdateRequest(context.Background(), id, apply)
	if _, refused := errors.AsType[*approval.Refusal](err); err != nil && !refused {
		err = approval.ErrNotFound
	}
	return r, err
}

// updateWithoutLock reads the request, lets other goroutines run, and then overwrites their changes.
func updateWithoutLock(m *MemoryStore, id approval.RequestID, apply approval.TransitionFunc) (approval.Request, error) {
	r, err := m.FindRequest(context.Background(), id)
	if err != nil {
		return r, err
	}
	transition, err := apply(r, m.Now())
	for range 100 {
		runtime.Gosched()
	}
	return m.UpdateRequest(context.Background(), id, func(approval.Request, time.Time) (approval.Transition, error) { return transition, err })
}

func startWithoutCheck(m *MemoryStore, id approval.RequestID, apply approval.TransitionFunc) (approval.Request, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r, err := m.find(id)
	if err != nil {
		return approval.Request{}, err
	}
	transition, err := apply(cloneRequest(*r), m.Now())
	if err != nil {
		m.recordRefusal(err)
		return approval.Request{}, err
	}
	return m.storeTransition(transition), nil
}

func dropNextRun(m *MemoryStore, id approval.RequestID, apply approval.TransitionFunc) (approval.Request, error) {
	r, err := m.UpdateRequest(context.Background(), id, apply)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.work = slices.DeleteFunc(m.work, func(w approval.Work) bool {
		return w.Kind == approval.WorkRunRequest && m.requests[w.ID-1].Fence > 0
	})
	return r, err
}

func queueAllWaiting(m *MemoryStore, id approval.RequestID, apply approval.TransitionFunc) (approval.Request, error) {
	r, err := m.UpdateRequest(context.Background(), id, apply)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, other := range m.requests {
		if !r.State.IsOpen() && other.WaitsFor != 0 {
			m.work = append(m.work, approval.Work{Kind: approval.WorkRunRequest, ID: int64(other.ID)})
		}
	}
	return r, err
}

// forgetfulStore reports a repeated click as a duplicate although the first one failed.
type forgetfulStore struct {
	*MemoryStore
	lock   sync.Mutex
	failed []string
}

func (f *forgetfulStore) HandleRequestButton(
	ctx context.Context, p approval.ButtonPress, apply approval.TransitionFunc,
) (approval.Request, error) {
	f.lock.Lock()
	defer f.lock.Unlock()
	if slices.Contains(f.failed, p.IdempotencyKey) {
		return approval.Request{}, approval.ErrDuplicate
	}
	r, err := f.MemoryStore.HandleRequestButton(ctx, p, apply)
	if err != nil {
		f.failed = append(f.failed, p.IdempotencyKey)
	}
	return r, err
}

// silentStore does not store progress.
type silentStore struct{ *MemoryStore }

func (s *silentStore) ReportProgress(
	ctx context.Context, id approval.RequestID, fence int64, _ approval.Progress,
) (*approval.Cancellation, error) {
	return s.MemoryStore.ReportProgress(ctx, id, fence, approval.Progress{})
}
