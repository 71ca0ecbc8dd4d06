package load

import (
	"context"
	"runtime"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

const (
	// maxDefaultSessions is the maximum number of sessions if Target.Sessions is 0. More sessions are only faster with
	// unusually fast disks.
	maxDefaultSessions = 4
	// maxTemporarySessions keeps a temporary server within the memory of dbbot's machine.
	maxTemporarySessions = 2
	// maxSingleSessionBytes is the size up to which one session restores a database, since opening several sessions
	// would take longer.
	maxSingleSessionBytes = 32 << 20
)

func wantedSessions(t restore.Target, size int64) int {
	switch {
	case t.Sessions > 0 && !t.IsTemporary():
		return t.Sessions
	case size <= maxSingleSessionBytes:
		return 1
	case t.IsTemporary():
		return min(maxTemporarySessions, runtime.NumCPU())
	}
	return min(maxDefaultSessions, runtime.NumCPU())
}

// indexMemorySQL sets the memory for building indexes in each session: at least the server's setting, and more on a
// server with much memory.
const indexMemorySQL = `SELECT set_config('maintenance_work_mem', greatest(pg_size_bytes(current_setting('maintenance_work_mem')),
	least(1 << 30, pg_size_bytes(current_setting('shared_buffers')) / 2 / $1::int)) / 1024 || 'kB', false)`

// restoreSessionSQL follows the settings of the archive. Asynchronous commits are safe: if the server crashes, the
// restore begins again.
const restoreSessionSQL = `; SET lock_timeout = 0; SET client_min_messages = warning;
	SET synchronous_commit = off; SET default_tablespace = ''`

func (r *restoreRun) closeSessions() {
	for len(r.idleSessions) > 0 {
		connect.Close(<-r.idleSessions)
	}
}

// runAndAwaitWorkers runs do, which starts work in other sessions with runInIdleSession, and waits until everything has
// finished.
func (r *restoreRun) runAndAwaitWorkers(ctx context.Context, do func(ctx context.Context) error) error {
	var workerCtx context.Context
	r.workers, workerCtx = errgroup.WithContext(ctx)
	r.workers.Go(func() error { return do(workerCtx) })
	if r.workers.Wait() != nil {
		return context.Cause(workerCtx)
	}
	return nil
}

// runInIdleSession runs do in the next session that becomes idle, without waiting for it.
func (r *restoreRun) runInIdleSession(ctx context.Context, do func(*pgx.Conn) error) {
	r.unfinishedTasks.Add(1)
	r.workers.Go(func() error {
		defer r.unfinishedTasks.Add(-1)
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case conn := <-r.idleSessions:
			err := do(conn)
			if err != nil {
				r.archive.StopFetching() // another goroutine may be waiting for data
			}
			r.idleSessions <- conn
			return err
		}
	})
}

func (r *restoreRun) areAllSessionsBusy() bool {
	return int(r.unfinishedTasks.Load()) >= cap(r.idleSessions)
}

// hasSpareSession reports whether a session has nothing to do, and will get no table from the archive.
func (r *restoreRun) hasSpareSession() bool {
	return r.isArchiveScanned.Load() && !r.areAllSessionsBusy()
}

// limitWorkersSQL keeps the server from starting parallel workers for the rest of a transaction while the sessions use all of its processors.
// Workers would then only add the work of merging their results. dbbot knows the processors only if the server is on its own machine.
func (r *restoreRun) limitWorkersSQL() string {
	if !r.usesAllProcessors || !r.areAllSessionsBusy() {
		return ""
	}
	return "SET LOCAL max_parallel_maintenance_workers = 0; SET LOCAL max_parallel_workers_per_gather = 0; "
}

// chooseSessionCount returns the number of sessions for a restore. It depends on the size of the database and on the
// server's free connections.
func chooseSessionCount(ctx context.Context, s *dbserver.Server, size int64) (int, error) {
	freeConnections, err := s.CountFreeConnections(ctx)
	return max(1, min(wantedSessions(s.Target, size), freeConnections-preflight.ExtraSessions)), err
}
