package migrations

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/reverse"
	"github.com/dbbot/dbbot/ops/review"
	"github.com/dbbot/dbbot/ops/review/rehearse"
	"github.com/dbbot/dbbot/ops/tablerows"
)

// undoRecording prepares the undo of a run of up migrations.
type undoRecording struct {
	request   approval.Request
	steps     []apply.PreparedStep
	rehearsed reverse.Set
	recorders []*reverse.Recorder // by step; may be shorter than steps, and have nils
}

// beginUndoRecording sets the observers of the steps.
func (t Tools) beginUndoRecording(request approval.Request, steps []apply.PreparedStep) undoRecording {
	recording := undoRecording{request: request, steps: steps}
	if t.TaskRecords == nil || steps[0].Step.Down {
		return recording
	}

	recording.rehearsed = t.Rehearsals.FindReverses(request.Target.Database, review.ToParsedSteps(steps))
	recording.recorders = reverse.NewRecorders(recording.rehearsed, int64(request.ID), request.RequestedAt)
	for i, recorder := range recording.recorders {
		if recorder != nil {
			steps[i].Observer = recorder
		}
	}
	return recording
}

// buildRun returns the reverses of the finished steps, and the errors of those that have kept none.
func (u undoRecording) buildRun(finishedCount int) (run reverse.Run, failures []error) {
	run = reverse.Run{Request: int64(u.request.ID), RequestedAt: u.request.RequestedAt}
	kept := u.rehearsed
	for i, recorder := range u.recorders[:min(finishedCount, len(u.recorders))] {
		if recorder == nil {
			continue
		}
		recorded, err := recorder.Result()
		if err != nil {
			kept = kept.WithObstacle(i, reverse.Explain(err))
			failures = append(failures, err)
			continue
		}

		m := u.steps[i].Step.Migration
		file := reverse.StoredFile{Name: m.Name, Path: m.Up.Path, Sum: m.Up.Sum, Version: m.Version, Reverse: recorded}
		run.Files = append(run.Files, file)
		run.History = recorder.History()
	}

	run.IrreversibleFile, run.Reason = findUndoObstacle(u.steps[:finishedCount], kept)
	return run, failures
}

// offerUndo stores the reverses of the finished files, and adds the button or the reason to the outcome.
func (t Tools) offerUndo(ctx context.Context, outcome *answer.View, recording undoRecording, report apply.Report) {
	isHalfDone := report.Failure != nil && !report.Failure.NothingRemains
	if len(report.FinishedSteps) == 0 || isHalfDone || t.TaskRecords == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), outcomeReadTimeout)
	defer cancel()

	request := recording.request
	run, failures := recording.buildRun(len(report.FinishedSteps))
	for _, failure := range failures {
		t.logUndoError("undo: the run has kept no reverse of a file", request, failure)
	}

	var err error
	if len(run.Files) > 0 || run.Reason != "" {
		err = reverse.SaveRun(ctx, t.TaskRecords, request.Target.Database, run)
	}
	if err != nil {
		t.logUndoError("undo: could not store the reverses", request, err)
	}
	addUndoOffer(outcome, request, len(report.FinishedSteps), len(recording.steps), run, err)
}

// logUndoError logs an error of which the request's result has at most the message.
func (t Tools) logUndoError(event string, request approval.Request, err error) {
	if t.Log == nil {
		return
	}
	cause := rehearse.DescribeWithoutValues(err)
	t.Log.Warn(event, "database", request.Target.Database, "request", request.ID, "cause", cause)
}

// addUndoOffer adds the button, or why there is none. err is that of storing the run.
func addUndoOffer(
	outcome *answer.View, request approval.Request, finished, stepCount int, run reverse.Run, err error,
) {
	section := answer.Section{ID: "undo", Title: "Undo"}
	switch {
	case run.Reason != "":
		section.Summary = answer.PlainText(describeObstacle(stepCount, run.IrreversibleFile, run.Reason))
	case err != nil:
		section.Summary = answer.Textf("No Undo, because dbbot could not store the reverse: %s", answer.ErrorText(err))
	default:
		until := answer.MomentSpan(request.RequestedAt.Add(tablerows.UndoTTL))
		section.Summary = answer.Textf("You can undo this until %v.", until)
		if finished < stepCount {
			count := ops.FormatCount(finished, "finished migration")
			section.Summary = answer.Textf("You can undo the %s until %v.", count, until)
		}
		section.Buttons = []answer.Button{requests.UndoMigrationButton(request)}
		outcome.Result.CanUndoMigration = true
	}
	outcome.AddToBothLevels(section)
}

// addUndoCheck says whether the objects are as before the migrations, if all steps were generated.
func (t Tools) addUndoCheck(
	ctx context.Context, outcome *answer.View, request approval.Request, stored storedReverses,
	prepared []apply.PreparedStep,
) {
	if !areAllGenerated(prepared) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), outcomeReadTimeout)
	defer cancel()
	session := t.Migrator.NewSession(request.Target.Database)
	defer session.Close()

	var object string
	steps := ops.Map(prepared, func(s apply.PreparedStep) migrate.Step { return s.Step })
	findDifference := reverse.FindRemainingDifference(stored.listReverses(steps))
	_, err := session.RunReadOnly(ctx, tablerows.StoreResult(&object, findDifference))

	section := answer.Section{ID: "undo_check", Title: "Schema"}
	switch {
	case err != nil:
		t.logUndoError("undo: could not compare the schema afterwards", request, err)
		section.Severity = ops.Unknown
		section.Summary = answer.Textf("dbbot could not compare the schema afterwards: %s", answer.ErrorText(err))
	case object != "":
		section.Severity = ops.Warning
		section.Summary = answer.Textf("The schema differs from that before the migration, in %s.", object)
	default:
		section.Summary = answer.PlainText("The changed objects are as before the migration.")
	}
	outcome.AddWithSeverity(&section)
	outcome.Short.AddWithSeverity(answer.Paragraph(section.Severity, section.Summary))
}
