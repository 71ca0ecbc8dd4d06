package fromcopy

import (
	"hash/maphash"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// Many applications save a list by deleting its rows and inserting them again with new keys. The old rows then look
// missing, and restoring them would double them. But nearly every table has new rows, so their number alone is no
// warning. A missing row counts as recreated if a new row has its values, and no other row of the copy has them.

// maxContentHashes limits each list of a contentMatcher to 8 MB.
const maxContentHashes = maxCopiedRows

// listContentColumns returns the columns that a row keeps if the application inserts it again. It returns nil if the
// live table cannot have the same values twice.
func (t *tablePair) listContentColumns() []string {
	columns := ops.Filter(t.columns, func(name string) bool { return !isSetAtInsert(t.live, name) })
	isEnforced := func(index relation.UniqueIndex) bool {
		return index.PredicateSQL == "true" && relation.ContainsAll(columns, index.Columns)
	}
	if relation.ContainsAll(columns, t.live.KeyColumns) || slices.ContainsFunc(t.live.UniqueIndexes, isEnforced) {
		return nil
	}
	return columns
}

// isSetAtInsert reports whether a column gets another value each time the same row is inserted.
func isSetAtInsert(t *relation.Table, name string) bool {
	column := t.FindColumn(name)
	isReference := func(f relation.ForeignKey) bool { return slices.Contains(f.Columns, name) }
	isOwnIndex := func(index relation.UniqueIndex) bool { return slices.Equal(index.Columns, []string{name}) }

	switch {
	case slices.ContainsFunc(t.References, isReference):
		return false
	case slices.Contains(t.KeyColumns, name), isCreationTime(column), isActivityTime(column):
		return true
	}
	return column.HasDefault && slices.ContainsFunc(t.UniqueIndexes, isOwnIndex)
}

// contentMatcher finds the recreated rows of a table, by the hashes that its comparison reads anyway.
type contentMatcher struct {
	positions []int // of the content columns among the short hashes; empty if values are not compared
	seed      maphash.Seed

	// These have a hash for each row.
	missing []uint64 // of the copy, if they are selected
	others  []uint64 // of the copy
	added   []uint64 // of the live table
}

func (t *tablePair) newContentMatcher() *contentMatcher {
	hashed := t.listHashedColumns()
	positions := ops.Map(t.contentColumns, func(name string) int { return slices.Index(hashed, name) })
	return &contentMatcher{positions: positions, seed: maphash.MakeSeed()}
}

// appendHash leaves a full list as it is.
func (c *contentMatcher) appendHash(hashes []uint64, row rowDigest) []uint64 {
	if len(c.positions) == 0 || len(hashes) == maxContentHashes {
		return hashes
	}

	var hash maphash.Hash
	hash.SetSeed(c.seed)
	for _, position := range c.positions {
		_, _ = hash.Write(row.shortHashAt(position)) // it never fails
	}
	return append(hashes, hash.Sum64())
}

func (c *contentMatcher) addNewRow(row rowDigest) { c.added = c.appendHash(c.added, row) }

func (c *contentMatcher) addCopiedRow(row rowDigest, isMissing bool) {
	if isMissing {
		c.missing = c.appendHash(c.missing, row)
	} else {
		c.others = c.appendHash(c.others, row)
	}
}

func (c *contentMatcher) countRecreatedRows() (recreated int64) {
	if len(c.missing) == 0 || len(c.added) == 0 {
		return 0
	}

	all := slices.Concat(c.others, c.missing)
	slices.Sort(all)
	slices.Sort(c.added)

	for _, hash := range c.missing {
		first, _ := slices.BinarySearch(all, hash)
		isCommon := first+1 < len(all) && all[first+1] == hash
		if _, isAdded := slices.BinarySearch(c.added, hash); isAdded && !isCommon {
			recreated++
		}
	}
	return recreated
}
