package worldtest

import (
	"bufio"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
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

// PageEvent is an event on a person's page.
type PageEvent struct {
	event   string
	Text    string // of a notice
	Channel string
	Op      string // of a modal: open, update or close
	View    View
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

// View is a modal or a home tab.
type View struct {
	ID     string
	Title  struct{ Text string }
	Blocks json.RawMessage
}

// Lane is a place where messages appear. Messages in one lane arrive in order. Messages in different lanes do not,
// because dbbot sends them independently.
type Lane string

const (
	LanePrivate  Lane = "alone"    // in a channel, visible to one person
	LaneChannel  Lane = "everyone" // in a channel, visible to everyone
	LaneThread   Lane = "in the thread"
	laneDirect   Lane = "directly" // in the person's direct messages with the bot
	laneSlackbot Lane = "slackbot"
	LaneForm     Lane = "in a form"
	laneHome     Lane = "at home"
)

func (p PageEvent) lane() Lane {
	switch {
	case p.event == "notice":
		return laneSlackbot
	case p.event == "view":
		return LaneForm
	case p.event == "home":
		return laneHome
	case p.Message.Ephemeral:
		return LanePrivate
	case strings.HasPrefix(p.Message.Channel, "D"):
		return laneDirect
	case p.Message.Thread != "" && p.Message.Thread != p.Message.TS:
		return LaneThread.InChannel(p.Message.Channel)
	}
	return LaneChannel.InChannel(p.Message.Channel)
}

// InChannel returns the lane for one channel.
func (l Lane) InChannel(channel string) Lane { return l + " of " + Lane(channel) }

// ShownText returns the text that a person reads.
func (p PageEvent) ShownText() string {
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

// Listener is the open page of one person.
type Listener struct {
	world   *World
	user    string
	fence   chan string   // texts that this person wrote
	changed chan struct{} // signals that a socket of the app was opened or closed
	sockets int
	pressed atomic.Pointer[map[string]any] // the last press of a button, as the page sent it

	sentText     atomic.Pointer[string] // of the form that was sent after that press
	repeatedText atomic.Pointer[string] // for the form that a repeated press opens

	waitingMessages sync.Map // their timestamps; an answer that replaces one counts as a new message
	lastWaitingText atomic.Value

	mu      sync.Mutex
	queued  map[Lane][]PageEvent // unexpected events from the bot or the workspace, oldest first
	arrived chan struct{}        // closed and replaced when a new event arrives
	last    map[string]PageEvent // the newest state of each message, for its buttons
	seen    []string             // messages in the order of their last change
	home    View
	form    View
}

// OpenListener opens a page and reads its events until the test ends.
func (w *World) OpenListener(t testing.TB, user string) *Listener {
	t.Helper()
	l := &Listener{
		world: w, user: user, fence: make(chan string, 10), changed: make(chan struct{}, 100),
		queued: map[Lane][]PageEvent{}, arrived: make(chan struct{}), last: map[string]PageEvent{},
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, w.Base+"/page/stream?as="+user, nil)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { answer.Body.Close() })
	t.Cleanup(func() {
		if t.Failed() {
			l.logUnreadEvents(t)
		}
	})

	go l.read(bufio.NewScanner(answer.Body))
	return l
}

// logUnreadEvents shows what no step has read, such as the refusal of a click while another person waits for the card.
func (l *Listener) logUnreadEvents(t testing.TB) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for where, events := range l.queued {
		if len(events) > 0 && where != laneHome {
			t.Logf("last unread message for %s (%s):\n%s", l.user, where, events[len(events)-1].ShownText())
		}
	}
}

func (l *Listener) read(lines *bufio.Scanner) {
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

func (l *Listener) handleEvent(event, data string) {
	h := PageEvent{event: event}
	if json.Unmarshal([]byte(data), &h) != nil {
		return
	}
	switch {
	case event == "app":
		l.changed <- struct{}{}
	case event == "message" && h.Message.User == l.user:
		l.fence <- h.Message.Text
	case l.pressed.Load() != nil && retryMessagePattern.MatchString(h.ShownText()):
		go l.pressAgain()
	case event == "view" && h.Op == "open" && l.repeatedText.Load() != nil:
		if text := l.repeatedText.Swap(nil); text != nil {
			go l.submitAgain(h.View, *text)
		}
	// Checkpoints appear at their own time, whatever the conversation is about.
	case strings.Contains(h.ShownText(), "dbbot-checkpoint-v1"):
	case strings.Contains(h.ShownText(), clock.CheckpointThreadText):
	// These come only if the database is distant or the machine is busy.
	case strings.HasSuffix(h.ShownText(), bot.PostedText):
	case strings.Contains(h.ShownText(), bot.WaitingText):
		l.lastWaitingText.Store(h.ShownText())
		if event == "message" {
			l.waitingMessages.Store(h.Message.TS, true)
		}
	case event == "notice", event == "home", event == "view",
		(event == "message" || event == "changed") && h.Message.User == l.world.Bot:
		if _, replacesWaiting := l.waitingMessages.LoadAndDelete(h.Message.TS); replacesWaiting {
			h.event = "message"
		}
		l.storeEvent(h)
	}
}

// undoneCardPattern matches the card of an undone migration. It changes in no fixed order with that of the undo.
var undoneCardPattern = regexp.MustCompile(`(undid|returned the values from before) .* on .* with request #`)

// HasMessage reports whether a message has the wanted text now.
func (l *Listener) HasMessage(want string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	matches := func(h PageEvent) bool { return MatchesPattern(h.ShownText(), want) }
	return slices.ContainsFunc(slices.Collect(maps.Values(l.last)), matches)
}

// TakeWaitingText returns the newest message that a complete answer follows, or "" if none came since the last call.
func (l *Listener) TakeWaitingText() string {
	text, _ := l.lastWaitingText.Swap("").(string)
	return text
}

func (l *Listener) storeEvent(h PageEvent) {
	l.world.Transcript.Add(formatScreen(h))

	l.mu.Lock()
	defer l.mu.Unlock()
	switch h.event {
	case "home":
		l.home = h.View
	case "view":
		l.form = h.View
		if h.Op == "close" {
			l.form = View{}
			return
		}
	case "message", "changed":
		before, known := l.last[h.Message.TS]
		l.last[h.Message.TS] = h
		l.seen = append(l.seen, h.Message.TS)
		// The card was updated without a change.
		if known && h.event == "changed" && h.lane() != LanePrivate && before.ShownText() == h.ShownText() {
			return
		}
		if h.event == "changed" && undoneCardPattern.MatchString(h.ShownText()) {
			return
		}
	}
	l.queued[h.lane()] = append(l.queued[h.lane()], h)
	close(l.arrived)
	l.arrived = make(chan struct{})
}

// WaitForNext waits for the next new message in a lane, or for the next change of an earlier one. The two are
// independent.
func (l *Listener) WaitForNext(t testing.TB, where Lane, again bool, line string) PageEvent {
	t.Helper()
	late := time.After(programtest.WaitTimeout)
	for {
		l.mu.Lock()
		more, waiting := l.arrived, l.queued[where]
		if i := slices.IndexFunc(waiting, func(h PageEvent) bool { return (h.event == "changed") == again }); i >= 0 {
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
				line, programtest.WaitTimeout, waiting, l.world.Log)
		}
	}
}

// WaitForText waits until a message has the wanted text, however often it changes before. It returns that message.
func (l *Listener) WaitForText(t testing.TB, where Lane, line, want string) PageEvent {
	t.Helper()
	late, last := time.After(programtest.WaitTimeout), "nothing"
	for {
		l.mu.Lock()
		more, waiting := l.arrived, l.queued[where]
		l.queued[where] = nil
		l.mu.Unlock()
		for i, h := range waiting {
			if last = h.ShownText(); MatchesPattern(last, want) {
				l.requeueEvents(where, waiting[i+1:])
				return h
			}
		}
		select {
		case <-more:
		case <-late:
			t.Fatalf("%s\n--- said last ---\n%s\n--- wanted ---\n%s\ndbbot's log:\n%s", line, last, want, l.world.Log)
		}
	}
}

func (l *Listener) requeueEvents(where Lane, rest []PageEvent) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queued[where] = append(rest, l.queued[where]...)
}

// firstUnexpected returns the first event that no line of the conversation expects. It ignores updates of the home tab.
func (l *Listener) firstUnexpected() (PageEvent, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for where, waiting := range l.queued {
		if len(waiting) > 0 && where != laneHome {
			return waiting[0], true
		}
	}
	return PageEvent{}, false
}

// findUnexpected returns an unexpected event. To be sure that earlier events have arrived, the person first writes a message and
// waits for it, because the events of a page arrive in order.
func (l *Listener) findUnexpected(t testing.TB) (PageEvent, bool) {
	t.Helper()
	word := fmt.Sprintf("fence %d", time.Now().UnixNano())
	channels := l.world.fetchBootData(t, l.user).Channels
	if len(channels) == 0 {
		return PageEvent{}, false
	}
	l.world.CallPage(t, "say", map[string]any{"as": l.user, "channel": channels[0].ID, "text": word}, nil)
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

// CountMessages includes replies that were also sent to the channel.
func (l *Listener) CountMessages(channel string) (count int) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, event := range l.last {
		if event.lane() == LaneChannel.InChannel(channel) || event.Message.Subtype == "thread_broadcast" {
			count++
		}
	}
	return count
}

func (l *Listener) HasNewMessage(where Lane) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.queued[where], func(h PageEvent) bool { return h.event != "changed" })
}
