package approvaltest

import (
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// cardLocation is the location of the request's card in the tests.
var cardLocation = ButtonLocation{Channel: "C0ORDERS", Message: "1700000001.000200"}

// newPress returns Lee's press of a button on the card.
func newPress(key, token string) approval.ButtonPress {
	return approval.ButtonPress{
		IdempotencyKey: key, Token: token, Who: lee.ID, PersonName: lee.Name, Button: "Approve", Channel: cardLocation.Channel, MessageTimestamp: cardLocation.Message,
	}
}

var buttonChecks = []contractCheck{
	{"a button acts from its card", func(b *storeTest) {
		r := b.createRequest()
		got, err := b.Peer.HandleRequestButton(b.Context(), newPress("click-1", b.Token(b, r.ID, cardLocation)), approveBy(lee))
		if err != nil || got.ID != r.ID || got.State != approval.Approved {
			b.Errorf("%s is %s, %v; want %s approved", got.ID, got.State, err, r.ID)
		}
		b.checkEqual("request in another process", readFromPeer(b, r.ID), got)
		b.checkEvents(r.ID, approval.EventRequested, approval.EventApproved)
	}},
	{"a button acts from its owner's home tab", func(b *storeTest) {
		r := b.createRequest()
		p := newPress("click-1", b.Token(b, r.ID, ButtonLocation{Home: lee.ID}))
		p.Channel, p.MessageTimestamp = "", ""
		if got, err := b.Store.HandleRequestButton(b.Context(), p, approveBy(lee)); err != nil || got.State != approval.Approved {
			b.Errorf("state = %s, %v; want approved", got.State, err)
		}
	}},
	{"each request has its own buttons", func(b *storeTest) {
		first, second := b.createRequest(), b.createRequest()
		b.Token(b, first.ID, cardLocation)
		other := ButtonLocation{Channel: "C0ORDERS", Message: "1700000009.000900"}
		p := newPress("click-1", b.Token(b, second.ID, other))
		p.MessageTimestamp = other.Message
		if got, err := b.Store.HandleRequestButton(b.Context(), p, approveBy(lee)); err != nil || got.ID != second.ID {
			b.Errorf("decided %s, %v; want %s", got.ID, err, second.ID)
		}
		b.checkUnchanged(first)
	}},
	{"an unknown token is refused and audited", func(b *storeTest) {
		r := b.createRequest()
		b.Token(b, r.ID, cardLocation)
		for _, token := range []string{"made-up", "", "1", "ünknown\x00'; --"} {
			if _, err := b.Store.HandleRequestButton(b.Context(), newPress("click-"+token, token), mustNotRun(b)); !errors.Is(err, approval.ErrNotFound) {
				b.Errorf("%q: %v, want ErrNotFound", token, err)
			}
			if codes := b.Refused(b); len(codes) == 0 || codes[len(codes)-1] != approval.UnknownToken {
				b.Errorf("%q: the audit has the refusals %q, want UnknownToken last", token, codes)
			}
		}
		b.checkUnchanged(r)
	}},
	{"a button that was copied, forwarded or made up elsewhere does nothing", func(b *storeTest) {
		r := b.createRequest()
		onCard, atHome := b.Token(b, r.ID, cardLocation), b.Token(b, r.ID, ButtonLocation{Home: lee.ID})
		for _, tt := range []struct {
			name  string
			token string
			edit  func(*approval.ButtonPress)
		}{
			{"another message", onCard, func(p *approval.ButtonPress) { p.MessageTimestamp = "1700000099.000100" }},
			{"another channel", onCard, func(p *approval.ButtonPress) { p.Channel = "C0GENERAL" }},
			{"a card's, in a home tab", onCard, func(p *approval.ButtonPress) { p.Channel, p.MessageTimestamp = "", "" }},
			{"a home tab's, on a card", atHome, func(*approval.ButtonPress) {}},
			{"another person's home tab", atHome, func(p *approval.ButtonPress) { p.Channel, p.MessageTimestamp, p.Who = "", "", mia.ID }},
			{"another team's home tab", atHome, func(p *approval.ButtonPress) {
				p.Channel, p.MessageTimestamp, p.Who = "", "", ops.PersonID{Team: "T0OTHER", User: lee.ID.User}
			}},
		} {
			p := newPress(tt.name, tt.token)
			tt.edit(&p)
			got, err := b.Store.HandleRequestButton(b.Context(), p, mustNotRun(b))
			if got.ID != 0 {
				b.Errorf("%s: got %s (%s), want no request", tt.name, got.ID, got.State)
			}
			b.checkRefusal(err, "wrong surface")
		}
		b.checkUnchanged(r)
		b.checkEvents(r.ID, approval.EventRequested)
	}},
	{"a click that is delivered again does nothing", func(b *storeTest) {
		r := b.createRequest(withApprovals(2))
		p := newPress("click-1", b.Token(b, r.ID, cardLocation))
		once, err := b.Store.HandleRequestButton(b.Context(), p, approveBy(lee))
		if err != nil {
			b.Fatal(err)
		}
		if _, err := b.Peer.HandleRequestButton(b.Context(), p, mustNotRun(b)); !errors.Is(err, approval.ErrDuplicate) {
			b.Errorf("repeated click: %v, want ErrDuplicate", err)
		}
		b.checkUnchanged(once)
	}},
	{"a refused click that is delivered again is not refused twice", func(b *storeTest) {
		r := b.createRequest()
		token := b.Token(b, r.ID, cardLocation)
		got, err := b.Store.HandleRequestButton(b.Context(), newPress("click-1", token), approveBy(ana))
		b.checkRefusal(err, "own request")
		b.checkEqual("request returned with the refusal", got, r)
		for range 2 {
			if _, err = b.Store.HandleRequestButton(b.Context(), newPress("click-1", token), mustNotRun(b)); !errors.Is(err, approval.ErrDuplicate) {
				b.Errorf("repeated click: %v, want ErrDuplicate", err)
			}
		}
		if codes := b.Refused(b); len(codes) != 1 {
			b.Errorf("refusals = %q, want one", codes)
		}
		if _, err = b.Store.HandleRequestButton(b.Context(), newPress("click-2", token), approveBy(lee)); err != nil {
			b.Errorf("another click: %v, want no error", err)
		}
	}},
	{"the same click, delivered many times at once, counts once", func(b *storeTest) {
		r := b.createRequest(withApprovals(2))
		p := newPress("click-1", b.Token(b, r.ID, cardLocation))
		errs := b.runParallel(parallelCalls, func(_ int, s approval.Store) error {
			_, err := s.HandleRequestButton(b.Context(), p, approveBy(lee))
			return err
		})
		repeated := 0
		for _, err := range errs {
			if errors.Is(err, approval.ErrDuplicate) {
				repeated++
			} else if err != nil {
				b.Errorf("got %v, want success or ErrDuplicate", err)
			}
		}
		if got := b.findRequest(r.ID); repeated != parallelCalls-1 || len(got.Votes) != 1 || got.Version != 2 {
			b.Errorf("%d duplicates, votes %+v, version %d; want %d, one vote, version 2",
				repeated, got.Votes, got.Version, parallelCalls-1)
		}
	}},
	{"a click whose transition failed may be retried", func(b *storeTest) {
		r := b.createRequest()
		p := newPress("click-1", b.Token(b, r.ID, cardLocation))
		oops := errors.New("oops")
		if _, err := b.Store.HandleRequestButton(b.Context(), p, func(approval.Request, time.Time) (approval.Transition, error) {
			return approval.Transition{}, oops
		}); !errors.Is(err, oops) {
			b.Errorf("got %v, want the callback's error", err)
		}
		b.checkUnchanged(r)
		if got, err := b.Store.HandleRequestButton(b.Context(), p, approveBy(lee)); err != nil || got.State != approval.Approved {
			b.Errorf("retry: %s, %v; want approved", got.State, err)
		}
	}},
}

// mustNotRun returns a transition that fails the test if it runs.
func mustNotRun(b *storeTest) approval.TransitionFunc {
	return func(r approval.Request, _ time.Time) (approval.Transition, error) {
		b.Errorf("the transition ran for %s, want it not to run", r.ID)
		return approval.Transition{}, errors.New("must not run")
	}
}
