package slack

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

// For any times of the calls and any delays that Slack asks for, no window has more attempts than allowed, and no attempt is made during a
// delay.
func TestConnectLimiterNeverExceedsAttemptsPerWindow(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		p := &connectLimiter{maxAttempts: rapid.IntRange(1, 10).Draw(t, "most"), window: 10 * time.Second}
		clock := testTime
		var taken []time.Time
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			clock = clock.Add(time.Duration(rapid.IntRange(0, 3000).Draw(t, "ms")) * time.Millisecond)
			wait := p.tryReserveAttempt(clock)
			if wait < 0 || wait > p.window {
				t.Fatalf("wait = %v, want at most one window", wait)
			}
			if wait == 0 {
				taken = append(taken, clock)
			} else if p.tryReserveAttempt(clock.Add(wait)) == 0 { // waiting as long as told must be enough
				clock = clock.Add(wait)
				taken = append(taken, clock)
			} else {
				t.Fatalf("still refused after waiting %v, want an attempt", wait)
			}
		}
		for i := p.maxAttempts; i < len(taken); i++ {
			if gap := taken[i].Sub(taken[i-p.maxAttempts]); gap < p.window {
				t.Fatalf("%d attempts within %v, want them spread over a window", p.maxAttempts+1, gap)
			}
		}
	})
}

func TestDefaultLimitsAllowAtMostTenConnectsInTenSeconds(t *testing.T) {
	t.Parallel()
	if b := defaultLimits; b.maxConnectAttempts > 10 || b.connectWindow < 10*time.Second {
		t.Errorf("%d attempts in %v, want at most 10 in 10s", b.maxConnectAttempts, b.connectWindow)
	}
}

func TestConnectLimiterIsSharedByConcurrentSockets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := &connectLimiter{maxAttempts: 8, window: 10 * time.Second}
		began := time.Now()
		var mu sync.Mutex
		var at []time.Duration
		var all sync.WaitGroup
		for range 30 {
			all.Go(func() {
				if p.wait(t.Context()) == nil {
					mu.Lock()
					at = append(at, time.Since(began))
					mu.Unlock()
				}
			})
		}
		all.Wait()
		if last := at[len(at)-1]; len(at) != 30 || last != 30*time.Second {
			t.Errorf("%d were let through, the last after %v; want 30 after 30s", len(at), last)
		}
	})
}

func TestPausedConnectLimiterWaitsUntilPauseOrContextEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := &connectLimiter{maxAttempts: 8, window: 10 * time.Second}
		p.pause(time.Minute)
		p.pause(time.Second) // a shorter pause does not end a longer one
		began := time.Now()
		if err := p.wait(t.Context()); err != nil || time.Since(began) != time.Minute {
			t.Errorf("wait returned after %v with %v, want 1m and no error", time.Since(began), err)
		}
		p.pause(time.Minute)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := p.wait(ctx); err == nil {
			t.Error("wait succeeded after the context ended, want an error")
		}
	})
}

func TestReconnectDelayGrowsWithJitterUpToLimit(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		failures := rapid.IntRange(0, 10000).Draw(t, "failures")
		longest := time.Duration(rapid.IntRange(1, 60000).Draw(t, "ms")) * time.Millisecond
		pause := reconnectDelay(failures, longest)
		full := min(longest, minReconnectDelay<<min(max(failures-1, 0), 10))
		if failures == 0 && pause != 0 || failures > 0 && (pause > full || pause < full/2) {
			t.Fatalf("after %d failures %v, want between %v and %v", failures, pause, full/2, full)
		}
	})
}
