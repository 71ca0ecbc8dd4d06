package migrations

import (
	"errors"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
)

// silentRepository gives up later than a read of a folder on this machine.
type silentRepository struct {
	migrate.Repository
	err error
}

func (s *silentRepository) ReadFolderOrLastKnown(string, string) (fs.FS, migrate.Commit, error) {
	time.Sleep(2 * folderTimeout)
	return nil, migrate.Commit{}, s.err
}

func TestSilentRepositoryEndsReadWithItsOwnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := &ops.Error{Message: "acme/shop did not answer in time."}
		folder := migrate.Folder{Tool: migrate.Drizzle, Dir: "drizzle", Repository: &silentRepository{err: want}}
		if got := (Tools{}).ReadMigrationFiles(t.Context(), folder); !errors.Is(got.Err, want) {
			t.Errorf("got %v, want %v", got.Err, want)
		}
	})
}
