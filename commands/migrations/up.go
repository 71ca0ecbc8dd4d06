package migrations

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// UpCommand applies the pending migrations in the order of the migration tool.
func UpCommand(t Tools) command.Command {
	return migrationChange{tools: t, chooseSteps: planUpSteps}.newCommand(command.MigrateUpInfo, parseUp)
}

func (w wantedSteps) limitToPlan(approved MigrationPlan) wantedSteps {
	w.requestedNames = approved.listNames()
	w.undoPlan = approved.Undo
	return w
}

// planUpSteps ends the plan of an existing request at its last file. A file that was merged since and sorts earlier
// stays in the plan, so the approval no longer fits.
func planUpSteps(status planner.Status, wanted wantedSteps) ([]planner.Step, error) {
	count := len(status.Failed) + len(listPendingUpTo(status, wanted.requestedNames))
	if len(wanted.requestedNames) == 0 || count == 0 {
		return status.PlanUp(wanted.count, wanted.toVersion)
	}

	if wanted.count > 0 {
		count = min(count, wanted.count)
	}
	return status.PlanUp(count, wanted.toVersion)
}

// listPendingUpTo returns the pending migrations up to the last one that is requested.
func listPendingUpTo(status planner.Status, requestedNames []string) []planner.Migration {
	for i, m := range slices.Backward(status.Pending) {
		if slices.Contains(requestedNames, m.Name) {
			return status.Pending[:i+1]
		}
	}
	return nil
}

func (m MigrationPlan) listNames() []string {
	return ops.Map(m.Steps, func(s plannedStep) string { return s.Name })
}

// explainSkippedFile names a pending file that the plan lacks, and that must run before one of its own. It returns ""
// if there is none.
func (m MigrationPlan) explainSkippedFile(status planner.Status) string {
	names := m.listNames()
	skipped := ops.Subtract(planner.Names(listPendingUpTo(status, names)), names)
	if len(skipped) == 0 {
		return ""
	}
	return describeEarlierFile(skipped[0])
}

func describeEarlierFile(name string) string {
	return answer.ShortName(name) + " was added since this request, and must run first."
}

// newSkippedFileCheck returns the check that precedes the first file of a run, or nil for a plan that goes down.
// It reads the folder again after a backup, which can take minutes.
func (t Tools) newSkippedFileCheck(
	ctx context.Context, plan MigrationPlan, files FolderReading,
) func(planner.History) error {
	if plan.Steps[0].Down {
		return nil
	}
	if plan.Backup == policy.BeforeMigration || plan.RestorePoint != nil {
		files = ReadMigrationFiles(ctx, t.Databases[plan.Alias].Migrations)
	}

	return func(history planner.History) error {
		if files.Err != nil {
			return files.Err
		}
		if reason := plan.explainSkippedFile(files.Set.CompareWith(history)); reason != "" {
			return &ops.Error{Message: reason + " Nothing was run.", Hint: "Request it again to see all files."}
		}
		return nil
	}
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

	getSum := func(s plannedStep) string { return s.Sum }
	return len(left) > 0 && len(ops.Subtract(ops.Map(left, getSum), ops.Map(plan.Steps, getSum))) == 0
}
