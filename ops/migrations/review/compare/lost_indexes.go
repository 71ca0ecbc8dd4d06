package compare

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// scanExtent says how much of its table a scan may read. A greater value is worse.
type scanExtent int

const (
	matchingRows scanExtent = iota
	manyRows                // it filters a partial index, or the rows in the order of an index until a LIMIT has enough
	allRows
)

func (s *Snapshot) judgeExtent(read scan) scanExtent {
	index := s.findIndex(read)
	if read.indexCondition != "" && len(index.Columns) > 0 {
		first := index.Columns[0]
		if index.Method != "btree" || first == "" || read.hasColumn(read.indexCondition, first, "") {
			return matchingRows
		}
	}

	skipsRows := read.filter != "" || read.indexCondition != ""
	switch {
	case !read.isLimited && !index.Partial:
		return allRows
	case !skipsRows:
		return matchingRows
	case read.index != "":
		return manyRows
	}
	return allRows
}

func (s *Snapshot) sumExtents(scans []scan) (sum scanExtent) {
	for _, read := range scans {
		sum += s.judgeExtent(read)
	}
	return sum
}

// findLostIndexes compares the plans of the recorded statements. A plan must be worse as a whole, because a join of
// all rows can begin with either table.
func (s *Snapshot) findLostIndexes(after *Snapshot, pairs []tablePair) (lost []lint.LostIndex) {
	var uses []lint.LostIndex
	for i := range s.statements {
		old, present := s.statements[i].scans, after.statements[i].scans
		if after.sumExtents(present) > s.sumExtents(old) {
			uses = append(uses, s.listIndexesLostByPlan(after, old, present)...)
		}
	}

	identify := func(l lint.LostIndex) Object { return Object{TableKey(l.Table), l.Name} }
	for _, group := range ops.GroupBy(uses, identify) {
		certain := ops.Filter(group, func(l lint.LostIndex) bool { return l.PartialName == "" })
		if len(certain) > 0 {
			group = certain
		}
		group[0].StatementCount = len(group)
		lost = append(lost, group[0])
	}

	for _, ofKey := range after.findLostForeignKeyIndexes(pairs) {
		isSame := func(l lint.LostIndex) bool { return l.Table == ofKey.Table && l.Name == ofKey.Name }
		if i := slices.IndexFunc(lost, isSame); i < 0 {
			lost = append(lost, ofKey)
		} else if lost[i].PartialName != "" {
			lost[i] = ofKey
		}
	}
	return lost
}

// listIndexesLostByPlan returns at most one index for each table, which stands for those of all its partitions.
func (s *Snapshot) listIndexesLostByPlan(after *Snapshot, old, present []scan) (lost []lint.LostIndex) {
	for _, scans := range ops.GroupBy(old, func(read scan) string { return s.findRootTable(read.relation) }) {
		key := s.findRootTable(scans[0].relation)
		presentScans := after.filterScans(present, key)

		read, isLost := ops.Find(scans, func(read scan) bool {
			oid := s.findIndex(read).OID
			isSame := func(i catalog.Index) bool { return i.OID == oid }
			isGone := oid != 0 && !slices.ContainsFunc(after.relations[read.relation].Indexes, isSame)
			return isGone && s.judgeExtent(read) < allRows
		})
		if !isLost || after.sumExtents(presentScans) <= s.sumExtents(scans) {
			continue
		}

		index := s.findIndex(read)
		partial := after.findUnprovenReplacement(index, presentScans)
		lost = append(lost, lint.LostIndex{Table: key, Name: index.Name, PartialName: partial})
	}
	return lost
}

// findUnprovenReplacement returns a partial index that may serve the statement with its real values, or "".
func (s *Snapshot) findUnprovenReplacement(lost catalog.Index, scans []scan) string {
	for _, read := range scans {
		isIgnored := func(column string) bool { return !read.hasColumn(read.filter, column, "") }

		for _, index := range s.relations[read.relation].Indexes {
			columns := sqltree.ReferencedColumns(sqltree.ParseExpression(index.Condition))
			isSimilar := index.Columns[0] == lost.Columns[0] || slices.Contains(columns, lost.Columns[0])
			if index.Partial && isSimilar && !slices.ContainsFunc(columns, isIgnored) {
				return index.Name
			}
		}
	}
	return ""
}
