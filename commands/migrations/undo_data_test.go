package migrations

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

type fullStore struct{ task.Store }

func (fullStore) WriteTaskRecord(context.Context, task.Change) (bool, error) {
	return false, errors.New("the disk is full")
}

func TestUndoOfRowsLogsIfItsRecordCannotBeWritten(t *testing.T) {
	var log strings.Builder
	tools := Tools{TaskRecords: fullStore{&tasktest.MemoryStore{}}, Log: slog.New(slog.NewTextHandler(&log, nil))}
	stored := storedReverses{{Files: []reverse.StoredFile{{Name: "3_double", Reverse: &reverse.Reverse{}}}}}
	migration := planner.Migration{Name: "3_double", Down: &planner.File{IsGenerated: true}}
	steps := []apply.PreparedStep{{Step: planner.Step{Migration: migration, Down: true}}}

	tools.recordDataUndos(t.Context(), approval.Request{ID: 7}, stored, steps)

	if !strings.Contains(log.String(), "the disk is full") {
		t.Errorf("log = %q, want the cause", log.String())
	}
}

func TestUndoThatRemovesRowsCountsAsALackingMigration(t *testing.T) {
	migration := planner.Migration{Name: "3_plans", Down: &planner.File{IsGenerated: true}}
	down := apply.PreparedStep{Step: planner.Step{Migration: migration, Down: true}}

	for _, tt := range []struct {
		changes saved.Changes
		want    bool
	}{
		{saved.Changes{Updated: 3}, true},
		{saved.Changes{Deleted: 3}, true},
		{saved.Changes{Inserted: 3}, false},
		{saved.Changes{Updated: 3, Inserted: 1}, false},
	} {
		saved := &reverse.Reverse{Tables: []reverse.SavedTable{{Changes: tt.changes}}}
		stored := storedReverses{{Files: []reverse.StoredFile{{Name: migration.Name, Reverse: saved}}}}
		if got := stored.changesOnlyRows(down); got != tt.want {
			t.Errorf("%+v: got %t, want %t", tt.changes, got, tt.want)
		}
	}
}
