package release

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/sql/script"
)

// listNewOvertakenFiles is only for a tool that stores a single version. The others run older files too.
func (f Facts) listNewOvertakenFiles() []string {
	if !f.Files.Tool.Definition().StoresOnlyVersion {
		return nil
	}

	releasedNames := migrate.Names(f.Released.Migrations)
	names := ops.Filter(f.Status.OutOfOrder, func(name string) bool { return !slices.Contains(releasedNames, name) })

	// If dbbot did not run the migrations around a late file, the history counts that file as applied.
	released := f.mapByVersion(f.Released.Migrations)
	var newestReleased uint64
	for _, m := range f.Released.Migrations {
		newestReleased = max(newestReleased, m.Version)
	}
	for _, m := range f.Status.Applied {
		_, wasReleased := released[f.Status.RecordedVersion(m)]
		if !wasReleased && m.Up != nil && m.Version < newestReleased && !f.Status.HasChecksum(m) {
			names = append(names, m.Name)
		}
	}
	return f.removeAccepted(names)
}

func (f Facts) listNewIgnoredFiles() []string {
	return f.removeAccepted(ops.Filter(f.Files.IgnoredFiles, func(name string) bool {
		isDownMigration := strings.HasSuffix(name, ".down.sql")
		return !isDownMigration && !slices.Contains(f.Released.IgnoredFiles, name)
	}))
}

func (f Facts) listNewEdits() (names []string) {
	released := f.mapByVersion(f.Released.Migrations)
	for _, m := range f.Status.Applied {
		old, wasReleased := released[f.Status.RecordedVersion(m)]
		if wasReleased && haveSameSQL(old, m) {
			continue
		}

		differsFromHistory := slices.Contains(f.Status.Edited, m.Name) && !f.hasRunWithOtherComments(m)
		differsFromRelease := wasReleased && !f.Status.HasChecksum(m) // the history cannot show an edit then
		if differsFromHistory || differsFromRelease {
			names = append(names, m.Name)
		}
	}
	return f.removeAccepted(names)
}

// hasRunWithOtherComments looks for the applied text of a file in the commits that were never released.
func (f Facts) hasRunWithOtherComments(m migrate.Migration) bool {
	return slices.ContainsFunc(f.Earlier, func(earlier migrate.Status) bool {
		applied, isApplied := f.mapByVersion(earlier.Applied)[f.Status.RecordedVersion(m)]
		return isApplied && !slices.Contains(earlier.Edited, applied.Name) && haveSameSQL(applied, m)
	})
}

func (f Facts) mapByVersion(migrations []migrate.Migration) map[string]migrate.Migration {
	byVersion := make(map[string]migrate.Migration, len(migrations))
	for _, m := range migrations {
		byVersion[f.Status.RecordedVersion(m)] = m
	}
	return byVersion
}

func (f Facts) removeAccepted(names []string) []string {
	return ops.Filter(names, func(name string) bool { return !f.Status.IsAccepted(name) })
}

func haveSameSQL(a, b migrate.Migration) bool {
	if a.Up == nil || b.Up == nil {
		return a.Up == b.Up
	}
	return a.Up.Sum == b.Up.Sum || script.HaveSameTokens(string(a.Up.SQL), string(b.Up.SQL))
}
