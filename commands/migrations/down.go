package migrations

import (
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// DownCommand undoes the last migrations. dbbot refuses if one of them has neither a down file nor a stored reverse.
func DownCommand(t Tools) command.Command {
	return migrationChange{tools: t, chooseSteps: planDownSteps}.newCommand(command.MigrateDownInfo, parseDown)
}

func parseDown(v command.Values) (wantedSteps, ops.Target, error) {
	wanted, target, err := parseMigrationCountOrVersion(v, "down", 1, "3")
	wanted.usesReverses = true
	wanted.assignments = v.Word(command.UndoValuesArg.Name)
	wanted.typedArgs = v.Args

	request := v.Word(command.UndoneRequestArg.Name)
	wanted.includesLater = v.Word(command.WithLaterArg.Name) != ""
	wanted.keepsHistory = v.Word(command.OnlyValuesArg.Name) != ""
	hasFlag := wanted.includesLater || wanted.keepsHistory
	if err == nil && ((hasFlag && request == "") || (wanted.includesLater && wanted.keepsHistory)) {
		err = &ops.Error{
			Message: "Give either with-later or only-values, together with request=.",
			Hint:    "/db undo 12 offers what is possible for request 12.",
		}
	}
	if err != nil || request == "" {
		return wanted, target, err
	}

	id, err := strconv.ParseInt(strings.TrimPrefix(request, "#"), 10, 64)
	_, hasCount := v.Number("n")
	if err != nil || id < 1 || hasCount || wanted.toVersion != "" {
		return wanted, target, &ops.Error{
			Message: "request= needs the number of a request, and no other number or version.",
			Hint:    "For example: /db undo 12.",
			Cause:   err,
		}
	}
	wanted.undoneRequest = approval.RequestID(id)
	return wanted, target, nil
}

func planDownSteps(status planner.Status, wanted wantedSteps) ([]planner.Step, error) {
	if wanted.includesLater {
		return status.PlanUndoWithLater(int64(wanted.undoneRequest), wanted.undoneFrom)
	}
	if wanted.undoneRequest != 0 {
		return status.PlanUndo(int64(wanted.undoneRequest), wanted.undoneFrom)
	}
	if wanted.toVersion == "" {
		return status.PlanDown(wanted.count)
	}
	steps, err := status.PlanGoto(wanted.toVersion)
	if err == nil && !steps[0].Down {
		return nil, &ops.Error{
			Message: answer.ShortName(wanted.toVersion) + " is newer than the current version.",
			Hint:    "/db migrate up to " + command.QuoteArg(wanted.toVersion) + " applies it.",
		}
	}
	return steps, err
}

// GotoCommand goes up or down to a version. It has the risk destroy because it may go down. migrate up to <version>
// only goes up.
func GotoCommand(t Tools) command.Command {
	gotoSteps := func(status planner.Status, wanted wantedSteps) ([]planner.Step, error) {
		return status.PlanGoto(wanted.toVersion)
	}
	change := migrationChange{tools: t, chooseSteps: gotoSteps}
	return change.newCommand(command.MigrateGotoInfo, func(v command.Values) (wantedSteps, ops.Target, error) {
		return parseMigrationCountOrVersion(v, "", 0, "")
	})
}
