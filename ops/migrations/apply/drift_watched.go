package apply

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// With planner.NoTool, the histories of all known tools explain changes of the schema. Outside a transaction, most
// tools write their row only after the migration. So a new difference is at first only suspected: it is neither
// reported nor added to the baseline.

const (
	// requiredQuietChecks is how many checks in a row must find a difference, and no sign of a running migration.
	requiredQuietChecks = 3
	// maxSuspicionAge limits the wait, because a lock may be forgotten, and a session may be the application's.
	maxSuspicionAge = 6 * time.Hour
)

// migrationProgress is what the check for drift needs of a migration history.
type migrationProgress struct {
	position             planner.Position
	isRunning, hasFailed bool
	accepted             []planner.AcceptedDifference
	watched              toolhistory.State // only with planner.NoTool
}

func (c *Conn) watchesTools() bool { return c.options.Tool == planner.NoTool }

// ReadWatchedHistory finds the histories of all known tools. It returns an *ops.Error.
func (c *Conn) ReadWatchedHistory(ctx context.Context) (toolhistory.State, error) {
	found, err := history.AllTools{}.Read(ctx, c.Reader())
	if err != nil {
		return found, c.ExplainReadError(err)
	}
	return found, nil
}

func (c *Conn) readMigrationProgress(ctx context.Context) (migrationProgress, error) {
	own, err := c.ReadHistory(ctx)
	if err != nil {
		return migrationProgress{}, err
	}

	progress := migrationProgress{isRunning: own.Running != nil, accepted: own.Accepted}
	if c.watchesTools() {
		progress.watched, err = c.ReadWatchedHistory(ctx)
		progress.position.Version = progress.watched.ComputeSum()
		return progress, err
	}

	progress.position = own.Position()
	progress.hasFailed = len(planner.MigrationSet{Tool: own.Tool}.CompareWith(own).Failed) > 0
	return progress, nil
}

func (c *Conn) explainMissingBaseline(existing existingTables) string {
	switch {
	case c.watchesTools() && c.options.CreatesRecordOnlyInRuns:
		return "It needs migrate_url to record the schema."
	case c.options.CreatesRecordOnlyInRuns:
		return "It records the schema after its first migration. To begin now, set migrate_url."
	case c.watchesTools() && !existing.isUsable:
		return "Its role " + ops.PrintableName(c.server.Role) + " may not record the schema. " +
			"Set migrate_url to the owner of the database."
	}
	return "It has not recorded the schema yet."
}

// suspectIfMigrationMayRun takes the new differences out of the reported ones while there is a sign of a migration.
func (c *Conn) suspectIfMigrationMayRun(ctx context.Context, compared *comparison, found toolhistory.State) error {
	if len(compared.newKeys) == 0 {
		compared.SuspectedAt = time.Time{}
		return nil
	}

	sign, err := c.findSignOfMigration(ctx, found, time.Since(compared.SuspectedAt))
	if err != nil || sign == "" {
		return err
	}

	for _, key := range compared.newKeys {
		compared.suspect(key, 0)
	}
	compared.newKeys = nil
	compared.uncomparedReason = "The schema has changed, but a migration may still be running: " + sign + "."
	return nil
}

// countQuietCheck is for background checks. Questions show a difference at once.
func (c *comparison) countQuietCheck(stored baseline) {
	for _, key := range c.newKeys {
		if count := stored.Suspected[key] + 1; count < requiredQuietChecks {
			c.suspect(key, count)
			c.uncomparedReason = "The schema has just changed."
		}
	}
}

func (c *comparison) suspect(key string, quietChecks int) {
	delete(c.Reported, key)
	c.Suspected[key] = quietChecks
}

// migratingSessionSQL finds a session that may act as the owner of a history ($1), and is older than the suspicion ($2
// seconds). It changes the schema, is in a long transaction, or has connected shortly before and holds a lock as many
// tools do. A backfill in short statements looks like the application, so it counts only for an hour.
const migratingSessionSQL = `SELECT pid
	FROM pg_stat_activity, LATERAL (SELECT clock_timestamp() - make_interval(secs => $2)) suspicion (since)
	WHERE datname = current_database() AND backend_type = 'client backend' AND application_name NOT LIKE 'dbbot%'
		AND backend_start <= since
		AND EXISTS (SELECT FROM pg_class
			WHERE oid = ANY ($1::bigint[]::oid[]) AND pg_has_role(usesysid, relowner, 'MEMBER'))
		AND (state = 'active' AND query ~* '^\s*(ALTER|CREATE|DROP)\s'
			OR xact_start < now() - interval '30 seconds'
			OR backend_start > since - interval '1 hour'
				AND pid IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND granted)
			OR backend_start > since - interval '15 minutes' AND since > now() - interval '1 hour'
				AND state_change > now() - interval '30 seconds')
	ORDER BY backend_start DESC LIMIT 1`

// findSignOfMigration returns a few words, or "" if there is none. A tool's lock table counts instead of sessions.
func (c *Conn) findSignOfMigration(ctx context.Context, found toolhistory.State, age time.Duration) (string, error) {
	if age > maxSuspicionAge {
		return "", nil
	}
	if i := slices.IndexFunc(found.Tables, func(t toolhistory.Table) bool { return t.IsLocked }); i >= 0 {
		return "the lock of " + found.Tables[i].Tool + " is set", nil
	}

	withoutLock := ops.Filter(found.Tables, func(t toolhistory.Table) bool { return !t.HasLockTable })
	oids := ops.Map(withoutLock, func(t toolhistory.Table) int64 { return t.OID })

	var pid int
	row := c.loginReader().QueryRow(ctx, migratingSessionSQL, oids, age.Seconds())
	if err := connect.ScanIfFound(&pid)(row); err != nil {
		return "", c.ExplainReadError(err)
	}
	if pid == 0 {
		return "", nil
	}
	return fmt.Sprintf("see session %d", pid), nil
}
