package project

import (
	"path/filepath"
	"reflect"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrate"
	gitrepo "github.com/dbbot/dbbot/ops/migrate/git"
)

// FindMigrations returns the folders with migrations in the git checkout that contains the current folder.
func FindMigrations() ([]migrate.Folder, error) {
	if isInOwnSource(".") {
		return nil, nil
	}
	return gitrepo.FindMigrationsInCheckout(".")
}

var modulePattern = lazyregexp.New(`(?m)^module +(\S+)`)

const maxModuleFileBytes = 1 << 20

// isInOwnSource reports whether a folder is in a copy of dbbot's source. People build dbbot there, and its migrations
// are not those of their application.
func isInOwnSource(dir string) bool {
	folders := foldersUpToCheckoutRoot(dir)
	text := config.ReadTextFile(filepath.Join(folders[len(folders)-1], "go.mod"), maxModuleFileBytes)
	module := modulePattern.FindStringSubmatch(text)
	return module != nil && strings.HasPrefix(reflect.TypeFor[Address]().PkgPath(), module[1]+"/cmd/")
}
