package releases

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// ReleaseOutcome says what visitors of an application get, and which builds wait.
type ReleaseOutcome struct {
	Live          vercel.Deployment // visitors get it now; zero if that is not known
	Released      vercel.Deployment // dbbot no longer holds it back, but Vercel may; zero if there is none
	WaitingIDs    []string          // deployments whose migrations have not run
	Blocked       vercel.Deployment // a deployment that needs a person; zero if there is none
	BlockedReason string            // a sentence
}

// ReleaseNewestMigratedBuild lets the newest build go live whose migrations have run. The build's commit must contain the commit of the
// live release, so that an older build never replaces a newer one. beforeRelease runs before each change at Vercel, and can prevent it with
// an error. After a rollback dbbot releases nothing, because a person decides what comes next.
func (t Tools) ReleaseNewestMigratedBuild(
	ctx context.Context, app command.App, beforeRelease func(vercel.Deployment) error,
) (outcome ReleaseOutcome, err error) {
	releases, err := command.FetchDeployments(ctx, app)
	if err != nil {
		return outcome, err
	}
	live, hasLive := releases.LiveDeployment()
	outcome.Live = live
	last := releases.Production.LastChange
	if releases.Production.HoldsPushesSinceRollback() || last.IsRunning() && time.Since(last.At) < releaseWarningDelay {
		return outcome, nil
	}
	waiting := slices.DeleteFunc(slices.Clone(releases.Builds), func(d vercel.Deployment) bool {
		isOlder := hasLive && !d.CreatedAt.After(live.CreatedAt)
		return d.State != vercel.Ready || d.WasLive || d.IsRolling || d.ID == live.ID || isOlder
	})
	for i, d := range waiting {
		hasRun, err := t.hasMigrationsOfWaitingBuild(ctx, app.Target, d)
		if err != nil && time.Since(d.ReadyAt) < releaseWarningDelay {
			return outcome, err
		}
		if !hasRun || err != nil {
			outcome.WaitingIDs = append(outcome.WaitingIDs, d.ID)
			if reason := t.explainWhyBuildWaits(ctx, app.Target, d, err); i == 0 && reason != "" {
				outcome.Blocked, outcome.BlockedReason = d, reason
			}
			continue
		}
		reason, err := t.explainWhyPersonMustRelease(ctx, releases, d)
		if err != nil || reason != "" {
			outcome.Blocked, outcome.BlockedReason = d, reason
			return outcome, err
		}
		older := ops.Map(waiting[i+1:], func(o vercel.Deployment) string { return o.ID })
		release, err := app.Deployments.ReleaseDeployment(ctx, d.ID, older, func() error {
			if err := t.confirmStoredBuildCheck(ctx, app.Target, d); err != nil {
				return err
			}
			return beforeRelease(d)
		})
		if errors.Is(err, vercel.ErrStatusNotWritten) && time.Since(d.ReadyAt) > releaseWarningDelay {
			outcome.Blocked, outcome.BlockedReason = d, ops.ErrorMessageWithHint(err, "")
			return outcome, nil
		}
		if err != nil {
			return outcome, err
		}
		outcome.Released = d
		if release.IsLive {
			outcome.Live = d
		} else if reason := explainWhyVercelWaits(releases.Production, d, release); reason != "" {
			outcome.Blocked, outcome.BlockedReason = d, reason
		}
		return outcome, nil
	}
	return outcome, nil
}

// explainWhyPersonMustRelease says why dbbot must not replace the live deployment with a build. It returns an empty string if it may.
func (t Tools) explainWhyPersonMustRelease(ctx context.Context, releases command.AppDeployments, d vercel.Deployment) (string, error) {
	live, _ := releases.LiveDeployment()
	if live.ID == "" { // every build is newer
		return "", nil
	}
	last := releases.Production.LastChange
	if last.To == live.ID && d.CreatedAt.Before(last.At) {
		isOwnRelease, err := t.hasReleased(ctx, releases.App, live.ID)
		if err != nil || !isOwnRelease {
			return "Someone put " + live.ShortName() + " live after this build. Only a person can replace it.", err
		}
	}
	isNewer, err := t.Databases[releases.App.Target.Database].Migrations.Repository.HasRecentAncestor(ctx, d.Commit.SHA, live.Commit.SHA)
	switch {
	case err != nil && time.Since(d.ReadyAt) < releaseWarningDelay:
		return "", err
	case err != nil:
		return "Could not check if its commit is based on the live commit. " + ops.ErrorMessage(err, "See dbbot's log."), nil
	case !isNewer:
		return "Its commit is not based on the live commit.", nil
	}
	return "", nil
}

// hasReleased reports whether dbbot itself, and not a person, put a deployment live. It searches the newest audit entries.
func (t Tools) hasReleased(ctx context.Context, app command.App, deployment string) (bool, error) {
	if t.Audit == nil {
		return false, nil
	}
	entries, err := t.Audit.ListAuditEntries(ctx, audit.Filter{Databases: []string{app.Target.Database}, Limit: maxSearchedAuditEntries})
	return slices.ContainsFunc(entries, func(e audit.Entry) bool {
		return e.Event == audit.DeploymentReleased && strings.Contains(e.Detail, deployment)
	}), err
}

const maxSearchedAuditEntries = 200

// explainWhyVercelWaits says why visitors do not get a build that dbbot no longer holds back. It returns an empty string if Vercel may only
// need some more minutes.
func explainWhyVercelWaits(production vercel.Production, d vercel.Deployment, release vercel.BuildRelease) string {
	isOverdue := func(since time.Time) bool { return !since.IsZero() && time.Since(since) > releaseWarningDelay }
	switch {
	case len(release.OpenChecks) > 0 && isOverdue(d.ReadyAt):
		return "Its migrations have run, but Vercel still waits for " + answer.JoinNames(release.OpenChecks) + "."
	case len(release.OpenChecks) == 0 && !production.DeploysAutomatically:
		return "New pushes go live only when someone promotes them."
	case isOverdue(d.ChecksCompletedAt):
		return "All its checks have succeeded, but Vercel has not put it live."
	}
	return ""
}

// explainWhyBuildWaits says why a build waits. It returns an empty string if the card about the merged migrations already explains it.
func (t Tools) explainWhyBuildWaits(ctx context.Context, target ops.Target, d vercel.Deployment, readError error) string {
	if d.Commit.SHA == "" {
		return "It was built without a commit, so dbbot cannot know which migrations it needs."
	}
	dir := t.Databases[target.Database].Migrations
	branch := t.Migrations.ReadMigrationFiles(ctx, dir)
	dir.Revision = d.Commit.SHA
	own := t.Migrations.ReadMigrationFiles(ctx, dir)
	if err := cmp.Or(readError, own.Err, branch.Err); err != nil {
		return "Could not check if its migrations have run. " + ops.ErrorMessage(err, "See dbbot's log.")
	}
	merged := migrate.Names(branch.Set.Migrations)
	missing := ops.Filter(migrate.Names(own.Set.Migrations), func(name string) bool { return !slices.Contains(merged, name) })
	switch {
	case len(own.Set.Faults) > 0:
		return own.Set.Faults[0]
	case len(missing) > 0 && branch.Set.UnreachableReason() == "": // if the branch was not read, it may have them by now
		return "It needs " + answer.JoinNames(missing) + ". Merge that into the branch from which dbbot migrates."
	}
	return ""
}

// MigratedReleaseView announces a build that went live after its migrations.
func MigratedReleaseView(app command.App, live vercel.Deployment) answer.View {
	return answer.View{
		Title: answer.ShortName(app.Name) + " runs " + live.ShortName(), Severity: ops.OK, TitleIsSentence: true,
		Lead: append(DeploymentName(live), answer.Span{Text: " is live. Its migrations ran first."}),
	}
}

// BlockedReleaseView announces a build that needs a person.
func BlockedReleaseView(app command.App, r ReleaseOutcome) answer.View {
	return answer.View{
		Title: "A build of " + answer.ShortName(app.Name) + " is waiting", Severity: ops.Warning, TitleIsSentence: true,
		Lead:    append(DeploymentName(r.Blocked), answer.Span{Text: " is not live. " + r.BlockedReason}),
		Buttons: []answer.Button{command.CallButton(command.AppCall("deploy promote", app.Name)), command.CallButton(command.AppCall("deploy list", app.Name))},
	}
}

// checkMigrationsRan refuses to release a build before its migrations, even if people ask for it. If dbbot cannot know, people
// may decide.
func (t Tools) checkMigrationsRan(ctx context.Context, app command.App, d vercel.Deployment) error {
	hasRun, err := t.hasMigrationsOfCommit(ctx, app.Target, d.Commit.SHA)
	if hasRun || err != nil || d.Commit.SHA == "" {
		return nil
	}
	return &ops.Error{
		Message: DeploymentName(d).String() + " needs migrations that have not run.",
		Hint:    "It goes live automatically after them. To see them: /db migrate plan " + command.QuoteArg(app.Target.Database),
	}
}

// ReleaseFindings checks the live releases on a database: whether their migrations ran, whether their variables fit, and whether
// their build runs migrations without approval. /db check shows all findings, and /db status the critical ones.
func (t Tools) ReleaseFindings(ctx context.Context, target ops.Target) []ops.Finding {
	return slices.Concat(ops.MapParallel(command.FindAppsOfDatabase(t.Apps, target), func(app command.App) (findings []ops.Finding) {
		releases, err := command.FetchDeployments(ctx, app)
		if err != nil || releases.Production.LiveDeployment == "" { // deploy list shows the reason
			return nil
		}
		var variableFindings []ops.Finding
		ops.RunParallel(
			func() {
				command, err := app.Deployments.FindBuildMigration(ctx, releases.Production.LiveDeployment)
				if err == nil && command != "" {
					findings = append(findings, ops.Finding{
						Topic: ops.Topic{ID: "app_build", Title: "Build of " + app.Name}, Severity: ops.Critical,
						Summary: "it runs " + command + " itself",
						Why:     SelfMigratingBuildRisk, Fix: ops.Words(SelfMigratingBuildFix),
					})
				}
				if hasRun, err := t.hasMigrationsOfLiveBuild(ctx, releases); err == nil && !hasRun {
					findings = append(findings, newUnmigratedReleaseFinding(releases))
				}
			},
			func() { variableFindings = AppReleases{AppDeployments: releases}.missingVariableFindings(ctx) })
		return append(findings, variableFindings...)
	})...)
}

// These sentences explain a build command that runs migrations.
const (
	SelfMigratingBuildRisk = "The database changes before anyone has approved it."
	SelfMigratingBuildFix  = "Remove it from the build command, but keep prisma generate."
)

// HoldNotProvenText applies until dbbot has seen Vercel hold a build.
const HoldNotProvenText = "This is not yet proven: dbbot has not seen Vercel hold a build."

// describeHoldProof says whether dbbot has seen that builds really wait.
func describeHoldProof(ctx context.Context, app command.App) string {
	switch isProven, err := app.Deployments.HasHeldBuild(ctx); {
	case err != nil:
		return "dbbot could not check if Vercel has held a build."
	case isProven:
		return "dbbot has seen Vercel hold a build."
	}
	return HoldNotProvenText
}

type waitForMigrationsPlan struct {
	App                string `json:"app"`
	WaitsForMigrations bool   `json:"wait"`
}

// withShortWaitPlan gives the card a title in the imperative, because the title of the details is the new state.
func withShortWaitPlan(details answer.View, plan waitForMigrationsPlan) answer.View {
	title, severity := "Make builds of "+answer.ShortName(plan.App)+" wait for their migrations", ops.NoSeverity
	if !plan.WaitsForMigrations {
		title, severity = "Let builds of "+answer.ShortName(plan.App)+" go live without waiting", ops.Warning
	}

	details.Short = answer.NewShort(severity, title)
	details.Short.AddParagraph(severity, details.Lead)
	return details
}

// SetWaitForMigrationsCommand changes the setting at Vercel that `release: after migrations` needs.
func SetWaitForMigrationsCommand(t Tools) command.Command {
	off := command.Arg{Name: "off", Kind: command.FlagArg, Hint: "let builds go live without waiting again"}
	view := func(plan waitForMigrationsPlan) answer.View {
		if !plan.WaitsForMigrations {
			return answer.View{
				Title: "Builds of " + answer.ShortName(plan.App) + " go live without waiting", Severity: ops.Warning,
				Lead: answer.PlainText("Code may go live before its migrations."),
			}
		}
		return answer.View{
			Title: "Builds of " + answer.ShortName(plan.App) + " wait for their migrations", Severity: ops.OK,
			Lead: answer.PlainText("Vercel puts a production build live after dbbot confirms that its migrations ran. " +
				"dbbot checks every minute."),
		}
	}
	return command.ChangeCommand(command.Change[waitForMigrationsPlan, waitForMigrationsPlan]{
		CommandInfo: command.DeployWaitInfo,
		Parse: func(v command.Values) (waitForMigrationsPlan, ops.Target, error) {
			app, err := command.FindApp(t.Apps, v.Word(command.RequiredAppArg.Name))
			return waitForMigrationsPlan{App: app.Name, WaitsForMigrations: v.Word(off.Name) == ""}, app.Target, err
		},
		Plan: func(ctx context.Context, plan waitForMigrationsPlan) (command.PlannedChange[waitForMigrationsPlan], error) {
			app, _ := command.FindApp(t.Apps, plan.App) // Parse has checked the name, here and below
			if !app.ReleaseAfterMigrations && plan.WaitsForMigrations {
				return command.PlannedChange[waitForMigrationsPlan]{}, &ops.Error{
					Message: "dbbot does not control the releases of " + answer.ShortName(plan.App) + ".",
					Hint:    "dbbot's operator sets release: after migrations for this application.",
				}
			}
			isWaiting, err := app.Deployments.WaitsForMigrations(ctx)
			if err == nil && isWaiting == plan.WaitsForMigrations {
				refusal := &ops.Error{Message: view(plan).Title + " already."}
				if isWaiting {
					refusal.Hint = describeHoldProof(ctx, app)
				}
				err = refusal
			}
			identity := approval.DatabaseIdentity{System: "vercel", Database: plan.App}
			return command.PlannedChange[waitForMigrationsPlan]{Plan: plan, View: withShortWaitPlan(view(plan), plan), DatabaseIdentity: identity}, err
		},
		Run: func(ctx context.Context, _ approval.Request, plan waitForMigrationsPlan, _ ops.Progress) (answer.View, error) {
			app, _ := command.FindApp(t.Apps, plan.App)
			if err := app.Deployments.SetWaitForMigrations(ctx, plan.WaitsForMigrations); err != nil {
				return answer.View{}, err
			}
			isWaiting, err := app.Deployments.WaitsForMigrations(ctx)
			production, readErr := app.Deployments.ReadProduction(ctx)
			if err := cmp.Or(err, readErr); err != nil {
				return answer.View{}, &ops.Error{
					Message: "Vercel accepted the change, but dbbot could not read the result.", Hint: "Check the deployment checks of the project at Vercel.",
					Cause: errors.Join(ops.ErrOutcomeUnclear, err),
				}
			}
			result := view(waitForMigrationsPlan{plan.App, isWaiting})
			if isWaiting {
				result.Lead = answer.Textf("%v %s", result.Lead, describeHoldProof(ctx, app))
			}
			if isWaiting && !production.DeploysAutomatically {
				result.Severity = ops.Warning
				result.Lead = answer.PlainText("But at Vercel, new pushes go live only when someone promotes them. " +
					"Turn on the automatic assignment of production domains.")
			}
			return withShortOutcome(result), nil
		},
		InspectOrphaned: func(ctx context.Context, _ approval.Request, plan waitForMigrationsPlan) (command.ChangeOutcome, answer.View, error) {
			app, _ := command.FindApp(t.Apps, plan.App)
			isWaiting, err := app.Deployments.WaitsForMigrations(ctx)
			if err != nil || isWaiting != plan.WaitsForMigrations {
				return command.ChangeNotDone, answer.View{Title: "Nothing was changed"}, err
			}
			return command.ChangeDone, withShortOutcome(view(plan)), nil
		},
	})
}
