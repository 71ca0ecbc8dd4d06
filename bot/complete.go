package bot

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
)

const (
	// readAllTimeout limits the wait for all databases of a question. It is shorter than the minute after which the context
	// of a handler ends, and after which clients of coding agents give up.
	readAllTimeout = 40 * time.Second
	// maxConcurrentCompletions keeps most workers free if many people ask about a server that hangs.
	maxConcurrentCompletions = 8

	stillReadingText   = "dbbot is still reading. The complete answer follows."
	refreshForRestText = "Ask again to read the other databases."
)

// completion says how a partial answer becomes complete.
type completion struct {
	// build repeats the question, including the check of permissions, and returns the complete answer.
	build func(*interaction) (Post, error)
	send  sendFunc
}

// promiseCompletion reports whether the rest of a partial answer will follow. If so, completeAnswer must run later.
func (i *interaction) promiseCompletion() bool {
	if i.completion == nil {
		return false
	}
	select {
	case i.bot.completionSlots <- struct{}{}:
		i.owesCompletion = true
	default:
	}
	return i.owesCompletion
}

// markPartial tells the reader of a partial answer how to get the rest. It also converts the timeout of a question whose
// databases are still being read to a partial answer.
func (i *interaction) markPartial(view answer.View, err error) (answer.View, error) {
	isTimeout := outcomeOf(err) == outcomeTimedOut
	if err != nil && !isTimeout {
		return view, err
	}
	switch isPromised := i.promiseCompletion(); {
	case isPromised && isTimeout:
		return answer.View{Lead: answer.PlainText(stillReadingText)}, nil
	case isPromised:
		view = view.WithNotes(answer.PlainText(stillReadingText))
		view.Buttons = removeButton(view.Buttons, answer.Share) // nothing would complete the shared copy
	case !isTimeout:
		view = view.WithNotes(answer.PlainText(refreshForRestText))
	}
	return view, err
}

// completeAnswer reads the databases that a partial answer lacks, and sends the complete answer. The interaction has ended
// by then, so neither the rate limit nor the metrics count the question twice.
func (i *interaction) completeAnswer() {
	if !i.owesCompletion {
		return
	}
	defer func() { <-i.bot.completionSlots }()
	if i.err != nil { // the person got an error instead of the partial answer
		return
	}

	rest := *i
	rest.receivedAt, rest.completion, rest.owesCompletion = time.Now(), nil, false
	rest.ctx, rest.cancel = context.WithTimeout(i.baseCtx, i.bot.timeouts.read)
	defer rest.cancel()
	rest.waitsForAll = true

	build := func() (Post, error) { return i.completion.build(&rest) }
	rest.buildAndSend(build, i.completion.send, i.bot.Responder.ReplyPrivately)
	if rest.err != nil {
		i.log.Warn("a partial answer was not completed", "error", errorForLog(rest.err))
	}
}

// newInvocationCompletion completes the answer to a typed question, or to a button that calls a question.
func (b *Bot) newInvocationCompletion(in *Invocation, token string) *completion {
	send := b.Responder.ReplaceMessage
	// After a click, ReplaceMessage would replace the message with the button. Without a channel, it would draw the home tab.
	if !in.Call.IsZero() || in.Location.MessageTimestamp != "" || in.Location.Channel == "" {
		send = b.Responder.ReplyPrivately
	}
	build := func(rest *interaction) (Post, error) { return rest.buildPrivateAnswer(in, token) }
	return &completion{build: build, send: send}
}

// refreshAndPrepareCompletion refreshes an answer. If the new one is partial, a second refresh completes it.
func (i *interaction) refreshAndPrepareCompletion(token string, old storedAnswer) (Post, error) {
	build := func(rest *interaction) (Post, error) { return rest.refreshAnswer(token, old) }
	i.completion = &completion{build: build, send: i.bot.Responder.ReplaceMessage}
	return i.refreshAnswer(token, old)
}

// buildCompleteHomeTab reads the requests last, because they may change while dbbot waits for the databases.
func (i *interaction) buildCompleteHomeTab() (Post, error) {
	status, err := i.authoriseAndAnswer(i.bot.Commands.Bind(statusCall))
	if err != nil {
		return Post{}, err
	}

	ctx, cancel := i.sendContext()
	defer cancel()
	afterWait := *i
	afterWait.ctx = ctx
	return Post{View: layOutHomeView(status.view, afterWait.recordHomeOpenedAndReadRequests())}, nil
}
