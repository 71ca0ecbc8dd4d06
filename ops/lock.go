package ops

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"
)

// DatabaseLockKey is the key of the advisory lock that a session of dbbot holds in a database while it migrates or backs up that database.
// All instances, terminals and requests use this key, so only one of them works at a time. The lock belongs to the session, and its key is
// a bigint: pg_try_advisory_lock(DatabaseLockKey). dbbot polls for the lock with a time limit and never waits inside PostgreSQL, because a
// waiting session holds a snapshot, and CREATE INDEX CONCURRENTLY waits for snapshots. dbbot takes the locks of the migration tools after
// this lock, never before it.
const DatabaseLockKey int64 = 0x6462_6d69_6772

// RestoreLockKey is the key of a shared advisory lock, by which a restore shows that it wants DatabaseLockKey.
const RestoreLockKey int64 = 0x6462_7265_7374

// WorkerLockClass is the first half of the key of the advisory lock that each process of dbbot holds in the state database as long as it
// runs. The second half is the process's number. If the lock is free, the process is dead, and other processes take over its work.
const WorkerLockClass = 0x6462_0001

// LockHolder is the session that holds a lock for which somebody waits. Fields that dbbot's role may not see are nil.
type LockHolder struct {
	PID                       *int32
	Application, Role, Client *string
	ConnectedAt               *time.Time
}

// LockHolderSQL selects the five fields of a LockHolder, in their order, for the session that holds one of the advisory locks $1 (a
// bigint[]) in this database. The result is empty if no session does.
const LockHolderSQL = `SELECT l.pid, application_name, usename::text, host(client_addr), backend_start
	FROM pg_locks l LEFT JOIN pg_stat_activity a USING (pid) WHERE locktype = 'advisory' AND granted AND objsubid = 1 AND l.pid <> pg_backend_pid()
		AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) AND (classid::bigint << 32) | objid::bigint = ANY ($1::bigint[])
	ORDER BY l.pid LIMIT 1`

// String returns for example "session 42 (psql) of ana from 10.0.0.7, there since 11:30:05 UTC", without the unknown parts.
func (l LockHolder) String() string {
	if l.PID == nil {
		return "a session"
	}
	words := fmt.Sprintf("session %d", *l.PID)
	if l.Application != nil && *l.Application != "" {
		words += " (" + PrintableName(*l.Application) + ")"
	}
	if l.Role != nil {
		words += " of " + PrintableName(*l.Role)
	}
	if l.Client != nil {
		words += " from " + *l.Client
	}
	if l.ConnectedAt != nil {
		words += ", there since " + l.ConnectedAt.UTC().Format("15:04:05") + " UTC"
	}
	return words
}

// TryLockFile locks a file or folder until the caller closes the result. The kernel releases the lock when the process dies. TryLockFile returns
// an error if a living process holds the lock, or has just removed or replaced the file.
func TryLockFile(path string) (*os.File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if err == nil && !isFileAt(f, path) {
		err = fs.ErrNotExist
	}
	if err != nil {
		_ = f.Close() // it was only locked
		return nil, err
	}
	return f, nil
}

func isFileAt(f *os.File, path string) bool {
	opened, err := f.Stat()
	if err != nil {
		return false
	}
	current, err := os.Stat(path)
	return err == nil && os.SameFile(opened, current)
}
