package git

import (
	"context"
	"os"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// CopyFiles writes the wanted files at the head of the branch into an empty folder. It fetches no other files, and copies no
// links and submodules.
func (r *Repository) CopyFiles(ctx context.Context, dir string, isWanted func(path string) bool) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	scratch, err := r.newScratchRepository()
	if err != nil {
		return err
	}
	defer scratch.remove()

	entries, err := scratch.listFilesAtHead(ctx)
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e treeEntry) bool {
		return e.mode == linkMode || e.mode == submoduleMode || !isWanted(e.path)
	})
	if len(entries) > planner.MaxFiles {
		return &ops.Error{Message: "dbbot would have to copy more than " + ops.FormatCount(planner.MaxFiles, "file") + " of " + r.String() + "."}
	}

	if err := scratch.fetchMissingFiles(ctx, entries); err != nil {
		return err
	}
	archive, err := scratch.zipFiles(ctx, entries, planner.Commit{})
	if err != nil {
		return err
	}
	files, _, err := folderSnapshot{files: archive}.openFiles()
	if err != nil {
		return err
	}
	return os.CopyFS(dir, files)
}

func (s scratchRepository) listFilesAtHead(ctx context.Context) ([]treeEntry, error) {
	head, err := s.resolveRevision(ctx, "")
	if err != nil {
		return nil, err
	}
	if err := s.initAndFetchRevision(ctx, 1, "--filter=blob:none", head); err != nil {
		return nil, err
	}
	return s.listTreeEntries(ctx, recursive)
}
