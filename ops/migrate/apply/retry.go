package apply

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

const (
	// lockRetryTimeout limits all attempts to get a lock, including the pauses in which everybody else continues.
	lockRetryTimeout = 50 * time.Second
	// The delay between two attempts doubles from minRetryDelay to maxRetryDelay. Half of each delay is random, so that
	// two runs do not collide again.
	minRetryDelay, maxRetryDelay = time.Second, 8 * time.Second
)

// retryWhileLocked calls do, which runs a statement or the whole file. It repeats do after a lock timeout or a
// deadlock, if do says that the attempt was undone.
func (r *run) retryWhileLocked(ctx context.Context, p PreparedStep, statementIndex int, do func() (isUndone bool, err error)) error {
	defer r.reportBlockerChange(nil)
	startedAt := time.Now()
	for retry := 0; ; retry++ {
		isUndone, err := do()
		isLockConflict := isLockTimeout(err) || connect.SQLState(err) == pgerrcode.DeadlockDetected
		if err == nil || !isUndone || !isLockConflict || ctx.Err() != nil {
			return err
		}
		maxDelay := ops.Backoff(minRetryDelay, maxRetryDelay, retry)
		delay := maxDelay/2 + rand.N(maxDelay/2)
		if time.Since(startedAt)+delay+r.lockTimeout > r.lockRetryTimeout {
			return err
		}
		r.reportProgress(p, statementIndex, fmt.Sprintf(
			"no lock within %s, rolled back to let others continue: %s. Attempt %d is next", r.lockTimeout, r.describeBlocker(), retry+2))
		if !ops.Sleep(ctx, delay) {
			return ctx.Err()
		}
	}
}

// describeBlocker describes the session that had the lock, if dbbot observed it in time.
func (r *run) describeBlocker() string {
	if r.blocker == nil {
		return "blocking session unknown"
	}
	return "waiting for " + describeTransaction(r.blocker.LockHolder)
}

func isLockTimeout(err error) bool {
	return connect.SQLState(err) == pgerrcode.LockNotAvailable
}
