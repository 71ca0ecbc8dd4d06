package query

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// rowCollector keeps the header and the last row. It refuses rows with err.
type rowCollector struct {
	header, lastRow []string
	err             error
}

func (r *rowCollector) WriteHeader(columns []Column) error {
	r.header = ops.Map(columns, func(column Column) string { return column.Name })
	return nil
}

func (r *rowCollector) WriteRow(values [][]byte) error {
	r.lastRow = ops.Map(values, func(value []byte) string { return string(value) })
	return r.err
}

func (s *shop) export(t *testing.T, sql string, writer RowWriter) (Result, error) {
	t.Helper()
	statement, err := Parse(sql)
	if err != nil {
		t.Fatal(err)
	}
	return s.Export(t.Context(), "shop", statement, writer)
}

func TestExportHasAllRowsAndWholeValuesOrFails(t *testing.T) {
	t.Parallel()
	s := newShop(t)

	for sql, want := range map[string]string{
		`SELECT * FROM "User" ORDER BY id DESC`:           "2 rows: [id name tokensUsed] [1 Ana 5]",
		`SELECT 1 AS a, -2.5 AS a -- twice`:               "1 rows: [a a] [1 -2.5]",
		`SELECT id FROM orders WHERE false`:               "0 rows: [id] []",
		`SELECT n FROM generate_series(1, 100000) n`:      "100000 rows: [n] [100000]",
		`SELECT n FROM generate_series(1, 100001) n`:      "more than 100,000 rows",
		`SELECT repeat('x', 51 * 1024 * 1024)`:            "more than 50 MB",
		`SELECT 1 / (9 - n) FROM generate_series(1, 9) n`: "division by zero",
		`SELECT email FROM "User"`:                        "is hidden",
		`SELECT pg_advisory_lock(1)`:                      "side effects",
		`SELECT FROM orders`:                              "no columns",
		`EXPLAIN SELECT 1`:                                "no rows to export",
	} {
		var rows rowCollector
		result, err := s.export(t, sql, &rows)
		got := fmt.Sprint(result.ExportedRows, " rows: ", rows.header, " ", rows.lastRow)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s\ngot  %s\nwant %s", sql, got, want)
		}
	}

	var rows rowCollector
	const size = maxMessageBytes + 1
	_, err := s.export(t, fmt.Sprintf("SELECT repeat('x', %d)", size), &rows)
	if err != nil || len(rows.lastRow[0]) != size {
		t.Errorf("error = %v, want a whole value of %d bytes", err, size)
	}

	_, err = s.export(t, "SELECT n FROM generate_series(1, 90000) n", &rowCollector{err: ErrExportTooLarge})
	if !errors.Is(err, ErrExportTooLarge) {
		t.Errorf("error = %v, want that of the writer", err)
	}
	s.waitForSessions(t, "true", "0")
}

func TestKeysInsideValuesAreMaskedUnlessColumnIsShown(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	const value = `{"key": "sk_live_hunter2hunter2"}`
	const sql = `SELECT name FROM "User" WHERE id = 1`
	clustertest.Exec(t, s.adminURL, `UPDATE "User" SET name = '`+value+`' WHERE id = 1`)
	shown := s.withSettings(func(d *Database) { d.Show = []Pattern{{"*", "User", "name"}} })

	for want, service := range map[string]*shop{`{"key": "***"}`: s, value: shown} {
		service.expectAnswers(t, map[string]string{sql: want})

		file := &rowCollector{}
		result, err := service.export(t, sql, file)
		if err != nil || file.lastRow[0] != want || result.HasMaskedValues != (want != value) {
			t.Errorf("export: got %q, masked: %t, %v; want %s", file.lastRow, result.HasMaskedValues, err, want)
		}
	}
}
