package fromcopy

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// A comparison reads hashes instead of values. MD5 decides which rows are overwritten.

// shortHashBytes is for each other column. Counts need less certainty, and four bytes miss only one in four billion
// changed values.
const shortHashBytes = 4

// rowDigest has the key of a row and hashes of its values.
type rowDigest struct {
	address    relation.RowAddress
	key        string
	exact      string // one hash of the pair's exactColumns
	counted    []byte // a short hash of each column of listHashedColumns
	isSelected bool   // by the condition
}

func (r rowDigest) shortHashAt(position int) []byte {
	return r.counted[position*shortHashBytes:][:shortHashBytes]
}

// listHashedColumns returns the columns that have a short hash. It begins with countedColumns.
func (t *tablePair) listHashedColumns() []string {
	return slices.Concat(t.countedColumns, ops.Subtract(t.contentColumns, t.countedColumns))
}

// digestsSQL selects the fields of rowDigest.
const digestsSQL = `SELECT * FROM (
		SELECT %[1]s.tableoid, %[1]s.ctid, %[2]s::text AS key, %[3]s, %[4]s, (%[5]s) IS TRUE FROM %[6]s %[1]s
	) digests
	ORDER BY key COLLATE "C"`

func (t *tablePair) buildDigestsSQL(of *relation.Table, conditionSQL, fromSQL string) string {
	alias := of.BareName // a condition may use it
	return fmt.Sprintf(digestsSQL, connect.QuoteIdent(alias), of.ObjectSQL(alias, of.KeyColumns),
		exactHashSQL(of, alias, t.exactColumns),
		shortHashesSQL(of, alias, t.listHashedColumns()), conditionSQL, fromSQL)
}

func (t *tablePair) allDigestsSQL(of *relation.Table, conditionSQL string) string {
	return connect.MarkOwnQuery(t.buildDigestsSQL(of, conditionSQL, of.Name))
}

// keyDigestsSQL selects the digests of the rows whose keys are in $1. It joins relation.ByLookups.
func (t *tablePair) keyDigestsSQL(of *relation.Table, conditionSQL string) string {
	return t.buildDigestsSQL(of, conditionSQL, "(SELECT t.* FROM "+of.RowsWithKeysSQL()+")")
}

// exactHashSQL returns SQL for one hash of some values of a row.
func exactHashSQL(t *relation.Table, alias string, columns []string) string {
	if len(columns) == 0 {
		return "''"
	}

	texts := relation.JoinWithCommas(columns, func(name string) string { return t.TextSQL(alias, name) })
	return "pg_catalog.md5(ARRAY[" + texts + "]::text)"
}

// shortHashesSQL returns SQL for the hashes of some values of a row, one after the other.
func shortHashesSQL(t *relation.Table, alias string, columns []string) string {
	if len(columns) == 0 {
		return "''"
	}

	// Another collation could ignore the letter case.
	const hashSQL = `pg_catalog.int4send(coalesce(pg_catalog.hashtext(%s COLLATE "C"), 0))`
	hashes := ops.Map(columns, func(name string) string {
		text := t.TextSQL(alias, name)
		if c := t.FindColumn(name); c.IsNarrowed { // the cast would hide what the live value has lost
			text = fmt.Sprintf("CASE WHEN %s THEN %s::text ELSE %s END", isCutSQL(c, alias), c.ValueSQL(alias), text)
		}
		return fmt.Sprintf(hashSQL, text)
	})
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
	err := d.rows.Scan(row.address.ScanTargets(&row.key, &row.exact, &encoded, &row.isSelected)...)
	if err != nil {
		return err
	}
	row.counted, err = base64.StdEncoding.AppendDecode(row.counted[:0], []byte(encoded))
	return err
}

// seek advances to the row with a key, and calls pass for each row before it. It returns nil if there is none.
func (d *digestReader) seek(key string, pass func(rowDigest)) (*rowDigest, error) {
	for d.hasRow && d.row.key < key {
		pass(d.row)
		if err := d.advance(); err != nil {
			return nil, err
		}
	}
	if !d.hasRow || d.row.key != key {
		return nil, nil
	}
	return &d.row, nil
}

// passRemainingRows calls pass for the present row and all later ones.
func (d *digestReader) passRemainingRows(pass func(rowDigest)) error {
	for d.hasRow {
		pass(d.row)
		if err := d.advance(); err != nil {
			return err
		}
	}
	return nil
}
