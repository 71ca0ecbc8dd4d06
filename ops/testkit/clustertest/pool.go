package clustertest

import (
	"sync"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
)

// Pool has servers that each test uses alone, for tests of all sessions or settings of a server. A later test gets a server of an earlier
// one, with the databases that the earlier test left there.
type Pool struct {
	Binaries privateserver.Binaries // default: the result of Binaries
	Settings map[string]string
	Fill     func(tb testing.TB, c *privateserver.Cluster) // called once for each new server; may be nil

	mu          sync.Mutex
	idleServers []*privateserver.Cluster
}

// pooledServers has the servers of all pools. Run stops them.
var pooledServers struct {
	sync.Mutex
	all []*privateserver.Cluster
}

// TakeServer returns a server that the test uses alone until its end.
func (p *Pool) TakeServer(tb testing.TB) *privateserver.Cluster {
	tb.Helper()
	var c *privateserver.Cluster
	p.mu.Lock()
	if last := len(p.idleServers) - 1; last >= 0 {
		c, p.idleServers = p.idleServers[last], p.idleServers[:last]
	}
	p.mu.Unlock()
	if c == nil {
		var err error
		c, err = StartWithoutCleanup(p.Binaries, addDefaultSettings(p.Settings))
		testkit.FailOnError(tb, err)
		pooledServers.Lock()
		pooledServers.all = append(pooledServers.all, c)
		pooledServers.Unlock()
		if p.Fill != nil {
			p.Fill(tb, c)
		}
	}
	tb.Cleanup(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.idleServers = append(p.idleServers, c)
	})
	return c
}
