package schema

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// dropIndex also records an index that queries have used, so that later statements can replace it.
func (t *Table) dropIndex(name string) {
	if index, exists := t.Index(name); exists && index.UseCount > 0 {
		t.droppedIndexes = append(slices.Clone(t.droppedIndexes), index)
	}
	t.Indexes = cloneWithout(t.Indexes, func(i Index) bool { return i.Name == name })
}

// IsIndexReplaced reports whether the table of a dropped index now has one that serves the same queries. It finds the
// table under its present name.
func (s *State) IsIndexReplaced(indexKey string) bool {
	indexSchema, name := SplitKey(indexKey)
	for key, t := range s.Tables {
		dropped, isOfTable := ops.Find(t.droppedIndexes, func(i Index) bool { return i.Name == name })
		if tableSchema, _ := SplitKey(key); isOfTable && tableSchema == indexSchema {
			return slices.ContainsFunc(t.Indexes, func(i Index) bool { return i.Replaces(dropped) })
		}
	}
	return false
}

// predictKeyOption returns an element of Index.KeyOptions. Drizzle also names the default operator classes of a B-tree.
func predictKeyOption(method string, e *pg.IndexElem) string {
	class := sqltree.UnqualifiedName(e.GetOpclass())
	if method == "btree" && !strings.HasSuffix(class, "_pattern_ops") {
		class = ""
	}
	return strings.TrimSpace(class + " " + sqltree.UnqualifiedName(e.GetCollation()))
}
