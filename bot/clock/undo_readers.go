package clock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// newUndoReadersTask notices privileges that were revoked outside dbbot, and drops the temporary objects that a
// run could not drop. It wakes no sleeping database.
func (t *tick) newUndoReadersTask(d Database) Task {
	return Task{
		Task: problem.Task{
			Name:        "undo_readers",
			Database:    d.Name,
			IsSecondary: true,
			Activity:    "Checking who may read the Undo tables of " + d.Name,
			Consequence: "Roles that have lost a table of " + d.Name + " may still read its saved rows",
		},
		Interval: time.Hour,
		Timeout:  tickTimeout,
		After:    []string{statusesTask.Name},
		Run: func(ctx context.Context) error {
			if _, isRead := t.findStatus(d.Name); !isRead {
				return errSkipped
			}
			return t.renewUndoReaders(ctx, d.Name)
		},
	}
}

// renewUndoReaders connects only after a recent change, so that it wakes no sleeping database without need.
func (s *Scheduler) renewUndoReaders(ctx context.Context, database string) error {
	state, err := s.StateDB()
	if err != nil {
		return errSkipped // outage.go reports that
	}

	filter := approval.Filter{
		States:    finishedStates,
		Databases: []string{database},
		Since:     s.Now().Add(-saved.UndoTTL),
		Limit:     200,
	}
	requests, err := state.ListRequests(ctx, filter)
	if err != nil {
		return err
	}
	isComplete := len(requests) < filter.Limit
	if isComplete && !slices.ContainsFunc(requests, mayHaveSavedRows) {
		return nil
	}

	renewed, err := s.UndoTables.RenewUndoReaders(ctx, database)
	if renewed > 0 {
		s.Log.Info("renewed the readers of Undo tables", "database", database, "tables", renewed)
	}
	return errors.Join(err, s.UndoTables.DropLeftovers(ctx, database))
}
