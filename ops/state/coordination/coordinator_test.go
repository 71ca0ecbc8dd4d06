package coordination

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/ops"

	"github.com/alicebob/miniredis/v2"
)

var (
	ana = ops.PersonID{Team: "T0DEMO", User: "U0ANA"}
	ben = ops.PersonID{Team: "T0DEMO", User: "U0BEN"}
)

// Instances behave the same if they are one process, share an embedded Redis or share a real one.
func TestInstancesShareClaimsValuesAndRateLimits(t *testing.T) {
	kinds := map[string]func(t *testing.T) (first, second *Coordinator){
		"one process": func(t *testing.T) (_, _ *Coordinator) { c := openCoordinator(t, ""); return c, c },
		"embedded": func(t *testing.T) (_, _ *Coordinator) {
			url := startMiniredis(t)
			return openCoordinator(t, url), openCoordinator(t, url)
		},
		"redis-server": func(t *testing.T) (_, _ *Coordinator) {
			url := startServer(t, 0).url
			return openCoordinator(t, url), openCoordinator(t, url)
		},
	}
	for name, open := range kinds {
		t.Run(name, func(t *testing.T) {
			first, second := open(t)
			t.Run("claim", func(t *testing.T) { checkClaims(t, first, second) })
			t.Run("store", func(t *testing.T) { checkStoredValues(t, first, second) })
			t.Run("rate limit", func(t *testing.T) { checkRateLimit(t, first, second) })
		})
	}
}

func checkClaims(t *testing.T, first, second *Coordinator) {
	ctx := t.Context()
	if !first.TryClaimKey(ctx, "Ev1") || first.TryClaimKey(ctx, "Ev1") || second.TryClaimKey(ctx, "Ev1") {
		t.Error("Ev1 was claimed never or repeatedly, want once")
	}
	if !second.TryClaimKey(ctx, "Ev2") || first.TryClaimKey(ctx, "Ev2") {
		t.Error("Ev2 was claimed never or repeatedly, want once")
	}
}

func checkStoredValues(t *testing.T, first, second *Coordinator) {
	ctx := t.Context()
	first.StoreValue(ctx, "token", []byte("status orders"))
	for _, c := range []*Coordinator{first, second} {
		if value, found := c.LoadValue(ctx, "token"); !found || string(value) != "status orders" {
			t.Errorf("LoadValue = %q, %v; want \"status orders\"", value, found)
		}
	}
	second.StoreValue(ctx, "token", []byte("status reporting"))
	if value, _ := first.LoadValue(ctx, "token"); string(value) != "status reporting" {
		t.Errorf("LoadValue after overwriting = %q, want \"status reporting\"", value)
	}
	if _, found := first.LoadValue(ctx, "another"); found {
		t.Error("found a value for an unknown token, want none")
	}
	first.StoreValue(ctx, "large", make([]byte, maxValueBytes+1))
	if _, found := first.LoadValue(ctx, "large"); found {
		t.Error("found an oversized value, want it not stored")
	}
}

func checkRateLimit(t *testing.T, first, second *Coordinator) {
	allowed := 0
	for i := range maxCommandBurst + 5 {
		c := []*Coordinator{first, second}[i%2]
		if wait := c.TakeCommandAllowance(t.Context(), ana); wait == 0 {
			allowed++
		} else if wait < 0 || wait > commandInterval {
			t.Errorf("wait = %v, want at most %v", wait, commandInterval)
		}
	}
	// On a slow machine, one or two more commands may have become available.
	if allowed < maxCommandBurst || allowed > maxCommandBurst+3 {
		t.Errorf("%d commands allowed, want about %d", allowed, maxCommandBurst)
	}
	if wait := second.TakeCommandAllowance(t.Context(), ben); wait != 0 {
		t.Errorf("another person waits %v, want 0", wait)
	}
}

func TestLocalClaimsValuesAndAllowancesExpireOnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := openCoordinator(t, ""), t.Context()
		c.TryClaimKey(ctx, "Ev1")
		c.StoreValue(ctx, "token", []byte("x"))
		for range maxCommandBurst {
			if wait := c.TakeCommandAllowance(ctx, ana); wait != 0 {
				t.Fatalf("within the burst: wait %v, want 0", wait)
			}
		}
		if wait := c.TakeCommandAllowance(ctx, ana); wait != commandInterval {
			t.Errorf("after the burst: wait %v, want %v", wait, commandInterval)
		}
		time.Sleep(commandInterval)
		if first, next := c.TakeCommandAllowance(ctx, ana), c.TakeCommandAllowance(ctx, ana); first != 0 || next != commandInterval {
			t.Errorf("waits after one interval = %v, then %v; want 0, then one interval", first, next)
		}
		time.Sleep(deliveryTTL - commandInterval - 1)
		if c.TryClaimKey(ctx, "Ev1") {
			t.Error("a claim within deliveryTTL succeeded, want false")
		}
		time.Sleep(2 * time.Nanosecond)
		if !c.TryClaimKey(ctx, "Ev1") {
			t.Error("a claim after deliveryTTL failed, want true")
		}
		time.Sleep(valueTTL - deliveryTTL - 2)
		if _, found := c.LoadValue(ctx, "token"); !found {
			t.Error("the value is missing within valueTTL, want it found")
		}
		time.Sleep(2 * time.Nanosecond)
		if _, found := c.LoadValue(ctx, "token"); found {
			t.Error("the value is found after valueTTL, want it expired")
		}
	})
}

// Keys in Redis have dbbot's prefix, contain no names or tokens, and expire.
func TestRedisKeysArePrefixedAnonymousAndExpiring(t *testing.T) {
	redis := miniredis.RunT(t)
	c, ctx := openCoordinator(t, "redis://"+redis.Addr()), t.Context()
	c.TryClaimKey(ctx, "Ev0SECRET")
	c.StoreValue(ctx, "t0ken", []byte("x"))
	c.TakeCommandAllowance(ctx, ana)
	want := map[string]time.Duration{"dbbot:first:": deliveryTTL, "dbbot:kept:": valueTTL, "rate:dbbot:allow:": commandInterval}
	if keys := redis.Keys(); len(keys) != len(want) {
		t.Errorf("keys = %q, want 3", keys)
	}
	for _, key := range redis.Keys() {
		prefix := key[:strings.LastIndex(key, ":")+1]
		if wantTTL, known := want[prefix]; !known || redis.TTL(key) != wantTTL {
			t.Errorf("%s lasts %v, want %v", key, redis.TTL(key), wantTTL)
		}
		for _, private := range []string{"U0ANA", "T0DEMO", "t0ken", "SECRET"} {
			if strings.Contains(key, private) {
				t.Errorf("key %s contains %s, want it hashed", key, private)
			}
		}
	}
}

// If Redis loses its data, each process still has its own.
func TestLocalCoordinatorStateSurvivesRedisDataLoss(t *testing.T) {
	redis := miniredis.RunT(t)
	c, ctx := openCoordinator(t, "redis://"+redis.Addr()), t.Context()
	c.TryClaimKey(ctx, "Ev1")
	c.StoreValue(ctx, "token", []byte("x"))
	redis.FlushAll()
	if c.TryClaimKey(ctx, "Ev1") {
		t.Error("the second claim succeeded, want false")
	}
	if _, found := c.LoadValue(ctx, "token"); !found {
		t.Error("the value is missing, want the local copy")
	}
}

func TestInvalidRedisURLErrorOmitsPassword(t *testing.T) {
	for _, url := range []string{"redis://ana:s3cret@host:63a79/0", "redis://ana:s3/cret@host", "http://:s3cret@host", "s3cret", "redis://:s3cret@host/x"} {
		_, err := Open(ops.Secret(url), DefaultTimeout, discardLog)
		var userErr *ops.Error
		if !errors.As(err, &userErr) || userErr.Hint == "" {
			t.Errorf("%s: %v, want an error with a hint", url, err)
			continue
		}
		if output := fmt.Sprintf("%v %+v %v", err, *userErr, userErr.Unwrap()); strings.Contains(output, "s3") {
			t.Errorf("%s: error = %s, want no password", url, output)
		}
	}
}

func TestLocalCoordinatorStateEvictsEntriesBeyondItsLimits(t *testing.T) {
	l := newLocalState()
	for i := range maxLocalKeys + 100 {
		l.tryClaimKey(fmt.Sprint("key", i))
		l.takeCommandAllowance(fmt.Sprint("person", i), time.Now())
	}
	if l.deliveries.Len() != maxLocalKeys || l.allowances.Len() != maxLocalKeys {
		t.Errorf("%d keys and %d people remembered, want %d", l.deliveries.Len(), l.allowances.Len(), maxLocalKeys)
	}

	const maxValues = maxLocalBytes / maxValueBytes
	value := bytes.Repeat([]byte("x"), maxValueBytes)
	for i := range 2 * maxValues {
		l.storeValue(fmt.Sprint("token", i), value)
	}
	if _, found := l.loadValue("token0"); found {
		t.Error("the oldest value is found, want it evicted")
	}
	for range 3 {
		l.storeValue("token0", value)
	}
	if l.values.Len() != maxValues {
		t.Errorf("%d values are stored, want %d", l.values.Len(), maxValues)
	}
}
