package rehearse

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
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

// trySmallTables completes the trace of the schema. It is optional, so its errors only go to the trace and the log.
func (r *rehearsalRun) trySmallTables(ctx context.Context, cacheKey string) {
	t := &r.trace
	failsWithAnyRows := t.stoppedAt != nil && slices.Contains(schemaErrorCodes, t.stoppedAt.Code) && !t.stoppedAt.insideFunction
	if failsWithAnyRows || t.Copy.HasRows() || t.hasRefusedStep() || (t.Failure != nil && t.Failure.Certain) {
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
		missing := newErrorGap(gap.NotCopied, err)
		if known, isKnown := errors.AsType[*gap.Gap](err); isKnown && known.Kind != gap.SlowDump {
			missing = &gap.Gap{Kind: known.Kind, Limit: known.Limit} // without the advice for a rehearsal that stops
		}
		t.Gaps.Set(gap.Rows, missing)
	}

	if t.Gaps.HasKind(gap.LongLocks) || t.Gaps.HasKind(gap.SlowFiles) {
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
	if cached.Copy.HasRows() && cached.rowVersions == rowVersions && len(tables.omitted) == 0 {
		r.trace = cached
		return nil
	}

	if len(tables.listFilled()) == 0 && !mayUseOthers {
		r.trace.Gaps.Set(gap.Rows, tables.findOmitted(tables.keys))
		r.trace.largeTableBytes = tables.sumLargeTables()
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
			r.trace.addDetail(gap.UntriedUpdates, attempt.trace.Gaps.ListObjects(gap.UntriedUpdates)...)
			if r.trace.Copy.HasRows() {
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
	return gap.New(gap.ManyTables)
}

// newAttempt returns a run in a new scratch database, from the same dump.
func (r *rehearsalRun) newAttempt(steps []lint.ParsedStep) *rehearsalRun {
	return &rehearsalRun{
		rehearser: r.rehearser, options: r.options, steps: steps, real: r.real, workload: r.workload,
		id: newID(), startedAt: r.startedAt, timeout: r.timeout,
		trace: record{dump: r.trace.dump, unreadViews: r.trace.unreadViews},
	}
}

// runFilesOnSmallTables also records which tables the files have used, with or without rows.
func (r *rehearsalRun) runFilesOnSmallTables(ctx context.Context) error {
	before, err := r.completeCopy(ctx)
	if err != nil {
		return err
	}
	runner, err := r.newFileRunner(ctx, &r.trace.Observation)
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
			return gap.New(gap.SlowFiles)
		}
		r.trace.Gaps.Set(gap.Rows, &gap.Gap{Kind: gap.LongLocks, Duration: MaxTimeOnSmallTables})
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
	t.Took = time.Since(r.startedAt)
	t.largeTableBytes = tables.sumLargeTables()
	t.Gaps.Set(gap.Rows, cmp.Or(onRows.Gaps.FindKind(gap.LongLocks), tables.findOmitted(tables.keys)))

	switch f := onRows.Failure; {
	case t.Gaps.HasKind(gap.LongLocks), len(attempt.smallTables.listFilled()) == 0:
	case onRows.hasRefusedStep():
		t.Gaps.Set(gap.Rows, gap.New(gap.ChangesSharedOnRows))
	case f != nil && tables.findOmitted(attempt.readTables) == nil:
		cause := f.findCauseInCopy(attempt.collectConditions(onRows))
		t.Gaps.Set(gap.Rows, nil)
		switch {
		case cause == nil:
			t.Failure = r.removeValues(*f)
			t.Gaps.Set(gap.Stopped, nil)
		case cause.Kind == gap.LessMemory:
			cause.Next = &gap.Gap{Kind: gap.FailedOnRows, Message: r.removeValues(*f).Message}
			t.Gaps.Set(gap.Stopped, cause)
		default:
			t.Gaps.Set(gap.Rows, cause)
		}
	case !t.Gaps.Has(gap.Rows):
		if t.stoppedAt != nil {
			r.compareWithoutRowChanges(ctx, onRows.Schema.Changes)
		}
		t.Steps = onRows.Steps
		t.Effects = onRows.Effects
		t.Failure = nil
		t.Copy.Rows = SmallTables
		t.Copy.roundTrip = onRows.Copy.roundTrip
		t.Gaps.Set(gap.Stopped, nil)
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
	if err != nil || attempt.trace.Comparison == nil || !slices.Equal(attempt.trace.Schema.Changes, changesOnRows) {
		r.trace.Gaps.Set(gap.Comparison, gap.New(gap.SchemaNeedsRows))
		return
	}
	r.trace = attempt.trace
}

func mayChangeSchema(s script.Statement) bool {
	isQuery := sqltree.UsesPlanner(s.Node) && sqltree.CreatedRelation(s.Node) == nil
	return !isQuery && !s.OnlyChecks
}
