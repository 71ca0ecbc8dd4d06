package rehearse

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
)

// rehearsal is one call of the Rehearser. It has what all its copies share.
type rehearsal struct {
	rehearser *Rehearser
	options   Options
	steps     []lint.ParsedStep
	id        string
	startedAt time.Time
	timeout   time.Duration

	real        *realDatabase
	workload    compare.Workload
	unreadViews []string // names of the materialized views that need no refresh
	readings
}

// readings are too large to keep for each stored result, so they may be nil.
type readings struct {
	dump          []byte         // of the schema, for further copies
	reversedFiles []reverse.File // for the proof on rows
}

func (r *Rehearser) newRehearsal(o Options, steps []lint.ParsedStep, timeout time.Duration) *rehearsal {
	return &rehearsal{rehearser: r, options: o, steps: steps, id: newID(), startedAt: time.Now(), timeout: timeout}
}

func (r *rehearsal) applicationName() string { return "dbbot rehearsal " + r.id }

func (r *rehearsal) warn(message, cause string) {
	r.rehearser.log.Warn(message, "database", r.options.Alias, "cause", ops.Redact(cause))
}

// findOrRehearse uses a stored result if nothing in the catalogue has changed since.
func (r *rehearsal) findOrRehearse(ctx context.Context, live *apply.Conn) (result record, err error) {
	if r.real, err = readRealDatabase(ctx, live); err != nil {
		return result, err
	}
	r.workload = r.readWorkload(ctx)

	key := fmt.Sprintln(r.options.Alias, r.options.OmitsScratchRows, r.options.PreparesReverses, hashSteps(r.steps))
	key += fmt.Sprintln(live.Server(), r.real.revision, r.real.schema.Fingerprint(nil), r.hashApplication())
	key += fmt.Sprintln(r.real.maintenanceBytes, r.real.timeZone, r.real.searchPath)
	releaseKey, err := r.rehearser.claimKey(ctx, key)
	if err != nil {
		return result, err
	}
	defer releaseKey()

	result, isCached := r.rehearser.records.find(key)
	if !isCached {
		if result, err = tryFiles(ctx, r.newSchemaSite(nil), r.steps, r.options.PreparesReverses); err != nil {
			return result, err
		}
		r.addDefinitionsWithoutRows(ctx, &result)
		result.unreadViews = r.unreadViews
		r.rehearser.records.store(key, result)
	} else {
		r.readings, _ = r.rehearser.readings.find(key)
		r.unreadViews = result.unreadViews
	}

	result = result.clone()
	if r.options.CopiesSmallTables {
		result = r.trySmallTables(ctx, result, key+"rows")
	}
	result.Reverses = r.completeReverses(ctx, result, key)
	r.rehearser.readings.store(key, r.readings)
	if result.Comparison != nil {
		result.Comparison.Statements.UpdateUsage(r.workload)
	}
	return result, nil
}

// runUntilClosed calls work with a context that ends after the timeout, or with Close. An error becomes a gap.
func (r *rehearsal) runUntilClosed(ctx context.Context, work func(context.Context) (record, error)) (result record) {
	rehearser := r.rehearser
	rehearser.mu.Lock()
	if rehearser.lifetime.Err() != nil {
		rehearser.mu.Unlock()
		return record{Gaps: gap.List{{Part: gap.Refused, Kind: gap.Closing}}}
	}
	rehearser.running.Add(1)
	rehearser.mu.Unlock()
	defer rehearser.running.Done()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(rehearser.lifetime, func() { cancel(errClosing) })()
	ctx, cancelAfterTimeout := context.WithTimeout(ctx, r.timeout)
	defer cancelAfterTimeout()

	var err error
	if p := ops.CapturePanic(func() { result, err = work(ctx) }); p != nil { // a later rehearsal removes the database
		rehearser.log.Error("rehearsal: panic", "database", r.options.Alias, "cause", ops.Redact(fmt.Sprint(p)))
		result.Gaps.Set(gap.Stopped, gap.New(gap.InternalError))
	}
	if err == nil {
		return result
	}

	r.warn("rehearsal", errorWithCause(err))
	stop := r.findInterruption(ctx, err)
	if stop == nil {
		result.Gaps.Set(gap.Refused, newErrorGap(gap.NotPrepared, err))
		return result
	}
	if begunCount := len(result.Steps); begunCount > 0 {
		stop.File = r.steps[begunCount-1].Step.Migration.Name
		stop.LaterFiles = len(r.steps) - begunCount
	}
	result.Gaps.Set(gap.Stopped, stop)
	return result
}

// errInterrupted marks an error that has stopped files although it is not their fault.
var errInterrupted = errors.New("the files were interrupted")

// findInterruption returns nil if the error has only prevented the copy.
func (r *rehearsal) findInterruption(ctx context.Context, err error) *gap.Gap {
	limit, isReached := errors.AsType[*gap.Gap](err)
	switch {
	case errors.Is(err, errNoSlot):
		return nil
	case errors.Is(context.Cause(ctx), errClosing):
		return gap.New(gap.Closing)
	case isReached:
		return limit
	case ctx.Err() != nil:
		return &gap.Gap{Kind: gap.Timeout, Duration: r.timeout}
	case errors.Is(err, errInterrupted):
		return gap.New(gap.ServerStopped)
	}
	return nil
}
