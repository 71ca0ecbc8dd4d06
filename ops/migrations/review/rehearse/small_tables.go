package rehearse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/connect"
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

// smallTablesRun completes the result on the schema.
type smallTablesRun struct {
	job      *rehearsal
	cacheKey string
	record
}

// trySmallTables is optional, so its errors only go to the gaps and the log.
func (r *rehearsal) trySmallTables(ctx context.Context, onSchema record, cacheKey string) record {
	s := &smallTablesRun{job: r, cacheKey: cacheKey, record: onSchema}
	stop := s.stoppedAt
	failsWithAnyRows := stop != nil && slices.Contains(schemaErrorCodes, stop.Code) && !stop.insideFunction
	if failsWithAnyRows || s.Copy.HasRows() || s.hasRefusedStep() || (s.Failure != nil && s.Failure.Certain) {
		return s.record
	}
	if s.Failure != nil {
		s.Failure.DependsOnRows = true
	}

	cached, _ := r.rehearser.records.find(cacheKey)
	if time.Since(cached.timedOutAt) < slowFilesRetryDelay {
		return cached.clone()
	}

	ctx, cancel := context.WithTimeout(ctx, smallTablesTimeout)
	defer cancel()
	if err := s.findOrRun(ctx, cached); err != nil {
		r.warn("rehearsal on small tables", DescribeWithoutValues(err))
		missing := newErrorGap(gap.NotCopied, err)
		if known, isKnown := errors.AsType[*gap.Gap](err); isKnown && known.Kind != gap.SlowDump {
			missing = &gap.Gap{Kind: known.Kind, Limit: known.Limit} // without the advice for a rehearsal that stops
		}
		s.Gaps.Set(gap.Rows, missing)
	}

	if s.Gaps.HasKind(gap.LongLocks) || s.Gaps.HasKind(gap.SlowFiles) {
		s.timedOutAt = time.Now()
		r.rehearser.records.store(cacheKey, s.clone())
	}
	return s.record
}

// findOrRun uses a stored success only while its tables have the same rows.
func (s *smallTablesRun) findOrRun(ctx context.Context, cached record) error {
	keys, mayUseOthers := s.listUsedTables(s.job.steps)
	if len(keys) == 0 && !mayUseOthers {
		return nil
	}

	tables, err := s.job.selectSmallTables(ctx, slices.Concat(keys, cached.usedTables))
	if err != nil {
		return err
	}
	rowVersions, err := s.job.readRowVersions(ctx, tables)
	if err != nil {
		return err
	}
	if cached.Copy.HasRows() && cached.rowVersions == rowVersions && len(tables.omitted) == 0 {
		s.record = cached.clone()
		return nil
	}

	if len(tables.listFilled()) == 0 && !mayUseOthers {
		s.Gaps.Set(gap.Rows, tables.findOmitted(tables.keys))
		s.largeTableBytes = tables.sumLargeTables()
		return nil
	}

	for range maxCopyAttempts {
		attempt := &rowTrial{trial: trial{steps: s.job.steps}, onSchema: s.Observation}
		if err := s.job.newSchemaSite(tables).use(ctx, attempt.runIn); err != nil {
			return err
		}

		next, err := s.job.selectSmallTables(ctx, slices.Concat(tables.keys, attempt.usedTables))
		if err != nil {
			return err
		}
		if tables.containsAll(next, attempt.usedTables) {
			s.adoptResult(ctx, attempt, next)
			if s.Copy.HasRows() {
				s.usedTables = next.keys
				s.rowVersions = rowVersions
				s.job.rehearser.records.store(s.cacheKey, s.clone())
			}
			return nil
		}
		tables = next
		if rowVersions, err = s.job.readRowVersions(ctx, tables); err != nil {
			return err
		}
	}
	return gap.New(gap.ManyTables)
}

// rowTrial is one run of the files on a selection of small tables.
type rowTrial struct {
	trial
	onSchema Observation

	readTables     []string       // see compareUseCounters
	failedUpdates  []lint.Finding // see tryLaterUpdates
	untriedUpdates []string
}

func (r *rowTrial) runIn(ctx context.Context, db *scratchCopy) error {
	r.db = db
	return db.limitSize(ctx, r.runFiles)
}

// runFiles also records which tables the files have used, with or without rows.
func (r *rowTrial) runFiles(ctx context.Context) error {
	before, err := r.db.complete(ctx)
	if err != nil {
		return err
	}
	r.Copy = r.db.describe()
	runner, err := r.db.newFileRunner(ctx, &r.Observation)
	if err != nil {
		return err
	}
	finishRowComparison := r.beginRowComparison(ctx)
	countersBefore, err := readUseCounters(ctx, r.db.conn)
	if err == nil {
		err = r.db.smallTables.refreshViews(ctx, r.db.conn)
	}
	if err != nil {
		return err
	}

	filesCtx, cancel := runner.limitOwnTime(ctx, r.db.job.rehearser.maxTimeOnSmallTables)
	defer cancel()
	err = runner.runSteps(filesCtx, r.steps)
	switch {
	case err != nil && filesCtx.Err() != nil && !errors.Is(ctx.Err(), context.Canceled):
		// Batches and CONCURRENTLY may take long, and block nobody. The limit of all attempts says nothing about locks.
		if runner.hasFailedOutsideTransaction || ctx.Err() != nil {
			return gap.New(gap.SlowFiles)
		}
		r.Gaps.Set(gap.Rows, &gap.Gap{Kind: gap.LongLocks, Duration: MaxTimeOnSmallTables})
		return nil
	case err != nil:
		return &ops.Error{Message: "The files were interrupted. See dbbot's log.", Cause: err}
	}

	counters, err := readUseCounters(ctx, r.db.conn)
	if err != nil {
		return err
	}
	r.usedTables, r.readTables = runner.compareUseCounters(countersBefore, counters)
	if !r.allStepsPassed() {
		return nil
	}

	r.Effects = finishRowComparison(countersBefore, counters)
	if err = r.recordSchemaChanges(ctx, before, nil); err == nil {
		r.tryLaterUpdates(ctx)
	}
	return err
}

// adoptResult ignores a result that may come from something that the copy lacked.
func (s *smallTablesRun) adoptResult(ctx context.Context, onRows *rowTrial, tables *selectedTables) {
	if len(onRows.failedUpdates) > 0 {
		s.Comparison.Findings = slices.Concat(s.Comparison.Findings, onRows.failedUpdates)
	}
	s.Gaps.SetDetail(gap.UntriedUpdates, onRows.untriedUpdates...)
	s.Took = time.Since(s.job.startedAt)
	s.largeTableBytes = tables.sumLargeTables()
	s.Gaps.Set(gap.Rows, cmp.Or(onRows.Gaps.FindKind(gap.LongLocks), tables.findOmitted(tables.keys)))

	switch f := onRows.Failure; {
	case s.Gaps.HasKind(gap.LongLocks), len(onRows.db.smallTables.listFilled()) == 0:
	case onRows.hasRefusedStep():
		s.Gaps.Set(gap.Rows, gap.New(gap.ChangesSharedOnRows))
	case f != nil && tables.findOmitted(onRows.readTables) == nil:
		cause := f.findCauseInCopy(onRows.collectConditions())
		s.Gaps.Set(gap.Rows, nil)
		switch {
		case cause == nil:
			s.Failure = onRows.removeValues(*f)
			s.Gaps.Set(gap.Stopped, nil)
		case cause.Kind == gap.LessMemory:
			cause.Next = &gap.Gap{Kind: gap.FailedOnRows, Message: onRows.removeValues(*f).Message}
			s.Gaps.Set(gap.Stopped, cause)
		default:
			s.Gaps.Set(gap.Rows, cause)
		}
	case !s.Gaps.Has(gap.Rows):
		if s.stoppedAt != nil {
			s.compareWithoutRowChanges(ctx, onRows.Schema.Changes)
		}
		s.Steps = onRows.Steps
		s.Effects = onRows.Effects
		s.Failure = nil
		s.Copy.Rows = SmallTables
		s.Copy.roundTrip = onRows.Copy.roundTrip
		s.Gaps.Set(gap.Stopped, nil)
	}
}

// compareWithoutRowChanges gets the comparison for files that succeed only with rows. It runs them on the schema again, without
// the statement that stopped them and without queries. The result counts if the schema changes as it did with rows.
func (s *smallTablesRun) compareWithoutRowChanges(ctx context.Context, changesOnRows []Change) {
	steps := slices.Clone(s.job.steps)
	stop := s.stoppedAt
	for i := stop.Step; i < len(steps); i++ {
		statements := slices.Clone(steps[i].Script.Statements)
		for n, statement := range statements {
			isStop := i == stop.Step && n == stop.Statement
			if isStop || !slices.ContainsFunc(statement.ExecutedStatements(), mayChangeSchema) {
				statements[n].Text = "SELECT"
			}
		}
		steps[i].Script.Statements = statements
	}

	attempt, err := tryFiles(ctx, s.job.newSchemaSite(nil), steps, s.job.options.PreparesReverses)
	if err != nil || attempt.Comparison == nil || !slices.Equal(attempt.Schema.Changes, changesOnRows) {
		s.Gaps.Set(gap.Comparison, gap.New(gap.SchemaNeedsRows))
		return
	}
	s.record = attempt
}

func mayChangeSchema(s script.Statement) bool {
	isQuery := sqltree.UsesPlanner(s.Node) && sqltree.CreatedRelation(s.Node) == nil
	return !isQuery && !s.OnlyChecks
}

// A new trigger, or a constraint that is NOT VALID, meets the existing rows only when the application updates them.

const (
	updateTimeout = "3s"
	// updateEveryRowSQL names all columns, because a trigger can be limited to some.
	updateEveryRowSQL = `DO $$ DECLARE target regclass := current_setting('dbbot.table'); BEGIN
		EXECUTE (SELECT format('UPDATE %s SET %s', target, string_agg(format('%1$I = %1$I', attname), ', '))
			FROM pg_attribute WHERE attrelid = target AND attnum > 0 AND NOT attisdropped
				AND attgenerated = '' AND attidentity = '');
	END $$`
)

func (o *Observation) listTablesWithNewChecks() []string {
	if o.Comparison == nil {
		return nil
	}
	return o.Comparison.TablesWithNewChecks
}

// tryLaterUpdates updates the rows after the files have succeeded, and undoes that.
func (r *rowTrial) tryLaterUpdates(ctx context.Context) {
	keys := r.onSchema.listTablesWithNewChecks()
	if len(keys) == 0 || dropExternalObjects(ctx, r.db.conn, &missingObjects{}) != nil {
		return
	}

	for _, key := range keys {
		schemaName, name := schema.SplitKey(key)
		settings := connect.TransactionSettingsSQL(map[string]string{
			"dbbot.table":       sqltree.TableSQL(schemaName, name),
			"search_path":       r.db.job.real.currentSchemas,
			"statement_timeout": updateTimeout,
		})
		err := connect.ExecScript(ctx, r.db.conn, "ROLLBACK", "BEGIN", settings, updateEveryRowSQL, "ROLLBACK")
		exceedsTempFiles := connect.SQLState(err) == pgerrcode.ConfigurationLimitExceeded
		if exceedsTempFiles || (err != nil && wasInterrupted(ctx, r.db.conn, err)) {
			r.untriedUpdates = append(r.untriedUpdates, schema.DisplayName(key))
			continue
		}

		serverError, isOfServer := errors.AsType[*pgconn.PgError](err)
		if isOfServer && r.isCausedByFiles(serverError, name) {
			message := ops.RedactedExcerpt(r.removeValues(Failure{serverError: serverError}).Message)
			if pgerrcode.IsDataException(serverError.Code) {
				message = "in " + ops.PrintableName(probe.FindFunctionName(serverError.Where)) + ", " + message
			}
			finding := lint.Finding{Rule: lint.BrokenCodeRule, Level: lint.Warning, Table: key}
			const format = "Updates of some existing rows in %s will fail: %s."
			finding.Message = fmt.Sprintf(format, compare.TableKey(key), message)
			finding.Why = "dbbot tried it on a copy of the rows."
			r.failedUpdates = append(r.failedUpdates, finding)
		}
	}
}

// isCausedByFiles is true for a value that a constraint or a function of the files refuses. Other errors may come from
// tables that the copy lacks, or from a caller who has not signed in.
func (r *rowTrial) isCausedByFiles(e *pgconn.PgError, table string) bool {
	function := probe.FindFunctionName(e.Where)
	switch e.Code {
	case pgerrcode.CheckViolation:
		return e.TableName == table && containsName(fmt.Sprint(r.onSchema.Schema.Changes), e.ConstraintName)
	case pgerrcode.DivisionByZero, pgerrcode.NullValueNotAllowedDataException:
		return false
	}
	isRefusedValue := pgerrcode.IsDataException(e.Code) && e.Routine != "exec_stmt_raise"
	return isRefusedValue && containsName(joinFiles(r.steps), function)
}
