package clock

import (
	"context"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/neon"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
)

// sleepingApp is an application whose database suspends when idle.
type sleepingApp struct {
	*schedulerFixture
	problem     string
	callMinutes []int // since testStart
}

func newSleepingApp(t *testing.T) *sleepingApp {
	t.Helper()
	app := &sleepingApp{schedulerFixture: newSchedulerFixture(t)}
	app.Backups = nil
	app.Databases = app.Databases[:1]

	database := &app.Databases[0]
	database.OnlyOnRequest = true
	database.SuspendsWhenIdle = true
	database.ObserveApp = func(context.Context) (problem.Problem, bool) {
		app.callMinutes = append(app.callMinutes, int(app.now.Sub(testStart).Minutes()))
		return problem.Problem{Database: "orders", Kind: problem.EndpointFailing, Summary: app.problem}, true
	}

	app.advanceAndTick(t, 0)
	return app
}

func (s *sleepingApp) passMinutes(t *testing.T, count int) {
	t.Helper()
	for range count {
		s.advanceAndTick(t, minute)
		testkit.FailOnError(t, s.recheckDatabasesWithAlarms(t.Context(), s.alarms, nil))
	}
}

func (s *sleepingApp) expectCalls(t *testing.T, want ...int) {
	t.Helper()
	if got := slices.Compact(s.callMinutes); !slices.Equal(got, want) {
		t.Errorf("calls in the minutes %v, want %v", got, want)
	}
}

func TestRestingEndpointIsCalledHourlyDespiteRestartsUseAndOtherAlarms(t *testing.T) {
	t.Parallel()
	app := newSleepingApp(t)
	app.Databases[0].Activity = &fakeCompute{activity: neon.Activity{IsActive: true, SuspendTimeout: 5 * minute}}
	limit := problem.Problem{Database: "orders", Kind: problem.LimitNear, Summary: "Little compute time is left"}
	testkit.FailOnError(t, app.updateAlarms(t.Context(), alarm.CheckResult{Observations: []problem.Problem{limit}}))

	for range 5 {
		options := app.Options
		options.Registry = prometheus.NewRegistry()
		app.Scheduler = New(options)
		app.passMinutes(t, 25)
	}
	app.expectCalls(t, 0, 60, 120)
}

func TestRestingEndpointIsCalledAfterReleaseOnItsDatabase(t *testing.T) {
	t.Parallel()
	app := newSleepingApp(t)
	for _, target := range []ops.Target{orders, reporting} {
		name := "web of " + target.Database
		app.Apps = append(app.Apps, command.App{Name: name, Target: target, Deployments: &rolledBackApp{}})
		record := appRecord{Releases: []liveRelease{{LiveAt: app.now}}}
		testkit.FailOnError(t, appRecords.Write(t.Context(), app.Store, name, record))
		app.passMinutes(t, 20)
	}
	app.expectCalls(t, 0, 1, 2, 3, 4, 30)
}

func TestRestingEndpointIsCalledUntilItsAlarmEnds(t *testing.T) {
	t.Parallel()
	app := newSleepingApp(t)
	app.problem = "customers cannot use the application"
	app.passMinutes(t, 61)
	if len(app.alarms.Open) != 1 {
		t.Errorf("incidents = %+v, want one", app.alarms.Open)
	}

	app.problem = ""
	app.passMinutes(t, 20)
	app.expectCalls(t, 0, 60, 61, 62, 63, 64)
}

func TestEndpointIsAlwaysCalledIfComputeNeverSuspends(t *testing.T) {
	t.Parallel()
	app := newSleepingApp(t)
	app.Databases[0].Activity = &fakeCompute{activity: neon.Activity{IsActive: true, NeverSuspends: true}}
	app.passMinutes(t, 3)
	app.expectCalls(t, 0, 1, 2, 3)
}
