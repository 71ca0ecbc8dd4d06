package reverse

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// UndoObserver follows a reverse through its run, as an apply.Observer. It takes the reverse's locks first, and then
// looks at what the application has written until that moment. It saves the values that the reverse drops.
type UndoObserver struct {
	reverse  *Reverse
	newer    []*Reverse // that the request undoes before
	all      []*Reverse
	forecast LaterWrites

	table     saved.UndoTable
	savedUpTo saved.Snapshot // people have accepted the loss of earlier values, or a backup has them

	staged          *stagedReverse
	ownTransactions []string // see counter

	firstLocking int // the statement after the opening of the transaction, before which the observer takes its locks
	afterLocks   int // the statement after the locks of the saved rows if their conversions must be counted, or else 0

	named, converted []saved.Count // in the last attempt
	mayHaveLateRows  bool          // an attempt has saved some

	history             toolhistory.TableName
	remainingDifference *string // see FindRemainingDifference; nil until the last reverse has run and was compared
}

// UndoRun is a request that runs reverses.
type UndoRun struct {
	Request     int64
	RequestedAt time.Time
	Reverses    []*Reverse // newest first
	History     toolhistory.TableName

	DestroysValues bool // its card has said that it drops values which were written since
}

func (u UndoRun) nameTable(reverse int) saved.UndoTable {
	return saved.NewMigrationUndoTable(u.Request, u.RequestedAt, reverse)
}

// PrepareObservers returns an observer for each reverse. It runs in a read-only transaction before the backup.
func (u UndoRun) PrepareObservers(ctx context.Context, tx *pgx.Conn) (observers []*UndoObserver, _ error) {
	var savedUpTo saved.Snapshot
	if u.DestroysValues {
		row := tx.QueryRow(ctx, connect.MarkOwnQuery("SELECT "+saved.EarlySnapshotSQL))
		if err := row.Scan(&savedUpTo); err != nil {
			return nil, err
		}
	}

	forecasts, err := countLaterWrites(ctx, tx, u.Reverses)
	for i, forecast := range forecasts {
		observers = append(observers, &UndoObserver{
			reverse:   u.Reverses[i],
			newer:     u.Reverses[:i],
			all:       u.Reverses,
			forecast:  forecast,
			table:     u.nameTable(i),
			savedUpTo: savedUpTo,
			history:   u.History,
		})
	}
	return observers, err
}

// BeginSaving runs before the reverse's statements, at each attempt.
func (u *UndoObserver) BeginSaving(ctx context.Context, tx *pgx.Conn, resetSQL string) error {
	u.named = nil
	u.converted = u.forecast.Rows.ListNamed(saved.UnderConversion)
	if u.firstLocking > 0 {
		return nil
	}
	return u.searchUnderLocks(ctx, tx, resetSQL)
}

func (u *UndoObserver) newCounter(tx *pgx.Conn) *counter {
	c := newCounter(tx, u.all)
	c.ownTransactions = u.ownTransactions
	return c
}

func (u *UndoObserver) searchUnderLocks(ctx context.Context, tx *pgx.Conn, resetSQL string) error {
	additions, rules := u.chooseSearches()
	if len(additions)+len(rules) == 0 {
		return nil
	}

	tables := ops.Map(additions, func(a Addition) string { return string(a.Table) })
	for _, rule := range rules {
		tables = append(tables, string(rule.Table))
	}
	lockSQL := "LOCK TABLE " + strings.Join(ops.AppendNew(nil, tables...), ", ") + " IN ACCESS EXCLUSIVE MODE"

	c := u.newCounter(tx)
	late, err := u.lockAndFindLateRows(ctx, c, lockSQL, additions)
	if err != nil {
		return err
	}
	for _, rule := range rules {
		u.named = saved.AppendCount(u.named, c.countRowsUnder(ctx, u.reverse, rule))
	}
	if c.Err != nil || len(late) == 0 {
		return c.Err
	}

	if err := connect.ExecScript(ctx, tx, connect.TransactionSettingsSQL(textSettings)); err != nil {
		return err
	}
	u.mayHaveLateRows = true
	if err := u.table.SaveLateRows(ctx, tx, late); err != nil {
		return err
	}
	return connect.ExecScript(ctx, tx, resetSQL)
}

// chooseSearches returns what can be searched under the locks. For the rest, the forecast remains: a search took too
// long, needs no lock, or would count the rows that the request itself has written by then.
func (u *UndoObserver) chooseSearches() (additions []Addition, rules []ChangedRule) {
	slow := ops.Map(u.forecast.slowAdditions, Addition.String)
	additions = ops.Filter(u.reverse.Additions, func(a Addition) bool { return !slices.Contains(slow, a.String()) })
	u.named = append(u.named, ops.Map(u.forecast.slowAdditions, Addition.countUnsavedRows)...)

	for i, rule := range u.reverse.Rules {
		count := u.forecast.underRules[i]
		if rule.IsLocked && !count.isSlow && !u.isRewritten(rule.Table) {
			rules = append(rules, rule)
		} else {
			u.named = saved.AppendCount(u.named, count.Count)
		}
	}
	return additions, rules
}

// lockAndFindLateRows needs one round trip, because the application waits. It leaves the settings as they are.
func (u *UndoObserver) lockAndFindLateRows(
	ctx context.Context, c *counter, lockSQL string, additions []Addition,
) (late []saved.LateRows, _ error) {
	isLateSQL := c.buildIsLaterSQL("t") + " AND " + u.savedUpTo.BuildIsLaterSQL("t")
	sums := make([]additionSum, len(additions))
	var batch pgx.Batch
	connect.QueueStatements(&batch, lockSQL, savepointSQL, connect.TransactionSettingsSQL(textSettings))
	for i, a := range additions {
		batch.Queue(connect.MarkOwnQuery(a.buildSumSQL(isLateSQL))).QueryRow(connect.ScanInto(sums[i].listTargets()...))
	}
	connect.QueueStatements(&batch, rollBackSQL, releaseSQL)
	if err := c.Tx.SendBatch(ctx, &batch).Close(); err != nil {
		return nil, fmt.Errorf("search for late values: %w", err)
	}

	for i, a := range additions {
		if sums[i].checksum == a.Checksum {
			continue
		}
		if sums[i].laterRows > 0 {
			conditionSQL := a.buildHasValueSQL() + " AND " + isLateSQL
			late = append(late, saved.LateRows{Table: a.Table, Column: a.Column, ConditionSQL: conditionSQL})
		}

		removed := a.newCount()
		removed.Reason = saved.RemovedSince
		removed.Rows = a.Rows - sums[i].rows
		u.named = saved.AppendCount(u.named, removed)
	}
	return late, nil
}

// SplitScript takes the choices of the reverse's file. It returns the transaction that follows the observer's stages.
func (u *UndoObserver) SplitScript(choices Choices) script.Script {
	u.staged = u.reverse.planStages(choices)
	u.firstLocking = len(u.staged.opening)
	transaction := script.Parse([]byte(u.staged.formatTransaction()))
	u.watchConversions(transaction)
	return transaction
}

// watchConversions prepares to count the rows of converted columns again under the locks, unless that is slow, or the
// request itself has written rows of the table by then.
func (u *UndoObserver) watchConversions(file script.Script) {
	converted := ops.Filter(u.reverse.Tables, func(t SavedTable) bool { return len(t.Converted) > 0 })
	locks := u.staged.rows.ListLocks()
	isSlow := slices.ContainsFunc(u.forecast.Rows.ListNamed(saved.UnderConversion), isUnknown)
	isRewritten := slices.ContainsFunc(converted, func(t SavedTable) bool { return u.isRewritten(t.NameAfter) })
	castsColumns := u.reverse.ReplacesEnum || len(u.reverse.Retyped) > 0
	if len(converted) == 0 || len(locks) == 0 || isSlow || isRewritten || castsColumns {
		return
	}

	for i, statement := range file.Statements {
		if strings.Contains(statement.Text, locks[len(locks)-1]) {
			u.afterLocks = i + 1
		}
	}
}

func isUnknown(count saved.Count) bool { return count.IsUnknown }

func (u *UndoObserver) isRewritten(table saved.TableName) bool {
	return slices.ContainsFunc(u.newer, func(r *Reverse) bool { return r.writesTable(table) })
}

// ListWatchedStatements returns the statements before which BeforeStatement runs.
func (u *UndoObserver) ListWatchedStatements() []int {
	return ops.Filter([]int{u.firstLocking, u.afterLocks}, func(statement int) bool { return statement > 0 })
}

// BeforeStatement takes the locks after an opening, or counts the rows of the converted columns.
func (u *UndoObserver) BeforeStatement(
	ctx context.Context, tx *pgx.Conn, resetSQL string, index int, _ script.Statement,
) error {
	if index == u.firstLocking {
		return u.searchUnderLocks(ctx, tx, resetSQL)
	}

	c := u.newCounter(tx)
	c.SettingsSQL = append(c.SettingsSQL, relation.ByLookups.ListSettings("DEFAULT")...)
	rows := u.reverse.describeRows(Choices{})
	rows.Transactions = append(listTransactions(u.all), u.ownTransactions...)
	u.converted = rows.CountLaterRows(ctx, &c.Counter)
	return c.Err
}

// AfterFile compares the schema after the last reverse, while the run still keeps other migrations away.
func (u *UndoObserver) AfterFile(ctx context.Context, conn *pgx.Conn) {
	if isLast := len(u.newer) == len(u.all)-1; !isLast {
		return
	}
	if object, err := FindRemainingDifference(u.history, u.all)(ctx, conn); err == nil { // else the caller repeats it
		u.remainingDifference = &object
	}
}

// GetRemainingDifference returns what FindRemainingDifference has found after the last reverse.
func (u *UndoObserver) GetRemainingDifference() (object string, isCompared bool) {
	if u.remainingDifference == nil {
		return "", false
	}
	return *u.remainingDifference, true
}

// GetOutcomeWithoutRows is ReadOutcome for finished reverses that have neither returned nor saved rows. It is false for
// others.
func GetOutcomeWithoutRows(finished []*UndoObserver) (outcome saved.Outcome, isKnown bool) {
	for _, u := range finished {
		if len(u.reverse.Tables) > 0 || u.mayHaveLateRows {
			return saved.Outcome{}, false
		}
		outcome.Named = append(outcome.Named, u.named...)
	}
	return outcome, true
}

// ReadOutcome returns a function for a read-only transaction after the first reverses have run. Without their
// observers, as after a crash, the outcome has only the rows that are still saved.
func (u UndoRun) ReadOutcome(
	finished int, observers []*UndoObserver,
) func(context.Context, *pgx.Conn) (saved.Outcome, error) {
	return func(ctx context.Context, tx *pgx.Conn) (outcome saved.Outcome, _ error) {
		c := newCounter(tx, u.Reverses)
		for i, r := range u.Reverses[:finished] {
			rows := r.describeRows(Choices{Older: u.Reverses[i+1:]})
			if observers == nil {
				outcome.Named = append(outcome.Named, rows.ReadOutcome(ctx, &c.Counter, saved.Outcome{}).Named...)
			} else {
				outcome.Add(rows.ReadOutcome(ctx, &c.Counter, observers[i].forecast.Rows))
				outcome.Named = slices.Concat(outcome.Named, observers[i].converted, observers[i].named)
			}
			outcome.Named = append(outcome.Named, c.countRowsWithoutValue(ctx, r)...)

			late, err := u.nameTable(i).CountLateRows(ctx, tx)
			if err := cmp.Or(c.Err, err); err != nil {
				return outcome, err
			}
			outcome.Named = append(outcome.Named, late...)
		}
		return outcome, nil
	}
}

// countRowsWithoutValue names the rows because of which a column has returned without NOT NULL.
func (c *counter) countRowsWithoutValue(ctx context.Context, r *Reverse) (counts []saved.Count) {
	for _, t := range r.Tables {
		for _, column := range r.listRequiredUniqueColumns(t) {
			found := saved.Count{Table: t.Name, Column: describeName(column.Name), Reason: saved.LacksValue}
			counts = saved.AppendCount(counts, c.NameLiveRows(ctx, found, t.Name, "t."+column.Name+" IS NULL"))
		}
	}
	return counts
}

// The rest of apply.Observer has nothing to do for a reverse.

func (u *UndoObserver) BeforeFile(context.Context, *pgx.Conn, toolhistory.TableName) error {
	return nil
}

func (u *UndoObserver) BeforeAttempt(context.Context, *pgx.Conn) error { return nil }

func (u *UndoObserver) FinishSaving(context.Context, *pgx.Conn, string) error { return nil }

func (u *UndoObserver) QueueCheck(*pgx.Batch) {}

func (u *UndoObserver) FinishCheck(context.Context) error { return nil }

func (u *UndoObserver) AfterStatement(context.Context, *pgx.Conn) error { return nil }

func (u *UndoObserver) WantsRepeat(error) bool { return false }

func (u *UndoObserver) ListTablesToLock() []string { return nil }

func (u *UndoObserver) SkipSaving() {}
