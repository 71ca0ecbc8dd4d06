package storage

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// movableTablesSQL lists the tables to copy, referenced tables first. It omits the tables of River, the former queue,
// because the requests' states say what is to be done.
const movableTablesSQL = `SELECT relname FROM pg_class c
	WHERE relnamespace = 'dbbot'::regnamespace AND relkind = 'r' AND relname NOT LIKE 'river%'
	AND relname NOT IN ('schema_migrations', 'compatible')
	ORDER BY EXISTS (SELECT FROM pg_constraint WHERE conrelid = c.oid AND contype = 'f'), relname`

// unlimitedTransactionSQL allows long copies.
const unlimitedTransactionSQL = "SET LOCAL statement_timeout = 0; SET LOCAL idle_in_transaction_session_timeout = 0; "

// Relocate copies everything into the tables of another store, which must be empty, and calls check to verify the copy.
// Then it renames the schema of the old tables to dbbot_moved, so that nobody continues to use them. If a step fails,
// nothing changes.
func (s *Store) Relocate(ctx context.Context, to *Store, check func() error) error {
	return pgx.BeginFunc(ctx, s.pool, func(from pgx.Tx) error {
		if _, err := from.Exec(ctx, unlimitedTransactionSQL+"LOCK TABLE dbbot.audit_head"); err != nil {
			return err
		}
		if err := checkNoWorkers(ctx, from); err != nil {
			return err
		}
		if err := pgx.BeginFunc(ctx, to.pool, func(into pgx.Tx) error { return copyTables(ctx, from, into) }); err != nil {
			return err
		}
		if err := check(); err != nil {
			return err
		}
		_, err := from.Exec(ctx, "ALTER SCHEMA dbbot RENAME TO dbbot_moved")
		return err
	})
}

func checkNoWorkers(ctx context.Context, tx pgx.Tx) error {
	var hasWorkers bool
	if err := tx.QueryRow(ctx, "SELECT EXISTS ("+livingWorkersSQL+")").Scan(&hasWorkers); err != nil {
		return err
	}
	if hasWorkers {
		return &ops.Error{Message: "dbbot is running and writes to these tables.", Hint: "Stop all instances first. Nothing was changed."}
	}
	return nil
}

func copyTables(ctx context.Context, from, into pgx.Tx) error {
	var entryCount int64
	err := into.QueryRow(ctx, "SELECT seq FROM dbbot.audit_head").Scan(&entryCount)
	if err != nil || entryCount > 0 {
		return errors.Join(err, &ops.Error{
			Message: "The new database belongs to another dbbot.", Hint: "Use an empty database. Nothing was changed.",
		})
	}
	_, err = into.Exec(ctx, unlimitedTransactionSQL+`ALTER TABLE dbbot.audit_head DISABLE TRIGGER stays;
		DELETE FROM dbbot.audit_head; DELETE FROM dbbot.board;
		ALTER TABLE dbbot.audit_head ENABLE ALWAYS TRIGGER stays`)
	if err != nil {
		return err
	}
	rows, _ := from.Query(ctx, movableTablesSQL) // CollectRows returns the error
	tables, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return err
	}

	var reads, writes []string
	for _, name := range tables {
		table := pgx.Identifier{"dbbot", name}.Sanitize()
		reads = append(reads, "COPY "+table+" TO STDOUT (FORMAT binary)")
		writes = append(writes, "COPY "+table+" FROM STDIN (FORMAT binary)")
	}
	if err := connect.PipeCopies(ctx, from.Conn(), reads, into.Conn(), writes); err != nil {
		return err
	}
	return copySequences(ctx, from, into)
}

// copySequences makes the new tables continue the numbering, so that no number is used twice.
func copySequences(ctx context.Context, from, into pgx.Tx) error {
	for _, name := range []string{"requests", "messages", "workers"} {
		var next int64
		if err := from.QueryRow(ctx, "SELECT nextval(pg_get_serial_sequence('dbbot."+name+"', 'id'))").Scan(&next); err != nil {
			return err
		}
		if _, err := into.Exec(ctx, "SELECT setval(pg_get_serial_sequence('dbbot."+name+"', 'id'), $1, false)", next); err != nil {
			return err
		}
	}
	return nil
}
