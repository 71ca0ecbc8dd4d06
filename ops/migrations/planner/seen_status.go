package planner

import (
	"maps"
	"slices"
	"strconv"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// compareSeenFiles adds the applied files to Edited that differ from what dbbot has seen under their versions.
func (s *Status) compareSeenFiles() {
	s.seen = s.removeOutdatedSeenFiles(s.history.Seen)

	for _, m := range s.Applied {
		seen, isSeen := s.seen.Files[s.RecordedVersion(m)]
		if !isSeen || m.Up == nil || !s.differsFromSeen(seen, m) {
			continue
		}

		s.Edited = append(s.Edited, m.Name)
		if seen.Name != m.Name && !s.IsAccepted(m.Name) {
			s.Notes = append(s.Notes, describeOtherSeenFile(seen, m))
		}
	}
}

func describeOtherSeenFile(seen SeenFile, m Migration) string {
	owner := "was applied before the folder had this file"
	if seen.Name != "" {
		owner = "belonged to " + ops.PrintableName(seen.Name)
	}
	return ops.PrintableName(m.Name) + " may never have run, because its number " + owner + "."
}

// removeOutdatedSeenFiles omits the versions that were undone, or applied again. A tool writes each row in its own
// transaction, so rows that share one come from a restore, and keep their files.
func (s Status) removeOutdatedSeenFiles(all SeenFiles) SeenFiles {
	isRowRewritten := slices.ContainsFunc(s.history.Rows, func(row HistoryRow) bool {
		return row.Version == all.CurrentVersion && row.WrittenIn != all.WrittenIn
	})
	if all.Tool != s.Tool || isRowRewritten {
		return SeenFiles{}
	}

	rowCounts := map[string]int{}
	for _, row := range s.history.Rows {
		rowCounts[row.WrittenIn]++
	}

	versions := s.listUncheckedVersions()
	all.Files = maps.Clone(all.Files)
	maps.DeleteFunc(all.Files, func(version string, seen SeenFile) bool {
		writtenIn, isApplied := versions[version]
		isAppliedAgain := writtenIn != seen.WrittenIn && rowCounts[writtenIn] == 1
		return !isApplied || isAppliedAgain
	})
	return all
}

// listUncheckedVersions returns the applied versions without a checksum, each with HistoryRow.WrittenIn of its own row.
func (s Status) listUncheckedVersions() map[string]string {
	if s.Tool.Definition().StoresOnlyVersion {
		return s.listPassedVersions()
	}

	versions := map[string]string{}
	for _, row := range s.history.Rows {
		if !row.Dirty && row.Checksum == "" {
			versions[row.Version] = row.WrittenIn
		}
	}
	return versions
}

// listPassedVersions is listUncheckedVersions for golang-migrate, whose history names only the newest one.
func (s Status) listPassedVersions() map[string]string {
	current, hasVersion := leadingNumber(s.CurrentVersion)
	if !hasVersion {
		return nil
	}

	versions := map[string]string{s.CurrentVersion: ""}
	for _, m := range s.Applied {
		versions[s.RecordedVersion(m)] = ""
	}
	for version := range s.history.Seen.Files {
		if number, _ := leadingNumber(version); number <= current {
			versions[version] = ""
		}
	}

	isRunByDbbot := map[string]bool{}
	for _, step := range s.history.RecordedSteps {
		number, _ := step.versionNumber()
		isRunByDbbot[strconv.FormatUint(number, 10)] = !step.Down
	}
	maps.DeleteFunc(versions, func(version, _ string) bool { return isRunByDbbot[version] })
	return versions
}

// differsFromSeen reports whether a file has other SQL than the seen one, apart from comments and layout.
func (s Status) differsFromSeen(seen SeenFile, m Migration) bool {
	switch {
	case seen.Name == "":
		return !seen.IsDoubtful
	case m.Up.Sum == "", seen.Sum == s.sumAsTool(m.Up):
		return false
	}

	tokenSum := m.Up.sumTokens()
	if tokenSum == "" || seen.TokenSum == "" { // only a comment may have changed
		return seen.Name != m.Name
	}
	return tokenSum != seen.TokenSum
}

// FindSeenFile returns what dbbot has seen under an applied version that has no checksum.
func (s Status) FindSeenFile(version string) (_ SeenFile, isSeen bool) {
	seen, isSeen := s.seen.Files[version]
	return seen, isSeen
}

// findSeenVersion returns the version under which dbbot has seen a file, or "" if it has not.
func (s Status) findSeenVersion(name string) string {
	for version, seen := range s.seen.Files {
		if seen.Name == name {
			return version
		}
	}
	return ""
}

// listRemovedSeenFiles returns the seen files whose versions have left the folder, unless they may never have run.
func (s Status) listRemovedSeenFiles() (removed []SeenFile) {
	files := s.MapFilesByVersion(s.set.Migrations)
	for version, seen := range s.seen.Files {
		if _, hasFile := files[version]; !hasFile && seen.Name != "" && !seen.IsDoubtful {
			removed = append(removed, seen)
		}
	}
	return removed
}

func (s Status) MapFilesByVersion(migrations []Migration) map[string]Migration {
	return ops.IndexBy(migrations, s.RecordedVersion)
}

// sumAsTool returns the checksum that the history would have for a file.
func (s Status) sumAsTool(file *File) string {
	if ignored := s.Tool.Definition().ignoredCharacters; ignored != "" {
		return hexSum(removeCharacters(file.SQL, ignored))
	}
	return file.Sum
}

// maxScannedBytes limits the memory for the tokens of a file.
const maxScannedBytes = 1 << 20

// sumTokens returns a checksum that ignores comments and layout. It is empty if the file is too large, or is no SQL.
func (f *File) sumTokens() string {
	if len(f.SQL) > maxScannedBytes {
		return ""
	}
	return script.SumTokens(string(f.SQL))
}
