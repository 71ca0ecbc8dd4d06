package migrations

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/migrations/render"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// CanRehearseOnRows reports whether the change of a request can be tried on a copy of the rows before somebody approves it.
func (t Tools) CanRehearseOnRows(r approval.Request) bool {
	if usesStoredReverse(r) { // no backup has its saved values
		return false
	}

	steps, err := readRequestedStatement(r)
	runsMigrations := command.EffectOf(r) == command.RunsMigrations
	if runsMigrations && t.Rehearsals.CanRehearseOnBackup(r.Target.Database) {
		return true
	}

	runsSQL := runsMigrations || err == nil && steps != nil
	return runsSQL && t.Rehearsals.CanRehearseOnRows(r.Target.Database)
}

// NeedsRowRehearsal is false if the rows of a backup would add nothing to the card. It requires CanRehearseOnRows.
func (t Tools) NeedsRowRehearsal(ctx context.Context, r approval.Request) (bool, error) {
	if t.Rehearsals.CanRehearseOnRows(r.Target.Database) {
		return true, nil
	}

	_, steps, err := t.readRequestedSteps(ctx, r)
	if errors.Is(err, errChangedFiles) || errors.Is(err, errResumedFile) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return t.Rehearsals.NeedsBackup(ctx, r.Target.Database, review.ToParsedSteps(steps))
}

// RehearseOnRows tries the change of a request on a copy of the rows, which can take minutes. It returns the paragraphs
// for the request's card. isComplete is false if dbbot is stopping, so that the rehearsal must be repeated.
func (t Tools) RehearseOnRows(ctx context.Context, r approval.Request) (result []answer.Section, isComplete bool) {
	current, prepared, err := t.readRequestedSteps(ctx, r)
	if err != nil {
		return render.BuildMeasurement(proposal.NewUnmeasured(ops.ErrorMessageWithHint(err, "See dbbot's log."))), true
	}

	steps := review.ToParsedSteps(prepared)
	observed := t.Rehearsals.RehearseOnRows(ctx, r.Target.Database, current.Status, steps)
	measurement := proposal.NewMeasurement(proposal.MeasuredInput{
		Request:      r,
		Steps:        steps,
		Observation:  observed,
		ShowsAllKeys: t.Policy.ShowsRowKeys(r.Target),
	})
	return render.BuildMeasurement(measurement), !observed.Gaps.HasKind(gap.Closing)
}

var (
	errChangedFiles = &ops.Error{Message: "The files have changed since this request.", Hint: "Request it again."}
	errResumedFile  = &ops.Error{Message: "The run continues in the middle of a file."} // a copy lacks its beginning
)

func (t Tools) readRequestedSteps(
	ctx context.Context, r approval.Request,
) (current DatabaseMigrations, steps []apply.PreparedStep, err error) {
	steps, err = readRequestedStatement(r)
	if t.Databases[r.Target.Database].HasMigrations() && err == nil {
		current, err = t.ReadDatabaseMigrations(ctx, r.Target)
	}
	if err != nil || steps != nil {
		return current, steps, err
	}

	var plan MigrationPlan
	if err := json.Unmarshal(r.Plan, &plan); err != nil {
		return current, nil, &ops.Error{Message: "dbbot cannot read the plan.", Cause: err}
	}
	steps, err = plan.prepareStepsIfUnchanged(current.Set)
	switch {
	case err != nil:
		return current, nil, errChangedFiles
	case steps[0].Step.Resume:
		return current, nil, errResumedFile
	}
	return current, steps, nil
}

// readRequestedStatement returns the single statement of a request, or nil if the request runs migrations or no SQL.
func readRequestedStatement(r approval.Request) ([]apply.PreparedStep, error) {
	if r.Command != command.RunInfo.Path {
		return nil, nil
	}
	var plan struct {
		SQL string `json:"sql"`
	}
	if err := json.Unmarshal(r.Plan, &plan); err != nil || plan.SQL == "" {
		return nil, err
	}
	return []apply.PreparedStep{PrepareStatement(plan.SQL)}, nil
}
