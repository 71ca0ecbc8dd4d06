package catalog

import (
	"cmp"
	"slices"
)

// Replaces reports whether the index can find all rows that the old one of the same table can. It is false for an
// expression or a condition whose text the reading lacks.
func (i Index) Replaces(old Index) bool {
	count := len(old.Columns)
	if !i.Valid || len(i.Columns) < count || !slices.Equal(i.Columns[:count], old.Columns) {
		return false
	}

	for position := range count {
		if i.findKeyOption(position) != old.findKeyOption(position) {
			return false
		}
	}

	hasSameExpressions := old.Expressions != "" && i.Expressions == old.Expressions
	if slices.Contains(old.Columns, "") && !hasSameExpressions {
		return false
	}

	hasSameCondition := old.Condition != "" && i.Condition == old.Condition
	if i.Partial && !hasSameCondition {
		return false
	}
	return i.supportsOperatorsOf(old)
}

// IsPlain reports whether it is a B-tree of all rows, on columns with their usual operators.
func (i Index) IsPlain() bool {
	hasOption := slices.ContainsFunc(i.KeyOptions, func(option string) bool { return option != "" })
	return i.isBTree() && !i.Partial && !hasOption && !slices.Contains(i.Columns, "")
}

func (i Index) findKeyOption(position int) string {
	if position >= len(i.KeyOptions) {
		return ""
	}
	return i.KeyOptions[position]
}

func (i Index) isBTree() bool { return cmp.Or(i.Method, "btree") == "btree" }

func (i Index) supportsOperatorsOf(old Index) bool {
	if i.isBTree() {
		return old.isBTree() || old.Method == "hash" || old.Method == "brin"
	}
	return i.Method == old.Method
}
