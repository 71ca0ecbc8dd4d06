package alarm

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops/status/problem"
)

// TaskResult is the result of one run of a task.
type TaskResult struct {
	problem.Task
	Problem     string // empty after a success
	Fix         string
	Topic       string // problem.LoginTopic or empty
	HasOwnAlarm bool   // another condition reports the problem
}

// TaskRecord says how the runs of a task have ended.
type TaskRecord struct {
	problem.Task
	LastRunAt     time.Time
	LastSuccessAt time.Time `json:",omitzero"`
	LastErrorAt   time.Time `json:",omitzero"`
	LastError     string    `json:",omitempty"`
	Fix           string    `json:",omitempty"`
	FailingSince  time.Time `json:",omitzero"`  // zero if the last run succeeded
	FailureCount  int       `json:",omitempty"` // in a row
	NeedsPerson   bool      `json:",omitempty"` // the task has failed for long, and no other alarm explains that
}

const (
	// minTaskFailures prevents an alarm after two failures between which dbbot did not run.
	minTaskFailures = 3
	// taskTTL is how long dbbot remembers a task that no longer runs. It is longer than the interval of every task.
	taskTTL = 2 * time.Hour
)

func (state State) findTask(task problem.Task) int {
	return slices.IndexFunc(state.Tasks, func(r TaskRecord) bool { return r.IsSame(task) })
}

// recordTaskResults updates the records of the tasks. It returns the observations that raise and end their alarms.
func (e *evaluator) recordTaskResults() (observations []problem.Problem) {
	e.Tasks = slices.DeleteFunc(e.Tasks, func(r TaskRecord) bool { return e.now.Sub(r.LastRunAt) > taskTTL })
	for _, result := range e.TaskResults {
		if e.findTask(result.Task) < 0 {
			e.Tasks = append(e.Tasks, TaskRecord{Task: result.Task})
		}
		e.Tasks[e.findTask(result.Task)].addResult(result, e.now)
	}

	for _, result := range e.TaskResults {
		record := &e.Tasks[e.findTask(result.Task)]
		isLasting := record.FailureCount >= minTaskFailures && e.now.Sub(record.FailingSince) >= e.TaskAlarmDelay
		if isLasting && !result.HasOwnAlarm && !e.hasOtherCause(result.Task) {
			record.NeedsPerson = true
		}

		observation := problem.Problem{Database: result.Database, Kind: problem.TaskFailing, Task: result.Task}
		if record.NeedsPerson {
			observation.Summary, observation.Fix, observation.Topic = result.Problem, result.Fix, result.Topic
		}
		observations = append(observations, observation)
	}
	return observations
}

func (t *TaskRecord) addResult(result TaskResult, now time.Time) {
	t.Task, t.LastRunAt = result.Task, now
	if result.Problem == "" {
		t.LastSuccessAt, t.FailingSince, t.FailureCount, t.NeedsPerson = now, time.Time{}, 0, false
		return
	}

	if t.FailureCount == 0 {
		t.FailingSince = now
	}
	t.FailureCount++
	t.LastErrorAt, t.LastError, t.Fix = now, result.Problem, result.Fix
}

// hasOtherCause reports whether another problem of the task's database explains why the task fails.
func (e *evaluator) hasOtherCause(task problem.Task) bool {
	stopsAllWork := func(a Alarm) bool { return a.Kind == problem.Unreachable || a.Kind == problem.LimitReached }
	if slices.ContainsFunc(e.OpenAlarms(task.Database), stopsAllWork) {
		return true
	}

	return task.IsSecondary && slices.ContainsFunc(e.Tasks, func(r TaskRecord) bool {
		return r.Database == task.Database && !r.IsSecondary && r.FailureCount > 0
	})
}

// hasCauseOf reports whether an active alarm of the incident explains why more of dbbot's work fails. Tasks and backups run
// at different intervals, so they may notice one cause hours apart.
func (i Incident) hasCauseOf(a Alarm) bool {
	return slices.ContainsFunc(i.ActiveAlarms(), func(known Alarm) bool {
		isAboutLogin := known.Topic == problem.LoginTopic || known.Topic == problem.NewSessionsTopic

		switch {
		case known.Database != a.Database:
			return false
		case a.Topic == problem.LoginTopic && isAboutLogin:
			return true
		case a.Kind == problem.BackupNotStarted, a.Kind == problem.BackupTooOld:
			return known.Kind == problem.Unreachable || known.Kind == problem.BackupNotStarted
		}
		return a.Kind == problem.TaskFailing && a.Summary == known.Summary
	})
}

// isSameKind separates the alarms of tasks from unrelated problems of a database, among which nobody would notice them.
func (a Alarm) isSameKind(b Alarm) bool {
	return (a.Kind == problem.TaskFailing) == (b.Kind == problem.TaskFailing)
}
