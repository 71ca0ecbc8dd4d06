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
