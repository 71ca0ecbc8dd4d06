package query

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
)

// The limits of an export.
const (
	MaxExportDuration = time.Minute // on the server, which also waits while the rows travel
	MaxExportRows     = 100_000
	MaxExportBytes    = 50 << 20 // of the file, so a RowWriter checks this limit
)

// RowWriter receives the result of an export. An error stops the export.
type RowWriter interface {
	WriteHeader(columns []Column) error
	// WriteRow gets whole values as PostgreSQL prints them, with nil for NULL. They are valid only during the call.
	WriteRow(values [][]byte) error
}

const splitExportHint = "Add a condition, or export it in parts."

var errTooManyRows = statementError("The result has more than 100,000 rows, so dbbot made no file.", splitExportHint)

// ErrExportTooLarge is the error of a RowWriter that would exceed MaxExportBytes.
var ErrExportTooLarge = statementError(
	fmt.Sprintf("The result has more than %s, so dbbot made no file.", ops.Bytes(MaxExportBytes)),
	"Select fewer columns. "+splitExportHint)

// Export is Run with higher limits. It passes each row to the writer instead of keeping it, and cuts nothing. After an
// error, the writer has only a part of the rows, which nobody must get.
func (s *Service) Export(ctx context.Context, database string, statement Statement, writer RowWriter) (Result, error) {
	if statement.explain != nil {
		return Result{}, statementError("A plan has no rows to export.", "Remove EXPLAIN.")
	}

	d := s.databases[database]
	d.Timeout = cmp.Or(d.Timeout, MaxExportDuration)
	return s.runSession(ctx, &session{Database: d, statement: statement, exportWriter: writer})
}

// exportRows uses the extended protocol, in which the server refuses a second statement.
func (s *session) exportRows(ctx context.Context, conn *pgconn.PgConn, sql string) (result Result, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	startedAt := time.Now()
	limitedSQL := fmt.Sprintf("SELECT * FROM (\n%s\n) AS result LIMIT %d", sql, MaxExportRows+1)
	reader := conn.ExecParams(ctx, limitedSQL, nil, nil, nil, nil)
	result.Columns = ops.Map(reader.FieldDescriptions(), s.newColumn)

	writeErr := s.exportWriter.WriteHeader(result.Columns)
	for writeErr == nil && reader.NextRow() {
		result.ExportedRows++
		if result.ExportedRows > MaxExportRows {
			writeErr = errTooManyRows
		} else {
			writeErr = s.exportWriter.WriteRow(result.maskSecrets(reader.Values()))
		}
	}
	if writeErr != nil {
		cancel() // the server need not send the rest
	}

	_, err := reader.Close()
	if err == nil && len(result.Columns) == 0 {
		err = statementError("The result has no columns, so dbbot made no file.", "Select a column.")
	}
	result.Took = time.Since(startedAt)
	return result, cmp.Or(writeErr, err)
}
