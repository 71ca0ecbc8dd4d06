package livefacts

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// outcome is the server's answer to one statement.
type outcome struct {
	value []byte // the first value of the last row
	err   error
}

// remainingTimeSQL gives the next statement what the transaction has left of a number of milliseconds.
const remainingTimeSQL = `SELECT set_config('statement_timeout',
	greatest(1, %d - 1000 * extract(epoch FROM clock_timestamp() - now()))::int::text, true)`

// tryEach sends all statements in one round trip and one read-only transaction. A rollback after each of them ends its
// error and releases its locks. The server enforces the timeout for all together, so that the distance does not count.
func (r *Reader) tryEach(
	ctx context.Context, timeout time.Duration, statements []string, send func(*pgconn.Pipeline, string),
) map[string]outcome {
	if len(statements) == 0 {
		return nil
	}

	const undoSQL = "ROLLBACK TO dbbot"
	session := r.conn.BriefLockReader()
	pipeline := session.Conn.PgConn().StartPipeline(ctx)
	defer pipeline.Close() // reads the remaining answers
	sendQueries(pipeline, "BEGIN READ ONLY", connect.TransactionSettingsSQL(session.Settings), "SAVEPOINT dbbot")
	for _, sql := range statements {
		sendQueries(pipeline, undoSQL, fmt.Sprintf(remainingTimeSQL, timeout.Milliseconds()))
		send(pipeline, sql)
		pipeline.SendPipelineSync()
	}
	for _, sql := range []string{undoSQL, "ROLLBACK"} { // the last statement's timeout may cancel the first of these
		sendQueries(pipeline, sql)
		pipeline.SendPipelineSync()
	}
	if pipeline.Flush() != nil {
		return nil
	}

	outcomes := map[string]outcome{}
	for _, sql := range statements {
		outcomes[sql] = receiveUntilSync(pipeline)
	}
	return outcomes
}

// sendQueries uses the extended protocol, which refuses a text with several statements.
func sendQueries(pipeline *pgconn.Pipeline, queries ...string) {
	for _, sql := range queries {
		pipeline.SendQueryParams(sql, nil, nil, nil, nil)
	}
}

func receiveUntilSync(pipeline *pgconn.Pipeline) (o outcome) {
	for {
		result, err := pipeline.GetResults()
		if rows, isQuery := result.(*pgconn.ResultReader); isQuery && err == nil {
			o.value = nil
			for rows.NextRow() {
				o.value = append([]byte{}, rows.Values()[0]...)
			}
			_, err = rows.Close()
		}
		if err != nil {
			o.err = err
		}

		if _, isSync := result.(*pgconn.PipelineSync); isSync {
			return o
		}
		if result == nil && connect.SQLState(err) == "" { // the connection is lost
			return outcome{err: cmp.Or(err, net.ErrClosed)}
		}
	}
}
