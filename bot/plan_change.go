package bot

import (
	"encoding/json"
	"fmt"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
)

func (c *changeRequest) planChange() (command.PlannedChange[json.RawMessage], error) {
	timeoutText := fmt.Sprintf("“%s” could not be planned in time. No request was created.", c.call.Path)
	return runWithDeadline(c.interaction, timeoutText, func() (command.PlannedChange[json.RawMessage], error) {
		return c.call.Change.Plan(command.WithPartialAnswer(c.ctx, c.partial))
	})
}

func (c *changeRequest) showPlanningProgress() (stop func()) {
	database := answer.ShortName(c.call.Targets[0].Database)
	text := answer.Textf("If you see no result yet, %s checking what this would do to %s.", WaitingText, database)
	c.partial = command.NewPartialAnswer(nil)
	return c.showProgress(c.partial, text)
}

// followRedirect returns the change that does the work of a call, which is usually the same one.
func (c *changeRequest) followRedirect(call command.BoundCall) (command.BoundCall, error) {
	if call.Redirect == nil {
		return call, nil
	}

	other, err := call.Redirect(c.ctx)
	if err != nil || other.IsZero() {
		return call, err
	}
	other.Reason = call.Call.Reason
	return c.bot.Commands.Bind(other)
}
