// Package summary says in a few words what SQL statements change, for the title of a request. It uses only the syntax
// tree, so that no comment of the author becomes a title. Read summary.go first.
//
// Its tests are in ops/review.
package summary

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/sql/script"
)

const (
	maxNamedChanges = 2  // more changes are counted
	maxPhraseRunes  = 90 // a longer phrase does not fit a title
	maxCountedKinds = 4  // the less harmful kinds become "other changes"
)

// Summary lists the changes of some statements, the most harmful first.
type Summary struct{ changes []change }

// OfScripts summarizes files in the order in which they run. What is added to a new table belongs to its creation.
func OfScripts(scripts ...script.Script) Summary {
	c := collector{seen: map[change]bool{}, newTables: map[string]bool{}}
	for _, s := range scripts {
		if s.ParseError != "" {
			c.add(change{action: run, noun: "script", name: "that dbbot cannot read"})
		}
		for _, statement := range s.Statements {
			for _, executed := range statement.ExecutedStatements() {
				c.addStatement(executed)
			}
		}
	}

	slices.SortStableFunc(c.changes, func(a, b change) int { return cmp.Compare(a.action, b.action) })
	return Summary{changes: c.changes}
}

// DeletesData reports whether a statement drops a table or a column, or deletes rows.
func (s Summary) DeletesData() bool {
	return slices.ContainsFunc(s.changes, func(c change) bool {
		dropsData := c.action == drop && (c.noun == "table" || c.noun == "column")
		return dropsData || c.action == truncate || c.action == deleteRows
	})
}

// Title names one or two changes: "Drop column customers.phone". It counts more of them after the heading:
// "Apply 3 migrations: 1 dropped column, 2 new tables".
func (s Summary) Title(heading string) string {
	return s.formatTitle(heading, func(w wording) string { return w.present })
}

// PastTitle is Title for changes that are done: "Dropped column customers.phone".
func (s Summary) PastTitle(heading string) string {
	return s.formatTitle(heading, func(w wording) string { return w.past })
}

// Counts returns the number of changes of each kind: "1 dropped column, 2 new tables". It is empty without changes.
func (s Summary) Counts() string {
	var kinds []change
	countByKind := map[change]int{}
	for _, c := range s.changes {
		kind := change{action: c.action, noun: c.noun}
		if countByKind[kind] == 0 {
			kinds = append(kinds, kind)
		}
		countByKind[kind]++
	}

	var counts []string
	others := 0
	for i, kind := range kinds {
		count := countByKind[kind]
		if i >= maxCountedKinds {
			others += count
			continue
		}
		noun := ops.Plural(count, kind.noun, pluralOf(kind.noun))
		counts = append(counts, fmt.Sprintf(wordings[kind.action].countFormat, count, noun))
	}

	if others > 0 {
		counts = append(counts, ops.FormatCount(others, "other change"))
	}
	return strings.Join(counts, ", ")
}

func (s Summary) formatTitle(heading string, verbOf func(wording) string) string {
	if len(s.changes) == 0 {
		return heading
	}

	if len(s.changes) <= maxNamedChanges {
		phrases := ops.Map(s.changes, func(c change) string {
			return strings.TrimSpace(verbOf(wordings[c.action]) + " " + c.noun + " " + ops.PrintableName(c.name))
		})
		if phrase := strings.Join(phrases, " and "); len([]rune(phrase)) <= maxPhraseRunes {
			return strings.ToUpper(phrase[:1]) + phrase[1:]
		}
	}
	return heading + ": " + s.Counts()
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
