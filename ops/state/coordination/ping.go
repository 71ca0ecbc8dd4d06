package coordination

import (
	"context"
	"strings"

	"github.com/dbbot/dbbot/ops"
	access "github.com/dbbot/dbbot/ops/status/redis"
)

// Ping checks whether Redis answers, also if the breaker is open. The error is an *ops.Error.
func (c *Coordinator) Ping(ctx context.Context) error {
	if c.shared == nil {
		return &ops.Error{
			Message: "No Redis is configured, so this process uses its own memory.",
			Hint:    "Set redis.url to share limits between instances.",
		}
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	if err := c.shared.ping(ctx); err != nil {
		return c.explainError(err)
	}
	return nil
}

// maxConnections limits the connections of one process to one server. Calls are short, and at most a few dozen goroutines use Redis.
const maxConnections = 16

// RequiredACL has the rights that dbbot's Redis user needs: access to dbbot's own keys and nothing that can disturb others. In a cluster,
// the user also needs RequiredClusterACL. Sentinels have their own users.
const (
	RequiredACL        = "~dbbot:* ~rate:dbbot:* +ping +info +select +eval +evalsha +get +set +time"
	RequiredClusterACL = "+cluster|slots +cluster|shards +readonly +command"
)

func (c *Coordinator) explainError(err error) *ops.Error {
	if strings.Contains(err.Error(), "NOPERM") {
		return &ops.Error{Message: "Redis does not let this user run INFO or PING.", Hint: "ACL SETUSER <name> " + RequiredACL, Cause: err}
	}
	return access.ExplainError(err, c.timeout)
}
