package clock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// A task raises an alarm when it has failed for failedChecksUntilAlarm check intervals, and at least for minTaskAlarmDelay.
const (
	failedChecksUntilAlarm = 10
	minTaskAlarmDelay      = 20 * time.Second
	// downDatabaseDelay lets the pings raise the alarm about a database before its tasks raise theirs.
	downDatabaseDelay = 90 * time.Second
)

// taskResults has the last result of each task that has run since results were last stored.
type taskResults struct {
	mu     sync.Mutex
	byTask map[problem.Task]error
}

func (t *taskResults) add(task problem.Task, err error) {
	if errors.Is(err, errSkipped) {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byTask == nil {
		t.byTask = map[problem.Task]error{}
	}
	t.byTask[task] = err
}

func (t *taskResults) take() map[problem.Task]error {
	t.mu.Lock()
	defer t.mu.Unlock()
	taken := t.byTask
	t.byTask = nil
	return taken
}

// runStep runs a part of a task whose failure has its own consequence, and therefore its own alarm.
func (s *Scheduler) runStep(step problem.Task, run func() error) {
	s.taskResults.add(step, s.catchPanic(step, run))
}

func (s *Scheduler) catchPanic(task problem.Task, run func() error) error {
	return bot.CatchPanic(s.Log.With("task", task.Name, "database", task.Database), run)
}

// storeTaskResult is for work outside of Tick.
func (s *Scheduler) storeTaskResult(ctx context.Context, task problem.Task, err error) {
	if errors.Is(err, errSkipped) {
		return
	}
	if _, stateErr := s.StateDB(); err == nil && stateErr != nil { // there is nothing to log, and no place to store it
		return
	}
	_ = s.storeTaskResults(ctx, map[problem.Task]error{task: err}) // outage.go reports if the state database fails
}

// storeTaskResults stores the results, which raises and ends the alarms about tasks. It logs and returns their errors.
func (s *Scheduler) storeTaskResults(ctx context.Context, errorOf map[problem.Task]error) error {
	if isStopping(ctx) { // then errors say nothing about the tasks
		return nil
	}

	tasks := slices.SortedFunc(maps.Keys(errorOf), func(a, b problem.Task) int {
		return cmp.Or(cmp.Compare(a.Database, b.Database), cmp.Compare(a.Name, b.Name), cmp.Compare(a.App, b.App))
	})

	interval := cmp.Or(s.CheckInterval, time.Minute)
	check := alarm.CheckResult{TaskAlarmDelay: max(failedChecksUntilAlarm*interval, minTaskAlarmDelay)}
	if s.hasDownDatabase.Load() {
		check.TaskAlarmDelay = max(check.TaskAlarmDelay, downDatabaseDelay)
	}

	var errs []error
	for _, task := range tasks {
		check.TaskResults = append(check.TaskResults, newTaskResult(task, errorOf[task]))
		if err := errorOf[task]; err != nil {
			s.Log.Warn("a background task failed", "task", task.Name, "database", task.Database, "error", ops.Redact(err.Error()))
			errs = append(errs, fmt.Errorf("%s: %w", task.Activity, err))
		}
	}

	err := s.updateAlarms(context.WithoutCancel(ctx), check)
	if err != nil {
		s.Log.Warn("the results of background tasks were not stored", "error", ops.Redact(err.Error()))
	}
	return errors.Join(append(errs, err)...)
}

func newTaskResult(task problem.Task, err error) alarm.TaskResult {
	if err == nil {
		return alarm.TaskResult{Task: task}
	}

	reason, isExplained := errors.AsType[*ops.Error](err)
	switch {
	case isExplained:
	case errors.Is(err, context.DeadlineExceeded):
		reason = &ops.Error{Message: task.Activity + " takes too long.", Hint: "See dbbot's log."}
	default:
		reason = &ops.Error{Message: task.Activity + " fails.", Hint: "See dbbot's log."}
	}

	fix := reason.Hint
	if errors.Is(err, ops.ErrUnavailable) && !connect.IsLoginRefused(err) { // its hint is for people who have typed a command
		fix = "Check the service and dbbot's network. dbbot keeps trying."
	}

	_, hasOwnAlarm := errors.AsType[ownAlarmError](err)
	problem := cmp.Or(reason.Message, task.Activity+" fails.")
	return alarm.TaskResult{
		Task: task, Problem: ops.Redact(problem), Fix: ops.Redact(fix), Topic: findAlarmTopic(err), HasOwnAlarm: hasOwnAlarm,
	}
}

func findAlarmTopic(err error) string {
	if connect.IsLoginRefused(err) {
		return problem.LoginTopic
	}
	return ""
}

// ownAlarmError marks an error of a task for which there is a rule with its own name in the configuration.
type ownAlarmError struct{ error }

func (o ownAlarmError) Unwrap() error { return o.error }

// recordAuditEntryOnce records what a task is about to do, unless an earlier attempt has recorded the same.
func recordAuditEntryOnce(ctx context.Context, state StateDB, entry audit.Entry) error {
	earlier, err := state.ListAuditEntries(ctx, audit.Filter{Databases: []string{entry.Database}, Events: []string{entry.Event}})
	if err != nil || slices.ContainsFunc(earlier, func(e audit.Entry) bool { return e.Detail == entry.Detail }) {
		return err
	}
	return state.RecordAuditEntry(ctx, entry)
}
