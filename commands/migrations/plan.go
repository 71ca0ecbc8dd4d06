package migrations

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"golang.org/x/sync/singleflight"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/status/trend"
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
			preview := func() (any, error) { return t.previewAndRehearseMigration(ctx, wanted, ops.RiskChange, planUpSteps) }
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
			view := a.answerView(asker)
			plansEverything := wanted.count == 0 && wanted.revision == "" && wanted.toVersion == ""
			if mayMigrate && plansEverything && a.Set.UnreachableReason() == "" && len(a.policyRefusals()) == 0 {
				migrateUp := command.MigrateUpInfo.Button(targets[0])
				migrateUp.Confirm = &answer.Confirm{
					Title: "Apply these migrations?", Text: "If approvals are needed, they are requested first. Otherwise this starts now.",
					Yes: "Migrate up", No: answer.GoBack,
				}
				view.Buttons = append([]answer.Button{migrateUp}, view.Buttons...)
				view.Short.Buttons = []answer.Button{migrateUp}
			}
			if question.shownPlan != "" {
				view.Short = cmp.Or(a.buildSupplementView(question.shownPlan), view.Short)
			}
			return view, nil
		},
	})
}

// answerView is the plan as an answer. It is complete at a terminal, and truncated to Slack's limits in a chat.
func (m migrationPreview) answerView(asker command.Asker) answer.View {
	view := m.planView()
	view.Short = m.shortAnswerView(reader{Asker: asker})
	view.Notes = append(view.Notes, m.policyRefusals()...)
	view.Buttons = append(m.endLockHolderButtons(asker), answer.RefreshAndShareButtons()...)
	if !asker.AtTerminal {
		var truncated string
		view, truncated = answer.TruncateForMessage(view)
		if truncated != "" {
			view.Notes = append(view.Notes, answer.Text{
				{Text: "To get the full plan as a file, use "}, answer.LiteralSpan("/db migrate up " + command.QuoteArg(m.Target.Database)), {Text: "."},
			})
		}
	}
	return view
}

func (t Tools) previewAndRehearseMigration(
	ctx context.Context, wanted wantedSteps, risk ops.Risk, chooseSteps stepChooser,
) (migrationPreview, error) {
	session := t.Migrator.NewSession(wanted.target.Database)
	defer session.Close()
	if wanted.undoPlan == undoSkipped {
		session = sessionWithoutReverses{session}
	}

	var a migrationPreview
	var err error
	a.DatabaseMigrations, err = t.readNewestMigrations(ctx, session, wanted)
	if err == nil {
		err = a.checkChangeHasPlan()
	}
	if err != nil {
		return a, err
	}
	wanted, err = t.limitToDueMigrations(ctx, a.DatabaseMigrations, wanted)
	if err != nil {
		return a, err
	}
	var steps []planner.Step
	if wanted.usesReverses {
		steps, err = t.chooseUndoSteps(ctx, session, &a, wanted, chooseSteps)
	} else {
		steps, err = chooseSteps(a.Status, wanted)
	}
	if err != nil {
		return a, a.adviseOnRepeatedFile(err)
	}
	a.steps = apply.ParseSteps(steps)
	if err := a.checkStepsCanRun(); err != nil {
		return a, err
	}
	a.waitingSteps, a.steps = splitWaitingSteps(a.Set.Change, a.steps)
	a.appliedCopies = a.Status.FindAppliedCopies(ops.Map(a.steps, func(s apply.PreparedStep) planner.Step {
		return s.Step
	}))
	a.undone = t.readUndoneFiles(ctx, a.DatabaseMigrations, listUpMigrations(a.steps))
	if err := cmp.Or(a.checkRepeatedCommitsAreNamed(wanted), a.checkUndoneAreNamed(wanted)); err != nil {
		return a, err
	}
	if !steps[0].Down {
		command.SetPreview(ctx, a.buildUncheckedView) // it gets a copy of a
	}
	a.drift, a.driftErr = session.ReadDrift(ctx)

	request := t.buildReviewRequest(ctx, session, &a, wanted)
	ops.RunParallel(
		func() { a.Result, err = review.Run(ctx, request) },
		func() { a.backup = t.readBackupRequirement(ctx, a.Target, risk) },
		func() { request.ReadLiveCode() },
		func() { a.otherDatabases = t.readOtherDatabases(ctx, &a) })
	if err != nil {
		return a, err
	}

	if !request.CanRehearse {
		off := gap.New(gap.TurnedOff)
		if reason := t.Databases[a.Target.Database].NoRehearsalReason; reason != "" {
			off.Err = &ops.Error{Message: reason}
		}
		a.Gaps.Add(gap.Skipped, off)
	}
	if len(a.Harms.OfDetector(harm.Names).ListWarnings()) > 0 {
		a.usedColumns, _ = t.readUsedColumns(ctx, a.DatabaseMigrations) // a deferral reads them again, or fails
		a.commitEnds = t.listLastMigrationsOfWaitingCommits(ctx, a.Target)
	}
	appliesMergedFiles := request.Origin == review.Merged && !steps[0].Down
	a.forecastsUndo = appliesMergedFiles && !wanted.skipsRehearsal && t.TaskRecords != nil
	a.mayOverwrite = a.MayOverwriteValues() || (a.MayDestroyInformation() && !a.willHaveUndo(wanted))
	a.adaptReviewToUndo()
	if a.needsBackup() {
		t.requireRecoveryPointForLoss(ctx, wanted.target, &a.backup)
	}
	a.noteOmittedRows()
	return a, nil
}

func (t Tools) buildReviewRequest(
	ctx context.Context, session runner.Session, a *migrationPreview, wanted wantedSteps,
) review.Request {
	request := review.Request{
		Steps:         a.steps,
		WaitingSteps:  a.waitingSteps,
		Database:      session,
		CanRehearse:   t.Rehearsals.CanRehearse(a.Target.Database),
		IsReaderOnly:  wanted.skipsRehearsal,
		Distrust:      t.findDistrust(ctx, a.DatabaseMigrations, wanted),
		IsNewDatabase: a.Status.IsNewDatabase(),
		ReadLiveCode:  sync.OnceValue(func() review.LiveCode { return t.readLiveApps(ctx, wanted.target) }),

		ReadStatementReadings: func() []trend.StatementReading { return t.readStatementReadings(ctx, wanted.target) },
	}
	if wanted.revision == "" {
		request.Origin = review.Merged
	}
	return request
}

func (m migrationPreview) checkStepsCanRun() error {
	for i, s := range m.steps {
		if s.Script.RefusalReason == "" {
			continue
		}
		runnable := i
		if s.Step.Down {
			runnable = 0 // the hint recommends migrate up
		}
		return &ops.Error{
			Message: ops.Printable(s.Step.File().Path, answer.MaxNameRunes) + " cannot be run. " + s.Script.RefusalReason,
			Hint:    m.unrunnableFileHint(s.Step.File(), runnable),
		}
	}
	return nil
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
