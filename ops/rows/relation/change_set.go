package relation

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// MaxRows is how many rows one transaction may change, because dbbot saves them all. Batches can change more.
const MaxRows = 100_000

// ChangedTable says how many rows of a table have changed.
type ChangedTable struct {
	Table string
	Rows  int64
}

func SumChangedRows(tables []ChangedTable) (rows int64) {
	for _, t := range tables {
		rows += t.Rows
	}
	return rows
}

// ReferencingTable is a table whose rows refer to deleted or changed rows, and change with them.
type ReferencingTable struct {
	Table   string
	Rows    int64
	Deleted bool // false if PostgreSQL only sets the referring columns
}

// ChangeSet has the existing rows that one statement changes, itself or through foreign keys.
type ChangeSet struct {
	Tables      []*TableChanges
	blockers    []ReferringRows // PostgreSQL refuses the statement while these rows refer to deleted ones
	RelatedRows int
}

type TableChanges struct {
	Table       *Table
	Rows        map[string]*RowChange // by key
	RelatedKeys []string              // of the rows that change only through foreign keys
	// Writes is how often PostgreSQL writes these rows at most. Several foreign keys can reach one row.
	Writes int64
}

type RowChange struct {
	IsDeleted bool
	columns   []string // that change
}

func (c *ChangeSet) changesOf(t *Table) *TableChanges {
	if changes, exists := ops.Find(c.Tables, func(changes *TableChanges) bool { return changes.Table == t }); exists {
		return changes
	}
	c.Tables = append(c.Tables, &TableChanges{Table: t, Rows: map[string]*RowChange{}})
	return c.Tables[len(c.Tables)-1]
}

// ListCascadedRows returns the rows that foreign keys delete.
func (c *ChangeSet) ListCascadedRows() (cascaded []ChangedTable) {
	for _, changes := range c.Tables {
		deleted := ops.Filter(changes.RelatedKeys, func(key string) bool { return changes.Rows[key].IsDeleted })
		if len(deleted) > 0 {
			cascaded = append(cascaded, ChangedTable{changes.Table.Name, int64(len(deleted))})
		}
	}
	return cascaded
}

// AddOwnRows adds rows that the statement itself changes.
func (c *ChangeSet) AddOwnRows(group RowGroup) {
	changes := c.changesOf(group.Table)
	changes.Writes += int64(len(group.Keys))
	for _, key := range group.Keys {
		changes.Rows[key] = &RowChange{IsDeleted: group.IsDeleted(), columns: group.Columns}
	}
}

// AddRelatedRows adds all rows that foreign keys change with a group. It returns an *ops.Error if dbbot could not
// restore them.
func (c *ChangeSet) AddRelatedRows(ctx context.Context, tables *Catalog, group RowGroup) error {
	return tables.followReferences(ctx, group, func(rows ReferringRows) (RowGroup, error) {
		switch {
		case rows.Action().Refuses():
			c.blockers = append(c.blockers, rows)
			return RowGroup{}, nil
		case !rows.table.CanRead:
			return RowGroup{}, NewUnreadableRowsError(rows.table)
		}

		next := c.addReferringRows(rows)
		if len(next.Keys) == 0 {
			return next, nil
		}
		if c.RelatedRows > tables.maxRows {
			return next, TooManyRowsError(tables.maxRows)
		}
		if err := rows.table.CheckRestorable(); err != nil {
			return next, err
		}
		return next, rows.table.CheckKeyStays(next.Columns)
	})
}

// addReferringRows returns those of the rows whose change is new.
func (c *ChangeSet) addReferringRows(rows ReferringRows) RowGroup {
	next := RowGroup{Table: rows.table, Columns: rows.ChangedColumns()}
	changes := c.changesOf(rows.table)
	for _, key := range rows.keys {
		row, isKnown := changes.Rows[key]
		if !isKnown {
			row = &RowChange{}
			changes.Rows[key] = row
			changes.RelatedKeys = append(changes.RelatedKeys, key)
			c.RelatedRows++
		}
		if row.IsDeleted && next.IsDeleted() {
			continue
		}

		changes.Writes++
		if !row.IsDeleted && (next.IsDeleted() || !ContainsAll(row.columns, next.Columns)) {
			row.IsDeleted = next.IsDeleted()
			row.columns = slices.Concat(row.columns, next.Columns)
			next.Keys = append(next.Keys, key)
		}
	}
	return next
}

// ChangedColumns returns the columns that PostgreSQL sets in the rows, or nil if it deletes them.
func (r ReferringRows) ChangedColumns() (columns []string) {
	f := r.ForeignKey
	switch {
	case r.Parent.IsDeleted() && f.OnDelete.Cascades():
		return nil
	case r.Parent.IsDeleted():
		return f.ClearedColumns
	case f.OnUpdate.Clears():
		return f.Columns
	}

	for i, name := range f.ParentColumns {
		if slices.Contains(r.Parent.Columns, name) {
			columns = append(columns, f.Columns[i])
		}
	}
	return columns
}

// CheckKeyStays returns an error if one of the changed columns identifies the rows.
func (t *Table) CheckKeyStays(changedColumns []string) error {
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
		Message: "It changes the " + kind + " column " + ops.PrintableName(changedColumns[i]) + " of " +
			ops.PrintableName(t.Name) +
			", so dbbot could not restore the rows.",
		Hint: hint,
	}
}

// CheckNotReferenced returns an error if rows that stay refer to deleted ones. Without this check, people would approve
// what PostgreSQL refuses. It leaves tables to PostgreSQL whose rows a trigger may remove in time.
func (c *ChangeSet) CheckNotReferenced(triggers TriggerEffect) error {
	for _, blocker := range c.blockers {
		staying := len(c.selectStillReferring(blocker))
		if staying == 0 || triggers.MayChange(blocker.table.Name) {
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
func (c *ChangeSet) selectStillReferring(rows ReferringRows) []string {
	changed := c.changesOf(rows.table).Rows
	return ops.Filter(rows.keys, func(key string) bool {
		row := changed[key]
		return row == nil || (!row.IsDeleted && !ops.ContainsAny(row.columns, rows.ForeignKey.Columns))
	})
}

// ReferencingTables counts the rows that change only through foreign keys.
func (c *ChangeSet) ReferencingTables() (tables []ReferencingTable) {
	for _, changes := range c.Tables {
		deleted := len(ops.Filter(changes.RelatedKeys, func(key string) bool { return changes.Rows[key].IsDeleted }))
		tables = append(tables,
			ReferencingTable{Table: changes.Table.Name, Rows: int64(deleted), Deleted: true},
			ReferencingTable{Table: changes.Table.Name, Rows: int64(len(changes.RelatedKeys) - deleted)})
	}
	return ops.Filter(tables, func(t ReferencingTable) bool { return t.Rows > 0 })
}

// TableEvents returns what happens to each table, for the triggers that it starts.
func (c *ChangeSet) TableEvents() (events []TableEvent) {
	for _, changes := range c.Tables {
		event := TableEvent{Table: changes.Table}
		for _, row := range changes.Rows {
			if row.IsDeleted {
				event.Kinds |= Deletes
				continue
			}
			event.Kinds |= Updates
			event.Columns = append(event.Columns, ops.Subtract(row.columns, event.Columns)...)
		}
		events = append(events, event)
	}
	return events
}

// NewUnreadableRowsError refuses a change that a foreign key may pass on to a table which the role cannot read.
func NewUnreadableRowsError(t *Table) error {
	return &ops.Error{
		Message: "Rows of " + ops.PrintableName(t.Name) + " may change too, and dbbot's role cannot read all of them.",
		Hint:    "The role needs SELECT on that table, without row-level security. Or write a migration for it.",
	}
}
