package migrate

// This file compares a folder with the files of other commits, and with the files that have left it.

// CompareOtherFiles compares another folder with the same history.
func (s Status) CompareOtherFiles(set MigrationSet) Status { return set.CompareWith(s.history) }
