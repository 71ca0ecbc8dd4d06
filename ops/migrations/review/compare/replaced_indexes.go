package compare

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/catalog"
)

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
