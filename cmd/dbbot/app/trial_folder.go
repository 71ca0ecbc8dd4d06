package app

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// standardFolders are the places where tools write their migrations by default. The most specific come first.
var standardFolders = []string{"prisma/migrations", "supabase/migrations", "drizzle", "db/migrations", "migrations"}

// selectOnlyFolder takes at least one folder.
func selectOnlyFolder(folders []planner.Folder) (planner.Folder, error) {
	folders = preferStandardFolder(folders)
	if len(folders) > 1 {
		message := "There are several folders with migrations: " + joinFolderNames(folders) + "."
		return planner.Folder{}, terminal.NewUsageError(message, "Run the command in one of them.")
	}
	return folders[0], nil
}

func joinFolderNames(folders []planner.Folder) string {
	return ops.JoinNames(ops.Map(folders, func(folder planner.Folder) string { return folder.Dir }), len(folders))
}

// preferStandardFolder returns only the standard folder if all other folders may be its copies, and otherwise all.
func preferStandardFolder(folders []planner.Folder) []planner.Folder {
	for _, folder := range folders {
		isUnrelated := func(other planner.Folder) bool { return other.Dir != folder.Dir && !mayBeCopy(other, folder) }
		if !slices.ContainsFunc(folders, isUnrelated) {
			return []planner.Folder{folder}
		}
	}
	return folders
}

// mayBeCopy reports whether a folder of the same tool lies beside a standard folder, or beside its parent in the same
// application. A folder elsewhere, or a second standard folder, may belong to another database.
func mayBeCopy(folder, original planner.Folder) bool {
	application, isOriginalStandard := cutStandardFolder(original.Dir)
	_, isStandard := cutStandardFolder(folder.Dir)
	if !isOriginalStandard || isStandard || folder.Tool != original.Tool {
		return false
	}

	parent := filepath.Dir(terminal.AbsolutePath(folder.Dir))
	return parent == application || parent == filepath.Dir(terminal.AbsolutePath(original.Dir))
}

// cutStandardFolder returns the absolute path of the application to which a standard folder belongs.
func cutStandardFolder(dir string) (application string, isStandard bool) {
	for _, standard := range standardFolders {
		if before, ok := strings.CutSuffix(terminal.AbsolutePath(dir), filepath.FromSlash("/"+standard)); ok {
			return before, true
		}
	}
	return "", false
}

// describeSkippedFolders returns a line, or "" if the project has only the chosen folder.
func (t *trial) describeSkippedFolders(chosen planner.Folder) string {
	folders, err := t.findFolders()
	if err != nil || len(folders) < 2 {
		return ""
	}

	skipped := ops.Filter(folders, func(folder planner.Folder) bool { return folder.Dir != chosen.Dir })
	return "dbbot prefers the standard folder " + ops.PrintableName(chosen.Dir) + " to " +
		joinFolderNames(skipped) + ". To use another folder, run the command in it.\n"
}
