package apply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

const (
	// lockRetryTimeout limits the attempts after the first conflict, including the pauses in which everybody else
	// continues, but not the waits outside the queue. It exceeds any pause, so a second attempt always follows,
	// however long the first one took.
	lockRetryTimeout = 50 * time.Second
	// The delay between two attempts doubles from minRetryDelay to maxRetryDelay. Half of each delay is random, so that
	// two runs do not collide again.
	minRetryDelay, maxRetryDelay = time.Second, 8 * time.Second
	// A circular wait ends with the rollback, so the delays after it are shorter.
	minCircularDelay, maxCircularDelay = 250 * time.Millisecond, 2 * time.Second
	// attemptsThatAddUpWaits is limited, because a file with many busy tables needs more time for them in any order.
	attemptsThatAddUpWaits = 3
)

// attempt runs a statement or a transaction once. isUndone is true if it failed, and certainly left nothing.
type attempt func() (isUndone bool, err error)

// lockConflict is why an attempt got no lock. It is also the format of the reports of guardSQL.
type lockConflict struct {
	IsCircular bool     // the other session waited for the migration too, or could have begun to
	IsOnRow    bool     // the migration waited for a row
	Relation   uint32   // for which the migration waited; 0 if it is unknown or there is none
	Mode       string   // of the wait for Relation, as in pg_locks
	Blocker    *Blocker // nil if it is unknown, or if the wait was circular

	IsUnexpected bool // the guard has ended the wait early, because the look had found no holder
}

// retryWhileLocked calls do, which runs the statements from first to before end, when it is their turn. It repeats do
// after a conflict of locks, if the attempt was undone. order is nil if do runs no transaction. Otherwise a guard
// watches each attempt, and order learns from the conflicts.
func (r *run) retryWhileLocked(
	ctx context.Context, p PreparedStep, first, end int, order *lockOrder, do attempt,
) error {
	defer r.reportBlockerChange(nil)
	wait := r.newTableWait(p.listLocks(first, end), func(activity string) { r.reportProgress(p, first, activity) })
	wait.order = order
	wait.isInsideFile = first > 0
	r.includeSaving(wait, p)
	do = r.withCatchUp(ctx, p, do)

	var spent time.Duration // on attempts and pauses, since the first conflict
	for retry := 0; ; retry++ {
		if err := r.prepareAttempt(ctx, p, retry, wait); err != nil {
			return err
		}

		attemptStartedAt := time.Now()
		isUndone, err := do()
		took := time.Since(attemptStartedAt)
		if err == nil {
			r.noteRetries(p, retry, order)
			return nil
		}
		if errors.Is(err, errEarlyLockRefused) {
			continue
		}
		if isUndone && p.Observer != nil && p.Observer.WantsRepeat(err) {
			if err := r.prepareObserver(ctx, p); err != nil {
				return err
			}
			continue
		}

		conflict, isConflict := r.findConflict(ctx, err)
		if !isConflict {
			return err
		}

		if retry > 0 {
			spent += took
		}
		delay := chooseRetryDelay(conflict, retry, took)
		if !isUndone || spent+delay+r.lockTimeout > r.lockRetryTimeout {
			return explainConflict(conflict, retry+1, err)
		}
		wait.turn.SetQueueLimit(p.findLockTimeout(end))
		r.prepareRetry(ctx, p, first, wait, conflict, took)

		r.reportProgress(p, first, fmt.Sprintf(
			"no lock, rolled back to let others continue: %s. Attempt %d is next", conflict.describe(), retry+2))
		spent += delay
		r.report.Wait.Duration += min(took, r.lockTimeout) + delay
		if !ops.Sleep(ctx, delay) {
			return ctx.Err()
		}
	}
}

// prepareAttempt waits for the turn of an attempt, and starts its guard.
func (r *run) prepareAttempt(ctx context.Context, p PreparedStep, retry int, wait *tableWait) error {
	recheck := r.options.RecheckApprovers
	if wait.isInsideFile { // a refusal would leave half of the file
		recheck = nil
	}
	if err := r.awaitTurn(ctx, wait, recheck); err != nil {
		return err
	}

	if wait.order == nil {
		r.stopGuard()                // CONCURRENTLY would wait for its snapshot
		r.blocked.hasGap.Store(true) // a look each second misses shorter waits, however many they are
		return nil
	}
	canAlwaysRepeat := p.Script.ParseError == ""
	return r.ensureGuard(ctx, retry < attemptsThatAddUpWaits, retry == 0 && !wait.hasHolders && canAlwaysRepeat)
}

// prepareRetry lets the next look and the next attempt learn from a conflict.
func (r *run) prepareRetry(
	ctx context.Context, p PreparedStep, first int, wait *tableWait, conflict lockConflict, attemptTook time.Duration,
) {
	r.foundFreeAt = time.Time{}
	if p.Observer != nil && conflict.Mode == "ExclusiveLock" { // the file can go on without the saving's lock
		return
	}
	if wait.order == nil {
		wait.learnHolder(conflict, first)
		return
	}
	wait.learnHolder(conflict, wait.order.failedStatement)

	// An early lock blocks its table during all the work. After long work, only a circular wait justifies that.
	if conflict.IsCircular || (attemptTook < r.lockTimeout && !conflict.IsUnexpected) {
		r.learnFromConflict(ctx, wait.order, conflict)
	}
}

// awaitedRelation matches the first line of a deadlock's details, which is about the session that got the error.
var awaitedRelation = lazyregexp.New(`^Process \d+ waits for (\w+) on relation (\d+) `)

// findConflict reports whether an attempt failed because of another session's lock, and counts deadlocks.
func (r *run) findConflict(ctx context.Context, err error) (conflict lockConflict, isConflict bool) {
	pgErr, isFromServer := errors.AsType[*pgconn.PgError](err)
	if !isFromServer || ctx.Err() != nil {
		return conflict, false
	}

	switch {
	case pgErr.Code == pgerrcode.LockNotAvailable:
		conflict, isConflict = lockConflict{Blocker: r.blocker}, true
	case pgErr.Code == upgradeRefusedCode:
		isConflict = json.Unmarshal([]byte(pgErr.Detail), &conflict) == nil
	case pgErr.Code == pgerrcode.QueryCanceled && r.guard != nil:
		conflict, isConflict = r.guard.awaitConflict()
	case pgErr.Code == pgerrcode.DeadlockDetected:
		r.report.Deadlocks++
		conflict, isConflict = parseDeadlock(pgErr.Detail), true
	}

	r.blocker = conflict.Blocker
	if r.blocker != nil {
		r.reportBlockerChange(r.blocker)
	}
	return conflict, isConflict
}

func parseDeadlock(detail string) lockConflict {
	conflict := lockConflict{IsCircular: true}
	for _, match := range awaitedRelation.FindAllStringSubmatch(detail, 1) {
		if relation, err := strconv.ParseUint(match[2], 10, 32); err == nil {
			conflict.Relation, conflict.Mode = uint32(relation), match[1]
		}
	}
	return conflict
}

// chooseRetryDelay lets the application work at least as long as a circular wait may have blocked it.
func chooseRetryDelay(conflict lockConflict, retry int, attemptTook time.Duration) time.Duration {
	randomize := func(delay time.Duration) time.Duration { return delay/2 + rand.N(delay/2) }
	if conflict.IsUnexpected { // the look that follows lets the application continue
		return 0
	}
	if conflict.IsCircular {
		return max(randomize(ops.Backoff(minCircularDelay, maxCircularDelay, retry)), min(attemptTook, maxRetryDelay))
	}
	return randomize(ops.Backoff(minRetryDelay, maxRetryDelay, retry))
}

func (conflict lockConflict) describe() string {
	switch {
	case conflict.IsCircular:
		return "another session locks in the opposite order"
	case conflict.Blocker == nil:
		return "blocking session unknown"
	}
	return "waiting for " + conflict.Blocker.String()
}

// explainConflict returns the error of the last attempt. If dbbot has ended that attempt, it returns a lock timeout.
func explainConflict(conflict lockConflict, attempts int, err error) error {
	if connect.IsLockTimeout(err) || connect.SQLState(err) == pgerrcode.DeadlockDetected {
		return err
	}

	timeout := &pgconn.PgError{
		Severity: "ERROR", Code: pgerrcode.LockNotAvailable,
		Message: "another session holds a lock that this statement needs", Hint: "See /db locks.",
	}
	if conflict.IsCircular {
		timeout.Message = "other sessions lock the same tables or rows in another order. " +
			"dbbot gave up after " + ops.FormatCount(attempts, "attempt") + ", to avoid a deadlock"
		timeout.Hint = "Change one table in each file, and many rows in batches. Or retry when there is less traffic."
	}
	return timeout
}

// noteRetries says that a transaction needed several attempts, and which tables it blocked earlier than planned.
func (r *run) noteRetries(p PreparedStep, retries int, order *lockOrder) {
	if retries == 0 {
		return
	}

	note := fmt.Sprintf("%s took %d attempts, because dbbot gave way to other sessions.",
		ops.PrintableName(p.Step.Migration.Name), retries+1)
	if order == nil || len(order.early) == 0 {
		r.report.Notes = append(r.report.Notes, note)
		return
	}
	r.addNote(note+" Locked first: ", order.listNames(), ".")
}
