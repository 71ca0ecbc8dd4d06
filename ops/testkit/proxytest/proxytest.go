// Package proxytest disturbs the connections to a server with toxiproxy. It is not part of package clustertest, so that
// only the tests that use toxiproxy link it.
package proxytest

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/Shopify/toxiproxy/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Proxy is a proxy in front of a server that can close, delay or damage connections.
type Proxy struct {
	*toxiproxy.Proxy
	URL string // the database for which Start was called
	tb  testing.TB
}

// Start runs a proxy in front of a database's server until the end of the test.
func Start(tb testing.TB, databaseURL string) Proxy {
	tb.Helper()
	u, err := url.Parse(databaseURL)
	testkit.FailOnError(tb, err)

	api := toxiproxy.NewServer(toxiproxy.NewMetricsContainer(prometheus.NewRegistry()), zerolog.Nop())
	// A proxy can restart, and an outgoing connection could then take a port that the system has chosen.
	p := toxiproxy.NewProxy(api, "postgres", fmt.Sprint("127.0.0.1:", clustertest.FreePort(tb)), u.Host)
	proxy := Proxy{Proxy: p, tb: tb}
	proxy.StartListening()
	tb.Cleanup(p.Stop)
	proxy.URL = proxy.URLThrough(databaseURL)
	return proxy
}

// StartListening waits for the port, because a child process that is just starting may still hold it.
func (p Proxy) StartListening() {
	p.tb.Helper()
	clustertest.WaitUntil(p.tb, "the proxy listens", func() bool { return p.Start() == nil })
}

func (p Proxy) URLThrough(databaseURL string) string {
	p.tb.Helper()
	u, err := url.Parse(databaseURL)
	testkit.FailOnError(p.tb, err)
	u.Host = p.Listen
	return u.String()
}

// AddToxic adds a toxic in toxiproxy's JSON format.
func (p Proxy) AddToxic(toxic string) {
	p.tb.Helper()
	_, err := p.Toxics.AddToxicJson(strings.NewReader(toxic))
	testkit.FailOnError(p.tb, err)
}

func (p Proxy) RemoveToxics() {
	p.tb.Helper()
	p.Toxics.ResetToxics(context.Background())
}

// AddLatency delays the server's answers.
func (p Proxy) AddLatency(delay time.Duration) {
	p.tb.Helper()
	p.AddToxic(fmt.Sprintf(`{"type": "latency", "stream": "downstream", "attributes": {"latency": %d}}`, delay.Milliseconds()))
}
