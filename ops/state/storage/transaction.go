package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
)

const (
	// maxAttempts limits the attempts of an interrupted call. With delays that double from minRetryDelay, they span the
	// five seconds of a server's restart.
	maxAttempts   = 9
	minRetryDelay = 20 * time.Millisecond
	// commitCheckTimeout is the extra time, after the caller's deadline, to find out whether an unanswered commit
	// succeeded.
	commitCheckTimeout = 500 * time.Millisecond
	// minCommitTime is the least time that must be left before dbbot sends COMMIT.
	minCommitTime = 5 * time.Millisecond
)

// transaction is a database transaction that also collects work for the queue. The function that uses it ends it with
// commit. Without that, everything is rolled back.
type transaction struct {
	pgx.Tx
	store         *Store
	auditEntries  []audit.Entry   // entries about the transaction's request, in order
	pendingWork   []approval.Work // becomes known to the instances with the commit
	roundTripTime time.Duration   // duration of the first round trip; an estimate for the commit
	isCommitted   bool
}

// retry calls work, and repeats it if the connection broke before anything was committed, so that nobody notices a
// restart of the server. It limits all attempts together to callTimeout. work must be repeatable, and must use
// the store that it gets.
func (s *Store) retry(ctx context.Context, work func(context.Context, *Store) error) error {
	if s.find != nil {
		opened, err := s.find(ctx)
		if err != nil {
			return err
		}
		return opened.retry(ctx, work)
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for attempt := 1; ; attempt++ {
		err := work(ctx, s)
		isFinal := err == nil || errors.Is(err, ErrCommitUnclear) || !canRetry(err)
		delay := ops.Backoff(minRetryDelay, callTimeout, attempt-1)
		if isFinal || attempt == maxAttempts || !ops.Sleep(ctx, delay) {
			return explainError(err)
		}
	}
}

// inTransaction runs work in a transaction. work must commit; it returns nil or an error for the caller.
func (s *Store) inTransaction(ctx context.Context, work func(context.Context, *transaction) error) error {
	return s.retry(ctx, func(ctx context.Context, s *Store) error { return s.runTransaction(ctx, work) })
}

func queryAll[T any](ctx context.Context, s *Store, read pgx.RowToFunc[T], sql string, args ...any) (found []T, err error) {
	err = s.retry(ctx, func(ctx context.Context, s *Store) (err error) {
		rows, _ := s.poolFor(ctx).Query(ctx, sql, args...) // CollectRows has its error
		found, err = pgx.CollectRows(rows, read)
		return err
	})
	return found, err
}

// queryOne reads the first row of a query. It returns approval.ErrNotFound if there is no row.
func queryOne[T any](ctx context.Context, s *Store, read pgx.RowToFunc[T], sql string, args ...any) (found T, err error) {
	err = s.retry(ctx, func(ctx context.Context, s *Store) (err error) {
		rows, _ := s.poolFor(ctx).Query(ctx, sql, args...) // CollectOneRow has its error
		found, err = pgx.CollectOneRow(rows, read)
		return translateNoRows(err)
	})
	return found, err
}

// queryMap runs a query whose rows have a key and a value.
func queryMap[K comparable, V any](ctx context.Context, s *Store, sql string, args ...any) (found map[K]V, err error) {
	err = s.retry(ctx, func(ctx context.Context, s *Store) (err error) {
		rows, _ := s.poolFor(ctx).Query(ctx, sql, args...) // CollectMap has its error
		found, err = connect.CollectMap[K, V](rows)
		return err
	})
	return found, err
}

// queueScan queues a query whose only row is scanned into values.
func queueScan(batch *pgx.Batch, sql string, values ...any) {
	batch.Queue(sql).QueryRow(func(row pgx.Row) error { return row.Scan(values...) })
}

// ignoreNotFound turns approval.ErrNotFound into a zero value without an error.
func ignoreNotFound[T any](found T, err error) (T, error) {
	if errors.Is(err, approval.ErrNotFound) {
		err = nil
	}
	return found, err
}

// exec runs one statement, which must be repeatable, and returns the number of affected rows.
func (s *Store) exec(ctx context.Context, sql string, args ...any) (rows int64, err error) {
	err = s.retry(ctx, func(ctx context.Context, s *Store) error {
		tag, err := s.poolFor(ctx).Exec(ctx, sql, args...)
		rows = tag.RowsAffected()
		return err
	})
	return rows, err
}

func translateNoRows(err error) error {
	if errors.Is(err, pgx.ErrNoRows) {
		return approval.ErrNotFound
	}
	return err
}

func (s *Store) runTransaction(ctx context.Context, workAndCommit func(context.Context, *transaction) error) error {
	conn, err := s.poolFor(ctx).Acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	startedAt := time.Now()
	tx, err := conn.BeginTx(ctx, pgx.TxOptions{BeginQuery: beginSQL(ctx)})
	if err != nil {
		return err
	}
	t := &transaction{Tx: tx, store: s, roundTripTime: time.Since(startedAt)}
	defer func() {
		if !t.isCommitted {
			rollbackCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitCheckTimeout)
			defer cancel()
			_ = tx.Rollback(rollbackCtx) // If the connection is broken, the server has rolled back already.
		}
	}()
	return workAndCommit(ctx, t)
}

// timeLeft returns the time until the deadline. retry gives every context a deadline.
func timeLeft(ctx context.Context) time.Duration {
	deadline, _ := ctx.Deadline()
	return time.Until(deadline)
}

// beginSQL begins a transaction that the server ends when the caller's time is over.
func beginSQL(ctx context.Context) string {
	left := max(timeLeft(ctx), time.Millisecond)
	return fmt.Sprintf("BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE; SET LOCAL statement_timeout = %d; SET LOCAL lock_timeout = %d",
		left.Milliseconds()+1, min(left, lockTimeout).Milliseconds()+1)
}

// scanPendingWork returns a function that reads an id from a row and adds the work on it to pendingWork. It accepts a missing
// row.
func (t *transaction) scanPendingWork(kind approval.WorkKind) func(pgx.Row) error {
	return func(row pgx.Row) error {
		next := approval.Work{Kind: kind}
		err := row.Scan(&next.ID)
		if err == nil {
			t.pendingWork = append(t.pendingWork, next)
		}
		return ignoreNoRows(err)
	}
}

// notifyWorkers tells every instance about the work (ops/state/job/tasks.go) when the transaction commits.
// FindOrphanedWork finds work whose notification was lost.
func notifyWorkers(batch *pgx.Batch, work []approval.Work) {
	notifications := ops.Map(work, func(w approval.Work) string { return fmt.Sprint(w.Kind, " ", w.ID) })
	batch.Queue("SELECT pg_notify('dbbot_work', work) FROM unnest($1::text[]) work", notifications)
}

// commitProof shows later whether a transaction was committed: the query returns true if and only if it was.
type commitProof struct {
	xid  string // id of the transaction
	sql  string
	args []any
}

// commit sends the last statements and COMMIT in one round trip. If too little time is left to receive the answer, it
// does not send them, so that the caller can truly say that nothing was stored. If it gets no answer, it uses the proof
// to find out whether the transaction was committed.
func (t *transaction) commit(ctx context.Context, proof commitProof, last *pgx.Batch) error {
	if timeLeft(ctx) < t.roundTripTime+minCommitTime {
		return errNoTimeToCommit
	}
	if len(t.pendingWork) > 0 {
		t.store.options.QueueWork(last, t.pendingWork)
	}
	last.Queue("COMMIT")
	ops.MarkCrashPoint(ctx, "committing")
	err := t.SendBatch(ctx, last).Close()
	ops.MarkCrashPoint(ctx, "committed")
	if err == nil {
		t.isCommitted = true
		return nil
	}
	pgErr, isServerError := errors.AsType[*pgconn.PgError](err)
	isSessionOver := isServerError && slices.Contains([]string{"FATAL", "PANIC"}, pgErr.SeverityUnlocalized)
	if isServerError && !isSessionOver {
		return err // The server answered in a living session, so nothing was committed.
	}
	_ = t.Conn().Close(ctx) // Statements that are still on their way must not find the session open.
	wasCommitted, checkErr := t.store.endSessionAndCheckCommitted(ctx, proof)
	switch {
	case checkErr != nil:
		t.isCommitted = true // There is nothing left to roll back.
		return &ops.Error{
			Message: "dbbot's own database stopped answering. It is not known yet whether this was counted.",
			Hint:    "Check the card or /db requests in a moment.",
			Cause:   fmt.Errorf("%w: %w", ErrCommitUnclear, errors.Join(err, checkErr)),
		}
	case wasCommitted:
		t.isCommitted = true
		return nil
	}
	return err
}

// endSessionAndCheckCommitted finds out whether a transaction was committed. It first ends the transaction's session and waits until
// the session is gone, so that the answer cannot change afterwards. (pg_xact_status would be simpler, but after a crash
// the server uses transaction ids again.)
func (s *Store) endSessionAndCheckCommitted(ctx context.Context, proof commitProof) (isCommitted bool, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitCheckTimeout+max(timeLeft(ctx), 0))
	defer cancel()
	for retry := 0; ; retry++ {
		var sessionCount int
		err = s.poolFor(ctx).QueryRow(ctx, `SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
			WHERE datname = current_database() AND backend_xid = $1::text::xid8::xid`, proof.xid).Scan(&sessionCount)
		if err == nil && sessionCount == 0 {
			err = s.poolFor(ctx).QueryRow(ctx, proof.sql, proof.args...).Scan(&isCommitted)
			if err == nil {
				return isCommitted, nil
			}
		}
		if err != nil && !isUnavailable(err) {
			return false, err
		}
		if !ops.Sleep(ctx, ops.Backoff(minRetryDelay, commitCheckTimeout, retry)) {
			return false, ctx.Err()
		}
	}
}
