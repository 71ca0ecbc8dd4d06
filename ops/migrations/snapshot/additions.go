package snapshot

import (
	"maps"
	"slices"
	"strings"
)

// accessKinds are the kinds of access.sql.
var accessKinds = []string{"grants", "owner", "role", "event trigger"}

// IsAboutAccess reports whether the object is of a kind that only baselines have.
func (o Object) IsAboutAccess() bool { return slices.Contains(accessKinds, o.Kind) }

// Addition is a created object.
type Addition struct {
	Object
	IsHarmless bool // it changes neither who may do what, nor what a write does
}

// ListAdditions returns the created objects of QueueDifferences, in no order. It omits the harmless parts of a created
// object, such as the columns of a table.
func ListAdditions(before, after Schema) (additions []Addition) {
	for key, o := range after {
		if _, existed := before[key]; existed {
			continue
		}

		isPartOfNew := after.hasParentOf(o) && !before.hasParentOf(o)
		linkedKey := "table " + o.LinkedTable
		linksToExisting := o.LinkedTable != "" && before[linkedKey].Name == after[linkedKey].Name

		addition := Addition{Object: o, IsHarmless: o.isHarmless(isPartOfNew, linksToExisting)}
		if !isPartOfNew || !addition.IsHarmless {
			additions = append(additions, addition)
		}
	}
	return additions
}

// defaultFunctionGrants are those that PostgreSQL gives to each new function.
var defaultFunctionGrants = map[string]any{"PUBLIC": "EXECUTE"}

// isHarmless is false for policies, triggers, rules, and every other kind that it does not name.
func (o Object) isHarmless(isPartOfNew, linksToExisting bool) bool {
	switch o.Kind {
	case "table", "view", "materialized view", "sequence", "type", "domain", "function", "procedure", "aggregate":
		return o.Effect == ""
	case "column", "index":
		return o.Effect == "" || isPartOfNew
	case "constraint":
		return isPartOfNew && !linksToExisting
	case "grants":
		return isPartOfNew && maps.Equal(o.Properties, defaultFunctionGrants)
	}
	return false
}

// Describe returns a text such as "unique" or "anon: SELECT". It is empty if the object's name says enough.
func (a Addition) Describe() string {
	if a.Kind != "grants" {
		return formatProperty(a.Effect)
	}

	var grants []string
	for _, role := range slices.Sorted(maps.Keys(a.Properties)) {
		grants = append(grants, formatProperty(role)+": "+formatProperty(a.Properties[role]))
	}
	return strings.Join(grants, ", ")
}
