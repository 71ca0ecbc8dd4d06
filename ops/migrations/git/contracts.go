package git

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// addEmittedContracts adds the contracts of the project to the entries of a folder of Prisma 8, in planner.ContractsDir.
func (s scratchRepository) addEmittedContracts(ctx context.Context, dir string, entries []treeEntry) ([]treeEntry, error) {
	isOfPrisma8 := func(e treeEntry) bool { return strings.HasPrefix(e.path, "app/") && path.Base(e.path) == "ops.json" }
	if !slices.ContainsFunc(entries, isOfPrisma8) {
		return entries, nil
	}

	roots := planner.ProjectRootCandidates(dir)
	configFiles := ops.Map(roots, func(root string) string { return path.Join(root, planner.Prisma8ConfigFile) })
	configs, err := s.listTreeEntries(ctx, recursive, configFiles...)
	if err != nil {
		return nil, err
	}
	nearest := slices.IndexFunc(configFiles, func(file string) bool {
		return slices.ContainsFunc(configs, func(e treeEntry) bool { return e.path == file })
	})

	prefix := strings.TrimPrefix(roots[max(nearest, 0)]+"/", "./") // empty for the root of the repository
	projectFiles, err := s.listTreeEntries(ctx, recursive, prefix)
	for _, e := range projectFiles {
		if file := strings.TrimPrefix(e.path, prefix); planner.MayBeEmittedContract(file) {
			entries = append(entries, treeEntry{e.mode, e.id, path.Join(planner.ContractsDir, file)})
		}
	}
	return entries, err
}
