package storage

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
)

// longLease is a lease that does not expire during a test, and over is one that has expired.
const (
	longLease    = time.Minute
	expiredLease = -time.Second
)

// createWithCard creates a request, and returns it with its card.
func createWithCard(tb testing.TB, s *Store, edits ...func(*approval.Request)) (approval.Request, Message) {
	tb.Helper()
	r := mustCreate(tb, s, edits...)
	card, err := s.FindCard(tb.Context(), r.ID)
	if err != nil {
		tb.Fatal(err)
	}
	return r, card
}

func leaseMessage(tb testing.TB, s *Store, id int64, d time.Duration) (Message, approval.Request, bool) {
	tb.Helper()
	m, r, ok, err := s.LeaseMessage(tb.Context(), id, d)
	if err != nil {
		tb.Fatalf("%v (%v)", err, causeOf(err))
	}
	return m, r, ok
}

func recordDelivery(tb testing.TB, s *Store, m Message, stamp string, shown int64) (again bool) {
	tb.Helper()
	m.Channel, m.Timestamp, m.Link = "C0ORDERS", stamp, "https://demo.example/"+stamp
	again, err := s.RecordDelivery(tb.Context(), m, shown)
	if err != nil {
		tb.Fatal(err)
	}
	return again
}

// A card is posted once and edited when its request changes. It keeps its token.
func TestCardIsPostedOnceAndEditedOnChange(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	r, card := createWithCard(t, s, withApprovals(2), func(r *approval.Request) { r.Conversation.Thread = "17.0" })
	if card.Kind != CardMessage || card.RequestID != r.ID || card.Recipient != "C0ORDERS" || card.Thread != "17.0" ||
		card.WantedVersion != 1 || card.SentVersion != 0 || len(card.ButtonToken) < 26 {
		t.Errorf("new card = %+v, want an unsent card with a token in the request's thread", card)
	}
	m, leasedRequest, ok := leaseMessage(t, s, card.ID, longLease)
	if !ok || m.MayBePosted || m.ButtonToken != card.ButtonToken || leasedRequest.ID != r.ID ||
		leasedRequest.State != approval.Pending || m.SinceSent != 0 || !m.SentAt.IsZero() {
		t.Errorf("leased = %v: %+v, %+v; want the unsent card of the pending request", ok, m, leasedRequest)
	}
	if _, _, ok := leaseMessage(t, s, card.ID, longLease); ok {
		t.Error("got a second lease at the same time, want none")
	}
	if recordDelivery(t, s, m, "17.1", m.WantedVersion) {
		t.Error("an unchanged card needs another delivery, want none")
	}
	if _, _, ok := leaseMessage(t, s, card.ID, longLease); ok {
		t.Error("an up-to-date card was leased, want no lease")
	}

	mustUpdate(t, s, r.ID, approveBy(lee))
	m, leasedRequest, ok = leaseMessage(t, s, card.ID, longLease)
	if !ok || m.MayBePosted || m.WantedVersion != 2 || m.SentVersion != 1 || m.Channel != "C0ORDERS" ||
		m.Timestamp != "17.1" || len(leasedRequest.Votes) != 1 || m.SinceSent <= 0 || m.SentAt.IsZero() {
		t.Errorf("leased = %v: %+v, votes %+v; want an edit to version 2 with one vote", ok, m, leasedRequest.Votes)
	}
	mustUpdate(t, s, r.ID, approveBy(mia)) // during the edit
	if !recordDelivery(t, s, m, "17.1", m.WantedVersion) {
		t.Error("a card that changed during the edit needs no delivery, want another one")
	}
	if m, leasedRequest, ok = leaseMessage(t, s, card.ID, longLease); !ok || leasedRequest.State != approval.Approved {
		t.Errorf("leased = %v: %+v; want the approved request", ok, leasedRequest)
	}
	if links, err := s.ReadCardLinks(t.Context(), []approval.RequestID{r.ID, 99}); err != nil || len(links) != 1 ||
		links[r.ID] != "https://demo.example/17.1" {
		t.Errorf("links = %v, %v; want only the link of the card", links, err)
	}
}

// The request that a lease returns is never older than the message's WantedVersion, whatever changes at the same time.
// Otherwise the card would stay outdated.
func TestLeasedRequestIsNeverOlderThanMessageVersion(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	r, card := createWithCard(t, s, withoutApprovals)
	r = mustUpdate(t, s, r.ID, claimBy(1), startRun) // three transitions, so WantedVersion equals the request's version
	stop := make(chan bool)
	var leasing sync.WaitGroup
	for range 2 {
		leasing.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if m, leasedRequest, ok, err := s.LeaseMessage(t.Context(), card.ID, expiredLease); err != nil || ok &&
					leasedRequest.Version < m.WantedVersion {
					t.Errorf("request version = %d (%v), want at least %d", leasedRequest.Version, err, m.WantedVersion)
					return
				}
			}
		})
	}
	for worker := range int64(60) {
		mustUpdate(t, s, r.ID, func(r approval.Request, now time.Time) (approval.Transition, error) { return r.TakeOver(worker+2, now) })
	}
	close(stop)
	leasing.Wait()
}

// If nobody knows whether a post arrived, dbbot looks for it before it posts again, unless Slack has refused the post.
func TestMessageIsMarkedPossiblyPostedOnlyAfterUnclearAttempt(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	_, card := createWithCard(t, s)
	m, _, _ := leaseMessage(t, s, card.ID, expiredLease) // its sender dies
	if m.MayBePosted {
		t.Error("MayBePosted = true before the first attempt, want false")
	}
	if m, _, _ = leaseMessage(t, s, card.ID, longLease); !m.MayBePosted {
		t.Error("MayBePosted = false after an expired lease, want true")
	}
	m.MayBePosted = false // the sender did not find the message, and Slack has refused it now
	if err := s.PostponeMessage(t.Context(), m, "ratelimited"); err != nil {
		t.Fatal(err)
	}
	if m, _, _ = leaseMessage(t, s, card.ID, longLease); m.MayBePosted || m.Attempts != 1 {
		t.Errorf("after a refusal: MayBePosted = %v, %d attempts; want false, 1", m.MayBePosted, m.Attempts)
	}
	if err := s.PostponeMessage(t.Context(), m, ""); err != nil { // a pause
		t.Fatal(err)
	}
	m, _, _ = leaseMessage(t, s, card.ID, longLease)
	m.MayBePosted = true // no answer came
	if err := s.PostponeMessage(t.Context(), m, "no answer"); err != nil {
		t.Fatal(err)
	}
	if m, _, _ = leaseMessage(t, s, card.ID, longLease); !m.MayBePosted || m.Attempts != 2 {
		t.Errorf("after no reply: MayBePosted = %v, %d attempts; want true, 2", m.MayBePosted, m.Attempts)
	}
	recordDelivery(t, s, m, "17.1", m.WantedVersion)
	mustUpdate(t, s, card.RequestID, approveBy(lee))
	if m, _, _ = leaseMessage(t, s, card.ID, longLease); m.MayBePosted || m.Attempts != 0 {
		t.Errorf("for an edit: MayBePosted = %v, %d attempts; want false, 0", m.MayBePosted, m.Attempts)
	}
}

// A sender whose lease has expired may still edit the message. Nobody knows then which edit came last, so the message
// is edited once more.
func TestDeliveryAfterExpiredLeaseTriggersAnotherEdit(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	r, card := createWithCard(t, s, withApprovals(2))
	slow, _, _ := leaseMessage(t, s, card.ID, expiredLease)
	mustUpdate(t, s, r.ID, approveBy(lee))
	quick, _, _ := leaseMessage(t, s, card.ID, expiredLease)
	if recordDelivery(t, s, quick, "17.1", quick.WantedVersion) {
		t.Error("the newest sender's delivery needs a repeat, want none")
	}
	if !recordDelivery(t, s, slow, "17.1", slow.WantedVersion) {
		t.Error("the late sender's delivery needs no repeat, want one")
	}
	if m, _, ok := leaseMessage(t, s, card.ID, longLease); !ok || m.SentVersion != quick.WantedVersion {
		t.Errorf("leased = %v, sent version = %d; want a lease and version %d", ok, m.SentVersion, quick.WantedVersion)
	}
	// Without a valid lease, a message can be neither postponed, redirected nor given up.
	for what, try := range map[string]func() error{
		"postpone": func() error { return s.PostponeMessage(t.Context(), slow, "late") },
		"redirect": func() error { return s.RedirectMessage(t.Context(), slow, "C0DBOPS") },
		"give up":  func() error { return s.GiveUpMessage(t.Context(), slow, "late") },
	} {
		if err := try(); err != nil {
			t.Errorf("%s: %v", what, err)
		}
		if m, err := s.FindCard(t.Context(), r.ID); err != nil || m.Attempts != 0 || m.Timestamp != "17.1" {
			t.Errorf("card after %s by a late sender = %+v, %v; want it unchanged", what, m, err)
		}
	}
	if e := lastEntry(t, s); e.Event == audit.MessageUndeliverable {
		t.Errorf("last entry = %+v, want no undeliverable message", e)
	}
}

func TestRedirectedMessageIsPostedAnewWithSameToken(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	r, card := createWithCard(t, s)
	m, _, _ := leaseMessage(t, s, card.ID, longLease)
	recordDelivery(t, s, m, "17.1", m.WantedVersion)
	mustUpdate(t, s, r.ID, approveBy(lee))
	m, _, _ = leaseMessage(t, s, card.ID, longLease)
	if err := s.RedirectMessage(t.Context(), m, "C0DBOPS"); err != nil {
		t.Fatal(err)
	}
	m, _, ok := leaseMessage(t, s, card.ID, longLease)
	if !ok || m.Recipient != "C0DBOPS" || m.Channel+m.Timestamp+m.Link+m.Thread != "" || m.MayBePosted ||
		m.SentVersion != 0 || m.ButtonToken != card.ButtonToken {
		t.Errorf("leased = %v: %+v; want an unsent card for C0DBOPS with the same token", ok, m)
	}
}

func TestGivenUpMessageIsAuditedAndNotSentAgain(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	r, card := createWithCard(t, s)
	m, _, _ := leaseMessage(t, s, card.ID, longLease)
	if err := s.GiveUpMessage(t.Context(), m, "channel_not_found, token=xoxb-123456"); err != nil {
		t.Fatal(err)
	}
	if e := lastEntry(t, s); e.Event != audit.MessageUndeliverable || e.RequestID != int64(r.ID) ||
		e.Detail != "card: channel_not_found, token=***" || e.Channel != "C0ORDERS" || e.Database != "orders" {
		t.Errorf("last entry = %+v, want an undeliverable card with a redacted reason", e)
	}
	mustUpdate(t, s, r.ID, approveBy(lee))
	if _, _, ok := leaseMessage(t, s, card.ID, longLease); ok {
		t.Error("a given-up card was leased, want no lease")
	}
}

// If somebody makes the same request again, its card is posted or edited again, even if dbbot had given it up or
// somebody may have deleted it.
func TestRepeatedRequestResendsItsCard(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	r, card := createWithCard(t, s)
	m, _, _ := leaseMessage(t, s, card.ID, longLease)
	recordDelivery(t, s, m, "17.1", 1)
	again := func() Message {
		same, created, err := s.CreateRequest(t.Context(), newDraft(func(q *approval.Request) { q.Plan = r.Plan }))
		if err != nil || created || same.ID != r.ID {
			t.Fatalf("CreateRequest = %+v, %v, %v; want the existing request", same, created, err)
		}
		m, _, ok := leaseMessage(t, s, card.ID, longLease)
		if !ok || m.Recipient != "C0ORDERS" || m.ButtonToken != card.ButtonToken {
			t.Fatalf("leased = %v: %+v; want the same card again", ok, m)
		}
		return m
	}
	if err := s.GiveUpMessage(t.Context(), again(), "accesslimited"); err != nil {
		t.Fatal(err)
	}
	again()
}

// The messages of a transition are stored with it, once, and are delivered like cards.
func TestTransitionMessagesAreStoredAndQueuedOnce(t *testing.T) {
	t.Parallel()
	announce := func(m approval.Transition) []Message {
		key := fmt.Sprintf("%s %s", m.After.ID, m.Event)
		return []Message{
			{Key: key + " notice", Kind: NoticeMessage, Recipient: "C0DBOPS", Body: []byte(`{"n": 1}`)},
			{Key: key + " direct", Kind: DirectMessage, Recipient: "U0ANA", Body: []byte(`{"n": 2}`), ButtonToken: "a token of at least 26 characters"},
			{Key: key + " notice", Kind: NoticeMessage, Recipient: "C0DBOPS"},
		}
	}
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL, func(o *Options) { o.MessagesFor, o.QueueWork = announce, queueInPublicTable })
	r := mustCreate(t, s, withApprovals(2))
	rows := must(s.pool.Query(t.Context(), "SELECT m.id, m.kind, m.request FROM dbbot.messages m JOIN public.dbbot_work w ON w.id = m.id AND w.kind = 'deliver' ORDER BY m.id"))
	var got string
	for rows.Next() {
		var id int64
		var kind MessageKind
		var of approval.RequestID
		if err := rows.Scan(&id, &kind, &of); err != nil {
			t.Fatal(err)
		}
		got += fmt.Sprintf("%d %s %s, ", id, kind, of)
	}
	if want := fmt.Sprintf("1 card %[1]s, 2 notice %[1]s, 3 direct %[1]s, ", r.ID); got != want {
		t.Errorf("in the queue: %s, want %s", got, want)
	}
	m, of, ok := leaseMessage(t, s, 3, longLease)
	if !ok || m.Kind != DirectMessage || m.Recipient != "U0ANA" || string(m.Body) != `{"n": 2}` || of.ID != r.ID {
		t.Errorf("leased = %v: %+v of %s; want the request's direct message to Ana", ok, m, of.ID)
	}
	// Until dbbot knows where the message was posted, its button is valid for her alone.
	press := approval.ButtonPress{IdempotencyKey: "1", Token: m.ButtonToken, Who: lee.ID, Channel: "D0LEE", MessageTimestamp: "17.5"}
	if _, err := s.HandleRequestButton(t.Context(), press, approveBy(lee)); err == nil {
		t.Error("Lee's press on Ana's direct message succeeded, want an error")
	}
	press.IdempotencyKey, press.Who = "2", ana
	_, err := s.HandleRequestButton(t.Context(), press, approveBy(approval.Voter{ID: ana}))
	if refusal, ok := errors.AsType[*approval.Refusal](err); !ok || refusal.Code != "own request" {
		t.Errorf("error = %v, want the refusal of an own request", err)
	}
}

// Before dbbot knows where a card was posted, its token is valid in the whole channel; afterwards only in that message.
func TestCardTokenIsBoundToChannelThenToMessage(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	_, card := createWithCard(t, s, withApprovals(2))
	try := func(key, channel, message string, who approval.Voter) error {
		_, err := s.HandleRequestButton(t.Context(),
			approval.ButtonPress{IdempotencyKey: key, Token: card.ButtonToken, Who: who.ID, Channel: channel, MessageTimestamp: message}, approveBy(who))
		return err
	}
	if err := try("1", "C0GENERAL", "17.1", lee); err == nil {
		t.Error("a press in another channel succeeded, want an error")
	}
	if err := try("2", "", "", lee); err == nil {
		t.Error("a press in a home tab succeeded, want an error")
	}
	if err := try("3", "C0ORDERS", "17.1", lee); err != nil {
		t.Error(err)
	}
	recordDelivery(t, s, card, "17.2", 1)
	if err := try("4", "C0ORDERS", "17.1", mia); err == nil {
		t.Error("a press in another message succeeded, want an error")
	}
	if err := try("5", "C0ORDERS", "17.2", mia); err != nil {
		t.Error(err)
	}
	if _, err := s.RecordDelivery(t.Context(), Message{ID: 999}, 1); !errors.Is(err, approval.ErrNotFound) {
		t.Errorf("error = %v, want %v", err, approval.ErrNotFound)
	}
	if _, err := s.FindCard(t.Context(), 999); !errors.Is(err, approval.ErrNotFound) {
		t.Errorf("error = %v, want %v", err, approval.ErrNotFound)
	}
}

// The newest notice is found by the beginning of its key, whatever characters the key has.
func TestFindLastNoticeKeyMatchesLiteralPrefix(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	slot := ScheduleSlot{Key: "waiting web", Due: time.Now()}
	if _, _, err := s.RegisterSchedule(t.Context(), slot.Key, "after a rollback"); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"waiting web 1", "waiting web 2", "waiting web_ 3"} {
		slot.Due = slot.Due.Add(time.Second)
		if err := s.AddMessageUnlessSlotHandled(t.Context(), slot, Message{Key: key, Kind: NoticeMessage, Recipient: "C0ORDERS", Body: []byte("{}")}, audit.Entry{Event: audit.DeploymentWaiting}); err != nil {
			t.Fatal(err)
		}
	}
	for prefix, want := range map[string]string{"waiting web ": "waiting web 2", "waiting shop ": "", "waiting web_ ": "waiting web_ 3"} {
		if key, err := s.FindLastNoticeKey(t.Context(), prefix); err != nil || key != want {
			t.Errorf("FindLastNoticeKey(%q) = %q, %v; want %q", prefix, key, err, want)
		}
	}
}
