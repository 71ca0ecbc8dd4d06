package dbserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

const (
	// sessionEndTimeout is how long the server may take to end sessions.
	sessionEndTimeout   = 15 * time.Second
	sessionPollInterval = 50 * time.Millisecond
	lockRetryDelay      = 250 * time.Millisecond
)

// ErrLiveClosed means that a live database may still be closed for connections. The database that was to replace it
// stays with its mark, so that the next CleanUpOrphanedRestores finds it and reopens the live database.
var ErrLiveClosed = fmt.Errorf("a live database may be closed: %w", ops.ErrOutcomeUnclear)

// liveLockTimeout is how long a restore waits for a migration or backup of the live database.
const liveLockTimeout = 15 * time.Second

// LockLiveDatabase takes the lock that keeps migrations and backups away from the live database until the returned
// session ends. A migration that only waits for a table gives way.
func (s *Server) LockLiveDatabase(
	ctx context.Context, live string, progress ops.Progress,
) (lockSession *pgx.Conn, _ error) {
	conn, err := s.OpenSession(ctx, live)
	if err != nil {
		return nil, err
	}
	waitCtx, cancel := context.WithTimeout(ctx, cmp.Or(s.Target.LockTimeout, liveLockTimeout))
	defer cancel()
	for {
		const lockSQL = "SELECT pg_try_advisory_lock($1) FROM pg_advisory_lock_shared($2)"
		var isLocked bool
		err := conn.QueryRow(waitCtx, lockSQL, ops.DatabaseLockKey, ops.RestoreLockKey).Scan(&isLocked)
		if err != nil && waitCtx.Err() == nil {
			connect.Close(conn)
			return nil, ExplainServerError(err)
		}
		if isLocked {
			return conn, nil
		}
		progress("waiting for a migration or a backup of "+ops.PrintableName(live), 0, 0)
		if !ops.Sleep(waitCtx, lockRetryDelay) {
			connect.Close(conn)
			return nil, &ops.Error{
				Message: "A migration or a backup of " + ops.PrintableName(live) + " is running.",
				Hint:    "Try again when it has ended.",
			}
		}
	}
}

// OpenOnlySession returns a session in a database that may be closed. Afterwards the database is closed and has no
// other sessions.
func (s *Server) OpenOnlySession(ctx context.Context, database string) (*pgx.Conn, error) {
	err := s.Exec(ctx, QueryTimeout, "ALTER DATABASE "+connect.QuoteIdent(database)+" ALLOW_CONNECTIONS true")
	if err != nil {
		return nil, err
	}

	conn, openErr := s.OpenSession(ctx, database)
	err = s.RefuseConnections(context.WithoutCancel(ctx), database)
	if openErr != nil {
		return nil, openErr
	}
	if err == nil {
		err = s.EndSessions(ctx, database, conn)
	}
	if err != nil {
		connect.Close(conn)
		return nil, err
	}
	return conn, nil
}

// RefuseConnections closes a database for new connections. It does not cancel the statement if ctx ends, because a late
// statement could close the database after it was reopened.
func (s *Server) RefuseConnections(ctx context.Context, database string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return s.Exec(context.WithoutCancel(ctx), QueryTimeout,
		"ALTER DATABASE "+connect.QuoteIdent(database)+" ALLOW_CONNECTIONS false")
}

// EndSessions ends all sessions in a closed database, except the spared ones, and waits until they are gone. Monitoring
// tools connect to scratch databases, too. Without pg_monitor, dbbot's role sees neither type nor start time of other
// roles' sessions, so the query must accept NULL. An autovacuum worker has no user and is ignored.
func (s *Server) EndSessions(ctx context.Context, database string, spared ...*pgx.Conn) error {
	sparedPIDs := make([]int64, len(spared))
	for i, conn := range spared { // ask the server, because a proxy gives its clients other process ids
		if err := conn.QueryRow(ctx, "SELECT pg_backend_pid()").Scan(&sparedPIDs[i]); err != nil {
			return err
		}
	}

	waitCtx, cancel := context.WithTimeout(ctx, sessionEndTimeout)
	defer cancel()
	const endSQL = `WITH there AS MATERIALIZED (SELECT pid, backend_start FROM pg_stat_activity
			WHERE datname = $1 AND usesysid IS NOT NULL AND pid = ANY ($2::bigint[]) IS NOT TRUE),
		ended AS MATERIALIZED (SELECT pg_terminate_backend(a.pid) FROM pg_stat_activity a
			JOIN there t ON a.pid = t.pid AND a.backend_start IS NOT DISTINCT FROM t.backend_start)
		SELECT (SELECT count(*) FROM there) + 0 * (SELECT count(*) FROM ended)`
	for {
		var remaining int
		err := s.Conn.QueryRow(waitCtx, endSQL, database, sparedPIDs).Scan(&remaining)
		switch {
		case err != nil && waitCtx.Err() == nil:
			return err
		case err == nil && remaining == 0:
			return nil
		case err != nil || !ops.Sleep(waitCtx, sessionPollInterval):
			return errors.Join(context.Cause(ctx), &ops.Error{
				Message: "Sessions in " + ops.PrintableName(database) + " do not end, so dbbot could not rename it.",
				Hint:    "Try again when they have ended. pg_stat_activity lists them.",
			})
		}
	}
}

// ReopenLiveDatabase opens a live database for connections again if a swap has closed it. It returns a sentence about
// that, or nothing if the database was open.
func (s *Server) ReopenLiveDatabase(ctx context.Context, live string) (repairs []string, _ error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), QueryTimeout)
	defer cancel()
	var allowsConnections bool
	err := s.ensureConnected(ctx)
	if err == nil {
		err = s.Conn.QueryRow(ctx, "SELECT datallowconn FROM pg_database WHERE datname = $1", live).
			Scan(&allowsConnections)
	}
	if err == nil && allowsConnections || errors.Is(err, pgx.ErrNoRows) {
		return nil, nil
	}
	if err == nil {
		err = s.Exec(ctx, QueryTimeout, "ALTER DATABASE "+connect.QuoteIdent(live)+" ALLOW_CONNECTIONS true")
	}
	if err != nil {
		return nil, &ops.Error{
			Message: ops.PrintableName(live) + " does not accept connections, and dbbot could not change that.",
			Hint:    "Run ALTER DATABASE … ALLOW_CONNECTIONS true. dbbot also tries again at its next start.",
			Cause:   err,
		}
	}
	return []string{ops.PrintableName(live) + " accepts connections again. An interrupted restore had closed it."}, nil
}
