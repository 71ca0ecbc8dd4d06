package releases

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// MigratedReleaseView announces a build that went live after its migrations.
func MigratedReleaseView(app command.App, live vercel.Deployment) answer.View {
	return newNotice(app.Target, ops.OK, answer.ShortName(app.Name)+" runs "+live.ShortName(),
		answer.Textf("%v is live. Its migrations ran first.", subjectOrName(live)))
}

// ReleaseBeforeMigrationsView announces a build whose last migrations have waited for it.
func ReleaseBeforeMigrationsView(app command.App, live vercel.Deployment) answer.View {
	return newNotice(app.Target, ops.OK, answer.ShortName(app.Name)+" runs "+live.ShortName(),
		answer.Textf("%v is live. The migrations that waited for it can run now.", subjectOrName(live)))
}

// UnblockedReleaseView replaces the message about a blocked build. It does not judge the build, because somebody may
// have forced it to go live.
func UnblockedReleaseView(app command.App, live vercel.Deployment) answer.View {
	return newNotice(app.Target, ops.NoSeverity, answer.ShortName(app.Name)+" runs "+live.ShortName(),
		answer.Textf("%v is live, and waits no longer.", subjectOrName(live)))
}

// OutdatedBuildView replaces the message about a blocked build when a newer one is live.
func OutdatedBuildView(app command.App, build vercel.Deployment) answer.View {
	return newNotice(app.Target, ops.NoSeverity, "A newer build of "+answer.ShortName(app.Name)+" is live",
		answer.Textf("%v waits no longer.", DeploymentName(build)))
}

// BlockedReleaseView announces a build that needs a person.
func BlockedReleaseView(app command.App, r ReleaseOutcome) answer.View {
	view := newNotice(app.Target, ops.Warning, "A build of "+answer.ShortName(app.Name)+" is waiting",
		answer.Textf("%v is not live. %s", DeploymentName(r.Blocked), r.BlockedReason))

	if r.CanPromoteBlocked {
		promote := command.DeployPromoteInfo.Call(r.Blocked.ID, app.Name)
		view.Buttons = []answer.Button{{Name: "Promote " + r.Blocked.ShortName(), ID: promote.Path, Call: promote}}
	}
	view.Buttons = append(view.Buttons, command.CallButton(command.DeployListInfo.AppCall(app.Name)))
	return view
}

// StagingView says that new builds do not wait because of an error. Without an error, it says that they wait again.
func StagingView(app command.App, err error) answer.View {
	builds := "New builds of " + answer.ShortName(app.Name)
	if err == nil {
		return newNotice(app.Target, ops.OK, builds+" wait again",
			answer.PlainText("The automatic assignment of production domains is off at Vercel."))
	}

	view := newNotice(app.Target, ops.Warning, builds+" do not wait for their migrations", answer.PlainText(
		"At Vercel, turn off the automatic assignment of production domains. Until then, merge no migration."))
	view.AddParagraph(ops.NoSeverity, answer.PlainText("dbbot could not turn it off. "+ops.ErrorMessageWithHint(err, "")))
	return view
}

func newNotice(target ops.Target, severity ops.Severity, title string, lead answer.Text) answer.View {
	view := answer.NewShort(severity, title)
	view.Lead = lead
	view.Notes = answer.NonEmptyLines(answer.FormatTarget(target))
	return *view
}
