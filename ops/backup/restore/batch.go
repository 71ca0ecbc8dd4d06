package restore

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/archive"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

const (
	// maxBatchScripts is the maximum number of scripts in one round trip.
	maxBatchScripts = 100
	// maxBatchBytes limits the size of the tables that one batch reads, so that sessions still share the slow work.
	maxBatchBytes = 4 << 20
)

// splitIntoBatches keeps the order of the items. An item of maxBatchBytes or more gets its own batch.
func splitIntoBatches[T any](items []T, bytesOf func(T) int64) (batches [][]T) {
	var batchBytes int64
	for _, item := range items {
		last, itemBytes := len(batches)-1, bytesOf(item)
		batchBytes += itemBytes
		if last < 0 || len(batches[last]) == maxBatchScripts || batchBytes >= maxBatchBytes {
			batches, batchBytes = append(batches, []T{item}), itemBytes
		} else {
			batches[last] = append(batches[last], item)
		}
	}
	return batches
}

// estimateScannedBytes returns the size of the tables that an entry belongs to. A table that the manifest lacks, such
// as a partitioned one, may have any size.
func (r *restoreRun) estimateScannedBytes(script entryScript) (size int64) {
	tables := findTablesOfConstraint(script.Entry, r.entriesByID)
	if len(tables) == 0 || script.Kind == "MATERIALIZED VIEW DATA" {
		return maxBatchBytes
	}

	counted := map[*archive.Entry]bool{} // an index depends on its table once for each column
	for _, table := range tables {
		saved, isKnown := r.findSavedTable(table)
		if !isKnown || r.archive.source.Backup.Contents.ListingError != "" {
			return maxBatchBytes
		}
		if !counted[table] {
			size += saved.Bytes
		}
		counted[table] = true
	}
	return size
}

// tryRestoreEntries restores entries in their order, with the same statements as pg_restore. If PostgreSQL rejects an
// entry, that is no error, because retryEntries tries it again later.
func (r *restoreRun) tryRestoreEntries(ctx context.Context, conn *pgx.Conn, scripts []entryScript) error {
	for batch := range slices.Chunk(scripts, maxBatchScripts) {
		failures, err := execBatch(ctx, conn, ops.Map(batch, func(script entryScript) string {
			return r.limitWorkersSQL() + script.placementSQL + strings.Join(script.statements, "\n") + "\n" + script.ownerSQL
		}))
		if err != nil {
			return err
		}

		for i, failure := range failures {
			ops.MarkCrashPoint(ctx, "filling")
			if isServerFailure(failure) {
				return failure
			}
			if failure == nil {
				r.markRestored(batch[i])
			}
		}
	}
	return nil
}

func (r *restoreRun) markRestored(script entryScript) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.restoredEntries[script.ID] = true
	if script.isSlow() {
		r.builtCount++
		if r.copiedRows >= r.totalRows {
			r.progress("building indexes and constraints", r.builtCount, r.buildTotal)
		}
	}
}

// execBatch runs scripts in one round trip, and returns PostgreSQL's error for each, or nil. Each script is its own
// transaction: it releases its locks before the next one begins, and its failure affects no other. The driver's
// pipelines cannot do this, because they accept only single statements. After an error, the session is closed.
func execBatch(ctx context.Context, conn *pgx.Conn, scripts []string) (failures []error, err error) {
	var messages []byte
	for _, sql := range scripts {
		messages, err = (&pgproto3.Query{String: sql}).Encode(messages)
		if err != nil {
			connect.Close(conn)
			return nil, err
		}
	}

	socket := conn.PgConn().Conn()
	var writeErr error
	ops.RunParallel(func() { // the server stops reading if nobody reads its answers
		if _, writeErr = socket.Write(messages); writeErr != nil {
			_ = socket.Close() // ends the wait for answers
		}
	}, func() {
		if failures, err = receiveFailures(ctx, conn.PgConn(), len(scripts)); err != nil {
			connect.Close(conn) // ends the write
		}
	})
	return failures, errors.Join(err, writeErr)
}

// receiveFailures reads the answers to count queries.
func receiveFailures(ctx context.Context, conn *pgconn.PgConn, count int) ([]error, error) {
	failures := make([]error, count)
	for answered := 0; answered < count; {
		message, err := conn.ReceiveMessage(ctx)
		if err != nil {
			return nil, err
		}

		switch message := message.(type) {
		case *pgproto3.ErrorResponse:
			failures[answered] = pgconn.ErrorResponseToPgError(message)
		case *pgproto3.ReadyForQuery:
			answered++
		}
	}
	return failures, nil
}
