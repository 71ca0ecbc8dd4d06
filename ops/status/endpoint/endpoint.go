// Package endpoint checks the health endpoints of applications: their status, response time, components and
// certificate. Read endpoint.go first.
//
// Only the names of components, known harmless words and durations leave this package, because people put addresses with
// passwords into the answers of health endpoints.
package endpoint

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"net/url"
	"time"

	"github.com/dbbot/dbbot/ops"
)

const (
	// CheckTimeout limits the check of one endpoint, redirects included. The application and its database may both need a
	// cold start.
	CheckTimeout = 15 * time.Second
	// minSlowResponse is the response time from which an endpoint is reported. Programs that poll it every few seconds give up
	// soon after.
	minSlowResponse = time.Second
	// maxBodyBytes limits how much of an answer is read.
	maxBodyBytes = 256 << 10
	// maxRedirects limits the redirects that are followed, which must stay on the same host.
	maxRedirects = 3
)

type CheckResult struct {
	Address    string // without user, password and query, so that it may be shown
	Host       string
	CheckedAt  time.Time
	Took       time.Duration
	StatusCode int         // of HTTP; 0 if there was no answer
	Components []Component // the components that it lists, the worst first
	Health     ops.Finding // whether the application is healthy
	Encryption ops.Finding // whether the connection is encrypted, and how long the certificate is valid
}

// Checker checks endpoints. It keeps no connections open, and is safe for concurrent use.
type Checker struct {
	transport *http.Transport
}

func NewChecker() *Checker {
	return &Checker{transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{}).DialContext, DisableKeepAlives: true, ForceAttemptHTTP2: true,
		MaxResponseHeaderBytes: 64 << 10, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12},
	}}
}

// Check checks one endpoint. It always returns a result, at the latest after CheckTimeout or when ctx ends.
func (c *Checker) Check(ctx context.Context, address string) CheckResult {
	ctx, cancel := context.WithTimeout(ctx, CheckTimeout)
	defer cancel()
	p := probe{startedAt: time.Now()}
	result := CheckResult{CheckedAt: p.startedAt}
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		result.Health = ops.Finding{
			Severity: ops.Unknown, Summary: "not an address", Why: "dbbot cannot check it.", Fix: ops.Words("Write https://host/path under health."),
		}
		return result
	}
	result.Address, result.Host = printableURL(u), u.Hostname()
	p.sendRequest(ctx, c.transport, u)
	result.Took = time.Since(result.CheckedAt)
	if p.response != nil {
		result.StatusCode = p.response.StatusCode
	}
	result.Health, result.Components = p.healthFinding(result.Took)
	result.Encryption = p.encryptionFinding()
	return result
}

// CheckAll checks several endpoints at the same time. The results are in the order of the addresses.
func (c *Checker) CheckAll(ctx context.Context, addresses []string) []CheckResult {
	return ops.MapParallel(addresses, func(address string) CheckResult { return c.Check(ctx, address) })
}

var (
	healthTopic = ops.Topic{ID: "health_endpoint", Title: "Health endpoint"}
	httpsTopic  = ops.Topic{ID: "https", Title: "HTTPS"}
)

// Findings returns the findings of the readiness checklist for the endpoints of one application. It judges the encryption only once
// for each host.
func Findings(results []CheckResult) (findings []ops.Finding) {
	judgedHosts := map[string]bool{}
	for _, r := range results {
		health, encryption := r.Health, r.Encryption
		health.Topic, encryption.Topic = healthTopic, httpsTopic
		health.Summary, encryption.Summary = r.Address+": "+health.Summary, r.Host+": "+encryption.Summary
		findings = append(findings, health)
		if !judgedHosts[r.Host] && encryption.Severity != ops.NoSeverity {
			findings = append(findings, encryption)
		}
		judgedHosts[r.Host] = true
	}
	return findings
}

// probe is one request to an endpoint, with everything that it found out.
type probe struct {
	startedAt        time.Time
	firstURL         *url.URL
	finalURL         *url.URL       // after the redirects that were followed
	peerAddress      netip.Addr     // address of the server; the zero value if there was no connection
	response         *http.Response // the body has been read and closed
	body             []byte
	err              error
	certificates     []*x509.Certificate
	certificateError error // why the certificate was refused
}

func (p *probe) sendRequest(ctx context.Context, transport http.RoundTripper, target *url.URL) {
	p.firstURL, p.finalURL = target, target
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		if peer, err := netip.ParseAddrPort(info.Conn.RemoteAddr().String()); err == nil {
			p.peerAddress = peer.Addr().Unmap()
		}
	}})
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		p.err = err
		return
	}
	request.Header.Set("Accept", "application/health+json, application/json;q=0.9, */*;q=0.5")
	request.Header.Set("User-Agent", "dbbot")
	client := http.Client{Transport: transport, CheckRedirect: p.checkRedirect}
	response, err := client.Do(request)
	if refused, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		p.certificates, p.certificateError = refused.UnverifiedCertificates, refused.Err
	}
	if err != nil {
		p.err = err
		return
	}
	defer response.Body.Close()
	p.response = response
	if response.TLS != nil {
		p.certificates = response.TLS.PeerCertificates
	}
	p.body, p.err = io.ReadAll(io.LimitReader(response.Body, maxBodyBytes))
}

// checkRedirect follows redirects only to the configured host, and never from HTTPS to HTTP. Otherwise, somebody who can
// change a redirect could make dbbot send requests to any address.
func (p *probe) checkRedirect(next *http.Request, via []*http.Request) error {
	isDowngrade := p.finalURL.Scheme == "https" && next.URL.Scheme != "https"
	isOtherHost := next.URL.Hostname() != p.firstURL.Hostname()
	if isDowngrade || isOtherHost || len(via) > maxRedirects {
		return http.ErrUseLastResponse
	}
	p.finalURL = next.URL
	return nil
}

// printableURL returns a URL without user, password and query.
func printableURL(u *url.URL) string {
	return ops.PrintableName(u.Scheme + "://" + u.Host + cmp.Or(u.EscapedPath(), "/"))
}
