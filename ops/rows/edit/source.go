package edit

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
)

// rowSource is a table with values that dbbot restores: a table of a copy, or an undo table. In its SQL, t is one of
// its rows.
type rowSource struct {
	conn      *pgx.Conn
	name      string
	hasKeySQL string                     // a condition: t has the key of k
	valueSQL  func(column string) string // the wanted text of a column of the live table
}

// asSource returns the rows of a table as they are.
func (t *table) asSource(conn *pgx.Conn) rowSource {
	return rowSource{conn: conn, name: t.Name, hasKeySQL: t.hasKeySQL(), valueSQL: t.rowTextSQL}
}

// objectSQL returns SQL for a JSON object with the wanted values of some columns.
func (r rowSource) objectSQL(columns []string) string { return buildObjectSQL(columns, r.valueSQL) }

// readValues returns some wanted values of the rows, in their order.
func (r rowSource) readValues(ctx context.Context, addresses []rowAddress, columns []string) ([]rowValues, error) {
	const valuesSQL = "SELECT %s FROM %s ORDER BY given.place"
	sql := fmt.Sprintf(valuesSQL, joinWithCommas(columns, r.valueSQL), rowsAtAddressesSQL(r.name))

	found := byLookups.query(ctx, r.conn, sql, encodeAddresses(addresses)...)
	rows, err := pgx.CollectRows(found, func(row pgx.CollectableRow) (rowValues, error) {
		values := make(rowValues, len(columns))
		for i, text := range row.RawValues() {
			values[columns[i]] = nil
			if text != nil {
				values[columns[i]] = new(string(text))
			}
		}
		return values, nil
	})
	if err != nil {
		return nil, err
	}
	return rows, checkAllRowsFound(len(rows), addresses)
}

// readKeys returns the keys of the rows, in their order.
func (r rowSource) readKeys(ctx context.Context, addresses []rowAddress, keyColumns []string) ([]string, error) {
	const keysSQL = "SELECT %s::text FROM %s ORDER BY given.place"
	sql := fmt.Sprintf(keysSQL, r.objectSQL(keyColumns), rowsAtAddressesSQL(r.name))

	return pgx.CollectRows(byLookups.query(ctx, r.conn, sql, encodeAddresses(addresses)...), pgx.RowTo[string])
}

// findAddresses returns the addresses of the rows that the source has, by their keys.
func (r rowSource) findAddresses(ctx context.Context, keys []string) (map[string]rowAddress, error) {
	const addressesSQL = "SELECT t.*, k.id FROM %s, LATERAL (SELECT t.tableoid, t.ctid FROM %s t WHERE %s OFFSET 0) t"
	sql := fmt.Sprintf(addressesSQL, givenKeysSQL, r.name, r.hasKeySQL)

	addresses := map[string]rowAddress{}
	var address rowAddress
	var key string
	_, err := pgx.ForEachRow(byLookups.query(ctx, r.conn, sql, keys), address.scanTargets(&key), func() error {
		addresses[key] = address
		return nil
	})
	return addresses, err
}

func checkAllRowsFound(foundRows int, addresses []rowAddress) error {
	if foundRows == len(addresses) {
		return nil
	}
	return &ops.Error{
		Message: "The earlier rows changed while dbbot was reading them. Nothing was changed.",
		Hint:    "Request it again.",
	}
}

// wantedRows is the rows that a table should get from a source.
type wantedRows struct {
	table   *table
	columns []string // that dbbot writes; other columns keep their values, and get their default in new rows
	source  rowSource

	groups       []*writeGroup
	groupsByName map[string]*writeGroup
}

// writeGroup is the rows of a source that need the same kind of write.
type writeGroup struct {
	kind    writeKinds
	columns []string // that get other values; nil if the rows are deleted
	rows    addressSet
}

// wantedRow is one row of a writeGroup.
type wantedRow struct {
	*writeGroup
	address rowAddress
}

func listAddresses(rows []wantedRow) []rowAddress {
	return ops.Map(rows, func(row wantedRow) rowAddress { return row.address })
}

// findOrAddGroup returns the group for a kind of write to some columns.
func (w *wantedRows) findOrAddGroup(kind writeKinds, columns []string) *writeGroup {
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
func (w *wantedRows) findGroupOf(address rowAddress) *writeGroup {
	group, _ := ops.Find(w.groups, func(g *writeGroup) bool { return g.rows.has(address) })
	return group
}

// countRows counts the rows that need one of some kinds of write.
func (w *wantedRows) countRows(kinds writeKinds) int64 {
	return countRowsOfGroups(ops.Filter(w.groups, func(g *writeGroup) bool { return g.kind&kinds != 0 }))
}

func countRowsOfGroups(groups []*writeGroup) (count int64) {
	for _, group := range groups {
		count += int64(group.rows.count)
	}
	return count
}

// kinds returns all kinds of write that some row needs.
func (w *wantedRows) kinds() (kinds writeKinds) {
	for _, group := range w.groups {
		if group.rows.count > 0 {
			kinds |= group.kind
		}
	}
	return kinds
}

// rowsOfGroups yields the rows of one group after the other.
func rowsOfGroups(groups []*writeGroup) iter.Seq[wantedRow] {
	return func(yield func(wantedRow) bool) {
		for _, group := range groups {
			for address := range group.rows.all() {
				if !yield(wantedRow{group, address}) {
					return
				}
			}
		}
	}
}
