package coordination

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/Shopify/toxiproxy/v2"
	"github.com/redis/go-redis/v9"
	"pgregory.net/rapid"
)

// newRefusingCoordinator returns a Coordinator whose connections to Redis are all refused. dials counts the attempts.
func newRefusingCoordinator(log *slog.Logger) (c *Coordinator, dials *atomic.Int64) {
	dials = new(atomic.Int64)
	return newCoordinator(&redis.UniversalOptions{Addrs: []string{"nowhere:0"}, Dialer: func(context.Context, string, string) (net.Conn, error) {
		dials.Add(1)
		return nil, errors.New("connection refused")
	}}, DefaultTimeout, log), dials
}

// With Redis down, every result is the same as in a single process. dbbot tries to connect once, and not for every call.
func TestCoordinatorUsesLocalStateIfRedisRefusesConnections(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		broken, dials := newRefusingCoordinator(discardLog)
		defer broken.Close()
		alone := newCoordinator(nil, DefaultTimeout, discardLog)
		ctx := context.Background()
		for range rapid.IntRange(1, 40).Draw(t, "calls") {
			key := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "key")
			var got, want any
			switch rapid.IntRange(0, 3).Draw(t, "call") {
			case 0:
				got, want = broken.TryClaimKey(ctx, key), alone.TryClaimKey(ctx, key)
			case 1:
				person := ops.PersonID{Team: "T", User: key}
				got, want = broken.TakeCommandAllowance(ctx, person) == 0, alone.TakeCommandAllowance(ctx, person) == 0
			case 2:
				broken.StoreValue(ctx, key, []byte(key))
				alone.StoreValue(ctx, key, []byte(key))
			default:
				a, foundA := broken.LoadValue(ctx, key)
				b, foundB := alone.LoadValue(ctx, key)
				got, want = fmt.Sprint(a, foundA), fmt.Sprint(b, foundB)
			}
			if got != want {
				t.Fatalf("got %v, want %v as in a single process", got, want)
			}
		}
		if n := dials.Load(); n > 1 {
			t.Fatalf("%d attempts to connect, want at most 1", n)
		}
	})
}

// After breakerOpenTime, one call tries again, whatever the number of callers. The log reports the failure once.
func TestRedisBreakerRetriesOncePerOpenTimeAndLogsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged bytes.Buffer
		c, dials := newRefusingCoordinator(slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelInfo})))
		defer c.Close()
		for round := range int64(4) {
			for i := range 20 {
				c.TryClaimKey(t.Context(), fmt.Sprint(round, i))
			}
			if n := dials.Load(); n != round+1 {
				t.Fatalf("%d attempts to connect in %d rounds, want one per round", n, round+1)
			}
			time.Sleep(breakerOpenTime)
		}
		if n := strings.Count(logged.String(), "does not respond"); n != 1 {
			t.Errorf("the failure is logged %d times, want 1:\n%s", n, &logged)
		}
	})
}

func TestRedisBreakerOpensAllowsOneTrialAndCloses(t *testing.T) {
	var b breaker
	now := time.Now()
	step := func(name string, got, want bool) {
		t.Helper()
		if got != want {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
	step("closed", b.tryStartCall(now), true)
	step("a failure opens it", b.recordOutcome(true, now), true)
	step("while open", b.tryStartCall(now.Add(breakerOpenTime-1)), false)
	step("trial after the open time", b.tryStartCall(now.Add(breakerOpenTime)), true)
	step("one trial at a time", b.tryStartCall(now.Add(breakerOpenTime)), false)
	b.abandonTrial()
	step("after an abandoned trial", b.tryStartCall(now.Add(breakerOpenTime)), true)
	step("a second failure changes nothing", b.recordOutcome(true, now.Add(breakerOpenTime)), false)
	step("open again", b.tryStartCall(now.Add(breakerOpenTime)), false)
	step("second trial", b.tryStartCall(now.Add(2*breakerOpenTime)), true)
	step("a success closes it", b.recordOutcome(false, now.Add(2*breakerOpenTime)), true)
	step("closed again", b.tryStartCall(now.Add(2*breakerOpenTime)), true)
	step("closed for a second caller", b.tryStartCall(now.Add(2*breakerOpenTime)), true)
}

// expiredContext is a context after its deadline that does not know it yet.
type expiredContext struct{ context.Context }

func (expiredContext) Deadline() (time.Time, bool) { return time.Now().Add(-time.Nanosecond), true }

func TestContextCountsAsExpiredOnceCancelledOrPastDeadline(t *testing.T) {
	soon, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	gone, giveUp := context.WithCancel(t.Context())
	giveUp()
	for ctx, want := range map[context.Context]bool{t.Context(): false, soon: false, gone: true, expiredContext{t.Context()}: true} {
		if got := hasExpired(ctx); got != want {
			t.Errorf("hasExpired(%v) = %v, want %v", ctx, got, want)
		}
	}
}

func TestCancelledRedisCallDoesNotOpenBreaker(t *testing.T) {
	ctx, giveUp := context.WithCancel(t.Context())
	c := newCoordinator(&redis.UniversalOptions{Addrs: []string{"nowhere:0"}, Dialer: func(context.Context, string, string) (net.Conn, error) {
		giveUp()
		return nil, errors.New("connection refused")
	}}, DefaultTimeout, discardLog)
	defer c.Close()
	if !c.TryClaimKey(ctx, "Ev1") {
		t.Error("the first claim failed, want true")
	}
	if !c.breaker.tryStartCall(time.Now()) {
		t.Error("the breaker is open after a cancelled call, want it closed")
	}
}

// If a server accepts connections and closes them at once, dbbot does not connect again and again.
func TestDroppedRedisConnectionIsNotRedialledPerCall(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, dials := newCountingCoordinator(l.Addr().String())
	defer c.Close()
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			conn.Close()
		}
	}()
	for i := range 20 {
		if key := fmt.Sprint(i); !c.TryClaimKey(t.Context(), key) || c.TryClaimKey(t.Context(), key) {
			t.Errorf("%s was claimed never or repeatedly, want once", key)
		}
	}
	if n := dials.Load(); n != 1 {
		t.Errorf("%d connections, want 1", n)
	}
}

// newCountingCoordinator returns a Coordinator that counts its attempts to connect.
func newCountingCoordinator(addr string) (c *Coordinator, dials *atomic.Int64) {
	dials = new(atomic.Int64)
	return newCoordinator(&redis.UniversalOptions{Addrs: []string{addr}, Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
		dials.Add(1)
		return new(net.Dialer).DialContext(ctx, network, addr)
	}}, DefaultTimeout, discardLog), dials
}

func TestCoordinatorSurvivesRedisKillAndReconnects(t *testing.T) {
	port := clustertest.FreePort(t)
	running := startServer(t, port)
	c, ctx := openCoordinator(t, running.url), t.Context()
	c.TryClaimKey(ctx, "before")
	c.StoreValue(ctx, "token", []byte("kept before"))
	running.kill()

	if c.TryClaimKey(ctx, "before") || !c.TryClaimKey(ctx, "after") || c.TryClaimKey(ctx, "after") {
		t.Error("without Redis a key was claimed never or repeatedly, want once")
	}
	if value, found := c.LoadValue(ctx, "token"); !found || string(value) != "kept before" {
		t.Errorf("LoadValue = %q, %v; want the local copy", value, found)
	}
	if c.TakeCommandAllowance(ctx, ana) != 0 {
		t.Error("a command must wait without Redis, want it allowed")
	}
	if err := c.Ping(ctx); err == nil {
		t.Error("Ping of a dead Redis succeeded, want an error")
	}

	startServer(t, port)
	c.breaker.mu.Lock()
	c.breaker.openUntil = time.Now() // end the break
	c.breaker.mu.Unlock()
	waitFor(t, "Redis is used again", func() bool {
		c.StoreValue(ctx, "later", []byte("kept after"))
		_, found := openCoordinator(t, running.url).LoadValue(ctx, "later")
		return found
	})
}

// If a server accepts connections and never answers, one call waits, and not every call.
func TestHangingRedisDelaysOnlyOneCall(t *testing.T) {
	upstream := startMiniredis(t)
	control := &toxiproxy.ApiServer{Metrics: toxiproxy.NewMetricsContainer(nil)}
	control.Logger = newValue(control.Logger)
	proxy := toxiproxy.NewProxy(control, "redis", "127.0.0.1:0", strings.TrimPrefix(upstream, "redis://"))
	if err := proxy.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(proxy.Stop)
	if _, err := proxy.Toxics.AddToxicJson(strings.NewReader(`{"type":"timeout","stream":"downstream","attributes":{"timeout":0}}`)); err != nil {
		t.Fatal(err)
	}
	c, dials := newCountingCoordinator(proxy.Listen)
	t.Cleanup(func() { c.Close() })
	ctx := t.Context()
	for i := range 50 {
		key := fmt.Sprint("key", i)
		if !c.TryClaimKey(ctx, key) || c.TryClaimKey(ctx, key) {
			t.Fatalf("%s was claimed never or repeatedly, want once", key)
		}
		c.StoreValue(ctx, key, []byte(key))
		if _, found := c.LoadValue(ctx, key); !found {
			t.Fatalf("%s is missing, want the local copy", key)
		}
	}
	if n := dials.Load(); n != 1 {
		t.Errorf("%d connections, want 1", n)
	}
}

// newValue returns a new value of the type to which a pointer leads: here a logger that discards everything.
func newValue[T any](*T) *T { return new(T) }
