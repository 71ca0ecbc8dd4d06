package incidents

import (
	"fmt"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// observeBlockedSessions also notices a lock for which no single session waits long, because requests time out. Such a
// lock raises the alarm when the same transaction has blocked others for the critical time.
func (t Tools) observeBlockedSessions(s postgres.Status, f ops.Finding) problem.Problem {
	observation := t.observeFinding(s.Target, problem.SessionsBlocked, f)
	blocker, isBlocking := s.Locks.Value.FindOldestBlocker()
	if !isBlocking {
		return observation
	}

	observation.Culprit = blocker.WorkID()
	if observation.Summary == "" {
		waiting := s.Locks.Value.WaitingSessions
		observation.Summary = fmt.Sprintf("session %d keeps blocking others, and %s now", blocker.PID,
			ops.FormatCount(waiting, "session")+ops.Plural(waiting, " waits", " wait"))
		observation.Consequence = "Requests that wait for its lock may fail with a timeout."
		observation.RaiseDelay = s.Thresholds.BlockedCritical * 5 / 6 // checks are not exactly on time
	}
	addForgottenTransaction(&observation, s.Target, blocker)
	return observation
}
