package stories

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"syscall"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/demo"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestDemoLeadsFromOverloadAlarmToRebuiltIndex(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	clustertest.RequirePostgres(t)

	log := &programtest.LockedBuffer{}
	addresses := startDemo(t, demo.Command{Provider: "none", NoOpen: true, Tool: "golang-migrate"}, log).Addresses()
	c := joinDemo(t, addresses, log)

	stopVisitors := startVisitors(t, c.World.Shop.URL)
	c.PlayFile("testdata/demo/load_alarm.txt")
	stopVisitors()
	c.PlayFile("testdata/demo/load_repair.txt")
}

// startVisitors lets ten sessions look up the orders of customers, for as long as a conversation waits.
func startVisitors(t *testing.T, url string) (stop func()) {
	t.Helper()
	const sessions, customers = 10, 20000
	ctx, cancel := context.WithTimeout(t.Context(), programtest.WaitTimeout)
	var running sync.WaitGroup
	for range sessions {
		conn := clustertest.Connect(t, url)
		lowerBackendPriority(int(conn.PgConn().PID()))
		running.Go(func() {
			for ctx.Err() == nil {
				// A failure is no problem here: without load, the conversation gets no alarm.
				_, _ = conn.Exec(ctx, "SELECT id, status FROM orders WHERE customer_id = $1", 1+rand.IntN(customers))
			}
		})
	}

	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// lowerBackendPriority makes a session wait for a processor, in which state it counts as busy. On a busy machine, it would
// otherwise answer at once and wait for this test. Errors are ignored, because a quiet machine does not need this.
func lowerBackendPriority(pid int) {
	const lowest = 19
	_ = syscall.Setpriority(syscall.PRIO_PROCESS, pid, lowest)
	// Linux may schedule by session instead, and each backend has its own.
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", pid), []byte(strconv.Itoa(lowest)), 0)
}
