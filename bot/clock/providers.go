package clock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/platform/neon"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/statedb"
)

// providerTimeout is for the requests to a provider about one database.
const providerTimeout = 10 * time.Second

// sessionConditions cannot hold in a suspended database, because it has no sessions.
var sessionConditions = []alarm.Condition{alarm.ConnectionsFull, alarm.SessionsBlocked, alarm.Overloaded, alarm.IdleInTransaction}

// includeDatabasesInUse returns all databases. Those that suspend when idle lose OnlyOnRequest if their application uses
// them now. The observations end alarms about the sessions of suspended databases.
//
// The time of the last check is stored for each compute in the state database. Otherwise two instances, or two databases
// on one compute, would take each other's checks for use.
func (s *Scheduler) includeDatabasesInUse(
	ctx context.Context, state StateDB,
) (databases []Database, observations []alarm.Observation, err error) {
	databases = slices.Clone(s.Databases)
	activities := ops.MapParallel(databases, func(d Database) neon.Activity { return s.readActivity(ctx, d) })

	isInUse := map[string]bool{}
	for i, activity := range activities {
		if activity.IsSuspended {
			for _, condition := range sessionConditions {
				observations = append(observations, alarm.Observation{Database: databases[i].Name, Condition: condition})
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
	step := alarm.Task{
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

func recordCheckIfAllowed(ctx context.Context, state StateDB, activity neon.Activity) (isAllowed bool, _ error) {
	key := "compute " + activity.Host
	lastCheckAt, now, err := state.RegisterSchedule(ctx, key, "while in use")
	if err != nil {
		return false, err
	}

	useSeenAt, _, err := state.RegisterSchedule(ctx, useKey(activity), useExpression)
	if err != nil || !activity.AllowsCheck(lastCheckAt, useSeenAt, now) {
		return false, err
	}

	err = state.MarkSlotHandled(ctx, statedb.ScheduleSlot{Key: key, Due: now})
	return err == nil, err
}

// useKey names the stored time at which a check last saw the application at work. It begins with the present, so that
// dbbot checks an active compute when it first learns of it.
func useKey(activity neon.Activity) string { return "use of " + activity.Host }

const useExpression = "seen in use"

// recordSeenUse lets the checks of a database that suspends when idle continue while they see its application at work.
func recordSeenUse(ctx context.Context, state StateDB, databases []Database, statuses []postgres.Status) error {
	for _, status := range statuses {
		unusedFor := status.Activity.Value.UnusedFor
		i := slices.IndexFunc(databases, func(d Database) bool { return d.Name == status.Target.Database })
		if unusedFor == nil || i < 0 || !databases[i].compute.IsActive {
			continue
		}

		compute := databases[i].compute
		_, now, err := state.RegisterSchedule(ctx, useKey(compute), useExpression)
		if err == nil && compute.IsSeenInUse(time.Duration(*unusedFor), now) {
			err = state.MarkSlotHandled(ctx, statedb.ScheduleSlot{Key: useKey(compute), Due: now})
		}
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
			Task: alarm.Task{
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
