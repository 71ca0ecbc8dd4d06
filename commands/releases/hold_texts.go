package releases

import (
	"cmp"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// publicReasons say no more than the files of the repository show.
var publicReasons = map[release.Hold]string{
	release.FaultyFolder:      "The folder of migrations has a fault.",
	release.MissingFolder:     "The folder of migrations is missing.",
	release.OvertakenFile:     "The number of a new migration is too low.",
	release.ReusedVersion:     "The number of a new migration was used before.",
	release.MissingFile:       "The file of an older migration is missing.",
	release.IgnoredFile:       "The migration tool ignores a new file.",
	release.EditedFile:        "An older migration was edited.",
	release.MissingMigration:  "schema.prisma needs something that no migration creates.",
	release.RevertedMigration: "It reverts a migration that has already run.",
	release.ReplacedMigration: "A later commit has changed its migrations.",
	release.UnreadDatabase:    "dbbot could not check its migrations.",
	release.Unchecked:         "dbbot could not check its migrations.",
}

func describeHoldInPublic(d release.Decision) string {
	general := "It waits for its migrations."
	if d.Next == release.Promote {
		general = "It waits until somebody promotes it."
	}
	return cmp.Or(publicReasons[d.Hold], general) + " Details are in Slack."
}

const sharedNumberFix = "If two files share a number, give a higher number to the one that has not run."

const freeNumberFix = "Give the new file a higher number than all that have run."

const reusedVersionFix = freeNumberFix +
	" Restore the applied file under its old name, unless a squash has replaced it."

const missingFolderFix = "If the folder has moved, set migrations.dir in dbbot.yml to its new place, " +
	"and restart dbbot. Otherwise restore the folder."

var fileFixes = map[release.Hold]string{
	release.FaultyFolder:      "Merge a fix, or revert the commit. " + sharedNumberFix,
	release.MissingFolder:     missingFolderFix,
	release.OvertakenFile:     "Give the file a higher number.",
	release.ReusedVersion:     reusedVersionFix,
	release.MissingFile:       "Restore what is missing. To undo its change, add a new migration.",
	release.RepeatedMigration: migrations.SquashFix,
	release.IgnoredFile:       "Create the migration with the tool, or move the file out of the folder.",
	release.EditedFile:        "Revert the edit, and put the change into a new migration.",
	release.RevertedMigration: "Restore the reverted files, and in the same commit add a migration that undoes them.",
	release.ToolMigration:     migrations.RunWithToolFix,
	release.MissingMigration:  migrations.MissingMigrationFix,
}

// describeNextStep returns the advice, and the command for its button.
func describeNextStep(database string, commit release.WaitingCommit) (string, *ops.Suggestion) {
	fix := cmp.Or(commit.Tool.Definition().Advice.IgnoredFileFix, fileFixes[commit.Hold])
	if commit.AreFilesRestored {
		fix = "Add a migration that undoes the change, or bring the newer code back exactly as it was."
	}

	if commit.Hold == release.UnreadDatabase {
		fix = "dbbot checks again when the database answers."
		if !commit.MayBeUnfinished {
			fix += " Until then, only a commit with the migrations and models of the last release goes live."
		}
	}

	switch commit.Next {
	case release.RestoreAccess:
		byHand := " To release it anyway, set its status " + StatusName(database) + " at GitHub to success."
		return fix + byHand, &ops.Suggestion{Call: command.StatusInfo.Call(database)}
	case release.Approve:
		return "An approver must decide.", &ops.Suggestion{Call: command.RequestInfo.Call(commit.Request.ID.String())}
	case release.RequestOrRevert:
		advice := "Request it, or revert the commit with the migration so that the other changes go live."
		if commit.Request.State == approval.Failed {
			advice = "Correct the migration or the cause, and request it again. Or revert its commit."
		}
		return advice, &ops.Suggestion{Name: answer.AskAgain, Call: command.MigrateUpInfo.DatabaseCall(database)}
	case release.ReplaceUndone:
		fix = migrations.AdviseOnUndone(len(commit.Undone))
	case release.MergeFixOrAccept:
		advice := fix + " If the code works without that SQL, you can release it anyway."
		if commit.Hold == release.RevertedMigration {
			advice = fix + " If the code works with the database as it is, you can release it anyway."
		}
		if commit.Hold == release.ReusedVersion && len(commit.OldNames) == 0 {
			advice = freeNumberFix + " If this same file has already run, you can release it as it is."
		}
		if commit.Hold == release.ToolMigration {
			advice = fix + " If the application migrates at its start, you can release it now. It then runs " +
				answer.JoinFewNames(ops.Map(commit.Names, ops.PrintableName)) + " without dbbot's checks."
		}
		return advice, new(migrations.SuggestAcceptAndRelease(database, commit.Decision))
	case release.Promote:
		advice := answer.JoinNonEmpty(" ", fix, "To release the build anyway, promote it.")
		promote := command.DeployPromoteInfo.Call(commit.Build, commit.App)
		return advice, &ops.Suggestion{Name: "Promote " + answer.ShortName(commit.App), Call: promote}
	case release.MarkAsApplied:
		return fix, new(migrations.SuggestMarkAsApplied(database, commit.Names[0]))
	case release.Repair:
		fix = "Continue or resolve the migration. A revert alone releases nothing."
	case release.Wait, release.MergeFix:
	}
	return fix, &ops.Suggestion{Call: command.MigrateStatusInfo.DatabaseCall(database)}
}
