package planner

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// ListAddedMigrations returns the files of the migrations that the configured history has gained. If only their number
// is known, it returns none.
func (m MigrationSet) ListAddedMigrations(change toolhistory.Change) []Migration {
	if !change.IsConfigured || !change.MayHaveNewMigrations() {
		return nil
	}
	if change.HasVersions {
		return m.listBetweenVersions(change.Removed.Names, change.Added.Names)
	}

	isAdded := ops.NewSet(change.Added.Names)
	tool := m.Tool.Definition()
	return ops.Filter(m.Migrations, func(file Migration) bool { return isAdded[tool.RecordedVersion(file)] })
}

// ListPossiblyAdded is ListAddedMigrations for callers that must miss no file. If only the number of migrations is
// known, it returns those that ran after the earlier time, or all applied ones if the times do not account for it.
func (s Status) ListPossiblyAdded(change toolhistory.Change, earlier time.Time) []Migration {
	hasOnlyCount := change.IsConfigured && change.Added.Count > len(change.Added.Names)
	if !hasOnlyCount {
		return MigrationSet{Tool: s.Tool, Migrations: s.Applied}.ListAddedMigrations(change)
	}

	names := s.history.ListAppliedAfter(earlier)
	later := ops.Filter(s.Applied, func(m Migration) bool { return slices.Contains(names, m.Name) })
	if len(later) < change.Added.Count {
		return s.Applied
	}
	return later
}

// listBetweenVersions returns nothing if the folder lacks the later version, because it may then lack others too.
func (m MigrationSet) listBetweenVersions(from, to []string) []Migration {
	first, hadVersion := leadingNumber(strings.Join(from, " "))
	last, _ := leadingNumber(strings.Join(to, " "))
	if !slices.ContainsFunc(m.Migrations, func(file Migration) bool { return file.Version == last }) {
		return nil
	}

	return ops.Filter(m.Migrations, func(file Migration) bool {
		return (file.Version > first || !hadVersion) && file.Version <= last
	})
}

// NameAddedMigrations replaces the added entries of a change by the names of their files, as far as it finds them.
func (m MigrationSet) NameAddedMigrations(change toolhistory.Change) toolhistory.Change {
	files := m.ListAddedMigrations(change)
	if len(files) == 0 {
		return change
	}

	withoutFile := ops.NewSet(change.Added.Names)
	var names []string
	for _, file := range files {
		delete(withoutFile, m.Tool.Definition().RecordedVersion(file))
		names = append(names, file.Name)
	}
	names = append(names, slices.Sorted(maps.Keys(withoutFile))...)

	change.Added = toolhistory.Entries{Count: len(names), Names: names}
	if change.HasVersions {
		change.HasVersions = false
		change.Removed = toolhistory.Entries{}
	}
	return change
}

// StepsSinceHistory returns the steps that lead from an earlier history of the database, such as that of a copy, to
// the current one. It also finds the files that ran out of order, and those that were undone. If some files are gone,
// it returns the others and an *ops.Error.
func (s Status) StepsSinceHistory(earlier History) (steps []Step, _ error) {
	then := s.set.CompareWith(earlier)
	if then.UnknownReason != nil {
		return nil, then.UnknownReason
	}

	for _, m := range slices.Backward(withoutMigrations(then.Applied, s.Applied)) {
		steps = append(steps, Step{Migration: m, Down: true})
	}
	for _, m := range withoutMigrations(s.Applied, then.Applied) {
		steps = append(steps, Step{Migration: m})
	}
	if resumed := s.findResumeStep(); resumed != nil && len(then.Failed) == 0 { // a part of it has run
		steps = append(steps, *resumed)
	}

	isNew := func(name string) bool { return !slices.Contains(then.MissingFromFolder, name) }
	if gone := ops.Filter(s.MissingFromFolder, isNew); len(gone) > 0 {
		return steps, &ops.Error{Message: "The folder lacks " + ops.JoinNames(gone, len(gone)) + "."}
	}
	return steps, nil
}

func withoutMigrations(all, unwanted []Migration) []Migration {
	isUnwanted := ops.NewSet(Names(unwanted))
	return ops.Filter(all, func(m Migration) bool { return !isUnwanted[m.Name] })
}

// ListChangedAfter returns the migrations that are known to have run after a time, or that had run before it and were
// undone since. If some files are gone, it returns the others and an *ops.Error.
func (s Status) ListChangedAfter(earlier time.Time) (changed []Migration, _ error) {
	var undone []string
	isSeen := map[string]bool{}
	for _, step := range s.history.RecordedSteps {
		if !step.At.After(earlier) {
			continue
		}
		if !isSeen[step.Name] && step.Down {
			undone = append(undone, step.Name)
		}
		isSeen[step.Name] = true
	}

	names := ops.SortedUnique(append(undone, s.history.ListAppliedAfter(earlier)...))
	changed = ops.Filter(s.set.Migrations, func(m Migration) bool {
		return m.Up != nil && slices.Contains(names, m.Name)
	})
	if gone := ops.Subtract(names, Names(changed)); len(gone) > 0 {
		return changed, &ops.Error{Message: "The folder lacks " + ops.JoinNames(gone, len(gone)) + "."}
	}
	return changed, nil
}

// ListAppliedAfter returns the names of the migrations that are known to have run after a time: all of them if the
// tool stores times, and otherwise those that dbbot has run.
func (h History) ListAppliedAfter(earlier time.Time) (names []string) {
	for _, step := range h.RecordedSteps {
		names = slices.DeleteFunc(names, func(name string) bool { return name == step.Name })
		if !step.Down && step.At.Add(step.Took).After(earlier) {
			names = append(names, step.Name)
		}
	}
	for _, row := range h.Rows {
		if row.isApplied() && row.Finished.After(earlier) {
			names = append(names, row.Name)
		}
	}

	return ops.SortedUnique(names)
}
