package clock

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestPlanThatOutlastsItsTickContinuesOnceUntilItsDeadline(t *testing.T) {
	for duration, wantFinished := range map[time.Duration]int32{150 * time.Second: 1, bot.AnswerTimeout + time.Second: 0} {
		synctest.Test(t, func(t *testing.T) {
			n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
			var started, finished atomic.Int32
			run := func(ctx context.Context) error {
				started.Add(1)
				if ops.Sleep(ctx, duration) {
					finished.Add(1)
				}
				return ctx.Err()
			}
			n.MoreTasks = []Task{{Task: problem.Task{Name: "comments"}, Timeout: bot.AnswerTimeout, Run: run}}

			testkit.FailOnError(t, n.Tick(t.Context()))
			testkit.FailOnError(t, n.Tick(t.Context()))
			time.Sleep(time.Hour)
			if started.Load() != 1 || finished.Load() != wantFinished {
				t.Errorf("%s: started %d times, finished %d times, want 1 and %d", duration, started.Load(), finished.Load(), wantFinished)
			}

			if err := n.Tick(t.Context()); (err == nil) != (wantFinished == 1) {
				t.Errorf("%s: the next tick reports %v, want only a timeout", duration, err)
			}
			n.Close()
			if started.Load() != 2 || finished.Load() != wantFinished {
				t.Errorf("%s: started %d times, finished %d times, want a second start that Close cancels", duration, started.Load(), finished.Load())
			}
		})
	}
}
