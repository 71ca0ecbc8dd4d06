package relation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// After a mass deletion, the statistics say that a table is tiny, and an undo table has none. PostgreSQL would then
// read a whole table for each row. So dbbot's own queries leave it only one way to join. Statements that people have
// typed keep the usual settings.

// JoinMethod has the settings of the planner that are off during a query.
type JoinMethod []string

var (
	// ByLookups finds each row in an index, or by its address. The query must select that row in a subquery that
	// PostgreSQL cannot merge into a join: a value, or a lateral one with OFFSET 0. Unlike an index scan, a bitmap scan
	// would visit the deleted rows again each time.
	ByLookups = JoinMethod{"enable_seqscan", "enable_bitmapscan"}

	// ByOneScan also keeps PostgreSQL from repeating the scan of a table that has no suitable index.
	ByOneScan = JoinMethod{"enable_seqscan", "enable_bitmapscan", "enable_nestloop"}
)

// MinSearchedRows is how many rows a table needs for lookups in its indexes. With fewer, PostgreSQL finds all indexes
// equally good, and the wrong one may still have many deleted rows for each value.
const MinSearchedRows = 100

// CountFirstRows counts up to MinSearchedRows.
func (t *Table) CountFirstRows(ctx context.Context, conn *pgx.Conn) (rows int, err error) {
	sql := fmt.Sprintf("SELECT pg_catalog.count(*) FROM (SELECT FROM %s LIMIT %d) t", t.Name, MinSearchedRows)
	err = conn.QueryRow(ctx, connect.MarkOwnQuery(sql)).Scan(&rows)
	return rows, err
}

// BuildMayExistSQL returns a condition: the key of k is worth a lookup. It reads a nearly empty table once.
func (t *Table) BuildMayExistSQL(ctx context.Context, conn *pgx.Conn) (string, error) {
	rows, err := t.CountFirstRows(ctx, conn)
	if err != nil || rows >= MinSearchedRows {
		return "true", err
	}

	isOfExtension := func(name string) bool { return t.FindColumn(name).OperatorSchema != "" }
	if slices.ContainsFunc(t.KeyColumns, isOfExtension) { // IN has no operator of its own
		return "true", nil
	}

	wanted := JoinWithCommas(t.KeyColumns, func(name string) string { return t.StoredValueSQL("key", name) })
	return fmt.Sprintf("(%s) IN (SELECT %s FROM %s t)", wanted, JoinWithCommas(t.KeyColumns, RowColumnSQL), t.Name), nil
}

func (j JoinMethod) buildSettings(value string) []string {
	return ops.Map(j, func(name string) string { return "SET LOCAL " + name + " TO " + value })
}

// RunScript runs a statement without parameters, in one round trip.
func (j JoinMethod) RunScript(ctx context.Context, conn *pgx.Conn, sql string) error {
	return connect.ExecScript(ctx, conn, j.buildScript(sql))
}

// buildScript returns a statement without parameters between its settings.
func (j JoinMethod) buildScript(sql string) string {
	statements := slices.Concat(j.buildSettings("off"), []string{sql}, j.buildSettings("DEFAULT"))
	return strings.Join(statements, ";\n")
}

// Exec runs a statement in one round trip, and returns its number of rows.
func (j JoinMethod) Exec(ctx context.Context, conn *pgx.Conn, sql string, args ...any) (int64, error) {
	rows := j.Query(ctx, conn, sql, args...)
	rows.Close()
	return rows.CommandTag().RowsAffected(), rows.Err()
}

// Query runs a query in one round trip. The rows have its error, and must be closed.
func (j JoinMethod) Query(ctx context.Context, conn *pgx.Conn, sql string, args ...any) pgx.Rows {
	batch := &pgx.Batch{}
	for _, setting := range j.buildSettings("off") {
		batch.Queue(setting)
	}
	batch.Queue(connect.MarkOwnQuery(sql), args...)
	for _, setting := range j.buildSettings("DEFAULT") {
		batch.Queue(setting)
	}

	rows := &batchRows{batch: conn.SendBatch(ctx, batch)}
	for range j {
		_, rows.batchErr = rows.batch.Exec()
	}
	rows.Rows, _ = rows.batch.Query() // they have the error too
	return rows
}

// LookUpValue returns the only value of a query that joins ByLookups.
func LookUpValue[T any](ctx context.Context, conn *pgx.Conn, sql string, args ...any) (T, error) {
	return pgx.CollectOneRow(ByLookups.Query(ctx, conn, sql, args...), pgx.RowTo[T])
}

// batchRows is the rows of one query in a batch. Closing them ends the batch.
type batchRows struct {
	pgx.Rows
	batch    pgx.BatchResults
	batchErr error
}

func (b *batchRows) Close() {
	b.Rows.Close()
	b.batchErr = errors.Join(b.batchErr, b.batch.Close())
}

func (b *batchRows) Err() error {
	if err := b.Rows.Err(); err != nil {
		return err
	}
	return b.batchErr
}
