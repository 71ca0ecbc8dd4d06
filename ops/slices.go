package ops

import (
	"cmp"
	"slices"
)

// Map converts each item. It returns nil if there are no items.
func Map[A, B any](items []A, convert func(A) B) (results []B) {
	for _, item := range items {
		results = append(results, convert(item))
	}
	return results
}

// Filter returns nil if no item is kept.
func Filter[A any](items []A, keep func(A) bool) (kept []A) {
	for _, item := range items {
		if keep(item) {
			kept = append(kept, item)
		}
	}
	return kept
}

// Find returns the first item that matches, or the zero value.
func Find[A any](items []A, matches func(A) bool) (item A, isFound bool) {
	if i := slices.IndexFunc(items, matches); i >= 0 {
		return items[i], true
	}
	return item, false
}

// SortedUnique returns the items in order, and each of them once. It returns nil if there are no items.
func SortedUnique[A cmp.Ordered](items []A) []A {
	return slices.Compact(slices.Sorted(slices.Values(items)))
}

// AppendNew appends the items that the list does not have yet. It takes quadratic time, so it is for short lists.
func AppendNew[A comparable](list []A, items ...A) []A {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

// Subtract returns the items that are not among the unwanted ones, or nil.
func Subtract[A comparable](items, unwanted []A) []A {
	return Filter(items, func(item A) bool { return !slices.Contains(unwanted, item) })
}

// ContainsAny reports whether two lists have an item in common.
func ContainsAny[A comparable](items, wanted []A) bool {
	return slices.ContainsFunc(items, func(item A) bool { return slices.Contains(wanted, item) })
}

// IndexBy returns the items by their keys. Of those with the same key, it keeps the last.
func IndexBy[A any, K comparable](items []A, keyOf func(A) K) map[K]A {
	index := make(map[K]A, len(items))
	for _, item := range items {
		index[keyOf(item)] = item
	}
	return index
}

// NewSet returns a map that is true for each item.
func NewSet[A comparable](items []A) map[A]bool {
	set := make(map[A]bool, len(items))
	for _, item := range items {
		set[item] = true
	}
	return set
}
