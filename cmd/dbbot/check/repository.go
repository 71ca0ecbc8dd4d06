package check

import (
	"context"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// checkStatusesAndModels tries what releases need of a repository besides its migrations.
func checkStatusesAndModels(ctx context.Context, report checkReport, d config.Database, folder planner.Folder) {
	repository, isInGit := folder.Repository.(*git.Repository)
	if !isInGit {
		return
	}

	if d.WritesCommitStatuses() {
		reportStatusPermission(report, releases.StatusName(d.Name), repository.TryStatusPermission(ctx))
	}

	set, err := folder.Load()
	isUnread := err != nil || set.UnreachableReason() != "" // checkMigrationFiles reports that
	if !isUnread && set.Tool == planner.Drizzle {
		config, err := repository.ReadDrizzleConfig(ctx, folder.Dir, set.Commit.ID)
		reportDrizzleConfig(report, config, err)
	}
	if isUnread || set.Tool != planner.Prisma {
		return
	}
	if columns, err := repository.ReadModels(ctx, folder.Dir, set.Commit.ID); err != nil {
		report.addNote("missing migrations go unnoticed. "+ops.ErrorMessageWithHint(err, "dbbot cannot read schema.prisma."), "")
	} else {
		report.addOK("dbbot can read schema.prisma, which has " + ops.FormatCount(len(columns), "column"))
	}
}

// checkStatusOfBuilds tries the commit status for which Vercel holds builds, if there is one.
func checkStatusOfBuilds(ctx context.Context, report checkReport, project *vercel.Project) {
	name, err := project.FindAwaitedStatus(ctx)
	if err != nil {
		report.addErrorAsWarning("Vercel's checks", err)
	} else if name != "" {
		reportStatusPermission(report, name, project.TryStatusPermission(ctx))
	}
}

func reportStatusPermission(report checkReport, statusName string, err error) {
	if err != nil {
		f := report.addError(err)
		f.Summary = "commits get no status " + statusName + ". " + f.Summary
		return
	}
	report.addOK("the token may write the commit status " + statusName)
}
