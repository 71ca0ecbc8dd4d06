package endtoend

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
)

// Conversations are the files testdata/*.txt: people of different roles talk to dbbot through the whole wiring and the
// local workspace. A line is one of
//
//	# a comment                        in #orders | in a thread | out of the thread
//	ana> what she types                ana clicks Refresh | lee clicks Approve at home
//	lee opens the home tab             lee writes: what goes into the form that is open | lee sends the form
//	bot to ana: what she alone reads   bot to ana, again: what her message has become
//	bot to everyone: …                 bot to everyone, again: …
//	bot to ana, finally: …             what it says in the end, however often it changes until then
//	bot to ana directly: …             bot to ana in the thread: … | in a form: … | at home: …
//	slackbot to ana: …                 gus hears nothing
//	a session of orders, called bob    bob is gone | bob is there; {bob} in any text is its pid
//	somebody waits for bob             bob lets go             the newest card is deleted
//	minutes pass until something is wrong | minutes pass until it is good again | minutes pass until all is well | an hour passes
//
// and, in those about migrations (migrate_*.txt), backups (backup_*.txt) and indexes, which have a database, a folder and a
// store of their own,
//
//	the file 000007_x.up.sql: its text       the file 000007_x.up.sql is gone
//	somebody merges "Gift notes" | ana merges "Gift notes"              the branch gifts has "Gift notes"         the repository is away | there
//	a build of it is ready                   visitors get "Gift notes"
//	the shop runs: SQL                       the shop says 5 to: SQL
//	the shop runs 200 times: SQL             30 minutes pass since the changes
//	{shop} in any text is what its database is called on the server, {slow} the id of its slowest statement, {today} the date,
//	{copy} the newest copy of the database trial
//	2 days pass for "backup shop"            a minute begins | the clock stands still         the databases are suspended
//
// With such a database, background checks run only when a line asks for them.
//
// Lines that begin with four spaces go on with the text above. "…" stands for anything, on one line or several. A text is
// what a person sees, without the buttons. Details changes an answer ("again"), and Show plan brings a new private message.
//
// Those that are about sharing are held with two instances of dbbot that share PostgreSQL and Redis, all others with one;
// with DBBOT_TEST_ALL=1 all are held with both. Where one instance migrates or backs up, it reaches PostgreSQL through the
// front door of a managed service.
func TestScriptedSlackConversationsGetExpectedReplies(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no conversations found", err)
	}
	for _, file := range files {
		for _, instances := range instanceCounts(filepath.Base(file)) {
			name := fmt.Sprintf("%s/%d", strings.TrimSuffix(filepath.Base(file), ".txt"), instances)
			t.Run(name, func(t *testing.T) {
				if slices.Contains(nightlyConversations, name) {
					clustertest.SkipUnlessNightly(t)
				}
				t.Parallel()
				if !slices.Contains(inShortMode, filepath.Base(file)) {
					testkit.SkipIfShort(t)
				}
				databases := programtest.TakeDatabases(t)
				with := conversationWorld(t, filepath.Base(file), databases, instances)
				c := newConversation(t, newWorld(t, databases, instances, with, func(w *world) {
					if strings.HasPrefix(file, "testdata/merge_") { // dbbot checks merged migrations every minute
						w.startWithStoppedClock(t)
					}
					if instances == 1 && w.shop.Database != "" {
						w.useManagedProxy(t)
					}
				}))
				if c.world.shop.Database != "" {
					c.stopClock() // after the first check, which records the shop's schema
				}
				c.playFile(file)
				c.expectNoMoreMessages()
			})
		}
	}
}

// withTwoInstances lists the conversations with two instances. In them, one instance continues what the other one began: a click, a
// form, the home tab or the scheduler.
var withTwoInstances = []string{
	"backup_schedule.txt", "expired.txt", "first_answer.txt", "inbox.txt", "migrate_up.txt", "rejected.txt", "terminate.txt", "watch.txt",
}

// inShortMode lists the conversations that also run with -short: the status and other questions, an approved
// migration, and a backup with its restore.
var inShortMode = []string{
	"activity.txt", "audit.txt", "backup_restore.txt", "first_answer.txt", "health.txt", "migrate_up.txt", "other_words.txt",
	"terminate.txt",
}

// withOneAndTwoInstances lists the conversations that also run with one instance, because two instances could hide each other's faults in
// reminders, expiry and alarms.
var withOneAndTwoInstances = []string{"expired.txt", "watch.txt"}

// nightlyConversations are long, and others find the same faults.
var nightlyConversations = []string{
	"expired/2", "watch/2", // they always run with one instance
	"backup_schedule/2", // ops/job runs periodic work once, and backup_quiet and backup_late test the schedule
}

func instanceCounts(file string) []int {
	switch {
	case clustertest.WantsAllTests() || slices.Contains(withOneAndTwoInstances, file):
		return []int{1, 2}
	case slices.Contains(withTwoInstances, file):
		return []int{2}
	}
	return []int{1}
}

type conversation struct {
	t       *testing.T
	world   *world
	channel string
	thread  string
	line    string
	people  map[string]*listener

	sessions  map[string]*transaction
	stateConn *pgx.Conn // pollState opens it

	suspendDatabases func() // set by playAfterInit
}

// newConversation begins a conversation in #orders.
func newConversation(t *testing.T, w *world) *conversation {
	return &conversation{
		t:        t,
		world:    w,
		channel:  ordersChannel,
		line:     t.Name(),
		people:   map[string]*listener{},
		sessions: map[string]*transaction{},
	}
}

// continueInSubtest lets a subtest use the conversation. People open their pages again.
func (c *conversation) continueInSubtest(t *testing.T) {
	c.t = t
	c.people = map[string]*listener{}
}

type stepKind struct {
	pattern *regexp.Regexp
	run     func(c *conversation, words []string)
}

var stepKinds = []stepKind{
	{regexp.MustCompile(`^in (#[\w-]+)$`), func(c *conversation, w []string) { c.channel, c.thread = c.world.findChannelID(c.t, w[1]), "" }},
	{regexp.MustCompile(`^in a thread$`), func(c *conversation, _ []string) { c.thread = c.startThread() }},
	{regexp.MustCompile(`^out of the thread$`), func(c *conversation, _ []string) { c.thread = "" }},
	{regexp.MustCompile(`(?s)^(\w+)> (.*)$`), func(c *conversation, w []string) { c.sendMessage(w[1], w[2]) }},
	{regexp.MustCompile(`^(\w+) clicks ([\w {}…]+?)( at home)?$`), func(c *conversation, w []string) { c.clickButton(w[1], w[2], w[3] != "") }},
	{regexp.MustCompile(`^(\w+) opens the home tab$`), func(c *conversation, w []string) { c.openHomeTab(w[1]) }},
	{regexp.MustCompile(`(?s)^(\w+) writes: (.*)$`), func(c *conversation, w []string) { c.submitForm(w[1], w[2]) }},
	{regexp.MustCompile(`^(\w+) sends the form$`), func(c *conversation, w []string) { c.submitForm(w[1], "") }},
	{regexp.MustCompile(`^(\w+) hears nothing$`), func(c *conversation, w []string) { c.expectNoMessage(w[1]) }},
	{regexp.MustCompile(`(?s)^bot to everyone( in the thread)?(, again|, finally)?: (.*)$`), func(c *conversation, w []string) { c.expectMessageForAll(w[1], w[2], w[3]) }},
	{regexp.MustCompile(`(?s)^bot to (\w+)( directly| in the thread| in a form| at home)?(, again|, finally)?: (.*)$`), func(c *conversation, w []string) {
		c.expectMessage(w[1], cmp.Or(lane(strings.TrimSpace(w[2])), lanePrivate), w[3], w[4])
	}},
	{regexp.MustCompile(`(?s)^slackbot to (\w+): (.*)$`), func(c *conversation, w []string) { c.expectMessage(w[1], laneSlackbot, "", w[2]) }},
	{regexp.MustCompile(`^a session of (\w+), called (\w+)$`), func(c *conversation, w []string) { c.sessions[w[2]] = c.startSession(w[1]) }},
	{regexp.MustCompile(`^somebody waits for (\w+)$`), func(c *conversation, w []string) { c.sessions[w[1]].blockOtherSession(c) }},
	{regexp.MustCompile(`(?s)^the file ([\w./]+): (.*)$`), func(c *conversation, w []string) { c.world.shop.WriteFile(c.t, w[1], w[2]) }},
	{regexp.MustCompile(`^the file ([\w./]+) is gone$`), func(c *conversation, w []string) { c.removeMigrationFile(w[1]) }},
	{regexp.MustCompile(`^somebody merges "(.*)"$`), func(c *conversation, w []string) { c.world.shop.Commit(c.t, w[1]) }},
	{regexp.MustCompile(`^a build of it is ready$`), func(c *conversation, _ []string) { c.world.Vercel.Deploy(c.world.shop.NewestBuild(c.t)) }},
	{regexp.MustCompile(`^visitors get "(.*)"$`), func(c *conversation, w []string) {
		if live := c.world.Vercel.Live().Message; live != w[1] {
			c.t.Errorf("%s\nlive build = %s, want %s", c.line, live, w[1])
		}
	}},
	{regexp.MustCompile(`^ana merges "(.*)"$`), func(c *conversation, w []string) { c.world.shop.Commit(c.t, w[1], "--author=Ana <ana@example.com>") }},
	{regexp.MustCompile(`^the branch (\w+) has "(.*)"$`), func(c *conversation, w []string) { c.world.shop.CommitOnBranch(c.t, w[1], w[2]) }},
	{regexp.MustCompile(`^the repository is (away|there)$`), func(c *conversation, w []string) { c.world.shop.MoveRepository(c.t, w[1]) }},
	{regexp.MustCompile(`^the shop runs: (.*)$`), func(c *conversation, w []string) { c.execInShop(w[1]) }},
	{regexp.MustCompile(`^the shop runs (\d+) times: (.*)$`), func(c *conversation, w []string) { c.repeatInShop(w[1], w[2]) }},
	{regexp.MustCompile(`^(\d+) minutes pass since the changes$`), func(c *conversation, w []string) { c.backdateChanges(w[1]) }},
	{regexp.MustCompile(`^the shop says (.*?) to: (.*)$`), func(c *conversation, w []string) { c.expectShopValue(w[1], w[2]) }},
	{regexp.MustCompile(`^(\d+ \w+) pass for "(.*)"$`), func(c *conversation, w []string) { c.backdateTask(w[2], w[1]) }},
	{regexp.MustCompile(`^the databases are suspended$`), func(c *conversation, _ []string) { c.suspendDatabases() }},
	{regexp.MustCompile(`^the clock stands still$`), func(c *conversation, _ []string) { c.stopClock() }},
	{regexp.MustCompile(`^minutes pass until (.*)$`), func(c *conversation, w []string) { c.advanceUntilAlarmState(w[1]) }},
	{regexp.MustCompile(`^an hour passes$`), func(c *conversation, _ []string) { c.advanceClock(time.Hour) }},
	{regexp.MustCompile(`^the newest card is deleted$`), func(c *conversation, _ []string) { c.deleteCard() }},
	{regexp.MustCompile(`^(\w+) lets go$`), func(c *conversation, w []string) { c.sessions[w[1]].commit(c) }},
	{regexp.MustCompile(`^a minute begins$`), func(c *conversation, _ []string) { c.runSchedulerTick() }},
	{regexp.MustCompile(`^(\w+) is (gone|there)$`), func(c *conversation, w []string) { c.sessions[w[1]].expectPresence(c, w[2]) }},
}

func (c *conversation) playFile(file string) {
	c.t.Helper()
	for _, step := range readSteps(c.t, file) {
		c.line = fmt.Sprintf("%s:%d: %s", file, step.line, step.text)
		c.resetRateLimits()
		c.playStep(c.expandPlaceholders(step.text))
	}
}

// resetRateLimits forgets how many commands people have sent, because a script types faster than dbbot allows a person.
func (c *conversation) resetRateLimits() {
	c.t.Helper()
	if c.world.redis == "" { // without an address, the client would connect to a Redis that is not the test's
		return
	}

	client := redis.NewClient(&redis.Options{Addr: strings.TrimPrefix(c.world.redis, "redis://")})
	defer client.Close()

	keys, err := client.Keys(c.t.Context(), "rate:*").Result()
	if err == nil && len(keys) > 0 {
		err = client.Del(c.t.Context(), keys...).Err()
	}
	if err != nil {
		c.t.Fatalf("%s\n%v", c.line, err)
	}
}

func (c *conversation) playStep(text string) {
	c.t.Helper()
	for _, v := range stepKinds {
		if words := v.pattern.FindStringSubmatch(text); words != nil {
			v.run(c, words)
			return
		}
	}
	c.t.Fatalf("%s\nunknown step: see the comment in conversation_test.go", c.line)
}

// person returns a person's listener. The first call opens the person's page.
func (c *conversation) person(name string) *listener {
	c.t.Helper()
	if c.people[name] == nil {
		c.people[name] = c.world.openListener(c.t, userID(name))
	}
	return c.people[name]
}

func userID(name string) string { return "U0" + strings.ToUpper(name) }

func (c *conversation) startThread() string {
	c.t.Helper()
	var answer struct{ TS string }
	c.world.callPage(c.t, "say", map[string]any{"as": userID("ana"), "channel": c.channel, "text": "How is it going here?"}, &answer)
	return answer.TS
}

func (c *conversation) sendMessage(name, text string) {
	c.t.Helper()
	c.person(name)
	text = strings.ReplaceAll(text, "@dbbot", "<@U0DBBOT>")
	c.world.callPage(c.t, "say", map[string]any{
		"as": userID(name), "channel": c.channel, "thread_ts": c.thread, "text": text,
	}, nil)
}

func (c *conversation) clickButton(name, button string, home bool) {
	c.t.Helper()
	find := c.person(name).findButton
	if home {
		find = c.person(name).findHomeButton
	}

	var press map[string]any
	hasButton := func() bool { // a card gets its button Approve only after the file with its plan is posted
		press = find(button)
		return press != nil
	}
	if !clustertest.Poll(c.t.Context(), programtest.WaitTimeout, hasButton) {
		c.t.Fatalf("%s\n%s sees no such button", c.line, name)
	}
	press["as"], press["state"] = userID(name), map[string]any{}
	c.person(name).pressed.Store(&press)
	c.person(name).sentText.Store(nil)
	c.person(name).repeatedText.Store(nil)
	c.world.callPage(c.t, "action", press, nil)
}

func (c *conversation) openHomeTab(name string) {
	c.t.Helper()
	c.person(name)
	c.world.callPage(c.t, "home", map[string]any{"as": userID(name)}, nil)
}

// submitForm fills in the only field of the open form and sends it. If the form shows an error below the field, the person reads
// the error as its text.
func (c *conversation) submitForm(name, text string) {
	c.t.Helper()
	c.person(name).submit(c.t, c.line, text)
}

// expectMessage checks what a person reads: the next message, the new text of an earlier one, or the final text.
func (c *conversation) expectMessage(name string, where lane, how, want string) {
	c.t.Helper()
	if where == laneChannel || where == laneThread {
		where = where.inChannel(c.channel)
	}
	if how == ", finally" {
		c.person(name).waitForText(c.t, where, c.line, want)
		return
	}
	event := c.person(name).waitForNext(c.t, where, how == ", again", c.line)
	if got := event.text(); !matchesPattern(got, want) {
		c.t.Errorf("%s\n--- said ---\n%s\n--- wanted ---\n%s", c.line, got, want)
	}
}

// expectMessageForAll is expectMessage for all people who are in the channel and take part in the conversation.
func (c *conversation) expectMessageForAll(where, how, want string) {
	c.t.Helper()
	for name := range c.people {
		if c.world.inChannel(c.t, userID(name), c.channel) {
			c.expectMessage(name, cmp.Or(lane(strings.TrimSpace(where)), laneChannel), how, want)
		}
	}
}

func (c *conversation) expectNoMessage(name string) {
	c.t.Helper()
	if event, any := c.person(name).findUnexpected(c.t); any {
		c.t.Errorf("%s\nwant no message for %s, got: %s", c.line, name, event.text())
	}
}

func (c *conversation) expectNoMoreMessages() {
	c.t.Helper()
	c.line = "at the end"
	for name := range c.people {
		c.expectNoMessage(name)
	}
}
