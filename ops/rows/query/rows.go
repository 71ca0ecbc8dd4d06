package query

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/dbbot/dbbot/ops"
)

// Result has the rows of a query. It must reach nobody but the person who asked.
type Result struct {
	Columns         []Column
	Rows            [][]*string // as PostgreSQL prints them; nil is NULL
	HasMoreRows     bool        // beyond MaxRows or MaxBytes
	HasCutValues    bool        // a value was longer than MaxValueRunes
	HasMaskedValues bool        // a value contained a secret in a known form
	Tables          []Table     // that the statement names
	ExportedRows    int         // instead of Rows, after an export
	Took            time.Duration
	Plan            []byte // as JSON; instead of rows, after EXPLAIN
}

type Column struct {
	Name     string
	IsNumber bool
	IsTime   bool
	isExact  bool // show lists it, so its values are not masked
}

var numberTypes = []uint32{
	pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID, pgtype.Float4OID, pgtype.Float8OID, pgtype.NumericOID,
}

var timeTypes = []uint32{pgtype.TimestampOID, pgtype.TimestamptzOID, pgtype.TimeOID, pgtype.TimetzOID}

func (s *session) newColumn(field pgconn.FieldDescription) Column {
	isShown := slices.ContainsFunc(s.tables, func(t Table) bool { return t.isListedIn(s.Show, field.Name) })
	return Column{
		Name:     field.Name,
		IsNumber: slices.Contains(numberTypes, field.DataTypeOID),
		IsTime:   slices.Contains(timeTypes, field.DataTypeOID),
		isExact:  isShown && field.TableOID != 0,
	}
}

// maskSecrets returns a row without the keys and webhooks in its values.
func (r *Result) maskSecrets(values [][]byte) [][]byte {
	row := slices.Clone(values)
	for i, value := range values {
		if r.Columns[i].isExact {
			continue
		}
		if masked := ops.MaskKnownSecrets(string(value)); masked != string(value) {
			row[i] = []byte(masked)
			r.HasMaskedValues = true
		}
	}
	return row
}

// readRows uses the extended protocol, in which the server refuses a second statement.
func (s *session) readRows(ctx context.Context, conn *pgconn.PgConn, sql string) (result Result, _ error) {
	description, err := conn.Prepare(ctx, "", sql, nil)
	if err != nil {
		return Result{}, err
	}
	result.Columns = ops.Map(description.Fields, s.newColumn)

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	startedAt, size := time.Now(), 0
	reader := conn.ExecParams(ctx, limitSQL(sql, len(result.Columns)), nil, nil, nil, nil)
	for !result.HasMoreRows && reader.NextRow() {
		for _, value := range reader.Values() {
			size += len(value)
		}
		isTooLarge := size > MaxBytes && len(result.Rows) > 0
		if result.HasMoreRows = isTooLarge || len(result.Rows) == MaxRows; isTooLarge {
			cancel() // the server need not send the rest
		} else if !result.HasMoreRows {
			result.addRow(result.maskSecrets(reader.Values()))
		}
	}

	_, err = reader.Close()
	result.Took = time.Since(startedAt)
	if result.HasMoreRows {
		return result, nil
	}
	return result, err
}

// limitSQL makes the server return at most one row and one character more than the limits allow. format prints a value
// as psql does, while a cast to text changes some types.
func limitSQL(sql string, columnCount int) string {
	var names, values []string
	for i := range columnCount {
		name := fmt.Sprintf("c%d", i)
		names = append(names, name)
		values = append(values, fmt.Sprintf(
			"CASE WHEN pg_catalog.num_nonnulls(%[1]s)::boolean THEN pg_catalog.left(pg_catalog.format('%%s', %[1]s), %d) END",
			name, MaxValueRunes+1))
	}

	alias := "result"
	if columnCount > 0 {
		alias += " (" + strings.Join(names, ", ") + ")"
	}
	// OFFSET 0 makes the server compute each value once, although the outer query names it twice.
	const format = "SELECT %s FROM (SELECT * FROM (\n%s\n) AS typed LIMIT %d OFFSET 0) AS %s"
	return fmt.Sprintf(format, strings.Join(values, ", "), sql, MaxRows+1, alias)
}

func (r *Result) addRow(values [][]byte) {
	row := make([]*string, len(values))
	for i, value := range values {
		if value == nil {
			continue
		}

		text := string(value)
		if utf8.RuneCountInString(text) > MaxValueRunes {
			text, r.HasCutValues = string([]rune(text)[:MaxValueRunes])+"…", true
		}
		row[i] = &text
	}
	r.Rows = append(r.Rows, row)
}
