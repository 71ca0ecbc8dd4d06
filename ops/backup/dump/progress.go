package dump

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

type copyProgress struct {
	byName     map[string]*tableProgress // by "schema.table", as in pg_dump's messages
	byOID      map[uint32]*tableProgress
	totalBytes int64
}

type tableProgress struct {
	bytes         int64
	estimatedRows float64 // reltuples: -1 if the table was never analyzed
	started       bool
	copiedShare   float64 // between 0 and 1, while the table is being copied
}

func (d *dumpMonitor) addStartedTable(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.startedTables = append(d.startedTables, name)
}

// takeStartedTables returns the tables that were added since its last call.
func (d *dumpMonitor) takeStartedTables() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	names := d.startedTables
	d.startedTables = nil
	return names
}

var errLockSessionLost = errors.New("the session that holds the lock was lost")

// reportProgressUntilDumpEnds reports the progress until the dump has ended. Each table counts by its size. For a table that is being
// copied, reportProgressUntilDumpEnds compares the rows that the server has sent with its estimate. It also records which session
// blocks pg_dump.
func (b *backupRun) reportProgressUntilDumpEnds(ctx context.Context, monitor *dumpMonitor) error {
	tables := b.preflight.copyProgress
	ticker := time.Tick(b.timeouts.pollInterval)
	maxDone := int64(0)
	b.reportProgress(PhaseCopying, 0, tables.totalBytes)
	for {
		select {
		case <-monitor.dumpEnded.done:
			// Check the lock session a last time: if it was lost, somebody may have migrated the database during the
			// dump.
			if _, err := b.readProgressAndBlocker(ctx, monitor, tables); err != nil && ctx.Err() == nil {
				return errors.Join(errLockSessionLost, err)
			}
			b.reportProgress(PhaseCopying, tables.totalBytes, tables.totalBytes)
			return nil
		case <-ctx.Done():
			return nil
		case <-ticker:
		}
		done, err := b.readProgressAndBlocker(ctx, monitor, tables)
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return errors.Join(errLockSessionLost, err)
		}
		if done > maxDone {
			maxDone = done
			monitor.markServerActive()
		}
		b.reportProgress(PhaseCopying, maxDone, tables.totalBytes)
	}
}

// sizeLockTimeout limits the wait for locks when sizes are read. If it expires, the sizes are estimated.
const sizeLockTimeout = "500ms"

// pg_table_size needs a lock, which a migration by hand may hold. The number of pages in pg_class needs none, but may
// be outdated.
const (
	tableSizeSQL          = "pg_table_size(c.oid)"
	estimatedTableSizeSQL = `(c.relpages + coalesce((SELECT relpages FROM pg_class t WHERE t.oid = c.reltoastrelid), 0))::bigint
		* current_setting('block_size')::int`
	tableSizesSQL = `SELECT c.oid, nspname || '.' || relname, coalesce(%s, 0), reltuples::float8
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE (relkind = 'r' AND nspname NOT LIKE 'pg\_%%' AND nspname <> 'information_schema') OR c.oid = 'pg_catalog.pg_largeobject'::regclass`
)

// readTableSizes reads the sizes of all tables. Large objects are one table, which counts only at the end, since the
// server does not report their progress.
func readTableSizes(ctx context.Context, conn *pgx.Conn) (*copyProgress, error) {
	tables, err := readTableSizesUsing(ctx, conn, tableSizeSQL)
	if connect.SQLState(err) == pgerrcode.LockNotAvailable {
		return readTableSizesUsing(ctx, conn, estimatedTableSizeSQL)
	}
	return tables, err
}

func readTableSizesUsing(ctx context.Context, conn *pgx.Conn, sizeSQL string) (*copyProgress, error) {
	tables := &copyProgress{byName: map[string]*tableProgress{}, byOID: map[uint32]*tableProgress{}}
	err := pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "SET LOCAL lock_timeout = '"+sizeLockTimeout+"'"); err != nil {
			return err
		}
		rows, _ := tx.Query(ctx, fmt.Sprintf(tableSizesSQL, sizeSQL)) // ForEachRow has its error
		var oid uint32
		var name string
		var row tableProgress
		_, err := pgx.ForEachRow(rows, []any{&oid, &name, &row.bytes, &row.estimatedRows}, func() error {
			table := row
			tables.byName[name] = &table
			tables.byOID[oid] = &table
			tables.totalBytes += table.bytes
			return nil
		})
		return err
	})
	return tables, err
}

// readProgressAndBlocker reads the progress and the session that blocks pg_dump, with one query.
func (b *backupRun) readProgressAndBlocker(ctx context.Context, monitor *dumpMonitor, tables *copyProgress) (copiedTotal int64, err error) {
	for _, name := range monitor.takeStartedTables() {
		if table := tables.byName[name]; table != nil {
			table.started = true
		}
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var oids []uint32
	var copiedRows, copiedBytes []int64
	var blocker ops.LockHolder
	err = b.preflight.lockSession.QueryRow(ctx, progressSQL, b.preflight.applicationName).Scan(
		&oids, &copiedRows, &copiedBytes,
		&blocker.PID, &blocker.Application, &blocker.Role, &blocker.Client, &blocker.ConnectedAt,
	)
	if err != nil {
		return 0, err
	}
	b.setTableLockHolder(blocker)
	copying := map[*tableProgress]float64{}
	for i, oid := range oids {
		if table := tables.byOID[oid]; table != nil {
			table.started = true
			copying[table] = table.updateCopiedShare(copiedRows[i], copiedBytes[i])
		}
	}
	return tables.sumCopiedBytes(copying), nil
}

// progressSQL returns the tables that are being copied, and one session that blocks the backup.
const progressSQL = `WITH ours AS (SELECT pid FROM pg_stat_activity WHERE application_name = $1 AND datname = current_database()),
	copy AS (SELECT array_agg(relid) AS tables, array_agg(tuples_processed) AS rows, array_agg(bytes_processed) AS bytes
		FROM pg_stat_progress_copy JOIN ours USING (pid) WHERE relid <> 0)
	SELECT coalesce(tables, '{}'), coalesce(rows, '{}'), coalesce(bytes, '{}'), a.pid, a.application_name, a.usename::text, host(a.client_addr), a.backend_start
	FROM copy LEFT JOIN (SELECT b FROM ours, unnest(pg_blocking_pids(pid)) b LIMIT 1) blocker ON true LEFT JOIN pg_stat_activity a ON a.pid = blocker.b`

// updateCopiedShare updates and returns the copied share of a table, at most 99 % because the table is not finished.
// Without an estimate of the rows, it compares bytes.
func (t *tableProgress) updateCopiedShare(rows, bytes int64) float64 {
	share := 0.0
	switch {
	case t.estimatedRows > 0:
		share = float64(rows) / t.estimatedRows
	case t.bytes > 0:
		share = float64(bytes) / float64(t.bytes)
	}
	t.copiedShare = max(t.copiedShare, min(0.99, share))
	return t.copiedShare
}

// sumCopiedBytes adds up the copied bytes. copying has the tables that are being copied, with their copied share. All
// other tables that were started are finished.
func (c *copyProgress) sumCopiedBytes(copying map[*tableProgress]float64) (done int64) {
	for _, table := range c.byOID {
		share, isCopying := copying[table]
		switch {
		case isCopying:
			done += int64(share * float64(table.bytes))
		case table.started:
			done += table.bytes
		}
	}
	return done
}

// setTableLockHolder remembers the session that blocks pg_dump, for the error message if pg_dump gives up.
func (b *backupRun) setTableLockHolder(holder ops.LockHolder) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if holder.PID != nil {
		b.lockHolder = holder.String()
	}
}
