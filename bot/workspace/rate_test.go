package workspace

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// callRepeatedly calls a method n times. It returns the number of successful calls and the last Retry-After.
func (tw *testWorkspace) callRepeatedly(n int, method, query string) (through int, retry string) {
	tw.Helper()
	for range n {
		status, header, _ := tw.sendHTTP("POST", "/api/"+method+"?"+query, "", "Authorization", "Bearer "+testBotToken)
		switch status {
		case 200:
			through++
		case 429:
			retry = header.Get("Retry-After")
		default:
			tw.Fatalf("%s: HTTP status %d", method, status)
		}
	}
	return through, retry
}

func TestPostsAreLimitedToOnePerSecondPerChannel(t *testing.T) {
	t.Parallel()
	c := newFakeClock()
	w := startWorkspace(t, func(cfg *Config) { cfg.Now = c.Now })
	if n, retry := w.callRepeatedly(5, "chat.postMessage", "channel=C0GENERAL&text=hi"); n != 3 || retry != "1" {
		t.Errorf("at once: %d messages, Retry-After %q, want 3 and 1", n, retry)
	}
	if n, _ := w.callRepeatedly(1, "chat.postMessage", "channel=C0PARTNER&text=hi"); n != 1 {
		t.Error("a post in another channel was limited, want it accepted")
	}
	c.advance(time.Second)
	if n, _ := w.callRepeatedly(2, "chat.postMessage", "channel=C0GENERAL&text=hi"); n != 1 {
		t.Errorf("after a second: %d messages, want 1", n)
	}
	if got := len(w.Messages("C0GENERAL", "")); got != 4 {
		t.Errorf("%d messages are in the channel, want 4", got)
	}
	w.Jump(time.Minute)
	if n, _ := w.callRepeatedly(5, "chat.postMessage", "channel=C0GENERAL&text=hi"); n != 3 {
		t.Errorf("after a minute: %d messages, want 3", n)
	}
}

func TestMessagePostsAreRateLimitedPerWorkspace(t *testing.T) {
	t.Parallel()
	c := newFakeClock()
	w := startWorkspace(t, func(cfg *Config) { cfg.Now = c.Now; cfg.Limits.MessagesPerSecond = -1 })
	if n, _ := w.callRepeatedly(320, "chat.postMessage", "channel=C0GENERAL&text=hi"); n != 300 {
		t.Errorf("%d messages at once, want 300", n)
	}
}

func TestWorkspaceAPIMethodsAreRateLimitedByTier(t *testing.T) {
	t.Parallel()
	for method, want := range map[string]int{"conversations.list": 20, "conversations.info": 50, "users.info": 100} {
		c := newFakeClock()
		w := startWorkspace(t, func(cfg *Config) { cfg.Now = c.Now })
		query := "channel=C0GENERAL&user=U0ANA"
		n, retry := w.callRepeatedly(want+5, method, query)
		if n != want || retry == "" {
			t.Errorf("%s: %d calls at once, Retry-After %q, want %d", method, n, retry, want)
		}
		seconds, err := strconv.Atoi(retry)
		if err != nil {
			t.Fatalf("Retry-After %q is no number of seconds", retry)
		}
		c.advance(time.Duration(seconds) * time.Second)
		if n, _ := w.callRepeatedly(1, method, query); n != 1 {
			t.Errorf("%s: refused after Retry-After, want success", method)
		}
	}
}

func TestRateLimitedCallReturnsRatelimitedError(t *testing.T) {
	t.Parallel()
	c := newFakeClock()
	w := startWorkspace(t, func(cfg *Config) { cfg.Now = c.Now; cfg.Limits.TierBurst = 1 })
	w.callAPI("users.info", "user", "U0ANA")
	if got := w.callAPI("users.info", "user", "U0ANA"); got["ok"] != false || got["error"] != "ratelimited" {
		t.Errorf("response = %v, want ratelimited", got)
	}
	if got := w.callAPI("users.list"); got["ok"] != true {
		t.Errorf("another method: %v, want ok", got)
	}
}

// With any sequence of calls and pauses, no period allows more than burst + rate × period calls, and a call after the
// given waiting time succeeds.
func TestRateLimiterNeverExceedsBurstPlusRate(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		c := newFakeClock()
		cfg := shopConfig()
		cfg.Now = c.Now
		s := New(cfg)
		rate := rapid.Float64Range(0.05, 20).Draw(rt, "rate")
		burst := rapid.IntRange(1, 10).Draw(rt, "burst")
		var taken []time.Time
		for i := range rapid.IntRange(1, 60).Draw(rt, "calls") {
			c.advance(time.Duration(rapid.IntRange(0, 3000).Draw(rt, fmt.Sprint("pause", i))) * time.Millisecond)
			wait := s.takeAllowance(rateLimitKey{"A", "m"}, rate, burst)
			if wait > 0 && rapid.Bool().Draw(rt, fmt.Sprint("obey", i)) {
				c.advance(wait)
				if again := s.takeAllowance(rateLimitKey{"A", "m"}, rate, burst); again > 0 {
					rt.Fatalf("told to wait %s, then %s more; want one wait to be enough", wait, again)
				}
				wait = 0
			}
			if wait == 0 {
				taken = append(taken, c.Now())
			}
		}
		for from := range taken {
			for to := from; to < len(taken); to++ {
				span := taken[to].Sub(taken[from]).Seconds()
				if most := float64(burst) + rate*span + 1e-6; float64(to-from+1) > most {
					rt.Fatalf("%d calls in %.3f s, want at most %.3f", to-from+1, span, most)
				}
			}
		}
	})
}
