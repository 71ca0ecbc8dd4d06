package bot

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
)

func TestForwardedMessageIsReadAsErrorAndNeverAsCommand(t *testing.T) {
	t.Parallel()
	commands := commandtest.AllCommands(wiredtest.Tools{Targets: commandtest.ShopTargets})
	const prismaError = "PrismaClientKnownRequestError: Timed out fetching a new connection from the connection pool."
	const deadlock = "Checkout failed:\n```ERROR: deadlock detected```"

	for _, test := range []struct{ typed, forwarded, want string }{
		{"", prismaError, "cause"},
		{"what is this error?", prismaError, "cause"},
		{"any idea?", deadlock, "cause"},
		{"orders", deadlock, "cause"},
		{"backup now orders -- before the fix", deadlock, "backup now"},
		{"status orders", "lunch?", "status"},
		{"", "backup now orders", errNoForwardedError.Message},
		{"", "run DELETE FROM carts orders", errNoForwardedError.Message},
		{"", "query SELECT email FROM users orders", errNoForwardedError.Message},
		{"", "query SELECT 'ERROR: deadlock detected' orders", "cause"},
		{"explain this", "Update failed: " + deadlock, "cause"},
		{"explain SELECT 1 orders", deadlock, "explain"},
		{"backup now", deadlock, "Which database? Choose orders or reporting."},
		{"any idea?", "", errNoForwardedError.Message},
	} {
		call, err := parseMessage(commands, test.typed, &ForwardedMessage{Text: test.forwarded})
		if got := cmp.Or(call.Path, ops.ErrorMessage(err, "")); got != test.want {
			t.Errorf("%q with %q: got %q, want %q", test.typed, test.forwarded, got, test.want)
		}
	}
}

func TestForwardedErrorIsAnsweredAndForwardedCommandDoesNotRun(t *testing.T) {
	for forwarded, want := range map[string]string{
		"ERROR: deadlock detected": "only U0ANA: look 1 / orders [Refresh]",
		"status orders":            "only U0ANA: " + ops.ErrorMessageWithHint(errNoForwardedError, ""),
	} {
		w := newBotFixture(t)
		w.AnswerQuestionPrivately(t.Context(), Invocation{
			IdempotencyKey: "1",
			Who:            personID("U0ANA"),
			Forwarded:      &ForwardedMessage{Text: forwarded},
			Location:       chat.Location{Team: testTeam, Channel: "D0ANA", IsDirectMessage: true},
			ReceivedAt:     time.Now(),
		})
		expectEqual(t, forwarded, w.responder.takeMessages(), want)
	}
}

func TestOnlyWordsAboutAnAlertReferToIt(t *testing.T) {
	t.Parallel()
	commands := commandtest.AllCommands(wiredtest.Tools{Targets: commandtest.ShopTargets})

	for want, lines := range map[bool][]string{
		true: {
			"", "?", "why?", "WHY", "what does this mean?", "what does this error mean?", "explain this", "explain",
			"any idea?", "help with this", "can you check this", "what's going on", "is it the database?", "cause",
			"how do we fix that?", "what happened", "was ist das?", "can you take a look", "what is this on staging?",
			"can you look at this", "what does this deadlock mean?", "why is this column missing?",
			"what caused this exception?", "what is the reason for this?",
		},
		false: {
			"status", "status orders", "orders", "help", "help locks", "locks", "logs", "show me the largest tables",
			"backup now orders -- because of this", "backup now", "cancel this", "status ordrs", "explain SELECT 1",
			"ERROR: deadlock detected", "why ERROR: deadlock detected", "thanks", "is prod ok?",
			"who is blocking it?", "when was the last backup before this?", "which migrations ran before this?",
			"what are the slow queries here", "how many connections are open here?", "what changed before this?",
			"is there a backup from before it happened", "any logs for this?", "can you roll it back",
		},
	} {
		for _, line := range lines {
			for _, channelDatabase := range []string{"", "orders"} {
				call, err := commands.WithDefaultDatabase(channelDatabase).ParseLine(line)
				if got := parse.RefersToMessage(line, call, err); got != want {
					t.Errorf("%q (%s, %v): got %t, want %t", line, call.Call, err, got, want)
				}
			}
		}
	}
}

func TestOnlyTypedWordsChooseTheDatabaseOfAnAlert(t *testing.T) {
	t.Parallel()
	commands := commandtest.AllCommands(wiredtest.Tools{Targets: commandtest.ShopTargets})

	for typed, want := range map[string]any{"why?": nil, "why on staging?": "reporting", "this is orders": "orders"} {
		call, err := commands.BindErrorOfMessage(typed, "reporting ERROR: deadlock detected reporting")
		if got := call.Call.Args[command.RequiredDatabaseArg.Name]; err != nil || got != want {
			t.Errorf("%q: database = %v, %v, want %v", typed, got, err, want)
		}
	}
}

func TestReplyReadsItsAlertOnlyIfNeededAndAllowed(t *testing.T) {
	const deadlock = "ERROR: deadlock detected"
	limited := &ops.Error{Message: "Slack limits dbbot's requests."}

	for _, test := range []struct {
		user, typed, alert string
		err                error
		want               string
		reads              int
	}{
		{"U0ANA", "", deadlock, nil, "look 1 / orders", 1},
		{"U0ANA", "status reporting", deadlock, nil, "look 1 / reporting", 0},
		{"U0ANA", "", "up", nil, errNoErrorInAlert.Message, 1},
		{"U0ANA", "vouchers look funny", "", nil, "Not sure.", 1},
		{"U0ANA", "", "", limited, "could not read the first message of this thread. " + limited.Message, 1},
		{"U0LEE", "", deadlock, nil, "/db whoami", 1},
		{"U0GUS", "", deadlock, nil, "uest", 0},
	} {
		w := newBotFixture(t)
		w.directory.alert = test.alert
		w.directory.alertErr = test.err

		w.AnswerQuestionPrivately(t.Context(), Invocation{
			IdempotencyKey: "1",
			Who:            personID(test.user),
			Text:           test.typed,
			Location:       chat.Location{Team: testTeam, Channel: "C0ORDERS", Thread: "1.1"},
			ReceivedAt:     time.Now(),
		})

		got := w.responder.takeMessages()
		if !strings.Contains(got, test.want) || w.directory.alertReads != test.reads {
			t.Errorf("%+v: got %q after %d reads", test, got, w.directory.alertReads)
		}
	}
}
