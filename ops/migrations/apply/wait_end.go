package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
)

const (
	// giveWayDelay is the wait after which other requests go first. Many tables become free sooner, and then both run.
	giveWayDelay = 10 * time.Second
	// askOthersInterval is the pause between two questions whether somebody waits for the run.
	askOthersInterval = time.Second
	// forgottenAge is the time without a statement after which a transaction was probably forgotten.
	forgottenAge = time.Minute
)

// endedWaitError says why a wait for tables has ended without an attempt. So it has changed nothing.
type endedWaitError struct {
	message, hint string
	blocker       *Blocker // nil if the wait has ended for another reason
	statement     int      // that needs the table; negative if it is unknown
	cause         error
}

func (e *endedWaitError) Error() string { return e.message }

func (e *endedWaitError) Unwrap() error { return e.cause }

func newEndedWaitError(introduction string, cause error) *endedWaitError {
	ended := &endedWaitError{
		message:   introduction + ops.ErrorMessage(cause, "The check failed."),
		hint:      "Request it again.",
		statement: -1,
		cause:     cause,
	}
	if explained, isExplained := errors.AsType[*ops.Error](cause); isExplained && explained.Hint != "" {
		ended.hint = explained.Hint
	}
	return ended
}

func isEndedWait(err error) bool {
	_, hasEnded := errors.AsType[*endedWaitError](err)
	return hasEnded
}

// findReasonToEnd returns nil if the run may go on waiting for w.shown.
func (r *run) findReasonToEnd(ctx context.Context, w *tableWait) *endedWaitError {
	waited := ops.Duration(r.report.Wait.Duration)
	held := fmt.Sprintf("%s is still held by %s.", w.shown.FormatRelation(), w.shown)
	if r.report.Wait.Duration >= r.maxTableWait {
		return &endedWaitError{
			message: fmt.Sprintf("dbbot stopped waiting after %s, because %s", waited, held),
			hint:    cmp.Or(w.adviseOnTimeout(), r.adviseOnBlocker(w.shown)),
			blocker: w.shown,
		}
	}

	// Giving way leaves half of a file that has begun. So it has as long as attempts in the queue would have.
	mayFinishFile := w.isInsideFile && r.report.Wait.Duration < r.lockRetryTimeout
	if mayFinishFile || time.Since(w.askedOthersAt) < askOthersInterval {
		return nil
	}
	if r.options.IsStopping != nil && r.options.IsStopping() {
		return &endedWaitError{
			message: "dbbot stopped waiting, because it is shutting down and " + held,
			hint:    "Retry when dbbot is back.",
			blocker: w.shown,
		}
	}

	w.askedOthersAt = time.Now()
	other := r.findWaitingChange(ctx)
	if other == "" {
		return nil
	}
	return &endedWaitError{
		message: fmt.Sprintf("This gave way to %s after waiting %s, because %s", other, waited, held),
		hint:    "Retry when the other change has ended.",
		blocker: w.shown,
	}
}

const waitingRestoreSQL = `SELECT EXISTS (
	SELECT FROM pg_locks WHERE locktype = 'advisory' AND objsubid = 1 AND (classid::bigint << 32) | objid::bigint = $1
		AND database = (SELECT oid FROM pg_database WHERE datname = current_database()))`

// findWaitingChange names a change that must not wait for this run any longer, or returns "". A restore from a
// terminal gives up after a few seconds, so it goes first at once.
func (r *run) findWaitingChange(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readTimeout)
	defer cancel()

	var isRestoring bool
	err := r.Reader().QueryRow(ctx, waitingRestoreSQL, ops.RestoreLockKey).Scan(&isRestoring)
	if err == nil && isRestoring { // the next look reports a lost connection
		return "a restore"
	}

	if r.report.Wait.Duration < r.giveWayDelay || r.options.FindUrgentRequest == nil {
		return ""
	}
	if id := r.options.FindUrgentRequest(ctx); id != 0 {
		return "request " + id.String()
	}
	return ""
}

// adviseOnTimeout returns "" unless long transactions keep overlapping.
func (t *tableWait) adviseOnTimeout() string {
	seconds := int(t.turn.FindNeededTimeout().Seconds())
	if seconds == 0 {
		return ""
	}
	return fmt.Sprintf("Long transactions overlap there. To outlast them, begin the migration with "+
		"SET lock_timeout = '%ds'. The application then waits once, for up to %d s.", seconds, seconds)
}

// adviseOnBlocker advises ending a session only if it does no work.
func (r *run) adviseOnBlocker(b *Blocker) string {
	isIdle := strings.HasPrefix(b.State, "idle") && b.QueryStart != nil && time.Since(*b.QueryStart) > forgottenAge
	switch {
	case b.PID == nil:
		return "Find it in pg_prepared_xacts. Commit it or roll it back, then retry."
	case b.IsAutovacuum:
		return fmt.Sprintf("PostgreSQL does not cancel it. Retry when it has ended: /db vacuum %s.", r.options.Alias)
	case isIdle:
		return fmt.Sprintf("That session is idle. Terminate it, then retry: /db terminate %d %s.",
			*b.PID, r.options.Alias)
	}
	return fmt.Sprintf("Retry when it has ended. See what it does: /db activity %s.", r.options.Alias)
}

// explainEarlyEnd returns the error for people if no step has begun.
func (r *run) explainEarlyEnd(ctx context.Context, ended *endedWaitError) error {
	const remains = "Nothing was run."
	if ctx.Err() != nil {
		return r.stoppedError(ctx, remains)
	}
	return &ops.Error{Message: ended.message + " " + remains, Hint: ended.hint, Cause: ended}
}

// reportEndedWait is reportFailure for a step whose wait has ended.
func (r *run) reportEndedWait(ctx context.Context, p PreparedStep, f Failure, ended *endedWaitError) error {
	f.InRecord = false
	f.IsEndedWait = true
	if ended.blocker != nil {
		f.Code = pgerrcode.LockNotAvailable
	}
	if ended.statement >= 0 && ended.statement < len(p.Script.Statements) {
		f.Statement = ended.statement
		f.Line = p.Script.Statements[f.Statement].Line
		f.Text = p.Script.Statements[f.Statement].DisplayText()
	}
	r.report.Failure = &f
	r.report.Blocker = ended.blocker
	if ctx.Err() != nil {
		return r.stoppedError(ctx, f.describeRemains())
	}

	f.Message = ended.message
	f.Hint = ended.hint
	return &ops.Error{Message: ended.message + " " + f.describeRemains(), Hint: ended.hint, Cause: ended}
}
