package job

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// One of two instances runs the periodic tasks, at once after its start. An instance that starts later does not repeat
// them in the same period.
func TestPeriodicTasksRunOncePerPeriodAcrossInstances(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	var checkpoints, prunings atomic.Int64
	daily := func(o *Options) {
		o.PeriodicTasks = []PeriodicTask{
			{"checkpoint", 24 * time.Hour, func(context.Context) error { checkpoints.Add(1); return nil }},
			{"prune", 24 * time.Hour, func(context.Context) error { prunings.Add(1); return nil }},
		}
	}
	one := h.startInstance(&fakeHandler{}, daily)
	two := h.startInstance(&fakeHandler{}, daily)
	h.waitUntil("both instances are idle and one has run the tasks", func() bool {
		return checkpoints.Load() == 1 && prunings.Load() == 1 && one.tasks.waitUntilIdle(t.Context()) &&
			two.tasks.waitUntilIdle(t.Context())
	})
	if err := h.startInstance(&fakeHandler{}, daily).runDuePeriodicTasks(t.Context()); err != nil ||
		checkpoints.Load() != 1 || prunings.Load() != 1 {
		t.Errorf("%d checkpoints, %d prunings, %v; want one of each", checkpoints.Load(), prunings.Load(), err)
	}
}

// A task that failed, or whose instance ended, can be claimed again two minutes later. A finished task waits for its
// next period.
func TestUnfinishedPeriodicTaskCanBeReclaimed(t *testing.T) {
	h := newEnvironment(t)
	s := h.newInstance(&fakeHandler{}).Store
	began := time.Now().Truncate(time.Hour)
	take := func(at time.Time) []string {
		mine, err := s.ClaimPeriodicTasks(t.Context(), []string{"b", "a"}, []time.Time{at, at})
		if err != nil {
			t.Fatal(err)
		}
		return mine
	}
	for _, step := range []struct {
		when string
		at   time.Time
		want []string
		then string
	}{
		{"at first", began, []string{"a", "b"}, "SELECT"},
		{"while somebody has them", began, nil, "UPDATE dbbot.schedules SET since = since - interval '121 seconds', expression = CASE key WHEN 'a' THEN 'done' ELSE expression END"},
		{"when one is over", began, []string{"b"}, "SELECT"},
		{"in the next period", began.Add(time.Hour), []string{"a", "b"}, "SELECT"},
	} {
		if got := take(step.at); !slices.Equal(got, step.want) {
			t.Errorf("%s: %q, want %q", step.when, got, step.want)
		}
		clustertest.Exec(t, h.url, step.then)
	}
}

// If a task of every minute fails, it runs again a minute later.
func TestFailedMinuteTaskRunsAgainNextMinute(t *testing.T) {
	h := newEnvironment(t)
	var ticks atomic.Int64
	r := h.startInstance(&fakeHandler{}, func(o *Options) {
		o.PeriodicTasks = []PeriodicTask{{"tick", time.Minute, func(context.Context) error { ticks.Add(1); return errors.New("the store hangs") }}}
	})
	h.waitUntil("the task has run", func() bool { return ticks.Load() > 0 })
	clustertest.Exec(t, h.url, "UPDATE dbbot.schedules SET last = last - interval '1 minute'")
	before := ticks.Load()
	if err := r.runDuePeriodicTasks(t.Context()); err != nil || ticks.Load() == before {
		t.Errorf("task ran %d times (%v), want more than %d", ticks.Load(), err, before)
	}
}

// With the default interval, the ticks would need longer than the test waits.
func TestTickRepeatsAtConfiguredInterval(t *testing.T) {
	h := newEnvironment(t)
	var ticks atomic.Int64
	h.startInstance(&fakeHandler{}, func(o *Options) {
		o.PeriodicTasks = []PeriodicTask{{"tick", 20 * time.Millisecond, func(context.Context) error { ticks.Add(1); return nil }}}
	})
	h.waitUntil("the task has run ten times", func() bool { return ticks.Load() >= 10 })
}
