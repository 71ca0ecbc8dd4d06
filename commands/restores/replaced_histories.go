package restores

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/status/postgres"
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

// historyReading has the migration histories of a database, or says why they are unknown.
type historyReading = postgres.Reading[toolhistory.State]

// errNoReplacedHistory is the fault if a database was replaced by an older version, in a terminal, or long ago.
var errNoReplacedHistory = &ops.Error{Message: "It has no record of the replaced database's migrations."}

func (t Tools) readLiveHistories(ctx context.Context, database string) historyReading {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	present, err := t.Histories.ReadHistoryEntries(ctx, database)
	if err != nil {
		return historyReading{Fault: command.ExplainCause(err, "The database")}
	}
	return historyReading{Value: present}
}

// rememberHistories reads and stores the migrations of a database that is about to be replaced.
func (t Tools) rememberHistories(ctx context.Context, database string, request approval.Request) historyReading {
	present := t.readLiveHistories(ctx, database)
	if present.Fault != nil || t.TaskRecords == nil {
		return present
	}

	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	added := replacedHistory{Request: int64(request.ID), RequestedAt: request.RequestedAt, State: present.Value}
	addNewest := func(all *[]replacedHistory, _ time.Time) {
		older := (*all)[:min(len(*all), maxReplacedHistories-1)]
		*all = slices.Concat([]replacedHistory{added}, older)
	}
	_ = replacedHistories.Update(ctx, t.TaskRecords, database, addNewest) // an undo then says that it has no record
	return present
}

// findReplacedHistories returns the newest stored histories that match.
func (t Tools) findReplacedHistories(
	ctx context.Context, database string, matches func(replacedHistory) bool,
) historyReading {
	if t.TaskRecords == nil {
		return historyReading{Fault: errNoReplacedHistory}
	}

	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	record, err := replacedHistories.Read(ctx, t.TaskRecords, database)
	if err != nil {
		return historyReading{Fault: command.ExplainCause(err, "The state database")}
	}

	found, isFound := ops.Find(record.Value, matches)
	if !isFound {
		return historyReading{Fault: errNoReplacedHistory}
	}
	return historyReading{Value: found.State}
}

// findHistoriesBefore returns what rememberHistories has stored for a request.
func (t Tools) findHistoriesBefore(ctx context.Context, database string, request approval.Request) historyReading {
	return t.findReplacedHistories(ctx, database, func(r replacedHistory) bool {
		return r.Request == int64(request.ID) && r.RequestedAt.Equal(request.RequestedAt)
	})
}
