package relation

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// A question about each of 300 tables must not cost 300 round trips. So dbbot sends such queries as one script. The
// server reads a script completely before it answers. With a batch, pgx would buffer rows while it is still sending.

// ScriptResults has the rows of the queries of a script, one query after the other. It must be closed.
type ScriptResults struct {
	conn   *pgx.Conn
	reader *pgconn.MultiResultReader
}

// SendScript does not wait for the server. The statements have no parameters.
func SendScript(ctx context.Context, conn *pgx.Conn, statements []string) ScriptResults {
	return ScriptResults{conn: conn, reader: conn.PgConn().Exec(ctx, strings.Join(statements, ";\n"))}
}

// ReadNextRows skips statements that are no queries. The caller must close the rows before it reads the next ones.
func (s ScriptResults) ReadNextRows() (pgx.Rows, error) {
	for s.reader.NextResult() {
		result := s.reader.ResultReader()
		if len(result.FieldDescriptions()) > 0 {
			return pgx.RowsFromResultReader(s.conn.TypeMap(), result), nil
		}
	}

	if err := s.reader.Close(); err != nil {
		return nil, err
	}
	return nil, errors.New("the script has no further query")
}

func (s ScriptResults) Close() error { return s.reader.Close() }

// QueryEach runs a query for each item, all in one round trip, and calls read with its rows.
func QueryEach[T any](
	ctx context.Context, conn *pgx.Conn, items []T, buildSQL func(T) string, read func(T, pgx.Rows) error,
) error {
	if len(items) == 0 {
		return nil
	}

	results := SendScript(ctx, conn, ops.Map(items, buildSQL))
	for _, item := range items {
		rows, err := results.ReadNextRows()
		if err != nil {
			return err
		}

		err = read(item, rows)
		rows.Close()
		if err != nil {
			_ = results.Close() // the first error says more
			return err
		}
	}
	return results.Close()
}

// QueryNumbers returns the only value of a query about each table.
func QueryNumbers(
	ctx context.Context, conn *pgx.Conn, tables []*Table, buildSQL func(*Table) string,
) (map[*Table]int64, error) {
	numbers := map[*Table]int64{}
	buildOwnSQL := func(t *Table) string { return connect.MarkOwnQuery(buildSQL(t)) }

	err := QueryEach(ctx, conn, tables, buildOwnSQL, func(t *Table, rows pgx.Rows) (err error) {
		numbers[t], err = pgx.CollectOneRow(rows, pgx.RowTo[int64])
		return err
	})
	return numbers, err
}
