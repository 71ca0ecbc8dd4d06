package migrations

import (
	"context"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// HasBuilds reports whether applications may build the code that belongs to the migrations of a request.
func (t Tools) HasBuilds(r approval.Request) bool {
	isFromGit := t.Databases[r.Target.Database].Migrations.Repository != nil
	return r.Command == command.MigrateUpInfo.Path && isFromGit && len(command.FindAppsOfDatabase(t.Apps, r.Target)) > 0
}

// FetchBuildWarnings names the applications whose code for the migrations of a request cannot go live. An application
// keeps its last warning, or stays without one, if Vercel does not answer before ctx ends.
func (t Tools) FetchBuildWarnings(
	ctx context.Context, r approval.Request, last answer.BuildWarnings,
) answer.BuildWarnings {
	commit, hasCommit := requests.FindPlanCommit(r)
	if !hasCommit {
		return nil
	}

	code := requestedCode{tools: t, target: r.Target, shortCommit: commit.Text, migrations: readUpPlan(r).listNames()}
	fetchWarning := func(app command.App) answer.BuildWarnings {
		builds, err := app.Deployments.ListDeployments(ctx)
		if err != nil { // the task that watches the releases reports a lasting failure
			return ops.Filter(last, func(w answer.BuildWarning) bool { return w.App == app.Name })
		}

		build, isFound := code.findUnusableBuild(ctx, builds)
		if !isFound {
			return nil
		}
		return answer.BuildWarnings{{App: app.Name, Sentence: app.DescribeUnusableRelease(build)}}
	}
	return slices.Concat(ops.MapParallel(command.FindAppsOfDatabase(t.Apps, r.Target), fetchWarning)...)
}

// requestedCode stands for all commits that have the migrations of a request.
type requestedCode struct {
	tools       Tools
	target      ops.Target
	shortCommit string // from which the plan was made
	migrations  []string
}

// findUnusableBuild returns the newest failed or blocked build of the code, unless any build of it is ready or still
// running. A cancelled one says nothing, because Vercel also cancels the builds that a project chooses to skip.
func (r requestedCode) findUnusableBuild(
	ctx context.Context, newestFirst []vercel.Deployment,
) (newest vercel.Deployment, isFound bool) {
	for i, build := range newestFirst {
		isSincePlan := slices.ContainsFunc(newestFirst[i:], r.isOfPlannedCommit)
		hasCode, isKnown := r.checkBuildHasCode(ctx, build)
		if !isKnown { // an approval has no time to fetch a new commit
			hasCode = isSincePlan
		}

		switch {
		case !hasCode && !isSincePlan: // older builds lack it, too
			return newest, isFound
		case hasCode && build.State.CanGoLive():
			return vercel.Deployment{}, false
		case hasCode && build.State.IsFailure() && !isFound:
			newest = build
			isFound = true
		}
	}
	return newest, isFound
}

func (r requestedCode) isOfPlannedCommit(build vercel.Deployment) bool {
	return strings.HasPrefix(build.Commit.SHA, r.shortCommit)
}

func (r requestedCode) checkBuildHasCode(ctx context.Context, build vercel.Deployment) (hasCode, isKnown bool) {
	if r.isOfPlannedCommit(build) {
		return true, true
	}
	if build.Commit.SHA == "" || ctx.Err() != nil {
		return false, false
	}

	files := r.tools.ReadFilesOfCommit(ctx, r.target, build.Commit.SHA)
	return len(ops.Subtract(r.migrations, planner.Names(files.Set.Migrations))) == 0, files.Err == nil
}
