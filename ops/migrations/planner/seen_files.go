package planner

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/task"
)

// This file remembers the files of applied versions for which neither the tool nor a run of dbbot has left a checksum.
// seen_status.go compares a folder with them.

// SeenFileRecords has the seen files of each database. Change a record only with Update.
var SeenFileRecords = task.Kind[SeenFiles]{Name: "seen_files", Version: 1}

// SeenFiles has what the folder had for each version, when dbbot first saw that version applied. That shows later
// changes of the folder. It does not prove that a file has run, so Status.HasChecksum ignores it.
type SeenFiles struct {
	Tool     Tool
	CommitID string              `json:",omitempty"` // of the last update
	Files    map[string]SeenFile `json:",omitempty"` // by version

	// The only row of golang-migrate's history, at the last update.
	CurrentVersion string `json:",omitempty"`
	WrittenIn      string `json:",omitempty"`
}

// SeenFile is the file of one applied version.
type SeenFile struct {
	Name      string `json:",omitempty"` // empty if the version had no file
	Sum       string `json:",omitempty"` // in the form of the tool's own checksums
	TokenSum  string `json:",omitempty"` // see File.sumTokens
	WrittenIn string `json:",omitempty"` // of the version's row, if it has its own

	// IsDoubtful means that the file may never have run or, without a Name, that its file may still be merged.
	IsDoubtful bool `json:",omitempty"`
}

// Sighting has the circumstances under which dbbot sees a folder and a history.
type Sighting struct {
	// EarlierFiles are those of a commit that dbbot has seen before. They may be empty.
	EarlierFiles []Migration
	// HeldNames are the files for which a release waits because their SQL will never run.
	HeldNames []string
	// RunsOnlyMergedFiles means that the database is expected to apply no file before the folder has it.
	RunsOnlyMergedFiles bool
}

// MayLackChecksums reports whether the tool's history can have a version without saying what ran.
func (t Tool) MayLackChecksums() bool {
	definition := t.Definition()
	return definition.StoresOnlyVersion || definition.ListsOnlyVersions || definition.StoresStatements
}

// seenFilesTimeout limits the wait for the state database, which a terminal may first have to start.
const seenFilesTimeout = 8 * time.Second

// ReadSeenFiles returns the value for History.Seen. It reads nothing if the tool stores checksums, or if store is nil.
func (t Tool) ReadSeenFiles(ctx context.Context, store task.Store, database string) (SeenFiles, error) {
	if store == nil || !t.MayLackChecksums() {
		return SeenFiles{}, nil
	}

	ctx, cancel := context.WithTimeout(ctx, seenFilesTimeout)
	defer cancel()
	record, err := SeenFileRecords.Read(ctx, store, database)
	if err != nil {
		return SeenFiles{}, &ops.Error{
			Message: "dbbot could not read from its state database which files the applied migrations had.",
			Hint:    "Try again. If it keeps failing, run dbbot check.",
			Cause:   err,
		}
	}
	return record.Value, nil
}

// CanUpdateSeenFiles is false while the folder or the history does not say clearly what is applied.
func (s Status) CanUpdateSeenFiles() bool {
	isDirty := s.Tool.Definition().StoresOnlyVersion && len(s.Failed) > 0
	return s.Tool.MayLackChecksums() && s.checkCanChangeHistory() == nil && !isDirty && s.set.UnreachableReason() == ""
}

// HasUnseenVersions reports whether UpdateSeenFiles would see a version for the first time.
func (s Status) HasUnseenVersions() bool {
	for version := range s.listUncheckedVersions() {
		if _, isSeen := s.seen.Files[version]; !isSeen && !s.hasPassedUnseen(version) {
			return true
		}
	}
	return false
}

// UpdateSeenFiles returns the next value of History.Seen. It requires CanUpdateSeenFiles.
func (s Status) UpdateSeenFiles(sighting Sighting) SeenFiles {
	next := SeenFiles{Tool: s.Tool, Files: map[string]SeenFile{}}
	if s.Tool.Definition().StoresOnlyVersion && len(s.history.Rows) > 0 {
		next.CurrentVersion = s.CurrentVersion
		next.WrittenIn = s.history.Rows[0].WrittenIn
	}

	files := s.MapFilesByVersion(s.set.Migrations)
	earlierFiles := s.MapFilesByVersion(sighting.EarlierFiles)
	for version, writtenIn := range s.listUncheckedVersions() {
		seen, isKnown := s.seen.Files[version]
		if isKnown {
			seen = s.followFile(seen, files[version])
		} else {
			seen, isKnown = s.seeNewVersion(version, files[version], earlierFiles[version], sighting)
		}

		if isKnown {
			seen.WrittenIn = writtenIn
			next.Files[version] = seen
		}
	}

	if s.set.Commit != nil {
		next.CommitID = s.set.Commit.ID
	}
	return next
}

// seeNewVersion chooses between the folder's file and that of an earlier commit, either of which may be zero.
// isKnown is false if dbbot cannot tell which file belongs to the version.
func (s Status) seeNewVersion(version string, file, earlier Migration, sighting Sighting) (_ SeenFile, isKnown bool) {
	wasReplaced := file.Up != nil && earlier.Up != nil && s.differsFromSeen(s.newSeenFile(earlier), file)
	if wasReplaced || s.hasPassedUnseen(version) || slices.Contains(sighting.HeldNames, file.Name) {
		return SeenFile{}, false
	}

	if file.Up == nil {
		file = earlier
	}
	if file.Up == nil {
		return SeenFile{IsDoubtful: !sighting.RunsOnlyMergedFiles || isTimestamp(version)}, true
	}

	seen := s.newSeenFile(file)
	seen.IsDoubtful = s.Tool.Definition().StoresOnlyVersion && version != s.CurrentVersion // it may have been skipped
	return seen, true
}

// followFile keeps up with harmless and accepted changes of a seen file. file is zero if the folder lacks the version.
func (s Status) followFile(seen SeenFile, file Migration) SeenFile {
	switch {
	case file.Up == nil:
		return seen
	case s.differsFromSeen(seen, file):
		if !s.IsAccepted(file.Name) {
			return seen
		}
		seen.IsDoubtful = true
	case seen.Name == "":
		if !isTimestamp(s.RecordedVersion(file)) { // another branch may have used the number
			return seen
		}
		seen.IsDoubtful = false
	case seen.Name == file.Name && seen.Sum == s.sumAsTool(file.Up):
		return seen
	}

	followed := s.newSeenFile(file)
	followed.IsDoubtful = seen.IsDoubtful
	return followed
}

func (s Status) newSeenFile(m Migration) SeenFile {
	return SeenFile{Name: m.Name, Sum: s.sumAsTool(m.Up), TokenSum: m.Up.sumTokens()}
}

// hasPassedUnseen reports whether golang-migrate was beyond a version before its file arrived, so that it never ran.
func (s Status) hasPassedUnseen(version string) bool {
	passed, hasPassed := leadingNumber(s.seen.CurrentVersion)
	number, _ := leadingNumber(version)
	return hasPassed && number <= passed
}

// isTimestamp reports whether a version is too large for a sequence number. Two files do not get it by accident.
func isTimestamp(version string) bool {
	number, isNumber := leadingNumber(version)
	return !isNumber || number > 1e9
}
