package bot

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// This file tells a request about the batches that use its columns. That is optional, so errors are only logged.

// waitsForBatches reports whether the card of a request should offer to cancel the request for which it waits.
func (b *Bot) waitsForBatches(ctx context.Context, r approval.Request) bool {
	if r.WaitsFor == 0 || !r.MayWaitForBatches() {
		return false
	}

	var awaited approval.Request
	state, err := b.StateDB()
	if err == nil {
		awaited, err = state.FindRequest(ctx, r.WaitsFor)
	}
	if err != nil {
		b.requestLogger(r).Warn("could not read the awaited request", "error", errorForLog(err))
	}
	return r.MustWaitFor(awaited)
}

// describeUnfinishedBatches returns nil unless batches on the columns of a request are running, or have stopped.
func (b *Bot) describeUnfinishedBatches(ctx context.Context, r approval.Request) *answer.Section {
	if !r.MayWaitForBatches() {
		return nil
	}

	unfinished, err := b.listUnfinishedBatches(ctx, r)
	if err != nil {
		b.requestLogger(r).Warn("could not read the unfinished batches", "error", errorForLog(err))
	}
	return requests.UnfinishedBatchesSection(r, unfinished)
}

func (b *Bot) listUnfinishedBatches(ctx context.Context, r approval.Request) ([]approval.Request, error) {
	state, err := b.StateDB()
	if err != nil {
		return nil, err
	}

	filter := approval.Filter{
		Databases: []string{r.Target.Database},
		Command:   command.RunInfo.Path,
		States:    []approval.State{approval.Running, approval.Cancelled, approval.Failed, approval.Interrupted},
	}
	runs, err := state.ListRequests(ctx, filter)
	runs = ops.Filter(runs, r.ConflictsWith)
	if err != nil || len(runs) == 0 {
		return nil, err
	}

	filter.States = []approval.State{approval.Succeeded}
	filter.Since = runs[len(runs)-1].StartedAt
	finished, err := requests.ListAll(ctx, state, filter)
	return requests.OmitResumedBatches(slices.Concat(runs, finished), r), err
}
