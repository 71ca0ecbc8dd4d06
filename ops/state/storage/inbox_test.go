package storage

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

// A command is stored once, however often and to whichever instance it is delivered, and settled once.
func TestInvocationIsStoredAndSettledOnce(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL, func(o *Options) { o.WorkerID = func() int64 { return 7 } })
	peer := openStore(t, databaseURL)
	in := Invocation{IdempotencyKey: "T1.7", Who: ana, Text: "terminate 4242 orders -- password=swordfish", Channel: "C0ORDERS", Thread: "17.0"}
	var stored, repeated atomic.Int64
	var all sync.WaitGroup
	for _, s := range []*Store{s, s, s, s} {
		all.Go(func() {
			switch err := s.AddInvocation(t.Context(), in); {
			case err == nil:
				stored.Add(1)
			case errors.Is(err, approval.ErrDuplicate):
				repeated.Add(1)
			default:
				t.Error(err)
			}
		})
	}
	all.Wait()
	if stored.Load() != 1 || repeated.Load() != 3 {
		t.Errorf("stored %d times with %d duplicates, want 1 and 3", stored.Load(), repeated.Load())
	}
	got, err := peer.FindInvocation(t.Context(), in.IdempotencyKey)
	if got.ReceivedAt.IsZero() || err != nil {
		t.Errorf("invocation = %+v, %v; want a time of receipt", got, err)
	}
	got.ReceivedAt = in.ReceivedAt
	in.Text, in.WorkerID = "terminate 4242 orders -- password=***", 7
	if got != in {
		t.Errorf("got %+v, want %+v", got, in)
	}
	if err := peer.SettleInvocation(t.Context(), in.IdempotencyKey, "request #1"); err != nil {
		t.Error(err)
	}
	if err := s.SettleInvocation(t.Context(), in.IdempotencyKey, "lost"); !errors.Is(err, approval.ErrDuplicate) {
		t.Errorf("error = %v, want %v", err, approval.ErrDuplicate)
	}
	if got, err := s.FindInvocation(t.Context(), in.IdempotencyKey); err != nil || got.Outcome != "request #1" {
		t.Errorf("invocation = %+v, %v; want the first outcome", got, err)
	}
	for _, err := range []error{s.SettleInvocation(t.Context(), "T1.8", "x"), ignoreValue(s.FindInvocation(t.Context(), "T1.8"))} {
		if !errors.Is(err, approval.ErrNotFound) {
			t.Errorf("error = %v, want %v", err, approval.ErrNotFound)
		}
	}
	// A click with the same key as a command is no duplicate.
	if _, err := s.HandleRequestButton(t.Context(), approval.ButtonPress{IdempotencyKey: in.IdempotencyKey, Token: "x"}, nil); !errors.Is(err, approval.ErrNotFound) {
		t.Errorf("error = %v, want %v", err, approval.ErrNotFound)
	}
}

// A command that nobody handled is dropped once, whoever finds it. Either it is settled, its person is notified and the
// audit has an entry, or none of these.
func TestOrphanedInvocationIsSettledOnceAndAtomically(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	var work, message atomic.Int64
	var away atomic.Bool
	enqueue := func(o *Options) {
		o.QueueWork = func(last *pgx.Batch, all []approval.Work) {
			if away.Load() {
				last.Queue("SELECT 1 / 0")
				return
			}
			work.Add(int64(len(all)))
			message.Store(all[0].ID)
		}
	}
	one, two := openStore(t, databaseURL, enqueue), openStore(t, databaseURL, enqueue)
	if err := one.AddInvocation(t.Context(), Invocation{IdempotencyKey: "T1.7", Who: ana, Text: "terminate 1"}); err != nil {
		t.Fatal(err)
	}
	say := Message{Key: "lost T1.7", Kind: DirectMessage, Recipient: ana.User, Body: []byte("{}")}
	drop := func(s *Store, key string) error {
		return s.SettleOrphanedInvocation(t.Context(), key, say,
			audit.Entry{User: ana.User, Event: audit.CommandDropped, IdempotencyKey: key})
	}
	away.Store(true)
	if err := drop(one, "T1.7"); err == nil {
		t.Fatal("settling succeeded although the message could not be queued, want an error")
	}
	if in, err := one.FindInvocation(t.Context(), "T1.7"); err != nil || in.Outcome != "" || lastEntry(t, one).Event != "" {
		t.Errorf("invocation = %+v, %v; want nothing stored after the failure", in, err)
	}
	away.Store(false)
	var dropped atomic.Int64
	var all sync.WaitGroup
	for _, s := range []*Store{one, two, one, two} {
		all.Go(func() {
			if err := drop(s, "T1.7"); err == nil {
				dropped.Add(1)
			} else if !errors.Is(err, approval.ErrDuplicate) {
				t.Errorf("error = %v, want %v", err, approval.ErrDuplicate)
			}
		})
	}
	all.Wait()
	m, r, ok := leaseMessage(t, one, message.Load(), longLease)
	if dropped.Load() != 1 || work.Load() != 1 || !ok || m.Recipient != ana.User || m.RequestID != 0 || r.ID != 0 {
		t.Errorf("settled %d times, %d queued, message %+v; want one message to Ana", dropped.Load(), work.Load(), m)
	}
	if entries := slices.Collect(verifiedEntries(t, one)); len(entries) != 1 ||
		entries[0].Event != audit.CommandDropped || entries[0].User != ana.User {
		t.Errorf("audit = %+v, want one dropped command of Ana", entries)
	}
	if err := one.GiveUpMessage(t.Context(), m, "user_disabled"); err != nil || lastEntry(t, one).Event != audit.MessageUndeliverable {
		t.Errorf("error = %v, last entry = %+v; want an undeliverable message", err, lastEntry(t, one))
	}
	if err := drop(one, "never seen"); !errors.Is(err, approval.ErrDuplicate) {
		t.Errorf("error = %v, want %v", err, approval.ErrDuplicate)
	}
}

// Long keys with the same beginning stay different, and keys that PostgreSQL could not store are converted.
func TestLongAndInvalidIdempotencyKeysStayDistinct(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	long := strings.Repeat("k", 500)
	for _, key := range []string{long + "1", long + "2", strings.Repeat("\u200b", 32), "\x00", "\xff", "", "1700.1"} {
		if err := s.AddInvocation(t.Context(), Invocation{IdempotencyKey: key}); err != nil {
			t.Errorf("key %.20q: %v (%v), want no error", key, err, causeOf(err))
		}
		if err := s.AddInvocation(t.Context(), Invocation{IdempotencyKey: key}); !errors.Is(err, approval.ErrDuplicate) {
			t.Errorf("repeated key %.20q: error = %v, want ErrDuplicate", key, err)
		}
	}
}

func ignoreValue[T any](_ T, err error) error { return err }

// Home tabs are ordered by their last opening. Their tokens are valid for one person and one request, and stay the
// same.
func TestHomeTabsAreListedByLastOpeningWithStableTokens(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	first, second := mustCreate(t, s), mustCreate(t, s)
	for _, who := range []ops.PersonID{ana, lee.ID, ana} {
		if err := s.RecordHomeOpened(t.Context(), who); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.RecordHomeShown(t.Context(), ana, "d1"); err != nil {
		t.Fatal(err)
	}
	homes, err := s.ListHomeTabs(t.Context())
	if err != nil || formatValue(homes) != formatValue([]HomeTab{{ana, "d1"}, {lee.ID, ""}}) {
		t.Errorf("home tabs = %+v, %v; want Ana's with its digest, then Lee's", homes, err)
	}
	if err := s.RecordHomeOpened(t.Context(), ana); err != nil {
		t.Fatal(err)
	}
	if homes, _ = s.ListHomeTabs(t.Context()); homes[0].Digest != "" {
		t.Errorf("digest of a reopened tab = %q, want none", homes[0].Digest)
	}
	clustertest.Exec(t, databaseURL, "UPDATE dbbot.homes SET opened = opened - interval '8 days' WHERE member = 'U0LEE'")
	if homes, _ = s.ListHomeTabs(t.Context()); len(homes) != 1 {
		t.Errorf("home tabs = %+v, want only the recently opened one", homes)
	}

	tokens, err := s.EnsureHomeButtonTokens(t.Context(), lee.ID, []approval.RequestID{first.ID, second.ID, 99})
	if err != nil || len(tokens) != 2 || tokens[first.ID] == tokens[second.ID] || len(tokens[first.ID]) < 26 {
		t.Fatalf("tokens = %v, %v; want two different long ones", tokens, err)
	}
	again, err := s.EnsureHomeButtonTokens(t.Context(), lee.ID, []approval.RequestID{first.ID})
	if err != nil || again[first.ID] != tokens[first.ID] {
		t.Errorf("tokens = %v, then %v, %v; want the same token again", tokens, again, err)
	}
	hers, err := s.EnsureHomeButtonTokens(t.Context(), mia.ID, []approval.RequestID{first.ID})
	if err != nil || hers[first.ID] == tokens[first.ID] {
		t.Errorf("Mia's tokens = %v, %v; want another token than Lee's", hers, err)
	}
	if none, err := s.EnsureHomeButtonTokens(t.Context(), mia.ID, nil); err != nil || len(none) != 0 {
		t.Errorf("tokens without requests = %v, %v; want none", none, err)
	}
}
