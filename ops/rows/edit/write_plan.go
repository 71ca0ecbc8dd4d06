package edit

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
)

// WritePreview says what restoring rows would change.
type WritePreview struct {
	Tables            []ChangedTable     // the rows that dbbot writes
	RemovedRows       int64              // among them, those that it deletes
	ReferencingTables []ReferencingTable // other rows, which refer to those and change with them
	Skipped           []SkippedRows

	DisabledTriggers []string
	RunningTriggers  []string // of tables that the role does not own, and whose triggers it cannot disable
	TriggerEffect    TriggerEffect
}

func (w WritePreview) TotalRows() int64 {
	rows := SumChangedRows(w.Tables)
	for _, other := range w.ReferencingTables {
		rows += other.Rows
	}
	return rows
}

// SkippedRows is rows that cannot be restored.
type SkippedRows struct {
	ChangedTable
	MissingParent string // the table of the missing rows to which they refer; empty if other rows have their unique values

	// These describe the first conflict of unique values, if there is one.
	UniqueColumns string // with commas between them
	Holder        string // the key of the row that has the value: "id = 7". It is empty if it may identify a person
}

// writePlan has all that dbbot knows about a write before it changes anything.
type writePlan struct {
	catalog *catalog
	tables  []*tablePlan
	changes *changeSet // of the rows that foreign keys change
	preview WritePreview

	openReferences []*openReferences
}

// tablePlan has the wanted rows of a table. The plan removes those that it skips.
type tablePlan struct {
	*wantedRows
	skippedRows map[string]int64 // by the MissingParent of SkippedRows

	conflict SkippedRows // has only UniqueColumns and Holder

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
func withComparisonTimeout[T any](preview func(context.Context, *catalog) (T, error)) func(context.Context, *pgx.Conn) (T, error) {
	return func(ctx context.Context, tx *pgx.Conn) (result T, err error) {
		if err := connect.ExecScript(ctx, tx, exactTextSQL, fmt.Sprint("SET LOCAL statement_timeout = ", comparisonTimeout.Milliseconds())); err != nil {
			return result, err
		}

		result, err = preview(ctx, newCatalog(tx, MaxRows))
		if connect.SQLState(err) == pgerrcode.QueryCanceled {
			err = &ops.Error{Message: "dbbot could not compare the rows in time.", Hint: "Try again when the database has less load.", Cause: err}
		}
		return result, err
	}
}

// planWrite only reads. It skips the rows that PostgreSQL would refuse, so that they do not stop the others.
func planWrite(ctx context.Context, c *catalog, wanted []*wantedRows) (*writePlan, error) {
	plan := &writePlan{catalog: c, changes: &changeSet{}}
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
		plan.preview.Tables = append(plan.preview.Tables, ChangedTable{t.table.Name, t.countRows(allWrites)})
		plan.preview.RemovedRows += t.countRows(deletes)
	}

	if err := plan.findRelatedRows(ctx); err != nil {
		return nil, err
	}
	if err := plan.findTriggers(ctx); err != nil {
		return nil, err
	}
	return plan, plan.changes.checkNotReferenced(TriggerEffect{})
}

func (w *writePlan) removeEmptyTables() {
	w.tables = ops.Filter(w.tables, func(t *tablePlan) bool { return t.kinds() != 0 })
}

// findTablePlans returns the plans for a table, for its partitions, or for the table of which it is a partition.
func (w *writePlan) findTablePlans(of *table) []*tablePlan {
	return ops.Filter(w.tables, func(t *tablePlan) bool { return t.table.RootOID == of.RootOID })
}

// skipRow reports whether the row was still planned. missingParent is that of SkippedRows.
func (t *tablePlan) skipRow(address rowAddress, missingParent string) bool {
	group := t.findGroupOf(address)
	if group == nil {
		return false
	}

	t.skippedRows[missingParent]++
	return group.rows.remove(address)
}

func (t *tablePlan) listSkippedRows() (skipped []SkippedRows) {
	for _, parent := range slices.Sorted(maps.Keys(t.skippedRows)) {
		rows := SkippedRows{MissingParent: parent}
		if parent == "" {
			rows = t.conflict
		}
		rows.ChangedTable = ChangedTable{t.table.Name, t.skippedRows[parent]}
		skipped = append(skipped, rows)
	}
	return skipped
}

// findRelatedRows finds the rows that foreign keys change when dbbot deletes or updates the planned ones.
func (w *writePlan) findRelatedRows(ctx context.Context) error {
	w.catalog.plan = w
	defer func() { w.catalog.plan = nil }()

	for _, t := range w.tables {
		for _, group := range t.groups {
			if err := w.addRowsReferringTo(ctx, t, group); err != nil {
				return err
			}
		}
	}

	w.preview.ReferencingTables = w.changes.referencingTables()
	return nil
}

func (w *writePlan) addRowsReferringTo(ctx context.Context, t *tablePlan, group *writeGroup) error {
	referenced := t.table.referencedColumns()
	removesParents := group.kind == deletes && len(referenced) > 0
	changesParents := group.kind == updates && ops.ContainsAny(group.columns, referenced)
	if !removesParents && !changesParents {
		return nil
	}

	for page := range splitIntoPages(group.rows.all(), linkPageRows) {
		keys, err := t.source.readKeys(ctx, page, t.table.KeyColumns)
		if err != nil {
			return err
		}

		parents := rowGroup{table: t.table, keys: keys, columns: group.columns}
		if err := w.changes.addRelatedRows(ctx, w.catalog, parents); err != nil {
			return err
		}
	}
	return nil
}

// findPlanOfExistingRows returns nil unless dbbot itself deletes or updates rows of the table.
func (w *writePlan) findPlanOfExistingRows(of *table) *tablePlan {
	plan, _ := ops.Find(w.tables, func(t *tablePlan) bool {
		return t.table == of && t.kinds()&(deletes|updates) != 0
	})
	return plan
}

// omitOwnRows returns the keys of the referring rows that their foreign key still concerns after dbbot's own write.
func (t *tablePlan) omitOwnRows(ctx context.Context, referring referringRows, keys []string) ([]string, error) {
	addresses, err := t.source.findAddresses(ctx, keys)
	if err != nil {
		return nil, err
	}

	return ops.Filter(keys, func(key string) bool {
		group := t.findGroupOf(addresses[key])
		if group == nil {
			return true
		}

		keepsReference := group.kind == updates && !ops.ContainsAny(group.columns, referring.foreignKey.Columns)
		return keepsReference && referring.action().refuses()
	}), nil
}

// tableEvents returns what happens to each table that dbbot or a foreign key writes.
func (w *writePlan) tableEvents() []tableEvent {
	return append(ops.Map(w.tables, (*tablePlan).tableEvent), w.changes.tableEvents()...)
}

func (t *tablePlan) tableEvent() tableEvent {
	event := tableEvent{table: t.table, kinds: t.kinds()}
	for _, group := range t.groups {
		if group.kind == updates && group.rows.count > 0 {
			event.columns = append(event.columns, ops.Subtract(group.columns, event.columns)...)
		}
	}
	return event
}

func (w *writePlan) findTriggers(ctx context.Context) error {
	if err := w.chooseTablesWrittenAsReplica(ctx); err != nil {
		return err
	}

	var withRunningTriggers []tableEvent
	for _, event := range w.tableEvents() {
		isReplica := slices.ContainsFunc(w.tables, func(t *tablePlan) bool { return t.isWrittenAsReplica && t.table.OID == event.table.OID })
		if !event.table.IsOwned && !isReplica {
			withRunningTriggers = append(withRunningTriggers, event)
			continue
		}
		for _, trigger := range event.table.Triggers {
			if trigger.runsFor(event) {
				w.preview.DisabledTriggers = append(w.preview.DisabledTriggers, trigger.Name)
			}
		}
	}
	w.preview.DisabledTriggers = ops.SortedUnique(w.preview.DisabledTriggers)

	running, err := searchTriggers(ctx, w.catalog, withRunningTriggers, "")
	if err != nil {
		return err
	}
	w.preview.RunningTriggers = ops.SortedUnique(running.names)
	w.preview.TriggerEffect = running.unsavedEffect()
	return nil
}
