package coordination

import (
	"context"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// DefaultTimeout limits one use of Redis, including the login to a distant one. It leaves time for Slack's ack, because the
// breaker makes sure that only one use of a command waits for a Redis that hangs.
const DefaultTimeout = 1500 * time.Millisecond

// breakerOpenTime is how long dbbot does not use Redis after a failure.
const breakerOpenTime = 5 * time.Second

// breaker keeps calls away from Redis after a failure.
type breaker struct {
	mu             sync.Mutex
	openUntil      time.Time // zero if the last call succeeded
	isTrialRunning bool      // one call is checking whether Redis answers again
}

// tryStartCall reports whether a call may use Redis now. After breakerOpenTime, it allows a single trial call.
func (b *breaker) tryStartCall(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.openUntil.IsZero() {
		return true
	}
	if now.Before(b.openUntil) || b.isTrialRunning {
		return false
	}
	b.isTrialRunning = true
	return true
}

// recordOutcome stores the result of a call, and reports whether Redis has just failed or recovered.
func (b *breaker) recordOutcome(hasFailed bool, now time.Time) (changed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	wasOpen := !b.openUntil.IsZero()
	b.isTrialRunning, b.openUntil = false, time.Time{}
	if hasFailed {
		b.openUntil = now.Add(breakerOpenTime)
	}
	return wasOpen != hasFailed
}

// abandonTrial ignores a call whose caller gave up, because it says nothing about Redis.
func (b *breaker) abandonTrial() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isTrialRunning = false
}

// callRedis calls use with the timeout, unless Redis has failed recently. It reports whether Redis answered.
func (c *Coordinator) callRedis(ctx context.Context, use func(context.Context) error) bool {
	if c.shared == nil || !c.breaker.tryStartCall(time.Now()) {
		return false
	}
	bounded, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	err := use(bounded)
	if err != nil && hasExpired(ctx) {
		c.breaker.abandonTrial()
		return false
	}
	if changed := c.breaker.recordOutcome(err != nil, time.Now()); changed {
		if err != nil {
			c.log.Warn("Redis does not respond. Until it does, this process applies its own rate limits.", "error", ops.Redact(err.Error()))
		} else {
			c.log.Info("Redis responds again.")
		}
	}
	return err == nil
}

// hasExpired reports whether the caller has given up. A connection notices a passed deadline a moment before its context does.
func hasExpired(ctx context.Context) bool {
	deadline, hasDeadline := ctx.Deadline()
	return ctx.Err() != nil || hasDeadline && !time.Now().Before(deadline)
}
