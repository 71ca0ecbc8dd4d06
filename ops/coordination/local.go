package coordination

import (
	"container/list"
	"time"
)

// Limits for the data of one process. The oldest data go first. The worst effect is a repeated answer.
const (
	maxLocalKeys   = 20_000 // deliveries, and people with an allowance; about 2 MB
	maxLocalValues = 2_000
	maxLocalBytes  = 16 << 20
)

// localState has the data of one process, for the time without Redis. It is not safe for concurrent use.
type localState struct {
	deliveries cache[struct{}]
	allowances cache[time.Time] // when the person may send maxCommandBurst commands again
	values     cache[[]byte]
}

func newLocalState() localState {
	return localState{
		deliveries: newCache[struct{}](deliveryTTL, maxLocalKeys, maxLocalKeys, func(struct{}) int { return 1 }),
		allowances: newCache[time.Time](maxCommandBurst*commandInterval, maxLocalKeys, maxLocalKeys, func(time.Time) int { return 1 }),
		values:     newCache[[]byte](valueTTL, maxLocalValues, maxLocalBytes, func(b []byte) int { return len(b) }),
	}
}

func (l *localState) tryClaimKey(key string, now time.Time) (isFirstClaim bool) {
	if _, seen := l.deliveries.get(key, now); seen {
		return false
	}
	l.deliveries.put(key, struct{}{}, now)
	return true
}

// commandInterval is the time after which a person may send one more command.
const commandInterval = time.Minute / maxCommandsPerMinute

// takeCommandAllowance is the generic cell rate algorithm, which the limiter in Redis uses too. It stores when the whole allowance is
// available again.
func (l *localState) takeCommandAllowance(person string, now time.Time) (wait time.Duration) {
	fullAt, _ := l.allowances.get(person, now)
	if fullAt.Before(now) {
		fullAt = now
	}
	fullAt = fullAt.Add(commandInterval)
	wait = fullAt.Sub(now) - maxCommandBurst*commandInterval
	if wait > 0 {
		return wait
	}
	l.allowances.put(person, fullAt, now)
	return 0
}

func (l *localState) storeValue(token string, value []byte, now time.Time) {
	l.values.put(token, value, now)
}

func (l *localState) loadValue(token string, now time.Time) ([]byte, bool) {
	return l.values.get(token, now)
}

// cache stores values for a fixed time. It limits their number and their total size. All values live equally long, so they expire in the
// order in which they were stored.
type cache[V any] struct {
	ttl               time.Duration
	maxItems, maxSize int
	sizeOf            func(V) int
	usedSize          int
	items             map[string]*list.Element
	order             *list.List
}

type item[V any] struct {
	key       string
	value     V
	expiresAt time.Time
}

func newCache[V any](ttl time.Duration, maxItems, maxSize int, sizeOf func(V) int) cache[V] {
	return cache[V]{ttl: ttl, maxItems: maxItems, maxSize: maxSize, sizeOf: sizeOf, items: map[string]*list.Element{}, order: list.New()}
}

func (c *cache[V]) get(key string, now time.Time) (value V, found bool) {
	e, found := c.items[key]
	if !found || !now.Before(e.Value.(item[V]).expiresAt) {
		return value, false
	}
	return e.Value.(item[V]).value, true
}

func (c *cache[V]) put(key string, value V, now time.Time) {
	if e, found := c.items[key]; found {
		c.remove(e)
	}
	c.items[key] = c.order.PushBack(item[V]{key, value, now.Add(c.ttl)})
	c.usedSize += c.sizeOf(value)
	for e := c.order.Front(); e != nil; e = c.order.Front() {
		if len(c.items) <= c.maxItems && c.usedSize <= c.maxSize && now.Before(e.Value.(item[V]).expiresAt) {
			return
		}
		c.remove(e)
	}
}

func (c *cache[V]) remove(e *list.Element) {
	old := c.order.Remove(e).(item[V])
	delete(c.items, old.key)
	c.usedSize -= c.sizeOf(old.value)
}
