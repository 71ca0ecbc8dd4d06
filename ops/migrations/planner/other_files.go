package planner

import (
	"cmp"
	"reflect"

	"github.com/dbbot/dbbot/ops"
)

// This file compares a folder with the files of other commits, and with the files that have left it.

// CompareOtherFiles compares another folder with the same history.
func (s Status) CompareOtherFiles(set MigrationSet) Status { return set.CompareWith(s.history) }

// CompareWithSeenFiles compares the same folder and history again, with other seen files.
func (s Status) CompareWithSeenFiles(seen SeenFiles) Status {
	s.history.Seen = seen
	return s.set.CompareWith(s.history)
}

// HasSameFiles compares everything but the commits.
func (m MigrationSet) HasSameFiles(other MigrationSet) bool {
	m.Commit = other.Commit
	return reflect.DeepEqual(m, other)
}

// FindAppliedName returns the name under which a version has run, or "" if the history does not say.
func (s Status) FindAppliedName(version string) string {
	return s.Tool.Definition().findAppliedName(s, version)
}

// ListRequiredMissingFiles returns the applied migrations without whose files the tool runs nothing.
func (s Status) ListRequiredMissingFiles() []string {
	var versions []string
	if s.isAtUnknownVersion() {
		versions = []string{s.CurrentVersion}
	} else if s.Tool.Definition().NeedsAppliedFiles {
		versions = s.MissingFromFolder
	}
	return ops.Map(versions, func(version string) string { return cmp.Or(s.FindAppliedName(version), version) })
}

// MayBeSquashed reports whether the first pending migration has taken the place of all that have run.
func (s Status) MayBeSquashed() bool {
	hasOnlyNewFiles := s.CurrentVersion != "" && len(s.Applied) == 0 && len(s.Pending) > 0
	return hasOnlyNewFiles && len(s.Failed) == 0 && s.CanMarkMigrations()
}

// CanMarkMigrations reports whether migrate resolve can change the history now.
func (s Status) CanMarkMigrations() bool { return s.checkCanMarkMigrations() == nil }
