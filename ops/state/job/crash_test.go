package job

import (
	"flag"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
)

var (
	killsPerCrashPoint = flag.Int("job.kills", 1, "how often a worker is killed at each step")
	useRealTimings     = flag.Bool("job.real", false, "use the program's timings instead of the short ones, for measuring")
)

// crashPointCases says what must be true of a request whose worker was killed at a crash point.
var crashPointCases = []struct {
	step            string
	state           approval.State
	wantRuns        int // how often any worker ran the request
	wantInspections int // how often the second worker inspected the run
}{
	{"claimed", approval.Succeeded, 1, 0},
	{"checked", approval.Succeeded, 1, 0},
	{"started", approval.Failed, 0, 1},
	{"running", approval.Failed, 0, 1},
	{"ran", approval.Succeeded, 1, 1},
	{"finished", approval.Succeeded, 1, 0},
}

// A worker is killed at each crash point. Another worker brings the request to its true end without running it again.
func TestRequestOfKilledWorkerGetsTrueFinalStateWithoutSecondRun(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	var mu sync.Mutex
	var took []time.Duration
	t.Cleanup(func() {
		slices.Sort(took)
		t.Logf("from kill -9 to the true end, %d times: p50 %s, max %s", len(took),
			took[len(took)/2].Round(time.Millisecond), took[len(took)-1].Round(time.Millisecond))
	})
	for n := range crashDatabaseCount {
		t.Run(fmt.Sprint("environment ", n+1), func(t *testing.T) {
			h := newEnvironment(t)
			two := h.startInstance(&fakeHandler{})
			for i := n; i < len(crashPointCases)**killsPerCrashPoint; i += crashDatabaseCount {
				tt := crashPointCases[i%len(crashPointCases)]
				id, killed := h.requestUntilWorkerKilled(two, tt.step)
				r := h.waitForState(two, id, approval.Succeeded, approval.Failed, approval.Interrupted)
				if tt.step != "finished" {
					mu.Lock()
					took = append(took, time.Since(killed))
					mu.Unlock()
				}
				if r.State != tt.state || len(h.listEffects(two, id)) != tt.wantRuns ||
					two.fakeHandler.countInspections(id) != tt.wantInspections {
					t.Errorf("killed at %s: got %s (%s), done by %v, looked at %d times; want %s, %d, %d", tt.step,
						r.State, r.StateReason, h.listEffects(two, id),
						two.fakeHandler.countInspections(id), tt.state, tt.wantRuns, tt.wantInspections)
				}
				h.waitUntil("the killed worker's session is gone", func() bool { return h.countWorkers(two) == 1 })
			}
		})
	}
}

// crashDatabaseCount is the number of databases among which the kills are divided.
const crashDatabaseCount = 3

// requestUntilWorkerKilled starts a worker process that kills itself at a crash point, and creates requests until the process has
// claimed one.
func (e *environment) requestUntilWorkerKilled(other *instance, step string) (id approval.RequestID, at time.Time) {
	e.Helper()
	p := e.startWorkerProcess(childCrashPointEnv+"="+step, childSignalEnv+"=kill")
	e.waitUntil("the worker process lives", func() bool { return e.countWorkers(other) == 2 })
	died := make(chan time.Time, 1)
	go func() { _, _ = p.Process.Wait(); died <- time.Now() }()
	for {
		id = e.createRequest(other, "1")
		ended := make(chan bool, 1)
		go func() {
			r := e.waitForState(other, id, approval.Succeeded, approval.Failed, approval.Interrupted)
			ended <- r.WorkerID == other.WorkerID() && len(e.listEffects(other, id)) > 0
		}()
		select {
		case at = <-died:
			<-ended
			return id, at
		case <-ended:
			select {
			case at = <-died:
				return id, at
			case <-time.After(20 * time.Millisecond): // the other worker got the request, so create another one
			}
		}
	}
}

// A worker process that is suspended while it has a request still looks alive to the kernel. Another worker ends its
// session and takes the request over. When the process continues, it neither runs the request nor writes anything.
func TestSuspendedWorkerWritesNothingAfterTakeover(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, step := range []string{"claimed", "started", "running", "ran"} {
		t.Run(step, func(t *testing.T) {
			h := newEnvironment(t)
			two := h.newInstance(&fakeHandler{}) // does not run yet, so that the process certainly gets the request
			p := h.startWorkerProcess(childCrashPointEnv+"="+step, childSignalEnv+"=stop")
			h.waitUntil("the worker process lives", func() bool { return h.countWorkers(two) == 1 })
			id := h.createRequest(two, "1")
			h.waitUntil("the worker process is frozen", func() bool { return isSuspended(p.Process.Pid) })
			h.runInstance(two)
			r := h.waitForState(two, id, approval.Succeeded, approval.Failed, approval.Interrupted)
			if r.WorkerID != two.WorkerID() {
				t.Fatalf("%s by worker %d, want worker %d", r.State, r.WorkerID, two.WorkerID())
			}
			before := h.listEffects(two, id)
			if err := p.Process.Signal(syscall.SIGCONT); err != nil {
				t.Fatal(err)
			}
			h.waitUntil("the worker has its lock again", func() bool { return h.countWorkers(two) == 2 })
			next := h.createRequest(two, "1")
			h.waitForState(two, next, approval.Succeeded)
			if err := p.Process.Signal(syscall.SIGTERM); err != nil {
				t.Fatal(err)
			}
			_ = p.Wait() // only now is it certain that the process did nothing more
			after, err := two.Store.FindRequest(t.Context(), id)
			if err != nil {
				t.Fatal(err)
			}
			if !reflect.DeepEqual(after, r) {
				t.Errorf("request after the worker resumed:\n%+v\nwant it unchanged:\n%+v", after, r)
			}
			if got := h.listEffects(two, id); len(got) > 1 || step != "running" && len(got) != len(before) {
				t.Errorf("run by %v, want at most one run and none added to %v", got, before)
			}
		})
	}
}

// isSuspended reports whether a signal has suspended a child process since the last call.
func isSuspended(pid int) bool {
	var status syscall.WaitStatus
	found, err := syscall.Wait4(pid, &status, syscall.WUNTRACED|syscall.WNOHANG, nil)
	return err == nil && found == pid && status.Stopped()
}
