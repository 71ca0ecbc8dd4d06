package connect

import (
	"context"

	"github.com/jackc/pgx/v5/pgconn"
)

// Outcome is the server's answer to one part of a pipeline.
type Outcome struct {
	Value       []byte                       // the first value of the last query's last row
	Description *pgconn.StatementDescription // of a statement that was prepared
	Err         error                        // the server's; it has skipped the rest of this part
}

// SendEach sends all parts in one round trip. Unlike in a batch, an error ends only its own part. SendEach fails only if the
// connection does.
func SendEach(ctx context.Context, conn *pgconn.PgConn, parts []func(*pgconn.Pipeline)) ([]Outcome, error) {
	pipeline := conn.StartPipeline(ctx)
	for _, send := range parts {
		send(pipeline)
		pipeline.SendPipelineSync()
	}
	_ = pipeline.Flush() // Close has the error

	outcomes := make([]Outcome, len(parts))
	for i := range outcomes {
		outcomes[i] = receiveUntilSync(pipeline)
	}
	return outcomes, pipeline.Close()
}

// Queries returns a part for SendEach. It uses the extended protocol, which refuses a text with several statements.
func Queries(queries ...string) func(*pgconn.Pipeline) {
	return func(pipeline *pgconn.Pipeline) {
		for _, sql := range queries {
			pipeline.SendQueryParams(sql, nil, nil, nil, nil)
		}
	}
}

func receiveUntilSync(pipeline *pgconn.Pipeline) (o Outcome) {
	for {
		result, err := pipeline.GetResults()
		switch result := result.(type) {
		case *pgconn.PipelineSync:
			return o
		case *pgconn.StatementDescription:
			o.Description = result
		case *pgconn.ResultReader:
			o.Value, err = readLastValue(result)
		}

		if result == nil && SQLState(err) == "" { // the connection is lost
			return o
		}
		if err != nil {
			o.Err = err
		}
	}
}

func readLastValue(rows *pgconn.ResultReader) (value []byte, err error) {
	for rows.NextRow() && len(rows.Values()) > 0 {
		value = append(value[:0], rows.Values()[0]...)
	}
	_, err = rows.Close()
	return value, err
}
