package release

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/task"
)

// dataUndos has a record for each database, with the request that has undone a migration by changing only rows, by the
// migration's name. Unlike a stored reverse it does not expire, because a release can stay live for longer than a week.
var dataUndos = task.Kind[map[string]int64]{Name: "data_undos", Version: 1}

// SaveDataUndos records that a request changes no schema object when it undoes the migrations with these names.
func SaveDataUndos(ctx context.Context, store task.Store, database string, request int64, names []string) error {
	return dataUndos.Update(ctx, store, database, func(requests *map[string]int64, _ time.Time) {
		updated := map[string]int64{}
		maps.Copy(updated, *requests)
		for _, name := range names {
			updated[name] = request
		}
		*requests = updated
	})
}

// omitDataUndos removes the migrations whose undo has left the schema that live code expects.
func (r *Reader) omitDataUndos(
	ctx context.Context, missing []string, undone []planner.UndoneMigration,
) ([]string, []planner.UndoneMigration, error) {
	if len(undone) == 0 || r.Records == nil {
		return missing, undone, nil
	}

	record, err := dataUndos.Read(ctx, r.Records, r.Database)
	if err != nil {
		return nil, nil, err
	}

	changedOnlyRows := func(u planner.UndoneMigration) bool { return record.Value[u.Name] == u.Request }
	omitted := planner.UndoneNames(ops.Filter(undone, changedOnlyRows))
	missing = slices.DeleteFunc(missing, func(name string) bool { return slices.Contains(omitted, name) })
	return missing, slices.DeleteFunc(undone, changedOnlyRows), nil
}
