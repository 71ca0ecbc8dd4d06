package procedure

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// swapWithLive replaces the live database with s, by renaming both in one transaction. The old live database gets the
// name newNameOfOldLive and a mark with the given purpose. liveLockSession has the lock of LockLiveDatabase, and is
// closed last. After an error, the live database accepts connections again under its own name, unless the error is
// ErrLiveClosed.
func swapWithLive(
	ctx context.Context, s *dbserver.Scratch, liveLockSession *pgx.Conn, newNameOfOldLive string,
	oldLivePurpose restore.Purpose,
	report *restore.Report, progress ops.Progress,
) (string, error) {
	live := s.Target.Name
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
	s.Mark.IsSwapping = true
	s.Mark.LiveName = live
	if err := s.WriteMark(ctx); err != nil { // if this process dies, others use the mark to reopen the live database
		return "", dbserver.ExplainServerError(err)
	}
	ops.MarkCrashPoint(ctx, "marked")
	err = closeBothDatabases(ctx, s, liveLockSession, report)
	if err == nil {
		err = exchangeNamesWithLive(ctx, s, live, newNameOfOldLive, oldLivePurpose)
	}
	if err != nil {
		if _, reopenErr := s.ReopenLiveDatabase(ctx, live); reopenErr != nil { // the more important error comes first
			return "", errors.Join(reopenErr, dbserver.ErrLiveClosed, dbserver.ExplainServerError(err))
		}
		return "", dbserver.ExplainServerError(err)
	}
	ops.MarkCrashPoint(ctx, "swapped")
	return newNameOfOldLive, nil
}

// closeBothDatabases closes this database and the live one for new connections, and ends their sessions. It ends
// liveSession last, and uses it before that to continue the live sequences, when nobody can take another number.
func closeBothDatabases(ctx context.Context, s *dbserver.Scratch, liveSession *pgx.Conn, report *restore.Report) error {
	own, err := s.OpenOnlySession(ctx, s.Name)
	if err != nil {
		return err
	}
	defer connect.Close(own)

	live := s.Target.Name
	if err := s.RefuseConnections(ctx, live); err != nil {
		return err
	}
	ops.MarkCrashPoint(ctx, "closed")
	if err := s.EndSessions(ctx, live, liveSession); err != nil {
		return err
	}

	if err := dbserver.ContinueSequences(ctx, liveSession, own); err != nil {
		report.Notes = append(report.Notes,
			"Sequences may repeat numbers that were already issued: "+restore.FormatReason(err)+".")
	}
	connect.Close(own)
	connect.Close(liveSession)
	if err := errors.Join(s.EndSessions(ctx, s.Name), s.EndSessions(ctx, live)); err != nil {
		return err
	}
	ops.MarkCrashPoint(ctx, "emptied")
	return nil
}

// exchangeNamesWithLive renames both databases, opens the new live one and sets the comments, all in one transaction.
func exchangeNamesWithLive(
	ctx context.Context, s *dbserver.Scratch, live, newName string, oldLivePurpose restore.Purpose,
) error {
	var liveComment string
	if err := s.Conn.QueryRow(ctx, dbserver.CommentSQL, live).Scan(&liveComment); err != nil {
		return err
	}
	liveMark := s.Target.NewMark(oldLivePurpose, s.Mark.Backup)
	liveMark.At = time.Now().UTC().Truncate(time.Millisecond)
	liveMark.LiveName, liveMark.IncompleteCount, liveMark.DropAt = live, s.Mark.IncompleteCount, s.Mark.DropAt
	liveMark.Joined = s.JoinedRoles()
	liveMark.Unsaved = s.Mark.Unsaved
	liveMark.HasUnsavedList = s.Mark.HasUnsavedList
	liveMark.OriginalComment = restore.OriginalComment(liveComment) // an older mark does not apply any more

	// The live database keeps its comment: it is now the comment of the database that replaces it.
	comment := liveMark.OriginalComment
	if s.Mark.Purpose == restore.PurposeReplaced {
		comment = s.Mark.OriginalComment
	}
	sql := "ALTER DATABASE " + connect.QuoteIdent(live) + " RENAME TO " + connect.QuoteIdent(newName) +
		"; ALTER DATABASE " + connect.QuoteIdent(s.Name) + " RENAME TO " + connect.QuoteIdent(live) +
		"; ALTER DATABASE " + connect.QuoteIdent(live) + " ALLOW_CONNECTIONS true" +
		"; " + dbserver.SetCommentSQL(live, comment) + "; " + dbserver.SetCommentSQL(newName, liveMark.String())
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	err := s.Exec(context.WithoutCancel(ctx), dbserver.QueryTimeout, sql)
	// The statements may have succeeded, and only the reply was lost.
	if err != nil && s.HasComment(ctx, newName, liveMark.String()) {
		return nil
	}
	return err
}
