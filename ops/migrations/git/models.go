package git

import (
	"context"
	"path"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/models"
)

// ReadModels returns the columns that Prisma's models need at a commit. dir is the folder of their migrations.
func (r *Repository) ReadModels(ctx context.Context, dir, commit string) (_ []models.Column, err error) {
	dir = path.Clean(dir)
	cacheKey := dir + "\x00models"
	snapshot, isCached := r.readFromCache(cacheKey, commit)
	if !isCached {
		snapshot, err = r.fetchModelFiles(ctx, dir, commit)
		if err != nil {
			return nil, err
		}
		r.saveToCache(cacheKey, commit, snapshot)
	}

	files, _, err := snapshot.openFiles()
	if err != nil {
		return nil, err
	}
	return models.Read(files, dir)
}

func (r *Repository) fetchModelFiles(ctx context.Context, dir, commit string) (snapshot folderSnapshot, _ error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	scratch, err := r.newScratchRepository()
	if err != nil {
		return snapshot, err
	}
	defer scratch.remove()

	if err := scratch.initAndFetchRevision(ctx, 1, "--filter=blob:none", revision{id: commit}); err != nil {
		return snapshot, err
	}

	configs := models.ListConfigFiles(dir)
	entries, err := scratch.listTreeEntries(ctx, recursive)
	entries = ops.Filter(entries, func(e treeEntry) bool { return models.IsSchemaFile(e.path) || slices.Contains(configs, e.path) })
	if err == nil {
		err = scratch.fetchMissingFiles(ctx, entries)
	}
	if err == nil {
		snapshot.files, err = scratch.zipFiles(ctx, entries, snapshot.commit)
	}
	return snapshot, err
}
