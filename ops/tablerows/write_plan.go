package tablerows

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// wantedRows is the rows that a table should get, from an undo table or from a copy.
type wantedRows struct {
	table   *table
	columns []string // that dbbot writes; other columns keep their values, and get their default in new rows
	keys    []string

	// updatedColumns has, by key, the columns that change in rows that the server has compared already. It may be nil.
	updatedColumns map[string][]string

	// readValues leaves out the rows that should be deleted. An existing row keeps the values that its rowValues lack.
	readValues func(ctx context.Context, keys, columns []string) (map[string]rowValues, error)
}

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
}

// writePlan has all that dbbot knows about a write before it changes anything.
type writePlan struct {
	catalog *catalog
	tables  []*tablePlan
	changes *changeSet
	preview WritePreview
}

type tablePlan struct {
	wantedRows
	rows    []*plannedRow // in the order of writing
	byKey   map[string]*plannedRow
	newRows map[referencedValue]*plannedRow // the rows that get values to which others may refer
	kinds   writeKinds

	isWrittenAsReplica bool // so the triggers do not run, although the role does not own the table
}

type plannedRow struct {
	key     string
	kind    writeKinds
	columns []string // that get other values

	isSkipped     bool
	missingParent string        // see SkippedRows
	waitsFor      []*plannedRow // these rows must first give up their unique values
	dependents    []dependent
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
func planWrite(ctx context.Context, c *catalog, wanted []wantedRows) (*writePlan, error) {
	plan := &writePlan{catalog: c, changes: &changeSet{}}
	for _, rows := range ops.Filter(wanted, func(w wantedRows) bool { return len(w.keys) > 0 }) {
		plan.tables = append(plan.tables, &tablePlan{
			wantedRows: rows, byKey: map[string]*plannedRow{}, newRows: map[referencedValue]*plannedRow{},
		})
	}

	var obstacles []obstacle
	for _, t := range plan.tables {
		for keys := range slices.Chunk(t.keys, batchRows) {
			found, err := t.planRows(ctx, c, keys)
			if err != nil {
				return nil, err
			}
			obstacles = append(obstacles, found...)
		}
	}
	plan.skipBlockedRows(obstacles)

	for _, t := range plan.tables {
		plan.preview.Skipped = append(plan.preview.Skipped, t.countSkippedRows()...)
		t.orderRows()
	}
	plan.tables = ops.Filter(plan.tables, func(t *tablePlan) bool { return len(t.rows) > 0 })

	if err := plan.findRelatedRows(ctx); err != nil {
		return nil, err
	}
	if err := plan.findTriggers(ctx); err != nil {
		return nil, err
	}
	return plan, plan.changes.checkNotReferenced(TriggerEffect{})
}

// planRows compares a batch of wanted rows with the table, and returns what may prevent writing them. It reads only the values that
// it needs for this.
func (t *tablePlan) planRows(ctx context.Context, c *catalog, keys []string) ([]obstacle, error) {
	constrained := t.table.constrainedColumns()
	keys = t.addUnconstrainedUpdates(keys, constrained)
	if len(keys) == 0 {
		return nil, nil
	}

	current, err := t.table.readRows(ctx, c.conn, sortedUnique(slices.Concat(t.columns, constrained)), keys)
	if err != nil {
		return nil, err
	}
	neededColumns := t.columns
	if len(current) == 0 {
		neededColumns = ops.Filter(t.columns, func(name string) bool { return slices.Contains(constrained, name) })
	}
	wanted, err := t.readValues(ctx, keys, neededColumns)
	if err != nil {
		return nil, err
	}

	var batch []rowState
	for _, key := range keys {
		row, values := &plannedRow{key: key}, wanted[key]
		switch {
		case values == nil:
			row.kind = deletes
		case current[key] == nil:
			row.kind, row.columns = inserts, t.columns
		default:
			values = maps.Clone(current[key])
			maps.Copy(values, wanted[key])
			row.kind, row.columns = updates, values.differingColumns(current[key], t.columns)
		}

		t.rows, t.byKey[key] = append(t.rows, row), row
		if row.kind != deletes {
			batch = append(batch, rowState{row, values})
		}
	}

	t.recordReferencedValues(batch)
	return t.findObstacles(ctx, c, batch)
}

// addUnconstrainedUpdates plans the updates that no other row can prevent. It returns the remaining keys.
func (t *tablePlan) addUnconstrainedUpdates(keys, constrained []string) (remaining []string) {
	for _, key := range keys {
		columns, isKnown := t.updatedColumns[key]
		if !isKnown || containsAny(columns, constrained) {
			remaining = append(remaining, key)
			continue
		}

		row := &plannedRow{key: key, kind: updates, columns: columns}
		t.rows, t.byKey[key] = append(t.rows, row), row
	}
	return remaining
}

func (t *tablePlan) countSkippedRows() (skipped []SkippedRows) {
	counts := map[string]int64{}
	for _, row := range t.rows {
		if row.isSkipped {
			counts[row.missingParent]++
		}
	}

	for _, parent := range slices.Sorted(maps.Keys(counts)) {
		skipped = append(skipped, SkippedRows{ChangedTable{t.table.Name, counts[parent]}, parent})
	}
	return skipped
}

// orderRows removes the skipped rows, and puts each row after those that must first give up their unique values.
func (t *tablePlan) orderRows() {
	var ordered []*plannedRow
	isVisited := map[*plannedRow]bool{}
	var visit func(*plannedRow)
	visit = func(row *plannedRow) {
		if row.isSkipped || isVisited[row] {
			return
		}
		isVisited[row] = true
		for _, earlier := range row.waitsFor {
			visit(earlier)
		}
		ordered = append(ordered, row)
		t.kinds |= row.kind
	}

	for _, row := range t.rows {
		visit(row)
	}
	t.rows = ordered
}

// findRelatedRows finds the rows that foreign keys change when dbbot deletes or updates the planned ones.
func (w *writePlan) findRelatedRows(ctx context.Context) error {
	var groups []rowGroup
	for _, t := range w.tables {
		w.preview.Tables = append(w.preview.Tables, ChangedTable{t.table.Name, int64(len(t.rows))})
		groups = append(groups, t.groupExistingRows()...)
	}

	for _, group := range groups {
		w.changes.addOwnRows(group, true)
		if group.isDeleted() {
			w.preview.RemovedRows += int64(len(group.keys))
		}
	}
	err := w.changes.addRelatedRows(ctx, w.catalog, groups)
	w.preview.ReferencingTables = w.changes.referencingTables()
	return err
}

// groupExistingRows groups the deleted rows, and the updated ones by their changed columns.
func (t *tablePlan) groupExistingRows() (groups []rowGroup) {
	positions := map[string]int{}
	for _, row := range t.rows {
		if row.kind == inserts {
			continue
		}

		group, id := rowGroup{table: t.table}, ""
		if row.kind == updates {
			group.columns, id = append([]string{}, row.columns...), "\x00"+strings.Join(row.columns, "\x00")
		}
		if _, exists := positions[id]; !exists {
			positions[id], groups = len(groups), append(groups, group)
		}
		groups[positions[id]].keys = append(groups[positions[id]].keys, row.key)
	}
	return groups
}

// tableEvents returns what happens to each table that dbbot or a foreign key writes.
func (w *writePlan) tableEvents() []tableEvent {
	events := ops.Map(w.tables, func(t *tablePlan) tableEvent { return tableEvent{table: t.table, kinds: t.kinds & inserts} })
	return append(events, w.changes.tableEvents()...)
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
	w.preview.DisabledTriggers = sortedUnique(w.preview.DisabledTriggers)

	running, err := searchTriggers(ctx, w.catalog, withRunningTriggers, "")
	if err != nil {
		return err
	}
	w.preview.RunningTriggers, w.preview.TriggerEffect = sortedUnique(running.names), running.unsavedEffect()
	return nil
}
