package migrations

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// recordDataUndos stores which down steps change only rows, so that live code does not count as lacking their
// migrations. It precedes the run, because a check may follow the commit at once. After an error, the alarm comes.
func (t Tools) recordDataUndos(
	ctx context.Context, request approval.Request, stored storedReverses, steps []apply.PreparedStep,
) {
	var names []string
	for _, s := range steps {
		if s.Step.Down && stored.changesOnlyRows(s) {
			names = append(names, s.Step.Migration.Name)
		}
	}
	if len(names) == 0 || t.TaskRecords == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, outcomeReadTimeout)
	defer cancel()
	err := release.SaveDataUndos(ctx, t.TaskRecords, request.Target.Database, int64(request.ID), names)
	if err != nil {
		t.logUndoError("undo: could not record that it changes only rows", request, err)
	}
}

// changesOnlyRows judges a generated down step by the objects that its migration has changed in the real run. A down
// file never counts, because dbbot does not know that it only brings back the earlier values. Nor does the reverse of
// an INSERT, whose rows the live code may need.
func (s storedReverses) changesOnlyRows(down apply.PreparedStep) bool {
	_, file, isFound := s.find(down.Step.Migration.Name)
	return isFound && down.Step.File().IsGenerated && changesOnlyRows(file.Reverse)
}

func changesOnlyRows(r *reverse.Reverse) bool {
	removesRows := slices.ContainsFunc(r.Tables, func(t reverse.SavedTable) bool { return t.Inserted > 0 })
	return len(r.ChangedKeys) == 0 && !removesRows
}
