package dump

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// snapshot is the transaction that exported the snapshot for pg_dump.
type snapshot struct {
	conn       *pgx.Conn
	tx         pgx.Tx
	hasWorkers bool // pg_dump's workers import the snapshot too, at an unknown time
}

// exportSnapshot begins the transaction and exports its snapshot. It also reads the state of the migrations and the
// properties of the database.
func (b *backupRun) exportSnapshot(ctx context.Context) (*snapshot, error) {
	conn, _, err := openSession(ctx, b.options, b.preflight.applicationName, b.preflight.serverLocation)
	if err != nil {
		return nil, err
	}
	s := &snapshot{conn: conn, hasWorkers: b.options.ParallelSessions > 1}
	s.tx, err = conn.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly})
	if err == nil {
		const exportSQL = "SELECT pg_export_snapshot() FROM set_config('lock_timeout', $1::text, true)"
		lockTimeout := strconv.FormatInt(b.timeouts.tableLocks.Milliseconds(), 10)
		err = s.tx.QueryRow(ctx, exportSQL, lockTimeout).Scan(&b.manifest.Snapshot)
	}
	if err == nil { // PostgreSQL may reject the query, because a table of that name can belong to another tool
		err = inventory.RunInRolledBackSavepoint(ctx, s.tx, func() (err error) {
			b.manifest.Migration, err = readMigrationState(ctx, s.tx, b.options, b.preflight.serverLocation.searchPath)
			return err
		}, func(string) { b.manifest.Migration = nil })
	}
	if err == nil {
		b.manifest.DatabaseProperties, err = inventory.ReadDatabaseProperties(ctx, s.tx)
	}
	if err != nil {
		s.close()
		return nil, fmt.Errorf("the snapshot: %w", err)
	}
	return s, nil
}

// readInventory reads the inventory without row counts, which come from the archive. Sequences belong to no snapshot:
// pg_dump must read them after readInventory, because a number that was used in between would otherwise be missing from
// the dump. If PostgreSQL refuses to list the objects, the backup continues without the list.
func (s *snapshot) readInventory(ctx context.Context) (backup.Inventory, error) {
	contents, err := inventory.Read(ctx, s.tx, false, nil)
	rejection, isRejected := errors.AsType[*pgconn.PgError](err)
	isShutdown := isRejected && strings.HasPrefix(rejection.Code, "57") // or a cancelled query
	if isRejected && !isShutdown && ctx.Err() == nil {
		return backup.Inventory{ListingError: rejection.Message}, nil
	}
	if err == nil {
		err = inventory.CountExtensionRowsOmittingEmpty(ctx, s.tx, &contents)
	}
	if err != nil {
		return contents, fmt.Errorf("listing: %w", err)
	}
	return contents, nil
}

// awaitImportAndClose ends the transaction as soon as pg_dump has imported the snapshot, because an open transaction
// holds back VACUUM. With several workers, it waits until the dump has ended: nobody knows when the last worker has
// imported the snapshot, and pg_dump holds the same snapshot anyway.
func (s *snapshot) awaitImportAndClose(ctx context.Context, monitor *dumpMonitor) {
	imported := monitor.snapshotImported
	if s.hasWorkers {
		imported = monitor.dumpEnded
	}
	select {
	case <-imported.done:
	case <-monitor.dumpEnded.done:
	case <-ctx.Done():
	}
	s.close()
}

func (s *snapshot) close() { connect.Close(s.conn) }

// readMigrationState reads the last migration from the tool's table. It returns nil if the tool or its table does not
// exist.
func readMigrationState(ctx context.Context, tx pgx.Tx, o Options, searchPath string) (*backup.MigrationState, error) {
	if o.MigrationTool == "" {
		return nil, nil
	}
	table, err := findHistoryTable(ctx, tx, o.HistoryTable, searchPath)
	if err != nil || table == "" {
		return nil, err
	}
	state := backup.MigrationState{Tool: string(o.MigrationTool)}
	err = tx.QueryRow(ctx, o.MigrationTool.Definition().LastMigrationSQL(table)).Scan(&state.Version, &state.Dirty)
	if errors.Is(err, pgx.ErrNoRows) {
		err = nil
	}
	return &state, err
}

// setSearchPathSQL sets the search path until the transaction ends.
const setSearchPathSQL = "SELECT pg_catalog.set_config('search_path', $1::text, true)"

// findHistoryTable returns the qualified, quoted name of a migration tool's table. It searches as the tool would, with
// the tool's search path. The name is empty if there is no such table. Views are ignored, because reading one would run
// somebody's code.
func findHistoryTable(ctx context.Context, tx pgx.Tx, table migrate.HistoryTable, searchPath string) (name string, err error) {
	quotedName := connect.QuoteIdent(table.Name)
	if table.Schema != "" {
		quotedName = connect.QuoteIdent(table.Schema) + "." + quotedName
	}
	var oid *uint32
	_, err = tx.Exec(ctx, setSearchPathSQL, searchPath)
	if err == nil {
		err = tx.QueryRow(ctx, "SELECT pg_catalog.to_regclass($1)::pg_catalog.oid", quotedName).Scan(&oid)
	}
	if err == nil {
		_, err = tx.Exec(ctx, "SET LOCAL search_path TO pg_catalog")
	}
	if err != nil || oid == nil {
		return "", err
	}
	err = tx.QueryRow(ctx, `SELECT coalesce((SELECT format('%I.%I', nspname, relname) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE c.oid = $1::oid AND relkind IN ('r', 'p')), '')`, *oid).Scan(&name)
	return name, err
}
