package tablerows

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// A comparison reads hashes instead of values. MD5 decides which rows are overwritten. Counts need less certainty, so
// each other column has a hash of four bytes, which misses one in four billion changed values.

const shortHashBytes = 4

// rowDigest has the key of a row and hashes of its values.
type rowDigest struct {
	address    rowAddress
	key        string
	exact      string // one hash of the pair's exactColumns
	counted    []byte // a short hash of each of its countedColumns
	isSelected bool   // by the condition
}

// digestsSQL selects the fields of rowDigest.
const digestsSQL = `SELECT * FROM (
		SELECT %[1]s.tableoid, %[1]s.ctid, %[2]s::text AS key, %[3]s, %[4]s, (%[5]s) IS TRUE FROM %[6]s %[1]s
	) digests
	ORDER BY key COLLATE "C"`

func (t *tablePair) buildDigestsSQL(of *table, conditionSQL, fromSQL string) string {
	alias := of.BareName // a condition may use it
	return fmt.Sprintf(digestsSQL, connect.QuoteIdent(alias), of.objectSQL(alias, of.KeyColumns),
		of.exactHashSQL(alias, t.exactColumns), of.shortHashesSQL(alias, t.countedColumns), conditionSQL, fromSQL)
}

func (t *tablePair) allDigestsSQL(of *table, conditionSQL string) string {
	return connect.MarkOwnQuery(t.buildDigestsSQL(of, conditionSQL, of.Name))
}

// keyDigestsSQL selects the digests of the rows whose keys are in $1. It joins byLookups.
func (t *tablePair) keyDigestsSQL(of *table, conditionSQL string) string {
	return t.buildDigestsSQL(of, conditionSQL, "(SELECT t.* FROM "+of.rowsWithKeysSQL()+")")
}

// exactHashSQL returns SQL for one hash of some values of a row.
func (t *table) exactHashSQL(alias string, columns []string) string {
	if len(columns) == 0 {
		return "''"
	}

	texts := joinWithCommas(columns, func(name string) string { return t.textSQL(alias, name) })
	return "pg_catalog.md5(ARRAY[" + texts + "]::text)"
}

// shortHashesSQL returns SQL for the hashes of some values of a row, one after the other.
func (t *table) shortHashesSQL(alias string, columns []string) string {
	if len(columns) == 0 {
		return "''"
	}

	// Another collation could ignore the letter case.
	const hashSQL = `pg_catalog.int4send(coalesce(pg_catalog.hashtext(%s COLLATE "C"), 0))`
	hashes := ops.Map(columns, func(name string) string { return fmt.Sprintf(hashSQL, t.textSQL(alias, name)) })
	return "pg_catalog.encode(" + strings.Join(hashes, " || ") + ", 'base64')"
}

// digestReader reads the rows of a table in the order of their keys.
type digestReader struct {
	rows   pgx.Rows
	row    rowDigest
	hasRow bool
}

func (d *digestReader) advance() error {
	d.hasRow = d.rows.Next()
	if !d.hasRow {
		return d.rows.Err()
	}

	var encoded string
	row := &d.row
	err := d.rows.Scan(row.address.scanTargets(&row.key, &row.exact, &encoded, &row.isSelected)...)
	if err != nil {
		return err
	}
	row.counted, err = base64.StdEncoding.AppendDecode(row.counted[:0], []byte(encoded))
	return err
}

// seek advances to the row with a key. It returns nil if there is none.
func (d *digestReader) seek(key string) (*rowDigest, error) {
	for d.hasRow && d.row.key < key {
		if err := d.advance(); err != nil {
			return nil, err
		}
	}
	if !d.hasRow || d.row.key != key {
		return nil, nil
	}
	return &d.row, nil
}

// ChangedColumn has other values than in the copy.
type ChangedColumn struct {
	Name string
	Rows int64

	isTime bool
}

func (t *tablePair) countChangedColumns(was, now rowDigest) {
	for i, name := range t.countedColumns {
		start := i * shortHashBytes
		end := start + shortHashBytes
		if !bytes.Equal(was.counted[start:end], now.counted[start:end]) {
			t.changesByColumn[name]++
		}
	}
}

func (t *tablePair) listChangedColumns() (columns []ChangedColumn) {
	for _, name := range t.countedColumns {
		if rows := t.changesByColumn[name]; rows > 0 {
			isTime := strings.HasPrefix(t.live.findColumn(name).Type, "timestamp")
			columns = append(columns, ChangedColumn{Name: name, Rows: rows, isTime: isTime})
		}
	}

	slices.SortStableFunc(columns, CompareChangedColumns)
	return columns
}

// CompareChangedColumns begins with most changes. Among equals, times come last, because edits often set one.
func CompareChangedColumns(a, b ChangedColumn) int {
	return cmp.Or(cmp.Compare(b.Rows, a.Rows), compareFalseFirst(a.isTime, b.isTime))
}

func compareFalseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
