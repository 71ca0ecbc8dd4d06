package bot

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

const timeoutReply = "only U0ANA: “status” did not answer in time. To see what does not answer: /db ping"

// However a command hangs, the person gets an answer at the deadline, with everything that the command has found by then.
func TestHangingQuestionGetsReplyAtItsDeadline(t *testing.T) {
	tests := []struct {
		name   string
		answer func(release chan struct{}) func(context.Context) (answer.View, error)
		want   string
	}{
		{"returns a partial result in time", func(chan struct{}) func(context.Context) (answer.View, error) {
			return func(ctx context.Context) (answer.View, error) {
				<-ctx.Done()
				return answer.View{Lead: answer.PlainText("half of it")}, nil
			}
		}, "only U0ANA: half of it"},
		{"returns an error in time", func(chan struct{}) func(context.Context) (answer.View, error) {
			return func(ctx context.Context) (answer.View, error) { <-ctx.Done(); return answer.View{}, ctx.Err() }
		}, timeoutReply},
		{"never stops", func(release chan struct{}) func(context.Context) (answer.View, error) {
			return func(context.Context) (answer.View, error) { <-release; return answer.View{}, nil }
		}, timeoutReply},
	}
	for _, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			w, release := newBotFixture(t), make(chan struct{})
			defer close(release)
			response := tt.answer(release)
			w.answer = func(ctx context.Context, _ command.Asker, _ []ops.Target) (answer.View, error) { return response(ctx) }
			startedAt := time.Now()
			expectEqual(t, tt.name, w.askQuestion("U0ANA", "status"), "only U0ANA: "+readingReply+"\n"+tt.want)
			if took := time.Since(startedAt); took > AnswerTimeout+abandonDelay { // the clock of synctest: exact
				t.Errorf("%s: took %s, want an end at the deadline", tt.name, took)
			}
		})
	}
}

func TestTimeInQueueCountsTowardsTheWaitingMessage(t *testing.T) {
	for _, tt := range []struct {
		inQueue, reading time.Duration
		want             []string
	}{
		{200 * time.Millisecond, 1700 * time.Millisecond, []string{completeReply}},
		{1300 * time.Millisecond, time.Second, []string{readingReply, completeReply}},
		{5 * time.Second, 100 * time.Millisecond, []string{completeReply}},
		{5 * time.Second, time.Second, []string{readingReply, completeReply}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newBotFixture(t)
			w.delayDatabases(tt.reading, tt.reading)
			typed := time.Now().Add(-tt.inQueue)
			w.AnswerQuestionPrivately(t.Context(), Invocation{IdempotencyKey: "1", Who: personID("U0ANA"), Text: "status", ReceivedAt: typed})
			expectLines(t, w.responder.takeMessages(), tt.want...)
		})
	}
}

func TestAnswerButtonsWorkAfterQuestionReachedItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBotFixture(t)
		w.answer = func(ctx context.Context, _ command.Asker, _ []ops.Target) (answer.View, error) {
			<-ctx.Done()
			return answer.View{Lead: answer.PlainText("half of it"), Buttons: []answer.Button{{Name: answer.Refresh}}}, nil
		}
		expectLines(t, w.askQuestion("U0ANA", "status"), readingReply, "only U0ANA: half of it [Refresh]")
		expectLines(t, w.pressLastButton("U0ANA", "refresh"), readingReply, "message 1.1: half of it [Refresh]")
	})
}

// The number of answers that never end is limited. If it is reached, dbbot says that it is busy until one of them has ended.
func TestBotRepliesBusyWhileTooManyQuestionsHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, release := newBotFixture(t), make(chan struct{})
		quick := w.answer
		w.answer = func(context.Context, command.Asker, []ops.Target) (answer.View, error) {
			<-release
			return answer.View{}, nil
		}
		for range maxConcurrentAnswers {
			go w.AnswerQuestionPrivately(t.Context(), Invocation{IdempotencyKey: ops.NewReference(), Who: personID("U0ANA"), Text: "status", ReceivedAt: time.Now()})
		}
		time.Sleep(2 * AnswerTimeout)
		synctest.Wait()
		w.responder.takeMessages()
		w.answer = quick
		expectEqual(t, "one more", w.askQuestion("U0BEN", "status"),
			"only U0BEN: dbbot is busy: 64 questions are waiting for an answer. Try again in a moment. If this continues, find the database that hangs with /db ping.")
		close(release)
		synctest.Wait()
		expectEqual(t, "afterwards", w.askQuestion("U0BEN", "status"), "only U0BEN: look 1 / orders and reporting [Refresh] [Share]")
	})
}

func TestShutdownDuringQuestionTellsUserToRetry(t *testing.T) {
	w := newBotFixture(t)
	ctx, cancel := context.WithCancel(t.Context())
	w.answer = func(ctx context.Context, _ command.Asker, _ []ops.Target) (answer.View, error) {
		cancel()
		<-ctx.Done()
		return answer.View{}, ctx.Err()
	}
	w.AnswerQuestionPrivately(ctx, Invocation{IdempotencyKey: "1", Who: personID("U0ANA"), Text: "status", ReceivedAt: time.Now()})
	expectEqual(t, "stopping", w.responder.takeMessages(), "only U0ANA: dbbot is restarting. Try again in a minute.")
}

var referencePattern = regexp.MustCompile(`under ([0-9a-f]{8})\.`)

// For an internal error, the person gets one sentence and a reference. The log has the cause under that reference, without secrets.
func TestInternalErrorGetsReferenceAndRedactedLogEntry(t *testing.T) {
	tests := []struct {
		name  string
		fault func() (answer.View, error)
		log   string
	}{
		{"an error", func() (answer.View, error) { return answer.View{}, errors.New("dial postgres://ana:hunter2@db") }, "postgres://ana:***@db"},
		{"a panic", func() (answer.View, error) { panic("token xoxb-1234-hunter2 is wrong") }, "token *** is wrong"},
		{"a long panic", func() (answer.View, error) { panic(strings.Repeat("ä", 5000) + " xoxb-1234-hunter2") }, "ä stack="},
	}
	for _, tt := range tests {
		w := newBotFixture(t)
		w.answer = func(context.Context, command.Asker, []ops.Target) (answer.View, error) { return tt.fault() }
		got := w.askQuestion("U0ANA", "status")
		ref := referencePattern.FindStringSubmatch(got)
		if ref == nil || !strings.HasPrefix(got, "only U0ANA: Something went wrong here") {
			t.Fatalf("%s: reply = %s, want an internal error with a reference", tt.name, got)
		}
		log := w.log.String()
		if !strings.Contains(log, "reference="+ref[1]) || !strings.Contains(log, tt.log) || !strings.Contains(log, "outcome=failed") || strings.Contains(log, "hunter2") {
			t.Errorf("%s: log = %s, want the reference, %q and outcome=failed, and no secret", tt.name, log, tt.log)
		}
	}
}

func TestUserErrorIsShownAndItsCauseOnlyLogged(t *testing.T) {
	w := newBotFixture(t)
	w.answer = func(context.Context, command.Asker, []ops.Target) (answer.View, error) {
		return answer.View{}, &ops.Error{Message: "No backup is called that.", Hint: "See /db backup list.", Cause: errors.New("stat: no file")}
	}
	expectEqual(t, "shown", w.askQuestion("U0ANA", "status"), "only U0ANA: No backup is called that. See /db backup list.")
	if log := w.log.String(); !strings.Contains(log, "No backup is called that.: stat: no file") {
		t.Errorf("log = %s, want the message with its cause", log)
	}
}

// If Slack refuses an answer, dbbot tries a short one. If that fails, too, the log has the error.
func TestAnswerThatSlackRefusesFallsBackToErrorReplyThenLog(t *testing.T) {
	w := newBotFixture(t)
	w.responder.failuresLeft = 1
	if got := w.askQuestion("U0ANA", "status"); !strings.HasPrefix(got, "only U0ANA: Something went wrong here") {
		t.Errorf("reply after one refusal = %s, want an internal error", got)
	}
	w.responder.failuresLeft = 2
	expectEqual(t, "twice", w.askQuestion("U0ANA", "status"), "")
	if log := w.log.String(); !strings.Contains(log, "the answer could not be sent") || strings.Contains(log, "xoxb") {
		t.Errorf("log = %s, want that the answer could not be sent, and no token", log)
	}
	w.responder.panics = true
	expectEqual(t, "the responder panics", w.askQuestion("U0ANA", "status"), "")
}

func TestPanicInUserDirectoryLookupBecomesRefusal(t *testing.T) {
	w := newBotFixture(t)
	w.directory.panics = true
	if got := w.askQuestion("U0ANA", "whoami"); !strings.Contains(got, "could not read your account") {
		t.Errorf("reply = %s, want that the account could not be read", got)
	}
}
