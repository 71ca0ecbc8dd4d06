package bot

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/testkit/approvaltest"
)

var ana, lee, mia = ops.PersonID{Team: testTeam, User: "U0ANA"}, ops.PersonID{Team: testTeam, User: "U0LEE"}, ops.PersonID{Team: testTeam, User: "U0MIA"}

// fakeOutbox is a fakeStateDB with an outbox like that of the state database.
type fakeOutbox struct {
	*fakeStateDB
	messagesFor       func(approval.Transition) []storage.Message
	queuedTransitions int // number of transitions whose messages are queued
	messages          []*queuedMessage
	abandoned         []string                // messages that were given up, with the reason
	errorFor          func(call string) error // error of the state database; nil if it works
}

type queuedMessage struct {
	storage.Message
	leasedUntil  time.Time
	postAttempts int
}

// queueNewMessages queues the messages of new transitions, as the state database does in each transaction.
func (f *fakeOutbox) queueNewMessages() {
	transitions := f.Transitions()
	for _, transition := range transitions[f.queuedTransitions:] {
		r := transition.After
		if transition.Before.ID == 0 {
			f.addMessage(storage.Message{Key: "card " + r.ID.String(), RequestID: r.ID, Kind: storage.CardMessage, Recipient: r.Conversation.Channel, Thread: r.Conversation.Thread, ButtonToken: newToken()})
		} else {
			f.findCardMessage(r.ID).WantedVersion++
		}
		for _, m := range f.messagesFor(transition) {
			f.addMessage(m)
		}
	}
	f.queuedTransitions = len(transitions)
}

func (f *fakeOutbox) addMessage(m storage.Message) {
	m.ID, m.WantedVersion, m.CreatedAt = int64(len(f.messages)+1), 1, f.Now()
	f.messages = append(f.messages, &queuedMessage{Message: m})
}

func (f *fakeOutbox) findCardMessage(id approval.RequestID) *queuedMessage {
	for _, m := range f.messages {
		if m.Kind == storage.CardMessage && m.RequestID == id {
			return m
		}
	}
	return nil
}

func (f *fakeOutbox) injectedError(call string) error {
	if f.errorFor == nil {
		return nil
	}
	return f.errorFor(call)
}

func (f *fakeOutbox) LeaseMessage(ctx context.Context, message int64, lease time.Duration) (storage.Message, approval.Request, bool, error) {
	f.queueNewMessages()
	m := f.messages[message-1]
	if err := f.injectedError("lease"); err != nil || m.IsGivenUp || m.SentVersion >= m.WantedVersion || f.Now().Before(m.leasedUntil) {
		return storage.Message{}, approval.Request{}, false, err
	}
	m.leasedUntil, m.LeaseNumber, m.MayBePosted, m.SinceSent = f.Now().Add(lease), m.LeaseNumber+1, m.Timestamp == "" && m.postAttempts > 0, 0
	if m.Timestamp == "" {
		m.postAttempts++
	}
	if !m.SentAt.IsZero() {
		m.SinceSent = f.Now().Sub(m.SentAt)
	}
	r := approval.Request{}
	if m.Kind == storage.CardMessage {
		r, _ = f.FindRequest(ctx, m.RequestID)
	}
	return m.Message, r, true, nil
}

// findLeased returns the stored message if m has its last lease.
func (f *fakeOutbox) findLeased(m storage.Message) *queuedMessage {
	stored := f.messages[m.ID-1]
	if stored.LeaseNumber != m.LeaseNumber {
		return &queuedMessage{}
	}
	return stored
}

func (f *fakeOutbox) RecordDelivery(_ context.Context, m storage.Message, shown int64) (bool, error) {
	f.queueNewMessages()
	if err := f.injectedError("placed"); err != nil {
		return false, err
	}
	stored := f.findLeased(m)
	stored.Channel, stored.Timestamp, stored.Link, stored.SentVersion, stored.SentAt = m.Channel, m.Timestamp, m.Link, shown, f.Now()
	stored.leasedUntil, stored.postAttempts, stored.Attempts = time.Time{}, 0, 0
	f.BindToken(m.ButtonToken, m.RequestID, approvaltest.ButtonLocation{Channel: m.Channel, Message: m.Timestamp})
	return stored.SentVersion < stored.WantedVersion, nil
}

func (f *fakeOutbox) PostponeMessage(_ context.Context, m storage.Message, why string) error {
	stored := f.findLeased(m)
	stored.leasedUntil, stored.postAttempts = time.Time{}, 0
	if m.MayBePosted {
		stored.postAttempts = 1
	}
	if why != "" {
		stored.Attempts++
	}
	return f.injectedError("postpone")
}

func (f *fakeOutbox) GiveUpMessage(_ context.Context, m storage.Message, why string) error {
	f.findLeased(m).IsGivenUp = true
	f.abandoned = append(f.abandoned, string(m.Kind)+" to "+m.Recipient+": "+why)
	return f.injectedError("unsayable")
}

func (f *fakeOutbox) RedirectMessage(_ context.Context, m storage.Message, to string) error {
	stored := f.findLeased(m)
	stored.Recipient, stored.Thread, stored.Channel, stored.Timestamp, stored.Link, stored.SentVersion, stored.postAttempts, stored.Attempts, stored.leasedUntil = to, "", "", "", "", 0, 0, 0, time.Time{}
	return f.injectedError("redirect")
}

func (f *fakeOutbox) FindCard(_ context.Context, id approval.RequestID) (storage.Message, error) {
	if card := f.findCardMessage(id); card != nil {
		return card.Message, f.injectedError("card")
	}
	return storage.Message{}, approval.ErrNotFound
}

// failureReporter is a *testing.T or a *rapid.T.
type failureReporter interface {
	Helper()
	Fatal(...any)
	Fatalf(string, ...any)
}

// deliveryFixture is a bot whose messages go through a fakeOutbox to a fakeWorkspace.
type deliveryFixture struct {
	*changeFixture
	outbox    *fakeOutbox
	workspace *fakeWorkspace
}

func newDeliveryFixture(t testing.TB, change ...func(*Options)) *deliveryFixture {
	t.Helper()
	p := &deliveryFixture{outbox: &fakeOutbox{fakeStateDB: newFakeStateDB()}, workspace: &fakeWorkspace{fakeMessenger: &fakeMessenger{}}}
	options := []func(*Options){func(o *Options) {
		o.StateDB, o.Messenger = func() (StateDB, error) { return p.outbox, p.outbox.openErr }, p.workspace
	}}
	p.changeFixture = newChangeFixture(t, append(options, change...)...)
	p.outbox.messagesFor = p.MessagesFor
	return p
}

// newRequest stores a request and returns its id.
func (d *deliveryFixture) newRequest(t failureReporter, change ...func(*approval.Request)) approval.RequestID {
	t.Helper()
	plan, server := []byte(`"to version 7"`), approval.DatabaseIdentity{System: "7", Database: "shop"}
	r := approval.Request{
		IdempotencyKey: fmt.Sprint("request ", len(d.outbox.Transitions())), Command: "up", EncodedCall: "up orders", Risk: ops.RiskChange, Target: orders, DatabaseIdentity: server,
		Requester: ana, Conversation: approval.Conversation{Channel: "C0GENERAL"}, Plan: plan,
		PlanView:          []byte(`{"Lead":[{"text":"to version 7"}]}`),
		RequiredApprovals: approval.RequiredApprovals{Groups: []string{"leads"}, Count: 1, Timeout: time.Hour},
	}
	for _, c := range change {
		c(&r)
	}
	r.Digest = approval.Digest(r.Command, r.DatabaseIdentity, r.Plan)
	made, _, err := d.outbox.MemoryStore.CreateRequest(context.Background(), func(now time.Time) (approval.Transition, error) { return approval.NewRequest(r, now) })
	if err != nil {
		t.Fatal(err)
	}
	return made.ID
}

// applyTransition applies a transition. It ignores transitions that the current state does not allow.
func (d *deliveryFixture) applyTransition(id approval.RequestID, action approval.TransitionFunc) bool {
	_, err := d.outbox.UpdateRequest(context.Background(), id, action)
	d.outbox.queueNewMessages()
	return err == nil
}

func voteTransition(who ops.PersonID, approves bool, why string) approval.TransitionFunc {
	return func(r approval.Request, now time.Time) (approval.Transition, error) {
		voter := approval.Voter{ID: who, Name: who.User, IsEntitled: true}
		if approves {
			return r.Approve(voter, now)
		}
		return r.Reject(voter, why, now)
	}
}

func claimTransition(r approval.Request, now time.Time) (approval.Transition, error) {
	return r.Claim(1, now)
}

func startTransition(r approval.Request, now time.Time) (approval.Transition, error) {
	return r.Start(r.Fence, r.Digest, now)
}

func finishTransition(state approval.State, why string, outcome *answer.View) approval.TransitionFunc {
	return func(r approval.Request, now time.Time) (approval.Transition, error) {
		var stored []byte
		if outcome != nil {
			stored, _ = json.Marshal(outcome)
		}
		return r.Finish(r.Fence, state, why, approval.Outcome{View: stored}, now)
	}
}

// claimAndStart takes an approved request to the state running.
func (d *deliveryFixture) claimAndStart(id approval.RequestID) {
	_ = d.applyTransition(id, claimTransition) && d.applyTransition(id, startTransition)
}

// reportProgress stores progress, so that the card is out of date.
func (d *deliveryFixture) reportProgress(id approval.RequestID, done, total int64) {
	r, _ := d.outbox.FindRequest(context.Background(), id)
	if _, err := d.outbox.ReportProgress(context.Background(), id, r.Fence, approval.Progress{Phase: "copying", Done: done, Total: total}); err == nil {
		d.outbox.findCardMessage(id).WantedVersion++
	}
}

// maxRounds is more than any successful delivery needs.
const maxRounds = 400

// deliverAll sends all messages, and waits if it must. Call it in a synctest bubble, where waiting takes no time.
func (d *deliveryFixture) deliverAll(t failureReporter) {
	t.Helper()
	for range maxRounds {
		d.outbox.queueNewMessages()
		busy := false
		for _, m := range slices.Clone(d.outbox.messages) {
			if m.IsGivenUp || m.SentVersion >= m.WantedVersion {
				continue
			}
			busy = true
			retry, err := d.DeliverMessage(context.Background(), m.ID)
			if err != nil {
				retry = 10 * time.Second // the interval of the search for orphaned work
			}
			time.Sleep(max(retry, time.Second)) // until then, an unused lease has expired
		}
		if !busy {
			return
		}
	}
	t.Fatalf("outbox after %d rounds = %+v, want all messages sent", maxRounds, d.outbox.messages)
}

func encodeTestView(v answer.View) []byte { data, _ := json.Marshal(v); return data }
