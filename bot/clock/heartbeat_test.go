package clock

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func newWorkingHeartbeat() Heartbeat {
	return Heartbeat{
		Readiness:  func() Readiness { return Readiness{Ready: true} },
		CheckToken: func(context.Context) error { return nil },
	}
}

// countHeartbeats runs the timers of a new process, in which three heartbeats are due.
func (s *schedulerFixture) countHeartbeats(t *testing.T) (count int) {
	s.Heartbeat.Send = func(context.Context) error { count++; return nil }
	s.Databases[0].ReadStatus = func(context.Context) postgres.Status {
		t.Error("the heartbeat has read a database")
		return postgres.Status{}
	}
	s.restart()

	ctx, cancel := context.WithTimeout(t.Context(), 150*time.Second)
	defer cancel()
	s.RunTimers(ctx)
	return count
}

func TestHeartbeatIsSentEachMinuteWhileReadyAndNoBackupIsOverdue(t *testing.T) {
	loseStateDB := func(_ *testing.T, n *schedulerFixture) {
		n.StateDB = func() (StateDB, error) { return nil, ops.ErrUnavailable }
	}
	delayBackup := func(t *testing.T, n *schedulerFixture) {
		n.planErr = ops.ErrUnavailable
		n.advanceAndTickDespiteErrors(t, 2*time.Hour)
	}

	for name, tt := range map[string]struct {
		want    int
		prepare func(*testing.T, *schedulerFixture)
	}{
		"all is well": {3, func(*testing.T, *schedulerFixture) {}},
		"not ready": {0, func(_ *testing.T, n *schedulerFixture) {
			n.Heartbeat.Readiness = func() Readiness { return Readiness{} }
		}},
		"ready after five seconds": {3, func(_ *testing.T, n *schedulerFixture) {
			readyAt := time.Now().Add(5 * time.Second)
			n.Heartbeat.Readiness = func() Readiness { return Readiness{Ready: time.Now().After(readyAt)} }
		}},
		"a backup is late": {0, delayBackup},
		"the late backup has started": {3, func(t *testing.T, n *schedulerFixture) {
			delayBackup(t, n)
			n.planErr = nil
			n.tickEachMinute(t, 2)
		}},
		"no recent backup": {0, func(t *testing.T, n *schedulerFixture) {
			n.Backups[0].Rules.MaxAge = minute
			n.tickEachMinute(t, 3)
		}},
		"the store fails briefly": {3, func(t *testing.T, n *schedulerFixture) {
			n.storeErr = ops.ErrUnavailable
			n.tickEachMinute(t, 2)
		}},
		"the store keeps failing": {0, func(t *testing.T, n *schedulerFixture) {
			n.storeErr = ops.ErrUnavailable
			n.tickEachMinute(t, 12)
		}},
		"the ticks have stopped": {0, func(_ *testing.T, n *schedulerFixture) { n.now = n.now.Add(time.Hour) }},
		"no state database":      {0, loseStateDB},
		"only questions": {3, func(t *testing.T, n *schedulerFixture) {
			loseStateDB(t, n)
			n.Backups = nil
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newSchedulerFixture(t)
			n.Heartbeat = newWorkingHeartbeat()
			n.advanceAndTick(t, 0)

			tt.prepare(t, n)
			if got := n.countHeartbeats(t); got != tt.want {
				t.Errorf("%s: %d heartbeats, want %d", name, got, tt.want)
			}
		})
	}
}

// postingFault makes dbbot unable to post while isBroken returns true.
type postingFault func(n *schedulerFixture, isBroken func() bool)

func failTokenCheck(err error) postingFault {
	return func(n *schedulerFixture, isBroken func() bool) {
		n.Heartbeat.CheckToken = func(context.Context) error {
			if isBroken() {
				return err
			}
			return nil
		}
	}
}

func loseReadiness(broken Readiness) postingFault {
	return func(n *schedulerFixture, isBroken func() bool) {
		n.Heartbeat.Readiness = func() Readiness {
			if isBroken() {
				return broken
			}
			return Readiness{Ready: true}
		}
	}
}

func TestHeartbeatStopsWhileDbbotCannotPostButNotForShortOutage(t *testing.T) {
	revokeToken := failTokenCheck(&ops.Error{Message: "The token was revoked."})
	revokeWithoutStateDB := func(n *schedulerFixture, isBroken func() bool) {
		n.StateDB = func() (StateDB, error) { return nil, ops.ErrUnavailable }
		revokeToken(n, isBroken)
	}
	stallDelivery := func(n *schedulerFixture, isBroken func() bool) { n.isStalled = isBroken }
	blockChanges := loseReadiness(Readiness{Changes: &ReadinessPart{}})

	always := []int{0, 1, 2, 3, 4, 5, 6}
	stopsAtOnce := []int{0, 5, 6}
	stopsLater := []int{0, 1, 2, 5, 6}
	for name, tt := range map[string]struct {
		fault       postingFault
		lasts       time.Duration // from the 30th second
		wantMinutes []int
	}{
		"revoked token":                    {revokeToken, 4 * minute, stopsAtOnce},
		"revoked token, no state database": {revokeWithoutStateDB, 4 * minute, stopsAtOnce},
		"short outage of the Web API":      {failTokenCheck(ops.ErrUnavailable), 2 * minute, always},
		"long outage of the Web API":       {failTokenCheck(ops.ErrUnavailable), 4 * minute, stopsLater},
		"short outage of Socket Mode":      {loseReadiness(Readiness{}), 2 * minute, always},
		"long outage of Socket Mode":       {loseReadiness(Readiness{}), 4 * minute, stopsLater},
		"messages are late":                {stallDelivery, 2 * minute, always},
		"no message arrives":               {stallDelivery, 4 * minute, stopsLater},
		"a fault of dbbot itself":          {blockChanges, 4 * minute, stopsAtOnce},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newSchedulerFixture(t)
			n.Backups = nil
			n.Heartbeat = newWorkingHeartbeat()

			startedAt := time.Now()
			tt.fault(n, func() bool {
				sinceFault := time.Since(startedAt) - 30*time.Second
				return sinceFault >= 0 && sinceFault < tt.lasts
			})

			var minutes []int
			n.Heartbeat.Send = func(context.Context) error {
				minutes = append(minutes, int(time.Since(startedAt)/minute))
				return nil
			}

			ctx, cancel := context.WithTimeout(t.Context(), 6*minute+30*time.Second)
			defer cancel()
			n.RunTimers(ctx)
			if !slices.Equal(minutes, tt.wantMinutes) {
				t.Errorf("%s: heartbeats in the minutes %v, want %v", name, minutes, tt.wantMinutes)
			}
		})
	}
}
