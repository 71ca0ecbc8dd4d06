// Package coordination has the data that instances share through Redis: which deliveries of events are new, how many commands a person may
// still send, and the data behind the buttons of recent answers. All of it may be lost. If Redis is down, slow or not configured, each
// process uses its own data (local.go). So no call fails, and only one of them waits for a Redis that hangs.
// Start with this file.
package coordination

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	access "github.com/dbbot/dbbot/ops/status/redis"

	"github.com/redis/go-redis/v9"
)

const (
	// deliveryTTL is how long a delivery is remembered. Slack repeats a delivery for up to five minutes.
	deliveryTTL = 10 * time.Minute
	// valueTTL is how long the buttons of an answer work. Slack's response URLs work equally long.
	valueTTL = 30 * time.Minute
	// maxValueBytes limits one stored value. A value is an answer as it was shown, usually a few thousand bytes.
	maxValueBytes = 1 << 20
	// One person may send maxCommandBurst commands at once, and maxCommandsPerMinute on average. That is more than anybody types and not more
	// than Slack allows an app to answer.
	maxCommandBurst      = 10
	maxCommandsPerMinute = 30
)

// sharedStore has the data of all instances. It hides the type of the Redis client, because Go compiles the client's
// methods again in each package that can reach that type, also through a private field.
type sharedStore interface {
	claimKey(ctx context.Context, key string) (isFirstClaim bool, _ error)
	takeCommandAllowance(ctx context.Context, key string) (wait time.Duration, _ error)
	storeValue(ctx context.Context, key string, value []byte) error
	loadValue(ctx context.Context, key string) (value []byte, found bool, _ error)
	ping(ctx context.Context) error
	close() error
}

// Coordinator is safe for concurrent use.
type Coordinator struct {
	shared  sharedStore   // nil if no Redis is configured
	timeout time.Duration // of one use of Redis
	breaker breaker
	log     *slog.Logger

	mu    sync.Mutex
	local localState
}

// Open returns a Coordinator without connecting to Redis. With an empty URL, it uses only this process's memory. timeout is
// usually DefaultTimeout. The error is an *ops.Error.
func Open(url ops.Secret, timeout time.Duration, log *slog.Logger) (*Coordinator, error) {
	if url.Reveal() == "" {
		return newCoordinator(nil, timeout, log), nil
	}
	options, err := access.ParseOptions(url)
	if err != nil {
		return nil, err
	}
	return newCoordinator(options, timeout, log), nil
}

func newCoordinator(options *redis.UniversalOptions, timeout time.Duration, log *slog.Logger) *Coordinator {
	c := &Coordinator{timeout: timeout, log: log, local: newLocalState()}
	if options != nil {
		c.shared = newRedisStore(options, timeout, log)
	}
	return c
}

func (c *Coordinator) Close() error {
	if c.shared == nil {
		return nil
	}
	return c.shared.close()
}

// TryClaimKey returns true for the first call with this key within deliveryTTL. While Redis is available, that applies to all instances
// together.
func (c *Coordinator) TryClaimKey(ctx context.Context, key string) (isFirstClaim bool) {
	c.mu.Lock()
	isFirst := c.local.tryClaimKey(key)
	c.mu.Unlock()
	if !isFirst {
		return false
	}
	c.callRedis(ctx, func(ctx context.Context) (err error) {
		wasSet, err := c.shared.claimKey(ctx, redisKey("first", key))
		if err == nil {
			isFirst = wasSet
		}
		return err
	})
	return isFirst
}

// TakeCommandAllowance counts one command of a person. It returns 0 if the command is allowed, or how long the person has to wait.
func (c *Coordinator) TakeCommandAllowance(ctx context.Context, id ops.PersonID) (wait time.Duration) {
	person := id.Team + "/" + id.User
	hasAnswered := c.callRedis(ctx, func(ctx context.Context) (err error) {
		wait, err = c.shared.takeCommandAllowance(ctx, redisKey("allow", person))
		return err
	})
	if hasAnswered {
		return wait
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.local.takeCommandAllowance(person, time.Now())
}

// StoreValue stores a value under a token for valueTTL. It ignores values over maxValueBytes. It encrypts the value for Redis (seal.go),
// because answers contain names and statements from databases, and other people may read Redis.
func (c *Coordinator) StoreValue(ctx context.Context, token string, value []byte) {
	if len(value) > maxValueBytes {
		c.log.Warn("A value is too large to be kept for its buttons.", "bytes", len(value), "limit", maxValueBytes)
		return
	}
	c.mu.Lock()
	c.local.storeValue(token, value)
	c.mu.Unlock()
	c.callRedis(ctx, func(ctx context.Context) error {
		return c.shared.storeValue(ctx, redisKey("kept", token), encryptValue(token, value))
	})
}

// LoadValue returns the value that StoreValue stored. It prefers the value in Redis to this process's own.
func (c *Coordinator) LoadValue(ctx context.Context, token string) (value []byte, found bool) {
	c.callRedis(ctx, func(ctx context.Context) error {
		sealed, isStored, err := c.shared.loadValue(ctx, redisKey("kept", token))
		if isStored {
			value, found = decryptValue(token, sealed)
		}
		return err
	})
	if found {
		return value, true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.local.loadValue(token)
}

// redisKey returns the name of a key. It contains only a hash of the id, because everybody who may run MONITOR sees the names.
func redisKey(kind, id string) string { return "dbbot:" + kind + ":" + hashID(id) }

func hashID(id string) string {
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:16])
}
