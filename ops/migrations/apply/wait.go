package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/lockwait"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

const (
	// MaxTableWait limits all waits of one request for its tables.
	MaxTableWait = 10 * time.Minute

	minLookInterval = 25 * time.Millisecond
	maxLookInterval = 250 * time.Millisecond
	// freeLookLifetime spares quick files a look each. The guard notices a holder that they meet.
	freeLookLifetime = 100 * time.Millisecond
)

// Wait says how long a request has waited for tables.
type Wait struct {
	Duration time.Duration
	Blocker  *Blocker // the last old transaction for which it has waited; nil if there was none
}

// tableWait is the wait of one transaction or statement outside the lock queue, through all its attempts.
type tableWait struct {
	needs          lockwait.Needs
	turn           *lockwait.Turn
	reportActivity func(string)
	observer       Observer      // nil if nothing is saved
	savingLimit    time.Duration // the request's total wait after which the file runs without saving
	order          *lockOrder    // nil if no transaction follows

	isEarly       bool     // no attempt follows at once, so autovacuum may go on
	isInsideFile  bool     // earlier statements of the file are committed
	lastingVacuum string   // the transaction of an autovacuum that has not given up its lock
	hasHolders    bool     // at the last look
	shown         *Blocker // the old transaction of the present wait; nil if there is none
	askedOthersAt time.Time
}

func (r *run) newTableWait(locks []lockwait.Lock, reportActivity func(string)) *tableWait {
	return &tableWait{
		needs:          lockwait.Needs{Locks: locks, SearchPath: r.searchPath.Schemas},
		turn:           lockwait.NewTurn(lockTimeout),
		reportActivity: reportActivity,
	}
}

// listLocks returns the locks of the statements from first to before end.
func (p PreparedStep) listLocks(first, end int) []lockwait.Lock {
	return ops.Filter(p.Locks, func(l lockwait.Lock) bool { return l.Statement >= first && l.Statement < end })
}

// findLockTimeout returns the last lock_timeout that the file sets before the statement end, or 0.
func (p PreparedStep) findLockTimeout(end int) (last time.Duration) {
	for _, statement := range p.Script.Statements[:min(end, len(p.Script.Statements))] {
		if limit, isSet := statement.LockTimeout(); isSet {
			last = limit
		}
	}
	return last
}

func (p PreparedStep) listRemainingLocks() []lockwait.Lock {
	return p.listLocks(p.Step.AppliedStatements, len(p.Script.Statements))
}

// AwaitTables waits while an old transaction holds a table that the steps need, and then has the request checked
// again. It takes no lock, so call it before the backup and before Lock. It returns an *ops.Error.
func (c *Conn) AwaitTables(ctx context.Context, steps []PreparedStep, progress ops.Progress) (Report, error) {
	r := c.newRun(progress)
	locks := slices.Concat(ops.Map(steps, PreparedStep.listRemainingLocks)...)
	w := r.newTableWait(locks, func(activity string) { progress(activity, 0, 0) })
	w.isEarly = true

	err := r.awaitTurn(ctx, w, c.options.RecheckRequest)
	c.options.EarlierWait = r.report.Wait
	if ended, hasEnded := errors.AsType[*endedWaitError](err); hasEnded {
		r.report.Blocker = ended.blocker
		return r.report, r.explainEarlyEnd(ctx, ended)
	}
	return r.report, nil
}

// awaitTablesOfFile waits before a file that commits its statements one by one, so that it need not wait between them.
func (r *run) awaitTablesOfFile(ctx context.Context, p PreparedStep) error {
	w := r.newTableWait(p.listRemainingLocks(), func(activity string) { r.reportProgress(p, 0, activity) })
	w.isEarly = true
	return r.awaitTurn(ctx, w, r.options.RecheckApprovers)
}

// awaitTurn returns when an attempt should begin. After a wait for an old transaction, it calls recheck, which may be
// nil. It returns an *endedWaitError.
func (r *run) awaitTurn(ctx context.Context, w *tableWait, recheck func(context.Context) error) error {
	w.shown = nil
	err := r.waitOutsideQueue(ctx, w)
	r.reportBlockerChange(nil)
	if err != nil || w.shown == nil || recheck == nil {
		return err
	}

	w.reportActivity("checking the approval again")
	if err := recheck(ctx); err != nil {
		return newEndedWaitError(fmt.Sprintf("dbbot checked the request again after waiting %s. ",
			ops.Duration(r.report.Wait.Duration)), err)
	}
	return nil
}

func (r *run) waitOutsideQueue(ctx context.Context, w *tableWait) error {
	for look := 0; ; look++ {
		startedAt := time.Now()
		holders, err := r.readHolders(ctx, w)
		if err != nil {
			return err
		}

		vacuums := ops.Filter(holders, w.mayCancel)
		holders = slices.DeleteFunc(holders, w.mayCancel)
		w.hasHolders = len(holders) > 0
		isTurn := w.turn.MayAttempt(holders, time.Now())
		if isTurn && (w.isEarly || len(vacuums) == 0) {
			return nil
		}

		if isTurn {
			isTurn = r.passAutovacuum(ctx, w, vacuums)
		} else if err := r.showOrEndWait(ctx, w, ops.Filter(holders, w.turn.IsOld)); err != nil {
			return err
		}
		if !isTurn {
			ops.Sleep(ctx, ops.Backoff(minLookInterval, maxLookInterval, look))
		}
		r.report.Wait.Duration += time.Since(startedAt)

		if ctx.Err() != nil {
			return newEndedWaitError("", ctx.Err())
		}
		if isTurn {
			return nil
		}
	}
}

// readHolders looks who holds the locks. If the server refuses the look, the attempts go on without it.
func (r *run) readHolders(ctx context.Context, w *tableWait) ([]lockwait.Holder, error) {
	needs := w.needs
	if w.observer != nil {
		needs.Locks = slices.Concat(needs.Locks, ops.Map(w.observer.ListTablesToLock(), newSavingLock))
	}
	if needs.IsEmpty() || r.cannotLook || time.Since(r.foundFreeAt) < freeLookLifetime {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readTimeout)
	defer cancel()
	holders, err := needs.ReadHolders(ctx, r.loginReader())
	switch {
	case isServerError(err):
		r.cannotLook = true
		r.report.Notes = append(r.report.Notes, "dbbot could not look who holds the tables"+formatReason(err)+".")
	case connect.IsLostConnection(err):
		return nil, newEndedWaitError("dbbot lost its connection while it waited for the tables. ",
			r.ExplainReadError(err))
	case err != nil:
		return nil, newEndedWaitError("dbbot could not look who holds the tables. ", r.ExplainReadError(err))
	case len(holders) == 0:
		r.foundFreeAt = time.Now()
	}
	return holders, nil
}

// showOrEndWait tells people about the oldest of the old holders. It returns an error if the wait must end. If only
// the saving has used up the time, the file runs without it.
func (r *run) showOrEndWait(ctx context.Context, w *tableWait, old []lockwait.Holder) error {
	if len(old) == 0 {
		return nil
	}
	r.stopGuard() // its snapshot would hold back VACUUM, and the holder's CREATE INDEX CONCURRENTLY

	holder, isOfFile := ops.Find(old, func(h lockwait.Holder) bool { return h.Statement != savingStatement })
	if !isOfFile && r.report.Wait.Duration >= w.savingLimit {
		w.observer.SkipSaving()
		w.needs.Transactions = nil
		return nil
	}
	if !isOfFile {
		holder = old[0]
	}

	if w.shown == nil || w.shown.Transaction != holder.Transaction {
		w.shown = r.describeHolder(ctx, holder)
		r.report.Wait.Blocker = w.shown
		r.reportBlockerChange(w.shown)
		w.reportActivity(strings.TrimSuffix("waiting for "+w.shown.FormatRelation()+". "+w.adviseOnTimeout(), ". "))
	}

	if ended := r.findReasonToEnd(ctx, w); ended != nil {
		ended.statement = holder.Statement
		return ended
	}
	return nil
}

// mayCancel reports whether the holder is an autovacuum that PostgreSQL may still cancel.
func (t *tableWait) mayCancel(h lockwait.Holder) bool {
	return h.IsAutovacuum && h.Transaction != t.lastingVacuum
}

// passAutovacuum asks for a lock that blocks no reads or writes. PostgreSQL then cancels autovacuum after
// deadlock_timeout, unless it prevents a wraparound. The result is false if autovacuum goes on.
func (r *run) passAutovacuum(ctx context.Context, w *tableWait, vacuums []lockwait.Holder) (isPassed bool) {
	for _, vacuum := range vacuums {
		if vacuum.TableSQL == "" {
			continue
		}
		name := ops.PrintableName(vacuum.Relation)
		w.reportActivity("waiting until autovacuum leaves " + name)

		lock := earlyLock{name: name, sql: "LOCK TABLE ONLY " + vacuum.TableSQL + " IN SHARE UPDATE EXCLUSIVE MODE"}
		timeout := milliseconds(r.deadlockTimeout + lockTimeout)
		err := r.exec(ctx, "BEGIN; SET LOCAL lock_timeout = "+timeout+"; "+lock.sql+"; COMMIT")
		r.rollBack(ctx)
		if connect.IsLockTimeout(err) {
			w.lastingVacuum = vacuum.Transaction
			w.turn.RememberBlocker(vacuum.Transaction)
			return false
		}
		// Without the right to lock the table, the statement itself has to wait for autovacuum.
		if err == nil && w.order != nil {
			w.order.moveToFront(lock) // autovacuum may return before the attempt
		}
	}
	return true
}

// learnHolder makes further looks find the lock and the transaction that have blocked an attempt.
func (t *tableWait) learnHolder(conflict lockConflict, statement int) {
	if conflict.Relation != 0 {
		mode := strings.TrimSuffix(conflict.Mode, "Lock")
		t.needs.Locks = append(t.needs.Locks, lockwait.Lock{OID: conflict.Relation, Mode: mode, Statement: statement})
	}
	if blocker := conflict.Blocker; blocker != nil && blocker.Transaction != "" {
		t.needs.Transactions = append(t.needs.Transactions, blocker.Transaction)
		t.turn.RememberBlocker(blocker.Transaction)
	}
}
