package bot

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/policy"
)

func same(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s:\n got %s\nwant %s", what, got, want)
	}
}

const onlyEngineers = "Only engineers can read orders (production). Ask one of them."

// Ana, an engineer, asks, refreshes and shares. Ben, also an engineer, and Lee, who is none, press her buttons.
func TestAnAnswerAndItsButtons(t *testing.T) {
	w := newWorld(t)
	same(t, "ana asks", w.says("U0ANA", "status"), "only U0ANA: look 1 / orders and reporting [Refresh] [Share]")
	mine := w.chat.token
	same(t, "ana looks again", w.clicks("U0ANA", "refresh"), "message 1.1: look 2 / orders and reporting [Refresh] [Share]")
	same(t, "the same button", w.chat.token, mine)
	same(t, "ana shares what she sees", w.clicks("U0ANA", "share"), "C0ORDERS: look 2 / orders and reporting (by U0ANA) [Refresh]")
	shared := w.chat.token
	if shared == mine || shared == "" || len(shared) < 26 {
		t.Errorf("the shared message has the token %q, her own %q", shared, mine)
	}
	same(t, "ben looks again", w.presses("U0BEN", "Refresh", shared),
		"message 1.1: look 3 / orders and reporting / Refreshed by @U0BEN (by U0ANA) [Refresh]")
	same(t, "lee may see less, and takes nothing from the others", w.presses("U0LEE", "Refresh", shared),
		"only U0LEE: This answer contains data about orders, which you cannot read. See your permissions with /db whoami.")
	same(t, "gus is a guest", strings.SplitN(w.presses("U0GUS", "Refresh", shared), ":", 2)[0], "only U0GUS")
	same(t, "eve is not from here", strings.SplitN(w.presses("U0EVE", "Refresh", shared), ":", 2)[0], "only U0EVE")
	same(t, "ben presses what only ana can see", w.presses("U0BEN", "share", mine),
		"only U0BEN: This answer belongs to someone else. Run the command yourself.")
	if w.asked != 3 {
		t.Errorf("the command was called %d times", w.asked)
	}
}

func TestWhatIsNotAllowedIsNotRead(t *testing.T) {
	w := newWorld(t)
	same(t, "one", w.says("U0LEE", "status orders"), "only U0LEE: "+onlyEngineers+" See your permissions with /db whoami.")
	same(t, "one of two", w.says("U0LEE", "status"), "only U0LEE: look 1 / reporting / Not included: orders. "+onlyEngineers+" [Refresh] [Share]")
	same(t, "about none", w.says("U0LEE", "whoami"), "only U0LEE: look 2 [Refresh] [Share]")
	same(t, "no such", w.says("U0ANA", "dance"), "only U0ANA: There is no command like that. /db help")
}

// People who may not use dbbot get the reason. dbbot does not even parse what they typed, so they learn nothing from it.
func TestStrangersAreRefused(t *testing.T) {
	w := newWorld(t)
	told := map[string]string{}
	for _, user := range []string{"U0GUS", "U0SIA", "U0DAN", "U0EVE", "U0BOT", "U0NOBODY"} {
		for _, words := range []string{"status", "whoami", "stauts", "up"} {
			got := w.says(user, words)
			if why, before := told[user]; before && why != got {
				t.Errorf("%s hears %q, and to other words %q", user, got, why)
			}
			told[user] = got
		}
	}
	reasons := map[string]bool{}
	for user, why := range told {
		reasons[strings.TrimPrefix(why, "only "+user+": ")] = true
	}
	if w.asked != 0 || len(reasons) != len(told) {
		t.Errorf("%d calls; the reasons: %q", w.asked, told)
	}
}

// Lee, who may not read orders, shares an answer. Ana may read more, but when she presses Refresh, the channel still sees only the
// databases that Lee shared.
func TestRefreshingShowsAChannelNoMore(t *testing.T) {
	w := newWorld(t)
	w.says("U0LEE", "status")
	w.clicks("U0LEE", "share")
	same(t, "ana looks again", w.clicks("U0ANA", "refresh"),
		"message 1.1: look 2 / reporting / Not included: orders, as in the shared answer. / Refreshed by @U0ANA (by U0LEE) [Refresh]")
}

// Nobody can share an answer in a channel that another organisation reads, or if Slack does not say who reads the channel.
func TestNothingIsSharedWithOutsiders(t *testing.T) {
	const outsiders = "only U0ANA: People from another organisation can read this channel, so dbbot shows nothing here. Use a channel of your own workspace."
	w := newWorld(t)
	same(t, "ana asks", w.says("U0ANA", "status"), "only U0ANA: look 1 / orders and reporting [Refresh] [Share]")
	mine := w.chat.token
	w.directory.shared = map[string]bool{"C0ORDERS": true}
	same(t, "shares", w.presses("U0ANA", "share", mine), outsiders)
	same(t, "looks again, alone", w.presses("U0ANA", "refresh", mine), "message 1.1: look 2 / orders and reporting [Refresh] [Share]")
	w.directory.shared = nil
	w.directory.err = errSlackDown // people come from the cache for a minute, but channels never do
	same(t, "shares, and Slack says nothing", w.presses("U0ANA", "share", mine), "only U0ANA: Slack did not say who can read this channel.")
	w.directory.err = nil
	w.presses("U0ANA", "share", mine)
	w.directory.shared = map[string]bool{"C0ORDERS": true}
	same(t, "looks again where outsiders have come since", w.clicks("U0ANA", "refresh"), outsiders)
	if w.asked != 2 {
		t.Errorf("the command was called %d times", w.asked)
	}
}

func TestButtonsThatLeadNowhere(t *testing.T) {
	w := newWorld(t)
	same(t, "no such token", w.presses("U0ANA", "refresh", "FORGED"), "only U0ANA: dbbot no longer has this answer. Run the command again.")
	w.says("U0ANA", "status")
	same(t, "no such button", w.clicks("U0ANA", "approve"), "only U0ANA: This button is from another version of dbbot. Run the command again.")
	w.coordinator.kept[w.chat.token] = []byte("null and void")
	same(t, "unreadable", w.clicks("U0ANA", "share"), "only U0ANA: dbbot no longer has this answer. Run the command again.")
}

func TestSharingNeedsTheRightToRead(t *testing.T) {
	w := newWorld(t)
	w.says("U0ANA", "status")
	w.people.rosterCache = newLookupCache(w.Log, func(context.Context, string) ([]string, error) { return nil, nil }) // she has left the group
	same(t, "shares both", w.clicks("U0ANA", "share"), "only U0ANA: This answer contains data about orders, which you cannot read. See your permissions with /db whoami.")
	w.says("U0ANA", "status reporting")
	same(t, "shares one", w.clicks("U0ANA", "share"), "C0ORDERS: look 2 / reporting (by U0ANA) [Refresh]")
}

// An answer may contain a database that the question does not name, for example the answer about a request.
func TestOldAnswersAreForWhoMayReadThem(t *testing.T) {
	w := newWorld(t)
	orders := ops.Target{Database: "orders", Environment: "production"}
	w.answer = func(context.Context, command.Asker, []ops.Target) (answer.View, error) {
		return answer.View{Title: "#42", Buttons: []answer.Button{{Name: answer.Share}}, OtherTargets: []ops.Target{orders}}, nil
	}
	w.says("U0ANA", "whoami")
	w.people.rosterCache = newLookupCache(w.Log, func(context.Context, string) ([]string, error) { return nil, nil }) // she has left the group
	for _, button := range []string{"share", "csv", "details"} {
		same(t, button, w.clicks("U0ANA", button), "only U0ANA: This answer contains data about orders, which you cannot read. See your permissions with /db whoami.")
	}
}

// If the policy keeps answers out of channels, there is no Share button, and an earlier one does nothing.
func TestAnswersThatArePrivate(t *testing.T) {
	w := newWorld(t)
	w.says("U0ANA", "status orders")
	entry := w.people.policy.Entries[0]
	entry.Rules = maps.Clone(entry.Rules)
	read := entry.Rules[ops.RiskRead]
	read.Private = true
	entry.Rules[ops.RiskRead] = read
	w.people.policy.Entries = []policy.Entry{entry}
	same(t, "shares", w.clicks("U0ANA", "share"), "only U0ANA: The policy does not allow answers about orders in channels. People with permission can run /db status orders")
	same(t, "asks again", w.says("U0ANA", "status orders"), "only U0ANA: look 2 / orders [Refresh]")
}

func TestADirectMessageHasNobodyToShareWith(t *testing.T) {
	w := newWorld(t)
	w.AnswerQuestionPrivately(t.Context(), Invocation{IdempotencyKey: "1", Who: id("U0ANA"), Text: "status", Location: Location{Team: team, Channel: "D0ANA", IsDirectMessage: true}, ReceivedAt: time.Now()})
	same(t, "asks", w.chat.since(), "only U0ANA: look 1 / orders and reporting [Refresh]")
}

func TestAMentionInAThreadIsAnsweredThere(t *testing.T) {
	w := newWorld(t, func(o *Options) { o.Commands = commands.All(commands.Tools{}) })
	for key, words := range map[string]string{"1": "", "2": "help", "3": "<@U0DBBOT> help", "4": "please help me"} {
		w.AnswerQuestionPrivately(t.Context(), Invocation{IdempotencyKey: key, Who: id("U0ANA"), Text: words, Location: Location{Team: team, Channel: "C0ORDERS", Thread: "1.5"}, ReceivedAt: time.Now()})
		if got := w.chat.since(); !strings.HasPrefix(got, "only U0ANA in thread 1.5: What dbbot can do") {
			t.Errorf("%q: %s", words, got)
		}
	}
}

func TestRepeatsEndSilently(t *testing.T) {
	w := newWorld(t)
	act := Invocation{IdempotencyKey: "Ev1", Who: id("U0ANA"), Text: "status", ReceivedAt: time.Now()}
	w.AnswerQuestionPrivately(t.Context(), act)
	w.AnswerQuestionPrivately(t.Context(), act)
	same(t, "once", w.chat.since(), "only U0ANA: look 1 / orders and reporting [Refresh] [Share]")
	if !strings.Contains(w.log.String(), "outcome=repeated") {
		t.Errorf("the log: %s", w.log)
	}
}

func TestTooManyAreToldHowLongToWait(t *testing.T) {
	w := newWorld(t)
	w.coordinator.wait = 2300 * time.Millisecond
	same(t, "too many", w.says("U0ANA", "status"), "only U0ANA: Too many requests. Try again in 3 s.")
	w.coordinator.wait = time.Millisecond
	same(t, "hardly", w.says("U0ANA", "status"), "only U0ANA: Too many requests. Try again in 1 s.")
}

func TestHomeTab(t *testing.T) {
	w := newWorld(t)
	open := func(user, key string) string {
		w.HandleHomeVisit(t.Context(), HomeVisit{IdempotencyKey: key, Who: id(user), ReceivedAt: time.Now()})
		return w.chat.since()
	}
	got := open("U0LEE", "1")
	if !strings.HasPrefix(got, "home of U0LEE: Your databases / reporting / Commands for any channel") || !strings.Contains(got, "Not included: orders") || strings.Contains(got, "[") {
		t.Errorf("lee's home: %s", got)
	}
	if got := open("U0GUS", "2"); !strings.HasPrefix(got, "home of U0GUS: ") || strings.Contains(got, "reporting") {
		t.Errorf("gus' home: %s", got)
	}
	same(t, "a repeat", open("U0LEE", "1"), "")
}

func TestAskNeedsNoChat(t *testing.T) {
	w := newWorld(t, func(o *Options) { *o = Options{Commands: o.Commands, Log: o.Log} })
	view, err := w.AnswerTerminalQuestion(t.Context(), ops.Person{Name: "operator"}, "status")
	if err != nil {
		t.Fatal(err)
	}
	same(t, "both", view.FormatText(), "look 1\n\norders and reporting")
	_, err = w.AnswerTerminalQuestion(t.Context(), ops.Person{}, "up")
	same(t, "a change", err.Error(), "In a terminal, dbbot only answers questions.")
	_, err = w.AnswerTerminalQuestion(t.Context(), ops.Person{}, "dance")
	same(t, "no such", err.Error(), "There is no command like that.")
	w.answer = func(_ context.Context, asker command.Asker, _ []ops.Target) (answer.View, error) {
		reads, _ := asker.CheckPermission(ops.RiskRead, orders)
		changes, why := asker.CheckPermission(ops.RiskChange, orders)
		return answer.View{Lead: answer.PlainText(fmt.Sprint(asker.AtTerminal, " ", reads, " ", changes, " ", why))}, nil
	}
	view, _ = w.AnswerTerminalQuestion(t.Context(), ops.Person{}, "whoami")
	same(t, "rights", view.FormatText(), "true true false In a terminal, dbbot only answers questions.")
	w.answer = func(context.Context, command.Asker, []ops.Target) (answer.View, error) { panic("secret") }
	_, err = w.AnswerTerminalQuestion(t.Context(), ops.Person{}, "status")
	same(t, "broken", err.Error(), "Something went wrong here, not with what you typed.")
}

func TestLoad(t *testing.T) {
	w := newWorld(t)
	during := 0
	w.answer = func(context.Context, command.Asker, []ops.Target) (answer.View, error) {
		during, _ = w.CountAnswers()
		return answer.View{}, nil
	}
	w.says("U0ANA", "status")
	w.says("U0ANA", "dance")
	if _, answered := w.CountAnswers(); during != 1 || answered != 1 {
		t.Errorf("%d were being answered, %d were answered", during, answered)
	}
}

func TestMetricsHaveFewLabels(t *testing.T) {
	w := newWorld(t)
	for _, words := range []string{"status", "status orders", "dance", "drop table", "whoami"} {
		w.says("U0ANA", words)
	}
	w.says("U0GUS", "status")
	want := `
# HELP dbbot_requests_total Commands, clicks and home tabs, by command and outcome.
# TYPE dbbot_requests_total counter
dbbot_requests_total{command="none",outcome="misunderstood"} 2
dbbot_requests_total{command="none",outcome="refused"} 1
dbbot_requests_total{command="status",outcome="answered"} 2
dbbot_requests_total{command="whoami",outcome="answered"} 1
`
	if err := testutil.GatherAndCompare(w.registry, strings.NewReader(want), "dbbot_requests_total"); err != nil {
		t.Error(err)
	}
}

// Whatever somebody types, they get exactly one answer, and the log does not contain their words.
func TestEveryCommandHasOneAnswer(t *testing.T) {
	catalogue := commands.All(commands.Tools{Targets: []ops.Target{orders, reporting}})
	rapid.Check(t, func(rt *rapid.T) {
		w := newWorld(t, func(o *Options) { o.Commands = catalogue })
		user := rapid.SampledFrom([]string{"U0ANA", "U0LEE", "U0GUS", "U0EVE"}).Draw(rt, "user")
		words := rapid.SampledFrom([]string{"", "help ", "whoami ", "<!channel> ", "\"", "/db "}).Draw(rt, "begin") + "hunter2" + rapid.String().Draw(rt, "words")
		got := w.says(user, words)
		if strings.Count(got, "only "+user+": ") != 1 || strings.Contains(w.log.String(), "hunter2") || strings.Contains(w.log.String(), "panic") {
			rt.Fatalf("%q: %q\n%s", words, got, w.log)
		}
	})
}
