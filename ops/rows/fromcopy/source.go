package fromcopy

import (
	"iter"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// wantedRows is the rows that a table should get from a source.
type wantedRows struct {
	table   *relation.Table
	columns []string // that dbbot writes; other columns keep their values, and get their default in new rows
	source  relation.RowSource

	groups       []*writeGroup
	groupsByName map[string]*writeGroup
}

// writeGroup is the rows of a source that need the same kind of write.
type writeGroup struct {
	kind    relation.WriteKinds
	columns []string // that get other values
	rows    relation.AddressSet
}

// wantedRow is one row of a writeGroup.
type wantedRow struct {
	*writeGroup
	address relation.RowAddress
}

func listAddresses(rows []wantedRow) []relation.RowAddress {
	return ops.Map(rows, func(row wantedRow) relation.RowAddress { return row.address })
}

// findOrAddGroup returns the group for a kind of write to some columns.
func (w *wantedRows) findOrAddGroup(kind relation.WriteKinds, columns []string) *writeGroup {
	name := string(rune(kind)) + strings.Join(columns, "\x00")
	if group := w.groupsByName[name]; group != nil {
		return group
	}

	group := &writeGroup{kind: kind, columns: slices.Clone(columns)}
	if w.groupsByName == nil {
		w.groupsByName = map[string]*writeGroup{}
	}
	w.groupsByName[name] = group
	w.groups = append(w.groups, group)
	return group
}

// findGroupOf returns nil if dbbot does not write the row.
func (w *wantedRows) findGroupOf(address relation.RowAddress) *writeGroup {
	group, _ := ops.Find(w.groups, func(g *writeGroup) bool { return g.rows.Has(address) })
	return group
}

// countRows counts the rows that need one of some kinds of write.
func (w *wantedRows) countRows(kinds relation.WriteKinds) int64 {
	return countRowsOfGroups(ops.Filter(w.groups, func(g *writeGroup) bool { return g.kind&kinds != 0 }))
}

func countRowsOfGroups(groups []*writeGroup) (count int64) {
	for _, group := range groups {
		count += int64(group.rows.Count)
	}
	return count
}

// kinds returns all kinds of write that some row needs.
func (w *wantedRows) kinds() (kinds relation.WriteKinds) {
	for _, group := range w.groups {
		if group.rows.Count > 0 {
			kinds |= group.kind
		}
	}
	return kinds
}

// rowsOfGroups yields the rows of one group after the other.
func rowsOfGroups(groups []*writeGroup) iter.Seq[wantedRow] {
	return func(yield func(wantedRow) bool) {
		for _, group := range groups {
			for address := range group.rows.All() {
				if !yield(wantedRow{group, address}) {
					return
				}
			}
		}
	}
}
