package coordination

import (
	"context"
	"errors"
	"log/slog"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var discardLog = slog.New(slog.DiscardHandler)

func openCoordinator(t *testing.T, url string) *Coordinator {
	t.Helper()
	c, err := Open(ops.Secret(url), DefaultTimeout, discardLog)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// startMiniredis starts a Redis inside the test process.
func startMiniredis(t *testing.T) (url string) {
	t.Helper()
	return "redis://" + miniredis.RunT(t).Addr()
}

// redisServer is a redis-server process that belongs to the test.
type redisServer struct {
	url string
	bus int // in a cluster, the port for the connections between nodes
	cmd *exec.Cmd
}

// startServer starts a redis-server, on a free port if port is 0. It skips the test if redis-server is not installed.
func startServer(t *testing.T, port int, arguments ...string) *redisServer {
	t.Helper()
	if port == 0 {
		port = clustertest.FreePort(t)
	}
	options := []string{"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--dir", t.TempDir()}
	return launchServer(t, port, append(options, arguments...)...)
}

// launchServer starts a redis-server with exactly these arguments, and waits until it answers at port.
func launchServer(t *testing.T, port int, arguments ...string) *redisServer {
	t.Helper()
	path, err := exec.LookPath("redis-server")
	if err != nil {
		t.Skip("redis-server is not installed: ", err)
	}
	s := &redisServer{url: "redis://127.0.0.1:" + strconv.Itoa(port), cmd: exec.Command(path, arguments...)}
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.kill)
	probe := openCoordinator(t, s.url)
	waitFor(t, "redis-server answers", func() bool {
		var reply redis.Error // a refusal is an answer too
		err := probe.Ping(context.Background())
		return err == nil || errors.As(err, &reply)
	})
	return s
}

// kill ends the process immediately. A second call has no effect.
func (r *redisServer) kill() {
	_ = r.cmd.Process.Kill()
	_ = r.cmd.Wait()
}

// waitFor waits until isTrue returns true. The deadline only ends tests that are broken.
func waitFor(t *testing.T, condition string, isTrue func() bool) {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(3 * time.Minute); !isTrue(); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting until ", condition)
		}
	}
}

// clientOf returns the client through which a coordinator uses Redis.
func clientOf(c *Coordinator) redis.UniversalClient { return c.shared.(redisStore).client }
