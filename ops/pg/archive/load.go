package archive

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// maxBatchEntries limits the entries that Load sends in one round trip.
const maxBatchEntries = 200

const defaultAccessMethod = "heap"

// LoadSettingsSQL prepares a session for Load, with the settings that pg_restore uses.
func (r *Reader) LoadSettingsSQL() string {
	return r.SessionSQL + `SET check_function_bodies = off; SET row_security = off; SET xmloption = content;
		SET default_table_access_method = ` + defaultAccessMethod
}

// AccessMethodSQL must precede CreateSQL in its transaction. It is empty for most entries.
func (e *Entry) AccessMethodSQL() string {
	if e.AccessMethod == "" || e.AccessMethod == defaultAccessMethod {
		return ""
	}
	return "SET LOCAL default_table_access_method = " + connect.QuoteIdent(e.AccessMethod) + "; "
}

// Load runs the SQL of entries in their order, in few round trips, and continues after those that PostgreSQL refuses.
// It calls record for each entry, with its *pgconn.PgError or nil. If record fails, Load sends no further batch.
func Load[E any](
	ctx context.Context, conn *pgx.Conn, entries []E, buildSQL func(E) string, record func(E, error) error,
) error {
	for batch := range slices.Chunk(entries, maxBatchEntries) {
		failures, err := ExecBatch(ctx, conn, ops.Map(batch, buildSQL))
		if err != nil {
			return err
		}

		for i, failure := range failures {
			if err := record(batch[i], failure); err != nil {
				return err
			}
		}
	}
	return nil
}

// ExecBatch runs scripts in one round trip, and returns PostgreSQL's error for each, or nil. Each script is its own
// transaction: it releases its locks before the next one begins, and its failure affects no other. The driver's
// pipelines cannot do this, because they accept only single statements. After an error, the session is closed.
func ExecBatch(ctx context.Context, conn *pgx.Conn, scripts []string) (failures []error, err error) {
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
