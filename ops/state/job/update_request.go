package job

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// updateRequest applies the transition that decide returns. While the state database is unavailable, it retries until
// ctx ends. Errors of decide are final, and so are *approval.BusyError, *approval.Refusal and approval.ErrNotFound. The
// end of ctx does not interrupt a running attempt, because then nobody would know whether it succeeded; only the end of
// recordCtx does. If the answer to a successful attempt is lost, decide is called again and finds its own earlier
// transition.
func (q *Queue) updateRequest(ctx context.Context, id approval.RequestID, decide approval.TransitionFunc) (approval.Request, error) {
	ctx, cancel := mergeContexts(ctx, q.recordCtx)
	defer cancel()
	troubles := troubleLog{log: q.Log.With("request", id)}
	for retry := 0; ; retry++ {
		var decideErr error
		attemptCtx, cancel := context.WithTimeout(q.recordCtx, updateTimeout)
		r, err := q.Store.UpdateRequest(attemptCtx, id, func(current approval.Request, now time.Time) (approval.Transition, error) {
			var transition approval.Transition
			transition, decideErr = decide(current, now)
			return transition, decideErr
		})
		cancel()
		_, isBusy := errors.AsType[*approval.BusyError](err)
		_, isRefused := errors.AsType[*approval.Refusal](err)
		switch {
		case err == nil:
			return r, nil
		case decideErr != nil:
			return r, decideErr
		case isBusy, isRefused, errors.Is(err, approval.ErrNotFound):
			return r, err
		}
		troubles.warnOnce("the state database did not store a step, retrying", err)
		if !ops.Sleep(ctx, ops.Backoff(minRetryDelay, maxRetryDelay, retry)) {
			// The cause is only text, because an *ops.Error of the store must not be taken for a refusal of the request.
			return r, errors.New("the state database did not store the step in time: " + ops.Redact(err.Error()))
		}
	}
}

// troubleLog logs repeated errors only once, until reset is called or the error changes.
type troubleLog struct {
	log       *slog.Logger
	lastError string
}

func (t *troubleLog) warnOnce(message string, err error) {
	text := ops.Redact(err.Error())
	if text != t.lastError {
		t.log.Warn(message, "error", text)
		t.lastError = text
	}
}

func (t *troubleLog) reset() { t.lastError = "" }

// catchPanic turns a panic into an error for people. The log has the cause under a reference.
func (q *Queue) catchPanic(action string, do func() error) (err error) {
	defer func() {
		if fault := recover(); fault != nil {
			reference := ops.NewReference()
			q.Log.Error("panic", "in", action, "reference", reference,
				"cause", ops.Redact(fmt.Sprint(fault)), "stack", ops.Redact(string(debug.Stack())))
			err = errors.New("dbbot had an internal error. The cause is in its log under " + reference + ".")
		}
	}()
	return do()
}
