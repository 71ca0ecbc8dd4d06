package bot

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

const (
	partialReply  = "read: orders / " + stillReadingText + " [Refresh]"
	completeReply = "read: orders and reporting [Refresh] [Share]"
)

// delayReporting makes the database reporting unread until the delay is over. It needs the clock of synctest.
func (b *botFixture) delayReporting(delay time.Duration) {
	readyAt := time.Now().Add(delay)
	read := func(ctx context.Context, target ops.Target) command.Report {
		report := command.Report{ReportHeader: postgres.ReportHeader{Target: target}}
		if target == reporting && !ops.Sleep(ctx, time.Until(readyAt)) {
			report.Down = &ops.Error{Cause: postgres.ErrNotQueried}
		}
		return report
	}
	b.answer = func(ctx context.Context, _ command.Asker, targets []ops.Target) (answer.View, error) {
		var readTargets []ops.Target
		for _, report := range command.ReadReports(ctx, targets, read) {
			if report.Down == nil {
				readTargets = append(readTargets, report.Target)
			}
		}
		return answer.View{Lead: answer.PlainText("read: " + joinDatabaseNames(readTargets)), Buttons: answer.RefreshAndShareButtons()}, nil
	}
}

func TestPartialAnswerIsReplacedByTheCompleteOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		w.delayReporting(5 * time.Second)
		expectEqual(t, "typed", w.askQuestion("U0ANA", "status"), "only U0ANA: "+partialReply+"\nmessage : "+completeReply)

		w.delayReporting(5 * time.Second)
		expectEqual(t, "refreshed", w.pressLastButton("U0ANA", "refresh"), "message 1.1: "+partialReply+"\nmessage 1.1: "+completeReply)
		if _, answered := w.CountAnswers(); answered != 2 || len(w.completionSlots) != 0 {
			t.Errorf("answers = %d, used slots = %d, want 2 and 0", answered, len(w.completionSlots))
		}
	})
}

func TestCompleteAnswerDoesNotReplaceTheMessageOfACallButton(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		w.delayReporting(5 * time.Second)
		got := w.pressAnswerButton("U0ANA", "Status", callTokenPrefix+statusCall.String())
		expectEqual(t, "pressed", got, "only U0ANA: "+partialReply+"\nonly U0ANA: "+completeReply)
	})
}

func TestHomeTabIsRedrawnWhenAllDatabasesAreRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		w.delayReporting(5 * time.Second)
		w.HandleHomeVisit(t.Context(), HomeVisit{IdempotencyKey: "1", Who: personID("U0ANA"), ReceivedAt: time.Now()})

		partial, complete, _ := strings.Cut(w.responder.takeMessages(), "\n")
		if !strings.Contains(partial, stillReadingText) || !strings.Contains(complete, "read: orders and reporting") {
			t.Errorf("home tabs = %q and %q, want a partial and a complete one", partial, complete)
		}
	})
}

func (b *botFixture) BindExact(in parse.ExactCommand) (command.BoundCall, error) {
	return b.ParseLine(in.Line)
}

func TestTerminalAndAgentGetOnlyTheCompleteAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		w.delayReporting(10 * time.Second)
		view, err := w.AnswerTerminalQuestion(t.Context(), ops.Person{}, "status")
		if err != nil {
			t.Fatal(err)
		}
		expectEqual(t, "terminal", view.FormatText(), "read: orders and reporting")

		w.delayReporting(10 * time.Second)
		view, err = w.NewAgent(ops.AgentToken{Owner: personID("U0ANA")}, w).AnswerQuestion(t.Context(), parse.ExactCommand{Line: "status"})
		if err != nil {
			t.Fatal(err)
		}
		expectEqual(t, "agent", view.FormatText(), "read: orders and reporting")
	})
}

func TestDatabaseThatIsNeverReadStillGetsAFinalAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		w.delayReporting(time.Hour)
		expectEqual(t, "typed", w.askQuestion("U0ANA", "status"), "only U0ANA: "+partialReply+"\nmessage : read: orders [Refresh] [Share]")
	})
}

func TestPartialAnswerSuggestsRefreshIfAllCompletionSlotsAreBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		for range maxConcurrentCompletions {
			w.completionSlots <- struct{}{}
		}
		w.delayReporting(5 * time.Second)
		expectEqual(t, "typed", w.askQuestion("U0ANA", "status"), "only U0ANA: read: orders / "+refreshForRestText+" [Refresh] [Share]")
	})
}

func TestQuestionThatTimesOutReadingDatabasesGetsCompleteAnswerLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		w.delayReporting(5 * time.Second)
		readAnswer := w.answer
		w.answer = func(ctx context.Context, asker command.Asker, targets []ops.Target) (answer.View, error) {
			defer time.Sleep(time.Second) // an overloaded machine
			return readAnswer(ctx, asker, targets)
		}
		expectEqual(t, "typed", w.askQuestion("U0ANA", "status"), "only U0ANA: "+stillReadingText+"\nmessage : "+completeReply)
	})
}
