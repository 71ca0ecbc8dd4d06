package bot

import (
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"

	"golang.org/x/time/rate"
)

// progressEditInterval is the minimum time between two updates of a card that only change the progress of a run.
const progressEditInterval = 2 * time.Second

// tryReserveSend returns how long to wait before sending the message. Only updates of the progress wait for progressEditInterval.
func (d *delivery) tryReserveSend() (retryAfter time.Duration) {
	if !d.hasOnlyNewProgress() {
		return d.bot.messageLimiter.tryReserveMessage(d.now)
	}
	if d.message.SinceSent < progressEditInterval {
		return progressEditInterval - d.message.SinceSent
	}
	return d.bot.messageLimiter.tryReserveProgress(d.now)
}

// hasOnlyNewProgress reports whether only the progress of the run has changed since the card was last sent. All times come from the state
// database.
func (d *delivery) hasOnlyNewProgress() bool {
	sentAt := d.message.SentAt
	isSentCard := d.message.Kind == storage.CardMessage && d.message.Timestamp != "" && !sentAt.IsZero()
	if !isSentCard || d.request.State != approval.Running || !sentAt.After(d.request.StartedAt) {
		return false
	}
	if d.lastShown != nil && d.lastShown.State != approval.Running {
		return false
	}
	return d.request.Cancellation == nil || sentAt.After(d.request.Cancellation.At)
}

// Limits of this process, per second and at once. Slack allows an app "several hundred" posts a minute in a workspace, and about fifty
// updates. Beyond that, it answers 429, and dbbot waits as long as Slack asks. Progress has a smaller limit of its own, so that it never
// delays a change of state.
const (
	messageRate, messageBurst   = 5, 100
	progressRate, progressBurst = 0.5, 10
)

// messageLimiter limits how many messages this process sends.
type messageLimiter struct {
	mu          sync.Mutex
	messages    *rate.Limiter
	progress    *rate.Limiter
	pausedUntil time.Time // Slack asked dbbot to send nothing until then
}

func newMessageLimiter() *messageLimiter {
	return &messageLimiter{messages: rate.NewLimiter(messageRate, messageBurst), progress: rate.NewLimiter(progressRate, progressBurst)}
}

// tryReserveMessage reserves one message and returns 0. If the limit is reached, it reserves nothing and returns how long to wait before the
// next call.
func (m *messageLimiter) tryReserveMessage(now time.Time) (wait time.Duration) {
	return m.tryReserve(now, m.messages)
}

// tryReserveProgress is tryReserveMessage for an update that only changes the progress of a run.
func (m *messageLimiter) tryReserveProgress(now time.Time) (wait time.Duration) {
	return m.tryReserve(now, m.messages, m.progress)
}

func (m *messageLimiter) tryReserve(now time.Time, limiters ...*rate.Limiter) (retryAfter time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if pause := m.pausedUntil.Sub(now); pause > 0 {
		return pause
	}
	reservations := make([]*rate.Reservation, len(limiters))
	for i, limiter := range limiters {
		reservations[i] = limiter.ReserveN(now, 1)
		retryAfter = max(retryAfter, reservations[i].DelayFrom(now))
	}
	if retryAfter == 0 {
		return 0
	}
	for _, reservation := range reservations {
		reservation.CancelAt(now)
	}
	return retryAfter.Truncate(time.Millisecond) + time.Millisecond // rounded up, so that the next call succeeds
}

// pause stops all messages after Slack answered 429.
func (m *messageLimiter) pause(now time.Time, duration time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if until := now.Add(duration); until.After(m.pausedUntil) {
		m.pausedUntil = until
	}
}
