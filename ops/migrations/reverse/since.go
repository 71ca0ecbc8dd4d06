package reverse

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// LaterWrites says what the application has written since a file ran, and what that means for its undo.
type LaterWrites struct {
	Rows      saved.Outcome
	Destroyed []saved.Count // in new tables and columns, which the undo drops
	Removed   []saved.Count // what the file had written there, or into other tables, and what is gone since
	NewRows   []NewRows

	// SearchTimes says how long the undo will search tables for late writes, while it blocks them.
	SearchTimes map[saved.TableName]time.Duration

	LargeTables map[saved.TableName]bool // see Choices

	slowAdditions []Addition  // their search took too long
	underRules    []ruleCount // by the index in Rules
}

// NewRows have no saved value for a dropped column.
type NewRows struct {
	saved.Count
	Label      string // of the column
	HasDefault bool
	IsRequired bool
	IsUnique   bool // and required, so it returns without NOT NULL unless they get a value
}

type ruleCount struct {
	saved.Count
	isSlow bool
}

// ReadLaterWrites returns a function for a read-only transaction. The reverses are sorted newest first. The function
// returns an *ops.Error if they no longer fit the database.
func ReadLaterWrites(
	history toolhistory.TableName, reverses []*Reverse,
) func(context.Context, *pgx.Conn) (LaterWrites, error) {
	return func(ctx context.Context, tx *pgx.Conn) (all LaterWrites, _ error) {
		if err := checkUnchanged(ctx, tx, history, reverses); err != nil {
			return all, err
		}

		var err error
		if all.LargeTables, err = readLargeTables(ctx, tx, reverses); err != nil {
			return all, err
		}

		byFile, err := countLaterWrites(ctx, tx, reverses)
		all.SearchTimes = map[saved.TableName]time.Duration{}
		for _, since := range slices.Backward(byFile) {
			all.Rows.Add(since.Rows)
			all.Rows.Named = append(all.Rows.Named, ops.Map(since.slowAdditions, Addition.countUnsavedRows)...)
			all.Destroyed = append(all.Destroyed, since.Destroyed...)
			all.Removed = append(all.Removed, since.Removed...)
			all.NewRows = append(all.NewRows, since.NewRows...)
			for table, took := range since.SearchTimes {
				all.SearchTimes[table] += took
			}
		}
		return all, err
	}
}

func checkUnchanged(ctx context.Context, tx *pgx.Conn, history toolhistory.TableName, reverses []*Reverse) error {
	present, err := ReadSums(ctx, tx, history, reverses...)
	if err != nil {
		return err
	}
	if key := findFirstDifference(present, reverses, func(r *Reverse) map[string]string { return r.After }); key != "" {
		return &ops.Error{
			Message: "Somebody has changed " + describeKey(key) + " since, so the reverse no longer fits.",
			Hint:    "Take that change back first, or merge a file that corrects the migration.",
		}
	}

	for _, r := range ops.Filter(reverses, func(r *Reverse) bool { return r.UndoTable != "" }) {
		if err := r.checkSavedRowsExist(ctx, tx); err != nil {
			return err
		}
	}
	return nil
}

const lostRowsMessage = "A crash or failover has lost the saved values of the migration."

func (r *Reverse) checkSavedRowsExist(ctx context.Context, tx *pgx.Conn) error {
	exists, err := relation.HasTable(ctx, tx, r.UndoTable)
	switch {
	case err != nil:
		return err
	case !exists:
		return &ops.Error{
			Message: "The saved values of the migration are gone. Backups and restored databases do not have them.",
			Hint:    "Get the old values from a backup, with /db restore.",
		}
	case !r.HasUnloggedRows:
		return nil
	}

	if err := tx.QueryRow(ctx, "SELECT EXISTS (TABLE "+r.UndoTable+")").Scan(&exists); err != nil || exists {
		return err
	}
	return &ops.Error{Message: lostRowsMessage, Hint: saved.LostRowsHint}
}

// findFirstDifference judges each object by the first reverse that relies on it.
func findFirstDifference(present Reading, reverses []*Reverse, getSums func(*Reverse) map[string]string) string {
	judged := map[string]string{}
	for _, r := range reverses {
		if key := r.findDifference(present, getSums(r), judged); key != "" {
			return key
		}
		maps.Copy(judged, r.Before)
		maps.Copy(judged, r.After)
		for _, key := range r.AddedKeys {
			judged[key] = ""
		}
	}
	return ""
}

// FindRemainingDifference returns a function that names an object which an undo has not returned, or returns "".
// The reverses are sorted newest first.
func FindRemainingDifference(
	history toolhistory.TableName, reverses []*Reverse,
) func(context.Context, *pgx.Conn) (string, error) {
	return func(ctx context.Context, tx *pgx.Conn) (string, error) {
		present, err := ReadSums(ctx, tx, history, reverses...)
		if err != nil {
			return "", err
		}

		oldestFirst := slices.Clone(reverses)
		slices.Reverse(oldestFirst)
		key := findFirstDifference(present, oldestFirst, func(r *Reverse) map[string]string { return r.Before })
		return describeKey(key), nil
	}
}
