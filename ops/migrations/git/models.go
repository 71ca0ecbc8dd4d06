package git

import (
	"context"
	"io/fs"
	"path"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/models"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// ReadModels returns the columns that Prisma's models need at a commit. dir is the folder of their migrations.
func (r *Repository) ReadModels(ctx context.Context, dir, commit string) (_ []models.Column, err error) {
	dir = path.Clean(dir)
	configs := models.ListConfigFiles(dir)
	files, err := r.readChosenFiles(ctx, dir+"\x00models", commit, func(file string) bool {
		return models.IsSchemaFile(file) || slices.Contains(configs, file)
	})
	if err != nil {
		return nil, err
	}
	return models.Read(files, dir)
}

// ReadDrizzleConfig reads the drizzle.config file of a folder of migrations, at a commit.
func (r *Repository) ReadDrizzleConfig(ctx context.Context, dir, commit string) (planner.DrizzleConfig, error) {
	dir = path.Clean(dir)
	paths := planner.ListDrizzleConfigPaths(dir)
	files, err := r.readChosenFiles(ctx, dir+"\x00drizzle", commit, func(file string) bool {
		return slices.Contains(paths, file)
	})
	if err != nil {
		return planner.DrizzleConfig{}, err
	}
	return planner.ReadDrizzleConfig(dir, func(file string) ([]byte, error) { return fs.ReadFile(files, file) })
}

// readChosenFiles returns some files of a commit. cacheKey identifies that choice.
func (r *Repository) readChosenFiles(
	ctx context.Context, cacheKey, commit string, isChosen func(path string) bool,
) (_ fs.FS, err error) {
	snapshot, isCached := r.readFromCache(cacheKey, commit)
	if !isCached {
		snapshot, err = r.fetchChosenFiles(ctx, commit, isChosen)
		if err != nil {
			return nil, err
		}
		r.saveToCache(cacheKey, commit, snapshot)
	}

	files, _, err := snapshot.openFiles()
	return files, err
}

func (r *Repository) fetchChosenFiles(
	ctx context.Context, commit string, isChosen func(path string) bool,
) (snapshot folderSnapshot, _ error) {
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

	entries, err := scratch.listTreeEntries(ctx, recursive)
	entries = ops.Filter(entries, func(e treeEntry) bool { return isChosen(e.path) })
	if err == nil {
		err = scratch.fetchMissingFiles(ctx, entries)
	}
	if err == nil {
		snapshot.files, err = scratch.zipFiles(ctx, entries, snapshot.commit)
	}
	return snapshot, err
}
