package outages

import (
	"crypto/rand"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/proxytest"
	"github.com/dbbot/dbbot/ops/testkit/storetest"

	"github.com/alicebob/miniredis/v2"
)

// fault is a way in which a service fails.
type fault string

const (
	unavailable  fault = "503" // or what a server without HTTP has instead
	silence      fault = "silence"
	refusedLogin fault = "refused login"
)

// breaker makes a service fail until the test calls repair.
type breaker func(fault) (repair func())

// httpGate stands in front of an emulator.
type httpGate struct {
	refuseLogin http.HandlerFunc // nil if the emulator checks the header Authorization itself

	mu       sync.Mutex
	fault    fault
	repaired chan struct{}
}

func (h *httpGate) fail(f fault) (repair func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.fault, h.repaired = f, make(chan struct{})

	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.fault = ""
		close(h.repaired)
	}
}

func (h *httpGate) intercept(w http.ResponseWriter, r *http.Request) (isAnswered bool) {
	h.mu.Lock()
	f, repaired := h.fault, h.repaired
	h.mu.Unlock()

	switch {
	case f == unavailable:
		http.Error(w, "Service Unavailable", http.StatusServiceUnavailable)
	case f == silence:
		_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice that the client has given up
		select {
		case <-r.Context().Done():
		case <-repaired:
		}
		panic(http.ErrAbortHandler)
	case f == refusedLogin && h.refuseLogin != nil:
		h.refuseLogin(w, r)
	case f == refusedLogin:
		r.Header.Set("Authorization", "Bearer expired")
		return false
	}
	return f != ""
}

// serve returns the address of a server with the gate and the emulator.
func (h *httpGate) serve(t *testing.T, start func(http.Handler) *httptest.Server, emulator http.Handler) string {
	server := start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !h.intercept(w, r) {
			emulator.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// refuseSlackLogin answers as in https://docs.slack.dev/reference/methods/auth.test.
func refuseSlackLogin(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, `{"ok": false, "error": "invalid_auth"}`)
}

// gatedStores are buckets at one emulator of Google Cloud Storage, because its address is a variable of the process.
type gatedStores struct {
	google *storetest.Google
	gates  sync.Map // bucket → *httpGate
}

// startGatedStores must have only one caller at a time.
func startGatedStores(t *testing.T) *gatedStores {
	s := &gatedStores{google: storetest.StartGoogle(t)}
	s.google.Intercept = func(w http.ResponseWriter, r *http.Request) bool {
		_, path, _ := strings.Cut(r.URL.Path, "/b/")
		bucket, _, _ := strings.Cut(path, "/")
		gate, isKnown := s.gates.Load(bucket)
		return isKnown && gate.(*httpGate).intercept(w, r)
	}

	const variable = "STORAGE_EMULATOR_HOST"
	if err := os.Setenv(variable, s.google.URL); err != nil { // a parallel test cannot use t.Setenv
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Unsetenv(variable) })
	return s
}

func (g *gatedStores) addStore() (storeURL string, _ breaker) {
	bucket := strings.ToLower(rand.Text())
	gate := &httpGate{refuseLogin: func(w http.ResponseWriter, _ *http.Request) {
		storetest.WriteGoogleError(w, http.StatusUnauthorized, "authError", "Invalid Credentials")
	}}

	g.google.AddBucket(bucket)
	g.gates.Store(bucket, gate)
	return "gs://" + bucket + "/shop", gate.fail
}

// startGatedProxy is for a server without HTTP. While it is unavailable, it refuses connections.
func startGatedProxy(t *testing.T, serverURL string, setPassword func(string)) (proxyURL string, _ breaker) {
	proxy := proxytest.Start(t, serverURL)
	return proxy.URL, func(f fault) (repair func()) {
		switch f {
		case silence:
			proxy.AddToxic(`{"type": "timeout", "stream": "upstream", "attributes": {"timeout": 0}}`)
			return proxy.RemoveToxics
		case refusedLogin:
			setPassword("another")
			proxy.Stop() // ends the sessions that have logged in already
			proxy.StartListening()
			return func() { setPassword(programtest.Password) }
		}
		proxy.Stop()
		return proxy.StartListening
	}
}

// newGatedStateDatabase returns another address of the state database, with a role of its own.
func newGatedStateDatabase(t *testing.T, w *worldtest.World) (databaseURL string, _ breaker) {
	role, admin := "dbbot_state_"+strings.ToLower(rand.Text()), w.Databases.Server.URL("postgres")
	setPassword := func(password string) {
		clustertest.Exec(t, admin, "ALTER ROLE "+role+" PASSWORD '"+clustertest.SCRAMVerifier(password)+"'")
	}
	clustertest.Exec(t, admin, "CREATE ROLE "+role+" LOGIN IN ROLE application")
	setPassword(programtest.Password)

	address, err := url.Parse(w.State)
	if err != nil {
		t.Fatal(err)
	}
	address.User = url.UserPassword(role, programtest.Password)
	return startGatedProxy(t, address.String(), setPassword)
}

func startGatedRedis(t *testing.T) (redisURL string, _ breaker) {
	redis := miniredis.RunT(t)
	redis.RequireAuth(programtest.Password)

	address := url.URL{Scheme: "redis", User: url.UserPassword("", programtest.Password), Host: redis.Addr()}
	return startGatedProxy(t, address.String(), redis.RequireAuth)
}
