package alarm

import (
	"cmp"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// ListProblems returns the open problems of a database, the most urgent first. Each says since when it exists. Tasks
// that fail for the same reason are one problem.
func (state State) ListProblems(database string) (open []problem.Problem) {
	for _, a := range state.OpenAlarms(database) {
		if a.GoodSince == nil && a.Kind != problem.TaskFailing {
			a.Since = cmp.Or(a.Since, a.FirstSeenAt)
			open = append(open, a.Problem)
		}
	}

	var reasons []string
	for _, task := range state.ListFailedTasks(database) {
		if !state.keepsFailing(task) || slices.Contains(reasons, task.LastError) {
			continue
		}

		reasons = append(reasons, task.LastError)
		open = append(open, problem.Problem{
			Database: database, Kind: problem.TaskFailing, Task: task.Task,
			Summary: task.LastError, Since: task.FailingSince, Fix: task.Fix,
		})
	}
	return open
}

// FindProblem returns a database's open problem of one kind.
func (state State) FindProblem(database string, kind problem.Kind) (_ problem.Problem, isOpen bool) {
	return ops.Find(state.ListProblems(database), func(p problem.Problem) bool { return p.Kind == kind })
}

// ListWipes returns a database's open losses of data, the newest first.
func (state State) ListWipes(database string) []problem.Problem {
	isWipe := func(p problem.Problem) bool { return p.Kind == problem.DataWiped }
	wipes := ops.Filter(state.ListProblems(database), isWipe)
	slices.SortStableFunc(wipes, func(a, b problem.Problem) int { return b.LossFoundAt.Compare(a.LossFoundAt) })
	return wipes
}

// ListFailedTasks returns the tasks of a database whose last run has failed. Redis has a report of its own.
func (state State) ListFailedTasks(database string) []TaskRecord {
	return ops.Filter(state.Tasks, func(r TaskRecord) bool {
		return r.Database == database && r.FailureCount > 0 && r.Name != "redis"
	})
}

// keepsFailing does not wait for the task's alarm. It ignores a single failure, and those that another alarm explains.
func (state State) keepsFailing(task TaskRecord) bool {
	if task.NeedsPerson {
		return true
	}

	causes := []problem.Kind{problem.Unreachable, problem.LimitReached}
	if task.Name == problem.BackupTaskName {
		causes = append(causes, problem.BackupNotStarted, problem.BackupStoreUnreadable)
	}
	isCause := func(a Alarm) bool { return slices.Contains(causes, a.Kind) }

	isExplained := slices.ContainsFunc(state.OpenAlarms(task.Database), isCause)
	isRepeated := task.FailureCount > 1 && state.ReadAt.Sub(task.LastErrorAt) <= MaxCheckAge
	isMainTask := task.Database != "" && !task.IsSecondary
	return isMainTask && isRepeated && !isExplained
}
