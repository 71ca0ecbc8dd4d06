package clock

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// A health endpoint usually queries its database, so each call wakes a database that suspends when idle. That the
// database is awake is no reason for a call either, because each call would then cause the next one.
const (
	// endpointWatchDuration is how long after a release or migration every check calls the endpoints.
	endpointWatchDuration = 5 * time.Minute
	// hourlyCallOffset is the same for all databases, because they may share a compute. It avoids the start of the
	// hour, when dbbot pauses its checks so that an unused compute is suspended.
	hourlyCallOffset = 30 * time.Minute
)

// endpointCalls has the last call of each database's resting endpoints.
var endpointCalls = task.Kind[endpointCall]{Name: "endpoint_call", Version: 1}

type endpointCall struct{ At time.Time }

// hasRestingEndpoint reports whether dbbot needs a reason to call the database's health endpoints.
func (d Database) hasRestingEndpoint() bool {
	return d.SuspendsWhenIdle && !d.compute.NeverSuspends && d.Watches(problem.EndpointFailing)
}

func (d Database) needsEndpointCheck() bool {
	if d.hasRestingEndpoint() {
		return d.isEndpointDue
	}
	return d.Watches(problem.EndpointFailing)
}

// markDueEndpoints decides which resting endpoints the present check calls. It stores the time of the call, so that
// restarts and other instances add none.
func (s *Scheduler) markDueEndpoints(ctx context.Context, state StateDB, databases []Database) error {
	if !slices.ContainsFunc(databases, Database.hasRestingEndpoint) {
		return nil
	}

	alarms, err := state.ReadAlarmState(ctx)
	if err != nil {
		return err
	}
	changes, err := s.listFollowedChanges(ctx, state, alarms.ReadAt)
	if err != nil {
		return err
	}

	for i, d := range databases {
		if !d.hasRestingEndpoint() {
			continue
		}

		isFirstCheck := alarms.CheckedAt.IsZero()
		isDue := false
		err := endpointCalls.Update(ctx, state, d.Name, func(last *endpointCall, now time.Time) {
			if last.At.IsZero() {
				last.At = now
			}
			isDue = isFirstCheck || hasFailingEndpoint(alarms, d.Name) || isCallScheduled(d.Name, changes, last.At, now)
			if isDue {
				last.At = now
			}
		})
		if err != nil {
			return err
		}
		databases[i].isEndpointDue = isDue
	}
	return nil
}

// listFollowedChanges returns the recent migrations and releases of all databases.
func (s *Scheduler) listFollowedChanges(
	ctx context.Context, state StateDB, now time.Time,
) ([]incidents.DatabaseChange, error) {
	recent, err := state.ListRequests(ctx, approval.Filter{
		States: []approval.State{approval.Succeeded},
		Since:  now.Add(-incidents.FollowUpDuration - maxFollowUpDelay),
		Limit:  maxFollowedRequests,
	})
	if err != nil {
		return nil, err
	}

	requested := ops.Map(ops.Filter(recent, incidents.NeedsFollowUp), incidents.RequestedChange)
	releases, err := ReleaseRecords{Apps: s.Apps, Store: state}.ListRecentReleases(ctx, now)
	return append(requested, releases...), err
}

// isCallScheduled is true once an hour, right after a change, and once more when dbbot stops following the change.
func isCallScheduled(database string, changes []incidents.DatabaseChange, calledAt, now time.Time) bool {
	isDue := func(at time.Time) bool { return at.After(calledAt) && !at.After(now) }

	for _, change := range changes {
		isRecent := now.Sub(change.EndedAt) < endpointWatchDuration
		if change.Target.Database == database && (isRecent || isDue(change.EndedAt.Add(incidents.FollowUpDuration))) {
			return true
		}
	}
	return isDue(now.Add(-hourlyCallOffset).Truncate(time.Hour).Add(hourlyCallOffset))
}

// hasFailingEndpoint is true from the first failure until the end of its alarm. Other alarms do not count: one about a
// backup or about the provider's limits can last for days.
func hasFailingEndpoint(alarms alarm.State, database string) bool {
	return slices.ContainsFunc(slices.Concat(alarms.Pending, alarms.OpenAlarms(database)), func(a alarm.Alarm) bool {
		return a.Database == database && a.Kind == problem.EndpointFailing
	})
}
