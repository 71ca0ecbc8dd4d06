package command

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// StatusFetchWait is how long a status waits for the newest commit. The fetch then goes on for the next status.
const StatusFetchWait = 1500 * time.Millisecond

// OptionalReadTimeout keeps a store, a provider or another database that hangs from using up the deadline of a plan.
const OptionalReadTimeout = 30 * time.Second

// OutcomeReadTimeout limits reading the state after a run. The run may have used up its time, or been cancelled.
const OutcomeReadTimeout = 10 * time.Second

type FolderLoader func() (planner.MigrationSet, error)

// folderLoads lets concurrent readers of a folder share one reading. If the disk hangs, only one thread waits for it
// instead of one for each question.
var folderLoads singleflight.Group

type loadedFolder struct {
	set   planner.MigrationSet
	panic any // with its stack; LoadFolder repeats it in the caller's goroutine
}

// LoadFolderForStatus prefers the last known folder to a slow fetch.
func LoadFolderForStatus(ctx context.Context, folder planner.Folder) (planner.MigrationSet, error) {
	folder.MaxFetchWait = StatusFetchWait
	return LoadFolder(ctx, folder, folder.Load)
}

// LoadFolder returns when ctx ends, even if the disk hangs.
func LoadFolder(ctx context.Context, folder planner.Folder, load FolderLoader) (none planner.MigrationSet, _ error) {
	key := fmt.Sprintf("%s %s %s %p %s %t %s", folder.Tool, folder.Dir, folder.Revision, folder.Repository,
		folder.MaxFetchWait, folder.IsAfterMerge, folder.BaseBranch)
	done := folderLoads.DoChan(key, func() (_ any, err error) {
		var loaded loadedFolder
		loaded.panic = ops.CapturePanic(func() { loaded.set, err = load() })
		return loaded, err
	})

	select {
	case result := <-done:
		loaded, _ := result.Val.(loadedFolder)
		if loaded.panic != nil {
			panic(loaded.panic)
		}
		return loaded.set, result.Err
	case <-ctx.Done():
		return none, &ops.Error{Message: "The migrations folder could not be read in time.", Cause: ctx.Err()}
	}
}
