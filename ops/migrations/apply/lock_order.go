package apply

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// lockOrder has the locks that a transaction takes before its first statement. Each of them was refused in an earlier
// attempt, so the file takes it too. The last refused one comes first, which leads to the application's own order.
type lockOrder struct {
	early    []earlyLock
	unusable []earlyLock // PostgreSQL does not let dbbot take them before the file

	isFixed       bool // the file could not be parsed, and has transactions of its own
	setsIsolation bool // the file chooses its isolation level, which must precede all queries

	failedStatement int       // the last one that failed
	failedRows      earlyLock // for which the last attempt may have waited; empty if they are unknown
}

type earlyLock struct {
	name string // for people
	sql  string
}

func newLockOrder(p PreparedStep) *lockOrder {
	return &lockOrder{setsIsolation: slices.ContainsFunc(p.Script.Statements, setsIsolation)}
}

func setsIsolation(s script.Statement) bool {
	beginsWithMode := sqltree.BeginsTransaction(s.Node) && len(s.Node.GetTransactionStmt().GetOptions()) > 0
	return beginsWithMode || s.SetsTransactionMode()
}

func (order *lockOrder) listNames() []string {
	return slices.Compact(ops.Map(order.early, func(l earlyLock) string { return l.name }))
}

func (order *lockOrder) moveToFront(lock earlyLock) {
	needsSnapshot := !strings.HasPrefix(lock.sql, "LOCK ")
	isUnusable := lock.sql == "" || slices.Contains(order.unusable, lock) || needsSnapshot && order.setsIsolation
	if order.isFixed || isUnusable {
		return
	}

	others := slices.DeleteFunc(order.early, func(l earlyLock) bool { return l == lock })
	order.early = slices.Insert(others, 0, lock)
}

func (order *lockOrder) rememberFailedStatement(p PreparedStep, failed int) {
	order.failedStatement = failed
	if p.RunInstead == nil && failed < len(p.Script.Statements) {
		order.failedRows = buildRowLock(p.Script.Statements[:failed], p.Script.Statements[failed])
	}
}

// relationLockSQL returns the name of a relation, and a statement that locks only this relation. LOCK would also lock
// the tables of a view, so a view gets a statement that changes nothing.
const relationLockSQL = `SELECT relname::text, CASE
		WHEN relkind IN ('r', 'p') THEN format('LOCK TABLE ONLY %s IN %s MODE', c.oid::regclass,
			upper(regexp_replace(replace($2, 'Lock', ''), '([a-z])([A-Z])', '\1 \2', 'g')))
		WHEN relkind IN ('v', 'm') AND $2 = 'AccessExclusiveLock'
			THEN format('ALTER TABLE %s OWNER TO %s', c.oid::regclass, relowner::regrole)
		ELSE '' END
	FROM pg_class c WHERE c.oid = $1`

// learnFromConflict makes the next attempt begin with the refused lock. If it cannot, that attempt keeps its order.
func (r *run) learnFromConflict(ctx context.Context, order *lockOrder, conflict lockConflict) {
	if conflict.IsOnRow {
		order.moveToFront(order.failedRows)
	}
	if conflict.Relation == 0 {
		return
	}

	var lock earlyLock
	err := r.Reader().QueryRow(ctx, relationLockSQL, conflict.Relation, conflict.Mode).Scan(&lock.name, &lock.sql)
	if err == nil {
		lock.name = ops.PrintableName(lock.name)
		order.moveToFront(lock)
	}
}

// errEarlyLockRefused means that the next attempt can begin at once, without that lock. For example, a foreign key
// needs fewer rights than LOCK.
var errEarlyLockRefused = errors.New("a lock cannot be taken before the file")

// takeEarlyLocks runs in the open transaction, and needs at most one round trip.
func (r *run) takeEarlyLocks(ctx context.Context, p PreparedStep, firstStatement int, order *lockOrder) error {
	order.failedRows = earlyLock{}
	if len(order.early) == 0 {
		return nil
	}

	var tags []string
	sql := strings.Join(ops.Map(order.early, func(l earlyLock) string { return l.sql }), "; ")
	err := r.runWatched(ctx, func() (err error) {
		tags, err = r.execWithTags(ctx, sql)
		return err
	}, func(activity string) { r.reportProgress(p, firstStatement, "taking locks: "+activity) })
	if !isServerError(err) {
		return err
	}

	failed := order.early[len(tags)]
	switch connect.SQLState(err) {
	case pgerrcode.LockNotAvailable, pgerrcode.QueryCanceled, pgerrcode.DeadlockDetected:
		order.failedRows = failed
		return err
	}

	order.unusable = append(order.unusable, failed)
	order.early = slices.Delete(order.early, len(tags), len(tags)+1)
	return errEarlyLockRefused
}
