package ops

import (
	"math"
	"testing"
	"time"
)

func TestBackoffDoublesUpToItsLimit(t *testing.T) {
	t.Parallel()
	for retry, want := range map[int]time.Duration{
		-1: time.Second, 0: time.Second, 1: 2 * time.Second, 5: 32 * time.Second, 6: time.Minute, math.MaxInt: time.Minute,
	} {
		if got := Backoff(time.Second, time.Minute, retry); got != want {
			t.Errorf("retry %d: got %v, want %v", retry, got, want)
		}
	}
}
