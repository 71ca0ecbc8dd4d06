package ops

import "time"

// Backoff returns the delay before a retry. The first retry (0) waits for first. Each later one waits twice as long as
// the one before, but never longer than limit.
func Backoff(first, limit time.Duration, retry int) time.Duration {
	delay := first
	for ; retry > 0 && 0 < delay && delay < limit; retry-- {
		delay *= 2
	}
	return min(delay, limit)
}
