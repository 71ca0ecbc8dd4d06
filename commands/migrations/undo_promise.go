package migrations

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/migrations/runner"
)

// If a card says "Can be undone", its files run only with their reverses.

// The values of MigrationPlan.Undo. Without one, the run keeps those reverses that it can.
const (
	undoPromised = "promised"
	undoSkipped  = "skipped" // the requester wants none
)

// sessionWithoutReverses lets the review judge files that will save no values.
type sessionWithoutReverses struct{ runner.Session }

func (s sessionWithoutReverses) Rehearse(
	ctx context.Context, steps []lint.ParsedStep, origin review.Origin,
) rehearse.Observation {
	trace := s.Session.Rehearse(ctx, steps, origin)
	trace.Reverses = newSkippedSet(len(steps))
	return trace
}

func newSkippedSet(stepCount int) reverse.Set {
	return reverse.Set{}.WithObstacle(stepCount-1, "It was requested without one.")
}

// promiseUndo stores the proved reverses for the run, and returns MigrationPlan.Undo. An incomplete rehearsal replaces
// neither, because the run itself checks that the database behaves like the copy.
func (t Tools) promiseUndo(ctx context.Context, m migrationPreview, wanted wantedSteps) (string, error) {
	set := m.Rehearsal.Reverses
	if !m.forecastsUndo || len(set.Reverses) == 0 {
		return wanted.undoPlan, nil
	}

	undoPlan := wanted.undoPlan
	isPromised := canPromiseUndo(m.steps, set)
	switch isNewRequest := wanted.requestedNames == nil; {
	case isNewRequest && isPromised:
		undoPlan = undoPromised
	case undoPlan == undoPromised && !isPromised:
		return "", newLostUndoError(m.steps, set)
	}
	return undoPlan, reverse.SaveProvedSet(ctx, t.TaskRecords, buildProvedSetKey(m.Target.Database, m.steps), set)
}

// willHaveUndo reports whether the run either saves the old values of all files, or stops. See promiseUndo.
func (m migrationPreview) willHaveUndo(wanted wantedSteps) bool {
	if isNewRequest := wanted.requestedNames == nil; isNewRequest {
		return m.hasProvedReverse()
	}
	isRehearsed := len(m.Rehearsal.Reverses.Reverses) > 0
	return wanted.undoPlan == undoPromised && (m.hasProvedReverse() || !isRehearsed)
}

func canPromiseUndo(steps []apply.PreparedStep, set reverse.Set) bool {
	_, reason := findUndoObstacle(steps, set)
	return reason == "" && slices.ContainsFunc(set.Reverses, func(r *reverse.Reverse) bool { return r != nil })
}

func newLostUndoError(steps []apply.PreparedStep, set reverse.Set) error {
	_, reason := findUndoObstacle(steps, set)
	return &ops.Error{
		Message: answer.JoinNonEmpty(" ", "The promised Undo is no longer possible.", reason),
		Hint:    "Request it again, to run it without one.",
	}
}

func buildProvedSetKey(database string, steps []apply.PreparedStep) string {
	files := ops.Map(steps, func(s apply.PreparedStep) string { return s.Step.Migration.Name + s.Step.File().Sum })
	return fmt.Sprintf("%s %x", database, sha256.Sum256(fmt.Append(nil, files)))
}

// offerRequestWithoutUndo adds a button if the run has stopped because a file would have lost its Undo.
func (t Tools) offerRequestWithoutUndo(outcome *answer.View, recording undoRecording, failedStep int, err error) {
	if !errors.Is(err, reverse.ErrLostUndo) {
		return
	}
	_, cause := recording.recorders[failedStep].Result()
	t.logUndoError("undo: a file was stopped, because it had no reverse", recording.request, cause)

	call := command.MigrateUpInfo.DatabaseCall(recording.request.Target.Database)
	call.Args[command.UpToVersionArg.Name] = recording.steps[len(recording.steps)-1].Step.Migration.Name
	call.Args[command.NoUndoArg.Name] = command.NoUndoArg.Name
	call.Reason = recording.request.Reason
	confirm := command.NewRequestConfirm("Request it without Undo?", "dbbot then saves no values.")
	button := answer.Button{Name: "Request without Undo", Call: call, Confirm: confirm}
	outcome.Short.Buttons = append(outcome.Short.Buttons, button)
}
