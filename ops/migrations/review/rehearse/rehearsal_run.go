package rehearse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/snapshot"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
)

type rehearsalRun struct {
	rehearser      *Rehearser
	options        Options
	steps          []lint.ParsedStep
	trace          record
	id             string
	startedAt      time.Time
	timeout        time.Duration
	isOnCopiedRows bool // see RehearseOnRows

	isOnTemporaryServer bool // only set with isOnCopiedRows

	real          *realDatabase
	workload      compare.Workload
	scratchServer *scratchServer
	scratch       *scratchDatabase
	isSizeLimited bool      // limitSize is running
	conn          *pgx.Conn // to the scratch database; the files run here
	helperConn    *pgx.Conn // restores and examines the scratch database, because that leaves settings in a session
	missing       missingObjects
	actsAsOwner   bool // the login sets the real role, as it does for a migration
	usesOtherRole bool // the files run as another role than in the real database
	hasRealRights bool // all objects have the owners and privileges of the real database
	hasSameSchema bool // the schema equals the real one, except for missing extensions
	hasNoDump     bool // pg_dump has failed, or was stopped
	isBranch      bool // a provider has copied the database as it is now, with its roles and privileges

	hasNoViewsToFill bool // the dump has no materialized view

	tablesWithTriggers []string // only read if some tables lack their rows
	standInMembers     []string // before or after the files

	smallTables  *selectedTables // nil unless the scratch database gets their rows
	readTables   []string        // see compareUseCounters
	httpRequests atomic.Int64    // calls of the stand-ins
}

func (r *rehearsalRun) applicationName() string { return "dbbot rehearsal " + r.id }

// findOrRehearse uses a stored trace if nothing in the catalogue has changed since.
func (r *rehearsalRun) findOrRehearse(ctx context.Context, live *apply.Conn) (err error) {
	if r.real, err = readRealDatabase(ctx, live); err != nil {
		return r.recordRefusal(err)
	}
	r.workload = r.readWorkload(ctx)

	key := fmt.Sprintln(r.options.Alias, r.options.OmitsScratchRows, r.options.PreparesReverses, hashSteps(r.steps))
	key += fmt.Sprintln(live.Server(), r.real.revision, r.real.schema.Fingerprint(nil), r.hashApplication())
	key += fmt.Sprintln(r.real.maintenanceBytes, r.real.timeZone, r.real.searchPath)
	releaseKey, err := r.rehearser.claimKey(ctx, key)
	if err != nil {
		return err
	}
	defer releaseKey()

	var isCached bool
	if r.trace, isCached = r.rehearser.findCachedTrace(key); !isCached {
		if err := r.useScratchDatabase(ctx, r.runFiles); err != nil {
			return err
		}
		r.addDefinitionsWithoutRows(ctx)
		r.rehearser.cacheTrace(key, r.trace.clone())
	}

	if r.options.CopiesSmallTables {
		r.trySmallTables(ctx, key+"rows")
	}
	r.completeReverses(ctx, key)
	if r.trace.Comparison != nil {
		r.trace.Comparison.Statements.UpdateUsage(r.workload)
	}
	return nil
}

var errNoSlot = &ops.Error{Message: "Other rehearsals took too long."}

// useScratchDatabase calls work with a filled scratch database, and drops that in the background.
func (r *rehearsalRun) useScratchDatabase(ctx context.Context, work func(context.Context, *scratchDatabase) error) (err error) {
	stored, _ := r.rehearser.slots.LoadOrStore(r.options.Environment, make(chan struct{}, maxParallelRehearsals))
	slots := stored.(chan struct{})
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return r.recordRefusal(errNoSlot)
	}

	need, err := r.readNeedOnce(ctx)
	if err != nil {
		return r.recordRefusal(err)
	}

	useServer := func(ctx context.Context, choice scratchserver.Choice) error {
		return r.useScratchDatabaseOn(ctx, choice, work)
	}
	err = r.useChosenServer(ctx, need, useServer)
	if errors.Is(err, errNoServerWithLocale) {
		r.real.need.AcceptsOtherLocale = true
		return r.useChosenServer(ctx, *r.real.need, useServer)
	}
	return err
}

var errNoServerWithLocale = errors.New("only the live server has the locale, and it cannot rehearse")

func (r *rehearsalRun) useScratchDatabaseOn(
	ctx context.Context, choice scratchserver.Choice, work func(context.Context, *scratchDatabase) error,
) (err error) {
	r.scratchServer, err = r.openChosenServer(ctx, choice)
	if err != nil && choice.Obstacle != nil && choice.Obstacle.MissingLocale != "" {
		return errNoServerWithLocale
	}
	if err != nil {
		return r.recordRefusal(err)
	}
	choice.LogFallback(r.rehearser.log, "rehearsal", r.options.Alias)
	scratch := &scratchDatabase{
		adminConn: r.scratchServer.adminConn, connectOptions: r.scratchServer.connectOptions, name: scratchPrefix + r.id,
	}
	r.scratch = scratch
	defer r.removeScratchDatabase(ctx, scratch)

	err = r.lockNameAndDropOrphans(ctx, scratch)
	if err == nil {
		err = r.createAndFillScratchDatabase(ctx, scratch)
	}
	if err != nil {
		return r.recordRefusal(ensureMessage(err, "The scratch database could not be created.", "See dbbot's log."))
	}
	return work(ctx, scratch)
}

// removeScratchDatabase drops it in the background, unless it goes with its temporary server.
func (r *rehearsalRun) removeScratchDatabase(ctx context.Context, scratch *scratchDatabase) {
	if r.scratchServer.isTemporary {
		r.closeSessions()
		connect.Close(scratch.adminConn)
		return
	}

	r.rehearser.running.Go(func() {
		r.closeSessions()
		if err := scratch.dropWithRetries(ctx); err != nil {
			r.rehearser.log.Warn("rehearsal: a scratch database stays behind",
				"name", scratch.name, "cause", ops.Redact(err.Error()))
		}
	})
}

func (r *rehearsalRun) closeSessions() {
	for _, conn := range []*pgx.Conn{r.conn, r.helperConn} {
		if conn != nil {
			connect.Close(conn)
		}
	}
}

// recordRefusal writes into the trace why the rehearsal ended before its first statement.
func (r *rehearsalRun) recordRefusal(err error) error {
	r.trace.Gaps.Set(gap.Refused, newErrorGap(gap.NotPrepared, err))
	return err
}

// createAndFillScratchDatabase creates the scratch database, as a copy with rows if possible, otherwise with the real schema.
func (r *rehearsalRun) createAndFillScratchDatabase(ctx context.Context, scratch *scratchDatabase) error {
	if r.smallTables != nil {
		r.scratchServer.templateDatabase = ""
		if err := r.checkRoomForSmallTables(ctx); err != nil {
			return err
		}
	}
	if !r.scratchServer.hasRealRoles() {
		if err := r.createMissingRoles(ctx, scratch.adminConn); err != nil {
			return err
		}
	}

	// pg_dump needs most of the round trips, so it runs while the database is created.
	dumpCtx, cancelDump := context.WithCancel(ctx)
	var dumping sync.WaitGroup
	defer func() { cancelDump(); dumping.Wait() }()
	dump := sync.OnceValues(func() ([]byte, error) {
		if r.trace.dump != nil {
			return r.trace.dump, nil
		}
		return dumpSchema(dumpCtx, r.options, r.real, r.applicationName())
	})
	if r.scratchServer.templateDatabase == "" {
		dumping.Go(func() { _, _ = dump() }) // the second call returns the result
	}

	err := scratch.create(ctx, r.options, r.real.locale, r.scratchServer.templateDatabase)
	isCopyRefused := connect.SQLState(err) == pgerrcode.ObjectInUse || connect.SQLState(err) == pgerrcode.InsufficientPrivilege
	if r.scratchServer.templateDatabase != "" && isCopyRefused {
		r.scratchServer.templateDatabase = ""
		r.scratchServer.noRowsReason = templateInUse
		err = scratch.create(ctx, r.options, r.real.locale, "")
	}
	if err != nil {
		return err
	}
	r.trace.Copy = r.scratchServer.describeCopy()
	if r.smallTables != nil {
		r.trace.Copy.Rows = SmallTables
	}
	if scratch.missingLocale != "" {
		r.trace.addDetail(gap.OtherLocale, scratch.missingLocale)
	}
	r.switchToRealRoleIfPossible(ctx, scratch)
	r.conn, err = r.openSession(ctx, scratch)
	if err != nil {
		return err
	}
	if r.scratchServer.templateDatabase != "" {
		return nil // The copy has the schema already.
	}
	return r.restoreSchema(ctx, scratch, dump)
}

// runFiles runs the files in the filled database, and completes the trace.
func (r *rehearsalRun) runFiles(ctx context.Context, scratch *scratchDatabase) error {
	before, err := r.completeCopy(ctx)
	if err != nil {
		return r.recordRefusal(err)
	}

	return r.limitSize(ctx, func(ctx context.Context) error { return r.runAndCompare(ctx, scratch, before) })
}

// runAndCompare examines the database before and after the files. before is its present schema.
func (r *rehearsalRun) runAndCompare(ctx context.Context, scratch *scratchDatabase, before snapshot.Schema) error {
	var finishComparison func()
	if len(r.judgedSteps()) == len(r.steps) {
		finishComparison = r.beginComparison(ctx, scratch)
	}
	runner, err := r.newFileRunner(ctx, &r.trace.Observation)
	if err != nil {
		return r.recordRefusal(err)
	}
	if r.isOnCopiedRows {
		runner.writes = &writeCounter{byTable: map[string]lint.WrittenRows{}}
	}
	runner.observer = r.newFileObserver()
	runner.afterWaitingSteps = func() (err error) {
		if before, err = r.finishWaitingSteps(ctx); err == nil {
			finishComparison = r.beginComparison(ctx, scratch)
		}
		return err
	}

	stopWorkload := r.startWorkload(ctx, scratch, runner)
	err = runner.runSteps(ctx, r.steps)
	stopWorkload()
	if err == nil && r.trace.allStepsPassed() {
		r.trace.WrittenRows = runner.writes.getCounts()
		if err = r.recordSchemaChanges(ctx, before, runner.observer); err == nil {
			finishComparison()
		}
	}

	r.findNeededTables(ctx)
	r.findMissingSetting(ctx)
	r.trace.Took = time.Since(r.startedAt)
	if err != nil {
		r.trace.Gaps.Set(gap.Stopped, r.findInterruption(ctx))
		return err
	}
	r.trace.stoppedAt, r.trace.usedTables = r.trace.Failure, slices.Collect(maps.Keys(runner.usedTables))
	r.trace.scannedTables = runner.scannedTables
	r.judgeResult(&r.trace, runner.listUsedRelations())
	if r.trace.stoppedAt == nil && r.trace.allStepsPassed() {
		r.prepareReverses(ctx, runner.observer)
	}
	return nil
}

// completeCopy makes the scratch database as similar to the real one as is safe, and records the remaining differences.
// It returns the schema before the files.
func (r *rehearsalRun) completeCopy(ctx context.Context) (snapshot.Schema, error) {
	if err := dropExternalObjects(ctx, r.conn, &r.missing); err != nil {
		return nil, fmt.Errorf("what reaches beyond the scratch database: %w", err)
	}
	if err := r.addStandIns(ctx, nil); err != nil {
		return nil, fmt.Errorf("stand-ins: %w", err)
	}
	if err := r.fillNeededViews(ctx); err != nil {
		return nil, fmt.Errorf("materialized views: %w", err)
	}

	var names, roles []string
	var batch pgx.Batch
	before := r.queueSchema(&batch)
	queueStrings(&batch, &names, namesSQL)
	queueStrings(&batch, &roles, "SELECT rolname::text FROM pg_roles")
	if !r.isBranch {
		r.queueOwnersAndPrivileges(&batch)
	}
	err := r.conn.SendBatch(ctx, &batch).Close()
	if err != nil {
		return nil, fmt.Errorf("the schema, its owners and privileges: %w", err)
	}
	r.hasSameSchema = before.Fingerprint(r.missing.extensions) == r.real.schema.Fingerprint(r.missing.extensions)

	err = r.findMissingNames(ctx, before, names, roles)
	if err == nil && len(r.missing.emptyTables) > 0 {
		r.tablesWithTriggers, err = readStrings(ctx, r.conn, tablesWithTriggersSQL)
	}
	if err != nil {
		return nil, fmt.Errorf("missing objects: %w", err)
	}

	r.missing.unusedExtensions = r.listUnusedExtensions()
	missing := r.missing.describe()
	r.trace.Copy.HadRealRights = r.isBranch || (r.scratchServer.hasRealRoles() && r.hasRealRights && !r.usesOtherRole)
	if r.scratchServer.noRowsReason != "" {
		missing = append(missing, "the rows of rehearsal_url, because "+r.scratchServer.noRowsReason)
	}
	r.trace.addDetail(gap.MissingObjects, missing...)
	return before, nil
}

// judgeResult says how certain a failure is. It withdraws a result that depends on something that the copy lacks.
func (r *rehearsalRun) judgeResult(t *record, usedRelations []string) {
	if t.Failure == nil {
		t.Gaps.Set(gap.Stopped, cmp.Or(findUsedEmptyTables(r.missing.emptyTables, usedRelations), r.findOmittedRows(t)))
		return
	}

	conditions := r.collectConditions(t)
	t.Failure.judgeCertainty(conditions)
	if cause := cmp.Or(t.Failure.findCauseInCopy(conditions), r.findOmittedRows(t)); cause != nil {
		file := r.steps[t.Failure.Step].Step.Migration.Name
		cause.Next = &gap.Gap{Kind: gap.FailedInCopy, File: file, Message: t.Failure.Message}
		t.Gaps.Set(gap.Stopped, cause)
		t.Failure = nil
	}
}

// recordSchemaChanges also gives the observer, which may be nil, its last reading.
func (r *rehearsalRun) recordSchemaChanges(ctx context.Context, before snapshot.Schema, observer *fileObserver) error {
	var after snapshot.Schema
	err := observer.sendAndRead(ctx, r.conn, len(r.steps), func(batch *pgx.Batch) {
		queueReset(batch, r.listSettingStatements())
		after = r.queueSchema(batch)
	})
	if err == nil {
		r.trace.Schema.Changes = compareSchemas(before, after)
		r.trace.Schema.ChangedColumns = snapshot.CompareColumns(before, after)
		r.trace.Schema.KeptColumns = snapshot.FindKeptColumns(before, after)
	}
	return err
}

// findInterruption says why the files were stopped from outside.
func (r *rehearsalRun) findInterruption(ctx context.Context) *gap.Gap {
	switch {
	case errors.Is(context.Cause(ctx), errClosing):
		return gap.New(gap.Closing)
	case ctx.Err() != nil && r.hasNoDump:
		return newSlowDumpGap(r.timeout)
	case ctx.Err() != nil:
		return r.addUntriedFiles(&gap.Gap{Kind: gap.Timeout, Duration: r.timeout})
	}
	return gap.New(gap.ServerStopped)
}
