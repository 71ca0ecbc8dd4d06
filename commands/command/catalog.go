package command

import (
	"maps"
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// The files catalog_*.go declare all commands, by subject. The declarations are here, and not beside the code of their
// commands, because every subject and the bot build and format calls of other subjects.
var infoByPath = indexByPath(
	databaseCatalog, requestCatalog, backupCatalog, migrationCatalog, releaseCatalog, incidentCatalog, overviewCatalog,
	queryCatalog,
)

func indexByPath(catalogs ...[]CommandInfo) map[string]CommandInfo {
	index := map[string]CommandInfo{}
	for _, info := range slices.Concat(catalogs...) {
		index[info.Path] = info
	}
	return index
}

// Catalog returns the declarations of all commands, sorted by path.
func Catalog() []CommandInfo { return ops.Map(slices.Sorted(maps.Keys(infoByPath)), FindInfo) }

// FindInfo returns the declaration of a command, or an empty one if no command has this path.
func FindInfo(path string) CommandInfo { return infoByPath[path] }
