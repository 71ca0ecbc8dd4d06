package endtoend

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/clock"
	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
)

// pageEvent is an event on a person's page.
type pageEvent struct {
	event   string
	Text    string // of a notice
	Channel string
	Op      string // of a modal: open, update or close
	View    view
	Message struct {
		TS        string
		Subtype   string
		Thread    string `json:"thread_ts"`
		Channel   string
		User      string
		Text      string
		Ephemeral bool
		Blocks    json.RawMessage
		Files     []struct{ Name string }
	}
}

// view is a modal or a home tab.
type view struct {
	ID     string
	Title  struct{ Text string }
	Blocks json.RawMessage
}

// lane is a place where messages appear. Messages in one lane arrive in order. Messages in different lanes do not, because
// dbbot sends them independently.
type lane string

const (
	lanePrivate  lane = "alone"    // in a channel, visible to one person
	laneChannel  lane = "everyone" // in a channel, visible to everyone
	laneThread   lane = "in the thread"
	laneDirect   lane = "directly" // in the person's direct messages with the bot
	laneSlackbot lane = "slackbot"
	laneForm     lane = "in a form"
	laneHome     lane = "at home"
)

func (p pageEvent) lane() lane {
	switch {
	case p.event == "notice":
		return laneSlackbot
	case p.event == "view":
		return laneForm
	case p.event == "home":
		return laneHome
	case p.Message.Ephemeral:
		return lanePrivate
	case strings.HasPrefix(p.Message.Channel, "D"):
		return laneDirect
	case p.Message.Thread != "" && p.Message.Thread != p.Message.TS:
		return laneThread.inChannel(p.Message.Channel)
	}
	return laneChannel.inChannel(p.Message.Channel)
}

// inChannel returns the lane for one channel.
func (l lane) inChannel(channel string) lane { return l + " of " + lane(channel) }

// text returns the text that a person reads.
func (p pageEvent) text() string {
	switch p.event {
	case "notice":
		return programtest.MrkdwnText(p.Text)
	case "view", "home":
		return p.View.Title.Text + "\n" + programtest.BlocksText(p.View.Blocks)
	}
	text := programtest.MessageText(workspace.Message{Text: p.Message.Text, Blocks: p.Message.Blocks})
	for _, file := range p.Message.Files {
		text += "\n[" + file.Name + "]"
	}
	return text
}

// listener is the open page of one person.
type listener struct {
	world   *world
	user    string
	fence   chan string   // texts that this person wrote
	changed chan struct{} // signals that a socket of the app was opened or closed
	sockets int
	pressed atomic.Pointer[map[string]any] // the last press of a button, as the page sent it

	sentText     atomic.Pointer[string] // of the form that was sent after that press
	repeatedText atomic.Pointer[string] // for the form that a repeated press opens

	waitingMessages sync.Map // their timestamps; an answer that replaces one counts as a new message

	mu      sync.Mutex
	queued  map[lane][]pageEvent // unexpected events from the bot or the workspace, oldest first
	arrived chan struct{}        // closed and replaced when a new event arrives
	last    map[string]pageEvent // the newest state of each message, for its buttons
	seen    []string             // messages in the order of their last change
	home    view
	form    view
}

// openListener opens a page and reads its events until the test ends.
func (w *world) openListener(t testing.TB, user string) *listener {
	t.Helper()
	l := &listener{
		world: w, user: user, fence: make(chan string, 10), changed: make(chan struct{}, 100),
		queued: map[lane][]pageEvent{}, arrived: make(chan struct{}), last: map[string]pageEvent{},
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, w.base+"/page/stream?as="+user, nil)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { answer.Body.Close() })
	go l.read(bufio.NewScanner(answer.Body))
	return l
}

func (l *listener) read(lines *bufio.Scanner) {
	lines.Buffer(nil, 4<<20)
	event := ""
	for lines.Scan() {
		if name, ok := strings.CutPrefix(lines.Text(), "event: "); ok {
			event = name
		}
		if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
			l.handleEvent(event, data)
		}
	}
}

func (l *listener) handleEvent(event, data string) {
	h := pageEvent{event: event}
	if json.Unmarshal([]byte(data), &h) != nil {
		return
	}
	switch {
	case event == "app":
		l.changed <- struct{}{}
	case event == "message" && h.Message.User == l.user:
		l.fence <- h.Message.Text
	case l.pressed.Load() != nil && retryMessagePattern.MatchString(h.text()):
		go l.pressAgain()
	case event == "view" && h.Op == "open" && l.repeatedText.Load() != nil:
		if text := l.repeatedText.Swap(nil); text != nil {
			go l.submitAgain(h.View, *text)
		}
	case strings.Contains(h.text(), "dbbot-checkpoint-v1"): // checkpoints appear at their own time, whatever the conversation is about
	case strings.Contains(h.text(), clock.CheckpointThreadText):
	case strings.Contains(h.text(), bot.WaitingText): // it comes first if the database is distant or the machine is busy
		if event == "message" {
			l.waitingMessages.Store(h.Message.TS, true)
		}
	case event == "notice", event == "home", event == "view", (event == "message" || event == "changed") && h.Message.User == l.world.bot:
		if _, replacesWaiting := l.waitingMessages.LoadAndDelete(h.Message.TS); replacesWaiting {
			h.event = "message"
		}
		l.storeEvent(h)
	}
}

func (l *listener) storeEvent(h pageEvent) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch h.event {
	case "home":
		l.home = h.View
	case "view":
		l.form = h.View
		if h.Op == "close" {
			l.form = view{}
			return
		}
	case "message", "changed":
		before, known := l.last[h.Message.TS]
		l.last[h.Message.TS] = h
		l.seen = append(l.seen, h.Message.TS)
		if known && h.event == "changed" && h.lane() != lanePrivate && before.text() == h.text() { // the card was updated without a change
			return
		}
	}
	l.queued[h.lane()] = append(l.queued[h.lane()], h)
	close(l.arrived)
	l.arrived = make(chan struct{})
}

// waitForNext waits for the next new message in a lane, or for the next change of an earlier one. The two are independent.
func (l *listener) waitForNext(t testing.TB, where lane, again bool, line string) pageEvent {
	t.Helper()
	late := time.After(programtest.WaitTimeout)
	for {
		l.mu.Lock()
		more, waiting := l.arrived, l.queued[where]
		if i := slices.IndexFunc(waiting, func(h pageEvent) bool { return (h.event == "changed") == again }); i >= 0 {
			next := waiting[i]
			l.queued[where] = slices.Delete(waiting, i, i+1)
			l.mu.Unlock()
			return next
		}
		l.mu.Unlock()
		select {
		case <-more:
		case <-late:
			t.Fatalf("%s\nwant a message within %v, got only %+v; dbbot's log:\n%s",
				line, programtest.WaitTimeout, waiting, l.world.log)
		}
	}
}

// waitForText waits until a message has the wanted text, however often it changes before. It returns that message.
func (l *listener) waitForText(t testing.TB, where lane, line, want string) pageEvent {
	t.Helper()
	late, last := time.After(programtest.WaitTimeout), "nothing"
	for {
		l.mu.Lock()
		more, waiting := l.arrived, l.queued[where]
		l.queued[where] = nil
		l.mu.Unlock()
		for i, h := range waiting {
			if last = h.text(); matchesPattern(last, want) {
				l.requeueEvents(where, waiting[i+1:])
				return h
			}
		}
		select {
		case <-more:
		case <-late:
			t.Fatalf("%s\n--- said last ---\n%s\n--- wanted ---\n%s\ndbbot's log:\n%s", line, last, want, l.world.log)
		}
	}
}

func (l *listener) requeueEvents(where lane, rest []pageEvent) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queued[where] = append(rest, l.queued[where]...)
}

// firstUnexpected returns the first event that no line of the conversation expects. It ignores updates of the home tab.
func (l *listener) firstUnexpected() (pageEvent, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for where, waiting := range l.queued {
		if len(waiting) > 0 && where != laneHome {
			return waiting[0], true
		}
	}
	return pageEvent{}, false
}

// findUnexpected returns an unexpected event. To be sure that earlier events have arrived, the person first writes a message and
// waits for it, because the events of a page arrive in order.
func (l *listener) findUnexpected(t testing.TB) (pageEvent, bool) {
	t.Helper()
	word := fmt.Sprintf("fence %d", time.Now().UnixNano())
	channels := l.world.fetchBootData(t, l.user).Channels
	if len(channels) == 0 {
		return pageEvent{}, false
	}
	l.world.callPage(t, "say", map[string]any{"as": l.user, "channel": channels[0].ID, "text": word}, nil)
	for {
		select {
		case text := <-l.fence:
			if text != word {
				continue
			}
			return l.firstUnexpected()
		case <-time.After(programtest.WaitTimeout):
			t.Fatal("the person's own message did not arrive in time")
		}
	}
}

// countMessages includes replies that were also sent to the channel.
func (l *listener) countMessages(channel string) (count int) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, event := range l.last {
		if event.lane() == laneChannel.inChannel(channel) || event.Message.Subtype == "thread_broadcast" {
			count++
		}
	}
	return count
}
