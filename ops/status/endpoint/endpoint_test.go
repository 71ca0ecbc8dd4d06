package endpoint

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/dbbot/dbbot/ops"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// newCertificate creates a self-signed certificate for 127.0.0.1 and more names.
func newCertificate(t *testing.T, begins, ends time.Duration, names ...string) (tls.Certificate, *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{Organization: []string{"Shop CA"}}, NotBefore: time.Now().Add(begins), NotAfter: time.Now().Add(ends),
		DNSNames: names, IsCA: true, BasicConstraintsValid: true,
	}
	if len(names) == 0 {
		template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(parsed)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, pool
}

// startTLSServer starts a server with that certificate, and returns a checker that trusts it.
func startTLSServer(t *testing.T, begins, ends time.Duration, names ...string) (address string, trustingChecker *Checker) {
	t.Helper()
	certificate, pool := newCertificate(t, begins, ends, names...)
	server := httptest.NewUnstartedServer(respondWith(http.StatusOK, "ok"))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	trustingChecker = NewChecker()
	trustingChecker.transport.TLSClientConfig.RootCAs = pool
	return server.URL, trustingChecker
}

func respondWith(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

const day = 24 * time.Hour

func TestCertificateSeverityFollowsExpiryNameAndTrust(t *testing.T) {
	for _, tt := range []struct {
		name         string
		begins, ends time.Duration
		names        []string
		isUntrusted  bool // the checker does not trust the certificate
		wantSeverity ops.Severity
		wantText     string
	}{
		{"all is well", -10 * day, 80 * day, nil, false, ops.OK, "ends in 79 days"},
		{"should have been renewed", -70 * day, 20 * day, nil, false, ops.Warning, "ends in 19 days"},
		{"ends soon", -84 * day, 6 * day, nil, false, ops.Critical, "ends in 5 days"},
		{"made for six days", -day, 5 * day, nil, false, ops.OK, "ends in 4 days"},
		{"expired", -90 * day, -3 * day, nil, false, ops.Critical, "ended 3 days ago"},
		{"another name", -day, 80 * day, []string{"other.example.com"}, false, ops.Critical, "made for other hosts"},
		{"signed by itself", -day, 80 * day, nil, true, ops.Critical, "signed by nobody known here"},
	} {
		address, checker := startTLSServer(t, tt.begins, tt.ends, tt.names...)
		if tt.isUntrusted {
			checker = NewChecker()
		}
		got := checker.Check(t.Context(), address)
		if got.Encryption.Severity != tt.wantSeverity || !strings.Contains(got.Encryption.Summary, tt.wantText) ||
			!strings.Contains(got.Encryption.Summary, "Shop CA") {
			t.Errorf("%s: %+v, want %s with %q and the issuer", tt.name, got.Encryption, tt.wantSeverity, tt.wantText)
		}
		if refused := strings.Contains(got.Health.Summary, "refused"); refused != (got.StatusCode == 0) {
			t.Errorf("%s: %+v, want \"refused\" exactly if there is no status code", tt.name, got)
		}
	}
}

func TestHealthSeverityFollowsStatusCodeAndBody(t *testing.T) {
	for _, tt := range []struct {
		name         string
		status       int
		body         string
		wantSeverity ops.Severity
		wantText     string
	}{
		{"well", 200, `{"status":"ok","checks":{"db":{"status":"up"}}}`, ops.OK, "200 in "},
		{"text", 200, "ok", ops.OK, "200 in "},
		{"not well", 503, `{"status":"error","checks":{"redis":{"status":"down"},"db":{"status":"up"}}}`, ops.Critical, "redis is down"},
		{"not well, and says 200", 200, `{"status":"DOWN","components":{"db":{"status":"DOWN"}}}`, ops.Critical, "its status is down: db is down"},
		{"one part", 200, `{"status":"ok","checks":{"redis":{"status":"degraded"}}}`, ops.Warning, "redis is degraded"},
		{"as a whole", 200, `{"status":"degraded"}`, ops.Warning, "degraded"},
		{"a login", 401, "", ops.Unknown, "requires a login"},
		{"no such path", 404, "", ops.Critical, "no health endpoint at this path"},
		{"broken", 500, "hunter2", ops.Critical, "500 in "},
		{"a web page", 200, "<html>", ops.Warning, "a web page"},
		{"a firewall", 429, "<html>", ops.Unknown, "refuses more requests"},
	} {
		server := httptest.NewServer(respondWith(tt.status, tt.body))
		got := NewChecker().Check(t.Context(), server.URL+"/health?token=hunter2")
		server.Close()
		if got.Health.Severity != tt.wantSeverity || !strings.Contains(got.Health.Summary, tt.wantText) ||
			got.Address != server.URL+"/health" {
			t.Errorf("%s: %+v, want %s with %q and no query in the address", tt.name, got, tt.wantSeverity, tt.wantText)
		}
		if got.Encryption.Severity != ops.OK || strings.Contains(got.Health.Summary, "hunter2") {
			t.Errorf("%s: encryption = %+v, want OK on loopback, and no secret in the summary", tt.name, got.Encryption)
		}
	}
}

// A slow answer is reported, even if the application is healthy.
func TestSlowEndpointResponseRaisesWarning(t *testing.T) {
	server := httptest.NewServer(respondWith(http.StatusOK, "ok"))
	defer server.Close()
	at, err := url.Parse(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	v := probe{startedAt: time.Now()}
	v.sendRequest(t.Context(), NewChecker().transport, at)
	for took, want := range map[time.Duration]ops.Severity{minSlowResponse - 1: ops.OK, minSlowResponse: ops.Warning} {
		if c, _ := v.healthFinding(took); c.Severity != want || (want == ops.OK) != (c.Fix.Verbatim() == "") {
			t.Errorf("after %s: %+v, want %s", took, c, want)
		}
	}
}

func TestEndpointConnectionFailuresAreExplainedWithFix(t *testing.T) {
	closedServer := httptest.NewServer(nil)
	closedServer.Close()
	plain := httptest.NewServer(respondWith(200, "ok"))
	defer plain.Close()
	closingListener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer closingListener.Close()
	go func() {
		for conn, err := closingListener.Accept(); err == nil; conn, err = closingListener.Accept() {
			conn.Close()
		}
	}()
	for address, wantText := range map[string]string{
		closedServer.URL: "nothing listens there", "http://no..such/": "its host has no address",
		strings.Replace(plain.URL, "http:", "https:",
			1): "does not use TLS", "http://" + closingListener.Addr().String(): "closed the connection",
	} {
		if got := NewChecker().Check(t.Context(), address); got.Health.Severity != ops.Critical ||
			!strings.Contains(got.Health.Summary, wantText) || got.Health.Fix.Verbatim() == "" {
			t.Errorf("%s: %+v, want critical with %q and a fix", address, got.Health, wantText)
		}
	}
	if got := NewChecker().Check(t.Context(), "hunter2"); got.Health.Severity != ops.Unknown ||
		strings.Contains(got.Health.Summary, "hunter2") {
		t.Errorf("invalid address: health = %+v, want unknown without the address", got.Health)
	}
}

// An endpoint that accepts the request but does not answer is given up when the time is over.
func TestUnansweredHealthCheckIsCritical(t *testing.T) {
	asked := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		close(asked)
		<-r.Context().Done()
	}))
	defer server.Close()
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-asked; cancel() }()
	if got := NewChecker().Check(ctx, server.URL); got.Health.Severity != ops.Critical ||
		!strings.Contains(got.Health.Summary, "no answer within") {
		t.Errorf("health = %+v, want critical with \"no answer within\"", got.Health)
	}
}

func TestHealthCheckFollowsRedirectsOnlyOnSameHost(t *testing.T) {
	visited := false
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { visited = true }))
	defer other.Close()
	elsewhere := strings.Replace(other.URL, "127.0.0.1", "localhost", 1)
	mux := http.NewServeMux()
	mux.Handle("/health", respondWith(200, "ok"))
	mux.Handle("/up", respondWith(200, "<!doctype html>")) // as in Rails and Laravel
	mux.Handle("/near", http.RedirectHandler("/health", http.StatusFound))
	mux.Handle("/far", http.RedirectHandler(elsewhere+"/login?next=hunter2", http.StatusFound))
	mux.Handle("/round", http.RedirectHandler("/round", http.StatusFound))
	server := httptest.NewServer(mux)
	defer server.Close()
	for path, want := range map[string]struct {
		wantSeverity ops.Severity
		wantText     string
	}{
		"/up": {ops.OK, "200 in"}, "/near": {ops.OK, "200 in"}, "/far": {ops.Warning, "a redirect to " + elsewhere + "/login, which was not followed"}, "/round": {ops.Warning, "a redirect to"},
	} {
		if got := NewChecker().Check(t.Context(), server.URL+path); got.Health.Severity != want.wantSeverity ||
			!strings.Contains(got.Health.Summary, want.wantText) {
			t.Errorf("%s: %+v, want %s with %q", path, got.Health, want.wantSeverity, want.wantText)
		}
	}
	if visited {
		t.Error("the checker followed a redirect to another host, want no request there")
	}
}

// publicConn is a loopback connection that claims to lead to a public address.
type publicConn struct{ net.Conn }

func (publicConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(203, 0, 113, 7), Port: 80} }

func TestPlainHTTPIsCriticalOnlyForPublicHosts(t *testing.T) {
	server := httptest.NewServer(respondWith(200, "ok"))
	defer server.Close()
	checker := NewChecker()
	checker.transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, network, server.Listener.Addr().String())
		return publicConn{conn}, err
	}
	for address, want := range map[string]ops.Severity{
		"http://shop.example.com/health": ops.Critical, "http://203.0.113.7/": ops.Critical,
		"http://api:3000/health": ops.OK, "http://shop.internal/": ops.OK, "http://10.1.2.3/": ops.OK, "http://100.100.1.1/": ops.OK,
	} {
		if got := checker.Check(t.Context(), address); got.Encryption.Severity != want {
			t.Errorf("%s: %+v, want %s", address, got.Encryption, want)
		}
	}
}

func TestEndpointsOnSameHostShareOneHTTPSFinding(t *testing.T) {
	server := httptest.NewServer(respondWith(200, "ok"))
	defer server.Close()
	one, other := NewChecker().Check(t.Context(), server.URL+"/a"), NewChecker().Check(t.Context(), server.URL+"/b")
	all := Findings([]CheckResult{one, other})
	if len(all) != 3 || all[0].Title != "Health endpoint" || all[1].Title != "HTTPS" || !strings.Contains(all[2].Summary, "/b: 200") {
		t.Errorf("findings = %+v, want two about health and one about HTTPS", all)
	}
}
