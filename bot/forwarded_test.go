package bot

import (
	"cmp"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/commandtest"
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
		{"", "query SELECT 'ERROR: deadlock detected' orders", errNoForwardedError.Message},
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
