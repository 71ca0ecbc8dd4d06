package connect

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/dbbot/dbbot/ops"
)

const (
	copyBufferSize = 64 << 10
	// copyDrainTimeout limits the wait for rows that nobody needs any more.
	copyDrainTimeout = time.Second
)

// RefusedCopyError says which COPY FROM STDIN PostgreSQL has refused. The refusal may contain values of a row.
type RefusedCopyError struct {
	Statement string
	Refusal   *pgconn.PgError
}

func (r *RefusedCopyError) Error() string { return r.Refusal.Error() }

func (r *RefusedCopyError) Unwrap() error { return r.Refusal }

// PipeCopies streams the output of each COPY TO STDOUT in reads into the COPY FROM STDIN at the same place in writes.
// After an error, the target's session is closed. So is that of the source, unless its statements end soon.
func PipeCopies(ctx context.Context, from *pgx.Conn, reads []string, to *pgx.Conn, writes []string) error {
	// One watcher of the context for all rows is much cheaper than one for each.
	defer context.AfterFunc(ctx, func() { _ = from.PgConn().Conn().Close() })()

	from.PgConn().Frontend().SendQuery(&pgproto3.Query{String: strings.Join(reads, ";\n")})
	err := from.PgConn().Frontend().Flush()
	if err == nil {
		_, err = CopyIntoTables(ctx, to, writes, func(_ int, w io.Writer) error {
			_, err := receiveUntil[*pgproto3.CopyDone](context.WithoutCancel(ctx), from, w)
			return err
		})
	}
	if err == nil {
		_, err = receiveUntil[*pgproto3.ReadyForQuery](ctx, from, io.Discard)
	}
	if err != nil {
		Close(to)
		drainOrClose(ctx, from)
		return cmp.Or(ctx.Err(), err)
	}
	return nil
}

// drainOrClose discards the rest of an answer, so that the session can run further statements.
func drainOrClose(ctx context.Context, conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(ctx, copyDrainTimeout)
	defer cancel()

	if _, err := receiveUntil[*pgproto3.ReadyForQuery](ctx, conn, io.Discard); err != nil {
		Close(conn)
	}
}

// CopyIntoTables runs COPY FROM STDIN statements in one round trip, and returns their numbers of rows. The driver would
// need a round trip for each. After an error, the session is closed.
func CopyIntoTables(
	ctx context.Context, conn *pgx.Conn, statements []string, writeRows func(i int, w io.Writer) error,
) ([]int64, error) {
	socket := conn.PgConn().Conn()
	var counts []int64
	var writeErr, readErr error
	ops.RunParallel(func() {
		if writeErr = sendCopies(socket, statements, writeRows); writeErr != nil {
			_ = socket.Close() // ends the wait for answers
		}
	}, func() {
		if counts, readErr = receiveUntil[*pgproto3.ReadyForQuery](ctx, conn, io.Discard); readErr != nil {
			Close(conn) // ends the write
		}
	})

	if refusal, isRefusal := errors.AsType[*pgconn.PgError](readErr); isRefusal && len(counts) < len(statements) {
		return nil, &RefusedCopyError{Statement: statements[len(counts)], Refusal: refusal}
	}
	return counts, cmp.Or(writeErr, readErr)
}

func sendCopies(socket io.Writer, statements []string, writeRows func(i int, w io.Writer) error) error {
	messages := messageWriter{bufio.NewWriterSize(socket, copyBufferSize)}
	if err := messages.send(&pgproto3.Query{String: strings.Join(statements, ";\n")}); err != nil {
		return err
	}

	for i := range statements {
		if err := writeRows(i, messages); err != nil {
			return err
		}
		if err := messages.send(&pgproto3.CopyDone{}); err != nil {
			return err
		}
	}
	return messages.out.Flush()
}

// messageWriter sends everything that is written to it as data of a COPY.
type messageWriter struct{ out *bufio.Writer }

func (m messageWriter) Write(p []byte) (int, error) {
	return len(p), m.send(&pgproto3.CopyData{Data: p})
}

func (m messageWriter) send(message pgproto3.FrontendMessage) error {
	encoded, err := message.Encode(m.out.AvailableBuffer())
	if err == nil {
		_, err = m.out.Write(encoded)
	}
	return err
}

// receiveUntil reads messages up to an error or one of the type Last. It writes the data of a COPY to rows, and
// returns the number of rows of each finished statement.
func receiveUntil[Last pgproto3.BackendMessage](
	ctx context.Context, conn *pgx.Conn, rows io.Writer,
) (counts []int64, _ error) {
	for {
		message, err := conn.PgConn().ReceiveMessage(ctx)
		switch message := message.(type) {
		case *pgproto3.ErrorResponse:
			err = pgconn.ErrorResponseToPgError(message)
		case *pgproto3.CopyData:
			_, err = rows.Write(message.Data)
		case *pgproto3.CommandComplete:
			counts = append(counts, pgconn.NewCommandTag(string(message.CommandTag)).RowsAffected())
		}
		if _, isLast := message.(Last); isLast || err != nil {
			return counts, err
		}
	}
}
