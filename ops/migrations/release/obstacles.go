package release

import (
	"cmp"
	"slices"

	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// findReusedVersion finds a file under the number of another one. If it knows that other one, it offers an acceptance
// only for the oldest file, because a squash may keep the newest number.
func findReusedVersion(f Facts) Decision {
	if f.Files.Tool.Definition().UsesNames {
		return Decision{}
	}

	neverRun := slices.Concat(f.listNewOvertakenFiles(), f.listNewEdits())
	released := f.Status.MapFilesByVersion(f.Released.Migrations)
	for i, m := range f.Files.Migrations {
		if !slices.Contains(neverRun, m.Name) {
			continue
		}

		version := f.Status.RecordedVersion(m)
		seen, isSeen := f.Status.FindSeenFile(version)
		oldName := cmp.Or(f.Status.FindAppliedName(version), released[version].Name, seen.Name)
		if oldName == "" && isSeen { // only people know whether this file ran before its merge
			return Decision{Hold: ReusedVersion, Names: []string{m.Name}, Next: MergeFixOrAccept}
		}
		if oldName == "" || oldName == m.Name {
			continue
		}

		decision := Decision{Hold: ReusedVersion, Names: []string{m.Name}, OldNames: []string{oldName}, Next: MergeFix}
		if i == 0 {
			decision.Next = MergeFixOrAccept
		}
		return decision
	}
	return Decision{}
}

// findObstacle finds the reason why a request for the due migrations would be refused or fail.
func findObstacle(f Facts, due []planner.Migration) Decision {
	if f.HasLaterCommit { // dbbot migrates the files of that commit
		return Decision{}
	}

	repeated := Decision{Hold: RepeatedMigration, Names: []string{due[0].Name}, Next: MarkAsApplied}
	if renamed := f.Status.Renamed; len(renamed) > 0 && renamed[0].Name == due[0].Name {
		repeated.OldNames = renamed[0].OldNames
		return repeated
	}
	if f.Status.MayBeSquashed() {
		return repeated
	}

	if f.Status.IsWaitingForTool() {
		reason := due[0].Up.RefusalReason()
		return Decision{Hold: ToolMigration, Names: planner.Names(due), Detail: reason, Next: MergeFixOrAccept}
	}
	if missing := f.Status.ListRequiredMissingFiles(); len(missing) > 0 {
		return Decision{Hold: MissingFile, Names: planner.Names(due), OldNames: missing, Next: MergeFix}
	}
	return Decision{}
}
