package releases

import (
	"cmp"
	"context"
	"errors"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// HoldNotProvenText applies until dbbot has seen Vercel hold a build.
const HoldNotProvenText = "This is not yet proven: dbbot has not seen Vercel hold a build."

type waitForMigrationsPlan struct {
	App                string `json:"app"`
	WaitsForMigrations bool   `json:"wait"`
}

// SetWaitForMigrationsCommand changes the setting at Vercel that `release: after migrations` needs.
func SetWaitForMigrationsCommand(t Tools) command.Command {
	return command.ChangeCommand(command.Change[waitForMigrationsPlan, waitForMigrationsPlan]{
		CommandInfo: command.DeployWaitInfo,
		Parse: func(v command.Values) (waitForMigrationsPlan, ops.Target, error) {
			app, err := command.FindApp(t.Apps, v.Word(command.RequiredAppArg.Name))
			return waitForMigrationsPlan{App: app.Name, WaitsForMigrations: v.Word("off") == ""}, app.Target, err
		},
		Plan: t.planWaitSetting, Run: t.runWaitSetting, InspectOrphaned: t.inspectOrphanedWaitSetting,
	})
}

func (t Tools) planWaitSetting(
	ctx context.Context, plan waitForMigrationsPlan,
) (planned command.PlannedChange[waitForMigrationsPlan], _ error) {
	app, _ := command.FindApp(t.Apps, plan.App) // Parse has checked the name, here and below
	name := answer.ShortName(plan.App)
	if !app.ReleaseAfterMigrations && plan.WaitsForMigrations {
		return planned, &ops.Error{
			Message: "dbbot does not control the releases of " + name + ".",
			Hint:    "dbbot's operator sets release: after migrations for this application.",
		}
	}

	isWaiting, err := app.Deployments.WaitsForMigrations(ctx)
	production, readErr := app.Deployments.ReadProduction(ctx)
	switch {
	case err != nil || readErr != nil:
		return planned, cmp.Or(err, readErr)
	case production.IsStaged && !plan.WaitsForMigrations:
		return planned, &ops.Error{
			Message: "dbbot.yml makes the builds of " + name + " wait.",
			Hint:    "dbbot's operator removes staged: true. Then turn on the automatic assignment of production domains at Vercel.",
		}
	case isWaiting && plan.WaitsForMigrations:
		_, proof := describeHoldProof(ctx, app)
		return planned, &ops.Error{Message: "Builds of " + name + " are already set to wait for their migrations.", Hint: proof}
	case !isWaiting && !plan.WaitsForMigrations:
		return planned, &ops.Error{Message: "Builds of " + name + " go live without waiting already."}
	}

	// The title of the details is the new state, so the card gets one in the imperative.
	title, severity := "Make builds of "+name+" wait for their migrations", ops.NoSeverity
	if !plan.WaitsForMigrations {
		title, severity = "Let builds of "+name+" go live without waiting", ops.Warning
	}

	planned.Plan, planned.View = plan, waitSettingView(plan)
	planned.View.Short = answer.NewShort(severity, title)
	planned.View.Short.AddParagraph(severity, planned.View.Lead)
	planned.DatabaseIdentity = approval.DatabaseIdentity{System: "vercel", Database: plan.App}
	return planned, nil
}

func waitSettingView(plan waitForMigrationsPlan) answer.View {
	if !plan.WaitsForMigrations {
		return answer.View{
			Title: "Builds of " + answer.ShortName(plan.App) + " go live without waiting", Severity: ops.Warning,
			Lead: answer.PlainText("Code may go live before its migrations."),
		}
	}
	return answer.View{
		Title: "Builds of " + answer.ShortName(plan.App) + " wait for their migrations", Severity: ops.OK,
		Lead: answer.PlainText("Vercel puts a production build live after dbbot confirms that its migrations ran. " +
			"dbbot checks at least once a minute."),
	}
}

func (t Tools) runWaitSetting(ctx context.Context, _ approval.Request, plan waitForMigrationsPlan, _ ops.Progress) (answer.View, error) {
	app, _ := command.FindApp(t.Apps, plan.App)
	if err := app.Deployments.SetWaitForMigrations(ctx, plan.WaitsForMigrations); err != nil {
		return answer.View{}, err
	}

	_, view, err := readWaitSetting(ctx, app)
	if err != nil {
		return answer.View{}, &ops.Error{
			Message: "Vercel accepted the change, but dbbot could not read the result.",
			Hint:    "Check the deployment checks of the project at Vercel.",
			Cause:   errors.Join(ops.ErrOutcomeUnclear, err),
		}
	}
	return view, nil
}

func (t Tools) inspectOrphanedWaitSetting(
	ctx context.Context, _ approval.Request, plan waitForMigrationsPlan,
) (command.ChangeOutcome, answer.View, error) {
	app, _ := command.FindApp(t.Apps, plan.App)
	isWaiting, view, err := readWaitSetting(ctx, app)
	if err != nil || isWaiting != plan.WaitsForMigrations {
		return command.ChangeNotDone, answer.View{Title: "Nothing was changed"}, err
	}
	return command.ChangeDone, view, nil
}

// readWaitSetting describes the setting as it is at Vercel. The title claims that builds wait only if dbbot has seen it.
func readWaitSetting(ctx context.Context, app command.App) (isWaiting bool, _ answer.View, _ error) {
	isWaiting, err := app.Deployments.WaitsForMigrations(ctx)
	production, readErr := app.Deployments.ReadProduction(ctx)
	view := waitSettingView(waitForMigrationsPlan{App: app.Name, WaitsForMigrations: isWaiting})
	if err := cmp.Or(err, readErr); err != nil || !isWaiting {
		return false, view.WithShortTitle(view.Title), err
	}

	isProven, proof := describeHoldProof(ctx, app)
	view.Lead = answer.PlainText(proof)
	if production.IsPromotedByHand() {
		view.Severity = ops.Warning
		view.Lead = answer.PlainText("But at Vercel, new pushes go live only when someone promotes them. " +
			"Turn on the automatic assignment of production domains.")
	}

	view = view.WithShortTitle(view.Title)
	if !isProven {
		view.Short.Title = "Builds of " + answer.ShortName(app.Name) + " are set to wait for their migrations"
	}
	return true, view, nil
}

// describeHoldProof says whether dbbot has seen that builds really wait.
func describeHoldProof(ctx context.Context, app command.App) (isProven bool, sentences string) {
	switch isProven, err := app.Deployments.HasHeldBuild(ctx); {
	case err != nil:
		return false, "dbbot could not check if Vercel has held a build."
	case isProven:
		return true, "dbbot has seen Vercel hold a build."
	}

	call := "/db " + command.FormatCall(command.DeployWaitInfo.AppCall(app.Name))
	return false, HoldNotProvenText + " Merge a change without a migration, then type " + call + " again."
}
