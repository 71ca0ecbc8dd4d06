package summary

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// Title names the worst change and its table, and counts the others: "Drop column customers.phone, with 2 other
// changes". Without any change, it returns fallback.
func (s Summary) Title(fallback string) string {
	return cmp.Or(s.formatTitle(func(w wording) string { return w.present }), fallback)
}

// PastTitle is Title for changes that are done: "Dropped column customers.phone".
func (s Summary) PastTitle(fallback string) string {
	return cmp.Or(s.formatTitle(func(w wording) string { return w.past }), fallback)
}

// sortChanges puts the lowest priority first, and within a priority the most harmful kind of change.
func (s Summary) sortChanges(priority func(tableChange) int) []tableChange {
	changes := mergeReplacements(s.changes)
	markPartsOfDefinitions(changes)
	slices.SortStableFunc(changes, func(a, b tableChange) int {
		return cmp.Or(cmp.Compare(priority(a), priority(b)), cmp.Compare(a.rank(), b.rank()))
	})
	return changes
}

func (s Summary) formatTitle(verbOf func(wording) string) string {
	changes := s.sortChanges(tableChange.priority)
	if len(changes) == 0 {
		return ""
	}

	worst, others := changes[0], changes[1:]
	title, otherCount := worst.formatPhrase(verbOf), len(others)

	if second, isFound := chooseSecondChange(worst, others); isFound {
		if both := title + " and " + second.formatPhrase(verbOf); len([]rune(both)) <= maxPhraseRunes {
			return ops.Capitalize(both) + formatOtherChanges(otherCount-1)
		}
	}

	isSameKind := func(c tableChange) bool { return c.rank() == worst.rank() && c.noun == worst.noun }
	if count := len(ops.Filter(others, isSameKind)); count > 0 {
		title += " and " + strconv.Itoa(count) + " other " + ops.Plural(count, worst.noun, pluralOf(worst.noun))
		otherCount -= count
	}
	return ops.Capitalize(title) + formatOtherChanges(otherCount)
}

// chooseSecondChange returns the only other change, or the worst one with a table if the title would lack a table.
func chooseSecondChange(worst tableChange, others []tableChange) (second tableChange, isFound bool) {
	if len(others) == 1 {
		return others[0], true
	}
	return ops.Find(others, func(c tableChange) bool { return worst.table == "" && c.table != "" })
}

func formatOtherChanges(count int) string {
	if count == 0 {
		return ""
	}
	return ", with " + ops.FormatCount(count, "other change")
}

// mergeReplacements makes one change of an object without data that is dropped and then created again.
func mergeReplacements(inOrder []tableChange) (merged []tableChange) {
	for _, c := range inOrder {
		if i := slices.IndexFunc(merged, c.replaces); i >= 0 {
			c.action, c.isHarmful = recreate, c.isHarmful || merged[i].isHarmful
			merged = slices.Delete(merged, i, i+1)
		}
		merged = append(merged, c)
	}
	return merged
}

func (t tableChange) replaces(earlier tableChange) bool {
	if t.noun == "type" && earlier.noun == "type" { // the new one may be created first, under another name
		return t.name == earlier.name && (t.dropsUnusedType || earlier.dropsUnusedType) &&
			(t.action == create || earlier.action == create)
	}

	isCreation := t.action == create || t.action == add || t.action == replace
	if !isCreation || earlier.action != dropRule {
		return false
	}

	isSameNoun := earlier.noun == t.noun || earlier.noun == "constraint" && isConstraintNoun(t.noun)
	hasSameName := earlier.name == t.name || earlier.name == t.table+"."+t.name
	return isSameNoun && hasSameName && earlier.table == t.table
}

// markPartsOfDefinitions finds the privileges on functions and views that the same statements define, and the indexes
// and constraints of a table that they create with IF NOT EXISTS.
func markPartsOfDefinitions(changes []tableChange) {
	kinds := map[string]string{
		"function": "routine", "procedure": "routine", "routine": "routine",
		"view": "relation", "materialized view": "relation", "table": "relation",
	}
	identify := func(c tableChange) change { return change{noun: kinds[c.noun], name: c.name} }

	isDefined := map[change]bool{}
	isCreatedTable := map[string]bool{}
	for i, c := range changes {
		isDefinition := c.action == create || c.action == replace || c.action == recreate
		if isDefinition && kinds[c.noun] != "" && c.noun != "table" { // tables have isOfNewTable
			isDefined[identify(c)] = true
		}
		if c.createsTable() {
			isCreatedTable[c.name] = true
		}

		completesRights := (c.action == revoke || c.action == grant) && isDefined[identify(c)]
		completesTable := (c.createsPlainIndex() || c.addsConstraint()) && isCreatedTable[c.table]
		changes[i].completesDefinition = completesRights || completesTable
	}
}

// priority is lower for a change that a title must name first. A file can silence warnings, so a deletion always leads.
func (t tableChange) priority() int {
	switch {
	case t.rank() <= deleteRows && t.isHarmful:
		return 0
	case t.rank() <= deleteRows:
		return 1
	case t.isHarmful:
		return 2
	}
	return 3
}

// rank is lower for a more harmful kind of change.
func (t tableChange) rank() action {
	switch {
	case t.isOfNewTable && t.action >= updateRows, t.completesDefinition: // it only completes the object
		return comment + t.action
	case t.dropsUnusedType && t.action == drop:
		return dropRule
	case t.addsConstraint(): // unlike a new table, it can refuse rows
		return replace
	case t.createsTable():
		return createTable
	case t.createsPlainIndex(): // if it blocks a large table, it is harmful, and leads
		return createIndex
	case t.action == run && strings.HasPrefix(t.noun, "ALTER "): // its command tag says that it only changes an object
		return alter
	}
	return t.action
}

func (c change) createsTable() bool { return c.action == create && c.noun == "table" }

func (c change) createsPlainIndex() bool { return c.action == create && c.noun == "index" }

func (c change) addsConstraint() bool {
	return (c.action == create && c.noun == "unique index") || (c.action == add && isConstraintNoun(c.noun))
}

// formatPhrase adds the table to a name that does not include it.
func (t tableChange) formatPhrase(verbOf func(wording) string) string {
	phrase := strings.TrimSpace(verbOf(wordings[t.action]) + " " + t.noun + " " + ops.PrintableName(t.name))
	isNamedAlone := t.action != dropRule && t.action != drop && (t.noun == "policy" || t.noun == "trigger")
	isNamedConstraint := isConstraintNoun(t.noun) && t.name != formatUnnamedConstraint(t.table)
	if t.table != "" && (isNamedAlone || isNamedConstraint) {
		return phrase + " on " + ops.PrintableName(t.table)
	}
	return phrase
}
