package problems

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// readHeldReleases returns the queues that no open card explains, by their databases.
func (t Tools) readHeldReleases(ctx context.Context, databases []string) (map[string]release.Queue, error) {
	queues := map[string]release.Queue{}
	databases = ops.Filter(databases, func(name string) bool { return len(t.Databases[name].ReleaseGates) > 0 })
	if len(databases) == 0 {
		return queues, nil
	}

	records, err := release.Records.ReadAll(ctx, t.TaskRecords)
	if err != nil {
		return nil, err
	}

	for _, name := range databases {
		record := records[name]
		queue := record.BuildQueue(t.Databases[name].ReleaseGates)
		if !record.IsProblem || len(queue.Commits) == 0 {
			continue
		}

		// Somebody may have made a request since the last check.
		filter := approval.Filter{Databases: []string{name}, States: approval.OpenStates()}
		open, err := t.Requests.ListRequests(ctx, filter)
		if err != nil {
			return queues, err
		}
		if _, isExplained := releases.FindExplainingRequest(queue.Cause.Decision, open); !isExplained {
			queues[name] = queue
		}
	}
	return queues, nil
}

// addHeldReleases makes one problem of a hold and the failure or rejection that causes it.
func addHeldReleases(open []problem.Problem, records Records, now Reading) []problem.Problem {
	queue, isHeld := records.heldReleases[now.Target.Database]
	if !isHeld || now.IsDown && queue.Cause.Hold != release.UnreadDatabase {
		return open
	}

	held := releases.DescribeHeldReleases(now.Target.Database, queue)
	failure := slices.IndexFunc(open, func(p problem.Problem) bool { return p.Kind == problem.MigrationFailed })
	if failure >= 0 && queue.Cause.Request.State.IsRunResult() {
		open[failure].Consequence = held.Title + ". " + held.Consequence
		open[failure].Steps = append(open[failure].Steps, ops.Words("A revert lets the other changes go live."))
		return open
	}

	if queue.Cause.Request.State == approval.Rejected {
		open = slices.DeleteFunc(open, func(p problem.Problem) bool { return p.Kind == problem.MigrationRejected })
	}
	return append(open, held)
}
