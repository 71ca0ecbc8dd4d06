package migrations

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// silentRepository gives up later than a read of a folder on this machine.
type silentRepository struct {
	planner.Repository
	err error
}

func (s *silentRepository) ReadFolderOrLastKnown(string, string, time.Duration) (fs.FS, planner.Commit, error) {
	time.Sleep(2 * folderTimeout)
	return nil, planner.Commit{}, s.err
}

func TestSilentRepositoryEndsReadWithItsOwnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := &ops.Error{Message: "acme/shop did not answer in time."}
		folder := planner.Folder{Tool: planner.Drizzle, Dir: "drizzle", Repository: &silentRepository{err: want}}
		if got := ReadMigrationFiles(t.Context(), folder); !errors.Is(got.Err, want) {
			t.Errorf("got %v, want %v", got.Err, want)
		}
	})
}

// hangingRepository returns the last known folder when its caller stops waiting.
type hangingRepository struct{ planner.Repository }

func (*hangingRepository) ReadFolderOrLastKnown(_, _ string, maxWait time.Duration) (fs.FS, planner.Commit, error) {
	time.Sleep(cmp.Or(maxWait, time.Hour))
	return fstest.MapFS{"1_a.up.sql": {}}, planner.Commit{UnreachableReason: "acme/shop does not answer."}, nil
}

func TestLastKnownFolderArrivesBeforeDeadlineIfRepositoryHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		folder := planner.Folder{Tool: planner.GolangMigrate, Repository: &hangingRepository{}}
		for timeout, read := range map[time.Duration]func(context.Context, planner.Folder) FolderReading{
			2 * time.Second:  ReadFolderForStatus,
			10 * time.Second: ReadMigrationFiles,
			2 * time.Minute:  ReadMigrationFiles,
		} {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			if got := read(ctx, folder); got.Err != nil || len(got.Set.Migrations) != 1 || got.Set.UnreachableReason() == "" {
				t.Errorf("within %s: got %+v, want the last known folder", timeout, got)
			}
			cancel()
		}
	})
}
