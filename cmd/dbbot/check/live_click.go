package check

import (
	"context"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

const (
	liveButton         = "Test this button"
	liveFormName       = "live-check"
	liveCheckBusyText  = "dbbot is being tested and did not run this. Try again in a few minutes."
	socketPollInterval = 50 * time.Millisecond
)

// tryClick asks the operator for a click. Slack sends each action to any one connection of an app. So tryClick does
// nothing while dbbot runs: it could miss its click, and would take commands away from the team.
func (lst *liveSlackTest) tryClick(ctx context.Context, card chat.MessageLocation, timeout time.Duration) {
	ctx, disconnect := context.WithCancel(ctx)
	handler := &liveHandler{test: lst, clicks: make(chan clickOutcome, 1), submissions: make(chan struct{}, 1)}
	disconnected := make(chan struct{})
	go func() {
		defer close(disconnected)
		_ = lst.client.Run(ctx, handler) // waitForSocket reports a connection that does not open
	}()
	defer func() { disconnect(); <-disconnected }()

	if !lst.recordOutcome("slack.connect", "open a connection for commands and clicks", lst.waitForSocket(ctx, disconnected)) {
		return
	}
	if lst.client.ConnectionState().Connections > 1 {
		lst.record(liveStep{ID: "slack.click", Code: "other_connections"}, ops.Finding{
			Severity: ops.Unknown, Summary: "the click was not tested, because a running dbbot could receive it",
			Fix: ops.Words("Stop dbbot, run this check again, then start dbbot."),
		})
		return
	}

	question := newLiveCard("Press the button to test dbbot", "It opens a dialog and shows a sample table. It changes nothing.")
	question.ButtonToken, question.View.Buttons = lst.token, []answer.Button{{Name: liveButton, Style: answer.Primary}}
	if !lst.recordOutcome("slack.add_button", "add a button to its message", lst.client.UpdateMessage(ctx, card, question)) {
		return
	}
	fmt.Fprintf(lst.process.Stderr, "In Slack, press “%s” in dbbot's direct message, then “Finish”. dbbot waits %v. %s\n",
		liveButton, timeout, ops.Printable(card.Link, maxFixLength))
	lst.waitForClickAndForm(ctx, handler, timeout)
}

func (lst *liveSlackTest) waitForSocket(ctx context.Context, disconnected <-chan struct{}) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	for lst.client.ConnectionState().OpenSockets == 0 {
		select {
		case <-time.After(socketPollInterval):
			continue
		case <-disconnected:
		case <-ctx.Done():
		}
		return &ops.Error{Message: "Slack did not accept the connection.", Hint: "Run dbbot check to see why."}
	}
	return nil
}

func (lst *liveSlackTest) waitForClickAndForm(ctx context.Context, handler *liveHandler, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	select {
	case click := <-handler.clicks:
		lst.recordOutcome("slack.click", "receive a click", nil)
		lst.recordOutcome("slack.reply", "reply privately with a table", click.replyError)
		if !lst.recordOutcome("slack.open_form", "open a dialog", click.formError) {
			return
		}
	case <-ctx.Done():
		lst.record(liveStep{ID: "slack.click", Code: "timeout"}, ops.Finding{
			Severity: ops.Unknown, Summary: "no click has arrived",
			Fix: ops.Words("If you pressed the button, turn on Interactivity in the app's settings at api.slack.com/apps."),
		})
		return
	}

	select {
	case <-handler.submissions:
		lst.recordOutcome("slack.submit_form", "receive the answer of a dialog", nil)
	case <-ctx.Done():
		lst.record(liveStep{ID: "slack.submit_form", Code: "timeout"},
			ops.Finding{Severity: ops.Unknown, Summary: "the dialog's answer has not arrived"})
	}
}

type clickOutcome struct{ formError, replyError error }

// liveHandler handles the button and the form of the live check. It tells everybody else that nothing was done.
type liveHandler struct {
	test        *liveSlackTest
	clicks      chan clickOutcome // takes the first click
	submissions chan struct{}     // takes the first submission
}

func (lh *liveHandler) MustAcceptBeforeAck(action bot.UserAction) bool {
	isOwnClick := action.Click != nil && action.Click.Token == lh.test.token
	return !isOwnClick && action.HomeVisit == nil
}

func (lh *liveHandler) AcceptBeforeAck(_ context.Context, action bot.UserAction) bot.Acceptance {
	if action.Submission == nil || action.Submission.Metadata != lh.test.token {
		return bot.Acceptance{Refusal: liveCheckBusyText}
	}
	return bot.Acceptance{AfterAck: func(context.Context) { sendIfRoom(lh.submissions, struct{}{}) }}
}

// HandleAnswerButton opens the form first, because Slack allows that only within three seconds.
func (lh *liveHandler) HandleAnswerButton(ctx context.Context, click bot.Click) {
	var outcome clickOutcome
	outcome.formError = lh.test.client.OpenForm(ctx, click.Location.TriggerID, chat.Form{
		Name: liveFormName, Metadata: lh.test.token, Title: "dbbot's live check", SubmitLabel: "Finish",
		ViewToRead: answer.NewShort(ops.OK, "Dialogs work. Press Finish."),
	})
	outcome.replyError = lh.test.client.ReplyPrivately(ctx, click.Who, click.Location, newSampleTable())
	sendIfRoom(lh.clicks, outcome)
}

// AnswerQuestionPrivately is never called, because AcceptBeforeAck refuses all commands.
func (*liveHandler) AnswerQuestionPrivately(context.Context, bot.Invocation) {}

// HandleHomeVisit leaves the home tab as it is.
func (*liveHandler) HandleHomeVisit(context.Context, bot.HomeVisit) {}

func sendIfRoom[T any](channel chan<- T, value T) {
	select {
	case channel <- value:
	default:
	}
}
