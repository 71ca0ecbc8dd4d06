package endtoend

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// kills is the number of random kills in TestCrashAtRandom.
var kills = flag.Int("crash.kills", 2, "random kills of a replica under load; from 50 on, all steps of everything are tried too")

// manyKills is the number of random kills from which on all tests of this kind are thorough.
const manyKills = 50

// everyStep reports whether to kill the program at all steps, instead of a few of each kind.
func everyStep() bool { return *kills >= manyKills || clustertest.WantsAllTests() }

// environments is the number of servers, each with its own replica, that share the steps. Most of the time, the tests wait
// until another replica notices a missing one.
const environments = 3

// inTheQueue are the steps at which the tests of ops/job kill a worker, with the same invariants.
var inTheQueue = []string{"claimed", "checked", "started", "running", "ran", "finished"}

// TestCrashAtEveryStep kills the only replica at each step in turn, starts another one, and checks the invariants. A run
// without a kill provides the list of steps.
func TestCrashAtEveryStep(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	steps := slices.DeleteFunc(undisturbed(t), func(step string) bool { return !everyStep() && slices.Contains(inTheQueue, step) })
	for n := range environments {
		t.Run(fmt.Sprintf("environment %d", n+1), func(t *testing.T) {
			t.Parallel()
			h := newEnvironment(t)
			for i := n; i < len(steps); i += environments {
				h.crashAt(t, steps[i])
			}
		})
	}
}

// undisturbed makes one change without a kill, and returns its steps.
func undisturbed(t *testing.T) (steps []string) {
	t.Helper()
	h := newEnvironment(t)
	only := h.start("")
	s := &scene{h: h, state: h.look(t), pid: h.victim(t)}
	s.ask(t)
	s.agree(t)
	if state := s.end(t); state != "succeeded" {
		t.Fatalf("undisturbed, and %s:\n%s", state, tail(h.log.String(), 40))
	}
	only.stop()
	if steps = h.reached(); len(steps) < 8 {
		t.Fatalf("only these steps were reached: %v", steps)
	}
	return steps
}

// crashAt makes a change during which the replica kills itself at a step, and then starts the replica again.
func (h *crashEnvironment) crashAt(t *testing.T, step string) {
	t.Helper()
	s := &scene{h: h, state: h.look(t), pid: h.victim(t)}
	doomed := h.start(step)
	watch := make(chan struct{})
	var heir atomic.Pointer[replica]
	go func() {
		defer close(watch)
		<-doomed.ended
		heir.Store(h.start(""))
	}()
	s.ask(t)
	s.agree(t)
	state := s.end(t)
	select {
	case <-watch:
	case <-time.After(truth):
		t.Fatalf("step %q was not reached again", step)
	}
	heir.Load().stop()
	violations := h.violations(t, s.state)
	if len(violations) > 0 {
		t.Errorf("killed at %q, %s: %v", step, state, violations)
	}
	t.Logf("killed at %-22q the change ended as %-12s violations: %d", step, state, len(violations))
}

// TestCrashAtRandom kills one of two replicas again and again while people make requests and approve them. Each time, it
// starts a new replica.
func TestCrashAtRandom(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	const askers = 4
	h := newEnvironment(t)
	replicas := []*replica{h.start(""), h.start("")}
	stop := make(chan struct{})
	var busy sync.WaitGroup
	var changes atomic.Int64
	ended := map[string]int{}
	var mu sync.Mutex
	for range askers {
		busy.Go(func() {
			state := h.look(t)
			for {
				select {
				case <-stop:
					return
				default:
				}
				s := &scene{h: h, state: state, pid: h.victim(t)}
				s.ask(t)
				s.agree(t)
				how := s.end(t)
				changes.Add(1)
				mu.Lock()
				ended[how]++
				mu.Unlock()
			}
		})
	}
	dice := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 1))
	for range *kills {
		longest := 1500 // in milliseconds; usually too short for a take-over, but sometimes long enough
		if *kills >= manyKills && dice.IntN(3) == 0 {
			longest = 8000
		}
		ops.Sleep(t.Context(), time.Duration(dice.IntN(longest))*time.Millisecond) // at a random moment instead of a chosen step
		n := dice.IntN(len(replicas))
		replicas[n].kill()
		h.killed.Store(time.Now().UnixNano())
		replicas[n] = h.start("")
	}
	close(stop)
	busy.Wait()
	for _, r := range replicas {
		r.stop()
	}
	violations := h.violations(t, h.look(t))
	for _, v := range violations {
		t.Error(v)
	}
	states := []string{}
	for state, count := range ended {
		states = append(states, fmt.Sprintf("%s %d", state, count))
	}
	slices.Sort(states)
	t.Logf("%d kills, %d changes (%v), %d violations", *kills, changes.Load(), states, len(violations))
}
