package migrations

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/runner"
)

// This file keeps migrate up from choosing its files by an outdated commit.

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

// withNewestFiles refuses to choose migrations while the repository cannot be reached. People can still name a file,
// resume one, go down, and approve what was requested before.
func withNewestFiles(choose stepChooser) stepChooser {
	return func(status planner.Status, wanted wantedSteps) ([]planner.Step, error) {
		steps, err := choose(status, wanted)
		commit := status.FolderCommit()
		if err != nil || commit == nil || commit.UnreachableReason == "" {
			return steps, err
		}

		isResume := steps[0].Resume && wanted.count == 1
		if wanted.toVersion != "" || len(wanted.requestedNames) > 0 || steps[0].Down || isResume {
			return steps, nil
		}

		message := answer.Textf("dbbot could not fetch the newest migrations. %s", commit.UnreachableReason)
		hint := answer.Textf("Try again later. To run the files of %v: %v",
			wording.DescribeCommitAge(commit), formatUpToCommand(steps[len(steps)-1].Migration.Name, wanted.target))
		return nil, ops.NewError(message, hint, ops.ErrUnavailable)
	}
}
