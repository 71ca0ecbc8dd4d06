package release

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// listNewOvertakenFiles is only for a tool that stores a single version. The others run older files too.
func (f Facts) listNewOvertakenFiles() []string {
	if !f.Files.Tool.Definition().StoresOnlyVersion {
		return nil
	}

	releasedNames := planner.Names(f.Released.Migrations)
	names := ops.Subtract(f.Status.OutOfOrder, releasedNames)

	// If dbbot did not run the migrations around a late file, the history counts that file as applied.
	var newestReleased uint64
	for _, m := range f.Released.Migrations {
		newestReleased = max(newestReleased, m.Version)
	}
	for _, m := range f.listUnprovenMigrations() {
		if m.Version < newestReleased {
			names = append(names, m.Name)
		}
	}
	return f.removeAccepted(names)
}

// listUnprovenMigrations returns the new files that count as applied, although the history does not say what ran.
func (f Facts) listUnprovenMigrations() []planner.Migration {
	if f.Released == nil {
		return nil
	}

	released := f.Status.MapFilesByVersion(f.Released.Migrations)
	return ops.Filter(f.Status.Applied, func(m planner.Migration) bool {
		_, wasReleased := released[f.Status.RecordedVersion(m)]
		return !wasReleased && m.Up != nil && !f.Status.HasChecksum(m)
	})
}

// listReplacedFiles returns the unproven files that a later commit has reverted or corrected. The tool may have run
// only the files of that commit.
func (f Facts) listReplacedFiles() []string {
	if f.Branch == nil {
		return nil
	}

	merged := f.Status.MapFilesByVersion(f.Branch.Migrations)
	return planner.Names(ops.Filter(f.listUnprovenMigrations(), func(m planner.Migration) bool {
		return !haveSameSQL(m, merged[f.Status.RecordedVersion(m)])
	}))
}

// listCorrectedFiles returns the edited files that a later commit has changed again.
func (f Facts) listCorrectedFiles() []string {
	if !f.HasLaterCommit || f.Branch == nil || f.Released == nil {
		return nil
	}

	edited := f.listNewEdits()
	merged := f.Status.MapFilesByVersion(f.Branch.Migrations)
	return planner.Names(ops.Filter(f.Status.Applied, func(m planner.Migration) bool {
		return slices.Contains(edited, m.Name) && !haveSameSQL(m, merged[f.Status.RecordedVersion(m)])
	}))
}

// listLaterFilesBeforeDeferral returns the files that later commits have put before a deferred one. The deferral may be
// safe only because of them, as with DROP NOT NULL before the drop of a required column.
func (f Facts) listLaterFilesBeforeDeferral() []string {
	deferred := f.Status.DeferredMigrations()
	if f.Branch == nil || len(deferred) == 0 {
		return nil
	}

	merged := planner.Names(f.Branch.Migrations)
	position := max(slices.Index(merged, deferred[0].Name), 0)
	own := planner.Names(f.Files.Migrations)
	return ops.Subtract(merged[:position], own)
}

func (f Facts) listNewIgnoredFiles() []string {
	return f.removeAccepted(ops.Filter(f.Files.IgnoredFiles, func(name string) bool {
		isDownMigration := strings.HasSuffix(name, ".down.sql")
		return !isDownMigration && !slices.Contains(f.Released.IgnoredFiles, name)
	}))
}

func (f Facts) listNewEdits() (names []string) {
	released := f.Status.MapFilesByVersion(f.Released.Migrations)
	for _, m := range f.Status.Applied {
		old, wasReleased := released[f.Status.RecordedVersion(m)]
		if wasReleased && haveSameSQL(old, m) {
			continue
		}

		differsFromHistory := slices.Contains(f.Status.Edited, m.Name) && !f.hasRunWithOtherComments(m)
		isHiddenFromHistory := wasReleased && !f.Status.CanTellApart(old, m)
		if differsFromHistory || isHiddenFromHistory {
			names = append(names, m.Name)
		}
	}
	return f.removeAccepted(names)
}

// hasRunWithOtherComments looks for the applied text of a file in Supabase's history, and in the commits that were
// never released.
func (f Facts) hasRunWithOtherComments(m planner.Migration) bool {
	version := f.Status.RecordedVersion(m)
	row, _ := ops.Find(f.AppliedRows, func(r planner.HistoryRow) bool { return r.Version == version })
	if row.HasStatementsOf(m.Up) {
		return true
	}

	return slices.ContainsFunc(f.Earlier, func(earlier planner.Status) bool {
		applied, isApplied := f.Status.MapFilesByVersion(earlier.Applied)[version]
		return isApplied && !slices.Contains(earlier.Edited, applied.Name) && haveSameSQL(applied, m)
	})
}

// HasAcceptedDifference reports whether the commit newly brings something that people have accepted without its SQL.
func (f Facts) HasAcceptedDifference() bool {
	if len(f.MissingObjects) > 0 {
		return !findMissingMigration(f).IsHeld()
	}
	if f.Released == nil {
		return false
	}
	if _, compatibility := f.judgeRevert(); compatibility.MayBreak() {
		return !findHarmfulRevert(f).IsHeld()
	}

	names := ops.Subtract(f.Files.IgnoredFiles, f.Released.IgnoredFiles)

	released := f.Status.MapFilesByVersion(f.Released.Migrations)
	deferred := planner.Names(f.Status.DeferredMigrations())
	for _, m := range f.Files.Migrations {
		if !haveSameSQL(m, released[f.Status.RecordedVersion(m)]) && !slices.Contains(deferred, m.Name) {
			names = append(names, m.Name)
		}
	}
	return slices.ContainsFunc(names, f.Status.IsAccepted)
}

func (f Facts) removeAccepted(names []string) []string {
	return ops.Filter(names, func(name string) bool { return !f.Status.IsAccepted(name) })
}

func haveSameSQL(a, b planner.Migration) bool {
	if a.Up == nil || b.Up == nil {
		return a.Up == b.Up
	}
	return a.Up.Sum == b.Up.Sum || script.HaveSameTokens(string(a.Up.SQL), string(b.Up.SQL))
}
