package migrate

import (
	"reflect"
)

// This file compares a folder with the files of other commits, and with the files that have left it.

// CompareOtherFiles compares another folder with the same history.
func (s Status) CompareOtherFiles(set MigrationSet) Status { return set.CompareWith(s.history) }

// HasSameFiles compares everything but the commits.
func (m MigrationSet) HasSameFiles(other MigrationSet) bool {
	m.Commit = other.Commit
	return reflect.DeepEqual(m, other)
}
