package project

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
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

// ListLocalPackages returns the current folder, those above it in the git checkout, and the checkout's packages.
func ListLocalPackages() []string {
	folders := foldersUpToCheckoutRoot(".")
	root := folders[len(folders)-1]
	if !isCheckoutRoot(root) {
		return folders
	}

	for _, dir := range ListPackages(root) {
		dir = pathFromCurrentFolder(terminal.AbsolutePath(filepath.Join(root, dir)))
		if !slices.Contains(folders, dir) {
			folders = append(folders, dir)
		}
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
