package fromcopy

import (
	"cmp"
	"context"
	"hash/maphash"
	"iter"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// A row may need another planned row: its parent, or the row that has its unique value now. If dbbot skips that row, it
// must skip this one too. It checks parents first, so it can usually decide at once. Only tables that refer to
// themselves or to each other leave references open.

// hashedRow is a row with the hash of the values in one end of a foreign key. If two hashes collide, dbbot plans a row
// without its parent, and PostgreSQL refuses the whole write.
type hashedRow struct {
	hash    uint64
	address relation.RowAddress
}

var hashSeed = maphash.MakeSeed()

// hashReferencedValues returns the same hash for values that are equal in some columns of the parent table.
func hashReferencedValues(parent *relation.Table, columns, values []string) uint64 {
	var hash maphash.Hash
	hash.SetSeed(hashSeed)
	for i, name := range columns {
		value := values[i]
		if parent.FindColumn(name).IgnoresCase {
			value = strings.ToLower(value)
		}
		maphash.WriteComparable(&hash, [2]string{name, value})
	}
	return hash.Sum64()
}

// openReferences is the rows of a table that lack their parent by one foreign key, while that parent may be planned.
type openReferences struct {
	child  *tablePlan
	parent *relation.Table
	rows   []hashedRow
}

// dependency is a row that can only be written together with another one.
type dependency struct{ row, needed relation.RowAddress }

// dependencyList has the dependencies of rows of one table that have the same cause.
type dependencyList struct {
	table         *tablePlan
	missingParent string       // see SkippedRows
	dependencies  []dependency // in the order of the needed rows
}

// skipBlockedRows skips the rows whose obstacle no planned row removes, and all rows that depend on skipped ones.
func (w *writePlan) skipBlockedRows(ctx context.Context) error {
	var totalRows int64
	for _, t := range w.tables {
		totalRows += countRowsOfGroups(t.selectConstrainedGroups())
	}
	w.catalog.Progress.BeginPhase(relation.CheckingPhase, totalRows)

	ordered, err := w.orderParentsFirst(ctx)
	if err != nil {
		return err
	}

	for _, t := range ordered {
		if err := w.checkConstraints(ctx, t); err != nil {
			return err
		}
		slices.SortFunc(t.newValues, func(a, b hashedRow) int { return cmp.Compare(a.hash, b.hash) })
		t.isChecked = true

		if !slices.ContainsFunc(w.openReferences, w.awaitsUncheckedTable) {
			w.closeReferences()
		}
	}

	for _, t := range w.tables {
		t.newValues = nil
	}
	return nil
}

// orderParentsFirst returns the tables so that each follows those to which it refers, except in cycles.
func (w *writePlan) orderParentsFirst(ctx context.Context) (ordered []*tablePlan, _ error) {
	parents := map[*tablePlan][]*tablePlan{}
	for _, t := range w.tables {
		for _, f := range t.table.References {
			parent, err := w.catalog.ReadTable(ctx, f.Parent)
			if err != nil {
				return nil, err
			}
			parents[t] = append(parents[t], w.findTablePlans(parent)...)
		}
	}

	isVisited := map[*tablePlan]bool{}
	var visit func(tables []*tablePlan)
	visit = func(tables []*tablePlan) {
		for _, t := range tables {
			if !isVisited[t] {
				isVisited[t] = true
				visit(parents[t])
				ordered = append(ordered, t)
			}
		}
	}

	visit(w.tables)
	return ordered, nil
}

func (w *writePlan) awaitsUncheckedTable(references *openReferences) bool {
	isUnchecked := func(t *tablePlan) bool { return !t.isChecked }
	return slices.ContainsFunc(w.findTablePlans(references.parent), isUnchecked)
}

// addMissingParents skips the rows whose parent will not return, or leaves that open if it is not known yet.
func (w *writePlan) addMissingParents(references *openReferences, rows []hashedRow) {
	parentPlans := w.findTablePlans(references.parent)
	isOpen := slices.ContainsFunc(parentPlans, func(t *tablePlan) bool { return !t.isFinal })
	if !isOpen {
		references.skipOrphans(parentPlans, rows)
		return
	}

	if len(references.rows) == 0 && len(rows) > 0 {
		w.openReferences = append(w.openReferences, references)
	}
	references.rows = append(references.rows, rows...)
}

// skipOrphans skips those of the rows whose parent is not planned.
func (o *openReferences) skipOrphans(parentPlans []*tablePlan, rows []hashedRow) {
	for _, row := range rows {
		if _, isPlanned := findPlannedParent(parentPlans, row.hash); !isPlanned {
			o.child.skipRow(row.address, o.parent.Name)
		}
	}
}

// findPlannedParent finds the row that gets the values with this hash, unless dbbot skips it.
func findPlannedParent(parentPlans []*tablePlan, hash uint64) (_ relation.RowAddress, isPlanned bool) {
	compareHash := func(row hashedRow, hash uint64) int { return cmp.Compare(row.hash, hash) }
	for _, t := range parentPlans {
		i, isFound := slices.BinarySearchFunc(t.newValues, hash, compareHash)
		if isFound && t.findGroupOf(t.newValues[i].address) != nil {
			return t.newValues[i].address, true
		}
	}
	return relation.RowAddress{}, false
}

// closeReferences decides about all rows of the checked tables.
func (w *writePlan) closeReferences() {
	for _, references := range w.openReferences {
		references.skipOrphans(w.findTablePlans(references.parent), references.rows)
	}

	open := ops.Filter(w.tables, func(t *tablePlan) bool { return t.isChecked && !t.isFinal })
	hasSkippedRows := slices.ContainsFunc(open, func(t *tablePlan) bool { return len(t.skippedRows) > 0 })
	if hasSkippedRows {
		w.skipDependentRows(w.listDependencies(open))
	}

	w.openReferences = nil
	for _, t := range open {
		t.isFinal = true
	}
}

// listDependencies returns the waits of some tables, and the open references. A row whose parent is skipped needs the
// zero address, which is never planned.
func (w *writePlan) listDependencies(tables []*tablePlan) (lists []dependencyList) {
	for _, t := range tables {
		lists = append(lists, dependencyList{table: t, dependencies: t.waits})
	}

	for _, references := range w.openReferences {
		parentPlans := w.findTablePlans(references.parent)
		dependencies := make([]dependency, len(references.rows))
		for i, row := range references.rows {
			parent, _ := findPlannedParent(parentPlans, row.hash)
			dependencies[i] = dependency{row: row.address, needed: parent}
		}

		references.rows = nil
		lists = append(lists, dependencyList{references.child, references.parent.Name, dependencies})
	}

	for _, list := range lists {
		slices.SortFunc(list.dependencies, func(a, b dependency) int { return a.needed.Compare(b.needed) })
	}
	return lists
}

// skipDependentRows skips the rows that need a skipped row, then those that need these, and so on.
func (w *writePlan) skipDependentRows(lists []dependencyList) {
	var skipped []relation.RowAddress
	skipRowOf := func(list dependencyList, d dependency) {
		if list.table.skipRow(d.row, list.missingParent) {
			skipped = append(skipped, d.row)
		}
	}

	for _, list := range lists {
		for _, d := range list.dependencies {
			if !w.isPlanned(d.needed) {
				skipRowOf(list, d)
			}
		}
	}

	neededOf := func(d dependency) relation.RowAddress { return d.needed }
	for ; len(skipped) > 0; skipped = skipped[1:] {
		for _, list := range lists {
			for _, d := range selectDependencies(list.dependencies, neededOf, skipped[0]) {
				skipRowOf(list, d)
			}
		}
	}
}

func (w *writePlan) isPlanned(address relation.RowAddress) bool {
	return slices.ContainsFunc(w.tables, func(t *tablePlan) bool { return t.findGroupOf(address) != nil })
}

// selectDependencies returns the dependencies that have an address at one end. They must be sorted by that end.
func selectDependencies(
	sorted []dependency, endOf func(dependency) relation.RowAddress, address relation.RowAddress,
) []dependency {
	first, _ := slices.BinarySearchFunc(sorted, address, func(d dependency, address relation.RowAddress) int {
		return endOf(d).Compare(address)
	})

	end := first
	for end < len(sorted) && endOf(sorted[end]) == address {
		end++
	}
	return sorted[first:end]
}

// rowsInOrder yields each planned row after those that must first give up their unique values.
func (t *tablePlan) rowsInOrder() iter.Seq[wantedRow] {
	if len(t.waits) == 0 {
		return rowsOfGroups(t.groups)
	}

	slices.SortFunc(t.waits, func(a, b dependency) int { return a.row.Compare(b.row) })
	return func(yield func(wantedRow) bool) {
		var visited relation.AddressSet
		for row := range rowsOfGroups(t.groups) {
			if !t.yieldAfterNeededRows(row.address, &visited, yield) {
				return
			}
		}
	}
}

// yieldAfterNeededRows does not recurse, because a chain of waits can be as long as the table.
func (t *tablePlan) yieldAfterNeededRows(
	address relation.RowAddress, visited *relation.AddressSet, yield func(wantedRow) bool,
) bool {
	type step struct {
		address relation.RowAddress
		isReady bool // all rows that it needs are yielded
	}
	rowOf := func(d dependency) relation.RowAddress { return d.row }

	for stack := []step{{address: address}}; len(stack) > 0; {
		next := stack[len(stack)-1]
		stack = stack[:len(stack)-1]

		if next.isReady && !yield(wantedRow{t.findGroupOf(next.address), next.address}) {
			return false
		}
		if !visited.Add(next.address) {
			continue
		}

		stack = append(stack, step{address: next.address, isReady: true})
		for _, d := range selectDependencies(t.waits, rowOf, next.address) {
			stack = append(stack, step{address: d.needed})
		}
	}
	return true
}
