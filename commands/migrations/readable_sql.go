package migrations

import (
	"fmt"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// withReadableSQL refuses the chosen steps before dbbot spends time on them if approvers could not read all of their
// SQL.
func (t Tools) withReadableSQL(risk ops.Risk, choose stepChooser) stepChooser {
	return func(status planner.Status, wanted wantedSteps) ([]planner.Step, error) {
		steps, err := choose(status, wanted)
		if err == nil {
			err = checkReadableSQL(steps, t.Policy.Rule(risk, wanted.target))
		}
		return steps, err
	}
}

// checkReadableSQL returns an error if others must approve the steps and a plan has no room for all of their SQL.
func checkReadableSQL(steps []planner.Step, rule policy.Rule) error {
	total := 0
	readable := 0
	for _, step := range steps {
		total += len(step.File().SQL)
		if total <= wording.MaxShownSQLBytes {
			readable++
		}
	}
	if rule.Approve == nil || total <= wording.MaxShownSQLBytes {
		return nil
	}
	e := &ops.Error{
		Message: fmt.Sprintf("These migrations have %s of SQL. Approvers can read at most %s.",
			ops.Bytes(total), ops.Bytes(wording.MaxShownSQLBytes)),
		Hint: fmt.Sprintf("Request only the first %s.", ops.FormatCount(readable, "migration")),
	}
	if readable == 0 {
		path := ops.Printable(steps[0].File().Path, answer.MaxNameRunes)
		e.Hint = "Split " + path + " into several migrations, and request them one by one."
	}
	return e
}
