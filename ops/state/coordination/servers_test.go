package coordination

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// startCluster starts a cluster of three masters.
func startCluster(t *testing.T, arguments ...string) (nodes []*redisServer) {
	t.Helper()
	const slots = 16384
	for i := range 3 {
		bus := clustertest.FreePort(t)
		arguments := append([]string{"--cluster-enabled", "yes", "--cluster-port", fmt.Sprint(bus), "--cluster-node-timeout", "2000"}, arguments...)
		s := startServer(t, 0, arguments...)
		nodes = append(nodes, s)
		c := openCoordinator(t, s.url)
		runCommand(t, c, "CLUSTER", "ADDSLOTSRANGE", i*slots/3, (i+1)*slots/3-1)
		runCommand(t, c, "CLUSTER", "SET-CONFIG-EPOCH", i+1)
		if i > 0 {
			host, port, _ := strings.Cut(nodes[0].address(), ":")
			runCommand(t, c, "CLUSTER", "MEET", host, port, nodes[0].bus)
		}
		s.bus = bus
	}
	for _, s := range nodes {
		c := openCoordinator(t, s.url)
		waitFor(t, "the cluster has come together", func() bool {
			info, err := clientOf(c).Do(t.Context(), "CLUSTER", "INFO").Text()
			return err == nil && strings.Contains(info, "cluster_state:ok") && strings.Contains(info, "cluster_known_nodes:3")
		})
	}
	return nodes
}

func runCommand(t *testing.T, c *Coordinator, arguments ...any) {
	t.Helper()
	if err := clientOf(c).Do(t.Context(), arguments...).Err(); err != nil {
		t.Fatalf("command %v: %v", arguments, err)
	}
}

// address returns host:port.
func (r *redisServer) address() string { return r.url[strings.LastIndex(r.url, "/")+1:] }

// startSentinel starts a Sentinel for a master. If the master dies, it makes the replica the master within about a second.
func startSentinel(t *testing.T, master *redisServer) *redisServer {
	t.Helper()
	host, port, _ := strings.Cut(master.address(), ":")
	own := clustertest.FreePort(t)
	file := filepath.Join(t.TempDir(), "sentinel.conf") // the Sentinel writes its state into this file
	settings := fmt.Sprintf("port %d\nbind 127.0.0.1\ndir %s\nsentinel monitor shop %s %s 1\nsentinel down-after-milliseconds shop 300\nsentinel failover-timeout shop 3000\n",
		own, t.TempDir(), host, port)
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	return launchServer(t, own, file, "--sentinel")
}

// checkAllFeatures tests all features with two Coordinators that share a Redis.
func checkAllFeatures(t *testing.T, first, second *Coordinator) {
	t.Helper()
	for _, c := range []*Coordinator{first, second} { // the first connection of a process may take longer than DefaultTimeout
		waitFor(t, "Redis answers", func() bool { return c.Ping(t.Context()) == nil })
	}
	t.Run("claim", func(t *testing.T) { checkClaims(t, first, second) })
	t.Run("store", func(t *testing.T) { checkStoredValues(t, first, second) })
	t.Run("rate limit", func(t *testing.T) { checkRateLimit(t, first, second) })
}
