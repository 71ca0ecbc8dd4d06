package job

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// One of two instances runs the tick, at once after its start. An instance that starts later does not repeat it in the
// same period.
func TestTickRunsOncePerPeriodAcrossInstances(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	var ticks atomic.Int64
	daily := func(o *Options) {
		o.TickInterval = 24 * time.Hour
		o.Tick = func(context.Context) error { ticks.Add(1); return nil }
	}
	one := h.startInstance(&fakeHandler{}, daily)
	two := h.startInstance(&fakeHandler{}, daily)
	h.waitUntil("both instances are idle and one has run the tick", func() bool {
		return ticks.Load() == 1 && one.tasks.waitUntilIdle(t.Context()) && two.tasks.waitUntilIdle(t.Context())
	})
	if err := h.startInstance(&fakeHandler{}, daily).runDueTick(t.Context()); err != nil || ticks.Load() != 1 {
		t.Errorf("%d ticks, %v; want one", ticks.Load(), err)
	}
}

// A tick whose instance ended can be claimed again two minutes later. A finished one waits for the next period.
func TestUnfinishedTickCanBeReclaimed(t *testing.T) {
	const backdateSQL = "UPDATE dbbot.schedules SET since = since - interval '121 seconds'"
	h := newEnvironment(t)
	s := h.newInstance(&fakeHandler{}).Store
	began := time.Now().Truncate(time.Hour)

	for _, step := range []struct {
		when string
		at   time.Time
		want bool
		then string
	}{
		{"at first", began, true, "SELECT"},
		{"while somebody has it", began, false, backdateSQL},
		{"when it stays unfinished", began, true, backdateSQL + ", expression = 'done'"},
		{"when it is finished", began, false, "SELECT"},
		{"in the next period", began.Add(time.Hour), true, "SELECT"},
	} {
		if got, err := s.ClaimTick(t.Context(), step.at); err != nil || got != step.want {
			t.Errorf("%s: claimed = %t, %v, want %t", step.when, got, err, step.want)
		}
		clustertest.Exec(t, h.url, step.then)
	}
}

// If a task of every minute fails, it runs again a minute later.
func TestFailedMinuteTaskRunsAgainNextMinute(t *testing.T) {
	h := newEnvironment(t)
	var ticks atomic.Int64
	r := h.startInstance(&fakeHandler{}, func(o *Options) {
		o.TickInterval = time.Minute
		o.Tick = func(context.Context) error { ticks.Add(1); return errors.New("the store hangs") }
	})
	h.waitUntil("the task has run", func() bool { return ticks.Load() > 0 })
	clustertest.Exec(t, h.url, "UPDATE dbbot.schedules SET last = last - interval '1 minute'")
	before := ticks.Load()
	if err := r.runDueTick(t.Context()); err != nil || ticks.Load() == before {
		t.Errorf("task ran %d times (%v), want more than %d", ticks.Load(), err, before)
	}
}

// With the default interval, the ticks would need longer than the test waits.
func TestTickRepeatsAtConfiguredInterval(t *testing.T) {
	h := newEnvironment(t)
	var ticks atomic.Int64
	h.startInstance(&fakeHandler{}, func(o *Options) {
		o.TickInterval = 20 * time.Millisecond
		o.Tick = func(context.Context) error { ticks.Add(1); return nil }
	})
	h.waitUntil("the task has run ten times", func() bool { return ticks.Load() >= 10 })
}
