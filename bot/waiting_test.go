package bot

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

const (
	readingReply  = "If you see no answer yet, dbbot is still reading orders and reporting."
	planningReply = "If you see no result yet, dbbot is still checking what this would do to orders."
	partialReply  = "No problem found in 1 of 2 databases so far"
	completeReply = "read: orders and reporting [Refresh] [Share]"
)

// delayDatabases lets the two databases answer after these times. It needs the clock of synctest.
func (b *botFixture) delayDatabases(ordersDelay, reportingDelay time.Duration) {
	b.answer = func(ctx context.Context, asker command.Asker, targets []ops.Target) (answer.View, error) {
		command.ReportQuestion{}.ReadReports(asker, targets, func(target ops.Target) command.Report {
			delay := ordersDelay
			if target == reporting {
				delay = reportingDelay
			}
			ops.Sleep(ctx, delay)
			return command.Report{ReportHeader: postgres.ReportHeader{Target: target}}
		})
		view := answer.View{Lead: answer.PlainText("read: " + joinDatabaseNames(targets)), Buttons: answer.RefreshAndShareButtons()}
		return view, ctx.Err()
	}
}

// expectLines checks that each line contains its part, and that there are no other lines.
func expectLines(t *testing.T, got string, parts ...string) {
	t.Helper()
	if !slices.EqualFunc(strings.Split(got, "\n"), parts, strings.Contains) {
		t.Errorf("messages:\n%s\nwant one line for each of %q", got, parts)
	}
}

func TestPeopleSeeWhatDbbotHasAfterTwoSecondsAndThenTheAnswer(t *testing.T) {
	const second = time.Second
	for name, tt := range map[string]struct {
		orders, reporting time.Duration
		want              []string
	}{
		"quick":                     {second, 1900 * time.Millisecond, []string{completeReply}},
		"one hangs":                 {0, 15 * second, []string{partialReply, completeReply}},
		"both start cold":           {5 * second, 6 * second, []string{readingReply, completeReply}},
		"one starts, and one hangs": {5 * second, 15 * second, []string{readingReply, partialReply, completeReply}},
		"nearly too late":           {AnswerTimeout - second, AnswerTimeout - second, []string{readingReply, completeReply}},
		"too late":                  {time.Hour, time.Hour, []string{readingReply, "“status” did not answer in time."}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newBotFixture(t)
				w.delayDatabases(tt.orders, tt.reporting)
				expectLines(t, w.askQuestion("U0ANA", "status"), tt.want...)
			})
		})
	}
}

func TestAnswerReplacesTheWaitingMessageWhereSlackAllowsIt(t *testing.T) {
	for name, tt := range map[string]struct {
		location   chat.Location
		wantSecond string
	}{
		"slash command": {chat.Location{Channel: "C0ORDERS", ResponseURL: "hook"}, "message : "},
		"mention":       {chat.Location{Channel: "C0ORDERS"}, "only U0ANA: "},
		"button": {
			chat.Location{Channel: "C0ORDERS", ResponseURL: "hook", MessageTimestamp: "1.1"},
			"only U0ANA: ",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newBotFixture(t)
				w.delayDatabases(5*time.Second, 5*time.Second)
				w.AnswerQuestionPrivately(t.Context(), Invocation{
					IdempotencyKey: "1", Who: personID("U0ANA"), Text: "status", Location: tt.location, ReceivedAt: time.Now(),
				})
				expectLines(t, w.responder.takeMessages(), "only U0ANA: "+readingReply, tt.wantSecond+completeReply)
			})
		})
	}
}

func TestRefreshWaitsInTheSameMessageAndCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		w.delayDatabases(0, 0)
		w.askQuestion("U0ANA", "status")

		w.delayDatabases(0, 5*time.Second)
		expectLines(t, w.pressLastButton("U0ANA", "refresh"), "message 1.1: "+partialReply, "message 1.1: "+completeReply)
		if _, answered := w.CountAnswers(); answered != 2 {
			t.Errorf("answers = %d, want 2", answered)
		}

		w.delayDatabases(time.Hour, time.Hour)
		expectLines(t, w.pressLastButton("U0ANA", "refresh"), "message 1.1: "+readingReply, "message 1.1: “status” did not answer")
	})
}

func TestHomeTabIsRedrawnWhenAllDatabasesAreRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		w.delayDatabases(0, 5*time.Second)
		w.HandleHomeVisit(t.Context(), HomeVisit{IdempotencyKey: "1", Who: personID("U0ANA"), ReceivedAt: time.Now()})
		expectLines(t, w.responder.takeMessages(), partialReply, "read: orders and reporting")
	})
}

func (b *botFixture) BindExact(in parse.ExactCommand) (command.BoundCall, error) {
	return b.ParseLine(in.Line)
}

func TestTerminalAndAgentGetOnlyTheCompleteAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		w.delayDatabases(0, 100*time.Second)
		view, err := w.AnswerTerminalQuestion(t.Context(), ops.Person{}, "status")
		if err != nil {
			t.Fatal(err)
		}
		expectEqual(t, "terminal", view.FormatText(), "read: orders and reporting")

		view, err = w.NewAgent(ops.AgentToken{Owner: personID("U0ANA")}, w).AnswerQuestion(t.Context(), parse.ExactCommand{Line: "status"})
		if err != nil {
			t.Fatal(err)
		}
		expectEqual(t, "agent", view.FormatText(), "read: orders and reporting")
		expectEqual(t, "messages", w.responder.takeMessages(), "")
	})
}

func TestWaitingMessageInDirectMessagesIsReplacedExceptByRows(t *testing.T) {
	slash := chat.Location{Channel: "D0ANA", IsDirectMessage: true, ResponseURL: "hook"}
	for name, tt := range map[string]struct {
		location  chat.Location
		hasSecret bool
		postErr   error
		want      []string
	}{
		"written to dbbot": {
			chat.Location{Channel: "D0ANA", IsDirectMessage: true},
			false,
			nil,
			[]string{"message 1.9: done"},
		},
		"slash command": {slash, false, nil, []string{"message 1.9: done"}},
		"rows":          {slash, true, nil, []string{"only U0ANA: done"}},
		"between two people": {
			slash,
			false,
			chat.ErrDestinationGone,
			[]string{"only U0ANA: " + readingReply, "message : done"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newBotFixture(t, func(o *Options) { o.Messenger = &fakeMessenger{err: tt.postErr} })
				w.answerAfter(5*time.Second, answer.View{Lead: answer.PlainText("done"), HasSecret: tt.hasSecret})
				w.AnswerQuestionPrivately(t.Context(), Invocation{
					IdempotencyKey: "1", Who: personID("U0ANA"), Text: "status", Location: tt.location, ReceivedAt: time.Now(),
				})
				expectLines(t, w.responder.takeMessages(), tt.want...)
			})
		})
	}
}

func (b *botFixture) answerAfter(delay time.Duration, view answer.View) {
	b.answer = func(ctx context.Context, _ command.Asker, _ []ops.Target) (answer.View, error) {
		ops.Sleep(ctx, delay)
		return view, nil
	}
}
