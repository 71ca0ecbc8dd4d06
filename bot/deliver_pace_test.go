package bot

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// During a run, dbbot updates the card at most every two seconds. It shows a new state at once.
func TestProgressEditsOfCardAreThrottled(t *testing.T) {
	runDeliveryTest(t, "pace", func(t *testing.T, p *deliveryFixture) {
		id := p.newRequest(t)
		p.applyTransition(id, voteTransition(lee, true, ""))
		p.deliverAll(t)
		card := p.workspace.messages[0]
		p.claimAndStart(id)
		time.Sleep(time.Millisecond)
		startedAt := time.Now()
		deliver := func() time.Duration {
			retry, err := p.DeliverMessage(context.Background(), 1)
			if err != nil {
				t.Fatal(err)
			}
			return retry
		}
		if retry := deliver(); retry != 0 || !strings.Contains(card.text, "running") {
			t.Errorf("delay = %s, card = %s, want 0 and running", retry, card.text)
		}
		before := len(card.edits)
		for time.Since(startedAt) < time.Minute {
			p.reportProgress(id, int64(time.Since(startedAt)/time.Second), 60)
			deliver()
			time.Sleep(100 * time.Millisecond)
		}
		progressEdits := card.edits[before:]
		if len(progressEdits) < 25 {
			t.Errorf("edits in a minute = %d, want at least 25", len(progressEdits))
		}
		for i := range progressEdits[1:] {
			if gap := progressEdits[i+1].Sub(progressEdits[i]); gap < progressEditInterval {
				t.Errorf("time between two edits = %s, want at least %s", gap, progressEditInterval)
			}
		}
		p.reportProgress(id, 60, 60)
		p.applyTransition(id, finishTransition(approval.Succeeded, "", nil))
		if retry := deliver(); retry != 0 || !strings.Contains(card.text, "succeeded") {
			t.Errorf("delay = %s, card = %s, want 0 and succeeded", retry, card.text)
		}
	})
}

// What a person does is shown at once, even between two updates of the progress.
func TestRequestStateChangesUpdateCardWithoutThrottling(t *testing.T) {
	running := func(t *testing.T, p *deliveryFixture) approval.RequestID {
		id := p.newRequest(t)
		p.applyTransition(id, voteTransition(lee, true, ""))
		p.claimAndStart(id)
		time.Sleep(time.Millisecond)
		p.deliverAll(t)
		return id
	}
	runDeliveryTest(t, "somebody cancels", func(t *testing.T, p *deliveryFixture) {
		id := running(t, p)
		p.reportProgress(id, 1, 2)
		time.Sleep(progressEditInterval)
		if retry, err := p.DeliverMessage(t.Context(), 1); retry != 0 || err != nil {
			t.Fatalf("DeliverMessage = %s, %v, want 0 and nil", retry, err)
		}
		time.Sleep(time.Millisecond)
		p.applyTransition(id, func(r approval.Request, now time.Time) (approval.Transition, error) {
			return r.RequestCancellation(approval.Voter{ID: mia, IsEntitled: true}, "", now)
		})
		if retry, err := p.DeliverMessage(t.Context(), 1); retry != 0 || err != nil || !strings.Contains(p.workspace.messages[0].text, "@U0MIA cancelled this") {
			t.Errorf("DeliverMessage = %s, %v, card = %s, want 0, nil and mia's cancellation", retry, err, p.workspace.messages[0].text)
		}
	})
	runDeliveryTest(t, "the run starts while the approval is being posted", func(t *testing.T, p *deliveryFixture) {
		id := p.newRequest(t)
		p.deliverAll(t)
		p.applyTransition(id, voteTransition(lee, true, ""))
		p.workspace.errorFor = func(string, string) error {
			p.workspace.errorFor = nil
			p.claimAndStart(id)
			time.Sleep(time.Millisecond)
			return nil
		}
		if retry, err := p.DeliverMessage(t.Context(), 1); retry != 0 || err != nil || !strings.Contains(p.workspace.messages[0].text, "running") {
			t.Errorf("DeliverMessage = %s, %v, card = %s, want 0, nil and running", retry, err, p.workspace.messages[0].text)
		}
	})
}

// If Slack asks dbbot to wait, all messages wait.
func TestSlackRateLimitDelaysAllMessages(t *testing.T) {
	runDeliveryTest(t, "two cards", func(t *testing.T, p *deliveryFixture) {
		p.newRequest(t)
		p.newRequest(t, func(r *approval.Request) { r.Plan = []byte("8") })
		p.workspace.errorFor = func(string, string) error { return &chat.RetryLaterError{Delay: 10 * time.Second} }
		for message := range int64(2) {
			if retry, err := p.DeliverMessage(t.Context(), message+1); retry != 10*time.Second || err != nil {
				t.Errorf("DeliverMessage = %s, %v, want 10s and nil", retry, err)
			}
		}
		if p.workspace.calls != 1 {
			t.Errorf("calls to Slack = %d, want 1", p.workspace.calls)
		}
	})
}

// If only one message lacks a permission, the others do not wait.
func TestMissingSlackPermissionDelaysOnlyTheAffectedMessage(t *testing.T) {
	runDeliveryTest(t, "two cards", func(t *testing.T, p *deliveryFixture) {
		p.newRequest(t)
		p.newRequest(t, func(r *approval.Request) { r.Plan = []byte("8") })
		first := true
		p.workspace.errorFor = func(string, string) error {
			if first {
				first = false
				return &chat.RetryLaterError{Delay: time.Minute, OnlyThisMessage: true}
			}
			return nil
		}
		for message, want := range []time.Duration{time.Minute, 0} {
			if retry, err := p.DeliverMessage(t.Context(), int64(message)+1); retry != want || err != nil {
				t.Errorf("DeliverMessage(%d) = %s, %v, want %s and nil", message+1, retry, err, want)
			}
		}
	})
}

// The notice about the outcome goes to another channel than the card's. Nobody is told about what they did themselves.
func TestNoNoticeRepeatsTheCardOrAPersonsOwnAction(t *testing.T) {
	notices := func(p *deliveryFixture) (n int) {
		for _, m := range p.outbox.messages {
			if m.Kind == storage.NoticeMessage {
				n++
			}
		}
		return n
	}
	runDeliveryTest(t, "asked in the database's channel", func(t *testing.T, p *deliveryFixture) {
		id := p.newRequest(t, func(r *approval.Request) { r.Conversation.Channel = "C0ORDERS" })
		p.applyTransition(id, voteTransition(lee, true, ""))
		p.claimAndStart(id)
		p.applyTransition(id, finishTransition(approval.Succeeded, "", nil))
		if n := notices(p); n != 0 {
			t.Errorf("notices = %d, want 0", n)
		}
	})
	runDeliveryTest(t, "the card was redirected to the database's channel", func(t *testing.T, p *deliveryFixture) {
		p.directory.externalChannels = map[string]bool{"C0GENERAL": true}
		id := p.newRequest(t)
		p.deliverAll(t)
		p.applyTransition(id, voteTransition(lee, true, ""))
		p.claimAndStart(id)
		p.applyTransition(id, finishTransition(approval.Succeeded, "", nil))
		p.deliverAll(t)
		if got := p.workspace.allTextOfChannel("C0ORDERS"); notices(p) != 1 || strings.Count(got, "succeeded") != 1 {
			t.Errorf("notices = %d, channel = %s, want 1 notice and the result only once", notices(p), got)
		}
	})
	runDeliveryTest(t, "the requester breaks the glass", func(t *testing.T, p *deliveryFixture) {
		id := p.newRequest(t, func(r *approval.Request) { r.Requester, r.RequiredApprovals.AllowsBreakGlass = lee, true })
		p.applyTransition(id, func(r approval.Request, now time.Time) (approval.Transition, error) {
			return r.BreakGlass(approval.Voter{ID: lee, IsEntitled: true}, "the shop is down", now)
		})
		p.deliverAll(t)
		expectEqual(t, "lee", p.workspace.formatChannel("U0LEE"), "")
	})
}
