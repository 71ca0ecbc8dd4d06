package edit

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// ReferencingTable is a table whose rows refer to deleted or changed rows, and change with them.
type ReferencingTable struct {
	Table   string
	Rows    int64
	Deleted bool // false if PostgreSQL only sets the referring columns
}

// changeSet has the existing rows that one statement changes, itself or through foreign keys.
type changeSet struct {
	tables      []*tableChanges
	blockers    []referringRows // PostgreSQL refuses the statement while these rows refer to deleted ones
	relatedRows int
}

type tableChanges struct {
	table       *table
	rows        map[string]*rowChange // by key
	relatedKeys []string              // of the rows that change only through foreign keys
	writes      int64                 // how often PostgreSQL writes these rows at most; several foreign keys can reach one row
}

type rowChange struct {
	isDeleted bool
	columns   []string // that change
}

func (c *changeSet) changesOf(t *table) *tableChanges {
	if changes, exists := ops.Find(c.tables, func(changes *tableChanges) bool { return changes.table == t }); exists {
		return changes
	}
	c.tables = append(c.tables, &tableChanges{table: t, rows: map[string]*rowChange{}})
	return c.tables[len(c.tables)-1]
}

// listCascadedRows returns the rows that foreign keys delete.
func (c *changeSet) listCascadedRows() (cascaded []ChangedTable) {
	for _, changes := range c.tables {
		deleted := ops.Filter(changes.relatedKeys, func(key string) bool { return changes.rows[key].isDeleted })
		if len(deleted) > 0 {
			cascaded = append(cascaded, ChangedTable{changes.table.Name, int64(len(deleted))})
		}
	}
	return cascaded
}

// addOwnRows adds rows that the statement itself changes.
func (c *changeSet) addOwnRows(group rowGroup) {
	changes := c.changesOf(group.table)
	changes.writes += int64(len(group.keys))
	for _, key := range group.keys {
		changes.rows[key] = &rowChange{isDeleted: group.isDeleted(), columns: group.columns}
	}
}

// addRelatedRows adds all rows that foreign keys change with a group. It returns an *ops.Error if dbbot could not
// restore them.
func (c *changeSet) addRelatedRows(ctx context.Context, tables *catalog, group rowGroup) error {
	return tables.followReferences(ctx, group, func(rows referringRows) (rowGroup, error) {
		switch {
		case rows.action().refuses():
			c.blockers = append(c.blockers, rows)
			return rowGroup{}, nil
		case !rows.table.CanRead:
			return rowGroup{}, &ops.Error{
				Message: "Rows of " + ops.PrintableName(rows.table.Name) + " may change too, and dbbot's role cannot read all of them.",
				Hint:    "The role needs SELECT on that table, without row-level security. Or write a migration for it.",
			}
		}

		next := c.addReferringRows(rows)
		if len(next.keys) == 0 {
			return next, nil
		}
		if c.relatedRows > tables.maxRows {
			return next, tooManyRowsError(tables.maxRows)
		}
		if err := rows.table.checkRestorable(); err != nil {
			return next, err
		}
		return next, rows.table.checkKeyStays(next.columns)
	})
}

// addReferringRows returns those of the rows whose change is new.
func (c *changeSet) addReferringRows(rows referringRows) rowGroup {
	next := rowGroup{table: rows.table, columns: rows.changedColumns()}
	changes := c.changesOf(rows.table)
	for _, key := range rows.keys {
		row, isKnown := changes.rows[key]
		if !isKnown {
			row = &rowChange{}
			changes.rows[key], changes.relatedKeys = row, append(changes.relatedKeys, key)
			c.relatedRows++
		}
		if row.isDeleted && next.isDeleted() {
			continue
		}

		changes.writes++
		if !row.isDeleted && (next.isDeleted() || !containsAll(row.columns, next.columns)) {
			row.isDeleted, row.columns = next.isDeleted(), slices.Concat(row.columns, next.columns)
			next.keys = append(next.keys, key)
		}
	}
	return next
}

// changedColumns returns the columns that PostgreSQL sets in the rows, or nil if it deletes them.
func (r referringRows) changedColumns() (columns []string) {
	f := r.foreignKey
	switch {
	case r.parent.isDeleted() && f.OnDelete.cascades():
		return nil
	case r.parent.isDeleted():
		return f.ClearedColumns
	case f.OnUpdate.clears():
		return f.Columns
	}

	for i, name := range f.ParentColumns {
		if slices.Contains(r.parent.columns, name) {
			columns = append(columns, f.Columns[i])
		}
	}
	return columns
}

// checkKeyStays returns an error if one of the changed columns identifies the rows.
func (t *table) checkKeyStays(changedColumns []string) error {
	i := slices.IndexFunc(changedColumns, func(name string) bool { return slices.Contains(t.KeyColumns, name) })
	if i < 0 {
		return nil
	}

	hint := "Write a migration for it."
	if len(t.ReferredBy) == 0 {
		hint = "Request an INSERT of the new rows and a DELETE of the old ones together, " +
			"with a semicolon between them. For more than 100,000 rows, write a migration."
	}

	kind := "key"
	if t.HasPrimaryKey {
		kind = "primary key"
	}
	return &ops.Error{
		Message: "It changes the " + kind + " column " + ops.PrintableName(changedColumns[i]) + " of " + ops.PrintableName(t.Name) +
			", so dbbot could not restore the rows.",
		Hint: hint,
	}
}

// checkNotReferenced returns an error if rows that stay refer to deleted ones. Without this check, people would approve what
// PostgreSQL refuses. It leaves tables to PostgreSQL whose rows a trigger may remove in time.
func (c *changeSet) checkNotReferenced(triggers TriggerEffect) error {
	for _, blocker := range c.blockers {
		staying := len(c.selectStillReferring(blocker))
		if staying == 0 || triggers.mayChange(blocker.table.Name) {
			continue
		}

		return &ops.Error{
			Message: ops.FormatCount(staying, "row") + " of " + ops.PrintableName(blocker.table.Name) +
				ops.Plural(staying, " refers", " refer") + " to the deleted rows, so PostgreSQL would refuse this.",
			Hint: "Delete or change " + ops.Plural(staying, "that row", "those rows") + " first.",
		}
	}
	return nil
}

// selectStillReferring returns the keys of the rows that this change neither deletes nor gives another reference.
func (c *changeSet) selectStillReferring(rows referringRows) []string {
	changed := c.changesOf(rows.table).rows
	return ops.Filter(rows.keys, func(key string) bool {
		row := changed[key]
		return row == nil || (!row.isDeleted && !ops.ContainsAny(row.columns, rows.foreignKey.Columns))
	})
}

// referencingTables counts the rows that change only through foreign keys.
func (c *changeSet) referencingTables() (tables []ReferencingTable) {
	for _, changes := range c.tables {
		deleted := len(ops.Filter(changes.relatedKeys, func(key string) bool { return changes.rows[key].isDeleted }))
		tables = append(tables,
			ReferencingTable{Table: changes.table.Name, Rows: int64(deleted), Deleted: true},
			ReferencingTable{Table: changes.table.Name, Rows: int64(len(changes.relatedKeys) - deleted)})
	}
	return ops.Filter(tables, func(t ReferencingTable) bool { return t.Rows > 0 })
}

// tableEvents returns what happens to each table, for the triggers that it starts.
func (c *changeSet) tableEvents() (events []tableEvent) {
	for _, changes := range c.tables {
		event := tableEvent{table: changes.table}
		for _, row := range changes.rows {
			if row.isDeleted {
				event.kinds |= deletes
				continue
			}
			event.kinds |= updates
			event.columns = append(event.columns, ops.Subtract(row.columns, event.columns)...)
		}
		events = append(events, event)
	}
	return events
}
