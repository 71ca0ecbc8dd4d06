package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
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

// lockLiveDatabase takes the lock that keeps migrations and backups away from the live database until the returned session
// ends.
func (s *server) lockLiveDatabase(ctx context.Context, live string, progress ops.Progress) (lockSession *pgx.Conn, _ error) {
	conn, err := s.openSession(ctx, live)
	if err != nil {
		return nil, err
	}
	waitCtx, cancel := context.WithTimeout(ctx, cmp.Or(s.target.lockTimeout, liveLockTimeout))
	defer cancel()
	for {
		var isLocked bool
		err := conn.QueryRow(waitCtx, "SELECT pg_try_advisory_lock($1)", ops.DatabaseLockKey).Scan(&isLocked)
		if err != nil && waitCtx.Err() == nil {
			connect.Close(conn)
			return nil, explainServerError(err)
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

// swapWithLiveDatabase replaces the live database with d. The old live database gets the name newName and a mark with the given
// purpose. liveLockSession is the session that has the lock of lockLiveDatabase. swapWithLiveDatabase closes it last. After an error,
// the live database accepts connections again under its own name, unless the error is ErrLiveClosed.
func (s *scratchDatabase) swapWithLiveDatabase(
	ctx context.Context, liveLockSession *pgx.Conn, newNameOfOldLive string, oldLivePurpose purpose,
	report *Report, progress ops.Progress,
) (string, error) {
	live := s.target.Name
	err := liveLockSession.Ping(ctx)
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	if err != nil { // without the lock, a migration may have begun
		return "", &ops.Error{
			Message: "dbbot lost the session that blocks migrations of " + ops.PrintableName(live) + ".",
			Hint:    "Nothing was changed. Try again.", Cause: err,
		}
	}
	progress("replacing "+ops.PrintableName(live), 0, 0)
	s.mark.IsSwapping = true
	s.mark.LiveName = live
	if err := s.writeMark(ctx); err != nil { // if this process dies, others use the mark to reopen the live database
		return "", explainServerError(err)
	}
	ops.MarkCrashPoint(ctx, "marked")
	err = s.closeBothDatabases(ctx, liveLockSession, report)
	if err == nil {
		err = s.exchangeNamesWithLive(ctx, live, newNameOfOldLive, oldLivePurpose)
	}
	if err != nil {
		if _, reopenErr := s.reopenLiveDatabase(ctx, live); reopenErr != nil { // the more important error comes first
			return "", errors.Join(reopenErr, ErrLiveClosed, explainServerError(err))
		}
		return "", explainServerError(err)
	}
	ops.MarkCrashPoint(ctx, "swapped")
	return newNameOfOldLive, nil
}

// closeBothDatabases closes this database and the live one for new connections, and ends their sessions. It ends liveSession last,
// and uses it before that to continue the live sequences, when nobody can take another number.
func (s *scratchDatabase) closeBothDatabases(ctx context.Context, liveSession *pgx.Conn, report *Report) error {
	own, err := s.openOnlySession(ctx, s.name)
	if err != nil {
		return err
	}
	defer connect.Close(own)

	live := s.target.Name
	if err := s.refuseConnections(ctx, live); err != nil {
		return err
	}
	ops.MarkCrashPoint(ctx, "closed")
	if err := s.endSessions(ctx, live, liveSession); err != nil {
		return err
	}

	if err := continueSequences(ctx, liveSession, own); err != nil {
		report.Notes = append(report.Notes, "Sequences may repeat numbers that were already issued: "+formatReason(err)+".")
	}
	connect.Close(own)
	connect.Close(liveSession)
	if err := errors.Join(s.endSessions(ctx, s.name), s.endSessions(ctx, live)); err != nil {
		return err
	}
	ops.MarkCrashPoint(ctx, "emptied")
	return nil
}

// openOnlySession returns a session in a database that may be closed. Afterwards the database is closed and has no other sessions.
func (s *server) openOnlySession(ctx context.Context, database string) (*pgx.Conn, error) {
	if err := s.exec(ctx, queryTimeout, "ALTER DATABASE "+connect.QuoteIdent(database)+" ALLOW_CONNECTIONS true"); err != nil {
		return nil, err
	}

	conn, openErr := s.openSession(ctx, database)
	err := s.refuseConnections(context.WithoutCancel(ctx), database)
	if openErr != nil {
		return nil, openErr
	}
	if err == nil {
		err = s.endSessions(ctx, database, conn)
	}
	if err != nil {
		connect.Close(conn)
		return nil, err
	}
	return conn, nil
}

// refuseConnections closes a database for new connections. It does not cancel the statement if ctx ends, because a late
// statement could close the database after it was reopened.
func (s *server) refuseConnections(ctx context.Context, database string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return s.exec(context.WithoutCancel(ctx), queryTimeout, "ALTER DATABASE "+connect.QuoteIdent(database)+" ALLOW_CONNECTIONS false")
}

// endSessions ends all sessions in a closed database, except the spared ones, and waits until they are gone. Monitoring tools connect to scratch
// databases, too. Without pg_monitor, dbbot's role sees neither type nor start time of other roles' sessions, so the
// query must accept NULL. An autovacuum worker has no user and is ignored.
func (s *server) endSessions(ctx context.Context, database string, spared ...*pgx.Conn) error {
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
		err := s.conn.QueryRow(waitCtx, endSQL, database, sparedPIDs).Scan(&remaining)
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

// exchangeNamesWithLive renames both databases, opens the new live one and sets the comments, all in one transaction.
func (s *scratchDatabase) exchangeNamesWithLive(ctx context.Context, live, newName string, oldLivePurpose purpose) error {
	var liveComment string
	if err := s.conn.QueryRow(ctx, commentSQL, live).Scan(&liveComment); err != nil {
		return err
	}
	liveMark := s.target.newMark(oldLivePurpose, s.mark.Backup)
	liveMark.At = time.Now().UTC().Truncate(time.Millisecond)
	liveMark.LiveName, liveMark.IncompleteCount, liveMark.DropAt = live, s.mark.IncompleteCount, s.mark.DropAt
	liveMark.OriginalComment = originalComment(liveComment) // an older mark does not apply any more

	// The live database keeps its comment: it is now the comment of the database that replaces it.
	comment := liveMark.OriginalComment
	if s.mark.Purpose == purposeReplaced {
		comment = s.mark.OriginalComment
	}
	sql := "ALTER DATABASE " + connect.QuoteIdent(live) + " RENAME TO " + connect.QuoteIdent(newName) +
		"; ALTER DATABASE " + connect.QuoteIdent(s.name) + " RENAME TO " + connect.QuoteIdent(live) +
		"; ALTER DATABASE " + connect.QuoteIdent(live) + " ALLOW_CONNECTIONS true" +
		"; " + setCommentSQL(live, comment) + "; " + setCommentSQL(newName, liveMark.String())
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	err := s.exec(context.WithoutCancel(ctx), queryTimeout, sql)
	if err != nil && s.hasComment(ctx, newName, liveMark.String()) { // the statements succeeded, and only the reply was lost
		return nil
	}
	return err
}

// reopenLiveDatabase opens a live database for connections again if a swap has closed it. It returns a sentence about that, or
// nothing if the database was open.
func (s *server) reopenLiveDatabase(ctx context.Context, live string) (repairs []string, _ error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), queryTimeout)
	defer cancel()
	var allowsConnections bool
	err := s.ensureConnected(ctx)
	if err == nil {
		err = s.conn.QueryRow(ctx, "SELECT datallowconn FROM pg_database WHERE datname = $1", live).Scan(&allowsConnections)
	}
	if err == nil && allowsConnections || errors.Is(err, pgx.ErrNoRows) {
		return nil, nil
	}
	if err == nil {
		err = s.exec(ctx, queryTimeout, "ALTER DATABASE "+connect.QuoteIdent(live)+" ALLOW_CONNECTIONS true")
	}
	if err != nil {
		return nil, &ops.Error{
			Message: ops.PrintableName(live) + " does not accept connections, and dbbot could not change that.",
			Hint:    "Run ALTER DATABASE … ALLOW_CONNECTIONS true. dbbot also tries again at its next start.", Cause: err,
		}
	}
	return []string{ops.PrintableName(live) + " accepts connections again. An interrupted restore had closed it."}, nil
}
