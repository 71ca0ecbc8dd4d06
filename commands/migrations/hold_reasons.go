package migrations

import (
	"cmp"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// DescribeHold says in sentences why a commit waits.
func DescribeHold(d release.Decision) string {
	names := answer.JoinFewNames(ops.Map(d.Names, ops.PrintableName))
	oldNames := answer.JoinFewNames(ops.Map(d.OldNames, ops.PrintableName))
	has := ops.Plural(len(d.Names), " has", " have")

	switch d.Hold {
	case release.FaultyFolder:
		return d.Names[0]
	case release.MissingFolder:
		return "The commit has no folder " + names + ", so dbbot cannot tell which migrations it needs."
	case release.UnreadDatabase:
		if d.MayBeUnfinished {
			return "A migration may be unfinished or undone, and dbbot cannot read the database. " + d.Detail
		}
		return "dbbot cannot read the database to check that the migrations have run. " + d.Detail
	case release.RunningMigration:
		return "A migration is running."
	case release.FailedMigration:
		return "Migration " + names + " failed, and is unfinished."
	case release.OvertakenFile:
		return names + " will never run, because the database is already at a higher number."
	case release.ReusedVersion:
		if oldNames == "" {
			return names + " will never run, because the database had applied its number before the file was merged."
		}
		return names + " will never run, because " + oldNames + " has already run under the same number."
	case release.ToolMigration:
		return "dbbot cannot run " + ops.PrintableName(d.Names[0]) + ". " + d.Detail
	case release.MissingFile:
		return names + " cannot run, because the folder lacks " + oldNames + ", which the database has applied."
	case release.RepeatedMigration:
		if oldNames != "" {
			return names + " has probably already run as " + oldNames + "."
		}
		return names + " is pending, and the folder has none of the migrations that have run."
	case release.IgnoredFile:
		prefix := cmp.Or(d.Tool.Definition().Advice.IgnoredFilePrefix, "The migration tool ignores")
		return prefix + " " + names + ", so that SQL will never run."
	case release.EditedFile:
		return names + has + " already run, so the newly edited SQL will never run."
	case release.RevertedMigration:
		effect := cmp.Or(d.Effect, "dbbot cannot tell whether this code fits the database.")
		if d.AreFilesRestored {
			return names + ops.Plural(len(d.Names), " is", " are") + " back, but the code may still be reverted. " +
				effect
		}
		return names + has + " already run, and a revert does not undo that. " + effect
	case release.PendingMigration:
		return describePendingHold(d, names+has+" not run.")
	case release.MissingMigration:
		return DescribeModelProblem(release.ModelCheck{Missing: d.Names})
	case release.NoCommit:
		return "It was built without a commit, so dbbot cannot know which migrations it needs."
	case release.Unchecked:
		return "Could not check if its migrations have run. " + d.Detail
	case release.UnmergedMigration:
		return "It needs " + names + ". Merge that into the branch from which dbbot migrates."
	case release.ReplacedMigration:
		return "A later commit has added, changed or reverted " + names + ". That commit must go live instead."
	case release.RolledBack:
		return "Someone rolled back to " + names + ". Only a person can replace it."
	case release.ChosenRelease:
		return "Someone put " + names + " live after this build. Only a person can replace it."
	case release.UncheckedAncestry:
		return "Could not check if its commit is based on the live commit. " + d.Detail
	case release.UnrelatedCommit:
		return "Its commit is not based on the live commit."
	}
	return "A newer version of dbbot holds it."
}

// describePendingHold replaces the sentence about the pending files if all of them were undone.
func describePendingHold(d release.Decision, pending string) string {
	if len(d.Undone) == len(d.Names) {
		pending = ""
	}
	return answer.JoinNonEmpty(" ", describeReleaseRequest(d.Request), pending, DescribeUndo(d.Undone))
}

func describeReleaseRequest(r release.Request) string {
	subject := "Request " + r.ID.String()
	switch r.State {
	case "":
		return ""
	case approval.Pending:
		return subject + " waits for approval."
	case approval.Approved, approval.Running:
		return subject + " is approved."
	case approval.Expired, approval.Failed:
		return subject + " " + string(r.State) + "."
	default:
		return subject + " was " + string(r.State) + answer.ReasonSuffix(r.Reason)
	}
}
