package inventory

import (
	"cmp"
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

const deletionsSQL = "SELECT schemaname || '.' || relname, n_tup_del FROM pg_catalog.pg_stat_user_tables"

// ReadInSnapshot reads a live database in one transaction, which waits only briefly for locks.
func ReadInSnapshot(ctx context.Context, conn *pgx.Conn, read func(pgx.Tx) error) error {
	snapshot := pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly}
	return pgx.BeginTxFunc(ctx, conn, snapshot, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "SET LOCAL lock_timeout = '2s'"); err != nil {
			return err
		}
		return read(tx)
	})
}

// ReadLiveTables returns the tables that a backup would have now. It counts the rows of small ones.
func ReadLiveTables(ctx context.Context, tx pgx.Tx) (tables []backup.LiveTable, _ error) {
	contents, err := Read(ctx, tx)
	if err != nil {
		return nil, err
	}
	countedTables, err := CountOrEstimateRows(ctx, tx, contents.Tables)
	if err != nil {
		return nil, err
	}

	rows, _ := tx.Query(ctx, deletionsSQL) // CollectMap has its error
	deletions, err := connect.CollectMap[string, int64](rows)
	if err != nil {
		return nil, err
	}

	tables = MarkEstimates(contents.Tables, countedTables)
	for i, t := range tables {
		tables[i].Deletions = deletions[t.Schema+"."+t.Name]
	}
	return tables, nil
}

// MarkEstimates takes the results of CountOrEstimateRows.
func MarkEstimates(tables []backup.Table, countedTables int) (live []backup.LiveTable) {
	for i, t := range tables {
		live = append(live, backup.LiveTable{Table: t, IsEstimate: i >= countedTables})
	}
	return live
}

// maxCountedBytes limits the total size of the tables that are counted for a preview, which takes half a second. The
// rows of larger tables are estimated.
const maxCountedBytes = 256 << 20

// UnknownRows means that a table was too large to count and has no estimate.
const UnknownRows = -1

// CountOrEstimateRows sorts the tables by size and sets their row counts. It counts the first tables, whose number
// it returns, and estimates the others.
func CountOrEstimateRows(ctx context.Context, tx pgx.Tx, tables []backup.Table) (countedTables int, err error) {
	slices.SortStableFunc(tables, func(a, b backup.Table) int { return cmp.Compare(a.Bytes, b.Bytes) })
	var totalBytes int64
	for _, t := range tables {
		totalBytes += t.Bytes
		if totalBytes <= maxCountedBytes {
			countedTables++
		}
	}

	if err := CountRows(ctx, tx, tables[:countedTables], func(int64, int64) {}); err != nil {
		return countedTables, err
	}
	return countedTables, estimateRows(ctx, tx, tables[countedTables:])
}

// estimateRows estimates row counts like PostgreSQL's planner: it scales the number from the last ANALYZE or VACUUM to
// the current size of the table. It uses the activity statistics only if their number is higher, since they may have
// been reset.
func estimateRows(ctx context.Context, tx pgx.Tx, tables []backup.Table) error {
	const estimateSQL = `SELECT CASE WHEN reltuples < 0 THEN -1 ELSE greatest(pg_stat_get_live_tuples(oid),
			(reltuples / greatest(relpages, 1) * (pg_relation_size(oid) / current_setting('block_size')::int))::bigint)
		END
		FROM pg_catalog.pg_class WHERE oid = $1::text::regclass`
	for i, t := range tables {
		name := connect.QuoteIdent(t.Schema) + "." + connect.QuoteIdent(t.Name)
		err := tx.QueryRow(ctx, estimateSQL, name).Scan(&tables[i].Rows)
		if err != nil {
			return err
		}
	}
	return nil
}
