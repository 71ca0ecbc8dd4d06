package bot

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// scenarioSteps are events in the life of a request and around it, in any order. Events that the current state does not allow have no effect.
var scenarioSteps = map[string]func(p *deliveryFixture, id approval.RequestID){
	"lee approves": func(p *deliveryFixture, id approval.RequestID) { p.applyTransition(id, voteTransition(lee, true, "")) },
	"mia approves": func(p *deliveryFixture, id approval.RequestID) { p.applyTransition(id, voteTransition(mia, true, "")) },
	"lee rejects": func(p *deliveryFixture, id approval.RequestID) {
		p.applyTransition(id, voteTransition(lee, false, "not now"))
	},
	"ana withdraws": func(p *deliveryFixture, id approval.RequestID) {
		p.applyTransition(id, func(r approval.Request, now time.Time) (approval.Transition, error) {
			return r.Withdraw(approval.Voter{ID: ana}, now)
		})
	},
	"it is claimed":       func(p *deliveryFixture, id approval.RequestID) { p.applyTransition(id, claimTransition) },
	"it starts":           func(p *deliveryFixture, id approval.RequestID) { p.applyTransition(id, startTransition) },
	"it reports progress": func(p *deliveryFixture, id approval.RequestID) { p.reportProgress(id, int64(p.workspace.calls), 1000) },
	"mia cancels": func(p *deliveryFixture, id approval.RequestID) {
		p.applyTransition(id, func(r approval.Request, now time.Time) (approval.Transition, error) {
			return r.RequestCancellation(approval.Voter{ID: mia, IsEntitled: true}, "", now)
		})
	},
	"it is taken over": func(p *deliveryFixture, id approval.RequestID) {
		p.applyTransition(id, func(r approval.Request, now time.Time) (approval.Transition, error) { return r.TakeOver(2, now) })
	},
	"it succeeds": func(p *deliveryFixture, id approval.RequestID) {
		p.applyTransition(id, finishTransition(approval.Succeeded, "", &answer.View{Lead: answer.PlainText("All rows.")}))
	},
	"it fails": func(p *deliveryFixture, id approval.RequestID) {
		p.applyTransition(id, finishTransition(approval.Failed, "no room", nil))
	},
	"seven seconds pass": func(*deliveryFixture, approval.RequestID) { time.Sleep(7 * time.Second) },
	"an hour passes": func(p *deliveryFixture, id approval.RequestID) {
		time.Sleep(time.Hour)
		p.applyTransition(id, func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Expire(now) })
	},
	"one is delivered": func(p *deliveryFixture, _ approval.RequestID) {
		for _, m := range p.outbox.messages {
			if m.SentVersion < m.WantedVersion && !m.IsGivenUp {
				_, _ = p.DeliverMessage(context.Background(), m.ID)
				return
			}
		}
	},
	"all are delivered": func(p *deliveryFixture, _ approval.RequestID) {
		for i := range p.outbox.messages {
			_, _ = p.DeliverMessage(context.Background(), p.outbox.messages[i].ID)
		}
	},
}

// scenario is one generated test case: the steps in their order, and the errors that the calls to Slack and to the state database return.
type scenario struct {
	steps             []string
	requiredApprovals int
	slackErrors       []error
	stateFailures     []bool
}

func drawScenario(t *rapid.T, slackErrors ...error) scenario {
	return scenario{
		steps:             rapid.SliceOfN(rapid.SampledFrom(slices.Sorted(maps.Keys(scenarioSteps))), 3, 25).Draw(t, "steps"),
		requiredApprovals: rapid.IntRange(1, 2).Draw(t, "needs"),
		slackErrors:       rapid.SliceOfN(rapid.SampledFrom(slackErrors), 0, 40).Draw(t, "slack"),
		stateFailures:     rapid.SliceOfN(rapid.SampledFrom([]bool{false, false, false, false, true}), 0, 40).Draw(t, "the state database is away"),
	}
}

// popFirst removes the first element of a list. It returns the zero value, which means success, if the list is empty.
func popFirst[T any](list *[]T) (one T) {
	if len(*list) > 0 {
		one, *list = (*list)[0], (*list)[1:]
	}
	return one
}

// runAndCheck runs the steps. Then all errors end, the remaining messages are delivered, and check looks at the result. It runs in a synctest
// bubble, where waiting takes no time.
func (s scenario) runAndCheck(t *testing.T, rt *rapid.T, found bool, check func(t failureReporter, p *deliveryFixture, id approval.RequestID)) {
	var failed bubbleFailure
	synctest.Test(t, func(t *testing.T) {
		defer func() {
			if p := recover(); p != nil {
				failed = p.(bubbleFailure)
			}
		}()
		p := newDeliveryFixture(t)
		id := p.newRequest(bubbleFailure(""), func(r *approval.Request) { r.RequiredApprovals.Count = s.requiredApprovals })
		p.workspace.errorFor = func(call, _ string) error {
			err := popFirst(&s.slackErrors)
			if _, wait := errors.AsType[*chat.RetryLaterError](err); call == "find" && found && !wait {
				return nil
			}
			return err
		}
		p.outbox.errorFor = func(string) error {
			if popFirst(&s.stateFailures) {
				return errors.New("the state database is away")
			}
			return nil
		}
		for _, step := range s.steps {
			scenarioSteps[step](p, id)
		}
		p.workspace.errorFor, p.outbox.errorFor = nil, nil
		p.deliverAll(bubbleFailure(""))
		check(bubbleFailure(""), p, id)
	})
	if failed != "" {
		rt.Fatal(failed)
	}
}

// bubbleFailure is a failed check inside a bubble. It leaves the bubble as a panic, because rapid must report it outside.
type bubbleFailure string

func (bubbleFailure) Helper()           {}
func (bubbleFailure) Fatal(what ...any) { panic(bubbleFailure(fmt.Sprint(what...))) }

func (bubbleFailure) Fatalf(format string, what ...any) {
	panic(bubbleFailure(fmt.Sprintf(format, what...)))
}

// expectCurrentCard checks that the card posted last shows the current state of the request, and that its buttons work.
func (d *deliveryFixture) expectCurrentCard(t failureReporter, id approval.RequestID) {
	card := d.outbox.findCardMessage(id)
	if card.IsGivenUp {
		return // the card was given up; the requester has direct messages
	}
	notes := d.workspace.findByKey(card.Key)
	if len(notes) == 0 {
		t.Fatal("got no posted card, want one")
	}
	last := notes[len(notes)-1]
	r, _ := d.outbox.FindRequest(context.Background(), id)
	want := requests.NoticeView(r)
	beginning := answer.View{Title: want.Title, Lead: want.Lead}.FormatText()
	if !strings.HasPrefix(last.text, beginning) || !strings.Contains(last.text, want.Notes[0].String()) {
		t.Fatalf("card =\n%s\nwant\n%s", last.text, want.FormatText())
	}
	retry := slices.Contains([]approval.State{approval.Failed, approval.Interrupted, approval.Expired, approval.Invalidated}, r.State)
	decides := slices.ContainsFunc(last.buttons, func(name string) bool {
		return slices.Contains([]string{answer.Approve, answer.Reject, answer.Withdraw, answer.Cancel, answer.BreakGlass}, name)
	})
	if open := r.State.IsOpen() && r.Cancellation == nil; decides != open || slices.ContainsFunc(last.buttons, func(name string) bool { return name == answer.Retry || name == answer.AskAgain }) != retry {
		t.Fatalf("%s: buttons = %v, want decision buttons = %t, retry = %t", r.State, last.buttons, open, retry)
	}
	if last.Channel != card.Channel || last.timestamp != card.Timestamp {
		t.Fatalf("last card = %s in %s, want %s in %s, whose buttons count", last.timestamp, last.Channel, card.Timestamp, card.Channel)
	}
}

// Slack and the state database fail at any time. In the end, the card shows the final state. If Slack lets dbbot search for posts, there
// are no duplicates.
func TestCardShowsFinalStateWithoutDuplicatesDespiteRandomFailures(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		slackErrors := []error{
			nil, nil, nil, chat.ErrOutcomeUnknown, errDoneUnconfirmed, &chat.RetryLaterError{Delay: 3 * time.Second},
		}
		drawn := drawScenario(rt, slackErrors...)

		drawn.runAndCheck(t, rt, true, func(t failureReporter, p *deliveryFixture, id approval.RequestID) {
			p.expectCurrentCard(t, id)
			count := map[string]int{}
			for _, n := range p.workspace.messages {
				if count[n.key]++; count[n.key] > 1 {
					t.Fatalf("%s was posted %d times, want once", n.key, count[n.key])
				}
			}
			for _, m := range p.outbox.messages {
				if isPosted := count[m.Key] == 1 || m.Kind == storage.NoticeMessage && m.Timestamp == p.outbox.findCardMessage(id).Timestamp; !isPosted {
					t.Fatalf("%s %s was posted %d times, want once", m.Kind, m.Key, count[m.Key])
				}
			}
		})
	})
}

// The same if Slack also refuses messages, and if channels and messages are deleted. In the end, the card shows the final state, and the
// requester knows the result.
func TestCardShowsFinalStateDespiteRefusalsAndDeletedChannels(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		slackErrors := []error{
			nil, nil, chat.ErrOutcomeUnknown, errDoneUnconfirmed, chat.ErrDestinationGone, errors.New("invalid_blocks"),
		}
		drawn := drawScenario(rt, slackErrors...)

		drawn.runAndCheck(t, rt, false, func(t failureReporter, p *deliveryFixture, id approval.RequestID) {
			p.expectCurrentCard(t, id)
			r, _ := p.outbox.FindRequest(context.Background(), id)
			if ended := !r.State.IsOpen() && r.State != approval.Withdrawn; ended && !strings.Contains(p.workspace.allTextOfChannel("U0ANA"), string(r.State)) && len(p.outbox.abandoned) == 0 {
				t.Fatalf("ana's direct messages = %q, want the state %s", p.workspace.allTextOfChannel("U0ANA"), r.State)
			}
		})
	})
}
