package bot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/job"
)

// formatRunResult returns a result in one line.
func formatRunResult(r job.RunResult) string {
	var view answer.View
	shown := ""
	if json.Unmarshal(r.Outcome.View, &view) == nil {
		shown = " / " + view.FormatText()
	}
	return strings.TrimSpace(string(r.State) + ": " + r.Why + shown)
}

func noProgress(string, int64, int64) {}

// The result is correct, however a run ends.
func TestChangeRunResultIsDerivedFromErrorPanicOrInspection(t *testing.T) {
	half := answer.View{Lead: answer.PlainText("half of it")}
	failing := func(err error) func(*changeFixture) {
		return func(w *changeFixture) {
			w.run = func(context.Context, json.RawMessage, ops.Progress) (answer.View, error) { return half, err }
		}
	}
	withInspection := func(outcome command.ChangeOutcome, err error, run func(*changeFixture)) func(*changeFixture) {
		return func(w *changeFixture) {
			run(w)
			w.inspect = func(context.Context, json.RawMessage) (command.ChangeOutcome, answer.View, error) {
				return outcome, answer.View{Lead: answer.PlainText("looked")}, err
			}
		}
	}
	unclear := failing(&ops.Error{Message: "The connection was lost.", Cause: ops.ErrOutcomeUnclear})
	panics := func(w *changeFixture) {
		w.run = func(context.Context, json.RawMessage, ops.Progress) (answer.View, error) {
			panic("xoxb-1-secret")
		}
	}
	const fault = "dbbot had an internal error. dbbot's operator can find the cause in the log."
	tests := []struct {
		name   string
		change func(*changeFixture)
		want   string
	}{
		{"success", func(*changeFixture) {}, `succeeded:  / done "to version 7"`},
		{"failure", failing(&ops.Error{Message: "The table is locked.", Hint: "later"}), "failed: The table is locked. later / half of it"},
		{"internal error", failing(errors.New("postgres://ana:hunter2@db")), "failed: " + fault + " / half of it"},
		{"unclear, and it happened", withInspection(command.ChangeDone, nil, unclear), "succeeded:  / looked"},
		{"unclear, and it did not happen", withInspection(command.ChangeNotDone, nil, unclear), "failed: The connection was lost. / looked"},
		{"unclear, and the outcome stays unknown", withInspection(command.ChangeUnclear, nil, unclear), "interrupted: The connection was lost. It is not known whether this ran. Check the database. / looked"},
		{"panic, and it happened", withInspection(command.ChangeDone, nil, panics), "succeeded:  / looked"},
		{"panic, and the outcome is unknown", withInspection(command.ChangeUnclear, nil, panics), "interrupted: " + fault + " It is not known whether this ran. Check the database. / looked"},
	}
	for _, tt := range tests {
		w, q := newApprovedFixture(t)
		tt.change(w)
		expectEqual(t, tt.name, formatRunResult(w.RunRequest(t.Context(), q, noProgress)), tt.want)
		if log := w.log.String(); strings.Contains(log, "secret") || strings.Contains(log, "hunter2") {
			t.Errorf("%s: log = %s, want no secret", tt.name, log)
		}
	}
}

// The state is cancelled only if the run stopped because of a cancellation. A run that had finished or failed already keeps that result.
func TestChangeRunEndsAsCancelledOnlyIfCancellationStoppedIt(t *testing.T) {
	tests := []struct {
		name  string
		err   func(context.Context) error
		cause error
		want  string
	}{
		{"it stopped", func(ctx context.Context) error { return ctx.Err() }, &job.CancelCause{By: personID("U0LEE"), Why: "Lee cancelled it."}, "cancelled: Lee cancelled it."},
		{"it stopped, and says the cause", context.Cause, &job.CancelCause{Why: "dbbot is being stopped."}, "cancelled: dbbot is being stopped."},
		{
			"it stopped, and says it in words", func(ctx context.Context) error { return &ops.Error{Message: "Nothing was applied.", Cause: ctx.Err()} },
			&job.CancelCause{Why: "Lee cancelled it."}, "cancelled: Lee cancelled it.",
		},
		{"too late", func(context.Context) error { return nil }, &job.CancelCause{Why: "Lee cancelled it."}, "succeeded:"},
		{"it failed meanwhile", func(context.Context) error { return &ops.Error{Message: "The disk is full."} }, &job.CancelCause{Why: "Lee cancelled it."}, "failed: The disk is full."},
		{
			"the outcome is unknown", func(context.Context) error { return fmt.Errorf("%w: %w", context.Canceled, ops.ErrOutcomeUnclear) }, &job.CancelCause{Why: "Lee cancelled it."},
			"interrupted: dbbot had an internal error. dbbot's operator can find the cause in the log. It is not known whether this ran. Check the database.",
		},
		{"the context ended without a cancellation", func(ctx context.Context) error { return ctx.Err() }, errors.New("lost"), "failed: dbbot had an internal error. dbbot's operator can find the cause in the log."},
	}
	for _, tt := range tests {
		w, q := newApprovedFixture(t)
		ctx, cancel := context.WithCancelCause(t.Context())
		w.run = func(ctx context.Context, _ json.RawMessage, _ ops.Progress) (answer.View, error) {
			cancel(tt.cause)
			<-ctx.Done()
			return answer.View{}, tt.err(ctx)
		}
		expectEqual(t, tt.name, formatRunResult(w.RunRequest(ctx, q, noProgress)), tt.want)
	}
}

func TestChangeRunReceivesApprovedPlanWithoutPlanningAgain(t *testing.T) {
	w, q := newApprovedFixture(t)
	w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) {
		t.Error("Plan was called, want only Run")
		return command.PlannedChange[json.RawMessage]{}, nil
	}
	var phases []string
	w.run = func(_ context.Context, plan json.RawMessage, progress ops.Progress) (answer.View, error) {
		progress("one", 1, 2)
		progress("two", 2, 2)
		return answer.View{Lead: answer.PlainText(string(plan))}, nil
	}
	q.Plan = []byte(`"the very bytes"`)
	result := w.RunRequest(t.Context(), q, func(phase string, done, total int64) { phases = append(phases, fmt.Sprint(phase, done, total)) })
	expectEqual(t, "the plan", formatRunResult(result), `succeeded:  / "the very bytes"`)
	expectEqual(t, "progress", strings.Join(phases, " "), "one1 2 two2 2")
	q.EncodedCall = "dance"
	expectEqual(t, "a command that is gone", formatRunResult(w.RunRequest(t.Context(), q, noProgress)), "failed: This version of dbbot reads “dance” differently.")
}

// dbbot inspects an orphaned run until the database answers, and never runs it again.
func TestOrphanedRunIsInspectedWithRetriesAndNeverRunAgain(t *testing.T) {
	tests := []struct {
		name     string
		failures int // before the database answers
		outcome  command.ChangeOutcome
		want     string
	}{
		{"it happened", 0, command.ChangeDone, "succeeded:  / looked"},
		{"it did not", 0, command.ChangeNotDone, "failed: It was interrupted before it changed anything. / looked"},
		{"the outcome is unknown", 0, command.ChangeUnclear, "interrupted: It is not known whether this ran. Check the database. / looked"},
		{"the database comes back", 5, command.ChangeDone, "succeeded:  / looked"},
		{"the database stays away", 1000, command.ChangeDone, "interrupted: orders does not answer. It is not known whether this ran. Check the database."},
	}
	for _, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			w, q := newApprovedFixture(t)
			w.run = func(context.Context, json.RawMessage, ops.Progress) (answer.View, error) {
				t.Error("Run was called, want only InspectOrphaned")
				return answer.View{}, nil
			}
			w.inspect = func(context.Context, json.RawMessage) (command.ChangeOutcome, answer.View, error) {
				if tt.failures--; tt.failures >= 0 {
					return "", answer.View{}, &ops.Error{Message: "orders does not answer."}
				}
				return tt.outcome, answer.View{Lead: answer.PlainText("looked")}, nil
			}
			startedAt := time.Now()
			expectEqual(t, tt.name, formatRunResult(w.InspectOrphanedRun(t.Context(), q)), tt.want)
			if took := time.Since(startedAt); took > inspectTimeout+inspectRetryDelay { // the clock of synctest: exact
				t.Errorf("%s: took %s, want at most %s", tt.name, took, inspectTimeout+inspectRetryDelay)
			}
		})
	}
	w, q := newApprovedFixture(t)
	w.inspect = func(context.Context, json.RawMessage) (command.ChangeOutcome, answer.View, error) {
		panic("looking")
	}
	if got := formatRunResult(w.InspectOrphanedRun(t.Context(), q)); !strings.HasPrefix(got, "interrupted: dbbot had an internal error.") {
		t.Errorf("result after a panic = %s, want interrupted by an internal error", got)
	}
	q.EncodedCall = "dance"
	if got := w.InspectOrphanedRun(t.Context(), q); got.State != approval.Interrupted || !strings.Contains(got.Why, "differently") {
		t.Errorf("result for an unknown command = %s, want interrupted by another version", formatRunResult(got))
	}
}
