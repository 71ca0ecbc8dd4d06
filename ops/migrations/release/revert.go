package release

import (
	"bytes"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release/oldercode"
)

// findHarmfulRevert treats a revert as a rollback: the code goes back, and the database does not.
func findHarmfulRevert(f Facts) Decision {
	names, compatibility := f.judgeRevert()
	if !compatibility.MayBreak() {
		return Decision{}
	}

	decision := Decision{Hold: RevertedMigration, Names: names, Base: f.getReleasedID(), Next: MergeFixOrAccept}
	if len(f.removeAccepted(decision.ListAcceptableNames())) == 0 {
		return Decision{}
	}

	decision.HistoryNames = f.listHistoryNames(names)
	decision.AreFilesRestored = len(ops.Filter(names, f.isRestoredAlone)) == len(names)
	if len(compatibility.Breaks) > 0 {
		decision.Effect = compatibility.Breaks[0].Sentence
	}
	return decision
}

// findFollowingRevert returns the hold of a revert that an acceptable hold hides, so that people see both before they
// accept one.
func findFollowingRevert(f Facts, first Decision) *Decision {
	if !slices.Contains([]Hold{ReusedVersion, OvertakenFile, IgnoredFile, EditedFile}, first.Hold) {
		return nil
	}
	if revert := findHarmfulRevert(f); revert.IsHeld() {
		return &revert
	}
	return nil
}

// listHistoryNames returns the entries that the status reports as missing because of the reverted files.
func (f Facts) listHistoryNames(reverted []string) []string {
	removed := ops.Filter(omitByName(f.listAppliedBefore(), f.Files.Migrations), func(m planner.Migration) bool {
		return slices.Contains(reverted, m.Name)
	})
	restored := f.Files
	restored.Migrations = slices.Concat(f.Files.Migrations, removed)

	missingAnyway := f.Status.CompareOtherFiles(restored).MissingFromFolder
	return ops.Subtract(f.Status.MissingFromFolder, missingAnyway)
}

func (f Facts) getReleasedID() string {
	if f.Released.Commit == nil {
		return ""
	}
	return f.Released.Commit.ID
}

// listRevertedFiles returns the names of the applied files that the commit has removed or restored alone. files has
// those and the commit's later ones, which may bring a dropped column back.
func (f Facts) listRevertedFiles() (reverted []string, files []planner.Migration) {
	if f.Released == nil {
		return nil, nil
	}

	applied := f.listAppliedBefore()
	added := omitByName(f.Files.Migrations, applied)
	kept := omitByName(f.Files.Migrations, f.RestoredAlone)
	hasFile := func(m planner.Migration) bool { return containsName(kept, m) }
	if len(f.Files.Migrations) > 0 { // the oldest files leave in a squash, which takes no code back
		applied = applied[findIndexOrEnd(applied, hasFile):]
	}

	removed := ops.Filter(applied, func(m planner.Migration) bool { return !hasFile(m) && !containsSQL(added, m) })
	if len(removed) == 0 {
		return nil, nil
	}

	reverted = planner.Names(removed)
	later := applied[slices.Index(planner.Names(applied), reverted[len(reverted)-1])+1:]
	return reverted, slices.Concat(removed, later, omitByName(added, f.Status.DeferredMigrations()))
}

// judgeRevert returns the reverted files, and what they still do to the commit's code. A file that dbbot cannot read
// always counts, because dbbot cannot tell whether a new migration undoes it.
func (f Facts) judgeRevert() ([]string, oldercode.Compatibility) {
	reverted, files := f.listRevertedFiles()
	if len(reverted) == 0 {
		return nil, oldercode.Compatibility{}
	}

	isReverted := func(name string) bool { return slices.Contains(reverted, name) }
	steps := ops.Map(files, func(m planner.Migration) oldercode.Step {
		step := oldercode.NewStep(m)
		step.IsRepair = !isReverted(m.Name) && !containsName(f.Released.Migrations, m)
		return step
	})
	all := oldercode.Judge(omitByName(f.Released.Migrations, files), steps, f.Harms)

	return reverted, oldercode.Compatibility{
		Breaks:      ops.Filter(all.Breaks, func(b oldercode.Break) bool { return isReverted(b.Migration) }),
		UnreadFiles: ops.Filter(all.UnreadFiles, isReverted),
	}
}

func (f Facts) isRestoredAlone(name string) bool {
	return slices.Contains(planner.Names(f.RestoredAlone), name)
}

// listAppliedBefore returns the applied files of the last release, and then those of the commits since.
func (f Facts) listAppliedBefore() []planner.Migration {
	applied := f.Status.CompareOtherFiles(*f.Released).Applied
	for _, earlier := range slices.Backward(f.Earlier) {
		hasRun := func(m planner.Migration) bool {
			return earlier.HasChecksum(m) && !slices.Contains(earlier.Edited, m.Name)
		}
		applied = append(applied, omitByName(ops.Filter(earlier.Applied, hasRun), applied)...)
	}
	return applied
}

func findIndexOrEnd(migrations []planner.Migration, matches func(planner.Migration) bool) int {
	if i := slices.IndexFunc(migrations, matches); i >= 0 {
		return i
	}
	return len(migrations)
}

func containsName(migrations []planner.Migration, wanted planner.Migration) bool {
	return slices.ContainsFunc(migrations, func(m planner.Migration) bool { return m.Name == wanted.Name })
}

func omitByName(migrations, omitted []planner.Migration) []planner.Migration {
	return ops.Filter(migrations, func(m planner.Migration) bool { return !containsName(omitted, m) })
}

// containsSQL reports whether a file was only renamed, or joined with others.
func containsSQL(migrations []planner.Migration, old planner.Migration) bool {
	return slices.ContainsFunc(migrations, func(m planner.Migration) bool {
		haveFiles := m.Up != nil && old.Up != nil
		return haveSameSQL(m, old) || haveFiles && bytes.Contains(m.Up.SQL, bytes.TrimSpace(old.Up.SQL))
	})
}
