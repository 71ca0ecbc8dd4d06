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
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/job"
)

// told returns a result in one line.
func told(r job.RunResult) string {
	var view answer.View
	shown := ""
	if json.Unmarshal(r.OutcomeView, &view) == nil {
		shown = " / " + view.FormatText()
	}
	return strings.TrimSpace(string(r.State) + ": " + r.Why + shown)
}

func noProgress(string, int64, int64) {}

// The result is correct, however a run ends.
func TestRunSaysHowItEnded(t *testing.T) {
	half := answer.View{Lead: answer.PlainText("half of it")}
	failing := func(err error) func(*works) {
		return func(w *works) {
			w.run = func(context.Context, json.RawMessage, ops.Progress) (answer.View, error) { return half, err }
		}
	}
	looking := func(happened command.ChangeOutcome, err error, run func(*works)) func(*works) {
		return func(w *works) {
			run(w)
			w.look = func(context.Context, json.RawMessage) (command.ChangeOutcome, answer.View, error) {
				return happened, answer.View{Lead: answer.PlainText("looked")}, err
			}
		}
	}
	unclear := failing(&ops.Error{Message: "The connection was lost.", Cause: ops.ErrOutcomeUnclear})
	falls := func(w *works) {
		w.run = func(context.Context, json.RawMessage, ops.Progress) (answer.View, error) {
			panic("xoxb-1-secret")
		}
	}
	const fault = "dbbot had an internal error. dbbot's operator can find the cause in the log."
	tests := []struct {
		name   string
		change func(*works)
		want   string
	}{
		{"well", func(*works) {}, `succeeded:  / done "to version 7"`},
		{"badly", failing(&ops.Error{Message: "The table is locked.", Hint: "later"}), "failed: The table is locked. later / half of it"},
		{"badly, by our fault", failing(errors.New("postgres://ana:hunter2@db")), "failed: " + fault + " / half of it"},
		{"unclear, and it happened", looking(command.ChangeDone, nil, unclear), "succeeded:  / looked"},
		{"unclear, and it did not happen", looking(command.ChangeNotDone, nil, unclear), "failed: The connection was lost. / looked"},
		{"unclear, and nobody can tell", looking(command.ChangeUnclear, nil, unclear), "interrupted: The connection was lost. It is not known whether this ran. Check the database. / looked"},
		{"falls over, and it happened", looking(command.ChangeDone, nil, falls), "succeeded:  / looked"},
		{"falls over, and nobody can tell", looking(command.ChangeUnclear, nil, falls), "interrupted: " + fault + " It is not known whether this ran. Check the database. / looked"},
	}
	for _, tt := range tests {
		w, q := agreed(t)
		tt.change(w)
		same(t, tt.name, told(w.RunRequest(t.Context(), q, noProgress)), tt.want)
		if log := w.log.String(); strings.Contains(log, "secret") || strings.Contains(log, "hunter2") {
			t.Errorf("%s: the log: %s", tt.name, log)
		}
	}
}

// The state is cancelled only if the run stopped because of a cancellation. A run that had finished or failed already keeps that result.
func TestCancelIsSaidTruly(t *testing.T) {
	tests := []struct {
		name  string
		err   func(context.Context) error
		cause error
		want  string
	}{
		{"it stopped", func(ctx context.Context) error { return ctx.Err() }, &job.CancelCause{By: id("U0LEE"), Why: "Lee cancelled it."}, "cancelled: Lee cancelled it."},
		{"it stopped, and says the cause", context.Cause, &job.CancelCause{Why: "dbbot is being stopped."}, "cancelled: dbbot is being stopped."},
		{
			"it stopped, and says it in words", func(ctx context.Context) error { return &ops.Error{Message: "Nothing was applied.", Cause: ctx.Err()} },
			&job.CancelCause{Why: "Lee cancelled it."}, "cancelled: Lee cancelled it.",
		},
		{"too late", func(context.Context) error { return nil }, &job.CancelCause{Why: "Lee cancelled it."}, "succeeded:"},
		{"it failed meanwhile", func(context.Context) error { return &ops.Error{Message: "The disk is full."} }, &job.CancelCause{Why: "Lee cancelled it."}, "failed: The disk is full."},
		{
			"nobody knows", func(context.Context) error { return fmt.Errorf("%w: %w", context.Canceled, ops.ErrOutcomeUnclear) }, &job.CancelCause{Why: "Lee cancelled it."},
			"interrupted: dbbot had an internal error. dbbot's operator can find the cause in the log. It is not known whether this ran. Check the database.",
		},
		{"nobody asked", func(ctx context.Context) error { return ctx.Err() }, errors.New("lost"), "failed: dbbot had an internal error. dbbot's operator can find the cause in the log."},
	}
	for _, tt := range tests {
		w, q := agreed(t)
		ctx, cancel := context.WithCancelCause(t.Context())
		w.run = func(ctx context.Context, _ json.RawMessage, _ ops.Progress) (answer.View, error) {
			cancel(tt.cause)
			<-ctx.Done()
			return answer.View{}, tt.err(ctx)
		}
		same(t, tt.name, told(w.RunRequest(ctx, q, noProgress)), tt.want)
	}
}

func TestRunGetsThePlanThatWasAgreedTo(t *testing.T) {
	w, q := agreed(t)
	w.plan = func(context.Context) (command.PlannedChange[json.RawMessage], error) {
		t.Error("planned again")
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
	same(t, "the plan", told(result), `succeeded:  / "the very bytes"`)
	same(t, "progress", strings.Join(phases, " "), "one1 2 two2 2")
	q.EncodedCall = "dance"
	same(t, "a command that is gone", told(w.RunRequest(t.Context(), q, noProgress)), "failed: This version of dbbot reads “dance” differently.")
}

// dbbot inspects an orphaned run until the database answers, and never runs it again.
func TestLookAtALostRun(t *testing.T) {
	tests := []struct {
		name     string
		failures int // before the database answers
		happened command.ChangeOutcome
		want     string
	}{
		{"it happened", 0, command.ChangeDone, "succeeded:  / looked"},
		{"it did not", 0, command.ChangeNotDone, "failed: It was interrupted before it changed anything. / looked"},
		{"nobody can tell", 0, command.ChangeUnclear, "interrupted: It is not known whether this ran. Check the database. / looked"},
		{"the database comes back", 5, command.ChangeDone, "succeeded:  / looked"},
		{"the database stays away", 1000, command.ChangeDone, "interrupted: orders does not answer. It is not known whether this ran. Check the database."},
	}
	for _, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			w, q := agreed(t)
			w.run = func(context.Context, json.RawMessage, ops.Progress) (answer.View, error) {
				t.Error("it was run again")
				return answer.View{}, nil
			}
			w.look = func(context.Context, json.RawMessage) (command.ChangeOutcome, answer.View, error) {
				if tt.failures--; tt.failures >= 0 {
					return "", answer.View{}, &ops.Error{Message: "orders does not answer."}
				}
				return tt.happened, answer.View{Lead: answer.PlainText("looked")}, nil
			}
			begun := time.Now()
			same(t, tt.name, told(w.InspectOrphanedRun(t.Context(), q)), tt.want)
			if took := time.Since(begun); took > inspectTimeout+inspectRetryDelay { // a bubble's clock: exact
				t.Errorf("%s: took %s", tt.name, took)
			}
		})
	}
	w, q := agreed(t)
	w.look = func(context.Context, json.RawMessage) (command.ChangeOutcome, answer.View, error) {
		panic("looking")
	}
	if got := told(w.InspectOrphanedRun(t.Context(), q)); !strings.HasPrefix(got, "interrupted: dbbot had an internal error.") {
		t.Errorf("a panic: %s", got)
	}
	q.EncodedCall = "dance"
	if got := w.InspectOrphanedRun(t.Context(), q); got.State != approval.Interrupted || !strings.Contains(got.Why, "differently") {
		t.Errorf("a command that is gone: %s", told(got))
	}
}
