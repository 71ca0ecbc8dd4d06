package query

import (
	"slices"
	"strings"
)

// Pattern names columns to hide. Each part is a name in any letter case, or * for all.
type Pattern struct{ Schema, Table, Column string }

// ParsePattern reads table.column or schema.table.column. Names may stand in double quotes.
func ParsePattern(text string) (_ Pattern, isValid bool) {
	parts := strings.Split(text, ".")
	for i, part := range parts {
		parts[i] = strings.Trim(strings.TrimSpace(part), `"`)
	}
	if len(parts) == 2 {
		parts = slices.Insert(parts, 0, "*")
	}
	if len(parts) != 3 || slices.Contains(parts, "") {
		return Pattern{}, false
	}
	return Pattern{parts[0], parts[1], parts[2]}, true
}

func (p Pattern) String() string {
	return strings.TrimPrefix(p.Schema+"."+p.Table+"."+p.Column, "*.")
}

func (p Pattern) matches(table relationName, column string) bool {
	matchesName := func(pattern, name string) bool { return pattern == "*" || strings.EqualFold(pattern, name) }
	return matchesName(p.Schema, table.Schema) && matchesName(p.Table, table.Name) && matchesName(p.Column, column)
}
