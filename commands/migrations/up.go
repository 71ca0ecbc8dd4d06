package migrations

import (
	"encoding/json"
	"slices"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// UpCommand applies the pending migrations in the order of the migration tool.
func UpCommand(t Tools) command.Command {
	return migrationChange{tools: t, chooseSteps: planUpSteps}.newCommand(command.MigrateUpInfo, parseUp)
}

func (w wantedSteps) limitToPlan(approved MigrationPlan) wantedSteps {
	w.requestedNames = ops.Map(approved.Steps, func(s plannedStep) string { return s.Name })
	w.undoPlan = approved.Undo
	return w
}

// planUpSteps leaves out the migrations that were merged after an existing request. One that sorts before a requested
// one stays in the plan if the tool could never run it afterwards.
func planUpSteps(status planner.Status, wanted wantedSteps) ([]planner.Step, error) {
	isRequested := func(m planner.Migration) bool { return slices.Contains(wanted.requestedNames, m.Name) }
	requested := ops.Filter(status.Pending, isRequested)
	if len(wanted.requestedNames) == 0 || len(status.Failed)+len(requested) == 0 {
		return status.PlanUp(wanted.count, wanted.toVersion)
	}

	tool := status.Tool.Definition()
	wouldSkipOlderFiles := tool.SkipsFilesBeforeFirst && status.CurrentVersion == ""
	if tool.RunsOlderFiles && !wouldSkipOlderFiles {
		status.Pending = requested
	}
	count := len(status.Failed) + len(requested)
	if wanted.count > 0 {
		count = min(count, wanted.count)
	}
	return status.PlanUp(count, wanted.toVersion)
}

// readUpPlan returns a plan without steps for the request of another command.
func readUpPlan(r approval.Request) (plan MigrationPlan) {
	if r.Command != command.MigrateUpInfo.Path || json.Unmarshal(r.Plan, &plan) != nil {
		return MigrationPlan{}
	}
	return plan
}

// RepeatsFiles reports whether a request has all files that an earlier one has left pending, under any names.
func RepeatsFiles(r, earlier approval.Request) bool {
	plan, left := readUpPlan(r), readUpPlan(earlier).Steps
	if i := slices.IndexFunc(left, func(s plannedStep) bool { return s.From == plan.From }); i > 0 {
		left = left[i:]
	}

	sums := ops.Map(plan.Steps, func(s plannedStep) string { return s.Sum })
	isMissing := func(s plannedStep) bool { return !slices.Contains(sums, s.Sum) }
	return len(left) > 0 && !slices.ContainsFunc(left, isMissing)
}
