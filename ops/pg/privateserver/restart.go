package privateserver

import (
	"context"
	"log/slog"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// The delay before a restart doubles from minRestartDelay to maxRestartDelay. The first attempts may fail because sessions
// of a killed server still use its shared memory.
const (
	minRestartDelay = 500 * time.Millisecond
	maxRestartDelay = 15 * time.Second
)

// RestartWhenEnded starts a persistent server again whenever it ends, until ctx ends. Stop the cluster only after that.
func (c *Cluster) RestartWhenEnded(ctx context.Context, log *slog.Logger) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.server.done:
		}

		c.downReason.Store(newEndedError("dbbot is starting it again. Try again in a moment.", nil))
		log.Error("dbbot's own PostgreSQL has ended, so dbbot starts it again")
		if c.retryStart(ctx, log) {
			c.downReason.Store(nil)
			log.Info("dbbot's own PostgreSQL runs again")
		}
	}
}

// retryStart returns false if ctx ends before the server is ready.
func (c *Cluster) retryStart(ctx context.Context, log *slog.Logger) bool {
	for attempt := 0; ops.Sleep(ctx, ops.Backoff(minRestartDelay, maxRestartDelay, attempt)); attempt++ {
		started, err := startServer(ctx, c.serverCommand(persistentSettings), c.owner, nil)
		if err == nil {
			c.server = started
			return true
		}

		reason := ops.ErrorMessageWithHint(err, "See dbbot's log.")
		log.Warn("dbbot's own PostgreSQL does not start", "error", err, "reason", reason)
		c.downReason.Store(newEndedError("dbbot keeps trying to start it. Check memory and disk space of its machine. "+reason, err))
	}
	return false
}

func newEndedError(hint string, cause error) *ops.Error {
	return &ops.Error{Message: "dbbot's own PostgreSQL has ended.", Hint: hint, Cause: cause}
}

// DownReason returns nil unless RestartWhenEnded is starting the server again. It is safe for concurrent use.
func (c *Cluster) DownReason() *ops.Error { return c.downReason.Load() }
