package command

import (
	"maps"
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// The files catalog_*.go declare all commands, by subject. The declarations are here, and not beside the code of their
// commands, because every subject and the bot build and format calls of other subjects.
var infoByPath = map[string]CommandInfo{}

// declare adds a command to the catalogue.
func declare(info CommandInfo) CommandInfo {
	infoByPath[info.Path] = info
	return info
}

// Catalog returns the declarations of all commands, sorted by path.
func Catalog() []CommandInfo { return ops.Map(slices.Sorted(maps.Keys(infoByPath)), FindInfo) }

// FindInfo returns the declaration of a command, or an empty one if no command has this path.
func FindInfo(path string) CommandInfo { return infoByPath[path] }
