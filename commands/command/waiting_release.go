package command

import (
	"cmp"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// MigratedBuildSection says what happens to the newest build of a commit whose migrations have run.
func (a AppDeployments) MigratedBuildSection(commit string) (section answer.Section, isFound bool) {
	i := slices.IndexFunc(a.Builds, func(d vercel.Deployment) bool { return d.Commit.SHA == commit })
	if i < 0 {
		return section, false
	}

	build := a.Builds[i]
	live, _ := a.LiveDeployment()
	section = answer.Section{ID: "release", Title: "Release"}

	var state string
	switch {
	case build.ID == live.ID:
		state = "was live already."
	case build.WasLive, !build.CreatedAt.After(live.CreatedAt):
		return section, false
	case !build.State.CanGoLive():
		section.Severity = ops.Warning
		section.Summary = answer.PlainText(a.App.DescribeUnusableRelease(build))
		return section, true
	case !a.Production.DeploysAutomatically:
		section.Severity, state = ops.Warning, "goes live only when someone promotes it."
		section.Buttons = []answer.Button{CallButton(DeployPromoteInfo.AppCall(a.App.Name))}
	default: // it stays true after the release has gone live
		state = "no longer waits for migrations."
	}

	section.Summary = answer.PlainText(a.App.formatRelease(build) + " " + state)
	return section, true
}

func (a App) formatRelease(build vercel.Deployment) string {
	subject := answer.InCurlyQuotes(cmp.Or(build.Commit.Subject, build.ShortName()))
	return "The release " + subject + " of " + answer.ShortName(a.Name)
}

// DescribeUnusableRelease returns a sentence about a build that is neither ready nor building.
func (a App) DescribeUnusableRelease(build vercel.Deployment) string {
	return a.formatRelease(build) + " cannot go live, because its build " + DescribeUnusableState(build.State) + "."
}

// DescribeUnusableState completes "the build …" for a state that is neither ready nor building.
func DescribeUnusableState(state vercel.BuildState) string {
	switch state {
	case vercel.Failed:
		return "failed"
	case vercel.Blocked:
		return "is blocked by Vercel"
	case vercel.Cancelled:
		return "was cancelled"
	case vercel.Deleted:
		return "was deleted"
	}
	return "has the state " + answer.InCurlyQuotes(answer.ShortName(string(state)))
}
