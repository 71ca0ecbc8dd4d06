package dbserver

import (
	"context"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
)

const (
	// orphanEndTimeout is how long the server may take to notice that a session's process is dead.
	orphanEndTimeout   = 10 * time.Second
	orphanPollInterval = 100 * time.Millisecond
)

// CleanUpAndFindRestoreOutcome finds out how a request's orphaned verification or restore ended. It removes the remains of an
// unfinished run and reopens a live database that the run had closed. Errors are *ops.Error, and the caller can try
// again.
func CleanUpAndFindRestoreOutcome(ctx context.Context, t restore.Target) (run restore.OrphanedRunOutcome, err error) {
	defer func() { err = restore.WithContextCause(ctx, err) }()
	s, err := Connect(ctx, t, "dbbot look")
	if err != nil {
		return run, err
	}
	defer s.Close()

	if err := s.endOrphanedSession(ctx); err != nil {
		return run, err
	}
	run.Repairs = fetch.RemoveOrphanedFolders()
	repairs, err := s.cleanUpOrphanedRestores(ctx)
	run.Repairs = append(run.Repairs, repairs...)
	if err != nil {
		return run, err
	}
	marks, err := s.readMarks(ctx)
	for name, mark := range marks {
		if !mark.IsOfRequest(s.Target) || mark.IsSwapping ||
			mark.Purpose != restore.PurposeRestored && !mark.Purpose.IsRetained() {
			continue
		}
		run.IsFinished, run.Name, run.IncompleteCount = true, name, mark.IncompleteCount
		if mark.Purpose.IsRetained() {
			run.Name, run.RetainedName = mark.LiveName, name
		}
	}
	return run, err
}

// runLockClass is the first key of the advisory lock that a run's session holds. The second key is the hash of its
// request. The lock prevents that a request runs twice at the same time, and shows whether a run is orphaned.
const runLockClass = 0x64627372

func lockName(t restore.Target) string {
	return fmt.Sprintf("%d/%d", t.Request, t.RequestedAt.UnixMicro())
}

// lockRun takes the run's lock until the session ends. Runs from a terminal have no request and take no lock.
func (s *Server) lockRun(ctx context.Context) error {
	if s.Target.Request == 0 {
		return nil
	}
	var isLocked bool
	err := s.Conn.QueryRow(ctx, "SELECT pg_try_advisory_lock($1, hashtext($2))", runLockClass, lockName(s.Target)).
		Scan(&isLocked)
	if err != nil {
		return ExplainServerError(err)
	}
	if !isLocked {
		return &ops.Error{Message: "Another dbbot process is already running this request.", Hint: "Wait until it ends."}
	}
	return nil
}

// endOrphanedSession waits until the dead process's session has ended. If the session still exists after the first
// check, endOrphanedSession terminates it.
func (s *Server) endOrphanedSession(ctx context.Context) error {
	waitCtx, cancel := context.WithTimeout(ctx, orphanEndTimeout)
	defer cancel()
	const endSQL = `WITH there AS MATERIALIZED (SELECT DISTINCT l.pid FROM pg_locks l WHERE l.locktype = 'advisory' AND l.granted
			AND l.objsubid = 2 AND l.classid::bigint = $1::bigint AND l.objid::bigint = hashtext($2)::bigint & 4294967295),
		ended AS MATERIALIZED (SELECT pg_terminate_backend(pid) FROM there WHERE $3)
		SELECT (SELECT count(*) FROM there) + 0 * (SELECT count(*) FROM ended)`
	for terminate := false; ; terminate = true {
		var remaining int
		err := s.Conn.QueryRow(ctx, endSQL, runLockClass, lockName(s.Target), terminate).Scan(&remaining)
		switch {
		case err != nil:
			return ExplainServerError(err)
		case remaining == 0:
			return nil
		case !ops.Sleep(waitCtx, orphanPollInterval):
			return &ops.Error{
				Message: "A session of the interrupted restore does not end.",
				Hint:    "Terminate the session “dbbot restore” with pg_terminate_backend.",
			}
		}
	}
}
