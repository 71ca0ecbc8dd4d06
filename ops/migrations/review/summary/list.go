package summary

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// maxListedNames limits the objects in one line of a list.
const maxListedNames = 4

// ListChanges returns a line for each kind of change: "Create tables tags, labels". Deletions come first, and then new
// tables. The last line counts the changes that have no room, and those that only complete a new object.
func (s Summary) ListChanges(maxLines int) (lines []string) {
	changes := s.sortChanges(tableChange.listPriority)
	kinds := ops.GroupBy(changes, func(c tableChange) string { return wordings[c.action].present + " " + c.noun })
	var others []tableChange
	for i, kind := range kinds {
		hasRoom := len(lines) < maxLines-1 || (i == len(kinds)-1 && len(others) == 0)
		if hasRoom && kind[0].rank() < comment {
			lines = append(lines, formatKind(kind))
			continue
		}
		others = append(others, kind...)
	}

	if len(others) > 0 {
		lines = append(lines, ops.Capitalize(formatCounts(others)))
	}
	return lines
}

func (t tableChange) listPriority() int {
	switch {
	case t.rank() <= deleteRows:
		return 0
	case t.createsTable():
		return 1
	}
	return 2
}

func formatKind(changes []tableChange) string {
	first := changes[0]
	if len(changes) == 1 {
		return ops.Capitalize(first.formatPhrase(func(w wording) string { return w.present }))
	}

	names := ops.Map(changes, func(c tableChange) string { return c.name })
	names = ops.Filter(names, func(name string) bool { return name != "" })
	listed := ops.JoinNames(names[:min(len(names), maxListedNames)], len(names))
	return ops.Capitalize(strings.TrimSpace(wordings[first.action].present + " " + pluralOf(first.noun) + " " + listed))
}

// ListWrittenTables returns the tables in which statements insert, update or delete rows, except most new ones.
func (s Summary) ListWrittenTables() (tables []string) {
	for _, c := range s.changes {
		writesRows := slices.Contains([]action{truncate, deleteRows, updateRows, insertRows}, c.action)
		if writesRows && !c.isOfNewTable && !slices.Contains(tables, c.table) {
			tables = append(tables, c.table)
		}
	}
	return tables
}
