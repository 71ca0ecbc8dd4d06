package clock

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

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
			n.Heartbeat.IsReady = func() bool { return false }
		}},
		"ready after five seconds": {3, func(_ *testing.T, n *schedulerFixture) {
			readyAt := time.Now().Add(5 * time.Second)
			n.Heartbeat.IsReady = func() bool { return time.Now().After(readyAt) }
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
			n.Heartbeat.IsReady = func() bool { return true }
			n.advanceAndTick(t, 0)

			tt.prepare(t, n)
			if got := n.countHeartbeats(t); got != tt.want {
				t.Errorf("%s: %d heartbeats, want %d", name, got, tt.want)
			}
		})
	}
}
