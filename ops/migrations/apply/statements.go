package apply

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// statementsPerRoundTrip keeps the reported progress of a long file near to the server's.
const statementsPerRoundTrip = 100

// runStatements runs the statements of a file from first to before end, in the open transaction. It sends many at once,
// because the application would wait behind their locks during each round trip.
func (r *run) runStatements(ctx context.Context, p PreparedStep, first, end int) (failedStatement int, err error) {
	if p.RunInstead != nil {
		return r.watchStatements(ctx, p, first, end, func(int) error { return p.RunInstead(ctx, r.conn) })
	}

	for ; first < end && err == nil; first += statementsPerRoundTrip {
		failedStatement, err = r.runInOneRoundTrip(ctx, p, first, min(end, first+statementsPerRoundTrip))
	}
	return failedStatement, err
}

// runInOneRoundTrip asks for each answer as soon as it exists. After an error, PostgreSQL skips the other statements.
func (r *run) runInOneRoundTrip(ctx context.Context, p PreparedStep, first, end int) (failedStatement int, err error) {
	precautions := r.planPrecautions(p, first, end)
	pipeline := r.conn.PgConn().StartPipeline(ctx)
	for n := first; n < end; n++ {
		for _, sql := range precautions[n] {
			pipeline.SendQueryParams(sql, nil, nil, nil, nil)
		}
		pipeline.SendQueryParams(p.Script.Statements[n].Text, nil, nil, nil, nil)
		pipeline.SendFlushRequest()
	}
	pipeline.SendPipelineSync()

	failedStatement, err = r.watchStatements(ctx, p, first, end, func(n int) error {
		if err := pipeline.Flush(); err != nil { // only the first call has something to send
			return err
		}

		for range len(precautions[n]) + 1 {
			result, err := pipeline.GetResults()
			if rows, hasResult := result.(*pgconn.ResultReader); hasResult {
				var tag pgconn.CommandTag
				tag, err = rows.Close()
				r.affectedRows[n] = tag.RowsAffected() // the statement follows its precautions
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	return failedStatement, cmp.Or(err, pipeline.Close())
}

// watchStatements calls await once for each statement, and reports its progress.
func (r *run) watchStatements(
	ctx context.Context, p PreparedStep, first, end int, await func(statement int) error,
) (lastStatement int, _ error) {
	for n := first; n < end; n++ {
		r.reportStatement(p, n)
		reportActivity := func(activity string) {
			reportsOwnPhases := p.RunInstead != nil
			if !reportsOwnPhases || r.blocker != nil {
				r.reportProgress(p, n, p.Script.Statements[n].Tag+": "+activity)
			}
		}
		if err := r.runWatched(ctx, func() error { return await(n) }, reportActivity); err != nil {
			return n, err
		}
		if p.Script.Mode == script.InTransaction { // other files have this point after each commit
			ops.MarkCrashPoint(ctx, "statement")
		}
	}
	return end - 1, nil
}

func (r *run) reportStatement(p PreparedStep, n int) {
	r.reportProgress(p, n, fmt.Sprintf("%s, statement %d of %d", p.Script.Statements[n].Tag, n+1, len(p.Script.Statements)))
}
