package fromcopy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// WritePreview says what restoring rows would change.
type WritePreview struct {
	Tables            []relation.ChangedTable     // the rows that dbbot writes
	RemovedRows       int64                       // among them, those that it deletes
	ReferencingTables []relation.ReferencingTable // other rows, which refer to those and change with them
	Skipped           []saved.SkippedRows

	DisabledTriggers []string
	RunningTriggers  []string // of tables that the role does not own, and whose triggers it cannot disable
	TriggerEffect    relation.TriggerEffect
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

	isNearlyEmpty      bool // the live table, before the write
	isWrittenAsReplica bool // so the triggers do not run, although the role does not own the table
}

// comparisonTimeout limits each query of a plan that compares rows.
const comparisonTimeout = 2 * time.Minute

// withComparisonTimeout gives a preview more time than counting needs, because no condition can make it faster.
func withComparisonTimeout[T any](
	preview func(context.Context, *relation.Catalog) (T, error),
) func(context.Context, *pgx.Conn) (T, error) {
	return func(ctx context.Context, tx *pgx.Conn) (result T, err error) {
		timeoutSQL := fmt.Sprint("SET LOCAL statement_timeout = ", comparisonTimeout.Milliseconds())
		if err := connect.ExecScript(ctx, tx, relation.ExactTextSQL, timeoutSQL); err != nil {
			return result, err
		}

		result, err = preview(ctx, relation.NewCatalog(tx, relation.MaxRows))
		if connect.SQLState(err) == pgerrcode.QueryCanceled {
			err = &ops.Error{Message: "dbbot could not compare the rows in time.", Hint: "Try again when the database has less load.", Cause: err}
		}
		return result, err
	}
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
		plan.preview.RemovedRows += t.countRows(relation.Deletes)
	}

	if err := plan.findRelatedRows(ctx); err != nil {
		return nil, err
	}
	if err := plan.findTriggers(ctx); err != nil {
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

// findRelatedRows finds the rows that foreign keys change when dbbot deletes or updates the planned ones.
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
	referenced := t.table.ReferencedColumns()
	removesParents := group.kind == relation.Deletes && len(referenced) > 0
	changesParents := group.kind == relation.Updates && ops.ContainsAny(group.columns, referenced)
	if !removesParents && !changesParents {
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

// findOwnRowsFilter returns nil unless dbbot itself deletes or updates rows of the table.
func (w *writePlan) findOwnRowsFilter(of *relation.Table) relation.OwnRowsFilter {
	plan, isFound := ops.Find(w.tables, func(t *tablePlan) bool {
		return t.table == of && t.kinds()&(relation.Deletes|relation.Updates) != 0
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

		keepsReference := group.kind == relation.Updates &&
			!ops.ContainsAny(group.columns, referring.ForeignKey.Columns)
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

func (w *writePlan) findTriggers(ctx context.Context) error {
	if err := w.chooseTablesWrittenAsReplica(ctx); err != nil {
		return err
	}

	var withRunningTriggers []relation.TableEvent
	for _, event := range w.tableEvents() {
		isReplica := slices.ContainsFunc(w.tables, func(t *tablePlan) bool {
			return t.isWrittenAsReplica && t.table.OID == event.Table.OID
		})
		if !event.Table.IsOwned && !isReplica {
			withRunningTriggers = append(withRunningTriggers, event)
			continue
		}
		for _, trigger := range event.Table.Triggers {
			if trigger.RunsFor(event) {
				w.preview.DisabledTriggers = append(w.preview.DisabledTriggers, trigger.Name)
			}
		}
	}
	w.preview.DisabledTriggers = ops.SortedUnique(w.preview.DisabledTriggers)

	running, err := relation.SearchTriggers(ctx, w.catalog, withRunningTriggers, "")
	if err != nil {
		return err
	}
	w.preview.RunningTriggers = ops.SortedUnique(running.Names)
	w.preview.TriggerEffect = running.UnsavedEffect()
	return nil
}
