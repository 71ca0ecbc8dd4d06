package releases

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// rollbackHold says whether new pushes wait because of a rollback.
type rollbackHold struct {
	Deployments   command.AppDeployments
	Active        bool
	Since         time.Time   // of the rollback, or of the promotion that ended the hold; zero if unknown
	NewestReadyAt time.Time   // when the newest deployment began to wait for a promotion; zero if none waits
	View          answer.View // the notice for people: a deployment waits, or none waits any more
}

// FetchRollbackHold reports no hold if the team always promotes its deployments by hand.
func FetchRollbackHold(ctx context.Context, a command.App) (hold rollbackHold, err error) {
	deployments, err := command.FetchDeployments(ctx, a)
	if err != nil {
		return hold, err
	}
	r := AppReleases{AppDeployments: deployments}
	hold.Deployments = deployments
	hold.Active = r.Production.HoldsPushesSinceRollback()
	if !hold.Active {
		if r.Production.LastChange.Kind == vercel.Promote {
			hold.Since = r.Production.LastChange.At
		}
		hold.View = r.noDeploymentWaitsView(hold.Since)
		return hold, nil
	}
	hold.Since = r.Production.LastChange.At
	sinceRolledBack := r.Builds[:max(r.IndexOf(r.Production.LastChange.From), 0)]
	waiting := ops.Filter(r.Builds, func(d vercel.Deployment) bool {
		isSame := func(newer vercel.Deployment) bool { return newer.ID == d.ID }
		wasWaitingBefore := slices.ContainsFunc(sinceRolledBack, isSame)
		return d.State == vercel.Ready && !d.WasLive && (d.ReadyAt.After(hold.Since) || wasWaitingBefore)
	})
	if len(waiting) == 0 {
		return hold, nil
	}
	newest, promote := waiting[0], command.CallButton(command.DeployPromoteInfo.AppCall(a.Name))
	hold.NewestReadyAt = hold.Since
	if newest.ReadyAt.After(hold.Since) { // an earlier build is unlikely to have the fix
		promote.Style, hold.NewestReadyAt = answer.Primary, newest.ReadyAt
	}
	hold.View = answer.View{
		TitleIsSentence: true,
		Title:           "A deployment of " + answer.ShortName(a.Name) + " waits", Severity: ops.Warning,
		Buttons: []answer.Button{promote, command.CallButton(command.DeployListInfo.AppCall(a.Name))},
		Lead: answer.Textf("%v is ready but not live. Since the rollback %v, new pushes do not go live. "+
			"Promote this deployment to change that.",
			DeploymentName(newest), answer.MomentSpan(hold.Since)),
		Notes: []answer.Text{answer.Textf("Built %v", r.describeBuild(newest))},
	}
	if len(waiting) > 1 {
		hold.View.Notes = append(hold.View.Notes,
			answer.Textf("%d deployments are waiting. This is the newest one.", len(waiting)))
	}
	return hold, nil
}

func (a AppReleases) noDeploymentWaitsView(endedAt time.Time) answer.View {
	live, _ := a.LiveDeployment()

	var since answer.Text
	if !endedAt.IsZero() {
		since = answer.Textf(" since %v", answer.MomentSpan(endedAt))
	}

	pushes := "go live only when someone promotes them."
	if a.Production.DeploysAutomatically {
		pushes = "go live automatically again."
	}
	return answer.View{
		Title:    "No deployment of " + answer.ShortName(a.App.Name) + " is waiting",
		Severity: ops.OK, TitleIsSentence: true,
		Lead: answer.Textf("Live now: %v%v. New pushes %s", DeploymentName(live), since, pushes),
	}
}
