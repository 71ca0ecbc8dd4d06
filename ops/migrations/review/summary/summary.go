// Package summary says in a few words what SQL statements change, for the title of a request. It uses only the syntax
// tree, so that no comment of the author becomes a title. Read summary.go first.
//
// Its tests are in ops/migrations/review.
package summary

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
)

const (
	maxPhraseRunes  = 90 // a longer phrase does not fit a title
	maxCountedKinds = 4  // the less harmful kinds become "other changes"
)

// Summary lists the net changes of some statements, in their order.
type Summary struct{ changes []tableChange }

// OfScripts summarizes files in the order in which they run. What is added to a new table belongs to its creation.
func OfScripts(scripts ...script.Script) Summary {
	c := collector{seen: map[tableChange]bool{}}
	for _, s := range scripts {
		if s.ParseError != "" {
			c.addOnce(tableChange{change: change{action: run, noun: "script", name: "that dbbot cannot read"}})
		}
		for _, statement := range s.Statements {
			for _, executed := range statement.ExecutedStatements() {
				c.addStatement(executed)
			}
		}
	}
	return Summary{changes: listNetChanges(c.changes)}
}

// MarkHarmful returns a summary whose title prefers the changes of these statements. The kind of a change does not
// show that a new column rewrites a large table, for example.
func (s Summary) MarkHarmful(statements []script.Statement) Summary {
	isHarmful := map[change]bool{}
	for _, c := range OfScripts(script.Script{Statements: statements}).changes {
		isHarmful[c.change] = c.action != comment // it may be the last statement that names a broken object
	}

	changes := slices.Clone(s.changes)
	for i, c := range changes {
		changes[i].isHarmful = isHarmful[c.change]
	}
	return Summary{changes: changes}
}

// OmitKeptColumns leaves out the changes of columns that end with their old definitions, unless they are harmful.
func (s Summary) OmitKeptColumns(isKept map[string]bool) Summary {
	definitionActions := []action{require, allowNull, setDefault, dropDefault}
	return Summary{changes: ops.Filter(s.changes, func(c tableChange) bool {
		keepsValues := c.castsToNewType || slices.Contains(definitionActions, c.action)
		return c.isHarmful || !keepsValues || !isKept[c.name]
	})}
}

// DeletesData reports whether a statement drops a table or a column, or deletes rows.
func (s Summary) DeletesData() bool {
	return slices.ContainsFunc(s.changes, func(c tableChange) bool {
		dropsData := c.action == drop && (c.noun == "table" || c.noun == "column")
		return dropsData || c.action == truncate || c.action == deleteRows
	})
}

// formatCounts returns the number of changes of each kind: "1 dropped column, 2 new tables".
func formatCounts(changes []tableChange) string {
	kinds := ops.GroupBy(changes, func(c tableChange) change { return change{action: c.action, noun: c.noun} })

	var counts []string
	others := len(changes)
	for _, kind := range kinds[:min(len(kinds), maxCountedKinds)] {
		noun := ops.Plural(len(kind), kind[0].noun, pluralOf(kind[0].noun))
		counts = append(counts, fmt.Sprintf(wordings[kind[0].action].countFormat, len(kind), noun))
		others -= len(kind)
	}

	if others > 0 {
		counts = append(counts, ops.FormatCount(others, "other change"))
	}
	return strings.Join(counts, ", ")
}

func pluralOf(noun string) string {
	switch {
	case strings.HasSuffix(noun, "x"):
		return noun + "es"
	case strings.HasSuffix(noun, "y") && !strings.HasSuffix(noun, "ey"):
		return strings.TrimSuffix(noun, "y") + "ies"
	}
	return noun + "s"
}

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
