package clock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/neon"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// providerTimeout is for the requests to a provider about one database.
const providerTimeout = 10 * time.Second

// sessionConditions cannot hold in a suspended database, because it has no sessions.
var sessionConditions = []problem.Kind{
	problem.ConnectionsFull, problem.SessionsBlocked, problem.Overloaded, problem.IdleInTransaction,
}

// includeDatabasesInUse returns all databases. Those that suspend when idle lose OnlyOnRequest if their application uses
// them now. The observations end alarms about the sessions of suspended databases.
//
// The time of the last check is stored for each compute in the state database. Otherwise two instances, or two databases
// on one compute, would take each other's checks for use.
func (s *Scheduler) includeDatabasesInUse(
	ctx context.Context, state StateDB,
) (databases []Database, observations []problem.Problem, err error) {
	databases = slices.Clone(s.Databases)
	activities := ops.MapParallel(databases, func(d Database) neon.Activity { return s.readActivity(ctx, d) })

	isInUse := map[string]bool{}
	for i, activity := range activities {
		if activity.IsSuspended {
			for _, condition := range sessionConditions {
				observations = append(observations, problem.Problem{Database: databases[i].Name, Kind: condition})
			}
		}
		if !activity.IsActive {
			continue
		}

		if _, isDecided := isInUse[activity.Host]; !isDecided {
			isAllowed, recordErr := recordCheckIfAllowed(ctx, state, activity)
			isInUse[activity.Host], err = isAllowed, errors.Join(err, recordErr)
		}
		databases[i].OnlyOnRequest, databases[i].compute = !isInUse[activity.Host], activity
	}
	return databases, observations, err
}

// readActivity returns the zero value if the activity is unknown, so that dbbot leaves the database alone.
func (s *Scheduler) readActivity(ctx context.Context, d Database) (activity neon.Activity) {
	if d.Activity == nil {
		return activity
	}

	ctx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()
	step := problem.Task{
		Name: "activity", Database: d.Name,
		Activity: "Asking if " + d.Name + " is in use", Consequence: "dbbot cannot raise alarms about " + d.Name,
	}
	s.runStep(step, func() error {
		read, err := d.Activity.ReadActivity(ctx)
		if err == nil {
			activity = read
		}
		return err
	})
	return activity
}

// computes has a record for each host of a database that suspends when idle.
var computes = task.Kind[computeRecord]{Name: "compute", Version: 1}

type computeRecord struct {
	CheckedAt time.Time // when dbbot last read a status
	UseSeenAt time.Time // when a status last showed the application at work
}

func recordCheckIfAllowed(ctx context.Context, state StateDB, activity neon.Activity) (isAllowed bool, _ error) {
	err := computes.Update(ctx, state, activity.Host, func(last *computeRecord, now time.Time) {
		if last.CheckedAt.IsZero() { // dbbot checks an active compute when it first learns of it
			*last = computeRecord{CheckedAt: now, UseSeenAt: now}
		}

		isAllowed = activity.AllowsCheck(last.CheckedAt, last.UseSeenAt, now)
		if isAllowed {
			last.CheckedAt = now
		}
	})
	return err == nil && isAllowed, err
}

// recordSeenUse lets the checks of a database that suspends when idle continue while they see its application at work.
func recordSeenUse(ctx context.Context, state StateDB, databases []Database, statuses []postgres.Status) error {
	for _, status := range statuses {
		unusedFor := status.Activity.Value.UnusedFor
		i := slices.IndexFunc(databases, func(d Database) bool { return d.Name == status.Target.Database })
		if unusedFor == nil || i < 0 || !databases[i].compute.IsActive {
			continue
		}

		compute := databases[i].compute
		err := computes.Update(ctx, state, compute.Host, func(last *computeRecord, now time.Time) {
			if compute.IsSeenInUse(time.Duration(*unusedFor), now) {
				last.UseSeenAt = now
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// limitCheckInterval is longer than that of other checks, because providers update their figures rarely.
const limitCheckInterval = 5 * time.Minute

func (t *tick) listLimitTasks() []Task {
	limited := ops.Filter(t.Databases, func(d Database) bool { return d.ObserveLimits != nil })
	return ops.Map(limited, func(d Database) Task {
		return Task{
			Task: problem.Task{
				Name: "limits", Database: d.Name, IsSecondary: true, Activity: "Reading the limits of " + d.Name,
				Consequence: "dbbot cannot warn before " + d.Name + " reaches a limit",
			},
			Interval: limitCheckInterval, Timeout: tickTimeout,
			Run: func(ctx context.Context) error { return t.checkProviderLimits(ctx, d) },
		}
	})
}

// checkProviderLimits raises and ends the alarms about the limits of a database's provider.
func (s *Scheduler) checkProviderLimits(ctx context.Context, d Database) error {
	readCtx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()

	observations, err := d.ObserveLimits(readCtx)
	if err != nil {
		return err
	}
	return s.updateAlarms(ctx, alarm.CheckResult{Observations: observations})
}
