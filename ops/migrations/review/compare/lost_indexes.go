package compare

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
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

// findLostForeignKeyIndexes returns the indexes with which recorded deletes find the rows that refer to a deleted one.
// Their plans do not show that search. The snapshot is the one after the migration.
func (s *Snapshot) findLostForeignKeyIndexes(pairs []tablePair) (lost []lint.LostIndex) {
	for _, pair := range pairs {
		for _, key := range pair.after.ListConstraints(catalog.ForeignKey) {
			serves := func(index catalog.Index) bool { return servesForeignKey(index, key) }
			index, hadIndex := ops.Find(pair.before.Indexes, serves)
			if !hadIndex || slices.ContainsFunc(pair.after.Indexes, serves) {
				continue
			}

			if referenced := key.ReferencedTable; s.hasRecordedDeletes(referenced, map[string]bool{}) {
				table := string(pair.after.Key)
				lost = append(lost, lint.LostIndex{Table: table, Name: index.Name, ReferencedTable: referenced})
			}
		}
	}
	return lost
}

func servesForeignKey(index catalog.Index, key catalog.Constraint) bool {
	first := index.Columns[0]
	hasAllReferences := !index.Partial || index.Condition == sqltree.QuoteIdentifier(first)+" IS NOT NULL"
	return index.Valid && hasAllReferences && slices.Contains(key.Columns, first)
}

// hasRecordedDeletes also follows ON DELETE CASCADE.
func (s *Snapshot) hasRecordedDeletes(table string, visited map[string]bool) bool {
	if visited[table] {
		return false
	}
	visited[table] = true

	deletes := func(use tableUse) bool { return use.deletes && use.IsRepeated() }
	cascades := func(c catalog.Constraint) bool {
		return c.OnDelete == "CASCADE" && s.hasRecordedDeletes(c.ReferencedTable, visited)
	}
	return slices.ContainsFunc(findTableUses(s.application.Workload, TableKey(table)), deletes) ||
		slices.ContainsFunc(s.relations[table].Constraints, cascades)
}

// findReplacedIndexes returns the keys of the dropped indexes whose work others do, as the catalogue or the plans show.
func (s *Snapshot) findReplacedIndexes(after *Snapshot, pairs []tablePair) (keys []string) {
	for _, pair := range pairs {
		for _, old := range pair.listDroppedIndexes() {
			replaces := func(i catalog.Index) bool { return i.Replaces(old) }
			if slices.ContainsFunc(pair.after.Indexes, replaces) || s.isReplacedInPlans(after, pair, old) {
				keys = append(keys, schema.RelationKey(pair.before.Schema, old.Name))
			}
		}
	}
	return keys
}

func (t tablePair) listDroppedIndexes() []catalog.Index {
	return ops.Filter(t.before.Indexes, func(old catalog.Index) bool {
		return !slices.ContainsFunc(t.after.Indexes, func(i catalog.Index) bool { return i.OID == old.OID })
	})
}

// isReplacedInPlans reports whether recorded statements used the index, and all of them get one that is as good. Plans
// without values show all uses only of a plain index.
func (s *Snapshot) isReplacedInPlans(after *Snapshot, pair tablePair, old catalog.Index) bool {
	if !old.IsPlain() || s.mayHaveUnplannedUses(after, pair, old) {
		return false
	}

	key := string(pair.before.Key)
	isUsed := false
	for i := range s.statements {
		present := after.filterScans(after.statements[i].scans, key)
		searchesWithoutIndex := func(read scan) bool {
			return after.judgeExtent(read) > matchingRows && read.hasColumn(read.filter, old.Columns[0], "")
		}
		if slices.ContainsFunc(present, searchesWithoutIndex) {
			return false
		}

		for _, read := range s.filterScans(s.statements[i].scans, key) {
			if read.index != old.Name || s.judgeExtent(read) == allRows {
				continue
			}

			isAsGood := func(other scan) bool { return after.isAsSelective(other, read, old) }
			if !slices.ContainsFunc(present, isAsGood) {
				return false
			}
			isUsed = true
		}
	}
	return isUsed
}

// isAsSelective reports whether a scan searches its index by all columns by which the old scan searched, and needs no
// new sort before a LIMIT.
func (s *Snapshot) isAsSelective(read, old scan, oldIndex catalog.Index) bool {
	needed := old.listSearchedColumns(oldIndex)
	if len(needed) == 0 || read.alias != old.alias || read.isLimited != old.isLimited {
		return false
	}

	return len(ops.Subtract(needed, read.listSearchedColumns(s.findIndex(read)))) == 0
}

// listSearchedColumns returns the leading columns of the index that the condition of the scan has.
func (s scan) listSearchedColumns(index catalog.Index) []string {
	for position, column := range index.Columns {
		if column == "" || !s.hasColumn(s.indexCondition, column, "") {
			return index.Columns[:position]
		}
	}
	return index.Columns
}

// mayHaveUnplannedUses reports whether a foreign key, code in the database or a statement without a plan may need the
// index.
func (s *Snapshot) mayHaveUnplannedUses(after *Snapshot, pair tablePair, old catalog.Index) bool {
	for _, key := range pair.after.ListConstraints(catalog.ForeignKey) {
		serves := func(index catalog.Index) bool { return servesForeignKey(index, key) }
		if serves(old) && !slices.ContainsFunc(pair.after.Indexes, serves) {
			return true
		}
	}

	name := pair.before.Name
	for object, code := range after.catalogue.Code {
		if object != name && probe.HasWord(code, name) {
			return true
		}
	}

	workload := s.application.Workload
	for i, statement := range workload.Statements {
		hasPlans := s.statements[i].hasPlan && after.statements[i].hasPlan
		if !hasPlans && statement.IsRepeated() && probe.HasWord(statement.Text, name) {
			return true
		}
	}
	return workload.countUnknownUses([]string{name}) > 0
}
