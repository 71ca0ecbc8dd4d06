package edit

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

// joinMethod has the settings of the planner that are off during a query.
type joinMethod []string

var (
	// byLookups finds each row in an index, or by its address. The query must select that row in a subquery that
	// PostgreSQL cannot merge into a join: a value, or a lateral one with OFFSET 0. Unlike an index scan, a bitmap scan
	// would visit the deleted rows again each time.
	byLookups = joinMethod{"enable_seqscan", "enable_bitmapscan"}

	// byOneScan also keeps PostgreSQL from repeating the scan of a table that has no suitable index.
	byOneScan = joinMethod{"enable_seqscan", "enable_bitmapscan", "enable_nestloop"}
)

// minSearchedRows is how many rows a table needs for lookups in its indexes. With fewer, PostgreSQL finds all indexes
// equally good, and the wrong one may still have many deleted rows for each value.
const minSearchedRows = 100

// countFirstRows counts up to minSearchedRows.
func (t *table) countFirstRows(ctx context.Context, conn *pgx.Conn) (rows int, err error) {
	sql := fmt.Sprintf("SELECT pg_catalog.count(*) FROM (SELECT FROM %s LIMIT %d) t", t.Name, minSearchedRows)
	err = conn.QueryRow(ctx, connect.MarkOwnQuery(sql)).Scan(&rows)
	return rows, err
}

// buildMayExistSQL returns a condition: the key of k is worth a lookup. It reads a nearly empty table once.
func (t *table) buildMayExistSQL(ctx context.Context, conn *pgx.Conn) (string, error) {
	rows, err := t.countFirstRows(ctx, conn)
	if err != nil || rows >= minSearchedRows {
		return "true", err
	}

	isOfExtension := func(name string) bool { return t.findColumn(name).OperatorSchema != "" }
	if slices.ContainsFunc(t.KeyColumns, isOfExtension) { // IN has no operator of its own
		return "true", nil
	}

	wanted := joinWithCommas(t.KeyColumns, func(name string) string { return t.storedValueSQL("key", name) })
	return fmt.Sprintf("(%s) IN (SELECT %s FROM %s t)", wanted, joinWithCommas(t.KeyColumns, rowColumnSQL), t.Name), nil
}

func (j joinMethod) buildSettings(value string) []string {
	return ops.Map(j, func(name string) string { return "SET LOCAL " + name + " TO " + value })
}

// runScript runs a statement without parameters, in one round trip.
func (j joinMethod) runScript(ctx context.Context, conn *pgx.Conn, sql string) error {
	return connect.ExecScript(ctx, conn, j.buildScript(sql))
}

// buildScript returns a statement without parameters between its settings.
func (j joinMethod) buildScript(sql string) string {
	statements := slices.Concat(j.buildSettings("off"), []string{sql}, j.buildSettings("DEFAULT"))
	return strings.Join(statements, ";\n")
}

// exec runs a statement in one round trip, and returns its number of rows.
func (j joinMethod) exec(ctx context.Context, conn *pgx.Conn, sql string, args ...any) (int64, error) {
	rows := j.query(ctx, conn, sql, args...)
	rows.Close()
	return rows.CommandTag().RowsAffected(), rows.Err()
}

// query runs a query in one round trip. The rows have its error, and must be closed.
func (j joinMethod) query(ctx context.Context, conn *pgx.Conn, sql string, args ...any) pgx.Rows {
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

// lookUpValue returns the only value of a query that joins byLookups.
func lookUpValue[T any](ctx context.Context, conn *pgx.Conn, sql string, args ...any) (T, error) {
	return pgx.CollectOneRow(byLookups.query(ctx, conn, sql, args...), pgx.RowTo[T])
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
