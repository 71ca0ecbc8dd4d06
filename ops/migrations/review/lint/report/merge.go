package report

import (
	"maps"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
)

// CheckMerge returns the problems that set.Change brings to the folder. The change may edit, rename and delete the unapplied
// migrations of its base.
func CheckMerge(set planner.MigrationSet, unapplied []planner.Migration) []Finding {
	change := set.Change
	if names := change.Conflicts; len(names) > 0 {
		return []Finding{{
			Level: lint.Severe, What: "Another merge has also changed " + ops.JoinNames(names, len(names)) + ".",
			Why: "Update this branch, and generate its migration again.",
		}}
	}

	files := compareFiles(change.Before, change.After)
	for _, m := range change.Base.Migrations {
		switch {
		case m.Up == nil:
		case slices.ContainsFunc(unapplied, func(u planner.Migration) bool { return u.Name == m.Name }):
			forgetChange(files, m.Up.Path)
		case slices.Contains(set.IgnoredFiles, m.Up.Path): // Drizzle's journal no longer lists it
			files[m.Up.Path] = gitChange{status: gitDeleted}
		}
	}

	set.Faults = ops.Subtract(set.Faults, change.Base.Faults)
	set.BranchConflicts = ops.Subtract(set.BranchConflicts, change.Base.BranchConflicts)
	return ops.Filter(BranchChanges{Files: files}.FileChangeFindings(set), func(f Finding) bool { return f.Level != lint.Note })
}

// forgetChange treats a file as unchanged, or as new if it was renamed.
func forgetChange(files map[string]gitChange, oldPath string) {
	delete(files, oldPath)
	for name, change := range files {
		if change.oldPath == oldPath {
			files[name] = gitChange{status: gitAdded}
		}
	}
}

// compareFiles counts a file as renamed if a deleted one had the same content.
func compareFiles(before, after planner.FolderFiles) map[string]gitChange {
	changes, deletedPaths := map[string]gitChange{}, map[planner.FolderFile][]string{}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if _, exists := after[name]; !exists {
			changes[name] = gitChange{status: gitDeleted}
			deletedPaths[before[name]] = append(deletedPaths[before[name]], name)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(after)) {
		old, existed := before[name]
		switch oldPaths := deletedPaths[after[name]]; {
		case old == after[name]:
		case existed:
			changes[name] = gitChange{status: gitModified, oldSQL: old.Content}
		case len(oldPaths) > 0:
			changes[name] = gitChange{status: gitRenamed, oldPath: oldPaths[0]}
			deletedPaths[after[name]] = oldPaths[1:]
			delete(changes, oldPaths[0])
		default:
			changes[name] = gitChange{status: gitAdded}
		}
	}
	return changes
}
