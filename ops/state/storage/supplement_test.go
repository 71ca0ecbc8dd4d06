package storage

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit"
)

// However many processes notice what a change has broken, one of them reports it, on the card and in its thread.
func TestConcurrentCardSupplementsAreAppliedOnce(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	r, card := createWithCard(t, s)
	m, _, _ := leaseMessage(t, s, card.ID, longLease)
	recordDelivery(t, s, m, "17.1", m.WantedVersion)
	var supplements atomic.Int64
	runConcurrently(t, func(int) {
		n := string('0' + rune(supplements.Add(1)%10))
		notifications := Message{Key: "since " + r.ID.String() + " " + n, RequestID: r.ID, Kind: ReplyMessage, Recipient: "C0ORDERS", Body: []byte(n)}
		if err := s.SupplementCard(t.Context(), card, []byte("look "+n), notifications); err != nil {
			t.Error(err)
		}
	})
	now, leasedRequest, ok := leaseMessage(t, s, card.ID, longLease)
	if !ok || len(now.Body) != len("look 1") || now.WantedVersion != 2 || leasedRequest.ID != r.ID {
		t.Errorf("leased = %v: %+v; want one supplement in version 2", ok, now)
	}
	var replies int
	if err := s.pool.QueryRow(t.Context(), "SELECT count(*) FROM dbbot.messages WHERE request = $1 AND kind = 'reply'", r.ID).Scan(&replies); err != nil || replies != 1 {
		t.Errorf("%d replies, %v; want 1", replies, err)
	}
	if err := s.SupplementCard(t.Context(), now, []byte("the next look")); err != nil {
		t.Error(err)
	}
	if next, err := s.FindCard(t.Context(), r.ID); err != nil || string(next.Body) != "the next look" || next.WantedVersion != 3 {
		t.Errorf("card = %+v, %v; want the second supplement in version 3", next, err)
	}
}

// A request that replaces another one takes over its card: the message stays, and only the new request updates it.
func TestReplacingRequestTakesOverCard(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	old, card := createWithCard(t, s)
	m, _, _ := leaseMessage(t, s, card.ID, longLease)
	recordDelivery(t, s, m, "17.1", m.WantedVersion)
	create := newDraft()
	next, created, err := s.CreateRequest(t.Context(), func(now time.Time) (approval.Transition, error) {
		move, err := create(now)
		move.ReplacedRequest = old.ID
		return move, err
	})
	if err != nil || !created || next.ID != old.ID+1 {
		t.Fatalf("got %v, created = %v, %v; want a new request with the next id", next.ID, created, err)
	}
	taken, err := s.FindCard(t.Context(), next.ID)
	if err != nil || taken.Timestamp != "17.1" || taken.Channel != "C0ORDERS" || taken.ButtonToken == card.ButtonToken {
		t.Errorf("card = %+v, %v; want the old message with a new token", taken, err)
	}
	if _, leasedRequest, ok := leaseMessage(t, s, taken.ID, longLease); !ok || leasedRequest.ID != next.ID {
		t.Errorf("leased = %v for %v, want a lease for the new request", ok, leasedRequest.ID)
	}
	mustUpdate(t, s, old.ID, func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.Withdraw(approval.Voter{ID: r.Requester}, now)
	})
	if _, _, ok := leaseMessage(t, s, card.ID, longLease); ok {
		t.Error("the old request's card was leased, want no lease")
	}
}

// Two people request different plans while the offer is being sent, and a late check then updates the offer.
func TestOfferBecomesCardOfOneRequestAndStaysIt(t *testing.T) {
	t.Parallel()
	s, ctx := openStore(t, newStateDatabase(t)), t.Context()
	storeOffer := func(slot string) Message {
		_, now, err := s.RegisterSchedule(ctx, slot, "merged")
		testkit.FailOnError(t, err)
		m := Message{Key: "merged orders 3", Kind: NoticeMessage, Recipient: "C0ORDERS", Body: []byte("{}")}
		testkit.FailOnError(t, s.AddMessageUnlessSlotHandled(ctx, ScheduleSlot{Key: slot, Due: now}, m, audit.Entry{Event: "merged"}))
		m, err = s.FindMessage(ctx, m.Key)
		testkit.FailOnError(t, err)
		return m
	}
	offer, _, _ := leaseMessage(t, s, storeOffer("first").ID, longLease)

	for _, wantsOffer := range []bool{true, false} {
		create := newDraft()
		r, _, err := s.CreateRequest(ctx, func(now time.Time) (approval.Transition, error) {
			transition, err := create(now)
			transition.OfferKey = offer.Key
			return transition, err
		})
		testkit.FailOnError(t, err)
		if card, err := s.FindCard(ctx, r.ID); err != nil || (card.ID == offer.ID) != wantsOffer || card.ButtonToken == "" {
			t.Errorf("card = %+v, %v; want a token, and the offer's message = %t", card, err, wantsOffer)
		}
	}

	recordDelivery(t, s, offer, "17.1", offer.WantedVersion)
	if m := storeOffer("late"); m.Kind != CardMessage || m.Body != nil || m.Timestamp != "17.1" || m.SentVersion >= m.WantedVersion {
		t.Errorf("message = %+v, want a card that waits for its update", m)
	}
}
