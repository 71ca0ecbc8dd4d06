package tablerows

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// rowDigest has the key of a row and hashes of its values.
type rowDigest struct {
	address       rowAddress
	key           string
	chosen, other string // of the selected columns, and of the rest
	isSelected    bool   // by the condition
}

// digestReader reads the rows of a table in the order of their keys.
type digestReader struct {
	rows   pgx.Rows
	row    rowDigest
	hasRow bool
}

// digestsSQL selects the fields of rowDigest.
const digestsSQL = `SELECT * FROM (
		SELECT %[1]s.tableoid, %[1]s.ctid, %[2]s::text AS key, %[3]s, %[4]s, (%[5]s) IS TRUE FROM %[6]s %[1]s
	) digests
	ORDER BY key COLLATE "C"`

// openDigests reads the rows with the given keys, or all rows if keys is nil. Advancing returns its errors.
func (t *tablePair) openDigests(ctx context.Context, conn *pgx.Conn, of *table, conditionSQL string, keys []string) *digestReader {
	alias := of.BareName // a condition may use it
	buildQuery := func(fromSQL string) string {
		return fmt.Sprintf(digestsSQL, connect.QuoteIdent(alias), of.objectSQL(alias, of.KeyColumns),
			of.digestSQL(alias, t.changedColumns), of.digestSQL(alias, withoutNames(t.columns, t.changedColumns)),
			conditionSQL, fromSQL)
	}

	if keys != nil {
		sql := buildQuery("(SELECT t.* FROM " + of.rowsWithKeysSQL() + ")")
		return &digestReader{rows: byLookups.query(ctx, conn, sql, keys)}
	}

	rows, _ := conn.Query(ctx, connect.MarkOwnQuery(buildQuery(of.Name)))
	return &digestReader{rows: rows}
}

// digestSQL returns SQL for one hash of some values of a row.
func (t *table) digestSQL(alias string, columns []string) string {
	if len(columns) == 0 {
		return "''"
	}

	texts := joinWithCommas(columns, func(name string) string { return t.textSQL(alias, name) })
	return "pg_catalog.md5(ARRAY[" + texts + "]::text)"
}

func (d *digestReader) advance() error {
	d.hasRow = d.rows.Next()
	if !d.hasRow {
		return d.rows.Err()
	}
	return d.rows.Scan(d.row.address.scanTargets(&d.row.key, &d.row.chosen, &d.row.other, &d.row.isSelected)...)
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

// compareTable finds the selected rows that differ. Of the only selected table, it may compare just the first page.
func (c *comparison) compareTable(ctx context.Context, pair *tablePair, isOnlyTable bool) (err error) {
	pair.changedColumns, err = pair.chooseColumns(c.selection.Columns)
	if err != nil || len(pair.changedColumns) == 0 {
		return err
	}
	pair.liveConditionSQL, pair.copyConditionSQL, err = c.buildConditions(ctx, pair)
	if err != nil {
		return err
	}

	isNarrowed := len(c.selection.Columns) > 0 || c.selection.Condition != ""
	if isOnlyTable && isNarrowed {
		return c.compareSelectedRows(ctx, pair)
	}
	return c.compareRows(ctx, pair, nil)
}

// compareRows reads both tables in the order of their keys, and sorts the rows that differ into the pair's sets. It reads all rows
// if keys is nil.
func (c *comparison) compareRows(ctx context.Context, pair *tablePair, keys []string) (err error) {
	copied := pair.openDigests(ctx, c.copied.conn, pair.copied, pair.copyConditionSQL, keys)
	defer copied.rows.Close()
	live := pair.openDigests(ctx, c.live.conn, pair.live, pair.liveConditionSQL, keys)
	defer live.rows.Close()
	if err := live.advance(); err != nil {
		return err
	}

	var changedRows int
	var firstChangedKeys []string
	for err = copied.advance(); err == nil && copied.hasRow; err = copied.advance() {
		pair.copiedRows++
		now, err := live.seek(copied.row.key)
		if err != nil {
			return err
		}
		if pair.addRow(copied.row, now, c.selection) {
			changedRows++
			if len(firstChangedKeys) < maxSampleKeys {
				firstChangedKeys = append(firstChangedKeys, copied.row.key)
			}
		}
		if pair.missing.count+changedRows > c.maxRows {
			return tooManyDifferencesError(pair.Table)
		}
	}

	pair.ChangedRows = int64(changedRows)
	pair.SampleKeys = pair.live.formatSampleKeys(firstChangedKeys, false)
	return err
}

// addRow reports whether a row is selected and has changed. now is nil if the row is missing.
func (t *tablePair) addRow(was rowDigest, now *rowDigest, selection Selection) (isChanged bool) {
	if now == nil {
		if was.isSelected {
			t.missing.add(was.address)
		}
		return false
	}

	differs := now.chosen != was.chosen
	isChanged = differs && now.isSelected
	returns := isChanged && selection.IncludeChanged
	if returns {
		t.changed.add(was.address)
	}

	staysChanged := differs && !returns || now.other != was.other
	if staysChanged && t.stillChanged.count < maxCopiedRows {
		t.stillChanged.add(was.address)
	}
	return isChanged
}

func tooManyDifferencesError(table string) error {
	return &ops.Error{
		Message: fmt.Sprintf("%s differs in more than %s.", ops.PrintableName(table), ops.FormatCount(maxCopiedRows, "row")),
		Hint: "Restore a part at a time, with a condition such as where id <= 1000000. " +
			"pg_dump --data-only --table='" + table + "' <URL of the copy> | " +
			"psql <URL of the live database> copies all rows into an empty table.",
	}
}

// chooseColumns finds typed columns, whatever their capitals. It leaves out those that only the copy has, which TableDifference
// names. Without typed columns it returns all.
func (t *tablePair) chooseColumns(typedNames []string) (chosen []string, err error) {
	if len(typedNames) == 0 {
		return t.columns, nil
	}

	dropped := ops.Map(t.DroppedColumns, func(c DroppedColumn) string { return c.Name })
	for _, typed := range typedNames {
		isTyped := func(name string) bool { return strings.EqualFold(name, typed) }
		name, exists := findTypedName(t.columns, t.toLiveName(typed))

		switch {
		case exists:
			chosen = append(chosen, name)
		case !slices.ContainsFunc(dropped, isTyped):
			return nil, &ops.Error{
				Message: "The copy has no column " + ops.PrintableName(typed) + " in " + ops.PrintableName(t.Table) + " that dbbot can restore.",
				Hint:    "Choose from " + ops.JoinNames(t.columns, len(t.columns)) + ".",
			}
		}
	}
	return sortedUnique(chosen), nil
}

// buildConditions returns the SQL that selects changed rows in the live table, and missing rows in the copy.
func (c *comparison) buildConditions(ctx context.Context, pair *tablePair) (liveSQL, copySQL string, err error) {
	selection := c.selection
	liveSQL = "true"
	if selection.Condition != "" {
		condition, err := parseRowCondition(selection.Condition)
		if err != nil {
			return "", "", err
		}
		liveSQL = sqltree.ExpressionSQL(condition)
		for conn, table := range map[*pgx.Conn]string{c.live.conn: pair.live.Name, c.copied.conn: pair.copied.Name} {
			if err := checkNoSideEffects(ctx, conn, "SELECT FROM "+table+" WHERE "+liveSQL, condition); err != nil {
				return "", "", err
			}
		}
	}

	if len(selection.Columns) > 0 {
		return liveSQL, "false", nil
	}
	return liveSQL, liveSQL, nil
}
