package rehearse

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/standin"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

type fileRunner struct {
	*lockTracer
	trace             *Observation
	missingExtensions []string // of the real database that could not be created here
	settings          []string // statements that repeat the connection's settings, which a proxy may have dropped
	maxTempBytes      int64
	place             Place

	replacedExtensions []standin.Extension // of the real database
	hasChangedStandIns bool

	hasFailedOutsideTransaction bool
	afterWaitingSteps           func() error // required if there are such steps

	observer *fileObserver // may be nil

	repeats      map[int]int // of the current file; see findRepeats
	untracedTime time.Duration
	createdAt    time.Time
	overhead     atomic.Int64 // nanoseconds that a real run would not need
}

func (s *scratchCopy) newFileRunner(ctx context.Context, trace *Observation) (*fileRunner, error) {
	tracer, err := newLockTracer(ctx, s.conn, s.describe().HasRows())
	return &fileRunner{
		lockTracer:         tracer,
		trace:              trace,
		missingExtensions:  s.missing.extensions,
		settings:           s.listSettingStatements(),
		maxTempBytes:       s.chooseMaxTempBytes(),
		place:              s.server.place,
		replacedExtensions: s.job.real.replacedExtensions,
		createdAt:          time.Now(),
	}, err
}

// prepareSession gives the session the state in which a step begins, and lets the observer read the copy.
func (f *fileRunner) prepareSession(ctx context.Context, step int, standInSQL string) error {
	if standInSQL == "" && f.observer.observes(step) {
		return f.observer.sendAndRead(ctx, f.conn, step, func(batch *pgx.Batch) { queueReset(batch, f.settings) })
	}

	f.hasChangedStandIns = f.hasChangedStandIns || standInSQL != ""
	if err := f.exec(ctx, buildResetSQL(f.settings)+standInSQL); err != nil || !f.observer.observes(step) {
		return err
	}
	f.observer.addObstacle(step, actsOutsideReason)
	return f.observer.sendAndRead(ctx, f.conn, step, func(*pgx.Batch) {})
}

// runSteps runs the steps in order until one fails, and writes the failure into the trace. It returns only errors that
// are not the files' fault.
func (f *fileRunner) runSteps(ctx context.Context, steps []lint.ParsedStep) error {
	for i, s := range steps {
		if i > 0 && steps[i-1].IsWaiting && !s.IsWaiting {
			if err := f.afterWaitingSteps(); err != nil {
				return err
			}
		}
		if err := f.prepareSession(ctx, i, f.buildStandInSQL(s)); err != nil {
			return err
		}
		refusal := cmp.Or(findExternalAccess(s), f.findNeededExtension(s))
		f.trace.Steps = append(f.trace.Steps, Step{Gap: refusal.WithPart(gap.File)})
		if refusal != nil {
			continue
		}
		statementIndex, err := f.runFile(ctx, s)
		if refusal, isRefused := errors.AsType[*gap.Gap](err); isRefused {
			f.currentStep().Gap = refusal.WithPart(gap.File)
			err = f.exec(ctx, "ROLLBACK")
			if refusal.Kind == gap.RealExtension { // the file may have committed it, so no other file may follow
				return err
			}
		}
		if err == nil {
			continue
		}
		if limitErr := checkTempFileLimit(err, f.maxTempBytes, f.place); limitErr != nil {
			return limitErr
		}
		if f.place == TemporaryServer && pgerrcode.IsInsufficientResources(connect.SQLState(err)) {
			return gap.New(gap.SmallServer)
		}
		if wasInterrupted(ctx, f.conn, err) {
			return err
		}
		f.trace.Failure = new(newFailure(i, statementIndex, s, err))
		return f.findAbsentData(ctx, s, f.trace.Failure)
	}
	return nil
}

// wasInterrupted reports whether somebody stopped the statement or the connection broke, so that the error says nothing
// about the file.
func wasInterrupted(ctx context.Context, c *pgx.Conn, err error) bool {
	if ctx.Err() != nil || c.IsClosed() || errors.Is(err, errLocksUnread) {
		return true
	}
	code := connect.SQLState(err)
	return code == "" || code == pgerrcode.QueryCanceled || code == pgerrcode.LockNotAvailable
}

// errLocksUnread means that dbbot could not read what a statement did.
var errLocksUnread = errors.New("the locks could not be read")

// runFile runs one file as a real run would. If it returns an error, failedStatement is the statement that failed.
func (f *fileRunner) runFile(ctx context.Context, s lint.ParsedStep) (failedStatement int, err error) {
	f.repeats = findRepeats(s.Script)
	switch {
	case len(s.Script.Statements) == 0:
		return -1, f.runWholeFile(ctx, string(s.Step.File().SQL))
	case s.Script.Mode == script.InTransaction:
		return f.runInTransaction(ctx, s)
	}
	for range s.Step.AppliedStatements {
		f.addStatement(Statement{})
	}
	for first := s.Step.AppliedStatements; first < len(s.Script.Statements); first = s.Script.AtomicGroupEnd(first) {
		if failedStatement, err := f.runAtomicGroup(ctx, s.Script, first); err != nil {
			return failedStatement, err
		}
	}
	return 0, nil
}

// runAtomicGroup runs the statements that a real run commits together, from the index first on. It commits them unless
// the file does. If that fails, failedStatement is after the last one of the file, unless the group has only one.
func (f *fileRunner) runAtomicGroup(ctx context.Context, file script.Script, first int) (failedStatement int, err error) {
	group := file.Statements[first:file.AtomicGroupEnd(first)]
	if !group[0].ForbidsTransaction && !sqltree.IsTransactionBoundary(group[0].Node) {
		if err := f.beginTransactionFor(ctx, group); err != nil {
			return first, err
		}
	}
	for n, statement := range group {
		run := f.runStatement
		if precedesSetTransaction(group[n:]) {
			run = f.runWithoutQueries
		}
		if err := run(ctx, statement); err != nil {
			f.hasFailedOutsideTransaction = statement.ForbidsTransaction
			return first + n, err
		}
	}

	switch {
	case f.conn.PgConn().TxStatus() == 'I':
		return 0, nil
	case len(group) == 1:
		return first, f.commitUnlessShared(ctx)
	}
	return len(file.Statements), f.commitUnlessShared(ctx)
}

// beginTransactionFor begins a transaction. It sends no query if the statements set the properties of the transaction.
func (f *fileRunner) beginTransactionFor(ctx context.Context, statements []script.Statement) error {
	if statements[0].SetsTransactionMode() || precedesSetTransaction(statements) {
		return f.exec(ctx, "BEGIN")
	}
	return f.resetLocksAndScanCounts(ctx, "BEGIN")
}

func (f *fileRunner) runInTransaction(ctx context.Context, s lint.ParsedStep) (failedStatement int, err error) {
	if err := f.resetLocksAndScanCounts(ctx, "BEGIN"); err != nil {
		return 0, err
	}
	operations := operationTracker{remaining: s.Step.File().Operations, hasRows: f.hasRows}
	for n, statement := range s.Script.Statements {
		isSkipped, err := operations.isSkipped(ctx, f.conn, statement)
		if isSkipped {
			f.addStatement(Statement{Traced: true})
			f.observer.addSkippedStatement(n)
		} else if err == nil {
			err = f.runTraced(ctx, statement)
		}
		if err != nil {
			return n, err
		}
	}
	return len(s.Script.Statements), f.commitUnlessShared(ctx)
}

// changesSharedSQL reports whether the transaction has changed anything shared. After a change of a role, the role
// catalogue stays locked; changed rows of other catalogues have the transaction's id. It ignores pg_shdepend and its
// indexes (1214, 1232, 1233), which change with every object that has an owner.
const changesSharedSQL = `SELECT EXISTS (SELECT FROM pg_catalog.pg_locks WHERE locktype = 'relation' AND pid = pg_catalog.pg_backend_pid() AND database = 0
		AND mode NOT IN ('AccessShareLock', 'RowShareLock') AND relation NOT IN (1214, 1232, 1233))
	OR EXISTS (SELECT FROM pg_catalog.pg_database WHERE xmin = pg_catalog.pg_current_xact_id_if_assigned()::xid)
	OR EXISTS (SELECT FROM pg_catalog.pg_tablespace WHERE xmin = pg_catalog.pg_current_xact_id_if_assigned()::xid)
	OR EXISTS (SELECT FROM pg_catalog.pg_db_role_setting WHERE xmin = pg_catalog.pg_current_xact_id_if_assigned()::xid)`

// commitUnlessShared commits, unless the file has changed anything outside the scratch database.
func (f *fileRunner) commitUnlessShared(ctx context.Context) error {
	if err := f.checkChangesNothingShared(ctx); err != nil {
		return err
	}
	return f.exec(ctx, "COMMIT")
}

// checkChangesNothingShared returns a gap if the transaction has changed anything outside its database.
// It first runs the deferred triggers, which would otherwise follow the check. Their errors are those of the commit.
func (f *fileRunner) checkChangesNothingShared(ctx context.Context) error {
	var hasRunTriggers, changesShared bool
	var batch pgx.Batch
	batch.Queue("SET CONSTRAINTS ALL IMMEDIATE").Exec(func(pgconn.CommandTag) error {
		hasRunTriggers = true
		return nil
	})
	batch.Queue(changesSharedSQL).QueryRow(connect.ScanInto(&changesShared))
	queueExtensionCheck(&batch)
	f.observer.queueLocks(&batch)
	f.writes.queueCommit(&batch, f.relations)

	err := f.conn.SendBatch(ctx, &batch).Close()
	if !hasRunTriggers {
		return err
	}
	if err != nil {
		return errors.Join(errLocksUnread, err)
	}
	if changesShared {
		return gap.New(gap.ChangesShared)
	}
	return nil
}

// runStatement runs a statement of a file that is not one transaction.
func (f *fileRunner) runStatement(ctx context.Context, s script.Statement) error {
	isInTransaction := f.conn.PgConn().TxStatus() != 'I'
	isCommit := s.Node.GetTransactionStmt().GetKind() == pg.TransactionStmtKind_TRANS_STMT_COMMIT
	switch {
	case isInTransaction && isCommit:
		if err := f.checkChangesNothingShared(ctx); err != nil {
			return err
		}
		return f.runUntraced(ctx, s)
	case !isInTransaction && runsUnparsedSQL(s.Node):
		f.writes.markIncomplete()
		return f.runCommittingCode(ctx, s)
	case s.Node.GetTransactionStmt() != nil, s.ForbidsTransaction, s.SetsTransactionMode():
		return f.runUntraced(ctx, s)
	}
	return f.runTraced(ctx, s)
}

// precedesSetTransaction reports whether the first statement is a BEGIN or a SET, with only other settings between it and
// SET TRANSACTION. PostgreSQL refuses that statement after any query, so the tracer must send none yet.
func precedesSetTransaction(statements []script.Statement) bool {
	if first := statements[0].Node; first.GetVariableSetStmt() == nil && !sqltree.BeginsTransaction(first) {
		return false
	}

	for _, s := range statements[1:] {
		if s.SetsTransactionMode() || s.Node.GetVariableSetStmt() == nil {
			return s.SetsTransactionMode()
		}
	}
	return false
}

func (f *fileRunner) runWithoutQueries(ctx context.Context, s script.Statement) error {
	if err := f.execStatement(ctx, s); err != nil {
		return err
	}
	f.addStatement(Statement{})
	return nil
}

// runTraced runs a statement in the open transaction, and adds what it locked, rewrote and scanned to the trace.
func (f *fileRunner) runTraced(ctx context.Context, s script.Statement) error {
	startedAt := time.Now()
	if err := f.execStatement(ctx, s); err != nil {
		return err
	}
	took := time.Since(startedAt)
	defer func() { f.overhead.Add(int64(time.Since(startedAt) - took + f.trace.Copy.roundTrip)) }()
	if f.conn.PgConn().TxStatus() != 'T' { // a procedure has ended the transaction
		f.addStatement(Statement{Took: took})
		return nil
	}
	if f.addRepeat(took) {
		return nil
	}
	// TRUNCATE gives a table a new file too, but an empty one, so this is not a rewrite.
	isTruncate := s.Node.GetTruncateStmt() != nil
	trace, err := f.traceLastStatement(ctx, isTruncate)
	if err != nil {
		return errors.Join(errLocksUnread, err)
	}
	f.addStatement(Statement{Traced: true, Trace: trace, Took: took})
	return nil
}

// runUntraced runs a statement that releases its locks when it ends, so that they cannot be traced.
func (f *fileRunner) runUntraced(ctx context.Context, s script.Statement) error {
	startedAt := time.Now()
	if err := f.execStatement(ctx, s); err != nil {
		return err
	}
	f.addStatement(Statement{Took: time.Since(startedAt)})
	if err := f.refreshFileNodes(ctx); err != nil {
		return errors.Join(errLocksUnread, err)
	}
	return f.resetLocksAndScanCounts(ctx)
}

// runWholeFile runs a file that could not be parsed, in one transaction if the file allows that.
func (f *fileRunner) runWholeFile(ctx context.Context, sql string) error {
	f.writes.markIncomplete()
	if err := f.checkUnparsedFile(ctx, sql); err != nil {
		return err
	}
	if err := f.resetLocksAndScanCounts(ctx, "BEGIN"); err != nil {
		return err
	}
	startedAt := time.Now()
	if err := f.exec(ctx, sql); err != nil {
		return err
	}
	if f.conn.PgConn().TxStatus() != 'T' {
		return nil
	}
	const isTruncate = false
	trace, err := f.traceLastStatement(ctx, isTruncate)
	if err != nil {
		return errors.Join(errLocksUnread, err)
	}
	f.currentStep().WholeFile = &Statement{Traced: true, Trace: trace, Took: time.Since(startedAt)}
	return f.commitUnlessShared(ctx)
}

func (f *fileRunner) currentStep() *Step { return &f.trace.Steps[len(f.trace.Steps)-1] }

func (f *fileRunner) addStatement(s Statement) {
	step := f.currentStep()
	step.Statements = append(step.Statements, s)
}

// exec sends SQL exactly as it is, and discards the rows as they come.
func (f *fileRunner) exec(ctx context.Context, sql string) error {
	startedAt := time.Now()
	err := f.conn.PgConn().Exec(ctx, sql).Close()
	if took := time.Since(startedAt); err == nil && f.trace != nil {
		f.trace.Copy.roundTrip = min(cmp.Or(f.trace.Copy.roundTrip, took), took)
	}
	return err
}

// operationTracker skips the operations of Prisma 8 that a real run would skip. Without rows, it never skips a data
// migration, whose checks then always hold.
type operationTracker struct {
	remaining     []planner.Operation // that have not begun
	current       planner.Operation
	isCurrentDone bool
	hasRows       bool
}

// isSkipped must get the statements of the file in their order.
func (o *operationTracker) isSkipped(ctx context.Context, conn *pgx.Conn, s script.Statement) (_ bool, err error) {
	if len(o.remaining) == 0 || o.current.Contains(s) {
		return o.isCurrentDone, nil
	}
	for len(o.remaining) > 0 && !o.current.Contains(s) {
		o.current = o.remaining[0]
		o.remaining = o.remaining[1:]
	}

	o.isCurrentDone = false
	mayActOutside := func(check planner.Query) bool { return externalCall.MatchString(check.SQL) }
	if (o.hasRows || !o.current.ChangesRows()) && !slices.ContainsFunc(o.current.Postchecks, mayActOutside) {
		o.isCurrentDone, err = apply.IsOperationDone(ctx, conn, o.current)
	}
	return o.isCurrentDone, err
}
