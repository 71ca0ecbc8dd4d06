package bot

import (
	"encoding/json"
	"fmt"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
)

func (c *changeRequest) planChange() (command.PlannedChange[json.RawMessage], error) {
	timeoutText := fmt.Sprintf("“%s” could not be planned in time. No request was created.", c.call.Name())
	return runWithDeadline(c.interaction, timeoutText, func() (command.PlannedChange[json.RawMessage], error) {
		return c.call.Change.Plan(c.ctx)
	})
}

func (c *changeRequest) showPlanningProgress() (stop func()) {
	database := answer.ShortName(c.call.Targets[0].Database)
	text := answer.Textf("%s checking what this would do to %s. The result follows.", WaitingText, database)
	return c.showProgress(command.NewPartialAnswer(nil), text)
}
