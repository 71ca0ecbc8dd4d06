package project

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// foldersUpToCheckoutRoot returns a folder and those above it, up to the root of the git checkout. Without a checkout,
// it returns only the folder. The paths are relative to the current folder, because people read them.
func foldersUpToCheckoutRoot(dir string) (folders []string) {
	start := terminal.AbsolutePath(dir)
	for parent := start; ; parent = filepath.Dir(parent) {
		folders = append(folders, pathFromCurrentFolder(parent))
		if isCheckoutRoot(parent) {
			return folders
		}
		if parent == filepath.Dir(parent) {
			return folders[:1]
		}
	}
}

// IsInCheckout reports whether the current folder belongs to a git checkout.
func IsInCheckout() bool { return isCheckoutRoot(findRoot()) }

// findRoot returns the root of the git checkout, or the current folder if there is none.
func findRoot() string {
	folders := foldersUpToCheckoutRoot(".")
	return folders[len(folders)-1]
}

// listSearchedFolders returns the folders that may have an application's variables. nearby are the current folder, that
// of the migrations, and those above them. packages are all others in the first two levels of the checkout.
func listSearchedFolders(migrationsDir string) (nearby, packages []string) {
	root := findRoot()
	if !filepath.IsAbs(migrationsDir) {
		migrationsDir = filepath.Join(root, migrationsDir)
	}

	nearby = foldersUpToCheckoutRoot(".")
	above := listFoldersAbove(terminal.AbsolutePath(migrationsDir), terminal.AbsolutePath(root))
	nearby = ops.AppendNew(nearby, above...)
	if !isCheckoutRoot(root) {
		return nearby, nil
	}

	packages = listSubfolders(root)
	for _, folder := range slices.Clone(packages) {
		packages = append(packages, listSubfolders(folder)...)
	}
	return nearby, slices.DeleteFunc(packages, func(folder string) bool { return slices.Contains(nearby, folder) })
}

// listFoldersAbove returns the folders between dir and root. If dir is outside root, it belongs to another project,
// and the result has the folders of that project. Both paths are absolute.
func listFoldersAbove(dir, root string) (folders []string) {
	parent := filepath.Dir(dir)
	if relative, err := filepath.Rel(root, dir); err != nil || !filepath.IsLocal(relative) {
		return append([]string{pathFromCurrentFolder(parent)}, foldersUpToCheckoutRoot(filepath.Dir(parent))...)
	}

	for ; len(parent) > len(root); parent = filepath.Dir(parent) {
		folders = append(folders, pathFromCurrentFolder(parent))
	}
	return folders
}

func listSubfolders(dir string) (folders []string) {
	entries, _ := os.ReadDir(dir) // a folder that cannot be read has none
	for _, entry := range entries {
		if entry.IsDir() && !planner.IsSkippedFolder(entry.Name()) {
			folders = append(folders, pathFromCurrentFolder(terminal.AbsolutePath(filepath.Join(dir, entry.Name()))))
		}
	}
	return folders
}

// ListLocalPackages returns the current folder, those above it in the git checkout, and the checkout's packages.
func ListLocalPackages() []string {
	folders := foldersUpToCheckoutRoot(".")
	root := folders[len(folders)-1]
	if !isCheckoutRoot(root) {
		return folders
	}

	for _, dir := range ListPackages(root) {
		dir = pathFromCurrentFolder(terminal.AbsolutePath(filepath.Join(root, dir)))
		folders = ops.AppendNew(folders, dir)
	}
	return folders
}

// ListPackages returns the folders with a package.json, such as apps/web, relative to root.
func ListPackages(root string) (folders []string) {
	for _, pattern := range []string{"package.json", "*/package.json", "*/*/package.json"} {
		files, _ := fs.Glob(os.DirFS(root), pattern) // the patterns are valid
		for _, file := range files {
			if !strings.HasPrefix(file, ".") && !strings.Contains(file, "node_modules") {
				folders = append(folders, filepath.Dir(file))
			}
		}
	}
	return folders
}

func pathFromCurrentFolder(path string) string {
	relative, err := filepath.Rel(terminal.AbsolutePath("."), path)
	if err != nil {
		return path
	}
	return relative
}

func isCheckoutRoot(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, ".git"))
	return err == nil
}
