package bot

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
)

// longPlanExtension is the extra time for a plan that reads rows. The check before a run plans again, within 30 seconds.
const longPlanExtension = 19 * time.Second

func (c *changeRequest) planChange() (command.PlannedChange[json.RawMessage], error) {
	timeouts := c.bot.timeouts
	if c.call.HasLongPlan {
		defer c.announceDelay(timeouts.plan, "dbbot is still counting the rows. The request follows in a moment.")()

		timeouts.plan, timeouts.abandonPlan = timeouts.plan+longPlanExtension, timeouts.abandonPlan+longPlanExtension
		c.cancel()
		c.ctx, c.cancel = context.WithDeadline(c.baseCtx, c.receivedAt.Add(timeouts.change+longPlanExtension))
	}

	ctx, cancel := context.WithDeadline(c.ctx, c.receivedAt.Add(timeouts.plan))
	defer cancel()
	timeoutText := fmt.Sprintf("“%s” could not be planned in %d seconds. No request was created.", c.call.Name(), int(timeouts.plan.Seconds()))
	return runWithDeadline(c.interaction, timeouts.abandonPlan, timeoutText, func() (command.PlannedChange[json.RawMessage], error) {
		return c.call.Change.Plan(ctx)
	})
}

// announceDelay tells a person in Slack that the answer takes longer than usual, unless the caller calls stop before.
func (i *interaction) announceDelay(usualTime time.Duration, text string) (stop func()) {
	timer := time.AfterFunc(time.Until(i.receivedAt.Add(usualTime)), func() {
		isAgent := i.rateLimitID != i.who
		if i.location.Channel != "" && !isAgent {
			i.sendView(i.bot.Responder.ReplyPrivately, answer.View{Lead: answer.PlainText(text)})
		}
	})
	return func() { timer.Stop() }
}
