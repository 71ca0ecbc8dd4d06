// Package approvaltest has a store of requests in memory, for tests of code that needs an approval.Store. Its own tests check this store
// and dbbot's tables in PostgreSQL with the same contract. Start with MemoryStore; contract_test.go has the contract.
package approvaltest

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// MemoryStore is an approval.Store in memory that behaves like dbbot's tables.
type MemoryStore struct {
	now func() time.Time

	mu             sync.Mutex
	requests       []approval.Request // by id - 1
	handledPresses map[string]bool    // by idempotency key
	tokens         map[string]tokenBinding
	transitions    []approval.Transition
	refusals       []approval.Refusal
	work           []approval.Work
}

// ButtonLocation is where people see a button: in a message or in a person's home tab.
type ButtonLocation struct {
	Channel string
	Message string
	Home    ops.PersonID // zero if the button is in a message
}

type tokenBinding struct {
	requestID approval.RequestID
	location  ButtonLocation
}

var _ approval.Store = (*MemoryStore)(nil)

func NewMemoryStore(now func() time.Time) *MemoryStore {
	return &MemoryStore{now: now, handledPresses: map[string]bool{}, tokens: map[string]tokenBinding{}}
}

// Now returns the store's time in microseconds, like a database.
func (m *MemoryStore) Now() time.Time { return m.now().UTC().Truncate(time.Microsecond) }

func (m *MemoryStore) BindToken(token string, id approval.RequestID, location ButtonLocation) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tokens[token] = tokenBinding{id, location}
}

// Transitions returns all stored transitions, the oldest first.
func (m *MemoryStore) Transitions() []approval.Transition {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.transitions)
}

// Refusals returns all refusals, the oldest first. A database has them in its audit record.
func (m *MemoryStore) Refusals() []approval.Refusal {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.refusals)
}

// TakeWork returns the work that was queued since the last call.
func (m *MemoryStore) TakeWork() []approval.Work {
	m.mu.Lock()
	defer m.mu.Unlock()
	work := m.work
	m.work = nil
	return work
}

func (m *MemoryStore) CreateRequest(
	_ context.Context, newRequest func(time.Time) (approval.Transition, error),
) (approval.Request, bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	move, err := newRequest(m.Now())
	if err != nil {
		return approval.Request{}, false, err
	}
	hasSameKey := func(r approval.Request) bool { return r.IdempotencyKey == move.After.IdempotencyKey }
	isSameOpenDraft := func(r approval.Request) bool { return r.State.IsOpen() && draftKey(r) == draftKey(move.After) }
	for _, isSame := range []func(approval.Request) bool{hasSameKey, isSameOpenDraft} {
		if i := slices.IndexFunc(m.requests, isSame); i >= 0 {
			return cloneRequest(m.requests[i]), false, nil
		}
	}
	move.After.ID = approval.RequestID(len(m.requests) + 1)
	m.requests = append(m.requests, approval.Request{})
	return m.storeTransition(move), true, nil
}

func (m *MemoryStore) UpdateRequest(
	_ context.Context, id approval.RequestID, transition approval.TransitionFunc,
) (approval.Request, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.updateRequest(id, transition)
}

func (m *MemoryStore) HandleRequestButton(
	_ context.Context, p approval.ButtonPress, transition approval.TransitionFunc,
) (approval.Request, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.handledPresses[p.IdempotencyKey] {
		return approval.Request{}, approval.ErrDuplicate
	}
	binding, isKnown := m.tokens[p.Token]
	if !isKnown {
		m.handledPresses[p.IdempotencyKey] = true
		m.refusals = append(m.refusals, approval.Refusal{Action: p.Button, Code: approval.UnknownToken})
		return approval.Request{}, approval.ErrNotFound
	}
	if !binding.location.matches(p) {
		refusal := approval.RefuseMisplacedButton(p)
		m.handledPresses[p.IdempotencyKey] = m.recordRefusal(refusal)
		return approval.Request{}, refusal
	}
	id := binding.requestID
	if p.IsForAwaited {
		waiting, _ := m.find(id)     // a token has a request
		var awaited approval.Request // the zero value is refused
		if found, err := m.find(waiting.WaitsFor); err == nil {
			awaited = *found
		}
		if refusal := waiting.RefuseUnlessWaitingFor(awaited); refusal != nil {
			m.handledPresses[p.IdempotencyKey] = m.recordRefusal(refusal)
			return cloneRequest(*waiting), refusal
		}
		id = awaited.ID
	}

	refusalCount := len(m.refusals)
	r, err := m.updateRequest(id, transition)
	if err == nil || len(m.refusals) > refusalCount { // after any other error, the same press may come again
		m.handledPresses[p.IdempotencyKey] = true
	}
	return r, err
}

func (m *MemoryStore) ReportProgress(
	_ context.Context, id approval.RequestID, fence int64, p approval.Progress,
) (*approval.Cancellation, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r, err := m.find(id)
	if err != nil {
		return nil, err
	}
	if r.State != approval.Running || r.Fence != fence {
		return nil, approval.ErrStaleFence
	}
	r.Progress = p
	r.Progress.At = m.Now()
	return cloneRequest(*r).Cancellation, nil
}

func (m *MemoryStore) FindRequest(_ context.Context, id approval.RequestID) (approval.Request, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r, err := m.find(id)
	if err != nil {
		return approval.Request{}, err
	}
	return cloneRequest(*r), nil
}

// FindAuditedRequest trusts the stored request, because nobody else can change it.
func (m *MemoryStore) FindAuditedRequest(ctx context.Context, id approval.RequestID) (approval.Request, error) {
	return m.FindRequest(ctx, id)
}

func (m *MemoryStore) ListRequests(_ context.Context, f approval.Filter) (found []approval.Request, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	limit := min(f.Limit, 200)
	if limit <= 0 {
		limit = 50
	}
	for _, r := range slices.Backward(m.requests) {
		if len(found) < limit && (f.Before == 0 || r.ID < f.Before) && matchesFilter(f, r) {
			found = append(found, cloneRequest(r))
		}
	}
	return found, nil
}
