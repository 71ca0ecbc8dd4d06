package rehearse

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Merged files run a second time, in another scratch database with the rows of the small tables that they use. Dynamic SQL
// can turn a value into a name, so the schema changes and the comparison always come from a database without rows.

const (
	// smallTablesTimeout limits all attempts with their copies.
	smallTablesTimeout = 90 * time.Second
	// MaxTimeOnSmallTables limits the files' own time in one attempt. Files that reach it get a warning, because the
	// real run holds its locks that long, or longer.
	MaxTimeOnSmallTables = 30 * time.Second
	// maxCopyAttempts limits the attempts. Each one can find further tables behind triggers, functions and foreign keys.
	maxCopyAttempts = 5
	// slowFilesRetryDelay lets the merge, the request and the run share one attempt that reached the time limit. After that,
	// the server may be less busy.
	slowFilesRetryDelay = 15 * time.Minute
)

var errFilesTooSlow = &ops.Error{Message: "The files take too long for a rehearsal."}

// trySmallTables completes the trace of the schema. It is optional, so its errors only go to the trace and the log.
func (r *rehearsalRun) trySmallTables(ctx context.Context, cacheKey string) {
	t := &r.trace
	failsWithAnyRows := t.stoppedAt != nil && slices.Contains(schemaErrorCodes, t.stoppedAt.Code) && !t.stoppedAt.insideFunction
	if failsWithAnyRows || t.HasRows || t.hasRefusedStep() || t.Failure != nil && t.Failure.Certain {
		return
	}
	if t.Failure != nil {
		t.Failure.DependsOnRows = true
	}

	if cached, _ := r.rehearser.findCachedTrace(cacheKey); time.Since(cached.timedOutAt) < slowFilesRetryDelay {
		r.trace = cached
		return
	}

	ctx, cancel := context.WithTimeout(ctx, smallTablesTimeout)
	defer cancel()

	err := r.findOrRunOnSmallTables(ctx, cacheKey)
	if err != nil {
		r.rehearser.log.Warn("rehearsal on small tables",
			"database", r.options.Alias, "cause", DescribeWithoutValues(err))
		t.NoRowsReason = ops.ErrorMessage(err, "The tables could not be copied. See dbbot's log.")
	}

	if t.IsSlowOnRows || errors.Is(err, errFilesTooSlow) {
		t.timedOutAt = time.Now()
		r.rehearser.cacheTrace(cacheKey, t.clone())
	}
}

// findOrRunOnSmallTables uses a stored success only while its tables have the same rows.
func (r *rehearsalRun) findOrRunOnSmallTables(ctx context.Context, cacheKey string) error {
	keys, mayUseOthers := r.listUsedTables()
	if len(keys) == 0 && !mayUseOthers {
		return nil
	}

	cached, _ := r.rehearser.findCachedTrace(cacheKey)
	tables, err := r.selectSmallTables(ctx, slices.Concat(keys, cached.usedTables))
	if err != nil {
		return err
	}
	rowVersions, err := r.readRowVersions(ctx, tables)
	if err != nil {
		return err
	}
	if cached.HasRows && cached.rowVersions == rowVersions && len(tables.omitted) == 0 {
		r.trace = cached
		return nil
	}

	if len(tables.listFilled()) == 0 && !mayUseOthers {
		r.trace.NoRowsReason, r.trace.largeTableBytes = tables.explainOmitted(tables.keys), tables.sumLargeTables()
		return nil
	}

	for range maxCopyAttempts {
		attempt := r.newAttempt(r.steps)
		attempt.smallTables = tables
		var failedUpdates []lint.Finding
		runAndUpdate := func(ctx context.Context) error {
			err := attempt.runFilesOnSmallTables(ctx)
			if err == nil {
				failedUpdates = r.tryLaterUpdates(ctx, attempt)
			}
			return err
		}
		err := attempt.useScratchDatabase(ctx, func(ctx context.Context, _ *scratchDatabase) error {
			return attempt.limitSize(ctx, runAndUpdate)
		})
		if limit, isReached := errors.AsType[*sizeLimitError](err); isReached {
			return &ops.Error{Message: limit.reason + "."}
		}
		if err != nil {
			return err
		}
		r.trace.dump = attempt.trace.dump

		next, err := r.selectSmallTables(ctx, slices.Concat(tables.keys, attempt.trace.usedTables))
		if err != nil {
			return err
		}
		if tables.containsAll(next, attempt.trace.usedTables) {
			if len(failedUpdates) > 0 {
				r.trace.Comparison.Findings = slices.Concat(r.trace.Comparison.Findings, failedUpdates)
			}
			r.adoptResultOnRows(ctx, attempt, next)
			r.trace.UntriedUpdates = attempt.trace.UntriedUpdates
			if r.trace.HasRows {
				r.trace.usedTables, r.trace.rowVersions = next.keys, rowVersions
				r.rehearser.cacheTrace(cacheKey, r.trace.clone())
			}
			return nil
		}
		tables = next
		if rowVersions, err = r.readRowVersions(ctx, tables); err != nil {
			return err
		}
	}
	return &ops.Error{Message: "Triggers, functions or foreign keys lead to too many other tables."}
}

// newAttempt returns a run in a new scratch database, from the same dump.
func (r *rehearsalRun) newAttempt(steps []lint.ParsedStep) *rehearsalRun {
	return &rehearsalRun{
		rehearser: r.rehearser, options: r.options, steps: steps, real: r.real, workload: r.workload,
		id: newID(), startedAt: r.startedAt, timeout: r.timeout,
		trace: Trace{dump: r.trace.dump, unreadViews: r.trace.unreadViews},
	}
}

// runFilesOnSmallTables also records which tables the files have used, with or without rows.
func (r *rehearsalRun) runFilesOnSmallTables(ctx context.Context) error {
	before, err := r.completeCopy(ctx)
	if err != nil {
		return err
	}
	runner, err := r.newFileRunner(ctx, &r.trace)
	if err != nil {
		return err
	}
	finishRowComparison := r.beginRowComparison(ctx)
	countersBefore, err := readUseCounters(ctx, r.conn)
	if err == nil {
		err = r.smallTables.refreshViews(ctx, r.conn)
	}
	if err != nil {
		return err
	}

	filesCtx, cancel := runner.limitOwnTime(ctx, r.rehearser.maxTimeOnSmallTables)
	defer cancel()
	err = runner.runSteps(filesCtx, r.steps)
	switch {
	case err != nil && filesCtx.Err() != nil && !errors.Is(ctx.Err(), context.Canceled):
		// Batches and CONCURRENTLY may take long, and block nobody. The limit of all attempts says nothing about locks.
		if runner.hasFailedOutsideTransaction || ctx.Err() != nil {
			return errFilesTooSlow
		}
		r.trace.IsSlowOnRows = true
		return nil
	case err != nil:
		return &ops.Error{Message: "The files were interrupted. See dbbot's log.", Cause: err}
	}

	counters, err := readUseCounters(ctx, r.conn)
	if err != nil {
		return err
	}
	r.trace.usedTables, r.readTables = runner.compareUseCounters(countersBefore, counters)
	if r.trace.allStepsPassed() {
		r.trace.Effects = finishRowComparison(countersBefore, counters)
	}
	return r.recordSchemaChanges(ctx, before, nil)
}

// adoptResultOnRows ignores a result that may come from something that the copy lacked.
func (r *rehearsalRun) adoptResultOnRows(ctx context.Context, attempt *rehearsalRun, tables *selectedTables) {
	t, onRows := &r.trace, &attempt.trace
	t.IsSlowOnRows, t.Took = onRows.IsSlowOnRows, time.Since(r.startedAt)
	t.NoRowsReason, t.largeTableBytes = tables.explainOmitted(tables.keys), tables.sumLargeTables()

	switch f := onRows.Failure; {
	case t.IsSlowOnRows, len(attempt.smallTables.listFilled()) == 0:
	case onRows.hasRefusedStep():
		t.NoRowsReason = "With rows, a file changes objects that all databases share."
	case f != nil && tables.explainOmitted(attempt.readTables) == "":
		t.NoRowsReason = f.findCauseInCopy(attempt.collectConditions(onRows))
		if t.NoRowsReason == "" {
			t.Failure, t.StopReason = r.removeValues(*f), ""
		}
		if attempt.isAtOwnMemoryLimit(f) {
			t.StopReason = t.NoRowsReason + " PostgreSQL says: " + r.removeValues(*f).Message + "."
			t.NoRowsReason = ""
		}
	case t.NoRowsReason == "":
		if t.stoppedAt != nil {
			r.compareWithoutRowChanges(ctx, onRows.Changes)
		}
		t.Steps, t.roundTrip = onRows.Steps, onRows.roundTrip
		t.Effects = onRows.Effects
		t.Failure, t.StopReason = nil, ""
		t.HasRows, t.HasPassedOnLiveRows = true, true
	}
}

// compareWithoutRowChanges gets the comparison for files that succeed only with rows. It runs them on the schema again, without
// the statement that stopped them and without queries. The result counts if the schema changes as it did with rows.
func (r *rehearsalRun) compareWithoutRowChanges(ctx context.Context, changesOnRows []Change) {
	steps, stop := slices.Clone(r.steps), r.trace.stoppedAt
	for i := stop.Step; i < len(steps); i++ {
		statements := slices.Clone(steps[i].Script.Statements)
		for n, s := range statements {
			if i == stop.Step && n == stop.Statement || !slices.ContainsFunc(s.ExecutedStatements(), mayChangeSchema) {
				statements[n].Text = "SELECT"
			}
		}
		steps[i].Script.Statements = statements
	}

	attempt := r.newAttempt(steps)
	err := attempt.useScratchDatabase(ctx, attempt.runFiles)
	if err != nil || attempt.trace.Comparison == nil || !slices.Equal(attempt.trace.Changes, changesOnRows) {
		r.trace.UncomparedReason = "The files need rows to change the schema, so dbbot could not check the application afterwards."
		return
	}
	r.trace = attempt.trace
}

func mayChangeSchema(s script.Statement) bool {
	isQuery := sqltree.UsesPlanner(s.Node) && sqltree.CreatedRelation(s.Node) == nil
	return !isQuery && !s.OnlyChecks
}
