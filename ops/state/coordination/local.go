package coordination

import (
	"time"

	"github.com/jellydator/ttlcache/v3"
)

// Limits for the data of one process. The oldest data go first. The worst effect is a repeated answer.
const (
	maxLocalKeys   = 20_000 // deliveries, and people with an allowance; about 2 MB
	maxLocalValues = 2_000
	maxLocalBytes  = 16 << 20
)

// localState has the data of one process, for the time without Redis. It is not safe for concurrent use.
type localState struct {
	deliveries *ttlcache.Cache[string, struct{}]
	allowances *ttlcache.Cache[string, time.Time] // when the person may send maxCommandBurst commands again
	values     *ttlcache.Cache[string, []byte]
}

func newLocalState() localState {
	countBytes := func(item ttlcache.CostItem[string, []byte]) uint64 { return uint64(len(item.Value)) }
	return localState{
		deliveries: newCache[struct{}](maxLocalKeys),
		allowances: newCache[time.Time](maxLocalKeys),
		values:     newCache(maxLocalValues, ttlcache.WithMaxCost(maxLocalBytes, countBytes)),
	}
}

func newCache[V any](capacity uint64, options ...ttlcache.Option[string, V]) *ttlcache.Cache[string, V] {
	options = append(options, ttlcache.WithCapacity[string, V](capacity), ttlcache.WithDisableTouchOnHit[string, V]())
	return ttlcache.New(options...)
}

func (l *localState) tryClaimKey(key string) (isFirstClaim bool) {
	_, isSeen := l.deliveries.GetOrSet(key, struct{}{}, ttlcache.WithTTL[string, struct{}](deliveryTTL))
	return !isSeen
}

// commandInterval is the time after which a person may send one more command.
const commandInterval = time.Minute / maxCommandsPerMinute

// takeCommandAllowance is the generic cell rate algorithm, which the limiter in Redis uses too. It stores when the whole allowance is
// available again.
func (l *localState) takeCommandAllowance(person string, now time.Time) (wait time.Duration) {
	fullAt := now
	if stored := l.allowances.Get(person); stored != nil && stored.Value().After(now) {
		fullAt = stored.Value()
	}
	fullAt = fullAt.Add(commandInterval)
	wait = fullAt.Sub(now) - maxCommandBurst*commandInterval
	if wait > 0 {
		return wait
	}
	l.allowances.Set(person, fullAt, maxCommandBurst*commandInterval)
	return 0
}

func (l *localState) storeValue(token string, value []byte) {
	l.values.DeleteExpired()
	l.values.Set(token, value, valueTTL)
}

func (l *localState) loadValue(token string) ([]byte, bool) {
	if stored := l.values.Get(token); stored != nil {
		return stored.Value(), true
	}
	return nil, false
}
