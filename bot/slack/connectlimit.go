package slack

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// connectLimiter limits the attempts to open a connection: at most maxAttempts in any window, and none before a time that Slack has named.
// All sockets of a client share one limiter. So dbbot keeps the limit even if a server accepts and closes connections again and again.
type connectLimiter struct {
	maxAttempts int
	window      time.Duration

	mu        sync.Mutex
	attempts  []time.Time // attempts within the last window, oldest first
	notBefore time.Time   // from a Retry-After
}

// wait returns when the next attempt is allowed, and counts it.
func (c *connectLimiter) wait(ctx context.Context) error {
	for {
		delay := c.tryReserveAttempt(time.Now())
		if delay <= 0 || !ops.Sleep(ctx, delay) {
			return ctx.Err()
		}
	}
}

// tryReserveAttempt counts an attempt and returns 0, or returns how long to wait before the next call.
func (c *connectLimiter) tryReserveAttempt(now time.Time) (retryAfter time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if delay := c.notBefore.Sub(now); delay > 0 {
		return delay
	}
	for len(c.attempts) > 0 && now.Sub(c.attempts[0]) >= c.window {
		c.attempts = c.attempts[1:]
	}
	if len(c.attempts) >= c.maxAttempts {
		return c.attempts[0].Add(c.window).Sub(now)
	}
	c.attempts = append(c.attempts, now)
	return 0
}

// pause allows no attempt for some time, because Slack answered with a Retry-After.
func (c *connectLimiter) pause(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if until := time.Now().Add(d); until.After(c.notBefore) {
		c.notBefore = until
	}
}

// minReconnectDelay is the longest delay after the first failure. It doubles with each further failure.
const minReconnectDelay = 500 * time.Millisecond

// reconnectDelay returns the delay after some failures in a row. It subtracts a random part of up to one half, so that instances that failed
// together do not reconnect together.
func reconnectDelay(failures int, maxDelay time.Duration) time.Duration {
	if failures == 0 {
		return 0
	}
	delay := ops.Backoff(minReconnectDelay, maxDelay, failures-1)
	return delay - rand.N(delay/2+1)
}
