package planner

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// AppliedCopy is a pending migration with the SQL of an applied one. It may be meant to run again, so unlike a
// RenamedMigration it is not refused.
type AppliedCopy struct {
	Name        string
	AppliedName string
}

// FindAppliedCopies compares the up steps of a plan with the applied migrations, apart from comments and layout. It
// ignores files without statements, since many of them may be equal.
func (s Status) FindAppliedCopies(steps []Step) (copies []AppliedCopy) {
	steps = ops.Filter(steps, func(step Step) bool { return !step.Down && !step.File().IsBlank() })
	if len(steps) == 0 {
		return nil
	}

	names := s.mapAppliedNamesBySum(steps)
	for _, step := range steps {
		file := step.File()
		if name := cmp.Or(names[file.sumTokens()], names[s.sumAsTool(file)]); name != "" {
			copies = append(copies, AppliedCopy{Name: step.Migration.Name, AppliedName: name})
		}
	}
	return copies
}

// mapAppliedNamesBySum has both kinds of checksums as keys. It may omit files that equal none of the steps.
func (s Status) mapAppliedNamesBySum(steps []Step) map[string]string {
	names := map[string]string{}
	if definition := s.Tool.Definition(); definition.ListsOnlyVersions || definition.StoresStatements {
		for _, row := range s.history.Rows { // another file may have taken the number
			names[row.Checksum] = s.FindAppliedName(row.Version)
		}
	}
	for _, version := range slices.Sorted(maps.Keys(s.seen.Files)) {
		seen := s.seen.Files[version]
		names[seen.Sum] = seen.Name
		names[seen.TokenSum] = seen.Name
	}

	words := ops.Map(steps, func(step Step) string { return step.File().findSearchWord() })
	for _, m := range s.Applied {
		if m.Up == nil || slices.Contains(s.Edited, m.Name) { // the text of an edited file has not run
			continue
		}

		names[s.sumAsTool(m.Up)] = m.Name
		if m.Up.hasAnyWord(words) { // a scan of all files would be slow
			names[m.Up.sumTokens()] = m.Name
		}
	}

	delete(names, "")
	return names
}

// findSearchWord returns "" for a file that has no checksum of its tokens.
func (f *File) findSearchWord() string {
	if len(f.SQL) > maxScannedBytes {
		return ""
	}
	return script.FindSearchWord(string(f.SQL))
}

func (f *File) hasAnyWord(words []string) bool {
	text := strings.ToLower(string(f.SQL))
	return slices.ContainsFunc(words, func(word string) bool { return word != "" && strings.Contains(text, word) })
}
