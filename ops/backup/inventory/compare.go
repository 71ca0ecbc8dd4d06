package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// maxDifferences limits the number of sentences, since more of them would not help a reader.
const maxDifferences = 30

// Compare returns one sentence for each difference between a backup and the restored database. Sequences may be ahead,
// since nobody stops them while a dump begins. Versions of extensions may differ, because a dump contains none. Hashes
// and digests are compared if both sides have them, and row counts if the backup has them. Tables in excludedTables, by schema
// and name, are not compared.
func Compare(want, got backup.Inventory, excludedTables ...[2]string) []string {
	var c comparison
	c.compareTables(want, got, excludedTables)
	if want.ListingError == "" && got.ListingError == "" {
		c.compareSequences(want, got)
		c.compareExtensions(want, got)
		c.compareObjectCountsAndDigests(want, got)
	}
	if want.LargeObjects != got.LargeObjects {
		c.addDifference("There are %s instead of %d.", ops.FormatCount(int(got.LargeObjects), "large object"), want.LargeObjects)
	}
	if n := len(c.differences) - maxDifferences; n > 0 {
		c.differences = append(c.differences[:maxDifferences], fmt.Sprintf("And %s more.", ops.FormatCount(n, "difference")))
	}
	return c.differences
}

type comparison struct{ differences []string }

func (c *comparison) addDifference(format string, args ...any) {
	c.differences = append(c.differences, fmt.Sprintf(format, args...))
}

func (c *comparison) compareTables(want, got backup.Inventory, excludedTables [][2]string) {
	found := ops.IndexBy(got.Tables, func(t backup.Table) string { return qualifiedName(t.Schema, t.Name) })
	wantContents, gotContents := sumHashes(want.Tables), sumHashes(got.Tables)
	hasEqualTotal := partitionsWithEqualParentTotal(want.Tables, got.Tables)
	isExcluded := func(name string) bool {
		return slices.ContainsFunc(excludedTables, func(t [2]string) bool { return qualifiedName(t[0], t[1]) == name })
	}
	for _, w := range want.Tables {
		name := qualifiedName(w.Schema, w.Name)
		g, exists := found[name]
		delete(found, name)
		switch {
		case isExcluded(name):
		case !exists:
			c.addDifference("Table %s is missing.", name)
		case w.CountError != "" || hasEqualTotal[name]:
		case g.CountError != "":
			c.addDifference("The rows of table %s could not be counted: %s.", name, strings.TrimSuffix(ops.RedactedExcerpt(g.CountError), "."))
		case g.Rows != w.Rows:
			c.addDifference("Table %s has %s instead of %d.", name, ops.FormatCount(int(g.Rows), "row"), w.Rows)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(wantContents)) {
		w, g := wantContents[name], gotContents[name]
		if w.isComparableWith(g) && w.written.Cmp(g.written) != 0 && !isExcluded(name) {
			c.addDifference("Table %s has the right number of rows, but not the same ones.", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		c.addDifference("Table %s is not in the backup.", name)
	}
}

// partitionsWithEqualParentTotal names the partitions of all partitioned tables that have the same total number of rows
// on both sides. Their single row counts may differ: PostgreSQL distributes rows by a hash of an enum's value, whose
// internal number is different in each database.
func partitionsWithEqualParentTotal(want, got []backup.Table) map[string]bool {
	roots := map[string]string{} // the backup's own tables may lack PartitionRoot if an older version of dbbot took it
	missingRows := map[string]int64{}
	for _, t := range slices.Concat(want, got) {
		if t.PartitionRoot != "" {
			roots[qualifiedName(t.Schema, t.Name)] = t.PartitionRoot
		}
	}
	for _, t := range want {
		missingRows[roots[qualifiedName(t.Schema, t.Name)]] += t.Rows
	}
	for _, t := range got {
		missingRows[roots[qualifiedName(t.Schema, t.Name)]] -= t.Rows
	}
	hasEqualTotal := map[string]bool{}
	for name, root := range roots {
		hasEqualTotal[name] = missingRows[root] == 0
	}
	return hasEqualTotal
}

func (c *comparison) compareSequences(want, got backup.Inventory) {
	found := ops.IndexBy(got.Sequences, func(s backup.Sequence) string { return qualifiedName(s.Schema, s.Name) })
	for _, w := range want.Sequences {
		name := qualifiedName(w.Schema, w.Name)
		g, exists := found[name]
		delete(found, name)
		if !exists {
			c.addDifference("Sequence %s is missing.", name)
			continue
		}
		isUnused := g.Last == w.Last && w.Called && !g.Called
		isBehind := g.Last < w.Last
		if w.Increment < 0 {
			isBehind = g.Last > w.Last
		}
		if isUnused || isBehind {
			c.addDifference("Sequence %s is at %d instead of %d, and would repeat numbers.", name, g.Last, w.Last)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		c.addDifference("Sequence %s is not in the backup.", name)
	}
}

func (c *comparison) compareExtensions(want, got backup.Inventory) {
	found := ops.IndexBy(got.Extensions, func(e backup.Extension) string { return e.Name })
	for _, w := range want.Extensions {
		if _, ok := found[w.Name]; !ok {
			c.addDifference("Extension %s is missing.", ops.PrintableName(w.Name))
		}
	}
}

func (c *comparison) compareObjectCountsAndDigests(want, got backup.Inventory) {
	kinds := map[string]int{}
	maps.Copy(kinds, want.ObjectCounts)
	maps.Copy(kinds, got.ObjectCounts)
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		wantCount, gotCount := want.ObjectCounts[kind], got.ObjectCounts[kind]
		wantDigest, gotDigest := want.ObjectDigests[kind], got.ObjectDigests[kind]
		isComparable := len(wantDigest) == len(gotDigest) // the length changes when dbbot computes a digest differently
		switch {
		case wantCount != gotCount && gotCount == 1:
			c.addDifference("There is 1 %s instead of %d.", kind, wantCount)
		case wantCount != gotCount:
			c.addDifference("There are %d %s instead of %d.", gotCount, pluralize(kind), wantCount)
		case isComparable && wantDigest != gotDigest:
			c.addDifference("The number of %s is right, but some definitions differ.", pluralize(kind))
		}
	}
}

// irregularPlurals has the kinds of objects whose plural is not formed by adding an s.
var irregularPlurals = map[string]string{
	"index": "indexes", "policy": "policies", "statistics": "statistics", "operator class": "operator classes",
	"operator family": "operator families", "text search dictionary": "text search dictionaries",
}

func pluralize(kind string) string { return cmp.Or(irregularPlurals[kind], kind+"s") }

func qualifiedName(schema, name string) string {
	return ops.PrintableName(schema) + "." + ops.PrintableName(name)
}
