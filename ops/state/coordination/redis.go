package coordination

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/go-redis/redis_rate/v10"
	"github.com/redis/go-redis/v9"

	access "github.com/dbbot/dbbot/ops/status/redis"
)

// redisStore is the sharedStore in Redis.
type redisStore struct {
	client  redis.UniversalClient
	limiter *redis_rate.Limiter
}

func newRedisStore(options *redis.UniversalOptions, timeout time.Duration, log *slog.Logger) sharedStore {
	redis.SetLogger(access.ClientLogger{Logger: log})
	client := redis.NewUniversalClient(access.LimitOptions(options, timeout, maxConnections))
	return redisStore{client: client, limiter: redis_rate.NewLimiter(client)}
}

func (rs redisStore) claimKey(ctx context.Context, key string) (isFirstClaim bool, _ error) {
	return rs.client.SetNX(ctx, key, 1, deliveryTTL).Result()
}

func (rs redisStore) takeCommandAllowance(ctx context.Context, key string) (wait time.Duration, _ error) {
	// The limiter adds "rate:" in front of the key, and makes the key expire.
	limit := redis_rate.Limit{Rate: maxCommandsPerMinute, Burst: maxCommandBurst, Period: time.Minute}
	result, err := rs.limiter.Allow(ctx, key, limit)
	if err != nil || result.Allowed != 0 {
		return 0, err
	}
	return result.RetryAfter, nil
}

func (rs redisStore) storeValue(ctx context.Context, key string, value []byte) error {
	return rs.client.Set(ctx, key, value, valueTTL).Err()
}

func (rs redisStore) loadValue(ctx context.Context, key string) (value []byte, found bool, _ error) {
	value, err := rs.client.Get(ctx, key).Bytes()
	if errors.Is(err, redis.Nil) {
		return nil, false, nil
	}
	return value, err == nil, err
}

func (rs redisStore) ping(ctx context.Context) error { return rs.client.Ping(ctx).Err() }

func (rs redisStore) close() error { return rs.client.Close() }
