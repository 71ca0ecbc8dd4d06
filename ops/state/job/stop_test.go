package job

import (
	"bufio"
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/proxytest"
)

func withGracePeriod(d time.Duration) func(*Options) { return func(o *Options) { o.GracePeriod = d } }

// A run that ends within the grace period ends normally.
func TestShutdownLetsRunFinishWithinGracePeriod(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	runs, release := make(chan bool), make(chan bool)
	d := &fakeHandler{}
	d.run = func(ctx context.Context, r approval.Request, _ func(string, int64, int64)) RunResult {
		runs <- true
		<-release
		return d.writeEffect(ctx, r)
	}
	r := h.startInstance(d, withGracePeriod(testTimeout))
	id := h.createRequest(r, "1")
	<-runs
	ended := make(chan error)
	go func() { ended <- r.stop() }()
	<-r.acceptCtx.Done()
	next := h.createRequest(r, "2") // must not start any more
	close(release)
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if got := h.waitForState(r, id, approval.Succeeded, approval.Cancelled); got.State != approval.Succeeded {
		t.Errorf("got %s: %s, want succeeded", got.State, got.StateReason)
	}
	if got := h.waitForState(r, next, approval.Approved, approval.Succeeded); got.State != approval.Approved || got.WorkerID != 0 {
		t.Errorf("request created during shutdown is %s by worker %d, want approved and unclaimed", got.State, got.WorkerID)
	}
	two := h.startInstance(&fakeHandler{}) // runs the remaining request
	h.waitForState(two, next, approval.Succeeded)
}

// A run that continues after the grace period is cancelled and recorded as cancelled, and its last message is sent.
func TestShutdownCancelsRunAfterGracePeriod(t *testing.T) {
	h := newEnvironment(t)
	runs := make(chan bool, 1)
	d := &fakeHandler{}
	d.run = func(ctx context.Context, r approval.Request, p func(string, int64, int64)) RunResult {
		runs <- true
		return d.runUntilCancelled(ctx, r, p)
	}
	r := h.startInstance(d, withGracePeriod(0))
	id := h.createRequest(r, "1")
	<-runs
	if err := r.stop(); err != nil {
		t.Error(err)
	}
	got := h.waitForState(r, id, approval.Cancelled, approval.Failed)
	if !strings.Contains(got.StateReason, "dbbot stopped this because it is shutting down") {
		t.Errorf("got %s: %s, want a cancellation because of the shutdown", got.State, got.StateReason)
	}
	var left int
	if err := r.Store.Pool().QueryRow(t.Context(), "SELECT count(*) FROM dbbot.messages WHERE sent < wanted").Scan(&left); err != nil || left > 0 {
		t.Errorf("%d unsent messages (%v), want 0", left, err)
	}
	// PostgreSQL releases a session's locks a moment after the client has disconnected.
	h.waitUntil("no lock is left", func() bool { return h.countWorkers(r) == 0 })
}

// A run that ignores the cancellation is abandoned. Stop returns an error, and the next worker inspects the run.
func TestShutdownAbandonsRunThatIgnoresCancellation(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	runs, release := make(chan bool, 1), make(chan bool)
	r := h.startInstance(&fakeHandler{run: func(context.Context, approval.Request, func(string, int64, int64)) RunResult {
		runs <- true
		<-release
		return RunResult{State: approval.Succeeded}
	}}, withGracePeriod(0))
	id := h.createRequest(r, "1")
	<-runs
	if err := r.stop(); !errors.Is(err, errStillRunning) {
		t.Errorf("got %v, want errStillRunning", err)
	}
	two := h.startInstance(&fakeHandler{})
	if got := h.waitForState(two, id, approval.Failed, approval.Succeeded); got.StateReason != "It did not happen." {
		t.Errorf("got %s: %s, want the result of the inspection", got.State, got.StateReason)
	}
	close(release)
	h.waitUntil("the task is released", func() bool { return r.tasks.waitUntilIdle(t.Context()) })
	if got := h.waitForState(two, id, approval.Failed, approval.Succeeded); got.WorkerID != two.WorkerID() ||
		got.State != approval.Failed {
		t.Errorf("state = %s by worker %d, want failed by the second worker", got.State, got.WorkerID)
	}
}

// After SIGTERM, a second signal during the grace period ends the process at once. The next worker finds out what
// really happened.
func TestSecondSIGTERMExitsAndNextWorkerRecoversRequest(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, signals := range []int{1, 2} {
		t.Run(map[int]string{1: "one", 2: "two"}[signals], func(t *testing.T) {
			h := newEnvironment(t)
			two := h.newInstance(&fakeHandler{})
			p := h.startWorkerProcess(childHangsEnv + "=yes")
			id := h.createRequest(two, "1")
			stdout := bufio.NewReader(p.stdout)
			for range signals {
				// The process first prints that the request runs, and then that it is stopping.
				if line, err := stdout.ReadString('\n'); err != nil {
					t.Fatalf("read %q: %v, want a line from the worker", line, err)
				}
				if err := p.Process.Signal(syscall.SIGTERM); err != nil {
					t.Fatal(err)
				}
			}
			_ = p.Wait() // with two signals it returns an error
			h.runInstance(two)
			got := h.waitForState(two, id, approval.Cancelled, approval.Failed)
			if want := map[int]approval.State{1: approval.Cancelled, 2: approval.Failed}[signals]; got.State != want {
				t.Errorf("got %s (%s), want %s", got.State, got.StateReason, want)
			}
			if got := h.listEffects(two, id); len(got) != 0 {
				t.Errorf("run by %v, want no run", got)
			}
		})
	}
}

// The state database becomes unavailable, and then dbbot is stopped. dbbot exits in time, and the next start finds out
// what really happened.
func TestWorkerShutdownCompletesWithoutStateDatabase(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, startOutage := range outages {
		t.Run(name, func(t *testing.T) {
			h := newEnvironment(t)
			proxy := proxytest.Start(t, h.url)
			runs := make(chan bool, 1)
			d := &fakeHandler{}
			d.run = func(ctx context.Context, r approval.Request, p func(string, int64, int64)) RunResult {
				runs <- true
				return d.runUntilCancelled(ctx, r, p)
			}
			r := h.startInstanceAt(proxy.URL, d, withGracePeriod(0))
			id := h.createRequest(r, "1")
			<-runs
			startOutage(proxy)
			_ = r.stop() // may report that a run did not end in time
			two := h.startInstance(&fakeHandler{})
			if got := h.waitForState(two, id, approval.Failed, approval.Succeeded); got.StateReason != "It did not happen." {
				t.Errorf("got %s: %s, want the result of the inspection", got.State, got.StateReason)
			}
		})
	}
}
