package migrations

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/migrations/recovery"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/migrations/runner"
)

// If a card says "Can be undone", its files run only with their reverses. That affects no colour and no approval.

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

// findUndoObstacle returns the last file that cannot be undone, with a sentence about it. Both are empty if all can.
func findUndoObstacle(steps []apply.PreparedStep, set reverse.Set) (name, reason string) {
	for i, s := range slices.Backward(steps) {
		switch {
		case s.Step.Migration.IsReversible() || (i < len(set.Reverses) && set.Reverses[i] != nil):
		case set.Obstacle != nil && set.Obstacle.Step < len(steps):
			return steps[set.Obstacle.Step].Step.Migration.Name, set.Obstacle.Reason
		default:
			return s.Step.Migration.Name, "dbbot writes a reverse only after a complete rehearsal."
		}
	}
	return "", ""
}

func describeObstacle(stepCount int, name, reason string) string {
	if stepCount == 1 {
		return "No Undo for this migration. " + reason
	}
	return "No Undo, because of " + answer.ShortName(name) + ". " + reason
}

// hasProvedReverse reports whether all files can be undone with their values.
func (m migrationPreview) hasProvedReverse() bool {
	reverses := m.Rehearsal.Reverses.Reverses
	return m.forecastsUndo && len(reverses) > 0 && !slices.Contains(reverses, nil)
}

// describeUndoByDownFiles is for a plan in which some files have only their down files.
func (m migrationPreview) describeUndoByDownFiles() string {
	line := "Can be undone with " + ops.Plural(len(m.steps), "its down file.", "their down files.")
	if set := m.Rehearsal.Reverses; canPromiseUndo(m.steps, set) {
		var names []string
		for i, r := range set.Reverses {
			if r == nil {
				names = append(names, m.steps[i].Step.Migration.Name)
			}
		}
		files := ops.Plural(len(names), "its down file.", "their down files.")
		line = "Can be undone for a week, but " + answer.JoinFewNames(names) + " only with " + files
	}

	if m.needsBackup() {
		return line + " dbbot saves no values for that."
	}
	return line
}

// describeUndo returns one line, which may be empty.
func (m migrationPreview) describeUndo() string {
	if !m.forecastsUndo || m.Rehearsal.Failure != nil {
		return m.describeChosenFiles()
	}
	if name, reason := findUndoObstacle(m.steps, m.Rehearsal.Reverses); reason != "" {
		return describeObstacle(len(m.steps), name, reason)
	}
	if !m.hasProvedReverse() {
		return m.describeUndoByDownFiles()
	}

	reverses := m.Rehearsal.Reverses.Reverses
	caveat := answer.JoinNonEmpty(" ", describeLargeSaving(reverses), DescribeLossInCrash(m.server, "the Undo"))
	if slices.ContainsFunc(reverses, func(r *reverse.Reverse) bool { return len(r.Tables) > 0 }) {
		return answer.JoinNonEmpty(" ", "Can be undone for a week, with the old values.", caveat)
	}
	return "Can be undone for a week."
}

// DescribeLossInCrash says what dbbot's unlogged tables mean for a plan. It returns "" if they are logged.
func DescribeLossInCrash(server apply.Server, lost string) string {
	if server.Publication == "" {
		return ""
	}
	return "A crash or failover of the database loses " + lost + ", because dbbot keeps it out of the publication “" +
		answer.ShortName(server.Publication) + "”."
}

// formatReverse returns the proved reverse as a file, which a team can commit as a new migration.
func (m migrationPreview) formatReverse() (_ answer.Code, details []answer.Text) {
	var sql strings.Builder
	savesValues := false
	for i, r := range slices.Backward(m.Rehearsal.Reverses.Reverses) {
		sql.WriteString("-- Reverses " + answer.ShortName(m.steps[i].Step.Migration.Name) + "\n")
		sql.WriteString(r.Mask(wording.MaskDefinition).FormatSchemaSQL())
		savesValues = savesValues || len(r.Tables) > 0
	}

	if savesValues {
		details = answer.NonEmptyLines("The file returns only the schema. Undo also returns the values.")
	}
	if strings.Contains(sql.String(), "***") {
		details = append(details, answer.PlainText("To commit the file, replace each *** by its value."))
	}
	const title = "The reverse, which does not run now"
	return answer.Code{Title: title, Text: strings.TrimSpace(sql.String()), IsAdvice: true}, details
}

// describeWayBack says what dbbot keeps before the run, and whether the files can be undone.
func (m migrationPreview) describeWayBack() proposal.WayBack {
	way := recovery.Loss{
		Requirement:  m.backup,
		Review:       m.Result,
		Files:        m.listStepsThatLoseData(),
		MayOverwrite: m.mayOverwrite,
		HasUndo:      m.hasProvedReverse(),
	}.Describe()

	undo := proposal.NewNotes(proposal.UndoTopic, ops.NoSeverity, answer.NonEmptyLines(m.describeUndo())...)
	way.Notes = append(way.Notes, undo...)
	if m.hasProvedReverse() {
		var details []answer.Text
		way.Reverse, details = m.formatReverse()
		way.Details = append(way.Details, proposal.NewDetails(proposal.UndoTopic, ops.NoSeverity, details...)...)
	}
	return way
}

// listStepsThatLoseData returns the migrations whose data no down migration brings back. A file that dbbot could not
// analyse may lose data, so it counts unless it has a down migration.
func (m migrationPreview) listStepsThatLoseData() []string {
	losesData := func(s apply.PreparedStep) bool {
		return (s.Script.ParseError != "" && lacksDownFile(s)) || m.Harms.OfFile(getName(s)).NeedsBackup()
	}
	return ops.Map(ops.Filter(m.steps, losesData), getName)
}

func lacksDownFile(s apply.PreparedStep) bool {
	return !s.Step.Down && !s.Step.Migration.IsReversible()
}

// needsBackup reports whether the files may destroy values, with or without a warning about that.
func (m migrationPreview) needsBackup() bool { return m.Harms.NeedsBackup() || m.mayOverwrite }
