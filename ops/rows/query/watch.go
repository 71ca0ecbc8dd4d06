package query

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
)

const (
	// watchInterval is about how long a migration waits for a query.
	watchInterval = 25 * time.Millisecond
	watchTimeout  = 5 * time.Second
)

const isBlockingSQL = `
SELECT EXISTS (
  SELECT FROM pg_catalog.pg_stat_activity own, pg_catalog.pg_locks waiting
  WHERE own.application_name OPERATOR(pg_catalog.=) $1::pg_catalog.text AND NOT waiting.granted
    AND own.pid OPERATOR(pg_catalog.=) ANY (pg_catalog.pg_blocking_pids(waiting.pid)))`

const terminateSQL = `
SELECT pg_catalog.pg_terminate_backend(pid, 1000) FROM pg_catalog.pg_stat_activity
WHERE application_name OPERATOR(pg_catalog.=) $1::pg_catalog.text`

var errBlocksOthers = &ops.Error{
	Message: "dbbot stopped the query, because another session waited for it, for example a migration.",
	Hint:    "Try again when that has finished.",
}

// waitUntilBlocking returns the reason to stop the query: another session waits for one of its locks, or dbbot cannot
// tell. It returns nil when ctx ends.
func (s *session) waitUntilBlocking(ctx context.Context, watchConn *pgx.Conn) error {
	for ops.Sleep(ctx, watchInterval) {
		// The end of ctx must not break the connection, which terminateIfRunning still needs.
		checkCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), watchTimeout)
		isBlocking := false
		err := watchConn.QueryRow(checkCtx, isBlockingSQL, s.applicationName).Scan(&isBlocking)
		cancel()

		if err != nil {
			return &ops.Error{
				Message: "dbbot stopped the query, because it could not check whether the query blocks other sessions.",
				Hint:    "Try again.", Cause: err,
			}
		}
		if isBlocking {
			return errBlocksOthers
		}
	}
	return nil
}

// terminateIfRunning ends a session that has outlived its connection, because a statement ignored its cancellation.
func (s *session) terminateIfRunning(ctx context.Context, watchConn *pgx.Conn) {
	if s.isFinished {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), watchTimeout)
	defer cancel()
	_, _ = watchConn.Exec(ctx, terminateSQL, s.applicationName) // without pg_signal_backend, only the server's limits remain
}
