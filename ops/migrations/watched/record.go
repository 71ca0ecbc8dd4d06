// Package watched records when tools that dbbot does not run have migrated. It takes each change of a history table
// for a migration.
package watched

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rules/task"
)

// Records has a record for each database without a folder of migrations, by its name in the configuration.
var Records = task.Kind[Record]{Name: "watched_migrations", Version: 1}

const (
	maxChanges = 100
	// readTimeout is short, because questions must also work while the state database is down.
	readTimeout = 2 * time.Second
	// NoticeDelay is how long after a migration dbbot may see it. Its consequences can be seen that much earlier.
	NoticeDelay = 2 * time.Minute
)

type Record struct {
	Source string // changes when the configuration names another database
	toolhistory.State
	Changes []Change // the oldest first
}

// Change is a difference between two readings of a history.
type Change struct {
	Tool   string
	Kind   ChangeKind
	SeenAt time.Time
}

type ChangeKind string

const (
	Migrated ChangeKind = "migrated" // in any direction
	Replaced ChangeKind = "replaced" // the table was dropped, and perhaps created again
)

// Describe returns words such as "a migration by Knex".
func (c Change) Describe() string {
	if c.Kind == Replaced {
		return "a reset or restore of the history of " + c.Tool
	}
	return "a migration by " + c.Tool
}

// DescribeWithTime is for texts that are stored.
func (c Change) DescribeWithTime() string {
	return c.Describe() + ", seen " + ops.Time(c.SeenAt).Verbatim()
}

// ReadRecord returns an empty record if the store is nil.
func ReadRecord(ctx context.Context, store task.Store, database string) (Record, error) {
	if store == nil {
		return Record{}, nil
	}

	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	record, err := Records.Read(ctx, store, database)
	return record.Value, err
}

// AddReading notes what has changed since the last reading. The first reading of a source shows no change.
func (r *Record) AddReading(source string, present toolhistory.State, now time.Time) {
	if r.Source != source {
		*r = Record{Source: source, State: present}
		return
	}

	for _, event := range present.ListEventsSince(r.State) {
		change := Change{Tool: event.Tool, Kind: Migrated, SeenAt: now}
		if event.IsReplaced {
			change.Kind = Replaced
		}
		r.Changes = ops.AppendNew(r.Changes, change)
	}
	r.State = present
	r.Changes = r.Changes[max(0, len(r.Changes)-maxChanges):]
}

// FindLastChange returns the last change that may have happened between two times.
func (r *Record) FindLastChange(from, to time.Time) (_ Change, isFound bool) {
	for _, change := range slices.Backward(r.Changes) {
		if !change.SeenAt.Before(from) && !change.SeenAt.After(to.Add(NoticeDelay)) {
			return change, true
		}
	}
	return Change{}, false
}
