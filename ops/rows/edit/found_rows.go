package edit

import (
	"context"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Package reverse saves the rows of a migration's statement itself. This file tells it which rows these are. It names
// a table by its OID, and a partitioned table by those of its partitions.

// locatedRows is rows of one table. Each write gives a row another address.
type locatedRows struct {
	table     *table
	addresses []rowAddress

	repeatedWrites int64 // several foreign keys can reach one row
}

func locateRows(ctx context.Context, tx *pgx.Conn, t *table, keys []string) (locatedRows, error) {
	addresses, err := t.asSource(tx).findAddresses(ctx, keys)
	return locatedRows{table: t, addresses: slices.Collect(maps.Values(addresses))}, err
}

// listUnchangedRows returns the partition of each row that is still at its address.
func (l locatedRows) listUnchangedRows(ctx context.Context, tx *pgx.Conn) ([]uint32, error) {
	sql := "SELECT given.part FROM " + rowsAtAddressesSQL(l.table.Name)
	return pgx.CollectRows(byLookups.query(ctx, tx, sql, encodeAddresses(l.addresses)...), pgx.RowTo[uint32])
}

// FoundRows has the rows that an UPDATE or DELETE changes, with those that foreign keys change.
type FoundRows []locatedRows

// PreviewRows finds the rows without a lock. It returns an *ops.Error if dbbot could not save them.
func (s Statement) PreviewRows(ctx context.Context, tx *pgx.Conn, size SizeLimit) (FoundRows, error) {
	if err := s.split().checkCondition(ctx, tx); err != nil {
		return nil, err
	}
	found, err := s.findRows(ctx, newCatalog(tx, MaxRows))
	if err != nil {
		return nil, err
	}

	for _, rows := range found {
		if err := size.addRows(ctx, tx, rows); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// LockRows finds and locks the rows of a statement that ListWrittenTables has accepted.
func (s Statement) LockRows(ctx context.Context, tx *pgx.Conn) (FoundRows, error) {
	c := newCatalog(tx, MaxRows)
	c.locksRows = true
	return s.findRows(ctx, c)
}

func (s Statement) findRows(ctx context.Context, c *catalog) (found FoundRows, _ error) {
	_, changes, err := s.split().findChangedRows(ctx, c)
	if err != nil {
		return nil, err
	}

	for _, changed := range ops.Filter(changes.tables, func(t *tableChanges) bool { return len(t.rows) > 0 }) {
		rows, err := locateRows(ctx, c.conn, changed.table, slices.Collect(maps.Keys(changed.rows)))
		if err != nil {
			return nil, err
		}
		rows.repeatedWrites = changed.writes - int64(len(changed.rows))
		found = append(found, rows)
	}
	return found, nil
}

// HasTable reports whether some of the rows belong to a table.
func (f FoundRows) HasTable(table uint32) bool {
	return slices.ContainsFunc(f, func(rows locatedRows) bool { return slices.Contains(rows.table.Parts, table) })
}

// FormatAddresses returns the rows of a table as the text of an array of tid, or "" if there are none.
func (f FoundRows) FormatAddresses(table uint32) string {
	isOfTable := func(a rowAddress) bool { return a.partition == table }
	var addresses []rowAddress
	for _, rows := range f {
		addresses = append(addresses, ops.Filter(rows.addresses, isOfTable)...)
	}
	if len(addresses) == 0 {
		return ""
	}

	_, places := formatAddresses(addresses)
	return places
}

// AddSamples adds a condition for some rows of each table, by its quoted name. It returns the number of all rows.
func (f FoundRows) AddSamples(samples map[string][]string, size int) (count int) {
	for _, rows := range f {
		_, places := formatAddresses(rows.addresses[:min(len(rows.addresses), size)])
		samples[rows.table.Name] = append(samples[rows.table.Name], "ctid = ANY ("+ops.QuoteLiteral(places)+")")
		count += len(rows.addresses)
	}
	return count
}

// AddWrites adds how often the statement has written the rows, by their tables. If PostgreSQL has counted more updates
// and deletions, the statement has also changed other rows.
func (f FoundRows) AddWrites(ctx context.Context, tx *pgx.Conn, writes map[uint32]int64) error {
	for _, rows := range f {
		unchanged, err := rows.listUnchangedRows(ctx, tx)
		if err != nil {
			return err
		}

		for _, address := range rows.addresses {
			writes[address.partition]++
		}
		for _, partition := range unchanged {
			writes[partition]--
		}
		if len(rows.addresses) > 0 {
			writes[rows.addresses[0].partition] += rows.repeatedWrites
		}
	}
	return nil
}

// WrittenTables says which tables a statement may write, whatever rows it finds.
type WrittenTables struct {
	Found  []uint32 // LockRows finds their rows
	Added  []uint32 // they only get new rows
	Hidden []uint32 // triggers or functions change their rows, or LockRows cannot find them
}

// ListWrittenTables reads only the catalogue. The statement is an INSERT without updates, an UPDATE or a DELETE.
func (s Statement) ListWrittenTables(ctx context.Context, tx *pgx.Conn) (written WrittenTables, _ error) {
	c := newCatalog(tx, MaxRows)
	events, canFindRows, err := s.listEvents(ctx, c)
	if err != nil {
		return written, err
	}
	search, err := searchTriggers(ctx, c, events, s.SQL)
	if err != nil {
		return written, err
	}

	addTable := func(list *[]uint32, t *table, kinds writeKinds) {
		if kinds == inserts {
			list = &written.Added
		}
		*list = append(*list, t.Parts...)
	}
	for _, event := range events {
		if canFindRows {
			addTable(&written.Found, event.table, event.kinds)
		} else {
			addTable(&written.Hidden, event.table, event.kinds)
		}
	}
	for t, kinds := range search.written {
		addTable(&written.Hidden, t, kinds)
	}
	return written, nil
}

// listEvents follows the foreign keys as findChangedRows does, as if each table had such rows.
func (s Statement) listEvents(ctx context.Context, c *catalog) (events []tableEvent, canFindRows bool, _ error) {
	parts := s.split()
	if insert := s.Node.GetInsertStmt(); insert != nil {
		t, err := c.findTable(ctx, sqltree.RangeVarSQL(insert.GetRelation()))
		return ops.Filter([]tableEvent{{table: t, kinds: inserts}}, tableEvent.hasTable), true, err
	}

	t, err := c.findTable(ctx, sqltree.RangeVarSQL(parts.relation))
	if err != nil || t == nil {
		return nil, false, err
	}
	err = parts.checkCondition(ctx, c.conn)
	if connect.SQLState(err) != "" {
		return nil, false, err
	}
	canFindRows = err == nil && t.checkRestorable() == nil && t.checkKeyStays(parts.setColumns) == nil

	groups := []rowGroup{{table: t, columns: parts.setColumns}}
	for i := 0; i < len(groups); i++ {
		group := groups[i]
		canFindRows = canFindRows && group.table.CanRead
		events = append(events, group.toEvent())

		for _, f := range group.table.ReferredBy {
			rows := referringRows{foreignKey: f, parent: group}
			if rows.action().refuses() || !(group.isDeleted() || ops.ContainsAny(group.columns, f.ParentColumns)) {
				continue
			}
			next := rowGroup{columns: rows.changedColumns()}
			if next.table, err = c.readTable(ctx, f.Child); err != nil {
				return nil, false, err
			}
			isNext := func(g rowGroup) bool { return g.table == next.table && slices.Equal(g.columns, next.columns) }
			if !slices.ContainsFunc(groups, isNext) {
				groups = append(groups, next)
			}
		}
	}
	return events, canFindRows, nil
}

func (t tableEvent) hasTable() bool { return t.table != nil }

func (r rowGroup) toEvent() tableEvent {
	if r.isDeleted() {
		return tableEvent{table: r.table, kinds: deletes}
	}
	return tableEvent{table: r.table, kinds: updates, columns: r.columns}
}
