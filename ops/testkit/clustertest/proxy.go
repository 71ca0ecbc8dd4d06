package clustertest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/Shopify/toxiproxy/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/dbbot/dbbot/ops/testkit"
)

// Proxy is a proxy in front of a server that can close, delay or damage connections.
type Proxy struct {
	*toxiproxy.Proxy
	URL string // the database for which NewProxy was called
	tb  testing.TB
}

// NewProxy starts a proxy in front of a database's server until the end of the test.
func NewProxy(tb testing.TB, databaseURL string) Proxy {
	tb.Helper()
	u := parseURL(tb, databaseURL)
	api := toxiproxy.NewServer(toxiproxy.NewMetricsContainer(prometheus.NewRegistry()), zerolog.Nop())
	// A proxy can restart, and an outgoing connection could then take a port that the system has chosen.
	p := toxiproxy.NewProxy(api, "postgres", fmt.Sprint("127.0.0.1:", FreePort(tb)), u.Host)
	testkit.FailOnError(tb, p.Start())
	tb.Cleanup(p.Stop)
	proxy := Proxy{Proxy: p, tb: tb}
	proxy.URL = proxy.URLThrough(databaseURL)
	return proxy
}

func (p Proxy) URLThrough(databaseURL string) string {
	p.tb.Helper()
	u := parseURL(p.tb, databaseURL)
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
