package rehearse

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/snapshot"
)

// trial is one run of the files in one copy.
type trial struct {
	db    *scratchCopy
	steps []lint.ParsedStep
	record
}

// tryFiles runs the files in a new copy. With an error, the result has what was observed until then.
func tryFiles(ctx context.Context, place site, steps []lint.ParsedStep, preparesReverses bool) (record, error) {
	var result record
	err := place.use(ctx, func(ctx context.Context, db *scratchCopy) error {
		t := &trial{db: db, steps: steps}
		before, err := db.complete(ctx)
		t.Copy = db.describe()
		t.settingsSQL = db.settingsSQL()
		if err == nil {
			err = db.limitSize(ctx, func(ctx context.Context) error { return t.run(ctx, before, preparesReverses) })
		}
		if err == nil && t.Failure != nil && db.source.hasRealRows() {
			t.Failure.Rows = db.findOffendingRows(ctx, steps, *t.Failure)
		}

		result = t.record
		result.Gaps = slices.Concat(result.Gaps, db.gaps)
		return err
	})
	return result, err
}

// run examines the copy before and after the files. before is its present schema.
func (t *trial) run(ctx context.Context, before snapshot.Schema, preparesReverses bool) error {
	var finishComparison func()
	if !slices.ContainsFunc(t.steps, isWaiting) {
		finishComparison = t.beginComparison(ctx)
	}
	runner, err := t.db.newFileRunner(ctx, &t.Observation)
	if err != nil {
		return err
	}
	if preparesReverses {
		runner.observer = newFileObserver(t.db.job.real, len(t.steps))
	}
	runner.afterWaitingSteps = func() error { // their result must be safe to examine
		if err := dropExternalObjects(ctx, t.db.conn, &t.db.missing); err != nil {
			return err
		}
		var batch pgx.Batch
		before = t.db.queueSchema(&batch)
		err := t.db.conn.SendBatch(ctx, &batch).Close()
		if err == nil {
			finishComparison = t.beginComparison(ctx)
		}
		return err
	}

	if t.db.source.hasRealRows() {
		err = t.runBesideWorkload(ctx, runner)
	} else {
		err = runner.runSteps(ctx, t.steps)
	}
	if err == nil && t.allStepsPassed() {
		if err = t.recordSchemaChanges(ctx, before, runner.observer); err == nil {
			finishComparison()
		}
	}
	t.Took = time.Since(t.db.job.startedAt)
	if err != nil {
		return errors.Join(errInterrupted, err)
	}

	t.stoppedAt = t.Failure
	t.usedTables = slices.Collect(maps.Keys(runner.usedTables))
	t.scannedTables = runner.scannedTables
	t.judgeResult(ctx, runner.listUsedRelations())
	if t.stoppedAt == nil && t.allStepsPassed() && preparesReverses {
		t.prepareReverses(ctx, runner.observer)
	}
	return nil
}

func isWaiting(s lint.ParsedStep) bool { return s.IsWaiting }

// judgeResult says how certain a failure is. It withdraws a result that depends on something that the copy lacks.
func (t *trial) judgeResult(ctx context.Context, usedRelations []string) {
	if t.Failure == nil {
		t.Gaps.Set(
			gap.Stopped, cmp.Or(findUsedEmptyTables(t.db.missing.emptyTables, usedRelations), t.findOmittedRows()),
		)
		return
	}

	t.findNeededTables(ctx)
	t.findMissingSetting(ctx)
	conditions := t.collectConditions()
	t.Failure.judgeCertainty(conditions)
	if cause := cmp.Or(t.Failure.findCauseInCopy(conditions), t.findOmittedRows()); cause != nil {
		file := t.steps[t.Failure.Step].Step.Migration.Name
		cause.Next = &gap.Gap{Kind: gap.FailedInCopy, File: file, Message: t.Failure.Message}
		t.Gaps.Set(gap.Stopped, cause)
		t.Failure = nil
	}
}

// recordSchemaChanges also gives the observer, which may be nil, its last reading.
func (t *trial) recordSchemaChanges(ctx context.Context, before snapshot.Schema, observer *fileObserver) error {
	var after snapshot.Schema
	err := observer.sendAndRead(ctx, t.db.conn, len(t.steps), func(batch *pgx.Batch) {
		queueReset(batch, t.db.listSettingStatements())
		after = t.db.queueSchema(batch)
	})
	if err == nil {
		t.Schema.Changes = compareSchemas(before, after)
		t.Schema.ChangedColumns = snapshot.CompareColumns(before, after)
		t.Schema.KeptColumns = snapshot.FindKeptColumns(before, after)
	}
	return err
}
