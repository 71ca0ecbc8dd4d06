package bot

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/job"
)

// A statement of a series needs no approval of its own: the approvals of the series count. commands/rows/series.go checks the limits.

// findOwnSeries sets c.series. Only the requester of a series and their coding agents may use it.
func (c *changeRequest) findOwnSeries(id approval.RequestID) error {
	series, err := c.stateDB.FindRequest(c.ctx, id)
	if err != nil && !errors.Is(err, approval.ErrNotFound) {
		return err
	}
	if err != nil || series.Command != approval.SeriesCommand || series.Requester != c.who {
		return newOutcomeError(outcomeRefused, "You have no series "+id.String()+".", "Request one with the command series.")
	}
	c.series = series
	return nil
}

// findSeriesThread returns the thread of the series' card, so that many statements do not fill the channel. isFound is false if the request
// belongs to no series, or if the series has no card yet.
func (c *changeRequest) findSeriesThread() (thread approval.Conversation, isFound bool) {
	if c.series.ID == 0 {
		return thread, false
	}
	card, err := c.stateDB.FindCard(c.ctx, c.series.ID)
	thread = approval.Conversation{Channel: card.Channel, Thread: cmp.Or(card.Thread, card.Timestamp)}
	return thread, err == nil && thread.Channel != "" && thread.Thread != ""
}

// findApprovedRequest returns the request whose approvals count: the series of a statement, otherwise the request itself.
func (b *Bot) findApprovedRequest(ctx context.Context, q approval.Request) (approval.Request, error) {
	id := q.SeriesID()
	if id == 0 {
		return q, nil
	}
	state, err := b.StateDB()
	if err != nil {
		return q, errors.Join(job.ErrUnchecked, err)
	}
	series, err := state.FindAuditedRequest(ctx, id)
	_, isRefused := errors.AsType[*ops.Error](err)
	switch {
	case err != nil && !isRefused && !errors.Is(err, approval.ErrNotFound):
		return q, errors.Join(job.ErrUnchecked, err)
	case err != nil:
		return q, err
	case !series.IsOpenSeries() || series.Requester != q.Requester || series.Target != q.Target:
		return q, newOutdatedError("The series %s has ended.", id)
	}
	return series, nil
}

// endSeriesAtLimit ends a series if err says that its time is over.
func (b *Bot) endSeriesAtLimit(ctx context.Context, id approval.RequestID, err error) {
	if id == 0 || !errors.Is(err, approval.ErrSeriesTimeOver) {
		return
	}
	state, stateErr := b.StateDB()
	if stateErr == nil {
		_, stateErr = state.UpdateRequest(ctx, id, func(series approval.Request, now time.Time) (approval.Transition, error) {
			return series.StopAtLimit(errorMessage(err), now)
		})
	}
	if stateErr != nil && !errors.Is(stateErr, approval.ErrWrongState) { // the series still refuses all that exceeds its limits
		b.Log.Warn("a series could not be ended", "request", int64(id), "error", errorForLog(stateErr))
	}
}
