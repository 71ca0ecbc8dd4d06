package migrations

import (
	"cmp"
	"context"
	"fmt"

	"golang.org/x/sync/singleflight"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/migrations/render"
	"github.com/dbbot/dbbot/ops"
)

type planQuestion struct {
	wanted    wantedSteps
	shownPlan string // identifies the card below which the asker has pressed the button; may be empty
}

// PlanCommand shows what migrate up would do, without creating a request.
func PlanCommand(t Tools) command.Command {
	var sharedPlans singleflight.Group // planning a large file takes much memory, so concurrent askers share one plan
	return command.QuestionCommand(command.Question[planQuestion]{
		CommandInfo: command.MigratePlanInfo,
		Parse: func(v command.Values) (planQuestion, []ops.Target, error) {
			wanted, target, err := parseUp(v)
			wanted.revision = v.Word(command.UnmergedChangeArg.Name)
			return planQuestion{wanted: wanted, shownPlan: v.Word(command.OmitArg.Name)}, []ops.Target{target}, err
		},
		Answer: func(
			ctx context.Context, asker command.Asker, question planQuestion, targets []ops.Target,
		) (answer.View, error) {
			ctx = command.WithPartialAnswer(ctx, asker.PartialAnswer)
			wanted := question.wanted
			mayMigrate := asker.IsAllowed(ops.RiskChange, targets[0])
			wanted.skipsRehearsal = !mayMigrate && !asker.AtTerminal // the operator has the passwords anyway
			preview := func() (any, error) { return t.proposeMigration(ctx, wanted, ops.RiskChange, planUpSteps) }
			result, err, shared := sharedPlans.Do(fmt.Sprintf("%+v", wanted), preview)
			if err != nil && shared && ctx.Err() == nil { // the first asker's time may have run out
				result, err = preview()
			}
			a := result.(migrationPreview)
			if err != nil && len(a.checkMerge()) > 0 {
				return a.viewWithoutPlan(ctx, err), nil
			}
			if err != nil {
				return answer.View{}, err
			}
			p := a.proposal
			view := buildAnswer(p, asker)
			plansEverything := wanted.count == 0 && wanted.revision == "" && wanted.toVersion == ""
			if mayMigrate && plansEverything && a.Set.UnreachableReason() == "" && len(p.Refusals) == 0 {
				migrateUp := command.MigrateUpInfo.Button(targets[0])
				migrateUp.Confirm = &answer.Confirm{
					Title: "Apply these migrations?", Text: "If approvals are needed, they are requested first. Otherwise this starts now.",
					Yes: "Migrate up", No: answer.GoBack,
				}
				view.Buttons = append([]answer.Button{migrateUp}, view.Buttons...)
				view.Short.Buttons = []answer.Button{migrateUp}
			}
			if question.shownPlan != "" {
				view.Short = cmp.Or(render.BuildSupplement(p, question.shownPlan), view.Short)
			}
			return view, nil
		},
	})
}

// buildAnswer returns the plan as an answer. It is complete at a terminal, and truncated to Slack's limits in a chat.
func buildAnswer(p proposal.Proposal, asker command.Asker) answer.View {
	view := render.BuildPlan(p)
	view.Short = render.BuildAnswer(p, render.Reader{Asker: asker})
	view.Notes = render.ListRefusals(p)
	view.Buttons = append(render.ListHolderButtons(p, asker), answer.RefreshAndShareButtons()...)
	if !asker.AtTerminal {
		var truncated string
		view, truncated = answer.TruncateForMessage(view)
		if truncated != "" {
			migrateUp := answer.LiteralSpan("/db migrate up " + command.QuoteArg(p.Target.Database))
			view.Notes = append(view.Notes, answer.Textf("To get the full plan as a file, use %v.", migrateUp))
		}
	}
	return view
}

func parseUp(v command.Values) (wantedSteps, ops.Target, error) {
	if n, counted := v.Number("n"); counted && n == 0 {
		return wantedSteps{}, ops.Target{},
			&ops.Error{Message: "The number must be at least 1.", Hint: "Without a number, all pending migrations are applied."}
	}
	wanted, target, err := parseMigrationCountOrVersion(v, "up", 0, "5")
	if v.Word(command.NoUndoArg.Name) != "" {
		wanted.undoPlan = undoSkipped
	}
	return wanted, target, err
}

// parseMigrationCountOrVersion reads either a number of migrations or a version. lastCommandWord is the command's last word, and version is an example for the
// hint.
func parseMigrationCountOrVersion(v command.Values, lastCommandWord string, defaultCount int, exampleVersion string) (wantedSteps, ops.Target, error) {
	wanted := wantedSteps{target: v.Databases()[0], count: defaultCount, toVersion: v.Word(command.UpToVersionArg.Name)}
	n, counted := v.Number("n")
	if counted && wanted.toVersion != "" {
		return wanted, wanted.target, &ops.Error{
			Message: "Give either a number of migrations or a version, not both.",
			Hint:    fmt.Sprintf("For example: /db migrate %s 2, or: /db migrate %s to %s.", lastCommandWord, lastCommandWord, exampleVersion),
		}
	}
	if counted {
		wanted.count = n
	}
	return wanted, wanted.target, nil
}
