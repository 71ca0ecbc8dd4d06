package schema

import (
	"cmp"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog"
)

// findCommonGrants returns Facts.CommonGrants.
func findCommonGrants(d *catalog.Database) map[string][]Grant {
	common := map[string][]Grant{}
	intersect := func(key string, grants []Grant) {
		if earlier, exists := common[key]; exists {
			grants = ops.Filter(grants, func(g Grant) bool { return slices.Contains(earlier, g) })
		}
		common[key] = slices.Compact(sortGrants(grants))
	}

	for _, group := range d.TableGroups {
		intersect(group.Schema, group.Grants)

		// A role that may use all existing tables will need a new schema too.
		ofRoles := ops.Filter(group.Grants, func(g Grant) bool { return g.Role != "" })
		intersect("schema ", ops.Map(ofRoles, func(g Grant) Grant { return Grant{Role: g.Role, Right: "USAGE"} }))
	}
	for _, group := range d.FunctionGroups {
		intersect("function "+group.Schema, group.Grants)
	}
	return common
}

// sortGrants returns a sorted copy.
func sortGrants(grants []Grant) []Grant {
	return slices.SortedFunc(slices.Values(grants), func(a, b Grant) int {
		return cmp.Or(cmp.Compare(a.Role, b.Role), cmp.Compare(a.Right, b.Right))
	})
}
