package app

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dbbot/dbbot/ops"

	"github.com/prometheus/client_golang/prometheus"
)

// singleConnListener is a listener with one connection, which is open from the start.
type singleConnListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (s singleConnListener) Accept() (net.Conn, error) {
	select {
	case c := <-s.conns:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}
func (s singleConnListener) Close() error   { close(s.closed); return nil }
func (s singleConnListener) Addr() net.Addr { return &net.TCPAddr{} }

// serveOneConnection serves one connection until stop is called.
func serveOneConnection(t *testing.T, handler http.Handler) (caller net.Conn, stop func(), ended chan error) {
	t.Helper()
	ours, theirs := net.Pipe()
	l := singleConnListener{conns: make(chan net.Conn, 1), closed: make(chan struct{})}
	l.conns <- theirs
	ctx, stop := context.WithCancel(t.Context())
	ended = make(chan error, 1)
	go func() { ended <- serveHTTP(ctx, l, handler) }()
	return ours, stop, ended
}

// TestHTTPServerClosesIdleConnection would never end if the server kept an idle connection. The test's clock only advances when
// nothing else can happen.
func TestHTTPServerClosesIdleConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ours, stop, ended := serveOneConnection(t, newHTTPHandler(http.NotFoundHandler(), prometheus.NewRegistry()))
		if _, err := io.WriteString(ours, "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		from := bufio.NewReader(ours)
		answer, err := http.ReadResponse(from, nil)
		if err != nil || answer.StatusCode != http.StatusOK || answer.Close {
			t.Fatalf("response = %v, %v, want 200 with an open connection", answer, err)
		}
		if body, err := io.ReadAll(answer.Body); err != nil || string(body) != "ok\n" {
			t.Errorf("body = %q, %v, want ok", body, err)
		}
		answer.Body.Close()
		if _, err := from.ReadByte(); !errors.Is(err, io.EOF) {
			t.Errorf("read from an idle connection = %v, want EOF", err)
		}
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// TestHTTPServerStopsCleanlyDespiteSilentClient checks that the server stops without an error while a client is connected that sends
// no request, as browsers and load balancers do.
func TestHTTPServerStopsCleanlyDespiteSilentClient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ours, stop, ended := serveOneConnection(t, http.NotFoundHandler())
		synctest.Wait() // wait for the connection
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if _, err := ours.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("read after the stop = %v, want EOF", err)
		}
	})
}

func TestHTTPHandlerServesMetricsAndHealthz(t *testing.T) {
	t.Parallel()
	w := httptest.NewRecorder()
	newHTTPHandler(http.NotFoundHandler(), newRegistry()).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for _, name := range []string{"go_goroutines", "process_resident_memory_bytes", "dbbot_build_info{version="} {
		if !strings.Contains(w.Body.String(), name) {
			t.Errorf("/metrics lacks %s:\n%s", name, w.Body)
		}
	}
	w = httptest.NewRecorder()
	newHTTPHandler(http.NotFoundHandler(), newRegistry()).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/healthz", nil))
	if w.Code != http.StatusOK || w.Body.String() != "ok\n" {
		t.Errorf("/healthz = %d %q, want 200 ok", w.Code, w.Body)
	}
}

func TestHTTPListenerExplainsAddressInUse(t *testing.T) {
	t.Parallel()
	l, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, err = Listen(l.Addr().String())
	if marked, ok := errors.AsType[*ops.Error](err); !ok || !strings.Contains(marked.Message, "address already in use") {
		t.Errorf("error = %v, want one about an address in use", err)
	}
}
