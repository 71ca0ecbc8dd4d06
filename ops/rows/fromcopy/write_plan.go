package fromcopy

import (
	"context"
	"maps"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// WritePreview says what restoring rows would change.
type WritePreview struct {
	Tables            []relation.ChangedTable     // the rows that dbbot writes
	ReferencingTables []relation.ReferencingTable // other rows, which refer to those and change with them
	Skipped           []saved.SkippedRows

	Triggers relation.TriggerPlan
}

func (w WritePreview) TotalRows() int64 {
	rows := relation.SumChangedRows(w.Tables)
	for _, other := range w.ReferencingTables {
		rows += other.Rows
	}
	return rows
}

// writePlan has all that dbbot knows about a write before it changes anything.
type writePlan struct {
	catalog *relation.Catalog
	tables  []*tablePlan
	changes *relation.ChangeSet // of the rows that foreign keys change
	preview WritePreview

	openReferences []*openReferences
}

// tablePlan has the wanted rows of a table. The plan removes those that it skips.
type tablePlan struct {
	*wantedRows
	skippedRows map[string]int64 // by the MissingParent of SkippedRows

	conflict saved.SkippedRows // has only UniqueColumns and Holder

	newValues []hashedRow  // the rows that get values to which other planned rows may refer
	waits     []dependency // of rows on those that must first give up their unique values
	isChecked bool         // newValues and waits are complete
	isFinal   bool         // no further row will be skipped

	isNearlyEmpty bool // the live table, before the write
}

// planWrite only reads. It skips the rows that PostgreSQL would refuse, so that they do not stop the others.
func planWrite(ctx context.Context, c *relation.Catalog, wanted []*wantedRows) (*writePlan, error) {
	plan := &writePlan{catalog: c, changes: &relation.ChangeSet{}}
	for _, rows := range wanted {
		plan.tables = append(plan.tables, &tablePlan{wantedRows: rows, skippedRows: map[string]int64{}})
	}
	plan.removeEmptyTables()

	if err := plan.skipBlockedRows(ctx); err != nil {
		return nil, err
	}
	for _, t := range plan.tables {
		plan.preview.Skipped = append(plan.preview.Skipped, t.listSkippedRows()...)
	}
	plan.removeEmptyTables()

	for _, t := range plan.tables {
		plan.preview.Tables = append(plan.preview.Tables,
			relation.ChangedTable{Table: t.table.Name, Rows: t.countRows(relation.AllWrites)})
	}

	if err := plan.findRelatedRows(ctx); err != nil {
		return nil, err
	}
	if err := plan.planTriggers(ctx); err != nil {
		return nil, err
	}
	return plan, plan.changes.CheckNotReferenced(relation.TriggerEffect{})
}

func (w *writePlan) removeEmptyTables() {
	w.tables = ops.Filter(w.tables, func(t *tablePlan) bool { return t.kinds() != 0 })
}

// findTablePlans returns the plans for a table, for its partitions, or for the table of which it is a partition.
func (w *writePlan) findTablePlans(of *relation.Table) []*tablePlan {
	return ops.Filter(w.tables, func(t *tablePlan) bool { return t.table.RootOID == of.RootOID })
}

// skipRow reports whether the row was still planned. missingParent is that of SkippedRows.
func (t *tablePlan) skipRow(address relation.RowAddress, missingParent string) bool {
	group := t.findGroupOf(address)
	if group == nil {
		return false
	}

	t.skippedRows[missingParent]++
	return group.rows.Remove(address)
}

func (t *tablePlan) listSkippedRows() (skipped []saved.SkippedRows) {
	for _, parent := range slices.Sorted(maps.Keys(t.skippedRows)) {
		rows := saved.SkippedRows{MissingParent: parent}
		if parent == "" {
			rows = t.conflict
		}
		rows.ChangedTable = relation.ChangedTable{Table: t.table.Name, Rows: t.skippedRows[parent]}
		skipped = append(skipped, rows)
	}
	return skipped
}

// findRelatedRows finds the rows that foreign keys change when dbbot updates the planned ones.
func (w *writePlan) findRelatedRows(ctx context.Context) error {
	w.catalog.FindOwnRowsFilter = w.findOwnRowsFilter
	defer func() { w.catalog.FindOwnRowsFilter = nil }()

	for _, t := range w.tables {
		for _, group := range t.groups {
			if err := w.addRowsReferringTo(ctx, t, group); err != nil {
				return err
			}
		}
	}

	w.preview.ReferencingTables = w.changes.ReferencingTables()
	return nil
}

func (w *writePlan) addRowsReferringTo(ctx context.Context, t *tablePlan, group *writeGroup) error {
	if group.kind != relation.Updates || !ops.ContainsAny(group.columns, t.table.ReferencedColumns()) {
		return nil
	}

	for page := range relation.SplitIntoPages(group.rows.All(), relation.LinkPageRows) {
		keys, err := t.source.ReadKeys(ctx, page, t.table.KeyColumns)
		if err != nil {
			return err
		}

		parents := relation.RowGroup{Table: t.table, Keys: keys, Columns: group.columns}
		if err := w.changes.AddRelatedRows(ctx, w.catalog, parents); err != nil {
			return err
		}
	}
	return nil
}

// findOwnRowsFilter returns nil unless dbbot itself updates rows of the table.
func (w *writePlan) findOwnRowsFilter(of *relation.Table) relation.OwnRowsFilter {
	plan, isFound := ops.Find(w.tables, func(t *tablePlan) bool {
		return t.table == of && t.kinds()&relation.Updates != 0
	})
	if !isFound {
		return nil
	}
	return plan.omitOwnRows
}

// omitOwnRows returns the keys of the referring rows that their foreign key still concerns after dbbot's own write.
func (t *tablePlan) omitOwnRows(
	ctx context.Context, referring relation.ReferringRows, keys []string,
) ([]string, error) {
	addresses, err := t.source.FindAddresses(ctx, keys)
	if err != nil {
		return nil, err
	}

	return ops.Filter(keys, func(key string) bool {
		group := t.findGroupOf(addresses[key])
		if group == nil {
			return true
		}

		keepsReference := !ops.ContainsAny(group.columns, referring.ForeignKey.Columns)
		return keepsReference && referring.Action().Refuses()
	}), nil
}

// tableEvents returns what happens to each table that dbbot or a foreign key writes.
func (w *writePlan) tableEvents() []relation.TableEvent {
	return append(ops.Map(w.tables, (*tablePlan).tableEvent), w.changes.TableEvents()...)
}

func (t *tablePlan) tableEvent() relation.TableEvent {
	event := relation.TableEvent{Table: t.table, Kinds: t.kinds()}
	for _, group := range t.groups {
		if group.kind == relation.Updates && group.rows.Count > 0 {
			event.Columns = append(event.Columns, ops.Subtract(group.columns, event.Columns)...)
		}
	}
	return event
}

func (w *writePlan) planTriggers(ctx context.Context) (err error) {
	w.preview.Triggers, err = relation.PlanTriggers(ctx, w.catalog, w.tableEvents())
	return err
}
