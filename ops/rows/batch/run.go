// Package batch runs an UPDATE or DELETE of more than relation.MaxRows by ranges of its table's key. Each batch commits
// together with the position, so no row changes twice. Start with preview.go, which plans what run.go runs.
package batch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

const (
	// TargetTime is the intended time for the rows of one batch. They stay locked that long.
	TargetTime = 100 * time.Millisecond
	// maxBatchKeys limits a range whatever it matches, because the next one may match all rows.
	maxBatchKeys = 20_000
	// minJoinedKeys keeps a range from shrinking in vain if most of its time goes to a join or a subquery.
	minJoinedKeys = 1000
	// maxSmallBatchTime limits a batch that would not become faster with fewer keys. It also limits the final count.
	maxSmallBatchTime = 10 * time.Minute
	// maxBatchPause limits the time without a batch, whether a lock, a replica or a lost connection is the reason.
	maxBatchPause = 30 * time.Minute

	minBatchRetryDelay = 10 * time.Millisecond
	maxBatchRetryDelay = 2 * time.Second
)

// ErrTableReplaced means that the rows may no longer have the changes of the earlier batches.
var ErrTableReplaced = errors.New("the table has been replaced")

// batchSettingsSQL prepares a session. With the short lock timeout, a batch and not the application loses a deadlock.
var batchSettingsSQL = strings.ReplaceAll(relation.ExactTextSQL, "SET LOCAL", "SET") +
	"; SET lock_timeout = '50ms'; SET statement_timeout = '30s'"

// Run is the run of a request that has called StartRun.
type Run struct {
	fix.Statement
	Request       int64
	CountsMatches bool // at the end

	// Connect opens a session. Its error wraps ops.ErrUnavailable if another attempt may succeed.
	Connect func(context.Context) (*pgx.Conn, error)
	// CheckServer is called before each batch. It returns what the run must wait for, or an error to end it.
	CheckServer func(ctx context.Context, passedKeys int64) (waitsFor string, _ error)
	Report      func(position fix.Position, passedKeys int64, waitsFor string)
}

// Result is also valid after an error. A further batch may have been committed then.
type Result struct {
	fix.Position
	ShownLastKey string // empty if the policy forbids showing it
	MatchingRows int64  // after the run, with CountsMatches
	CountErr     error  // why they could not be counted
}

// keyRange has the keys after the position, up to last.
type keyRange struct {
	last relation.RowValues
	keys int64
}

type batchRunner struct {
	Run
	batchedStatement
	conn       *pgx.Conn // nil before the first batch
	definition string    // of the table, at the start
	position   fix.Position
	next       *keyRange // nil if the position must be read again
	passedKeys int64

	size      int64
	fixedTime time.Duration // that each batch needs whatever its size is, for the network and for subqueries
}

// Run changes the remaining rows. It returns an *ops.Error, an error of the server, or the cause of ctx.
func (r Run) Run(ctx context.Context) (result Result, err error) {
	runner := &batchRunner{Run: r, size: 1}
	defer runner.closeSession()

	err = runner.runUntilFinished(ctx)
	result.Position = runner.position
	result.ShownLastKey = runner.formatLastKey(runner.position, r.MayShowKeys)
	if err == nil && r.CountsMatches {
		result.MatchingRows, result.CountErr = runner.countMatches(ctx)
	}
	return result, err
}

func (b *batchRunner) closeSession() {
	if b.conn != nil {
		connect.Close(b.conn)
	}
}

func (b *batchRunner) runUntilFinished(ctx context.Context) error {
	pausedAt := time.Now()
	for retry := 0; ; retry++ {
		waitsFor, err := b.CheckServer(ctx, b.passedKeys)
		if waitsFor == "" && err == nil {
			waitsFor, err = b.classifyError(ctx, b.runNextStep(ctx))
		}
		switch {
		case b.position.IsFinished && err == nil:
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			return err
		}

		if waitsFor == "" || time.Since(pausedAt) > time.Second {
			b.Report(b.position, b.passedKeys, waitsFor)
		}
		switch {
		case waitsFor == "":
			retry = -1
			pausedAt = time.Now()
		case time.Since(pausedAt) > maxBatchPause:
			message := fmt.Sprintf("dbbot has waited %s for %s.", ops.Duration(maxBatchPause), waitsFor)
			return &ops.Error{Message: message}
		case !ops.Sleep(ctx, ops.Backoff(minBatchRetryDelay, maxBatchRetryDelay, retry)):
			return context.Cause(ctx)
		}
	}
}

// runNextStep runs a batch, or finishes the position after the last one.
func (b *batchRunner) runNextStep(ctx context.Context) error {
	if b.conn == nil || b.conn.IsClosed() {
		if err := b.openSession(ctx); err != nil {
			return err
		}
	}
	defer connect.DiscardTransaction(ctx, b.conn)

	if b.next == nil {
		if err := b.reloadPosition(ctx); err != nil {
			return err
		}
	}
	if len(b.position.LastKey.DifferingColumns(b.position.EndKey, b.Table.KeyColumns)) > 0 {
		return b.runBatch(ctx)
	}

	err := b.finishPosition(ctx, b.conn, b.Request)
	b.position.IsFinished = err == nil
	return err
}

func (b *batchRunner) openSession(ctx context.Context) error {
	conn, err := b.Connect(ctx)
	if err != nil {
		return err
	}

	err = connect.ExecScript(ctx, conn, batchSettingsSQL)
	if err == nil && b.Table == nil {
		b.batchedStatement, err = prepareBatches(ctx, b.Statement, relation.NewCatalog(conn, relation.MaxRows))
	}
	if err != nil {
		connect.Close(conn)
	}
	b.conn = conn
	return err
}

// reloadPosition follows each failure, because a batch may have been committed without an answer.
func (b *batchRunner) reloadPosition(ctx context.Context) error {
	if err := connect.ExecScript(ctx, b.conn, connect.BeginSQL, connect.DiscardPointSQL); err != nil {
		return err
	}
	stored, _, err := b.ReadPositions(ctx, b.conn)
	if err != nil {
		return err
	}
	definition, isReplaced, err := b.readTableState(ctx, b.conn, stored)
	if err != nil {
		return err
	}

	b.definition = cmp.Or(b.definition, definition)
	name := ops.PrintableName(b.Table.BareName)
	switch {
	case stored.IsLost:
		return &ops.Error{Message: "A crash or failover of the database has lost the position."}
	case isReplaced || stored.Request == 0 || stored.Batches < b.position.Batches:
		message := "Another change has replaced, rewritten or restored " + name + "."
		return &ops.Error{Message: message, Cause: ErrTableReplaced}
	case definition != b.definition:
		return &ops.Error{Message: "Another change has altered " + name + "."}
	case stored.Request != b.Request:
		return &ops.Error{Message: fmt.Sprintf("Request #%d has taken over this statement.", stored.Request)}
	}
	b.position = stored

	var batch pgx.Batch
	next := b.queueNextRange(&batch, stored.LastKey)
	batch.Queue("COMMIT")
	if err := b.conn.SendBatch(ctx, &batch).Close(); err != nil {
		return err
	}
	b.next = next
	return nil
}

// queueNextRange returns the range that follows a key. It is complete when the queries have succeeded.
func (b *batchRunner) queueNextRange(batch *pgx.Batch, after relation.RowValues) *keyRange {
	next := &keyRange{last: b.position.EndKey, keys: b.size}
	batch.Queue(b.rangeEndSQL(after, b.position.EndKey, b.size)).QueryRow(func(row pgx.Row) error {
		var last relation.RowValues
		err := connect.ScanIfFound(&last)(row)
		if last != nil {
			next.last = last
		}
		return err
	})
	return next
}

// runBatch needs one round trip, so no row stays locked while dbbot or the network is slow.
func (b *batchRunner) runBatch(ctx context.Context) error {
	current := b.next
	before := b.position
	timeout := maxSmallBatchTime
	if minKeys, rowTime := b.chooseLimits(); current.keys > minKeys {
		timeout = b.fixedTime + 2*rowTime
	}

	var after fix.Position
	var batch pgx.Batch
	batch.Queue(connect.BeginSQL)
	batch.Queue(connect.DiscardPointSQL)
	batch.Queue(fmt.Sprint("SET LOCAL statement_timeout = ", timeout.Milliseconds()))
	batch.Queue(b.buildBatchSQL(before.LastKey, current.last),
		b.Digest, b.Request, before.Batches, b.definition, current.last.Encode(b.Table.KeyColumns)).
		QueryRow(connect.ScanInto(&after))
	batch.Queue("COMMIT")
	next := b.queueNextRange(&batch, current.last)

	b.next = nil
	startedAt := time.Now()
	if err := b.conn.SendBatch(ctx, &batch).Close(); err != nil {
		b.size = max(1, current.keys/4)
		return err
	}
	ops.MarkCrashPoint(ctx, "batch committed")

	b.adaptSize(current.keys, time.Since(startedAt), after.ChangedRows > before.ChangedRows)
	b.passedKeys += current.keys
	b.position = after
	b.next = next
	return nil
}

// chooseLimits returns the size below which a slow batch does not shrink, and the intended time for its rows.
func (b *batchRunner) chooseLimits() (minKeys int64, rowTime time.Duration) {
	if b.readsOtherRows() {
		return minJoinedKeys, max(TargetTime, b.fixedTime)
	}
	return 1, TargetTime
}

// adaptSize takes the time of a batch of one row for the fixed time, until a later batch is faster.
func (b *batchRunner) adaptSize(keys int64, took time.Duration, hasChangedRows bool) {
	if keys == 1 {
		b.fixedTime = max(b.fixedTime, took)
	}
	if hasChangedRows { // otherwise PostgreSQL may have skipped a subquery
		b.fixedTime = min(b.fixedTime, took)
	}

	minKeys, rowTime := b.chooseLimits()
	fitting := keys * int64(rowTime) / int64(max(took-b.fixedTime, time.Millisecond))
	b.size = min(max(fitting, minKeys), 2*b.size, maxBatchKeys)
}

// classifyError returns what the run waits for if another attempt may succeed, and otherwise the reason of its end.
func (b *batchRunner) classifyError(ctx context.Context, err error) (waitsFor string, _ error) {
	_, isExplained := errors.AsType[*ops.Error](err)
	code := connect.SQLState(err)
	switch {
	case err == nil || ctx.Err() != nil:
		return "", err
	case errors.Is(err, ops.ErrUnavailable), !isExplained && b.conn.IsClosed():
		b.next = nil
		return "the database, which does not answer", nil
	case isExplained:
		return "", err
	case isKeyMoved(err):
		const message = "A trigger gives rows another key, so they would be changed twice. That batch was rolled back."
		return "", &ops.Error{Message: message, Hint: "Let the trigger keep the key before you resume.", Cause: err}
	case errors.Is(err, pgx.ErrNoRows): // reloadPosition finds out what has changed
		return "another run of this statement", nil
	case code == pgerrcode.QueryCanceled:
		return "a slow batch", nil
	case code == pgerrcode.LockNotAvailable, pgerrcode.IsTransactionRollback(code):
		return "a row or table that another session has locked", nil
	}

	// A statement also fails if its table has been dropped or altered.
	defer connect.DiscardTransaction(ctx, b.conn)
	if change, isChanged := errors.AsType[*ops.Error](b.reloadPosition(ctx)); isChanged {
		change.Cause = errors.Join(change.Cause, err)
		return "", change
	}
	return "", err
}

// countMatches counts the rows that match after the run, such as those that the application has written meanwhile.
func (b *batchRunner) countMatches(ctx context.Context) (rows int64, _ error) {
	defer connect.DiscardTransaction(ctx, b.conn)
	err := connect.ExecScript(ctx, b.conn, connect.BeginReadOnlySQL, connect.DiscardPointSQL,
		"SET LOCAL lock_timeout = '10s'",
		fmt.Sprint("SET LOCAL statement_timeout = ", maxSmallBatchTime.Milliseconds()))
	if err != nil {
		return 0, err
	}
	err = b.conn.QueryRow(ctx, b.countMatchesSQL(b.sourceSQL(), "")).Scan(&rows)
	return rows, err
}
