package job

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/prometheus/client_golang/prometheus"
)

const (
	// The limit of one attempt to connect and lock doubles from minLockTimeout to maxLockTimeout. A short first attempt
	// leaves time for another one before the lease ends, but a distant server needs longer.
	minLockTimeout = 3 * time.Second
	maxLockTimeout = 12 * time.Second
	// The delay between two attempts doubles from minReconnectDelay to maxReconnectDelay.
	minReconnectDelay = 50 * time.Millisecond
	maxReconnectDelay = 2 * time.Second
)

var errNoLease = errors.New("the state database has not confirmed that this process lives")

// lease shows others that this worker lives. It is a session advisory lock on a connection of its own. While the worker
// holds the lease, heldCtx is valid; heldCtx ends when others may take over the worker's requests.
type lease struct {
	values           context.Context // the parent of heldCtx; never ends
	url              ops.Secret
	log              *slog.Logger
	timings          *timings
	lostCounter      prometheus.Counter
	onNotification   func(*pgconn.Notification)                    // about new work or a request to cancel; must not block
	checkLockVisible func(ctx context.Context, worker int64) error // checks whether other workers see the lock

	workerCount      atomic.Int64 // living workers at the last renewal
	olderWorkerCount atomic.Int64 // living workers with a smaller number than this one
	lastDeparture    atomic.Int64 // when workerCount last fell, in Unix milliseconds
	hasOpenWork      atomic.Bool  // whether any work was open at the last renewal

	mu          sync.Mutex
	heldCtx     context.Context // nil before the first lock
	cancelHeld  context.CancelCauseFunc
	expiryTimer *time.Timer
}

// heldContext returns the context that ends with the lease, or errNoLease.
func (l *lease) heldContext() (context.Context, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.heldCtx == nil || l.heldCtx.Err() != nil {
		return nil, errNoLease
	}
	return l.heldCtx, nil
}

// extend extends the lease after the server confirmed the lock. An answer only proves that the lock was held when the
// question was sent, so the lease counts from askedAt.
func (l *lease) extend(askedAt time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	remaining := l.timings.leaseTTL - time.Since(askedAt)
	if remaining <= 0 {
		return // too old to prove anything
	}
	if l.heldCtx != nil && l.heldCtx.Err() == nil {
		l.expiryTimer.Stop()
	} else {
		l.heldCtx, l.cancelHeld = context.WithCancelCause(l.values)
	}
	cancelHeld := l.cancelHeld
	l.expiryTimer = time.AfterFunc(remaining, func() { // runs if no renewal comes in time
		l.lostCounter.Inc()
		l.log.Error("lost the lock in the state database, so all runs of this process are stopped")
		cancelHeld(&CancelCause{Why: "dbbot stopped this because it lost its state database."})
	})
}

// maintain holds the lock until ctx ends, and locks again whenever the connection is lost.
func (l *lease) maintain(ctx context.Context, worker int64) {
	defer l.release()
	troubles := troubleLog{log: l.log}
	retry := 0
	for ctx.Err() == nil {
		conn, err := l.acquire(ctx, worker, ops.Backoff(minLockTimeout, maxLockTimeout, retry))
		if err == nil {
			troubles.reset()
			retry = 0
			err = l.listenAndRenew(ctx, conn, worker)
			connect.Close(conn)
		}
		if ctx.Err() != nil {
			return
		}
		troubles.warnOnce("lost the connection that holds this process's lock, reconnecting", err)
		ops.Sleep(ctx, ops.Backoff(minReconnectDelay, maxReconnectDelay, retry))
		retry++
	}
}

// release ends the lease when the program ends, and with it everything that depends on it.
func (l *lease) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.expiryTimer != nil {
		l.expiryTimer.Stop()
		l.cancelHeld(&CancelCause{Why: "dbbot was stopped."})
	}
}

// acquire connects, locks and subscribes to notifications.
func (l *lease) acquire(ctx context.Context, worker int64, timeout time.Duration) (*pgx.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := connect.Open(ctx, connect.Options{
		URL: l.url, DisplayName: "The state database", URLSetting: "state.url",
		Application: "dbbot worker " + strconv.FormatInt(worker, 10),
		Settings:    leaseSessionSettings, DedicatedSession: true,
		KeepAlive: net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3},
	})
	if err != nil {
		return nil, err
	}
	if err := l.lockAndListen(ctx, conn, worker); err != nil {
		connect.Close(conn)
		return nil, err
	}
	return conn, nil
}

// leaseSessionSettings let the server notice within ten seconds that this host has vanished, instead of after two
// hours. Package ops/state/storage explains the search path.
var leaseSessionSettings = map[string]string{
	"tcp_keepalives_idle": "5", "tcp_keepalives_interval": "2", "tcp_keepalives_count": "3", "tcp_user_timeout": "10000",
	"idle_session_timeout": "0", "statement_timeout": "3000", "lock_timeout": "1000", "search_path": "pg_catalog",
}

// endOldSessionSQL ends older sessions of this worker that the server still believes to be connected. No other worker
// uses the same number.
const endOldSessionSQL = `SELECT pg_catalog.pg_terminate_backend(pid) FROM pg_catalog.pg_locks
WHERE locktype = 'advisory' AND classid = $1 AND objid = $2 AND objsubid = 2 AND pid <> pg_catalog.pg_backend_pid()
AND database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())`

func (l *lease) lockAndListen(ctx context.Context, conn *pgx.Conn, worker int64) error {
	askedAt := time.Now()
	var locked bool
	const lockSQL = "SELECT pg_catalog.pg_try_advisory_lock($1::int4, $2::int4)"
	err := conn.QueryRow(ctx, lockSQL, int32(ops.WorkerLockClass), int32(worker)).Scan(&locked)
	switch {
	case err != nil:
		return err
	case !locked:
		_, err := conn.Exec(ctx, endOldSessionSQL, int32(ops.WorkerLockClass), int32(worker))
		return errors.Join(errors.New("an older session of this worker still has its lock"), err)
	}
	if _, err := conn.Exec(ctx, "LISTEN "+cancelChannel+"; LISTEN "+workChannel); err != nil {
		return err
	}
	if err := errors.Join(l.checkLockVisible(ctx, worker), l.refreshCountsAndEndSilentSessions(ctx, conn, worker)); err != nil {
		return err
	}
	l.extend(askedAt)
	return nil
}

// isPreferredWorker reports whether this worker starts a task at once that all workers were notified of. The others wait a
// moment (otherInstanceDelay).
func (l *lease) isPreferredWorker(taskID int64) bool {
	workers := max(l.workerCount.Load(), 1)
	return taskID%workers == l.olderWorkerCount.Load()%workers
}

// listenAndRenew passes on notifications and renews the lease regularly, until the connection or ctx ends.
func (l *lease) listenAndRenew(ctx context.Context, conn *pgx.Conn, worker int64) error {
	renewAt := time.Now().Add(l.timings.renewInterval)
	for {
		waitCtx, cancel := context.WithDeadline(ctx, renewAt)
		notification, err := conn.WaitForNotification(waitCtx)
		cancel()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			l.onNotification(notification)
		case !pgconn.Timeout(err):
			return err
		}
		if time.Now().Before(renewAt) {
			continue
		}
		renewAt = time.Now().Add(l.timings.renewInterval)
		if err := l.renew(ctx, conn, worker); err != nil {
			return err
		}
	}
}

// renew sends a query over the session that holds the lock. An answer proves that the session still holds it.
func (l *lease) renew(ctx context.Context, conn *pgx.Conn, worker int64) error {
	ctx, cancel := context.WithTimeout(ctx, l.timings.leaseTTL-l.timings.renewInterval)
	defer cancel()
	askedAt := time.Now()
	if err := l.refreshCountsAndEndSilentSessions(ctx, conn, worker); err != nil {
		return fmt.Errorf("no proof in time: %w", err)
	}
	l.extend(askedAt)
	return nil
}

// livingWorkersSQL selects the worker locks in the state database; one for each living worker.
const livingWorkersSQL = `FROM pg_catalog.pg_locks l WHERE l.locktype = 'advisory' AND l.classid = $1 AND l.objsubid = 2 AND l.granted
AND l.database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())`

// CountInstances returns the number of instances at the last renewal of the lease, including this one.
func (q *Queue) CountInstances() (int, error) {
	_, err := q.lease.heldContext()
	return int(q.lease.workerCount.Load()), err
}

// FindLastDeparture returns when this instance last noticed the end of another one, or a time long ago.
func (q *Queue) FindLastDeparture() time.Time { return time.UnixMilli(q.lease.lastDeparture.Load()) }

// checkLockVisible checks that the pool, which all workers use, leads to the database where this worker took its lock.
func (q *Queue) checkLockVisible(ctx context.Context, worker int64) error {
	var isVisible bool
	const isVisibleSQL = "SELECT EXISTS (SELECT " + livingWorkersSQL + " AND l.objid = $2)"
	err := q.Pool.QueryRow(ctx, isVisibleSQL, int64(ops.WorkerLockClass), worker).Scan(&isVisible)
	if err == nil && !isVisible {
		return &ops.Error{
			Message: "The direct connection to the state database leads to another database.",
			Hint:    "Both must be the same database of the same server, the primary.",
		}
	}
	return err
}

// refreshCountsAndEndSilentSessions counts the living workers and finds out whether any work is open, or will be before the next renewal.
// While none is open, this worker does not search for orphaned work. It also ends silent sessions of other workers.
func (l *lease) refreshCountsAndEndSilentSessions(ctx context.Context, conn *pgx.Conn, worker int64) error {
	var workerCount, olderCount int64
	var hasOpenWork bool
	var batch pgx.Batch
	batch.Queue(`SELECT count(*), count(*) FILTER (WHERE l.objid::bigint < $2),
EXISTS (SELECT FROM dbbot.requests WHERE state IN ('approved', 'running') OR state = 'pending'
  AND expires - least(terms_within / 3, interval '1 hour') < pg_catalog.now() + $3::interval)
OR EXISTS (SELECT FROM dbbot.messages WHERE sent < wanted AND NOT lost) OR EXISTS (SELECT FROM dbbot.inbox WHERE settled IS NULL) `+livingWorkersSQL,
		int64(ops.WorkerLockClass), worker, l.timings.renewInterval+l.timings.orphanCheckInterval,
	).QueryRow(func(row pgx.Row) error { return row.Scan(&workerCount, &olderCount, &hasOpenWork) })
	if l.workerCount.Load() > 1 {
		l.queueSilentSessionEnd(&batch)
	}
	err := conn.SendBatch(ctx, &batch).Close()
	_, isServerError := errors.AsType[*pgconn.PgError](err)
	if isServerError && !conn.IsClosed() {
		err = nil // The role of another instance may not allow this one to end its session.
	}
	if workerCount < l.workerCount.Load() {
		l.lastDeparture.Store(time.Now().UnixMilli())
	}
	l.workerCount.Store(workerCount)
	l.olderWorkerCount.Store(olderCount)
	l.hasOpenWork.Store(hasOpenWork || workerCount == 0)
	return err
}

// queueSilentSessionEnd queues the end of worker sessions that sent no query for too long. A stopped process, or a frozen
// host behind a proxy that still runs, would otherwise hold its lock for ever. When such a worker wakes up, it locks again
// and finds that its fences are old. Only the server's clock counts.
func (l *lease) queueSilentSessionEnd(batch *pgx.Batch) {
	batch.Queue(`SELECT l.objid::bigint, pg_catalog.pg_terminate_backend(l.pid) `+livingWorkersSQL+` AND l.pid IN
(SELECT pid FROM pg_catalog.pg_stat_activity WHERE state = 'idle' AND state_change < pg_catalog.clock_timestamp() - $2::interval)`,
		int64(ops.WorkerLockClass), l.timings.silentSessionTimeout).Query(func(rows pgx.Rows) error {
		var worker int64
		var ended bool
		_, err := pgx.ForEachRow(rows, []any{&worker, &ended}, func() error {
			l.log.Warn("ended the session of a worker that has been silent",
				"worker", worker, "longer than", l.timings.silentSessionTimeout, "ended", ended)
			return nil
		})
		return err
	})
}
