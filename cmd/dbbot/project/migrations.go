package project

import (
	"path/filepath"
	"reflect"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	gitrepo "github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// FindMigrations returns the folders with migrations in the git checkout that contains the current folder.
func FindMigrations() ([]planner.Folder, error) {
	if isInOwnSource() {
		return nil, nil
	}
	return gitrepo.FindMigrationsInCheckout(".")
}

// FindNearestMigrations returns the migrations below the current folder or, if there are none, below the nearest folder
// of the checkout that has some. The files are those of this machine, so they need not be committed.
func FindNearestMigrations() (folders []planner.Folder, err error) {
	if isInOwnSource() {
		return nil, nil
	}

	for _, dir := range foldersUpToCheckoutRoot(".") {
		folders, err = planner.FindFolders(dir)
		if len(folders) > 0 {
			break
		}
	}

	for i, folder := range folders {
		folders[i].Dir = pathFromCurrentFolder(terminal.AbsolutePath(folder.Dir))
	}
	return folders, err
}

var modulePattern = lazyregexp.New(`(?m)^module +(\S+)`)

const maxModuleFileBytes = 1 << 20

// isInOwnSource reports whether the current folder is in a copy of dbbot's source. People build dbbot there, and its
// migrations are not those of their application.
func isInOwnSource() bool {
	text := config.ReadTextFile(filepath.Join(findRoot(), "go.mod"), maxModuleFileBytes)
	module := modulePattern.FindStringSubmatch(text)
	return module != nil && strings.HasPrefix(reflect.TypeFor[Address]().PkgPath(), module[1]+"/cmd/")
}
