package job

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
)

// maxTasks limits the tasks that wait or run in this process. A later search for orphaned work finds the others.
const maxTasks = 2000

// taskTracker knows the tasks of this process, so that none runs twice at the same time.
type taskTracker struct {
	mu           sync.Mutex
	tasks        map[task]*taskState
	taskReleased chan struct{} // closed and replaced whenever a task is released or begins its check
}

// task is one piece of work: its kind and the id of a request or message, or the key of a typed command.
type task struct {
	kind approval.WorkKind
	id   int64
	key  string
}

// isRepeatable reports whether another instance, or a later attempt, can do the task again. At the end of the program
// such a task gets only a moment.
func (t task) isRepeatable() bool {
	return t.kind == approval.WorkDeliverMessage || t.kind == approval.WorkRefreshHomes || t.kind == workRunPeriodic
}

type taskState struct {
	cancelRun  context.CancelCauseFunc // cancels the run; nil while nothing runs
	changed    chan struct{}           // has an element if the task must be repeated because something changed after its start
	isChecking bool                    // the request is checked before its run, so a stop would cancel nothing
}

func newTaskTracker() *taskTracker {
	return &taskTracker{tasks: map[task]*taskState{}, taskReleased: make(chan struct{})}
}

// claim adds the task and returns true if it is not running here yet. Otherwise it returns false, and with
// repeatIfRunning the running task is repeated afterwards.
func (tt *taskTracker) claim(t task, repeatIfRunning bool) bool {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	if state := tt.tasks[t]; state != nil {
		if repeatIfRunning {
			select {
			case state.changed <- struct{}{}:
			default:
			}
		}
		return false
	}
	if len(tt.tasks) >= maxTasks {
		return false
	}
	tt.tasks[t] = &taskState{changed: make(chan struct{}, 1)}
	return true
}

func (tt *taskTracker) has(t task) bool {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	return tt.tasks[t] != nil
}

// releaseUnlessChanged removes the task, unless something has changed and it must be repeated; then it returns false.
func (tt *taskTracker) releaseUnlessChanged(t task) bool {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	select {
	case <-tt.tasks[t].changed:
		return false
	default:
		tt.remove(t)
		return true
	}
}

// waitForChangeOrDelay waits until something changes, or for the given delay at most. It returns false if ctx ends first.
func (tt *taskTracker) waitForChangeOrDelay(ctx context.Context, t task, delay time.Duration) (mayContinue bool) {
	tt.mu.Lock()
	changed := tt.tasks[t].changed
	tt.mu.Unlock()
	select {
	case <-time.After(delay):
	case <-changed:
	case <-ctx.Done():
		return false
	}
	return true
}

// release removes the task even if something has changed. Other instances find the work.
func (tt *taskTracker) release(t task) {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	tt.remove(t)
}

func (tt *taskTracker) remove(t task) {
	delete(tt.tasks, t)
	tt.wakeWaiters()
}

func (tt *taskTracker) wakeWaiters() {
	close(tt.taskReleased)
	tt.taskReleased = make(chan struct{})
}

func (tt *taskTracker) setChecking(t task, isChecking bool) {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	tt.tasks[t].isChecking = isChecking
	tt.wakeWaiters()
}

func (tt *taskTracker) setCancel(t task, cancelRun context.CancelCauseFunc) {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	tt.tasks[t].cancelRun = cancelRun
}

// cancelFunc returns the function that cancels the task, or nil if the task does not run in this process.
func (tt *taskTracker) cancelFunc(t task) context.CancelCauseFunc {
	tt.mu.Lock()
	defer tt.mu.Unlock()
	if state := tt.tasks[t]; state != nil {
		return state.cancelRun
	}
	return nil
}

// waitUntilIdle waits until no task is left. It returns false if ctx ends first.
func (tt *taskTracker) waitUntilIdle(ctx context.Context) bool {
	return tt.waitUntilNone(ctx, func(task) bool { return true })
}

// waitUntilOnlyRepeatable waits until only tasks are left that can be done again. It returns false if ctx ends first.
func (tt *taskTracker) waitUntilOnlyRepeatable(ctx context.Context) bool {
	return tt.waitUntilNone(ctx, func(t task) bool { return !t.isRepeatable() })
}

// waitUntilNothingRuns is waitUntilOnlyRepeatable without the requests that are only being checked.
func (tt *taskTracker) waitUntilNothingRuns(ctx context.Context) bool {
	return tt.waitUntilNone(ctx, func(t task) bool { return !t.isRepeatable() && !tt.tasks[t].isChecking })
}

// waitUntilNone calls matches with the lock held.
func (tt *taskTracker) waitUntilNone(ctx context.Context, matches func(task) bool) bool {
	for {
		tt.mu.Lock()
		isLeft := slices.ContainsFunc(slices.Collect(maps.Keys(tt.tasks)), matches)
		taskReleased := tt.taskReleased
		tt.mu.Unlock()
		if !isLeft {
			return true
		}
		select {
		case <-taskReleased:
		case <-ctx.Done():
			return false
		}
	}
}
