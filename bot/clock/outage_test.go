package clock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// fakeMessenger is a Messenger that remembers all messages.
type fakeMessenger struct {
	chat.Messenger
	mu              sync.Mutex
	messages        []*postedMessage
	foreignChannels []string // channels of which dbbot is no member
	err             error    // error of every post and update
}

type postedMessage struct {
	chat.MessageLocation
	key, text string
}

func formatPost(p chat.Post) string { return strings.ReplaceAll(p.View.FormatText(), "\n\n", " / ") }

func (f *fakeMessenger) PostMessage(
	_ context.Context, to chat.Destination, key string, post chat.Post,
) (chat.MessageLocation, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slices.Contains(f.foreignChannels, to.Channel) {
		return chat.MessageLocation{}, chat.ErrDestinationGone
	}
	if f.err != nil {
		return chat.MessageLocation{}, f.err
	}
	n := &postedMessage{
		chat.MessageLocation{Channel: to.Channel, Timestamp: fmt.Sprintf("%d.0", len(f.messages)+1)},
		key,
		formatPost(post),
	}
	f.messages = append(f.messages, n)
	return n.MessageLocation, nil
}

func (f *fakeMessenger) UpdateMessage(_ context.Context, at chat.MessageLocation, post chat.Post) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil {
		return f.err
	}
	for _, n := range f.messages {
		if n.MessageLocation == at {
			n.text = formatPost(post)
			return nil
		}
	}
	return chat.ErrDestinationGone
}

func (f *fakeMessenger) LocateMessage(
	_ context.Context, to chat.Destination, key string, since time.Time,
) (chat.MessageLocation, bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range slices.Backward(f.messages) { // newest first, as Slack returns a channel
		if n.Channel == to.Channel && n.key == key && !testStart.Before(since) {
			return n.MessageLocation, true, nil
		}
	}
	return chat.MessageLocation{}, false, nil
}

// textsFrom returns the messages from an index on, with their current text.
func (f *fakeMessenger) textsFrom(first int) string {
	var all []string
	for _, n := range f.messages[first:] {
		all = append(all, n.text)
	}
	return strings.Join(all, "\n")
}

type fakeCoordinator struct {
	bot.Coordinator
	mu          sync.Mutex
	claimedKeys map[string]bool
	values      map[string][]byte
}

func newFakeCoordinator() *fakeCoordinator {
	return &fakeCoordinator{claimedKeys: map[string]bool{}, values: map[string][]byte{}}
}

func (f *fakeCoordinator) TryClaimKey(_ context.Context, key string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer func() { f.claimedKeys[key] = true }()
	return !f.claimedKeys[key]
}

func (f *fakeCoordinator) StoreValue(_ context.Context, token string, value []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.values[token] = value
}

func (f *fakeCoordinator) LoadValue(_ context.Context, token string) ([]byte, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	value, found := f.values[token]
	return value, found
}

// newInstance is one dbbot process. Its own database answers while *stateErr is nil.
func newInstance(t *testing.T, messenger *fakeMessenger, shared *fakeCoordinator, stateErr *error) *schedulerFixture {
	t.Helper()
	n := newSchedulerFixture(t)
	n.Messenger, n.Coordinator = messenger, shared
	n.StateDB = func() (StateDB, error) { return n.fakeStateDB, *stateErr }
	return n
}

// During an outage of dbbot's own database, there is one message in each channel, even with several instances. It also shows the end of the
// outage. After that, dbbot evaluates the alarms again.
func TestStateDatabaseOutageIsPostedOnceAcrossInstances(t *testing.T) {
	var stateErr error
	messenger, shared := &fakeMessenger{}, newFakeCoordinator()
	instances := []*schedulerFixture{newInstance(t, messenger, shared, &stateErr), newInstance(t, messenger, shared, &stateErr)}
	down := []problem.Problem{
		{Database: "orders", Kind: problem.Unreachable, Summary: "orders does not answer.", Fix: "Is the server up?"},
	}
	runChecks := func(times int, down ...problem.Problem) string {
		before := len(messenger.messages)
		for range times {
			for _, n := range instances {
				n.now = n.now.Add(15 * time.Second)
				n.RaiseAlarmsOrPostStateDBOutage(t.Context(), down)
			}
		}
		return messenger.textsFrom(before)
	}
	if messages := runChecks(2); messages != "" {
		t.Errorf("messages without an outage = %s, want none", messages)
	}
	stateErr = errors.New("connection refused")
	if messages := runChecks(1, down...); messages != "" {
		t.Errorf("messages after one failed check = %s, want none", messages)
	}
	if messages := runChecks(5, down...); len(messenger.messages) != 1 || !strings.Contains(messages, "orders does not answer: critical") || !strings.Contains(messages, "approvals, changes and backups do not work") {
		t.Errorf("messages = %s, want one about the outage from all instances together", messages)
	}
	stateErr = nil
	if messages := runChecks(1, down...); strings.Count(messages, "answers again") != 1 || !strings.HasPrefix(messenger.textsFrom(0), "dbbot's own database answers again: OK") {
		t.Errorf("new messages = %s, all = %s, want the end in the first message and in a new one", messages, messenger.textsFrom(0))
	}
	if messages := runChecks(3); messages != "" || len(instances[0].alarms.Open) != 0 {
		t.Errorf("messages after the end = %s, want none, and no open incident", messages)
	}
}

// If somebody restarts all servers at night, including dbbot, the new process continues the message of the old one.
func TestRestartedProcessContinuesExistingOutageMessage(t *testing.T) {
	for name, isRecovered := range map[string]bool{"restarted meanwhile": false, "restarted when it is over": true} {
		t.Run(name, func(t *testing.T) {
			stateErr, messenger := errors.New("connection refused"), &fakeMessenger{}
			runChecks := func() string {
				n := newInstance(t, messenger, newFakeCoordinator(), &stateErr)
				for range 3 {
					n.RaiseAlarmsOrPostStateDBOutage(t.Context(), nil)
				}
				return messenger.textsFrom(0)
			}
			if got := runChecks(); !strings.HasPrefix(got, "dbbot cannot use its own database: critical / dbbot's own database does not answer") {
				t.Fatalf("messages = %s, want one about the outage", got)
			}
			if !isRecovered {
				if got := runChecks(); len(messenger.messages) != 1 {
					t.Errorf("messages after a restart = %s, want still one", got)
				}
			}
			stateErr = nil
			if got := runChecks(); !strings.HasPrefix(got, "dbbot's own database answers again: OK") || len(messenger.messages) != 2 {
				t.Errorf("messages = %s, want the updated one and one about the end", got)
			}
			if got := runChecks(); len(messenger.messages) != 2 {
				t.Errorf("messages after another restart = %s, want still two", got)
			}
		})
	}
}

// outageFixture is one process during an outage, with a check every fifteen seconds.
type outageFixture struct {
	*schedulerFixture
	t         *testing.T
	messenger *fakeMessenger
	stateErr  error
}

func newOutageFixture(t *testing.T) *outageFixture {
	t.Helper()
	o := &outageFixture{t: t, messenger: &fakeMessenger{}}
	o.schedulerFixture = newInstance(t, o.messenger, newFakeCoordinator(), &o.stateErr)
	o.alertGroups = map[string][]string{"": {"keepers"}, "orders": {"keepers"}, "reporting": {"reporters"}}
	return o
}

// runChecks runs a number of checks, and returns the new messages.
func (o *outageFixture) runChecks(times int, down ...string) string {
	o.t.Helper()
	var observations []problem.Problem
	for _, name := range down {
		observations = append(observations, problem.Problem{
			Database: name, Kind: problem.Unreachable, Summary: name + " does not answer.",
		})
	}
	before := len(o.messenger.messages)
	for range times {
		o.now = o.now.Add(15 * time.Second)
		o.RaiseAlarmsOrPostStateDBOutage(o.t.Context(), observations)
	}
	return o.messenger.textsFrom(before)
}

func (o *outageFixture) expectMessages(messages string, want ...string) {
	o.t.Helper()
	for _, text := range want {
		if !strings.Contains(messages, text) {
			o.t.Errorf("messages = %s, want %q in them", messages, text)
		}
	}
	if len(want) == 0 && messages != "" {
		o.t.Errorf("messages = %s, want none", messages)
	}
}

// dbbot mentions the people responsible, also for databases that go down later. Databases that go down together with their server cause one
// notification.
func TestOutageMessageMentionsAlertGroupsOfDownDatabases(t *testing.T) {
	o := newOutageFixture(t)
	o.ChannelOf = func(string) string { return "C0OPS" }
	o.stateErr = errors.New("connection refused")
	o.expectMessages(o.runChecks(2, "orders"), "orders does not answer: critical", "@U0ANA")
	o.expectMessages(o.runChecks(1, "orders"))
	o.expectMessages(o.runChecks(1, "orders", "reporting"), "reporting does not answer either: critical / @U0BEN")
	o.expectMessages(o.runChecks(8, "orders", "reporting"))
	restarted := newOutageFixture(t)
	restarted.ChannelOf, restarted.Messenger, restarted.messenger, restarted.stateErr = o.ChannelOf, o.messenger, o.messenger, o.stateErr
	restarted.expectMessages(restarted.runChecks(8, "orders", "reporting"))

	o = newOutageFixture(t)
	o.ChannelOf = func(string) string { return "C0OPS" }
	o.stateErr = errors.New("connection refused")
	o.expectMessages(o.runChecks(3), "dbbot's own database does not answer.", "@U0ANA")
	o.expectMessages(o.runChecks(1, "reporting"), "reporting does not answer either: critical / @U0BEN")

	o = newOutageFixture(t)
	o.ChannelOf = func(string) string { return "C0OPS" }
	o.alertGroups["reporting"] = o.alertGroups["orders"]
	o.stateErr = errors.New("connection refused")
	o.runChecks(2, "orders")
	o.expectMessages(o.runChecks(8, "reporting", "orders"))
	o.expectMessages(o.messenger.textsFrom(0), "reporting and orders do not answer", "@U0ANA")

	o = newOutageFixture(t)
	o.ChannelOf = func(string) string { return "C0OPS" }
	o.alertGroups["reporting"] = o.alertGroups["orders"]
	o.stateErr = errors.New("connection refused")
	o.runChecks(6, "orders")
	o.expectMessages(o.runChecks(8, "reporting", "orders"), "reporting does not answer either: critical / @U0ANA")
}

// If dbbot is no member of a channel, it posts in the general channel instead, including the end of the outage.
func TestOutageMessageFallsBackToDefaultChannel(t *testing.T) {
	o := newOutageFixture(t)
	o.messenger.foreignChannels, o.stateErr = []string{"C0ORDERS"}, errors.New("connection refused")
	o.expectMessages(o.runChecks(2, "orders"), "orders does not answer: critical", "dbbot cannot post this in #C0ORDERS.")
	if o.messenger.messages[0].Channel != "C0" {
		t.Errorf("channel = %s, want C0", o.messenger.messages[0].Channel)
	}
	o.expectMessages(o.runChecks(5, "orders"))
	o.stateErr = nil
	o.expectMessages(o.runChecks(1), "dbbot's own database answers again")
	o.expectMessages(o.messenger.textsFrom(0), "dbbot's own database answers again: OK")
}

// If Slack refuses a message, dbbot tries again later, so that no message shows an outage forever. The checks continue.
func TestEndOfOutageIsPostedLaterIfSlackRefusesAtFirst(t *testing.T) {
	o := newOutageFixture(t)
	o.stateErr = errors.New("connection refused")
	o.runChecks(2, "orders", "reporting")
	o.stateErr, o.messenger.err = nil, &chat.RetryLaterError{Delay: time.Minute}
	o.expectMessages(o.runChecks(3, "orders"))
	if len(o.alarms.Open) != 1 {
		t.Errorf("alarm state = %+v, want 1 open incident", o.alarms)
	}
	o.expectMessages(o.messenger.textsFrom(0), "orders does not answer: critical")
	o.messenger.err = nil
	if messages := o.runChecks(3); strings.Count(messages, "answers again") != 2 {
		t.Errorf("messages = %s, want the end in both channels", messages)
	}
	if all := o.messenger.textsFrom(0); strings.Contains(all, "critical") || strings.Count(all, "answers again: OK") != 4 {
		t.Errorf("messages = %s, want both outage messages updated to OK", all)
	}
}

// If one process has ended a message, a slower one does not change it again. The next outage gets a new message.
func TestSlowerInstanceDoesNotReopenEndedOutageMessage(t *testing.T) {
	messenger, shared := &fakeMessenger{}, newFakeCoordinator()
	var firstErr, secondErr error
	instances := []*schedulerFixture{newInstance(t, messenger, shared, &firstErr), newInstance(t, messenger, shared, &secondErr)}
	runChecks := func(times int) {
		for range times {
			for _, n := range instances {
				n.now = n.now.Add(15 * time.Second)
				n.RaiseAlarmsOrPostStateDBOutage(t.Context(), nil)
			}
		}
	}
	firstErr, secondErr = errors.New("connection refused"), errors.New("connection refused")
	runChecks(4)
	for _, late := range []*error{&secondErr, &firstErr} {
		firstErr, secondErr = nil, nil
		*late = errors.New("no route to host")
		runChecks(3)
		if all := messenger.textsFrom(0); strings.Contains(all, "critical") || strings.Count(all, "answers again") != len(messenger.messages) {
			t.Errorf("messages while one instance still fails = %s, want all to show the end", all)
		}
		ended := messenger.textsFrom(0)
		firstErr, secondErr = nil, nil
		runChecks(2)
		if messenger.textsFrom(0) != ended { // a process that sees the end later must not change the time
			t.Errorf("messages = %s, want them unchanged: %s", messenger.textsFrom(0), ended)
		}
		if all := messenger.textsFrom(0); strings.Contains(all, "critical") || strings.Count(all, "answers again") != len(messenger.messages) {
			t.Errorf("messages = %s, want all to show the end", all)
		}
		firstErr, secondErr = errors.New("connection refused"), errors.New("connection refused")
		before := len(messenger.messages)
		runChecks(4)
		if messages := messenger.textsFrom(before); len(messenger.messages) != before+1 || !strings.Contains(messages, "critical") {
			t.Errorf("messages about the next outage = %s, want one new critical message", messages)
		}
	}
}

// The message shows the error of dbbot's own database and what to do, not the errors that wrap it.
func TestOutageMessageShowsStateDatabaseErrorWithoutItsCause(t *testing.T) {
	o := newOutageFixture(t)
	o.stateErr = &ops.Error{
		Message: "Nothing can be changed at the moment. It refused the password.",
		Cause:   &ops.Error{Message: "dbbot's own database refused the password.", Hint: "Correct it in state.url.", Cause: errors.New("for swordfish")},
	}
	messages := o.runChecks(4)
	o.expectMessages(messages, "dbbot cannot use its own database: critical / dbbot's own database refused the password. Correct it in state.url. Until it recovers, approvals")
	if strings.Contains(messages, "swordfish") {
		t.Errorf("messages = %s, want them without the cause", messages)
	}
}

// A database that answers but cannot store anything counts as an outage, too. The message shows its own error.
func TestStateDatabaseThatCannotWriteIsReportedAsOutage(t *testing.T) {
	o := newOutageFixture(t)
	o.updateAlarmsErr = &ops.Error{Message: "dbbot's own database has no disk space left."}
	o.expectMessages(o.runChecks(4))
	o.expectMessages(o.runChecks(1, "orders"))
	o.expectMessages(o.runChecks(1, "orders"), "orders does not answer: critical", "@U0ANA", "dbbot's own database has no disk space left.")
	o.expectMessages(o.runChecks(5, "orders"))
	o.stateErr = &ops.Error{Message: "dbbot's own database is being restarted."}
	o.runChecks(1, "orders")
	o.stateErr = nil
	o.expectMessages(o.runChecks(2, "orders")) // reads work again, but the disk is still full
	o.runChecks(1)                             // the same without other problems
	o.updateAlarmsErr = nil
	o.expectMessages(o.runChecks(1, "orders"), "dbbot's own database answers again")
	if len(o.alarms.Open) != 1 {
		t.Errorf("alarm state = %+v, want 1 open incident", o.alarms)
	}
}
