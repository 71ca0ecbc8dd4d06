package bot

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/testkit/approvaltest"
)

// fakeStateDB is a StateDB in memory: the requests of approvaltest, and also an inbox, audit entries and the locations of cards. It counts a card
// as posted as soon as the request exists.
type fakeStateDB struct {
	*approvaltest.MemoryStore
	Outbox // nil; fakeOutbox has its own
	HomeStore
	task.Store   // nil unless a test sets it
	mu           sync.Mutex
	inbox        map[string]storage.Invocation
	outcomes     map[string]string
	notices      []storage.Message
	auditEntries []audit.Entry
	cards        map[approval.RequestID]storage.Message
	alarms       alarm.State
	callErr      error // error of every call
	openErr      error // error of Options.StateDB
	hangs        bool  // every call waits until its context ends
}

func newFakeStateDB() *fakeStateDB {
	return &fakeStateDB{
		MemoryStore: approvaltest.NewMemoryStore(time.Now), inbox: map[string]storage.Invocation{}, outcomes: map[string]string{},
		cards: map[approval.RequestID]storage.Message{},
	}
}

func (f *fakeStateDB) open() (StateDB, error) { return f, f.openErr }

func (f *fakeStateDB) EnsureHomeButtonTokens(_ context.Context, who ops.PersonID, ids []approval.RequestID) (map[approval.RequestID]string, error) {
	tokens := map[approval.RequestID]string{}
	for _, id := range ids {
		tokens[id] = fmt.Sprintf("%s of %s", id, who.User)
	}
	return tokens, f.callErr
}

func (f *fakeStateDB) injectedCallError(ctx context.Context) error {
	if f.hangs {
		<-ctx.Done()
		return ctx.Err()
	}
	return f.callErr
}

func (f *fakeStateDB) CreateRequest(ctx context.Context, ask func(time.Time) (approval.Transition, error)) (approval.Request, bool, error) {
	if err := f.injectedCallError(ctx); err != nil {
		return approval.Request{}, false, err
	}
	q, created, err := f.MemoryStore.CreateRequest(ctx, ask)
	if created {
		f.placeCard(q)
	}
	return q, created, err
}

func (f *fakeStateDB) placeCard(q approval.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	card := storage.Message{
		RequestID: q.ID, ButtonToken: newToken(), Channel: q.Conversation.Channel, Timestamp: fmt.Sprintf("%d.1", q.ID),
		Link: fmt.Sprintf("https://demo.example/%d", q.ID),
	}
	f.cards[q.ID] = card
	f.BindToken(card.ButtonToken, q.ID, approvaltest.ButtonLocation{Channel: card.Channel, Message: card.Timestamp})
}

func (f *fakeStateDB) HandleRequestButton(ctx context.Context, press approval.ButtonPress, action approval.TransitionFunc) (approval.Request, error) {
	if err := f.injectedCallError(ctx); err != nil {
		return approval.Request{}, err
	}
	return f.MemoryStore.HandleRequestButton(ctx, press, action)
}

func (f *fakeStateDB) AddInvocation(ctx context.Context, in storage.Invocation) error {
	if err := f.injectedCallError(ctx); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, seen := f.inbox[in.IdempotencyKey]; seen {
		return approval.ErrDuplicate
	}
	f.inbox[in.IdempotencyKey] = in
	return nil
}

func (f *fakeStateDB) SettleInvocation(_ context.Context, key, outcome string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.outcomes[key] = outcome
	return f.callErr
}

func (f *fakeStateDB) SettleOrphanedInvocation(ctx context.Context, key string, notice storage.Message, auditEntry audit.Entry) error {
	if err := f.injectedCallError(ctx); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.outcomes[key] != "" {
		return approval.ErrDuplicate
	}
	f.outcomes[key], f.notices, f.auditEntries = "lost", append(f.notices, notice), append(f.auditEntries, auditEntry)
	return nil
}

func (f *fakeStateDB) FindInvocation(_ context.Context, key string) (storage.Invocation, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	in, found := f.inbox[key]
	if !found {
		return in, approval.ErrNotFound
	}
	return in, f.callErr
}

func (f *fakeStateDB) HandleAlarmButton(_ context.Context, _ approval.ButtonPress, action func(alarm.State, time.Time) (storage.AlarmUpdate, error)) error {
	step, err := action(f.alarms, f.Now())
	if err == nil {
		f.alarms = step.State
	}
	return err
}

// FindMessage returns the same message for every incident.
func (f *fakeStateDB) FindMessage(_ context.Context, key string) (storage.Message, error) {
	return storage.Message{Key: key, Channel: "C0ORDERS", Timestamp: "17.1"}, nil
}

func (f *fakeStateDB) RecordAuditEntry(_ context.Context, auditEntry audit.Entry) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.auditEntries = append(f.auditEntries, auditEntry)
	return f.callErr
}

func (f *fakeStateDB) FindCard(_ context.Context, id approval.RequestID) (storage.Message, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	card, found := f.cards[id]
	if !found {
		return card, approval.ErrNotFound
	}
	return card, f.callErr
}

func (*fakeStateDB) FindLastNoticeKey(context.Context, string) (string, error) { return "", nil }
