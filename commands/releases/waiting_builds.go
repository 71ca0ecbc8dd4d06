package releases

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
)

// A stored check is valid for as long as its build had waited, within these limits. The shorter one lets the database
// suspend. The longer one bounds the delay after a migration that ran without dbbot.
const (
	minBuildCheckTTL = 10 * time.Minute
	maxBuildCheckTTL = 6 * time.Hour
)

// migratedLiveBuildTTL only frees memory, because a live build does not lose its migrations by itself.
const migratedLiveBuildTTL = 30 * 24 * time.Hour

// checkBuildSparingly reads a database that suspends when idle only for a new build, after a request has run on
// it, and otherwise rarely. waited is how long the build has been in its state.
func (t Tools) checkBuildSparingly(
	ctx context.Context, target ops.Target, key buildKey, waited time.Duration, checkMigrations func() buildCheck,
) buildCheck {
	if !t.Databases[target.Database].SuspendsWhenIdle {
		return checkMigrations()
	}

	lastRunAt, err := t.findLastRunTime(ctx, target)
	if err != nil {
		return buildCheck{err: err}
	}

	now := time.Now()
	if check, isValid := t.BuildChecks.find(key, lastRunAt, now); isValid {
		return check
	}

	check := checkMigrations()
	if isRetriedSilently(check.err, waited) {
		return check // the database may only be waking up, so the next check tries again
	}

	ttl := minBuildCheckTTL
	switch {
	case check.hasRun && !key.liveSince.IsZero():
		ttl = migratedLiveBuildTTL
	case check.err == nil && waited >= maxBuildCheckTTL: // all such checks expire together, and wake the database once
		ttl = now.Truncate(maxBuildCheckTTL).Add(maxBuildCheckTTL).Sub(now)
	case check.err == nil:
		ttl = max(waited, minBuildCheckTTL)
	}
	check.lastRunAt, check.expiresAt = lastRunAt, now.Add(ttl)
	t.BuildChecks.store(key, check)
	return check
}

func (t Tools) findLastRunTime(ctx context.Context, target ops.Target) (last time.Time, _ error) {
	ended, err := t.Requests.ListRequests(ctx, approval.Filter{
		Databases: []string{target.Database},
		States:    []approval.State{approval.Succeeded, approval.Failed, approval.Cancelled, approval.Interrupted},
	})
	for _, r := range ended {
		if r.EndedAt.After(last) {
			last = r.EndedAt
		}
	}
	return last, err
}

// releaseWarningDelay is how long a build may wait for anything but its migrations, before dbbot notifies people.
const releaseWarningDelay = 10 * time.Minute

// isRetriedSilently reports whether a failed check of a build only makes the background task fail. The age of a build does
// not say how long a service has been away, but the alarm about the task measures that.
func isRetriedSilently(err error, waited time.Duration) bool {
	isServiceAway := errors.Is(err, ops.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded)
	return isServiceAway || err != nil && waited < releaseWarningDelay
}
