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

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
)

// heard is an event on a person's page.
type heard struct {
	event   string
	Text    string // of a notice
	Channel string
	Op      string // of a modal: open, update or close
	View    view
	Message struct {
		TS        string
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
	Title  json.RawMessage
	Blocks json.RawMessage
}

// lane is a place where messages appear. Messages in one lane arrive in order. Messages in different lanes do not, because
// dbbot sends them independently.
type lane string

const (
	alone    lane = "alone"    // in a channel, visible to one person
	everyone lane = "everyone" // in a channel, visible to everyone
	inThread lane = "in the thread"
	directly lane = "directly" // in the person's direct messages with the bot
	slackbot lane = "slackbot"
	inForm   lane = "in a form"
	atHome   lane = "at home"
)

func (h heard) lane() lane {
	switch {
	case h.event == "notice":
		return slackbot
	case h.event == "view":
		return inForm
	case h.event == "home":
		return atHome
	case h.Message.Ephemeral:
		return alone
	case strings.HasPrefix(h.Message.Channel, "D"):
		return directly
	case h.Message.Thread != "" && h.Message.Thread != h.Message.TS:
		return inThread.of(h.Message.Channel)
	}
	return everyone.of(h.Message.Channel)
}

// of returns the lane for one channel.
func (l lane) of(channel string) lane { return l + " of " + lane(channel) }

// said returns the text that a person reads.
func (h heard) said() string {
	switch h.event {
	case "notice":
		return readable(h.Text)
	case "view", "home":
		return wordsOf(h.View.Title) + "\n" + wordsOf(h.View.Blocks)
	}
	text := readable(h.Message.Text)
	for _, file := range h.Message.Files {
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

	mu    sync.Mutex
	heard map[lane][]heard // unexpected events from the bot or the workspace, oldest first
	more  chan struct{}    // closed and replaced when a new event arrives
	last  map[string]heard // the newest state of each message, for its buttons
	seen  []string         // messages in the order of their last change
	home  view
	form  view
}

// listen opens a page and reads its events until the test ends.
func (w *world) listen(t testing.TB, user string) *listener {
	t.Helper()
	l := &listener{
		world: w, user: user, fence: make(chan string, 10), changed: make(chan struct{}, 100),
		heard: map[lane][]heard{}, more: make(chan struct{}), last: map[string]heard{},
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
			l.hear(event, data)
		}
	}
}

func (l *listener) hear(event, data string) {
	h := heard{event: event}
	if json.Unmarshal([]byte(data), &h) != nil {
		return
	}
	switch {
	case event == "app":
		l.changed <- struct{}{}
	case event == "message" && h.Message.User == l.user:
		l.fence <- h.Message.Text
	case l.pressed.Load() != nil && slow.MatchString(h.said()):
		go l.pressAgain()
	case strings.Contains(h.Message.Text, "dbbot-checkpoint-v1"): // checkpoints appear at their own time, whatever the conversation is about
	case event == "notice", event == "home", event == "view", (event == "message" || event == "changed") && h.Message.User == l.world.bot:
		l.keep(h)
	}
}

func (l *listener) keep(h heard) {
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
		if known && h.event == "changed" && h.lane() != alone && before.said() == h.said() { // the card was updated without a change
			return
		}
	}
	l.heard[h.lane()] = append(l.heard[h.lane()], h)
	close(l.more)
	l.more = make(chan struct{})
}

// next waits for the next new message in a lane, or for the next change of an earlier one. The two are independent.
func (l *listener) next(t testing.TB, where lane, again bool, line string) heard {
	t.Helper()
	late := time.After(programtest.WaitTimeout)
	for {
		l.mu.Lock()
		more, waiting := l.more, l.heard[where]
		if i := slices.IndexFunc(waiting, func(h heard) bool { return (h.event == "changed") == again }); i >= 0 {
			next := waiting[i]
			l.heard[where] = slices.Delete(waiting, i, i+1)
			l.mu.Unlock()
			return next
		}
		l.mu.Unlock()
		select {
		case <-more:
		case <-late:
			t.Fatalf("%s\nnothing came within %v, but %+v; dbbot's log:\n%s", line, programtest.WaitTimeout, waiting, l.world.log)
		}
	}
}

// finally waits until a message has the wanted text, however often it changes before.
func (l *listener) finally(t testing.TB, where lane, line, want string) {
	t.Helper()
	late, last := time.After(programtest.WaitTimeout), "nothing"
	for {
		l.mu.Lock()
		more, waiting := l.more, l.heard[where]
		l.heard[where] = nil
		l.mu.Unlock()
		for i, h := range waiting {
			if last = h.said(); matches(last, want) {
				l.putBack(where, waiting[i+1:])
				return
			}
		}
		select {
		case <-more:
		case <-late:
			t.Fatalf("%s\n--- said last ---\n%s\n--- wanted ---\n%s\ndbbot's log:\n%s", line, last, want, l.world.log)
		}
	}
}

func (l *listener) putBack(where lane, rest []heard) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.heard[where] = append(rest, l.heard[where]...)
}

// unexpected returns the first event that no line of the conversation expects. It ignores updates of the home tab.
func (l *listener) unexpected() (heard, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for where, waiting := range l.heard {
		if len(waiting) > 0 && where != atHome {
			return waiting[0], true
		}
	}
	return heard{}, false
}

// pending returns an unexpected event. To be sure that earlier events have arrived, the person first writes a message and
// waits for it, because the events of a page arrive in order.
func (l *listener) pending(t testing.TB) (heard, bool) {
	t.Helper()
	word := fmt.Sprintf("fence %d", time.Now().UnixNano())
	channels := l.world.boot(t, l.user).Channels
	if len(channels) == 0 {
		return heard{}, false
	}
	l.world.page(t, "say", map[string]any{"as": l.user, "channel": channels[0].ID, "text": word}, nil)
	for {
		select {
		case text := <-l.fence:
			if text != word {
				continue
			}
			return l.unexpected()
		case <-time.After(programtest.WaitTimeout):
			t.Fatal("the fence did not come back")
		}
	}
}
