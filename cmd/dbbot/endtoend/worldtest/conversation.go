package worldtest

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

type Conversation struct {
	T       *testing.T
	World   *World
	Channel string
	thread  string
	Line    string
	people  map[string]*Listener

	Sessions  map[string]*Transaction
	stateConn *pgx.Conn // PollState opens it

	SuspendDatabases func() // set by playAfterInit
}

// NewConversation begins a conversation in #orders.
func NewConversation(t *testing.T, w *World) *Conversation {
	return &Conversation{
		T:        t,
		World:    w,
		Channel:  OrdersChannel,
		Line:     t.Name(),
		people:   map[string]*Listener{},
		Sessions: map[string]*Transaction{},
	}
}

// ContinueInSubtest lets a subtest use the conversation. People open their pages again.
func (c *Conversation) ContinueInSubtest(t *testing.T) {
	c.T = t
	c.people = map[string]*Listener{}
}

type stepKind struct {
	pattern *regexp.Regexp
	run     func(c *Conversation, words []string)
}

var stepKinds = []stepKind{
	{regexp.MustCompile(`^in (#[\w-]+)$`), func(c *Conversation, w []string) {
		c.Channel, c.thread = c.World.findChannelID(c.T, w[1]), ""
	}},
	{regexp.MustCompile(`^in a thread$`), func(c *Conversation, _ []string) { c.thread = c.startThread() }},
	{
		regexp.MustCompile(`(?s)^in the thread of the alert "(.*?)": (.*)$`),
		func(c *Conversation, w []string) { c.thread = c.postAlert(w[1], w[2]) },
	},
	{regexp.MustCompile(`^out of the thread$`), func(c *Conversation, _ []string) { c.thread = "" }},
	{regexp.MustCompile(`(?s)^(\w+)> (.*)$`), func(c *Conversation, w []string) { c.SendMessage(w[1], w[2]) }},
	{regexp.MustCompile(`^(\w+) clicks ([\w {}…]+?)( at home)?$`), func(c *Conversation, w []string) {
		c.ClickButton(w[1], w[2], w[3] != "")
	}},
	{regexp.MustCompile(`^(\w+) opens the home tab$`), func(c *Conversation, w []string) { c.openHomeTab(w[1]) }},
	{regexp.MustCompile(`(?s)^(\w+) writes: (.*)$`), func(c *Conversation, w []string) { c.SubmitForm(w[1], w[2]) }},
	{regexp.MustCompile(`^(\w+) sends the form$`), func(c *Conversation, w []string) { c.SubmitForm(w[1], "") }},
	{regexp.MustCompile(`^(\w+) hears nothing$`), func(c *Conversation, w []string) { c.ExpectNoMessage(w[1]) }},
	{
		regexp.MustCompile(`(?s)^bot to everyone( in the thread)?(, again|, finally)?: (.*)$`),
		func(c *Conversation, w []string) {
			c.expectMessageForAll(w[1], w[2], w[3])
		},
	},
	{
		regexp.MustCompile(`(?s)^bot to (\w+)( directly| in the thread| in a form| at home)?` +
			`(, again|, finally)?: (.*)$`),
		func(c *Conversation, w []string) {
			c.ExpectMessage(w[1], cmp.Or(Lane(strings.TrimSpace(w[2])), LanePrivate), w[3], w[4])
		},
	},
	{regexp.MustCompile(`(?s)^(\w+) scrolls up to: (.*)$`), (*Conversation).expectEarlierMessage},
	{regexp.MustCompile(`(?s)^slackbot to (\w+): (.*)$`), func(c *Conversation, w []string) {
		c.ExpectMessage(w[1], laneSlackbot, "", w[2])
	}},
	{regexp.MustCompile(`^a session of (\w+), called (\w+)$`), func(c *Conversation, w []string) {
		c.Sessions[w[2]] = c.startSession(w[1])
	}},
	{regexp.MustCompile(`^somebody waits for (\w+)$`), func(c *Conversation, w []string) {
		c.Sessions[w[1]].blockOtherSession(c)
	}},
	{regexp.MustCompile(`(?s)^the file ([\w./]+): (.*)$`), func(c *Conversation, w []string) {
		c.World.Shop.WriteFile(c.T, w[1], w[2])
	}},
	{regexp.MustCompile(`^the file ([\w./]+) is gone$`), func(c *Conversation, w []string) {
		c.removeMigrationFile(w[1])
	}},
	{regexp.MustCompile(`^somebody merges "(.*)"$`), func(c *Conversation, w []string) {
		c.World.Shop.Commit(c.T, w[1])
	}},
	{regexp.MustCompile(`^a build of it is ready$`), func(c *Conversation, _ []string) {
		c.World.Vercel.Deploy(c.World.Shop.NewestBuild(c.T))
	}},
	{regexp.MustCompile(`^visitors get "(.*)"$`), func(c *Conversation, w []string) {
		isLive := func() bool { return c.World.Vercel.Live().Message == w[1] }
		if !clustertest.Poll(c.T.Context(), programtest.WaitTimeout, isLive) {
			c.T.Errorf("%s\nlive build = %s, want %s", c.Line, c.World.Vercel.Live().Message, w[1])
		}
	}},
	{regexp.MustCompile(`^ana merges "(.*)"$`), func(c *Conversation, w []string) {
		c.World.Shop.Commit(c.T, w[1], "--author=Ana <ana@example.com>")
	}},
	{regexp.MustCompile(`^the branch (\w+) has "(.*)"$`), func(c *Conversation, w []string) {
		c.World.Shop.CommitOnBranch(c.T, w[1], w[2])
	}},
	{regexp.MustCompile(`^the repository is (away|there)$`), func(c *Conversation, w []string) {
		c.World.Shop.MoveRepository(c.T, w[1])
	}},
	{regexp.MustCompile(`^the shop runs: (.*)$`), func(c *Conversation, w []string) { c.ExecInShop(w[1]) }},
	{regexp.MustCompile(`^the shop runs (\d+) times: (.*)$`), func(c *Conversation, w []string) {
		c.RepeatInShop(w[1], w[2])
	}},
	{regexp.MustCompile(`^(\d+) minutes pass since the changes$`), func(c *Conversation, w []string) {
		c.backdateChanges(w[1])
	}},
	{regexp.MustCompile(`^the shop says (.*?) to: (.*)$`), func(c *Conversation, w []string) {
		c.expectShopValue(w[1], w[2])
	}},
	{regexp.MustCompile(`^(\d+ \w+) pass for "(.*)"$`), func(c *Conversation, w []string) {
		c.backdateTask(w[2], w[1])
	}},
	{regexp.MustCompile(`^the databases are suspended$`), func(c *Conversation, _ []string) { c.SuspendDatabases() }},
	{regexp.MustCompile(`^the clock stands still$`), func(c *Conversation, _ []string) { c.StopClock() }},
	{regexp.MustCompile(`^minutes pass until (.*)$`), func(c *Conversation, w []string) {
		c.AdvanceUntilAlarmState(w[1])
	}},
	{regexp.MustCompile(`^an hour passes$`), func(c *Conversation, _ []string) { c.AdvanceClock(time.Hour) }},
	{regexp.MustCompile(`^the newest card is deleted$`), func(c *Conversation, _ []string) { c.deleteCard() }},
	{regexp.MustCompile(`^(\w+) reads (\w+)$`), func(c *Conversation, w []string) { c.Sessions[w[1]].read(c, w[2]) }},
	{regexp.MustCompile(`^(\w+) lets go$`), func(c *Conversation, w []string) { c.Sessions[w[1]].commit(c) }},
	{regexp.MustCompile(`^a minute begins$`), func(c *Conversation, _ []string) { c.RunSchedulerTick() }},
	{regexp.MustCompile(`^(\w+) is (gone|there)$`), func(c *Conversation, w []string) {
		c.Sessions[w[1]].expectPresence(c, w[2])
	}},
}

func (c *Conversation) PlayFile(file string) {
	c.T.Helper()
	for _, step := range ReadSteps(c.T, file) {
		c.Line = fmt.Sprintf("%s:%d: %s", file, step.Line, step.Text)
		c.ResetRateLimits()
		c.PlayStep(c.ExpandPlaceholders(step.Text))
	}
}

// ResetRateLimits forgets how many commands people have sent, because a script types faster than dbbot allows a person.
func (c *Conversation) ResetRateLimits() {
	if c.World.redis == nil {
		return
	}

	for _, key := range c.World.redis.Keys() {
		if strings.HasPrefix(key, "rate:") {
			c.World.redis.Del(key)
		}
	}
}

func (c *Conversation) PlayStep(text string) {
	c.T.Helper()
	for _, v := range stepKinds {
		if words := v.pattern.FindStringSubmatch(text); words != nil {
			v.run(c, words)
			return
		}
	}
	c.T.Fatalf("%s\nunknown step: see the comment in conversation_test.go", c.Line)
}

// Person returns a person's listener. The first call opens the person's page.
func (c *Conversation) Person(name string) *Listener {
	c.T.Helper()
	if c.people[name] == nil {
		c.people[name] = c.World.OpenListener(c.T, userID(name))
	}
	return c.people[name]
}

func userID(name string) string { return "U0" + strings.ToUpper(name) }

func (c *Conversation) startThread() string {
	c.T.Helper()
	var answer struct{ TS string }
	c.World.CallPage(c.T, "say",
		map[string]any{"as": userID("ana"), "channel": c.Channel, "text": "How is it going here?"}, &answer)
	return answer.TS
}

func (c *Conversation) SendMessage(name, text string) {
	c.T.Helper()
	c.Person(name)
	text = strings.ReplaceAll(text, "@dbbot", "<@U0DBBOT>")
	c.World.CallPage(c.T, "say", map[string]any{
		"as": userID(name), "channel": c.Channel, "thread_ts": c.thread, "text": text,
	}, nil)
}

func (c *Conversation) ClickButton(name, button string, home bool) {
	c.T.Helper()
	find := c.Person(name).FindButton
	if home {
		find = c.Person(name).findHomeButton
	}

	var press map[string]any
	hasButton := func() bool { // a card gets its button Approve only after the file with its plan is posted
		press = find(button)
		return press != nil
	}
	if !clustertest.Poll(c.T.Context(), programtest.WaitTimeout, hasButton) {
		c.T.Fatalf("%s\n%s sees no such button", c.Line, name)
	}
	press["as"], press["state"] = userID(name), map[string]any{}
	c.Person(name).pressed.Store(&press)
	c.Person(name).sentText.Store(nil)
	c.Person(name).repeatedText.Store(nil)
	c.World.CallPage(c.T, "action", press, nil)
}

func (c *Conversation) openHomeTab(name string) {
	c.T.Helper()
	c.Person(name)
	c.World.CallPage(c.T, "home", map[string]any{"as": userID(name)}, nil)
}

// SubmitForm fills in the only field of the open form and sends it. If the form shows an error below the field, the
// person reads the error as its text.
func (c *Conversation) SubmitForm(name, text string) {
	c.T.Helper()
	c.Person(name).submit(c.T, c.Line, text)
}

// ExpectMessage checks what a person reads: the next message, the new text of an earlier one, or the final text.
func (c *Conversation) ExpectMessage(name string, where Lane, how, want string) {
	c.T.Helper()
	if where == LaneChannel || where == LaneThread {
		where = where.InChannel(c.Channel)
	}
	if how == ", finally" {
		c.Person(name).WaitForText(c.T, where, c.Line, want)
		return
	}
	event := c.Person(name).WaitForNext(c.T, where, how == ", again", c.Line)
	if got := event.ShownText(); !MatchesPattern(got, want) {
		c.T.Errorf("%s\n--- said ---\n%s\n--- wanted ---\n%s", c.Line, got, want)
	}
}

// expectMessageForAll is ExpectMessage for all people who are in the channel and take part in the conversation.
func (c *Conversation) expectMessageForAll(where, how, want string) {
	c.T.Helper()
	for name := range c.people {
		if c.World.inChannel(c.T, userID(name), c.Channel) {
			c.ExpectMessage(name, cmp.Or(Lane(strings.TrimSpace(where)), LaneChannel), how, want)
		}
	}
}

// expectEarlierMessage takes the words of its step.
func (c *Conversation) expectEarlierMessage(words []string) {
	hasMessage := func() bool { return c.Person(words[1]).HasMessage(words[2]) }
	if !clustertest.Poll(c.T.Context(), programtest.WaitTimeout, hasMessage) {
		c.T.Errorf("%s\nno message has that text", c.Line)
	}
}

func (c *Conversation) ExpectNoMessage(name string) {
	c.T.Helper()
	if event, any := c.Person(name).findUnexpected(c.T); any {
		c.T.Errorf("%s\nwant no message for %s, got: %s", c.Line, name, event.ShownText())
	}
}

func (c *Conversation) ExpectNoMoreMessages() {
	c.T.Helper()
	c.Line = "at the end"
	for name := range c.people {
		c.ExpectNoMessage(name)
	}
}

const OrdersChannel = "C0ORDERS"

func (c *Conversation) PlaySteps(steps ...string) {
	c.T.Helper()
	for _, c.Line = range steps {
		c.PlayStep(c.Line)
	}
}
