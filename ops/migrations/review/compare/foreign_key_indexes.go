package compare

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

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
