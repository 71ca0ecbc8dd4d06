package apply

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/lockwait"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// Blocker is a session that holds a lock for which a run waits.
type Blocker struct {
	lockwait.Session
	Relation string // that it holds; empty if that is unknown
	// SeenSince is set if the run waits outside the lock queue. The transaction has begun then, or earlier.
	SeenSince time.Time
	// DetailsErr is why the times of the session are unknown, without which nobody can end it from Slack.
	DetailsErr error `json:"-"`
}

// FormatRelation names what the session holds, for a sentence.
func (b Blocker) FormatRelation() string {
	if b.Relation == "" {
		return "a lock"
	}
	return ops.PrintableName(b.Relation)
}

// describeHolder also asks the monitoring role, which sees the sessions of other roles.
func (r *run) describeHolder(ctx context.Context, holder lockwait.Holder) *Blocker {
	blocker := &Blocker{Session: holder.Session, Relation: holder.Relation, SeenSince: time.Now().Add(-holder.Age)}
	if holder.SessionStart != nil || holder.PID == nil || r.options.MonitorURL == "" {
		return blocker
	}

	ctx, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	monitor, err := connect.Open(ctx, connect.Options{
		URL:         r.options.MonitorURL,
		DisplayName: r.options.Alias,
		Application: "dbbot",
		IsForReader: true,
	})
	if err != nil {
		blocker.DetailsErr = err
		return blocker
	}
	defer connect.Close(monitor)

	session := holder.Session
	switch err := session.ReadDetails(ctx, connect.Reader{Conn: monitor}); {
	case err == nil:
		blocker.Session = session
	case !errors.Is(err, pgx.ErrNoRows): // without a row, the transaction has just ended
		blocker.DetailsErr = err
	}
	return blocker
}

// reportBlockerChange calls Options.ReportBlocker if the blocker has changed. b is nil if the run continues.
func (r *run) reportBlockerChange(b *Blocker) {
	if r.options.ReportBlocker == nil || isSameBlocker(b, r.reportedBlocker) {
		return
	}
	r.reportedBlocker = b
	r.options.ReportBlocker(b)
}

func isSameBlocker(a, b *Blocker) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Transaction == b.Transaction && a.SeenSince.Equal(b.SeenSince)
}

// blockedTime adds up the times in which a session of the application has waited for the run.
type blockedTime struct {
	mu           sync.Mutex
	total        time.Duration
	countedUntil time.Time

	hasGap atomic.Bool // for a while, no guard was watching
}

// add takes the length of the longest wait that is going on. Overlapping waits count once.
func (b *blockedTime) add(longestWait time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if longestWait <= 0 {
		return
	}

	now := time.Now()
	b.total += min(longestWait, now.Sub(b.countedUntil))
	b.countedUntil = now
}

func (b *blockedTime) readTotal() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.total
}

// blockedForSQL takes the pid of the run. It returns the seconds of the longest wait of another client for the run.
const blockedForSQL = `SELECT coalesce(extract(epoch FROM clock_timestamp() - min(waitstart)), 0)::float8
	FROM pg_locks waiting WHERE NOT granted AND $1 = ANY (pg_blocking_pids(waiting.pid)) AND NOT EXISTS (
		SELECT FROM pg_stat_get_activity(waiting.pid) WHERE usesysid IS NULL OR application_name ~ '^dbbot')`

// measureBlocking asks the second session.
func (r *run) measureBlocking(ctx context.Context) {
	var seconds float64
	if err := r.watcher.QueryRow(ctx, blockedForSQL, r.backendPID).Scan(&seconds); err != nil {
		return // the report already says that the total may be too low
	}
	r.blocked.add(convertSeconds(seconds))
}

func convertSeconds(seconds float64) time.Duration {
	return time.Duration(seconds * float64(time.Second))
}
