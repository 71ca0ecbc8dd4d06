package migrations

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// This file keeps a request from choosing outdated files, or more than approvers can read.

// maxFolderReads allows two outdated results, because concurrent callers share both a load and its fetch.
const maxFolderReads = 3

// readNewestMigrations reads again if it has joined an earlier fetch, which may lack a merge from just before the call.
func (t Tools) readNewestMigrations(
	ctx context.Context, session runner.Session, wanted wantedSteps,
) (d DatabaseMigrations, err error) {
	calledAt := time.Now()
	for range maxFolderReads {
		d, err = t.readDatabaseMigrationsAfterMerge(ctx, session, wanted)
		isFetchedBranch := err == nil && wanted.revision == "" && d.Set.Commit != nil && d.Set.UnreachableReason() == ""
		if !isFetchedBranch || !d.Set.Commit.ConfirmedAt.Before(calledAt) {
			break
		}
	}
	return d, err
}

// chooseCheckedSteps refuses the steps of a request before dbbot spends time on them.
func (m migrationChange) chooseCheckedSteps(status planner.Status, wanted wantedSteps) ([]planner.Step, error) {
	steps, err := m.chooseSteps(status, wanted)
	if err != nil {
		return nil, err
	}
	rule := m.tools.Policy.Rule(m.risk, wanted.target)
	return steps, cmp.Or(checkReadableSQL(steps, rule), checkFilesAreNewest(status.FolderCommit(), steps, wanted))
}

// checkFilesAreNewest refuses to choose migrations while the repository cannot be reached. People can still name a
// file, resume one, go down, and approve what was requested before.
func checkFilesAreNewest(commit *planner.Commit, steps []planner.Step, wanted wantedSteps) error {
	if commit == nil || commit.UnreachableReason == "" {
		return nil
	}

	isResume := steps[0].Resume && wanted.count == 1
	if wanted.toVersion != "" || len(wanted.requestedNames) > 0 || steps[0].Down || isResume {
		return nil
	}

	message := answer.Textf("dbbot could not fetch the newest migrations. %s", commit.UnreachableReason)
	hint := answer.Textf("Try again later. To run the files of %v: %v",
		wording.DescribeCommitAge(commit), formatUpToCommand(steps[len(steps)-1].Migration.Name, wanted.target))
	return ops.NewError(message, hint, ops.ErrUnavailable)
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
