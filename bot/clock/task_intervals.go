package clock

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// lastRuns has a single record, so that a tick needs one statement to find the due tasks. Its map has the keys of all
// tasks with an interval, except local ones.
var lastRuns = task.Kind[map[string]lastRun]{Name: "last_runs", Version: 1}

type lastRun struct {
	StartedAt  time.Time
	NeedsRetry bool `json:",omitempty"` // until it has succeeded
}

// retryInterval replaces a longer interval after a run has failed, or its process has died.
const retryInterval = 5 * time.Minute

// allowsNextRun is also true for a run in the future, so that a corrected clock stops no task.
func (l lastRun) allowsNextRun(interval time.Duration, now time.Time) bool {
	if l.NeedsRetry {
		interval = min(interval, retryInterval)
	}
	return !now.Truncate(interval).Equal(l.StartedAt.Truncate(interval))
}

// claimDueTasks leaves out the tasks that some instance has started in their present interval. Even with an error, it
// returns the tasks of every tick.
func (s *Scheduler) claimDueTasks(ctx context.Context, state StateDB, tasks []Task) (due []Task, err error) {
	now := s.Now().UTC()
	err = lastRuns.Update(ctx, state, "", func(runs *map[string]lastRun, _ time.Time) {
		if *runs == nil {
			*runs = map[string]lastRun{}
		}

		due = ops.Filter(tasks, func(t Task) bool {
			return t.Interval == 0 || (*runs)[t.formatKey()].allowsNextRun(t.Interval, now)
		})
		for _, t := range due {
			if t.Interval > 0 {
				(*runs)[t.formatKey()] = lastRun{StartedAt: now, NeedsRetry: t.Interval > retryInterval}
			}
		}
	})
	if err != nil {
		return ops.Filter(tasks, func(t Task) bool { return t.Interval == 0 }), err
	}

	for i, t := range due {
		if t.Interval > retryInterval {
			due[i].Run = func(ctx context.Context) error { return runAndRecordSuccess(ctx, state, t) }
		}
	}
	return due, nil
}

func runAndRecordSuccess(ctx context.Context, state StateDB, t Task) error {
	if err := t.Run(ctx); err != nil {
		return err
	}

	return lastRuns.Update(ctx, state, "", func(runs *map[string]lastRun, _ time.Time) {
		if run, isStored := (*runs)[t.formatKey()]; isStored {
			(*runs)[t.formatKey()] = lastRun{StartedAt: run.StartedAt}
		}
	})
}

// needsTimer reports whether ticks cannot start a task, because they run on one instance only, or too rarely.
func (s *Scheduler) needsTimer(t Task) bool {
	isFrequent := t.Interval > 0 && t.Interval < cmp.Or(s.CheckInterval, time.Minute)
	return t.IsLocal || isFrequent
}

// RunTimers runs the tasks that ticks cannot start, until ctx ends. Every instance calls it.
func (s *Scheduler) RunTimers(ctx context.Context) {
	byInterval := map[time.Duration][]Task{}
	for _, t := range s.listTimerTasks() {
		byInterval[t.Interval] = append(byInterval[t.Interval], t)
	}

	var timers sync.WaitGroup
	for interval, tasks := range byInterval {
		timers.Go(func() { s.repeatTasks(storage.WithBackgroundPool(ctx), interval, tasks) })
	}
	timers.Wait()
}

// repeatTasks runs one task after the other, so that a start does not connect to all databases at once.
func (s *Scheduler) repeatTasks(ctx context.Context, interval time.Duration, tasks []Task) {
	for len(tasks) > 0 && ctx.Err() == nil {
		nextAt := time.Now().Add(interval)
		tasks = slices.DeleteFunc(tasks, func(t Task) bool {
			hasSucceeded := s.runBetweenTicks(ctx, t) == nil
			return hasSucceeded && t.EndsWithSuccess
		})
		ops.Sleep(ctx, time.Until(nextAt))
	}
}

func (s *Scheduler) runBetweenTicks(ctx context.Context, t Task) error {
	if !t.IsLocal {
		state, err := s.StateDB()
		if err != nil {
			return err
		}
		if due, err := s.claimDueTasks(ctx, state, []Task{t}); len(due) == 0 {
			return err
		}
	}

	err := s.runWithTimeout(ctx, t)
	s.storeTaskResult(ctx, t.Task, err)
	return err
}
