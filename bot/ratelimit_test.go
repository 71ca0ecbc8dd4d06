package bot

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

var limiterStart = time.Date(2026, 11, 23, 3, 0, 0, 0, time.UTC)

// In any sequence of calls, the limiter keeps its rate and gives progress only its smaller part. A caller that waits as long as it was told
// gets a message.
func TestMessageLimiterNeverExceedsItsRates(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b, now := newMessageLimiter(), limiterStart
		messages, progressUpdates := 0, 0
		for range rapid.IntRange(1, 500).Draw(t, "tries") {
			progress := rapid.Bool().Draw(t, "progress")
			reserve := b.tryReserveMessage
			if progress {
				reserve = b.tryReserveProgress
			}
			if wait := reserve(now); wait > 0 {
				now = now.Add(wait)
				if retry := reserve(now); retry > 0 {
					t.Fatalf("wait after waiting %s = %s, want 0", wait, retry)
				}
			}
			messages++
			if progress {
				progressUpdates++
			}
			now = now.Add(time.Duration(rapid.IntRange(0, 300).Draw(t, "pause")) * time.Millisecond)
		}
		passed := now.Sub(limiterStart).Seconds()
		if float64(messages) > messageBurst+messageRate*passed || float64(progressUpdates) > progressBurst+progressRate*passed {
			t.Fatalf("got %d messages with %d progress updates in %.1f s, want no more than burst and rate allow",
				messages, progressUpdates, passed)
		}
	})
}

// A pause stops all messages. A shorter pause does not shorten a longer one.
func TestShorterPauseDoesNotShortenLimiterPause(t *testing.T) {
	b := newMessageLimiter()
	b.pause(limiterStart, time.Minute)
	b.pause(limiterStart, time.Second)
	for elapsed, want := range map[time.Duration]time.Duration{0: time.Minute, 59 * time.Second: time.Second, time.Minute: 0} {
		if got := b.tryReserveMessage(limiterStart.Add(elapsed)); got != want {
			t.Errorf("wait after %s = %s, want %s", elapsed, got, want)
		}
	}
}

// Progress updates cannot use up the messages that are left for changes of state.
func TestProgressUpdatesLeaveLimiterCapacityForOtherMessages(t *testing.T) {
	b := newMessageLimiter()
	for range 50 {
		b.tryReserveProgress(limiterStart)
	}
	if wait := b.tryReserveProgress(limiterStart); wait == 0 {
		t.Error("wait for another progress update = 0, want more")
	}
	if wait := b.tryReserveMessage(limiterStart); wait != 0 {
		t.Errorf("wait for a message = %s, want 0", wait)
	}
}
