package rehearse

import (
	"cmp"
	"context"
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

// actsOutsideReason is that of a reverse.Obstacle.
const actsOutsideReason = "It may act outside the database, through a scheduled job, a secret or a web request."

// fileObserver collects what a reverse needs to know about each file. A nil observer does nothing.
type fileObserver struct {
	history  planner.HistoryTable
	first    int            // the first step that gets a reverse
	unowned  []string       // the tables of other roles
	files    []reverse.File // by step
	current  *reverse.File  // nil before the first observed file
	obstacle reverse.Set
}

func newFileObserver(real *realDatabase, stepCount int) *fileObserver {
	o := &fileObserver{history: real.history, files: make([]reverse.File, stepCount)}
	o.unowned = slices.Collect(maps.Keys(real.unownedTables))
	if oldest := stepCount - reverse.MaxFiles; oldest > 0 {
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

// addSkippedStatement notes a statement of the current file that has not run.
func (f *fileObserver) addSkippedStatement(index int) {
	if f != nil && f.current != nil {
		f.current.SkippedStatements = append(f.current.SkippedStatements, index)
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
func (t *trial) prepareReverses(ctx context.Context, o *fileObserver) {
	ctx, cancel := context.WithTimeout(ctx, reversesTimeout)
	defer cancel()

	set := reverse.Set{Reverses: make([]*reverse.Reverse, len(t.steps)), Obstacle: o.obstacle.Obstacle}
	t.SchemaReverses = make([]*reverse.SchemaReverse, len(t.steps))
	last := len(t.steps) - 1
	if t.db.httpRequests.Load() > 0 {
		set = set.WithObstacle(last, actsOutsideReason)
	}

	for step := last; step >= o.first && (set.Obstacle == nil || step > set.Obstacle.Step); step-- {
		file := &o.files[step]
		file.SetScript(t.steps[step].Script)
		file.IsLast = step == last

		prepared, err := t.prepareReverse(ctx, *file)
		set.Reverses[step] = prepared
		if err == nil {
			t.SchemaReverses[step] = prepared.OmitValues(o.files[step:])
			continue
		}
		set = t.db.job.dropReverse(set, step, err)
		if !t.steps[step].Step.Migration.IsReversible() {
			t.prepareSchemaReverses(ctx, o, step, err)
		}
		if step > o.first && t.steps[step].Step.Migration.IsReversible() && !t.getPastFile(ctx, step, *file) {
			set = set.WithObstacle(step-1, "A later file of the run has changes that dbbot cannot reverse.")
		}
	}
	t.Reverses = set
	t.db.job.reversedFiles = o.files
}

func (r *rehearsal) dropReverse(set reverse.Set, step int, err error) reverse.Set {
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
func (t *trial) getPastFile(ctx context.Context, step int, file reverse.File) (isPast bool) {
	down := lint.ParseSteps([]planner.Step{{Migration: t.steps[step].Step.Migration, Down: true}})
	if _, err := t.db.runStep(ctx, down[0]); err != nil {
		return false
	}
	if connect.ExecScript(ctx, t.db.conn, "ROLLBACK") != nil { // after a failure, Prepare may still get there
		return false
	}

	file.HasDownFile = true
	file.IsLast = false
	reset := listResetStatements(t.db.listSettingStatements())
	_, err := reverse.Prepare(ctx, t.db.conn, reset, t.db.job.real.history, file)
	return err == nil
}

func (t *trial) prepareReverse(ctx context.Context, file reverse.File) (*reverse.Reverse, error) {
	reset := listResetStatements(t.db.listSettingStatements())
	prepared, err := reverse.Prepare(ctx, t.db.conn, reset, t.db.job.real.history, file)
	if err != nil {
		return nil, err
	}
	return prepared, cmp.Or(t.db.checkWritesNoStandIn(prepared), t.db.job.real.checkMayDropTriggers(prepared))
}

// checkMayDropTriggers is for the one object that a role can add to another role's table, but cannot remove. Supabase
// allows that for its own tables.
func (r *realDatabase) checkMayDropTriggers(prepared *reverse.Reverse) error {
	for _, key := range prepared.ChangedKeys {
		_, table, _ := strings.Cut(key, " ON ")
		schema, _, _ := strings.Cut(table, ".")
		_, isUnowned := r.unownedTables[table]
		if isUnowned && strings.HasPrefix(key, "TRIGGER ") && !slices.Contains(r.providerSchemas, schema) {
			return &ops.Error{Message: "Only the owner of " + ops.PrintableName(table) + " could remove its trigger."}
		}
	}
	return nil
}

func (s *scratchCopy) checkWritesNoStandIn(prepared *reverse.Reverse) error {
	isStandIn := func(t reverse.SavedTable) bool { return slices.Contains(s.standInMembers, string(t.Name)) }
	if slices.ContainsFunc(prepared.Tables, isStandIn) {
		return &ops.Error{Message: actsOutsideReason}
	}
	return nil
}

func (r *rehearsal) explainMissingReverse(err error) string {
	r.rehearser.log.Info("rehearsal: no reverse", "database", r.options.Alias, "cause", DescribeWithoutValues(err))
	return reverse.Explain(err)
}
