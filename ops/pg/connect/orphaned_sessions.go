package connect

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
)

// endCheckInterval is the time between two checks whether the sessions have ended. Most end within some 30 ms.
const endCheckInterval = 50 * time.Millisecond

// OrphanedSession is a session of a dbbot process that no longer runs.
type OrphanedSession struct {
	PID          int32
	Application  string
	SessionStart *time.Time // nil if the role may not see it
}

// EndOrphanedSessions terminates sessions of dbbot's own role in this database, and waits until they have ended or ctx ends. condition is
// an SQL condition on pg_stat_activity, for example "application_name = $1", and args are its parameters. The statement runs with SET LOCAL
// ROLE NONE: a role that ALTER ROLE … SET role has set can neither see when these sessions began nor terminate them.
func EndOrphanedSessions(ctx context.Context, conn *pgx.Conn, condition string, args ...any) (ended []OrphanedSession, err error) {
	for first := true; ; first = false {
		var found []OrphanedSession
		err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, "SET LOCAL ROLE NONE; SET LOCAL search_path TO pg_catalog", pgx.QueryExecModeSimpleProtocol); err != nil {
				return err
			}
			rows, _ := tx.Query(ctx, `WITH there AS MATERIALIZED (SELECT pid, application_name, backend_start FROM pg_stat_activity
					WHERE pid <> pg_backend_pid() AND usename = session_user AND datname = current_database() AND (`+condition+`)),
				ended AS MATERIALIZED (SELECT pg_terminate_backend(a.pid) FROM pg_stat_activity a
					JOIN there t ON a.pid = t.pid AND a.backend_start IS NOT DISTINCT FROM t.backend_start)
				SELECT pid, application_name, backend_start FROM there WHERE (SELECT count(*) FROM ended) >= 0`, args...)
			var err error
			found, err = pgx.CollectRows(rows, pgx.RowToStructByPos[OrphanedSession])
			return err
		})
		if err != nil {
			return ended, err
		}
		if first {
			ended = found
		}
		if len(found) == 0 {
			return ended, nil
		}
		if !ops.Sleep(ctx, endCheckInterval) {
			return ended, ctx.Err()
		}
	}
}
