package releases

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// describeBuild says who built a deployment, from which branch, and when.
func (a AppReleases) describeBuild(d vercel.Deployment) answer.Text {
	source := ""
	if d.Commit.Dirty {
		source = "with uncommitted changes, "
	}

	if d.Commit.SHA == "" {
		source = "without a commit, "
	}

	author := ""
	if d.Author != "" {
		author = "by " + d.Author + ", "
	}

	branch := ""
	if d.Commit.Branch != "" {
		branch = d.Commit.Branch + ", "
	}

	if releasedAt := a.ListPeriods().FindReleaseTime(d.ID); !releasedAt.IsZero() {
		return answer.Textf("%s%s%sreleased %v", author, branch, source, answer.MomentSpan(releasedAt))
	}
	return answer.Textf("%s%s%s%v", author, branch, source, answer.MomentSpan(d.CreatedAt))
}

// describeHeldPushes says why new pushes do not go live, and how to change that. It returns nil if they go live.
func (a AppReleases) describeHeldPushes() answer.Text {
	promote := answer.LiteralSpan("/db " + command.FormatCall(command.DeployPromoteInfo.AppCall(a.App.Name)))
	switch {
	case a.Production.HoldsPushesSinceRollback():
		return answer.Textf("Since the rollback %v, new pushes do not go live. To change that: %v", answer.MomentSpan(a.Production.LastChange.At), promote)
	case !a.Production.DeploysAutomatically:
		return answer.Textf("New pushes go live only when someone promotes them: %v", promote)
	}
	return nil
}

// describeUnreadRepository returns nil if dbbot has read the branch, or if the migrations are in no repository.
func (a AppReleases) describeUnreadRepository() answer.Text {
	if a.Schema.repositoryProblem == "" {
		return nil
	}

	consequence := "dbbot cannot read new migrations."
	if a.App.ReleaseAfterMigrations {
		consequence = "dbbot cannot read new migrations, so new builds may wait."
	}
	return answer.Textf("%s %s", consequence, a.Schema.repositoryProblem)
}

// listWarnings says what keeps new code from going live.
func (a AppReleases) listWarnings() []answer.Text {
	return answer.NonEmptyTexts(a.describeHeldPushes(), a.describeHeldBuilds(), a.describeUnreadRepository())
}

const (
	maxShownDeployments = 8 // for one application: as many as a phone shows without much scrolling
	maxRollbackButtons  = 3 // rollbacks that one answer offers as buttons
)

// DeployListCommand shows which deployment visitors get, and which others they could get.
func DeployListCommand(t Tools) command.Command {
	return command.QuestionCommand(command.Question[[]command.App]{
		CommandInfo: command.DeployListInfo,
		Parse: func(v command.Values) ([]command.App, []ops.Target, error) {
			apps := t.Apps
			if len(apps) == 0 {
				hint := command.AdviseReleases(t.Advisor)
				return nil, nil, &ops.Error{Message: "No application is configured here.", Hint: hint}
			}
			if word := v.Word(command.OptionalAppArg.Name); word != "" {
				app, err := command.FindApp(t.Apps, word)
				if err != nil {
					return nil, nil, err
				}
				apps = []command.App{app}
			}
			return apps, ops.Map(apps, func(app command.App) ops.Target { return app.Target }), nil
		},
		Answer: func(ctx context.Context, asker command.Asker, apps []command.App, allowed []ops.Target) (answer.View, error) {
			start := time.Now()
			apps = ops.Filter(apps, func(app command.App) bool { return slices.Contains(allowed, app.Target) })
			if len(apps) == 1 {
				r, err := t.FetchDeploymentsMigrationsAndErrors(ctx, apps[0])
				if err != nil {
					return answer.View{}, err
				}
				view := r.view(asker)
				view.Notes = append(view.Notes, command.ReadingNote(start, time.Since(start)))
				view.Short = r.deploymentsShort(asker)
				return view, nil
			}
			return t.liveDeploymentsView(ctx, apps), nil
		},
	})
}

// liveDeploymentsView has a section for each application. If dbbot cannot reach an application's platform, only that section is
// affected.
func (t Tools) liveDeploymentsView(ctx context.Context, apps []command.App) answer.View {
	view := answer.View{Title: "Deployments", Buttons: answer.RefreshAndShareButtons(), Severity: ops.OK}
	sections := ops.MapParallel(apps, func(app command.App) *answer.Section {
		r, err := t.FetchDeploymentsMigrationsAndErrors(ctx, app)
		section := &answer.Section{
			ID: "app", Title: app.Title(),
			Buttons: []answer.Button{{Name: "Deployments of " + answer.ShortName(app.Name), Call: command.DeployListInfo.Call(app.Name)}},
		}
		if err != nil {
			section.Severity, section.Summary = ops.Unknown, answer.PlainText(answer.ErrorText(err))
			return section
		}
		live, isListed := r.LiveDeployment()
		section.Severity, section.Summary = ops.OK, append(DeploymentName(live), answer.Span{Text: " is live"})
		if details := r.deploymentSection(live); isListed {
			section.Severity, section.Lines = details.Severity, details.Lines
		} else if r.Production.LiveDeployment == "" {
			section.Severity, section.Summary = ops.Warning, answer.PlainText("no deployment is live")
		}
		if warnings := r.listWarnings(); len(warnings) > 0 {
			section.Severity = max(ops.Warning, section.Severity)
			section.Lines = append(section.Lines, warnings...)
		}
		return section
	})
	view.AddWithSeverity(sections...)
	view.Short = liveDeploymentsShort(apps, sections)
	return view
}

// liveDeploymentsShort says what is live. sections has one section for each application.
func liveDeploymentsShort(apps []command.App, sections []*answer.Section) *answer.View {
	short := answer.NewShort(ops.OK, ops.FormatCount(len(apps), "application")+" are live")
	var troubled []string

	for i, section := range sections {
		severity := ops.NoSeverity
		if section.Severity > ops.OK {
			severity, troubled = section.Severity, append(troubled, apps[i].Name)
		}

		heading := answer.Textf("%v: %v", answer.StrongSpan(apps[i].Title()), section.Summary)
		short.AddWithSeverity(answer.Paragraph(severity, append([]answer.Text{heading}, section.Lines...)...))
		short.Buttons = append(short.Buttons, answer.Button{Name: "List deployments of " + answer.ShortName(apps[i].Name), Call: section.Buttons[0].Call})
	}

	if len(troubled) > 0 {
		short.Title = answer.JoinNames(troubled) + ops.Plural(len(troubled), " needs", " need") + " attention"
	}
	return short
}

func (a AppReleases) view(asker command.Asker) answer.View {
	view := answer.View{Title: "Deployments of " + a.App.Title(), Severity: ops.OK, Buttons: answer.RefreshAndShareButtons()}
	live, isListed := a.LiveDeployment()
	switch {
	case a.Production.LiveDeployment == "":
		view.Severity, view.Lead = ops.Warning, answer.PlainText("Nothing is live: there is no production deployment.")
	case !isListed:
		view.Lead = answer.Textf("Live now: %v, which is too old for Vercel's list.", answer.LiteralSpan(live.ID))
	default:
		view.Lead = answer.Textf("Live now: %v.", DeploymentName(live))
	}

	for _, warning := range a.listWarnings() {
		view.Severity = ops.Warning
		view.Lead = answer.JoinTexts(" ", view.Lead, warning)
	}

	canChange := asker.IsAllowed(ops.RiskChange, a.App.Target)
	buttonCount := 0
	newest := a.Builds[:min(len(a.Builds), maxShownDeployments)]
	sections := ops.MapParallel(newest, a.deploymentSection) // parallel, because this reads the migrations of each commit
	for i, d := range newest {
		section := sections[i]
		if button, isUseful := a.goLiveButton(d); isUseful && canChange && buttonCount < maxRollbackButtons {
			section.Buttons = []answer.Button{button}
			buttonCount++
		}
		if i == 0 && d.State.IsFailure() {
			state := command.DescribeUnusableState(d.State)
			view.Lead = append(view.Lead, answer.Span{Text: " The newest build " + state + "."})
		}
		if i == 0 || d.ID == a.Production.LiveDeployment {
			view.Severity = max(view.Severity, section.Severity)
		}
		view.AddSection(section)
	}

	if a.Schema.Fault != nil {
		reason := answer.ErrorText(a.Schema.Fault)
		view.Notes = append(view.Notes, answer.PlainText("Could not check if older code still fits the database: "+reason))
	}

	if olderCount := len(a.Builds) - maxShownDeployments; olderCount > 0 {
		view.Notes = append(view.Notes,
			answer.Textf("%d older deployments are not shown. To roll back to one, enter its commit.", olderCount))
	}

	return view
}

// deploymentSection describes a deployment. For older deployments it also says whether their code still fits the database.
func (a AppReleases) deploymentSection(d vercel.Deployment) answer.Section {
	section := answer.Section{ID: "deployment", Title: DeploymentName(d).String(), Summary: a.describeBuild(d)}
	addState := func(severity ops.Severity, state string) {
		section.Severity, section.Summary = severity, append(answer.PlainText(state+", "), section.Summary...)
	}
	switch {
	case d.ID == a.Production.LiveDeployment:
		addState(ops.OK, "live")
		if causes := a.errorsOfRelease(d.ID); len(causes) > 0 {
			section.Severity = ops.Critical
			cause, occurrences := causes[0].DescribeCause(), causes[0].DescribeOccurrences()
			section.Lines = []answer.Text{answer.Textf("Customers see errors. Likely cause: %v %v.", cause, occurrences)}
		}
	case d.State.IsFailure():
		addState(ops.Warning, "build "+command.DescribeUnusableState(d.State))
		section.Lines = answer.NonEmptyLines(d.BuildError)
	case d.State.IsBuilding():
		addState(ops.NoSeverity, "building")
	case d.State != vercel.Ready:
		addState(ops.NoSeverity, "cancelled or deleted")
	case d.IsRolling:
		addState(ops.OK, "going live gradually (rolling release)")
	case !d.WasLive:
		addState(ops.NoSeverity, "ready, not live yet")
		section.Lines = answer.NonEmptyLines(a.explainNotLive(d))
	case a.Production.HoldsPushesSinceRollback() && a.Production.LastChange.From == d.ID:
		addState(ops.Warning, "rolled back")
	default:
		addState(ops.NoSeverity, "was live")
	}
	canBeLive := d.CanRollBackTo || d.ID == a.Production.LiveDeployment
	if !canBeLive || a.Schema.Fault != nil || a.isNewerThanLive(d) {
		return section
	}
	breaks := a.Schema.migrationsUnknownTo(d).Breaks
	if len(breaks) > 1 {
		summary := answer.Textf("%s And %d similar changes.", breaks[0].Sentence, len(breaks)-1)
		section.Lines = append(section.Lines, summary)
	} else {
		section.Lines = append(section.Lines, breakingChangeLines(breaks, 1)...)
	}
	return section
}

// explainNotLive says why a ready build is not live. It returns "" if no new build goes live, because the view explains that first.
func (a AppReleases) explainNotLive(d vercel.Deployment) string {
	held, isHeld := ops.Find(a.held, func(c release.WaitingCommit) bool { return c.Build == d.ID })
	switch {
	case a.describeHeldPushes() != nil || !a.isNewerThanLive(d):
		return ""
	case isHeld:
		return migrations.DescribeHold(held.Decision)
	case a.Production.IsStaged:
		return "dbbot has not promoted it yet."
	case d.WaitsForChecks:
		return "It waits for Vercel's checks."
	case d.FailedChecks:
		return "One of Vercel's checks has failed. Open the deployment at Vercel to see which one."
	}
	return "Vercel has not given it the domains: it was built with --skip-domain, " +
		"or https://www.vercel-status.com has an incident. Promote it if it should be live."
}

// goLiveButton builds the button that makes a deployment live. It returns false if people should not do this.
func (a AppReleases) goLiveButton(d vercel.Deployment) (b answer.Button, isUseful bool) {
	switch {
	case d.State != vercel.Ready || d.ID == a.Production.LiveDeployment || d.IsRolling || d.WaitsForChecks:
		return b, false
	case a.isNewerThanLive(d) && a.Production.IsStaged && a.Production.DeploysAutomatically: // dbbot does it
		return b, false
	case a.isNewerThanLive(d):
		return answer.Button{Name: "Promote " + d.ShortName(), Call: a.deploymentCall(command.DeployPromoteInfo, d)}, true
	}
	rollback := answer.Button{Name: "Roll back to " + d.ShortName(), Call: a.deploymentCall(command.DeployRollbackInfo, d)}
	return rollback, d.CanRollBackTo && a.countReasonsAgainstRelease(d) == 0
}

// deploymentsShort says what is live, what happens to the newest build, and where a rollback would lead.
func (a AppReleases) deploymentsShort(asker command.Asker) *answer.View {
	name := answer.ShortName(a.App.Name)
	live, isListed := a.LiveDeployment()
	short := answer.NewShort(ops.OK, name+" runs "+live.ShortName())
	short.Notes = answer.NonEmptyLines(a.App.Title())

	switch {
	case a.Production.LiveDeployment == "":
		short.Severity, short.Title = ops.Warning, "No deployment of "+name+" is live"
	case !isListed:
		short.Lead = answer.PlainText("This deployment is too old for Vercel's list.")
	default:
		short.Lead = answer.Textf("%v is live, built %v.", DeploymentName(live), a.describeBuild(live))
		if section := a.deploymentSection(live); len(section.Lines) > 0 {
			short.AddWithSeverity(answer.Paragraph(max(section.Severity, ops.Warning), section.Lines...))
		}
		if len(a.errorsOfRelease(live.ID)) > 0 {
			short.Title += ", and customers see errors"
		}
	}

	if held := a.describeHeldPushes(); held != nil {
		short.AddWithSeverity(answer.Paragraph(ops.Warning, held))
	}

	if held := a.listHeldNewerBuilds(); len(held) > 0 {
		short.Severity = max(short.Severity, ops.Warning)
		short.Title += ", and " + formatWaitingCount(len(held), "build")
		if held[0].Build != a.Builds[0].ID { // the newest build has a paragraph with its reason
			short.AddWithSeverity(answer.Paragraph(ops.Warning, a.describeHeldBuilds()))
		}
	}

	if unread := a.describeUnreadRepository(); unread != nil {
		short.Title += ", but dbbot cannot read the repository"
		short.AddWithSeverity(answer.Paragraph(ops.Warning, unread))
	}

	addDeployment := func(label string, d vercel.Deployment) {
		section := a.deploymentSection(d)
		heading := answer.Textf("%v %v: %v", answer.StrongSpan(label), DeploymentName(d), section.Summary)
		paragraph := answer.Paragraph(section.Severity, append([]answer.Text{heading}, section.Lines...)...)
		if button, isUseful := a.goLiveButton(d); isUseful && asker.IsAllowed(ops.RiskChange, a.App.Target) {
			paragraph.Buttons = []answer.Button{button}
		}
		short.AddWithSeverity(paragraph)
	}

	if len(a.Builds) > 0 && a.Builds[0].ID != live.ID {
		addDeployment("Newest", a.Builds[0])
	}
	previous := slices.IndexFunc(a.Builds, func(d vercel.Deployment) bool { return d.WasLive && d.ID != live.ID && !a.isNewerThanLive(d) })
	if previous > 0 {
		addDeployment("Previous", a.Builds[previous])
	}

	if a.Schema.Fault != nil {
		short.Notes = append(short.Notes, answer.PlainText("dbbot could not check if older code still fits the database."))
	}
	return short
}
