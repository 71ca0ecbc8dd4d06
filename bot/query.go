package bot

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/queries"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/query"
)

// runQuery gives a query more time than other questions. In Slack, the person is told so when the usual time is over.
func (i *interaction) runQuery(call command.BoundCall, asker command.Asker, targets []ops.Target) (answer.View, error) {
	if i.location.Channel != "" {
		stillRunning := time.AfterFunc(time.Until(i.receivedAt.Add(i.bot.timeouts.read)), func() {
			i.sendView(i.bot.Responder.ReplyPrivately, answer.View{Lead: answer.PlainText("The query is still running.")})
		})
		defer stillRunning.Stop()
	}

	timeout := i.bot.timeouts.abandonRead + queries.MaxAnswerDuration
	ctx, cancel := context.WithDeadline(i.baseCtx, i.receivedAt.Add(timeout))
	defer cancel()
	read := func() (answer.View, error) { return call.Answer(ctx, asker, targets) }
	view, err := runWithDeadline(i, timeout, "The query did not finish in time.", read)

	if errors.Is(err, query.ErrStatement) { // the log leaves out such errors, which can contain values
		return view, &outcomeError{outcomeMisunderstood, err}
	}
	return view, err
}
