package bot

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// runDeliveryTest runs a test in a synctest bubble, where waiting takes no time.
func runDeliveryTest(t *testing.T, name string, do func(t *testing.T, p *deliveryFixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { do(t, newDeliveryFixture(t)) })
	})
}

func TestOneCardIsUpdatedFromRequestToOutcome(t *testing.T) {
	runDeliveryTest(t, "requested, approved, run", func(t *testing.T, p *deliveryFixture) {
		id := p.newRequest(t)
		p.deliverAll(t)
		expectEqual(t, "asked", p.workspace.formatChannel("C0GENERAL"),
			"✋ Up orders / @U0ANA requests this for orders (production). "+
				"[Approve] [Reject] [Withdraw] [Break glass] [Show plan]")
		card := p.workspace.messages[0]
		if want := "@U0LEE or @U0MIA, please decide by 2000-01-01 01:00"; !strings.Contains(card.text, want) {
			t.Errorf("card = %s, want %q", card.text, want)
		}
		if card.token != p.outbox.findCardMessage(id).ButtonToken {
			t.Errorf("card = %+v, want the token %q", card, p.outbox.findCardMessage(id).ButtonToken)
		}
		p.applyTransition(id, voteTransition(lee, true, ""))
		p.deliverAll(t)
		expectEqual(t, "agreed", p.workspace.formatChannel("C0GENERAL"), "👍 Approved: Up orders / @U0ANA requested this for orders (production). [Reject] [Withdraw] [Show plan]")
		p.claimAndStart(id)
		p.deliverAll(t)
		expectEqual(t, "runs", p.workspace.formatChannel("C0GENERAL"), "⏳ Running: Up orders / @U0ANA requested this for orders (production). [Cancel] [Show plan]")
		time.Sleep(time.Minute)
		p.applyTransition(id, finishTransition(approval.Succeeded, "", &answer.View{Lead: answer.PlainText("It is at version 7."), Parts: []answer.Part{{Section: &answer.Section{Title: "Applied", Summary: answer.PlainText("7_add_index")}}}}))
		p.deliverAll(t)
		expectEqual(t, "done, with its details in the thread", p.workspace.formatChannel("C0GENERAL"),
			"✅ Done: Up orders / It is at version 7. It took 1 min 1 s on orders (production). [Show status] [Show plan]\nin thread 1.0: Applied: 7_add_index")
		expectEqual(t, "direct message to ana", p.workspace.formatChannel("U0ANA"), "✅ Done: Up orders / It is at version 7. It took 1 min 1 s on orders (production).")
		expectEqual(t, "notice in the database's channel", p.workspace.formatChannel("C0ORDERS"), "✅ Done: Up orders / It is at version 7. It took 1 min 1 s on orders (production).")
		if dm := p.workspace.messages[1]; !strings.HasSuffix(dm.text, "Open card #1 (https://demo.example/C0GENERAL/1.0)") && !strings.HasSuffix(dm.text, "Open card #1") {
			t.Errorf("direct message = %q, want a link to the card at its end", dm.text)
		}
	})
	runDeliveryTest(t, "in a thread", func(t *testing.T, p *deliveryFixture) {
		id := p.newRequest(t, func(r *approval.Request) { r.Conversation = approval.Conversation{Channel: "C0ORDERS", Thread: "0.5"} })
		p.applyTransition(id, voteTransition(lee, true, ""))
		p.claimAndStart(id)
		p.applyTransition(id, finishTransition(approval.Failed, "no room", &answer.View{Parts: []answer.Part{{Code: &answer.Code{Text: "disk full"}}}}))
		p.deliverAll(t)
		if got := p.workspace.formatChannel("C0ORDERS"); !strings.HasPrefix(got, "in thread 0.5: ❌ Failed: Up orders") || !strings.HasSuffix(got, "in thread 0.5:   disk full") {
			t.Errorf("channel = %s, want the failed card and its details in thread 0.5", got)
		}
	})
}

func TestRequestTransitionsNotifyRequesterOrRemindApprovers(t *testing.T) {
	tests := []struct {
		name      string
		requested func(*approval.Request)
		then      func(p *deliveryFixture, id approval.RequestID)
		where     string
		want      string
	}{
		{
			"the requester is told who rejected it, and why", nil, func(p *deliveryFixture, id approval.RequestID) {
				p.applyTransition(id, voteTransition(lee, false, "not now"))
			},
			"U0ANA", "⛔ Rejected: Up orders / @U0LEE rejected this: “not now”. Nothing ran on orders (production).",
		},
		{"the requester is told that it expired", nil, func(p *deliveryFixture, id approval.RequestID) {
			time.Sleep(time.Hour)
			p.applyTransition(id, func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Expire(now) })
		}, "U0ANA", "⌛ Expired: Up orders / It got 0 of 1 approval in time. Nothing ran on orders (production)."},
		{"the requester is told that it is invalid", nil, func(p *deliveryFixture, id approval.RequestID) {
			p.applyTransition(id, voteTransition(lee, true, ""))
			p.applyTransition(id, claimTransition)
			p.applyTransition(id, func(r approval.Request, now time.Time) (approval.Transition, error) {
				return r.Invalidate(r.Fence, "Lee is no lead any more.", now)
			})
		}, "U0ANA", "🚫 No longer valid: Up orders / Lee is no lead any more. Nothing ran on orders (production)."},
		{"a withdrawal causes no message", nil, func(p *deliveryFixture, id approval.RequestID) {
			p.applyTransition(id, func(r approval.Request, now time.Time) (approval.Transition, error) {
				return r.Withdraw(approval.Voter{ID: ana}, now)
			})
		}, "U0ANA", ""},
		{"an automatic approval causes no message", func(r *approval.Request) { r.RequiredApprovals = approval.RequiredApprovals{} }, func(p *deliveryFixture, _ approval.RequestID) {}, "U0ANA", ""},
		{"the reminder mentions the approvers", nil, func(p *deliveryFixture, id approval.RequestID) {
			p.applyTransition(id, func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Remind(now) })
		}, "C0GENERAL", "✋ Up orders / @U0ANA requests this for orders (production). " +
			"[Approve] [Reject] [Withdraw] [Break glass] [Show plan]\n" +
			"in thread 1.0: ⏰ Reminder: Up orders / Request #1 for orders (production) is still pending. Needs 1 approval from leads by 2000-01-01 01:00:00 UTC. @U0LEE, @U0MIA"},
	}
	for _, tt := range tests {
		runDeliveryTest(t, tt.name, func(t *testing.T, p *deliveryFixture) {
			id := p.newRequest(t, func(r *approval.Request) {
				if tt.requested != nil {
					tt.requested(r)
				}
			})
			p.deliverAll(t)
			tt.then(p, id)
			p.deliverAll(t)
			expectEqual(t, tt.name, p.workspace.formatChannel(tt.where), tt.want)
		})
	}
}

func TestBreakGlassNotifiesEveryOtherApproverOnce(t *testing.T) {
	runDeliveryTest(t, "members of Slack user groups are notified", func(t *testing.T, p *deliveryFixture) {
		p.Policy.Groups = map[string]Group{"leads": {Users: []string{"U0LEE", "U0MIA"}, Usergroups: []string{"S0ENGINEER"}}}
		p.directory.rosters["S0ENGINEER"] = []string{"U0ANA", "U0BEN", "U0MIA", "U0DAN"}
		p.workspace.errorFor = func(call, channel string) error {
			if channel == "U0DAN" {
				return errors.New("user_disabled")
			}
			return nil
		}
		id := p.newRequest(t, func(r *approval.Request) { r.RequiredApprovals.AllowsBreakGlass = true })
		p.applyTransition(id, func(r approval.Request, now time.Time) (approval.Transition, error) {
			return r.BreakGlass(approval.Voter{ID: lee, IsEntitled: true}, "the shop is down", now)
		})
		p.deliverAll(t)
		const got = "👍 Approved: Up orders / @U0LEE approved alone (break glass): “the shop is down”. @U0ANA requested this for orders (production)."
		expectEqual(t, "ben", p.workspace.formatChannel("U0BEN"), got)
		expectEqual(t, "mia, once", p.workspace.formatChannel("U0MIA"), got)
		expectEqual(t, "ana, who asked", p.workspace.formatChannel("U0ANA"), got)
		expectEqual(t, "lee, who did it", p.workspace.formatChannel("U0LEE"), "")
		if len(p.outbox.abandoned) > 0 {
			t.Errorf("abandoned messages = %v, want none", p.outbox.abandoned)
		}
	})
	runDeliveryTest(t, "first attempts search no direct messages", func(t *testing.T, p *deliveryFixture) {
		p.Policy.Groups = map[string]Group{"leads": {Usergroups: []string{"S0ENGINEER"}}}
		var all []string
		for n := range maxNotifiedMembers {
			all = append(all, fmt.Sprint("U0LEAD", n))
			p.directory.persons[all[n]] = ops.FullMember
		}
		p.directory.rosters["S0ENGINEER"] = all
		searched := 0
		p.workspace.errorFor = func(call, _ string) error {
			if call == "find" {
				searched++
			}
			return nil
		}
		id := p.newRequest(t, func(r *approval.Request) { r.RequiredApprovals.AllowsBreakGlass = true })
		p.applyTransition(id, func(r approval.Request, now time.Time) (approval.Transition, error) {
			return r.BreakGlass(approval.Voter{ID: lee, IsEntitled: true}, "the shop is down", now)
		})
		p.deliverAll(t)
		if last := p.workspace.formatChannel(all[maxNotifiedMembers-1]); searched > 0 || !strings.Contains(last, "approved alone (break glass)") {
			t.Errorf("searches = %d, message to the last lead = %q, want 0 and the notice about break glass", searched, last)
		}
	})
	runDeliveryTest(t, "an unconfirmed notice is not posted twice", func(t *testing.T, p *deliveryFixture) {
		p.Policy.Groups = map[string]Group{"leads": {Usergroups: []string{"S0ENGINEER"}}}
		id := p.newRequest(t, func(r *approval.Request) { r.RequiredApprovals.AllowsBreakGlass = true })
		p.deliverAll(t)
		p.workspace.errorFor = func(call, channel string) error {
			if channel == "U0BEN" && call == "post" {
				p.workspace.errorFor = nil
				return errDoneUnconfirmed
			}
			return nil
		}
		p.applyTransition(id, func(r approval.Request, now time.Time) (approval.Transition, error) {
			return r.BreakGlass(approval.Voter{ID: lee, IsEntitled: true}, "the shop is down", now)
		})
		p.deliverAll(t)
		if n := len(p.workspace.findByKey("1-2-lead-S0ENGINEER-U0BEN")); n != 1 {
			t.Errorf("messages to ben = %d, want 1", n)
		}
	})
}

func TestMessageIsRedirectedIfItsChannelIsUnusable(t *testing.T) {
	gone := func(channels ...string) func(string, string) error {
		return func(_, channel string) error {
			for _, c := range channels {
				if c == channel {
					return chat.ErrDestinationGone
				}
			}
			return nil
		}
	}
	runDeliveryTest(t, "dbbot is not in the channel", func(t *testing.T, p *deliveryFixture) {
		p.workspace.errorFor = gone("C0GENERAL")
		p.newRequest(t)
		p.deliverAll(t)
		if got := p.workspace.formatChannel("C0ORDERS"); !strings.Contains(got, "[Approve]") || !strings.HasSuffix(p.workspace.messages[0].text, "Requested in #C0GENERAL, where dbbot cannot post.") {
			t.Errorf("card = %q, want it in C0ORDERS, with Approve and a note about C0GENERAL", p.workspace.messages[0].text)
		}
		if got := p.workspace.formatChannel("U0ANA"); !strings.HasPrefix(got, "Your request #1 is in #C0ORDERS, because dbbot cannot post where you typed it. Open card #1") {
			t.Errorf("direct message = %q, want that the request is in C0ORDERS", got)
		}
	})
	runDeliveryTest(t, "dbbot is not in the database's channel either", func(t *testing.T, p *deliveryFixture) {
		p.workspace.errorFor = gone("C0GENERAL", "C0ORDERS")
		id := p.newRequest(t)
		p.applyTransition(id, voteTransition(lee, true, ""))
		p.claimAndStart(id)
		p.applyTransition(id, finishTransition(approval.Failed, "no room", &answer.View{Parts: []answer.Part{{Code: &answer.Code{Text: "disk full"}}}}))
		p.deliverAll(t)
		got := p.workspace.formatChannel("U0ANA")
		for _, want := range []string{"❌ Failed: Up orders", "disk full"} {
			if !strings.Contains(got, want) {
				t.Errorf("direct messages = %s, want %q in them", got, want)
			}
		}
		wantAbandoned := "notice to C0ORDERS: " + chat.ErrDestinationGone.Error()
		expectEqual(t, "what was given up", strings.Join(p.outbox.abandoned, "\n"), wantAbandoned)
	})
	runDeliveryTest(t, "an alarm goes to the default channel", func(t *testing.T, p *deliveryFixture) {
		p.workspace.errorFor = gone("C0ORDERS")
		p.outbox.addMessage(storage.Message{Key: "incident 1", Kind: storage.NoticeMessage, Recipient: "C0ORDERS", Body: MessageBody{View: answer.View{Lead: answer.PlainText("It is down.")}, IntendedChannel: "C0ORDERS"}.Encode()})
		p.deliverAll(t)
		expectEqual(t, "in dbbot's own channel", p.workspace.formatChannel(p.configuredChannel("")), "It is down. / dbbot cannot post this in #C0ORDERS. Invite it there: /invite @dbbot")
	})
	runDeliveryTest(t, "without the details of a private database", func(t *testing.T, p *deliveryFixture) {
		p.workspace.errorFor = gone("C0ORDERS")
		body := MessageBody{View: answer.View{Lead: answer.PlainText("A salary.")}, PublicView: &answer.View{Lead: answer.PlainText("A problem.")}, IntendedChannel: "C0ORDERS"}
		p.outbox.addMessage(storage.Message{Key: "incident 1", Kind: storage.NoticeMessage, Recipient: "C0ORDERS", Body: body.Encode()})
		p.deliverAll(t)
		expectEqual(t, "in dbbot's own channel", p.workspace.formatChannel(p.configuredChannel("")), "A problem. / dbbot cannot post this in #C0ORDERS. Invite it there: /invite @dbbot")
	})
	runDeliveryTest(t, "the card is deleted", func(t *testing.T, p *deliveryFixture) {
		id := p.newRequest(t)
		p.deliverAll(t)
		p.workspace.deleteMessage(p.workspace.locationOf(p.workspace.messages[0]))
		p.applyTransition(id, voteTransition(lee, false, ""))
		p.deliverAll(t)
		expectEqual(t, "it is posted anew", p.workspace.formatChannel("C0GENERAL"), "⛔ Rejected: Up orders / @U0LEE rejected this. Nothing ran on orders (production). [Show plan]")
	})
	runDeliveryTest(t, "people of another organisation read the channel", func(t *testing.T, p *deliveryFixture) {
		p.directory.externalChannels = map[string]bool{"C0GENERAL": true}
		p.newRequest(t)
		p.deliverAll(t)
		if p.workspace.formatChannel("C0GENERAL") != "" || !strings.Contains(p.workspace.formatChannel("C0ORDERS"), "[Approve]") {
			t.Errorf("C0GENERAL = %q, C0ORDERS = %q, want the card only in C0ORDERS",
				p.workspace.formatChannel("C0GENERAL"), p.workspace.formatChannel("C0ORDERS"))
		}
	})
	runDeliveryTest(t, "the channel becomes external after the card is posted", func(t *testing.T, p *deliveryFixture) {
		id := p.newRequest(t)
		p.deliverAll(t)
		p.directory.externalChannels = map[string]bool{"C0GENERAL": true}
		p.applyTransition(id, voteTransition(lee, true, ""))
		p.claimAndStart(id)
		p.applyTransition(id, finishTransition(approval.Failed, "no room", &answer.View{Parts: []answer.Part{{Code: &answer.Code{Text: "disk full"}}}}))
		p.deliverAll(t)
		if got := p.workspace.formatChannel("C0GENERAL"); strings.Contains(got, "disk full") || !strings.Contains(got, "failed") || !strings.Contains(p.workspace.formatChannel("U0ANA"), "disk full") {
			t.Errorf("channel = %q, direct messages = %q, want the details only in the direct messages",
				got, p.workspace.formatChannel("U0ANA"))
		}
	})
}

func TestOutboxMessageIsAbandonedOnlyAfterRepeatedRefusalsOrOneDay(t *testing.T) {
	runDeliveryTest(t, "Slack accepts the last attempt", func(t *testing.T, p *deliveryFixture) {
		refused := 0
		p.workspace.errorFor = func(call, channel string) error {
			if refused++; refused < maxRefusedAttempts {
				return errors.New("invalid_blocks")
			}
			return nil
		}
		p.newRequest(t)
		p.deliverAll(t)
		if !strings.Contains(p.workspace.formatChannel("C0GENERAL"), "[Approve]") {
			t.Errorf("got no card after %d attempts, want one", refused)
		}
	})
	runDeliveryTest(t, "dbbot may not search for an unconfirmed post", func(t *testing.T, p *deliveryFixture) {
		first := true
		p.workspace.errorFor = func(call, _ string) error {
			switch {
			case call == "find":
				return chat.ErrOutcomeUnknown // it lacks the scope
			case call == "post" && first:
				first = false
				return chat.ErrOutcomeUnknown
			}
			return nil
		}
		p.newRequest(t)
		p.deliverAll(t)
		if got := p.workspace.messages; len(got) != 1 || !strings.Contains(got[0].text, "This message may be a duplicate, because Slack did not confirm the first one.") {
			t.Errorf("cards = %d, abandoned = %q, want 1 card that warns of a duplicate", len(got), p.outbox.abandoned)
		}
	})
	runDeliveryTest(t, "no channel works", func(t *testing.T, p *deliveryFixture) {
		p.workspace.errorFor = func(string, string) error { return errors.New("account_inactive") }
		p.newRequest(t)
		p.deliverAll(t)
		expectEqual(t, "given up", strings.Join(p.outbox.abandoned, "\n"), "card to U0ANA: account_inactive")
	})
	runDeliveryTest(t, "Slack is away for more than a day", func(t *testing.T, p *deliveryFixture) {
		p.workspace.errorFor = func(string, string) error { return chat.ErrOutcomeUnknown }
		p.newRequest(t)
		p.outbox.queueNewMessages()
		var retry time.Duration
		for range 5000 {
			if retry, _ = p.DeliverMessage(t.Context(), 1); retry == 0 {
				break
			}
			time.Sleep(retry)
		}
		expectEqual(t, "given up", strings.Join(p.outbox.abandoned, "\n"), "card to C0GENERAL: Slack did not accept the message for a day")
		if attempts := p.workspace.calls; attempts > 2*int(maxDeliveryTime/maxRetryDelay)+20 /* looked for, then posted */ {
			t.Errorf("calls in a day = %d, want about 2 per maxRetryDelay", attempts)
		}
	})
}

// A message that was posted days ago and then changes is not too old to retry.
func TestUpdateOfOldCardIsRetriedForOneDay(t *testing.T) {
	runDeliveryTest(t, "Slack asks for a pause", func(t *testing.T, p *deliveryFixture) {
		id := p.newRequest(t)
		p.applyTransition(id, voteTransition(lee, true, ""))
		p.claimAndStart(id)
		p.deliverAll(t)
		time.Sleep(3 * maxDeliveryTime)
		p.workspace.errorFor = func(string, string) error {
			p.workspace.errorFor = nil
			return &chat.RetryLaterError{Delay: time.Second}
		}
		p.applyTransition(id, finishTransition(approval.Succeeded, "", nil))
		p.deliverAll(t)
		if got := p.workspace.allTextOfChannel("C0GENERAL"); !strings.Contains(got, "succeeded") {
			t.Errorf("card = %s, abandoned = %q, want the state succeeded", got, p.outbox.abandoned)
		}
	})
	runDeliveryTest(t, "it does not answer for another day", func(t *testing.T, p *deliveryFixture) {
		id := p.newRequest(t)
		p.applyTransition(id, voteTransition(lee, true, ""))
		p.claimAndStart(id)
		p.deliverAll(t)
		p.workspace.errorFor = func(string, string) error { return chat.ErrOutcomeUnknown }
		p.applyTransition(id, finishTransition(approval.Succeeded, "", nil))
		p.outbox.queueNewMessages()
		for retry := time.Second; retry > 0; time.Sleep(retry) {
			retry, _ = p.DeliverMessage(t.Context(), 1)
		}
		expectEqual(t, "given up", strings.Join(p.outbox.abandoned, "\n"), "card to C0GENERAL: Slack did not accept the message for a day")
	})
}

type Group = policy.Group

func TestOutboxDeliveryAbandonsInvalidBodyAndReturnsStateDatabaseErrors(t *testing.T) {
	runDeliveryTest(t, "an invalid body", func(t *testing.T, p *deliveryFixture) {
		p.newRequest(t)
		p.outbox.queueNewMessages()
		p.outbox.addMessage(storage.Message{Key: "broken", RequestID: 1, Kind: storage.DirectMessage, Recipient: "U0ANA", Body: []byte("{")})
		p.deliverAll(t)
		expectEqual(t, "given up", strings.Join(p.outbox.abandoned, "\n"), "direct to U0ANA: "+errInvalidBody.Error())
	})
	runDeliveryTest(t, "the state database is away", func(t *testing.T, p *deliveryFixture) {
		p.outbox.openErr = &ops.Error{Message: "away"}
		if retry, err := p.DeliverMessage(t.Context(), 1); !errors.Is(err, p.outbox.openErr) || retry != 0 {
			t.Errorf("DeliverMessage = %s, %v, want 0 and the error of the state database", retry, err)
		}
	})
}
