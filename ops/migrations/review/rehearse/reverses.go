package rehearse

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// The rehearsal on the schema also gives package reverse its readings, and then its copy. That is optional, so its
// errors only go to the trace and the log.

// reversesTimeout limits the generation of all reverses of a run.
const reversesTimeout = 20 * time.Second

// These are reasons of a reverse.Obstacle.
const (
	NotRehearsedReason = "dbbot writes a reverse only after a complete rehearsal."
	actsOutsideReason  = "It may act outside the database, through a scheduled job, a secret or a web request."
)

// fileObserver collects what a reverse needs to know about each file. A nil observer does nothing.
type fileObserver struct {
	history  planner.HistoryTable
	first    int            // the first step that gets a reverse
	unowned  []string       // the tables of other roles
	files    []reverse.File // by step
	current  *reverse.File  // nil before the first observed file
	obstacle reverse.Set
}

// newFileObserver returns nil if no file needs a reverse.
func (r *rehearsalRun) newFileObserver() *fileObserver {
	if !r.options.PreparesReverses {
		return nil
	}

	o := &fileObserver{history: r.real.history, files: make([]reverse.File, len(r.steps))}
	o.unowned = slices.Collect(maps.Keys(r.real.unownedTables))
	if oldest := len(r.steps) - reverse.MaxFiles; oldest > 0 {
		o.first = oldest
		files := ops.FormatCount(reverse.MaxFiles, "file")
		o.addObstacle(oldest-1, "dbbot prepares a reverse only for the last "+files+" of a run.")
	}
	return o
}

func (f *fileObserver) addObstacle(step int, reason string) {
	f.obstacle = f.obstacle.WithObstacle(step, reason)
}

// observes reports whether the observer reads the copy before a step. The index after the last step means the end.
func (f *fileObserver) observes(step int) bool { return f != nil && step >= f.first }

// sendAndRead sends the caller's statements, which leave a clean session. In the same round trip, it reads the copy as
// it is before a step. It returns only the error of those statements, and may call queue twice.
func (f *fileObserver) sendAndRead(ctx context.Context, conn *pgx.Conn, step int, queue func(*pgx.Batch)) error {
	if f.observes(step) {
		var batch pgx.Batch
		queue(&batch)
		reading := reverse.QueueRead(&batch, f.history)
		if conn.SendBatch(ctx, &batch).Close() == nil {
			f.addReading(step, reading)
			return nil
		}

		// The failure has also rolled back the caller's statements.
		f.addObstacle(min(step, len(f.files)-1), "dbbot could not read the objects of the rehearsal's copy.")
		f.addReading(step, nil)
	}

	var batch pgx.Batch
	queue(&batch)
	return conn.SendBatch(ctx, &batch).Close()
}

func (f *fileObserver) addReading(step int, reading reverse.Reading) {
	reading.DisownTables(f.unowned)
	if f.current != nil {
		reading.ShareObjectsOf(f.current.Before)
		f.current.After = reading
	}
	if step < len(f.files) {
		f.current = &f.files[step]
		f.current.Before = reading
	}
}

// queueLocks notes the locks of a transaction before its commit.
func (f *fileObserver) queueLocks(batch *pgx.Batch) {
	if f == nil || f.current == nil {
		return
	}

	const locksSQL = `SELECT relation FROM pg_catalog.pg_locks
		WHERE pid = pg_catalog.pg_backend_pid() AND locktype = 'relation' AND mode = $1`
	collectLocks := func(mode string, all *[]uint32) {
		batch.Queue(locksSQL, mode).Query(func(rows pgx.Rows) (err error) {
			*all, err = pgx.AppendRows(*all, rows, pgx.RowTo[uint32])
			return err
		})
	}
	collectLocks("RowExclusiveLock", &f.current.WrittenTables)
	collectLocks("AccessExclusiveLock", &f.current.ExclusiveTables)
}

// prepareReverses changes the copy back, file by file. All files must have passed.
func (r *rehearsalRun) prepareReverses(ctx context.Context, o *fileObserver) {
	if o == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, reversesTimeout)
	defer cancel()

	set := reverse.Set{Reverses: make([]*reverse.Reverse, len(r.steps)), Obstacle: o.obstacle.Obstacle}
	last := len(r.steps) - 1
	if r.httpRequests.Load() > 0 {
		set = set.WithObstacle(last, actsOutsideReason)
	}

	for step := last; step >= o.first && (set.Obstacle == nil || step > set.Obstacle.Step); step-- {
		file := &o.files[step]
		file.Script = r.steps[step].Script
		file.IsLast = step == last

		prepared, err := r.prepareReverse(ctx, *file)
		set.Reverses[step] = prepared
		if err == nil {
			continue
		}
		set = r.dropReverse(set, step, err)
		if step > o.first && r.steps[step].Step.Migration.IsReversible() && !r.getPastFile(ctx, step, *file) {
			set = set.WithObstacle(step-1, "A later file of the run has changes that dbbot cannot reverse.")
		}
	}
	r.trace.Reverses = set
	r.trace.reversedFiles = o.files
}

func (r *rehearsalRun) dropReverse(set reverse.Set, step int, err error) reverse.Set {
	return withoutReverse(set, r.steps[step], step, r.explainMissingReverse(err))
}

// withoutReverse leaves a file to its down file. Without one, it is an obstacle for the earlier files too.
func withoutReverse(set reverse.Set, file lint.ParsedStep, step int, reason string) reverse.Set {
	if !file.Step.Migration.IsReversible() {
		return set.WithObstacle(step, reason)
	}
	set.Reverses = slices.Clone(set.Reverses)
	set.Reverses[step] = nil
	return set
}

// getPastFile changes the copy's schema back for the earlier files, if a file has only its down file.
func (r *rehearsalRun) getPastFile(ctx context.Context, step int, file reverse.File) (isPast bool) {
	down := lint.ParseSteps([]planner.Step{{Migration: r.steps[step].Step.Migration, Down: true}})
	if runner, err := r.newFileRunner(ctx, &Observation{}); err != nil || runner.runSteps(ctx, down) != nil {
		return false
	}
	if err := connect.ExecScript(ctx, r.conn, "ROLLBACK"); err != nil { // after a failure, Prepare may still get there
		return false
	}

	file.HasDownFile = true
	file.IsLast = false
	_, err := reverse.Prepare(ctx, r.conn, listResetStatements(r.listSettingStatements()), r.real.history, file)
	return err == nil
}

func (r *rehearsalRun) prepareReverse(ctx context.Context, file reverse.File) (*reverse.Reverse, error) {
	reset := listResetStatements(r.listSettingStatements())
	prepared, err := reverse.Prepare(ctx, r.conn, reset, r.real.history, file)
	if err != nil {
		return nil, err
	}
	return prepared, cmp.Or(r.checkWritesNoStandIn(prepared), r.checkMayDropTriggers(prepared))
}

// checkMayDropTriggers is for the one object that a role can add to another role's table, but cannot remove. Supabase
// allows that for its own tables.
func (r *rehearsalRun) checkMayDropTriggers(prepared *reverse.Reverse) error {
	for _, key := range prepared.ChangedKeys {
		_, table, _ := strings.Cut(key, " ON ")
		schema, _, _ := strings.Cut(table, ".")
		_, isUnowned := r.real.unownedTables[table]
		if isUnowned && strings.HasPrefix(key, "TRIGGER ") && !slices.Contains(r.real.providerSchemas, schema) {
			return &ops.Error{Message: "Only the owner of " + ops.PrintableName(table) + " could remove its trigger."}
		}
	}
	return nil
}

func (r *rehearsalRun) checkWritesNoStandIn(prepared *reverse.Reverse) error {
	isStandIn := func(t reverse.SavedTable) bool { return slices.Contains(r.standInMembers, string(t.Name)) }
	if slices.ContainsFunc(prepared.Tables, isStandIn) {
		return &ops.Error{Message: actsOutsideReason}
	}
	return nil
}

func (r *rehearsalRun) explainMissingReverse(err error) string {
	r.rehearser.log.Info("rehearsal: no reverse", "database", r.options.Alias, "cause", DescribeWithoutValues(err))
	return reverse.Explain(err)
}

// completeReverses checks the reverses against the rows that the real database has now.
func (r *rehearsalRun) completeReverses(ctx context.Context, cacheKey string) {
	t := &r.trace
	switch {
	case t.Reverses.Reverses == nil:
		return
	case t.Effects != nil && t.Effects.HTTPRequests > 0:
		t.Reverses = t.Reverses.WithObstacle(len(r.steps)-1, actsOutsideReason)
	}

	r.checkSavedTables(ctx)
	hasWrittenRows := t.Effects != nil && len(t.Effects.Tables) > 0
	needsProof := func(p *reverse.Reverse) bool {
		return p != nil && (len(p.Tables) > 0 || (p.MayWrite && hasWrittenRows))
	}
	if !slices.ContainsFunc(t.Reverses.Reverses, needsProof) {
		return
	}

	proved, isCached := r.rehearser.findCachedReverses(cacheKey)
	if !isCached {
		proved = r.proveReversesOnRows(ctx, needsProof)
	}
	if countReverses(proved) == countReverses(t.Reverses) { // another attempt may succeed
		r.rehearser.rememberReverses(cacheKey, proved)
	}
	t.Reverses = proved
	r.checkSavedTables(ctx)
}

func (r *rehearsalRun) checkSavedTables(ctx context.Context) {
	r.trace.Reverses.Reverses = slices.Clone(r.trace.Reverses.Reverses)
	for step := range slices.Backward(r.trace.Reverses.Reverses) {
		prepared := r.trace.Reverses.Reverses[step]
		if prepared == nil {
			continue
		}
		checked, err := prepared.CheckTables(ctx, r.real.Reader)
		r.trace.Reverses.Reverses[step] = checked
		if _, hasReason := errors.AsType[*ops.Error](err); hasReason {
			r.trace.Reverses = r.dropReverse(r.trace.Reverses, step, err)
		} else if err != nil {
			r.trace.Reverses = reverse.Set{}.WithObstacle(step, r.explainMissingReverse(err))
			return
		}
	}
}

func countReverses(set reverse.Set) int {
	return len(ops.Filter(set.Reverses, func(r *reverse.Reverse) bool { return r != nil }))
}

func (r *rehearsalRun) proveReverse(
	ctx context.Context, file reverse.File, prepared *reverse.Reverse,
) (proved *reverse.Reverse, err error) {
	for _, table := range prepared.Tables { // the role may own the copy of a table that is another role's
		name := string(table.Name)
		if lacking := r.real.unownedTables[name]; lacking != "" {
			if _, err := r.conn.Exec(ctx, "REVOKE "+lacking+" ON "+name+" FROM CURRENT_USER"); err != nil {
				return nil, err
			}
		}
	}
	if proved, err = reverse.ProveOnRows(ctx, r.conn, r.settingsSQL(), file, prepared); err != nil {
		return nil, err
	}
	return proved, r.checkWritesNoStandIn(proved)
}

func (r *rehearsalRun) runOneStep(ctx context.Context, step int) error {
	var trace Observation
	runner, err := r.newFileRunner(ctx, &trace)
	if err != nil {
		return err
	}

	err = r.limitSize(ctx, func(ctx context.Context) error { return runner.runSteps(ctx, r.steps[step:step+1]) })
	if !trace.allStepsPassed() {
		return cmp.Or[error](err, &ops.Error{Message: "An earlier file failed on the copied rows."})
	}
	return err
}

// rememberReverses keeps a proof for the check before the run.
func (r *Rehearser) rememberReverses(key string, set reverse.Set) {
	r.mu.Lock()
	defer r.mu.Unlock()

	others := slices.DeleteFunc(r.cachedReverses, func(c cachedReverses) bool { return c.key == key })
	r.cachedReverses = append(others[max(0, len(others)-maxCachedTraces+1):], cachedReverses{key, set})
}

type cachedReverses struct {
	key string
	set reverse.Set
}

func (r *Rehearser) findCachedReverses(key string) (_ reverse.Set, isCached bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	cached, isCached := ops.Find(r.cachedReverses, func(c cachedReverses) bool { return c.key == key })
	return cached.set, isCached
}
