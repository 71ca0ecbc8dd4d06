package releases

import (
	"cmp"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/release"
)

// describeHold says in sentences why a commit waits.
func describeHold(d release.Decision) string {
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
		return answer.JoinNonEmpty(" ", describeRequest(d.Request), names+has+" not run.")
	case release.MissingMigration:
		return migrations.ModelCheck{Missing: d.Names}.DescribeProblem()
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

func describeRequest(r release.Request) string {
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

// acceptButton names its consequence, because most policies accept files without an approval.
const acceptButton = "Accept and release"

const sharedNumberFix = "If two files share a number, give a higher number to the one that has not run."

const missingFolderFix = "If the folder has moved, set migrations.dir in dbbot.yml to its new place, " +
	"and restart dbbot. Otherwise restore the folder."

var fileFixes = map[release.Hold]string{
	release.FaultyFolder:      "Merge a fix, or revert the commit. " + sharedNumberFix,
	release.MissingFolder:     missingFolderFix,
	release.OvertakenFile:     "Give the file a higher number.",
	release.ReusedVersion:     "Restore the applied file under its old name, and give the new one a higher number.",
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
		fix = "Add a migration that undoes the change, or bring the newer code back."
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
	case release.MergeFixOrAccept:
		advice := fix + " If the code works without that SQL, you can release it anyway."
		if commit.Hold == release.RevertedMigration {
			advice = fix + " If the code works with the database as it is, you can release it anyway."
		}
		if commit.Hold == release.ToolMigration {
			advice = fix + " If the application migrates at its start, you can release it now. It then runs " +
				answer.JoinFewNames(ops.Map(commit.Names, ops.PrintableName)) + " without dbbot's checks."
		}
		return advice, &ops.Suggestion{Name: acceptButton, Call: newAcceptCall(database, commit.Hold)}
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

func newAcceptCall(database string, hold release.Hold) ops.CommandCall {
	call := command.MigrateAcceptInfo.DatabaseCall(database)
	if hold == release.MissingMigration {
		call.Args[command.AcceptModelsArg.Name] = command.AcceptModelsArg.Name
	}
	return call
}
