package restores

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/task"
	"github.com/dbbot/dbbot/ops/toolhistory"
)

// replacedHistories has a record for each database, by its name in the configuration. A replaced database accepts no
// connections, so only this record knows which migrations an undo brings back.
var replacedHistories = task.Kind[[]replacedHistory]{Name: "replaced_histories", Version: 1}

const (
	maxReplacedHistories = 5
	// historyTimeout allows a cold start. A restore goes on without the history.
	historyTimeout = 15 * time.Second
)

// replacedHistory has the migrations of a database just before a request has replaced it.
type replacedHistory struct {
	Request     int64
	RequestedAt time.Time
	State       toolhistory.State
}

// readLiveHistories returns nil if they cannot be read.
func (t Tools) readLiveHistories(ctx context.Context, database string) *toolhistory.State {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	present, err := t.Histories.ReadHistoryEntries(ctx, database)
	if err != nil {
		return nil
	}
	return &present
}

// rememberHistories reads and stores the migrations of a database that is about to be replaced. It may return nil.
func (t Tools) rememberHistories(ctx context.Context, database string, request approval.Request) *toolhistory.State {
	present := t.readLiveHistories(ctx, database)
	if present == nil || t.TaskRecords == nil {
		return present
	}

	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	added := replacedHistory{Request: int64(request.ID), RequestedAt: request.RequestedAt, State: *present}
	addNewest := func(all *[]replacedHistory, _ time.Time) {
		older := (*all)[:min(len(*all), maxReplacedHistories-1)]
		*all = slices.Concat([]replacedHistory{added}, older)
	}
	_ = replacedHistories.Update(ctx, t.TaskRecords, database, addNewest) // an undo then says that it does not know
	return present
}

// findReplacedHistories returns nil if no stored one matches.
func (t Tools) findReplacedHistories(
	ctx context.Context, database string, matches func(replacedHistory) bool,
) *toolhistory.State {
	if t.TaskRecords == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	record, err := replacedHistories.Read(ctx, t.TaskRecords, database)
	found, isFound := ops.Find(record.Value, matches)
	if err != nil || !isFound {
		return nil
	}
	return &found.State
}

// findHistoriesBefore returns what rememberHistories has stored for a request, or nil.
func (t Tools) findHistoriesBefore(ctx context.Context, database string, request approval.Request) *toolhistory.State {
	return t.findReplacedHistories(ctx, database, func(r replacedHistory) bool {
		return r.Request == int64(request.ID) && r.RequestedAt.Equal(request.RequestedAt)
	})
}
