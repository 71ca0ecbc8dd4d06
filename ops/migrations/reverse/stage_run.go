package reverse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/lockwait"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// This file runs the stages of a reverse, in the session of its run.

const (
	// batchTime is the intended time of a batch on the server. Its rows stay locked that long. With a trigger, all
	// writers of the table wait, so such a batch gets half of that.
	batchTime = 100 * time.Millisecond
	// maxBatchPages limits a batch whatever the last one has taken, because that one may have found nothing to do.
	maxBatchPages = 256

	// With batchLockTimeout, a batch and not the application loses a deadlock.
	batchLockTimeout = "50ms"
	// maxStageWait limits a wait behind which nobody queues, and the time without a finished batch.
	maxStageWait = 10 * time.Minute

	minBatchDelay = 10 * time.Millisecond
	maxBatchDelay = time.Second
)

// Prepare runs the stages. It first drops what an earlier run has left, except for the columns that it can continue.
func (u *UndoObserver) Prepare(ctx context.Context, conn *pgx.Conn, run lockwait.RunWork) error {
	if len(u.staged.stages) == 0 && !u.reverse.HasLargeTables() {
		return nil
	}
	if err := connect.ExecScript(ctx, conn, saved.ProtectTemporaryObjectsSQL); err != nil {
		return err
	}
	leftovers, err := saved.ListLeftovers(ctx, conn, u.reverse.UndoTable, u.staged.temporaryNames)
	if err != nil {
		return err
	}

	ownPrefix := saved.NameTemporaryObject(u.reverse.UndoTable, "")
	leftovers = ops.Filter(leftovers, func(sql string) bool { return strings.Contains(sql, ownPrefix) })

	stages := u.staged.stages
	if len(leftovers) > 0 {
		locks := slices.Concat(ops.Map(stages, func(s stage) []lockwait.Lock { return s.locks })...)
		removal := stage{activity: "removing temporary objects", statements: leftovers, locks: locks}
		stages = slices.Insert(stages, 0, removal)
	}

	for _, s := range stages {
		runStage := func(report func(string)) error { return u.runStage(ctx, conn, s, report) }
		if err := run(ctx, lockwait.Work{Activity: s.activity, Locks: s.locks, Run: runStage}); err != nil {
			return err
		}
		ops.MarkCrashPoint(ctx, "undo stage")
	}
	return nil
}

func (u *UndoObserver) runStage(ctx context.Context, conn *pgx.Conn, s stage, report func(string)) error {
	switch {
	case s.pagesOf != "":
		return u.runBatches(ctx, conn, s, report)
	case len(s.locks) > 0 || len(s.statements) > 1:
		return connect.ExecScript(ctx, conn, s.statements...)
	}

	// CONCURRENTLY must be alone in its message.
	values, err := queryScript(ctx, conn, []string{"SHOW lock_timeout", buildLongWaitSQL("SESSION")})
	if err != nil {
		return err
	}
	if err := connect.ExecScript(ctx, conn, s.statements...); err != nil {
		return err
	}
	return connect.ExecScript(ctx, conn, "SET lock_timeout = "+ops.QuoteLiteral(values["lock_timeout"]))
}

func buildLongWaitSQL(scope string) string {
	return fmt.Sprintf("SET %s lock_timeout = %d", scope, maxStageWait.Milliseconds())
}

// runBatches goes through the pages that the stage's table has at the beginning.
func (u *UndoObserver) runBatches(ctx context.Context, conn *pgx.Conn, s stage, report func(string)) error {
	var endPage int64
	if err := conn.QueryRow(ctx, connect.MarkOwnQuery("SELECT "+buildPagesSQL(s.pagesOf))).Scan(&endPage); err != nil {
		return err
	}
	intendedTime := batchTime
	if len(s.withTriggers) > 0 {
		intendedTime /= 2
	}

	pages := int64(1)
	retries := 0
	progressedAt := time.Now()
	for page := int64(0); page < endPage; {
		took, err := u.runBatch(ctx, conn, s, page, page+pages)
		if err == nil {
			ops.MarkCrashPoint(ctx, "undo batch")
			page += pages
			report(fmt.Sprintf("%s: %d%%", s.activity, 100*min(page, endPage)/endPage))
			pages = min(max(1, pages*int64(intendedTime)/int64(took+1)), 2*pages, maxBatchPages)
			retries = 0
			progressedAt = time.Now()
			continue
		}

		code := connect.SQLState(err)
		isConflict := code == pgerrcode.LockNotAvailable || code == pgerrcode.DeadlockDetected
		if !isConflict || time.Since(progressedAt) > maxStageWait {
			return err
		}
		if err := connect.ExecScript(ctx, conn, "ROLLBACK"); err != nil {
			return err
		}

		pages = max(1, pages/2)
		retries++
		if !ops.Sleep(ctx, ops.Backoff(minBatchDelay, maxBatchDelay, retries)) {
			return ctx.Err()
		}
	}
	return nil
}

// runBatch needs one round trip, so no row stays locked while dbbot or the network is slow. It returns the time on the
// server.
func (u *UndoObserver) runBatch(
	ctx context.Context, conn *pgx.Conn, s stage, firstPage, endPage int64,
) (time.Duration, error) {
	statements := []string{"BEGIN"}
	for _, table := range s.withTriggers { // only a longer wait makes autovacuum leave the table
		statements = append(statements,
			buildLongWaitSQL("LOCAL"), "LOCK TABLE ONLY "+string(table)+" IN SHARE UPDATE EXCLUSIVE MODE")
	}

	const timeSQL = "SELECT /* dbbot */ pg_catalog.date_part('epoch', pg_catalog.clock_timestamp()) AS "
	settings := map[string]string{
		"lock_timeout":          batchLockTimeout,
		saved.BatchStartSetting: fmt.Sprintf("(%d,0)", firstPage),
		saved.BatchEndSetting:   fmt.Sprintf("(%d,0)", endPage),
		firstLateSetting:        u.savedUpTo.FindFirstTransaction(),
	}
	statements = slices.Concat(statements,
		[]string{connect.TransactionSettingsSQL(settings), timeSQL + "start"},
		s.statements,
		[]string{timeSQL + "finish, pg_catalog.pg_current_xact_id()::xid AS transaction_id", "COMMIT"})

	values, err := queryScript(ctx, conn, statements)
	if err != nil {
		return 0, err
	}
	if s.isUnnoticed {
		u.ownTransactions = append(u.ownTransactions, values["transaction_id"])
	}

	start, startErr := strconv.ParseFloat(values["start"], 64)
	finish, finishErr := strconv.ParseFloat(values["finish"], 64)
	return time.Duration(max(0, finish-start) * float64(time.Second)), errors.Join(startErr, finishErr)
}
