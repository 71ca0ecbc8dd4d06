package clock

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// tickTimeout ends a check before the next one begins, a minute later.
const tickTimeout = 50 * time.Second

// Tick runs the due tasks once. One instance calls it at least every minute; two calls at the same time do no harm.
func (s *Scheduler) Tick(ctx context.Context) error {
	state, err := s.StateDB()
	if err != nil {
		return err
	}

	current := &tick{Scheduler: s, state: state}
	return s.runDueTasks(ctx, state, slices.DeleteFunc(current.listTasks(), s.needsTimer))
}

// runDueTasks returns the errors of the tasks, which it has logged and stored.
func (s *Scheduler) runDueTasks(ctx context.Context, state StateDB, tasks []Task) error {
	ctx, cancel := context.WithTimeout(storage.WithBackgroundPool(ctx), tickTimeout)
	defer cancel()

	due, claimErr := s.claimDueTasks(ctx, state, tasks)
	if claimErr != nil {
		s.Log.Warn("rare background tasks were not started", "error", ops.Redact(claimErr.Error()))
	}

	s.runConcurrently(ctx, due)
	return errors.Join(claimErr, s.storeTaskResults(ctx, s.taskResults.take()))
}

// runConcurrently runs at most maxConcurrentTasks with the same name at a time.
func (s *Scheduler) runConcurrently(ctx context.Context, tasks []Task) {
	endOf := map[string]chan struct{}{}
	for _, first := range tasks {
		if endOf[first.Name] != nil {
			continue
		}

		group := ops.Filter(tasks, func(t Task) bool { return t.Name == first.Name })
		s.runs.sortFastestFirst(group)
		awaited := ops.Map(first.After, func(name string) chan struct{} { return endOf[name] })
		ended := make(chan struct{})
		endOf[first.Name] = ended

		go func() {
			defer close(ended)
			for _, end := range awaited {
				if end != nil {
					<-end
				}
			}
			forEachConcurrently(group, func(t Task) { s.runDuringTick(ctx, t) })
		}()
	}

	for _, ended := range endOf {
		<-ended
	}
}

func (s *Scheduler) runDuringTick(tickCtx context.Context, t Task) {
	run := func(ctx context.Context) {
		startedAt := time.Now()
		s.taskResults.add(t.Task, s.runWithTimeout(ctx, t))
		s.runs.setDuration(t.formatKey(), time.Since(startedAt))
	}

	if t.Timeout > tickTimeout {
		s.runs.runBeyondTick(tickCtx, t.formatKey(), run)
	} else {
		run(tickCtx)
	}
}

func (s *Scheduler) runWithTimeout(ctx context.Context, t Task) error {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	return s.catchPanic(t.Task, func() error { return t.Run(ctx) })
}

// Close cancels the tasks that have outlasted their tick, and waits for them. No tick may run any more.
func (s *Scheduler) Close() {
	s.runs.cancelAll()
	s.runs.ended.Wait()
}

// taskRuns tracks the runs in this process, by the keys of their tasks.
type taskRuns struct {
	mu            sync.Mutex
	lastDurations map[string]time.Duration
	cancelFuncs   map[string]context.CancelFunc // of the runs that may outlast their tick
	ended         sync.WaitGroup
}

func newTaskRuns() *taskRuns {
	return &taskRuns{lastDurations: map[string]time.Duration{}, cancelFuncs: map[string]context.CancelFunc{}}
}

// sortFastestFirst keeps a service that hangs from delaying other databases. If a tick is over before the turn of a
// task, its run ends at once. That counts as fast, so the task is among the first in the next tick.
func (t *taskRuns) sortFastestFirst(tasks []Task) {
	t.mu.Lock()
	defer t.mu.Unlock()
	slices.SortStableFunc(tasks, func(a, b Task) int {
		return cmp.Compare(t.lastDurations[a.formatKey()], t.lastDurations[b.formatKey()])
	})
}

func (t *taskRuns) setDuration(key string, duration time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastDurations[key] = duration
}

// runBeyondTick waits for run until the tick ends, and then lets it continue. The rehearsal of a large schema on a
// distant server takes minutes, and would otherwise begin again in every tick. It does nothing while the last run with
// this key continues.
func (t *taskRuns) runBeyondTick(tickCtx context.Context, key string, run func(context.Context)) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(tickCtx))
	if !t.tryAdd(key, cancel) {
		cancel()
		return
	}

	done := make(chan struct{})
	t.ended.Go(func() {
		defer close(done)
		defer t.remove(key)
		defer cancel()
		run(ctx)
	})

	select {
	case <-done:
	case <-tickCtx.Done():
		if isStopping(tickCtx) {
			cancel()
			<-done
		}
	}
}

func (t *taskRuns) tryAdd(key string, cancel context.CancelFunc) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cancelFuncs[key] != nil {
		return false
	}
	t.cancelFuncs[key] = cancel
	return true
}

func (t *taskRuns) remove(key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.cancelFuncs, key)
}

func (t *taskRuns) cancelAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, cancel := range t.cancelFuncs {
		cancel()
	}
}

// isStopping tells the end of the program from a timeout.
func isStopping(ctx context.Context) bool {
	return errors.Is(ctx.Err(), context.Canceled)
}
