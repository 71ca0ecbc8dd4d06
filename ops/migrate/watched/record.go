// Package watched records when tools that dbbot does not run have migrated. It takes each change of a history table
// for a migration.
package watched

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/task"
	"github.com/dbbot/dbbot/ops/toolhistory"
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
	Migrated ChangeKind = "migrated"
	Shrunk   ChangeKind = "shrunk"
	Replaced ChangeKind = "replaced" // the table was dropped, and perhaps created again
)

// Describe returns words such as "a migration by Knex".
func (c Change) Describe() string {
	switch c.Kind {
	case Shrunk:
		return "a rollback in the history of " + c.Tool
	case Replaced:
		return "a reset or restore of the history of " + c.Tool
	default:
		return "a migration by " + c.Tool
	}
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

	for _, change := range listChanges(r.State, present) {
		change.SeenAt = now
		if !slices.Contains(r.Changes, change) {
			r.Changes = append(r.Changes, change)
		}
	}
	r.State = present
	r.Changes = r.Changes[max(0, len(r.Changes)-maxChanges):]
}

func listChanges(earlier, present toolhistory.State) (changes []Change) {
	isComplete := max(len(earlier.Tables), len(present.Tables)) <= toolhistory.MaxTables
	for _, old := range earlier.Tables {
		table, exists := present.FindTable(old.Name)
		switch {
		case !exists && !isComplete:
		case table.OID != old.OID:
			changes = append(changes, Change{Tool: old.Tool, Kind: Replaced})
		case table.IsUnread() || old.IsUnread():
		case table.Rows.Count < old.Rows.Count:
			changes = append(changes, Change{Tool: table.Tool, Kind: Shrunk})
		case *table.Rows != *old.Rows:
			changes = append(changes, Change{Tool: table.Tool, Kind: Migrated})
		}
	}

	for _, table := range present.Tables {
		_, existed := earlier.FindTable(table.Name)
		if isComplete && !existed && !table.IsUnread() && table.Rows.Count > 0 {
			changes = append(changes, Change{Tool: table.Tool, Kind: Migrated})
		}
	}
	return changes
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
