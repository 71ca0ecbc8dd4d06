package toolhistory

import (
	"slices"
	"strconv"

	"github.com/dbbot/dbbot/ops"
)

// Change is the difference between two states of one history.
type Change struct {
	Tool      string
	Table     string // with its schema
	Direction Direction

	IsConfigured bool `json:",omitempty"` // as in Table

	Added   Entries `json:",omitzero"`
	Removed Entries `json:",omitzero"`
	// HasVersions means that the entries are only the versions of both times. Any number of migrations lies between.
	HasVersions bool `json:",omitempty"`
}

// Entries are migrations of one history.
type Entries struct {
	Count int
	Names []string `json:",omitempty"` // sorted; nil if they are unknown
}

// Direction says how a history has moved.
type Direction string

const (
	Forwards  Direction = "forwards"
	Backwards Direction = "backwards" // some entries are gone, even if others have come
	Unordered Direction = "unordered" // the version has changed, and its name does not say which one is newer
)

// MayHaveNewMigrations reports whether the later state has migrations that the earlier one lacks, or may have some.
func (c Change) MayHaveNewMigrations() bool {
	isOlderVersion := c.HasVersions && c.Direction == Backwards
	return c.Added.Count > 0 && !isOlderVersion
}

// HasUndoneMigrations reports whether the earlier state has migrations that the later one lacks.
func (c Change) HasUndoneMigrations() bool { return c.Direction == Backwards }

// Comparison has the changes of all histories between two states.
type Comparison struct {
	Changes []Change
	Unread  []string // the tools whose histories were not compared
	Denied  []string `json:",omitempty"` // among their tables, those that the role may not read in the later state
}

// CompareWith compares all histories with an earlier state of the same database, or of a copy or backup of it.
func (s State) CompareWith(earlier State) (comparison Comparison) {
	tables := slices.Clone(s.Tables)
	for _, old := range earlier.Tables {
		if _, exists := s.FindTable(old.Name); !exists {
			tables = append(tables, old)
		}
	}

	for _, table := range tables {
		old := earlier.findOrAssumeEmpty(table)
		present := s.findOrAssumeEmpty(table)
		if !present.canCompareWith(old) {
			comparison.Unread = append(comparison.Unread, table.Tool)
		} else if change := present.compareWith(old); change.Direction != "" {
			comparison.Changes = append(comparison.Changes, change)
		}
	}

	for _, table := range s.Tables {
		if table.IsUnread() {
			comparison.Denied = append(comparison.Denied, table.Name)
		}
	}

	comparison.Unread = ops.SortedUnique(comparison.Unread)
	return comparison
}

// canCompareWith needs the names of versions, because their number stays the same.
func (t Table) canCompareWith(old Table) bool {
	if t.IsUnread() || old.IsUnread() {
		return false
	}
	return !t.StoresOnlyVersion() || (t.hasNames() && old.hasNames())
}

// findOrAssumeEmpty returns this state's reading of a table. A missing table has no entries, unless the state is
// incomplete.
func (s State) findOrAssumeEmpty(other Table) Table {
	if table, exists := s.FindTable(other.Name); exists {
		return table
	}

	missing := Table{Tool: other.Tool, Name: other.Name}
	if len(s.Tables) <= MaxTables {
		missing.Rows = &Rows{}
	}
	return missing
}

// compareWith returns a change without a direction if it finds no difference.
func (t Table) compareWith(old Table) Change {
	change := Change{
		Tool:         t.Tool,
		Table:        t.Name,
		IsConfigured: t.IsConfigured || old.IsConfigured,
		HasVersions:  t.StoresOnlyVersion(),
	}
	if t.hasNames() && old.hasNames() {
		change.Added = subtractEntries(t.Entries, old.Entries)
		change.Removed = subtractEntries(old.Entries, t.Entries)
	} else {
		change.Added.Count = max(0, t.Rows.Count-old.Rows.Count)
		change.Removed.Count = max(0, old.Rows.Count-t.Rows.Count)
	}

	switch {
	case change.Added.Count+change.Removed.Count == 0:
	case change.HasVersions && t.Rows.Count > 0 && old.Rows.Count > 0:
		change.Direction = orderVersions(change.Removed.Names, change.Added.Names)
	case change.Removed.Count > 0:
		change.Direction = Backwards
	default:
		change.Direction = Forwards
	}
	return change
}

func (t Table) hasNames() bool { return t.Entries != nil || t.Rows.Count == 0 }

// subtractEntries counts repeated names, because some tools run a migration again whenever its file changes.
func subtractEntries(all, unwanted []string) Entries {
	unwantedCounts := map[string]int{}
	for _, name := range unwanted {
		unwantedCounts[name]++
	}

	var names []string
	for _, name := range all {
		unwantedCounts[name]--
		if unwantedCounts[name] < 0 {
			names = append(names, name)
		}
	}

	slices.Sort(names)
	return Entries{Count: len(names), Names: names}
}

// orderVersions knows only the order of numbers. Alembic's are usually random, and a merge replaces several by one.
func orderVersions(from, to []string) Direction {
	if len(from) != 1 || len(to) != 1 {
		return Unordered
	}

	old, oldErr := strconv.ParseUint(from[0], 10, 64)
	present, presentErr := strconv.ParseUint(to[0], 10, 64)
	switch {
	case oldErr != nil || presentErr != nil:
		return Unordered
	case present > old:
		return Forwards
	default:
		return Backwards
	}
}
