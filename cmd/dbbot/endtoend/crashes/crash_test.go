package crashes

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// killCount is the number of random kills in TestCrashAtRandomTimesNeverRunsChangeTwiceOrUnapproved.
var killCount = flag.Int("crash.kills", 2, "random kills of an instance under load; from 50 on, all steps of everything are tried too")

// manyKills is the number of random kills from which on all tests of this kind are thorough.
const manyKills = 50

// wantsEveryStep reports whether to kill the program at all steps, instead of a few of each kind.
func wantsEveryStep() bool { return *killCount >= manyKills || clustertest.WantsAllTests() }

// environmentCount is the number of servers, each with its own instance, that share the steps. Most of the time, the tests wait
// until another instance notices a missing one.
const environmentCount = 3

// queueSteps are the steps at which the tests of ops/state/job kill a worker, with the same invariants.
var queueSteps = []string{"claimed", "checked", "started", "running", "ran", "finished"}

// TestCrashAtEachStepNeverRunsChangeTwiceOrUnapproved kills the only instance at each step in turn, starts another one, and checks the invariants. A run
// without a kill provides the list of steps.
func TestCrashAtEachStepNeverRunsChangeTwiceOrUnapproved(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	steps := slices.DeleteFunc(recordStepsWithoutCrash(t), func(step string) bool { return !wantsEveryStep() && slices.Contains(queueSteps, step) })
	for n := range environmentCount {
		t.Run(fmt.Sprintf("environment %d", n+1), func(t *testing.T) {
			t.Parallel()
			h := newCrashEnvironment(t)
			for i := n; i < len(steps); i += environmentCount {
				h.crashAtStep(t, steps[i])
			}
		})
	}
}

// recordStepsWithoutCrash makes one change without a kill, and returns its steps.
func recordStepsWithoutCrash(t *testing.T) (steps []string) {
	t.Helper()
	h := newCrashEnvironment(t)
	only := h.startInstance("")
	s := &terminateScenario{h: h, state: h.connectToState(t), pid: h.openTargetSession(t)}
	s.request(t)
	s.approve(t)
	if state := s.waitForEnd(t); state != "succeeded" {
		t.Fatalf("state without a crash = %s, want succeeded:\n%s", state, worldtest.LastLines(h.log.String(), 40))
	}
	only.Stop()
	if steps = h.listReachedSteps(); len(steps) < 8 {
		t.Fatalf("reached steps = %v, want at least 8", steps)
	}
	return steps
}

// crashAtStep makes a change during which the instance kills itself at a step, and then starts the instance again.
func (c *crashEnvironment) crashAtStep(t *testing.T, step string) {
	t.Helper()
	s := &terminateScenario{h: c, state: c.connectToState(t), pid: c.openTargetSession(t)}
	crashing := c.startInstance(step)
	watch := make(chan struct{})
	var successor atomic.Pointer[worldtest.Instance]
	go func() {
		defer close(watch)
		<-crashing.Ended
		successor.Store(c.startInstance(""))
	}()
	s.request(t)
	s.approve(t)
	state := s.waitForEnd(t)
	select {
	case <-watch:
	case <-time.After(recoveryTimeout):
		t.Fatalf("step %q was not reached again", step)
	}
	successor.Load().Stop()
	violations := c.findViolations(t, s.state)
	if len(violations) > 0 {
		t.Errorf("killed at %q, state %s: violations = %v, want none", step, state, violations)
	}
	t.Logf("killed at %-22q the change ended as %-12s violations: %d", step, state, len(violations))
}

// TestCrashAtRandomTimesNeverRunsChangeTwiceOrUnapproved kills one of two instances again and again while people make requests and approve them. Each time, it
// starts a new instance.
func TestCrashAtRandomTimesNeverRunsChangeTwiceOrUnapproved(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const askers = 4
	h := newCrashEnvironment(t)
	instances := []*worldtest.Instance{h.startInstance(""), h.startInstance("")}
	stop := make(chan struct{})
	var busy sync.WaitGroup
	var changes atomic.Int64
	ended := map[string]int{}
	var mu sync.Mutex
	for range askers {
		busy.Go(func() {
			state := h.connectToState(t)
			for {
				select {
				case <-stop:
					return
				default:
				}
				s := &terminateScenario{h: h, state: state, pid: h.openTargetSession(t)}
				s.request(t)
				s.approve(t)
				how := s.waitForEnd(t)
				changes.Add(1)
				mu.Lock()
				ended[how]++
				mu.Unlock()
			}
		})
	}
	random := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 1))
	for range *killCount {
		longest := 1500 // in milliseconds; usually too short for a take-over, but sometimes long enough
		if *killCount >= manyKills && random.IntN(3) == 0 {
			longest = 8000
		}
		ops.Sleep(t.Context(), time.Duration(random.IntN(longest))*time.Millisecond) // at a random moment instead of a chosen step
		n := random.IntN(len(instances))
		instances[n].Kill()
		h.killed.Store(time.Now().UnixNano())
		instances[n] = h.startInstance("")
	}
	close(stop)
	busy.Wait()
	for _, r := range instances {
		r.Stop()
	}
	violations := h.findViolations(t, h.connectToState(t))
	for _, v := range violations {
		t.Error(v)
	}
	states := []string{}
	for state, count := range ended {
		states = append(states, fmt.Sprintf("%s %d", state, count))
	}
	slices.Sort(states)
	t.Logf("%d kills, %d changes (%v), %d violations", *killCount, changes.Load(), states, len(violations))
}
