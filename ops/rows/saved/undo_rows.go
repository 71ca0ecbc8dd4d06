package saved

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// fixRows are the saved rows of an Undo. A migration stores their description, and this file reads it from the
// catalogue, with the names that the columns have now.
type fixRows struct {
	Rows
	sources []source // of each table

	triggers      relation.TriggerPlan
	unsavedTables []string // see UndoPreview
	unfit         []Count  // see savedLayout
}

func getLiveTable(s source) *relation.Table { return s.live }

// readRows returns an *ops.Error if the rows no longer fit their tables.
func (u Undo) readRows(ctx context.Context, c *relation.Catalog) (f fixRows, _ error) {
	layout, sources, err := u.Of.readSources(ctx, c)
	if err != nil {
		return f, err
	}

	f.sources = sources
	f.unfit = ops.Map(layout.Unfit, unfitRows.toCount)
	f.Rows = Rows{UndoTable: u.Of.String(), OverwritesEdits: u.OverwritesEdits}
	if !layout.isRestored {
		f.Snapshot = layout.Snapshot
	}
	f.Tables = ops.Map(sources, func(s source) Table { return s.describe(u.Of, layout) })
	if err := f.summarize(ctx, c.Conn); err != nil {
		return f, err
	}

	if err := f.addForeignKeys(ctx, c); err != nil {
		return f, err
	}
	if f.triggers, err = relation.PlanTriggers(ctx, c, f.listEvents()); err != nil {
		return f, err
	}
	return f, f.findDerivedTables(ctx, c)
}

// describeTable takes the saved columns.
func describeTable(live *relation.Table, savedColumns []string) Table {
	t := Table{
		Name:          TableName(live.Name),
		NameAfter:     TableName(live.Name),
		HasPrimaryKey: live.HasPrimaryKey,
		IsWritten:     true,
		isPartitioned: live.Kind == "p",
	}

	for _, name := range ops.AppendNew(slices.Clone(live.KeyColumns), live.WritableColumns()...) {
		column := live.FindColumn(name)
		t.Columns = append(t.Columns, Column{
			Name:           connect.QuoteIdent(name),
			NameAfter:      connect.QuoteIdent(name),
			Type:           column.Type,
			IsKey:          slices.Contains(live.KeyColumns, name),
			OperatorSchema: column.OperatorSchema,
			isUnsaved:      column.IsGenerated || !slices.Contains(savedColumns, name),
		})
	}

	for _, index := range live.UniqueIndexes {
		parts := ops.Map(index.Parts, func(p relation.IndexPart) keyPart { return keyPart{p.ValueSQL, p.OperatorSQL} })
		key := UniqueKey{Columns: quoteAll(index.Columns), parts: parts, predicateSQL: index.PredicateSQL}
		t.UniqueKeys = append(t.UniqueKeys, key)
	}
	return t
}

func quoteAll(names []string) []string { return ops.Map(names, connect.QuoteIdent) }

// summarize needs one round trip.
func (f *fixRows) summarize(ctx context.Context, tx *pgx.Conn) error {
	var batch pgx.Batch
	const transactionsSQL = "SELECT ARRAY(SELECT DISTINCT xmin::text FROM %s)"
	batch.Queue(fmt.Sprintf(transactionsSQL, f.UndoTable)).QueryRow(connect.ScanInto((*[]string)(&f.Transactions)))

	for i, s := range f.sources {
		t := &f.Tables[i]
		t.QueueSummary(&batch, t.sourceSQL)

		hasPlainKey := !slices.ContainsFunc(t.ListKey(), func(c Column) bool { return c.OperatorSchema != "" })
		if hasPlainKey { // IN has no operator of its own
			sql := fmt.Sprintf("SELECT (%s) < %d", s.live.BuildFirstRowsSQL(), relation.MinSearchedRows)
			batch.Queue(connect.MarkOwnQuery(sql)).QueryRow(connect.ScanInto(&t.isNearlyEmpty))
		}
	}
	return tx.SendBatch(ctx, &batch).Close()
}

// addForeignKeys omits those to tables that the role cannot read. It returns an *ops.Error if one of them could change
// rows there.
func (f *fixRows) addForeignKeys(ctx context.Context, c *relation.Catalog) error {
	var oids []int64
	for _, s := range f.sources {
		for _, key := range slices.Concat(s.live.References, s.live.ReferredBy) {
			oids = append(oids, key.Child, key.Parent)
		}
	}
	if _, err := c.ReadTables(ctx, oids); err != nil {
		return err
	}

	for i, s := range f.sources {
		t := &f.Tables[i]
		fromOthers := ops.Filter(s.live.ReferredBy, func(key relation.ForeignKey) bool {
			return key.Child != s.live.OID
		})
		for _, key := range slices.Concat(s.live.References, fromOthers) {
			child := c.Tables[key.Child]
			parent := c.Tables[key.Parent]
			mayDelete := t.Inserted > 0 && !key.OnDelete.Refuses()
			mayClear := key.OnUpdate.Clears() && ops.ContainsAny(t.UpdatedColumns, key.ParentColumns)
			switch {
			case child.CanRead && parent.CanRead:
				t.ForeignKeys = append(t.ForeignKeys, describeForeignKey(key, child, parent))
			case parent == s.live && (mayDelete || mayClear):
				return relation.NewUnreadableRowsError(child)
			}
		}
	}
	return nil
}

func describeForeignKey(key relation.ForeignKey, child, parent *relation.Table) ForeignKey {
	described := ForeignKey{
		Table:             TableName(child.Name),
		ReferencedTable:   TableName(parent.Name),
		Columns:           quoteAll(key.Columns),
		ReferencedColumns: quoteAll(key.ParentColumns),
		OnDelete:          key.OnDelete,
		ClearsOnUpdate:    key.OnUpdate.Clears(),
		IsIndexed:         key.IsIndexed,
		OperatorSchemas:   map[string]string{},
	}
	for i, name := range key.Columns {
		schema := child.FindColumn(name).OperatorSchema
		if schema == parent.FindColumn(key.ParentColumns[i]).OperatorSchema {
			described.OperatorSchemas[described.Columns[i]] = schema
		}
	}
	return described
}

// listEvents returns what the Undo does with each table.
func (f *fixRows) listEvents() (events []relation.TableEvent) {
	for i, t := range f.Tables {
		event := relation.TableEvent{Table: f.sources[i].live, Columns: t.UpdatedColumns}
		for kind, rows := range map[relation.WriteKinds]int64{
			relation.Inserts: t.Deleted,
			relation.Deletes: t.Inserted,
			relation.Updates: t.Updated,
		} {
			if rows > 0 {
				event.Kinds |= kind
			}
		}
		events = append(events, event)
	}
	return events
}

// findDerivedTables follows the triggers of each table, for the Undo and for the change that it undoes.
func (f *fixRows) findDerivedTables(ctx context.Context, c *relation.Catalog) error {
	for _, event := range f.listEvents() {
		if len(event.Table.Triggers) == 0 || !event.Table.IsOwned {
			continue
		}
		if event.Kinds&(relation.Inserts|relation.Deletes) != 0 {
			event.Kinds |= relation.Inserts | relation.Deletes
		}

		search, err := relation.SearchTriggers(ctx, c, []relation.TableEvent{event}, "")
		if err != nil {
			return err
		}
		for written, kinds := range search.Written {
			i := slices.IndexFunc(f.sources, func(s source) bool { return s.live == written })
			switch {
			case written == event.Table:
			case i >= 0:
				f.Tables[i].IsDerived = len(f.Tables[i].Assignments) == 0
			case kinds != relation.Inserts: // otherwise it is a log
				f.unsavedTables = append(f.unsavedTables, written.Name)
			}
		}
	}
	f.unsavedTables = ops.SortedUnique(f.unsavedTables)
	return nil
}
