package planner

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// compareFolderWithHistory expects one row for each version, in the order in which the tool counts them as applied.
func (s *sectionFormat) compareFolderWithHistory(v *Status) {
	files := v.MapFilesByVersion(v.set.Migrations)
	v.history.Rows = s.completeRows(v, files)

	rows := map[string]HistoryRow{}
	for _, row := range v.history.Rows {
		rows[row.Version] = row
		if row.Dirty {
			v.Failed = append(v.Failed, row.Name)
		} else {
			v.CurrentVersion = row.Version
		}
	}
	v.compareEachMigration(rows, "", MatchesSumIgnoringLineEndings)

	if applied := s.appliedNewestFirst(*v); len(applied) > 0 {
		highest := slices.MaxFunc(applied, s.compareOrder)
		v.OutOfOrder = Names(ops.Filter(v.Pending, func(m Migration) bool { return s.compareOrder(m, highest) < 0 }))
	}
}

// completeRows takes names and checksums from dbbot's own record, because the tool stores none.
func (s *sectionFormat) completeRows(v *Status, files map[string]Migration) (rows []HistoryRow) {
	lastSteps := map[string]RecordedStep{}
	for _, step := range v.history.RecordedSteps {
		lastSteps[s.RecordedVersion(Migration{Name: step.Name})] = step
	}

	for _, row := range v.history.Rows {
		file, hasFile := files[row.Version]
		switch step := lastSteps[row.Version]; {
		case row.IsUndone && !hasFile:
			continue
		case row.IsUndone:
			row.Name, row.Dirty = file.Name, true
			v.Notes = append(v.Notes, fmt.Sprintf("The history has is_applied = false for %s. "+
				"%s calls it pending, but skips it.", ops.PrintableName(file.Name), s.tool))
		case !row.Dirty && !step.Down:
			row.Name, row.Checksum = step.Name, step.Sum
		}
		rows = append(rows, row)
	}
	return rows
}

func (s *sectionFormat) appliedNewestFirst(v Status) (applied []Migration) {
	files := v.MapFilesByVersion(v.set.Migrations)
	for _, row := range v.history.Rows {
		if !row.Dirty {
			applied = append(applied, cmp.Or(files[row.Version], Migration{Name: row.Version}))
		}
	}

	if !v.Tool.Definition().countsInOrderOfRuns {
		slices.SortStableFunc(applied, s.compareOrder)
	}
	slices.Reverse(applied)
	return applied
}

func (*sectionFormat) findAppliedName(v Status, version string) string {
	row, _ := ops.Find(v.history.Rows, func(r HistoryRow) bool { return r.Version == version && !r.Dirty })
	return row.Name
}

// appliedChecksumsForRenames omits the versions that the folder has, since the tool does not compare names.
func (*sectionFormat) appliedChecksumsForRenames(v *Status) map[string]string {
	sums := map[string]string{}
	files := v.MapFilesByVersion(v.set.Migrations)
	for _, row := range v.history.Rows {
		if _, hasFile := files[row.Version]; !hasFile {
			sums[row.Name] = row.Checksum
		}
	}
	return sums
}
