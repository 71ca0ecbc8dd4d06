package bot

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/queries"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
)

// showChangedValues sends the old and new values of a plan to the person who has opened it. They are ordinary queries, with their
// permission, their hidden columns and their audit entry. A person who cannot query gets nothing.
func (b *Bot) showChangedValues(ctx context.Context, in Click, calls []ops.CommandCall) {
	for _, call := range calls {
		i := b.newInteraction(ctx, "click", in.Who, in.Location, time.Now())
		result, err := i.authoriseAndAnswer(b.Commands.Bind(call))
		switch {
		case err == nil:
			i.sendView(b.Responder.ReplyPrivately, queries.AsChangedValues(result.view))
		case errors.Is(err, query.ErrStatement):
			reason := answer.PlainText("dbbot cannot show the values. " + ops.ErrorMessage(err, ""))
			i.sendView(b.Responder.ReplyPrivately, answer.View{Lead: reason})
		}
		i.err = err
		i.finishAndLog()
	}
}
