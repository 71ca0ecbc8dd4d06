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

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

func expectEqual(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s:\n got %s\nwant %s", what, got, want)
	}
}

const (
	onlyEngineers = "Only engineers can read orders (production). Ask one of them."
	engineersHelp = onlyEngineers + " U0ANA or U0BEN can help."
)

// Ana, an engineer, asks, refreshes and shares. Ben, also an engineer, and Lee, who is none, press her buttons.
func TestRefreshAndShareCheckPermissionsOfThePersonWhoPresses(t *testing.T) {
	w := newBotFixture(t)
	expectEqual(t, "ana asks", w.askQuestion("U0ANA", "status"), "only U0ANA: look 1 / orders and reporting [Refresh] [Share]")
	privateToken := w.responder.lastToken
	expectEqual(t, "ana refreshes", w.pressLastButton("U0ANA", "refresh"), "message 1.1: look 2 / orders and reporting [Refresh] [Share]")
	expectEqual(t, "the token stays", w.responder.lastToken, privateToken)
	expectEqual(t, "ana shares what she sees", w.pressLastButton("U0ANA", "share"), "C0ORDERS: look 2 / orders and reporting (by U0ANA) [Refresh]")
	shared := w.responder.lastToken
	if shared == privateToken || shared == "" || len(shared) < 26 {
		t.Errorf("shared token = %q, want 26 characters or more, and not the private token %q", shared, privateToken)
	}
	expectEqual(t, "ben refreshes", w.pressAnswerButton("U0BEN", "Refresh", shared),
		"message 1.1: look 3 / orders and reporting / Refreshed by @U0BEN (by U0ANA) [Refresh]")
	expectEqual(t, "lee cannot read all of it", w.pressAnswerButton("U0LEE", "Refresh", shared),
		"only U0LEE: This answer contains data about orders, which you cannot read. "+engineersHelp)
	expectEqual(t, "gus is a guest", strings.SplitN(w.pressAnswerButton("U0GUS", "Refresh", shared), ":", 2)[0], "only U0GUS")
	expectEqual(t, "eve is external", strings.SplitN(w.pressAnswerButton("U0EVE", "Refresh", shared), ":", 2)[0], "only U0EVE")
	expectEqual(t, "ben presses what only ana can see", w.pressAnswerButton("U0BEN", "share", privateToken),
		"only U0BEN: This answer belongs to someone else. Run the command yourself.")
	if w.commandCalls != 3 {
		t.Errorf("command calls = %d, want 3", w.commandCalls)
	}
}

func TestQuestionLeavesOutDatabasesWithoutReadPermission(t *testing.T) {
	w := newBotFixture(t)
	expectEqual(t, "one", w.askQuestion("U0LEE", "status orders"), "only U0LEE: "+engineersHelp+" See your permissions with /db whoami.")
	expectEqual(t, "one of two", w.askQuestion("U0LEE", "status"), "only U0LEE: look 1 / reporting / Not included: orders. "+engineersHelp+" [Refresh] [Share]")
	expectEqual(t, "no database", w.askQuestion("U0LEE", "whoami"), "only U0LEE: look 2 [Refresh] [Share]")
	expectEqual(t, "unknown command", w.askQuestion("U0ANA", "dance"), "only U0ANA: There is no command like that. /db help")
}

// People who may not use dbbot get the reason. dbbot does not even parse what they typed, so they learn nothing from it.
func TestEachKindOfNonMemberGetsOwnRefusalRegardlessOfCommand(t *testing.T) {
	w := newBotFixture(t)
	replies := map[string]string{}
	for _, user := range []string{"U0GUS", "U0SIA", "U0DAN", "U0EVE", "U0BOT", "U0NOBODY"} {
		for _, words := range []string{"status", "whoami", "stauts", "up"} {
			got := w.askQuestion(user, words)
			if why, before := replies[user]; before && why != got {
				t.Errorf("reply to %s = %q, want %q as for other words", user, got, why)
			}
			replies[user] = got
		}
	}
	reasons := map[string]bool{}
	for user, why := range replies {
		reasons[strings.TrimPrefix(why, "only "+user+": ")] = true
	}
	if w.commandCalls != 0 || len(reasons) != len(replies) {
		t.Errorf("got %d command calls and the reasons %q, want no call and a different reason for each", w.commandCalls, replies)
	}
}

// Lee, who may not read orders, shares an answer. Ana may read more, but when she presses Refresh, the channel still sees only the
// databases that Lee shared.
func TestRefreshAddsNoDatabaseToSharedAnswer(t *testing.T) {
	w := newBotFixture(t)
	w.askQuestion("U0LEE", "status")
	w.pressLastButton("U0LEE", "share")
	expectEqual(t, "ana refreshes", w.pressLastButton("U0ANA", "refresh"),
		"message 1.1: look 2 / reporting / Not included: orders, as in the shared answer. / Refreshed by @U0ANA (by U0LEE) [Refresh]")
}

// Nobody can share an answer in a channel that another organisation reads, or if Slack does not say who reads the channel.
func TestShareIsRefusedInExternallySharedChannel(t *testing.T) {
	const outsiders = "only U0ANA: People from another organisation can read this channel, so dbbot shows nothing here. Use a channel of your own workspace."
	w := newBotFixture(t)
	expectEqual(t, "ana asks", w.askQuestion("U0ANA", "status"), "only U0ANA: look 1 / orders and reporting [Refresh] [Share]")
	privateToken := w.responder.lastToken
	w.directory.externalChannels = map[string]bool{"C0ORDERS": true}
	expectEqual(t, "shares", w.pressAnswerButton("U0ANA", "share", privateToken), outsiders)
	expectEqual(t, "refreshes the private answer", w.pressAnswerButton("U0ANA", "refresh", privateToken), "message 1.1: look 2 / orders and reporting [Refresh] [Share]")
	w.directory.externalChannels = nil
	w.directory.err = errSlackDown // people come from the cache for a minute, but channels never do
	expectEqual(t, "shares while Slack is down", w.pressAnswerButton("U0ANA", "share", privateToken), "only U0ANA: Slack did not say who can read this channel.")
	w.directory.err = nil
	w.pressAnswerButton("U0ANA", "share", privateToken)
	w.directory.externalChannels = map[string]bool{"C0ORDERS": true}
	expectEqual(t, "refreshes after the channel became external", w.pressLastButton("U0ANA", "refresh"), outsiders)
	if w.commandCalls != 2 {
		t.Errorf("command calls = %d, want 2", w.commandCalls)
	}
}

func TestUnknownAnswerTokenOrButtonAsksToRunTheCommandAgain(t *testing.T) {
	w := newBotFixture(t)
	expectEqual(t, "no such token", w.pressAnswerButton("U0ANA", "refresh", "FORGED"), "only U0ANA: dbbot no longer has this answer. Run the command again.")
	w.askQuestion("U0ANA", "status")
	expectEqual(t, "no such button", w.pressLastButton("U0ANA", "approve"), "only U0ANA: This button is from another version of dbbot. Run the command again.")
	w.coordinator.values[w.responder.lastToken] = []byte("null and void")
	expectEqual(t, "unreadable", w.pressLastButton("U0ANA", "share"), "only U0ANA: dbbot no longer has this answer. Run the command again.")
}

func TestShareIsRefusedAfterReadPermissionIsLost(t *testing.T) {
	w := newBotFixture(t)
	w.askQuestion("U0ANA", "status")
	w.people.rosterCache = newLookupCache(w.Log, func(context.Context, string) ([]string, error) { return nil, nil }) // she has left the group
	expectEqual(t, "shares both", w.pressLastButton("U0ANA", "share"), "only U0ANA: This answer contains data about orders, which you cannot read. "+onlyEngineers)
	w.askQuestion("U0ANA", "status reporting")
	expectEqual(t, "shares one", w.pressLastButton("U0ANA", "share"), "C0ORDERS: look 2 / reporting (by U0ANA) [Refresh]")
}

// An answer may contain a database that the question does not name, for example the answer about a request.
func TestAnswerButtonsNeedPermissionForDatabasesTheQuestionDidNotName(t *testing.T) {
	w := newBotFixture(t)
	orders := ops.Target{Database: "orders", Environment: "production"}
	w.answer = func(context.Context, command.Asker, []ops.Target) (answer.View, error) {
		return answer.View{Title: "#42", Buttons: []answer.Button{{Name: answer.Share}}, OtherTargets: []ops.Target{orders}}, nil
	}
	w.askQuestion("U0ANA", "whoami")
	w.people.rosterCache = newLookupCache(w.Log, func(context.Context, string) ([]string, error) { return nil, nil }) // she has left the group
	for _, button := range []string{"share", "csv", "details"} {
		expectEqual(t, button, w.pressLastButton("U0ANA", button), "only U0ANA: This answer contains data about orders, which you cannot read. "+onlyEngineers)
	}
}

// If the policy keeps answers out of channels, there is no Share button, and an earlier one does nothing.
func TestAnswerAboutPrivateDatabaseCannotBeShared(t *testing.T) {
	w := newBotFixture(t)
	w.askQuestion("U0ANA", "status orders")
	entry := w.people.policy.Entries[0]
	entry.Rules = maps.Clone(entry.Rules)
	read := entry.Rules[ops.RiskRead]
	read.Private = true
	entry.Rules[ops.RiskRead] = read
	w.people.policy.Entries = []policy.Entry{entry}
	expectEqual(t, "shares", w.pressLastButton("U0ANA", "share"), "only U0ANA: The policy does not allow answers about orders in channels. People with permission can run /db status orders")
	expectEqual(t, "asks again", w.askQuestion("U0ANA", "status orders"), "only U0ANA: look 2 / orders [Refresh]")
}

func TestAnswerInDirectMessageHasNoShareButton(t *testing.T) {
	w := newBotFixture(t)
	w.AnswerQuestionPrivately(t.Context(), Invocation{
		IdempotencyKey: "1",
		Who:            personID("U0ANA"),
		Text:           "status",
		Location:       chat.Location{Team: testTeam, Channel: "D0ANA", IsDirectMessage: true},
		ReceivedAt:     time.Now(),
	})
	expectEqual(t, "asks", w.responder.takeMessages(), "only U0ANA: look 1 / orders and reporting [Refresh]")
}

func TestMentionInThreadIsAnsweredInThatThread(t *testing.T) {
	w := newBotFixture(t, func(o *Options) { o.Commands = commandtest.AllCommands(wiredtest.Tools{}) })
	for key, words := range map[string]string{"1": "", "2": "help", "3": "<@U0DBBOT> help", "4": "please help me"} {
		w.AnswerQuestionPrivately(t.Context(), Invocation{
			IdempotencyKey: key,
			Who:            personID("U0ANA"),
			Text:           words,
			Location:       chat.Location{Team: testTeam, Channel: "C0ORDERS", Thread: "1.5"},
			ReceivedAt:     time.Now(),
		})
		if got := w.responder.takeMessages(); !strings.HasPrefix(got, "only U0ANA in thread 1.5: What dbbot can do") {
			t.Errorf("reply to %q = %s, want the help in thread 1.5", words, got)
		}
	}
}

func TestRedeliveredQuestionGetsNoSecondReply(t *testing.T) {
	w := newBotFixture(t)
	action := Invocation{IdempotencyKey: "Ev1", Who: personID("U0ANA"), Text: "status", ReceivedAt: time.Now()}
	w.AnswerQuestionPrivately(t.Context(), action)
	w.AnswerQuestionPrivately(t.Context(), action)
	expectEqual(t, "once", w.responder.takeMessages(), "only U0ANA: look 1 / orders and reporting [Refresh] [Share]")
	if !strings.Contains(w.log.String(), "outcome=repeated") {
		t.Errorf("log = %s, want outcome=repeated", w.log)
	}
}

func TestRateLimitedReplyRoundsTheWaitUpToSeconds(t *testing.T) {
	w := newBotFixture(t)
	w.coordinator.wait = 2300 * time.Millisecond
	expectEqual(t, "too many", w.askQuestion("U0ANA", "status"), "only U0ANA: Too many requests. Try again in 3 s.")
	w.coordinator.wait = time.Millisecond
	expectEqual(t, "less than a second to wait", w.askQuestion("U0ANA", "status"), "only U0ANA: Too many requests. Try again in 1 s.")
}

func TestHomeTabShowsOnlyReadableDatabases(t *testing.T) {
	w := newBotFixture(t)
	open := func(user, key string) string {
		w.HandleHomeVisit(t.Context(), HomeVisit{IdempotencyKey: key, Who: personID(user), ReceivedAt: time.Now()})
		return w.responder.takeMessages()
	}
	got := open("U0LEE", "1")
	if !strings.HasPrefix(got, "home of U0LEE: Your databases / reporting / Commands for any channel") || !strings.Contains(got, "Not included: orders") || strings.Contains(got, "[") {
		t.Errorf("lee's home tab = %s, want reporting without orders and without buttons", got)
	}
	if got := open("U0GUS", "2"); !strings.HasPrefix(got, "home of U0GUS: ") || strings.Contains(got, "reporting") {
		t.Errorf("the guest's home tab = %s, want one without databases", got)
	}
	expectEqual(t, "a repeat", open("U0LEE", "1"), "")
}

func TestTerminalAnswersQuestionsWithoutSlackAndRefusesChanges(t *testing.T) {
	w := newBotFixture(t, func(o *Options) { *o = Options{Commands: o.Commands, Log: o.Log} })
	view, err := w.AnswerTerminalQuestion(t.Context(), ops.Person{Name: "operator"}, "status")
	if err != nil {
		t.Fatal(err)
	}
	expectEqual(t, "both", view.FormatText(), "look 1\n\norders and reporting")
	_, err = w.AnswerTerminalQuestion(t.Context(), ops.Person{}, "up")
	expectEqual(t, "a change", err.Error(), "In a terminal, dbbot only answers questions.")
	_, err = w.AnswerTerminalQuestion(t.Context(), ops.Person{}, "dance")
	expectEqual(t, "unknown command", err.Error(), "There is no command like that.")
	w.answer = func(_ context.Context, asker command.Asker, _ []ops.Target) (answer.View, error) {
		reads, _ := asker.CheckPermission(ops.RiskRead, orders)
		changes, why := asker.CheckPermission(ops.RiskChange, orders)
		return answer.View{Lead: answer.PlainText(fmt.Sprint(asker.AtTerminal, " ", reads, " ", changes, " ", why))}, nil
	}
	view, _ = w.AnswerTerminalQuestion(t.Context(), ops.Person{}, "whoami")
	expectEqual(t, "rights", view.FormatText(), "true true false In a terminal, dbbot only answers questions.")
	w.answer = func(context.Context, command.Asker, []ops.Target) (answer.View, error) { panic("secret") }
	_, err = w.AnswerTerminalQuestion(t.Context(), ops.Person{}, "status")
	expectEqual(t, "broken", err.Error(), "Something went wrong here, not with what you typed.")
}

func TestCountAnswersCountsActiveAndSuccessfulAnswers(t *testing.T) {
	w := newBotFixture(t)
	during := 0
	w.answer = func(context.Context, command.Asker, []ops.Target) (answer.View, error) {
		during, _ = w.CountAnswers()
		return answer.View{}, nil
	}
	w.askQuestion("U0ANA", "status")
	w.askQuestion("U0ANA", "dance")
	if _, answered := w.CountAnswers(); during != 1 || answered != 1 {
		t.Errorf("active answers = %d, finished answers = %d, want 1 and 1", during, answered)
	}
}

func TestRequestMetricLabelsContainNoTypedText(t *testing.T) {
	w := newBotFixture(t)
	for _, words := range []string{"status", "status orders", "dance", "drop table", "whoami"} {
		w.askQuestion("U0ANA", words)
	}
	w.askQuestion("U0GUS", "status")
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
func TestAnyTypedTextGetsOneReplyAndIsNotLogged(t *testing.T) {
	catalogue := commandtest.AllCommands(wiredtest.Tools{Targets: []ops.Target{orders, reporting}})
	rapid.Check(t, func(rt *rapid.T) {
		w := newBotFixture(t, func(o *Options) { o.Commands = catalogue })
		user := rapid.SampledFrom([]string{"U0ANA", "U0LEE", "U0GUS", "U0EVE"}).Draw(rt, "user")
		words := rapid.SampledFrom([]string{"", "help ", "whoami ", "<!channel> ", "\"", "/db "}).Draw(rt, "begin") + "hunter2" + rapid.String().Draw(rt, "words")
		got := w.askQuestion(user, words)
		if strings.Count(got, "only "+user+": ") != 1 || strings.Contains(w.log.String(), "hunter2") || strings.Contains(w.log.String(), "panic") {
			rt.Fatalf("reply to %q = %q, want one reply, and a log without the words or a panic:\n%s", words, got, w.log)
		}
	})
}
