package validator

import (
	"maps"
	"slices"
)

// BlockTypes returns the sorted names of all types of blocks that have a rule.
func BlockTypes() []string { return sortedTypes("blocks") }

// ElementTypes returns the sorted names of all types of elements that have a rule.
func ElementTypes() []string { return sortedTypes("elements") }

// InlineTypes returns the sorted names of all types that a section of rich text can contain.
func InlineTypes() []string { return sortedTypes("inline") }

// OnlySurface returns the only surface that allows a type of block, or "" if all surfaces allow it.
func OnlySurface(blockType string) Surface { return blockKitRules()["blocks"][blockType].onlySurface }

func sortedTypes(group string) []string { return slices.Sorted(maps.Keys(blockKitRules()[group])) }
