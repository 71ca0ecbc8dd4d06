package check

import (
	"encoding/binary"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// recordingProxy is a proxy for a PostgreSQL server that records the name of every prepared statement.
type recordingProxy struct {
	url string // the URL of the same database through the proxy

	mu       sync.Mutex
	prepared []string
}

func (r *recordingProxy) preparedNames() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.prepared)
}

// startRecordingProxy starts the proxy on a host until the test ends.
func startRecordingProxy(t *testing.T, host, database string) *recordingProxy {
	t.Helper()
	u, err := url.Parse(database)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	server := u.Host
	u.Host, u.RawQuery = l.Addr().String(), "sslmode=disable"
	w := &recordingProxy{url: u.String()}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go w.connect(client, server)
		}
	}()
	return w
}

func (r *recordingProxy) connect(client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		r.forward(client, server)
	}()
	_, _ = io.Copy(client, server) // ends when either side closes the connection
}

// forward passes on the client's messages one by one. The first message has no type; the others begin with one byte for it.
func (r *recordingProxy) forward(client io.Reader, server io.Writer) {
	for kind := []byte{}; ; kind = make([]byte, 1) {
		length := make([]byte, 4)
		if _, err := io.ReadFull(client, kind); err != nil {
			return
		}
		if _, err := io.ReadFull(client, length); err != nil {
			return
		}
		body := make([]byte, binary.BigEndian.Uint32(length)-4)
		if _, err := io.ReadFull(client, body); err != nil {
			return
		}
		if string(kind) == "P" { // a Parse message begins with the statement's name
			name, _, _ := strings.Cut(string(body), "\x00")
			r.mu.Lock()
			r.prepared = append(r.prepared, name)
			r.mu.Unlock()
		}
		if _, err := server.Write(slices.Concat(kind, length, body)); err != nil {
			return
		}
	}
}

// TestCheckUsesNoNamedPreparedStatements checks that `dbbot check` works behind a pooler in transaction mode. Such a pooler may use
// another server connection for each transaction, which does not know earlier prepared statements.
func TestCheckUsesNoNamedPreparedStatements(t *testing.T) {
	t.Parallel()
	w := startRecordingProxy(t, "127.0.0.1", clustertest.NewDatabase(t))
	vars, _ := programtest.StartSlack(t, nil)
	if code, out, errs := programtest.Run(t, configtest.WithVariables(vars, "DATABASE_URL", w.url), "check"); code != 0 {
		t.Errorf("exit %d, want 0:\n%s%s", code, out, errs)
	}
	names := w.preparedNames()
	if len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return name != "" }) {
		t.Errorf("prepared statements = %q, want only unnamed ones", names)
	}
}

func TestCheckWarnsAboutUnencryptedRemoteConnection(t *testing.T) {
	t.Parallel()
	host := findNonLoopbackAddress(t)
	w := startRecordingProxy(t, host, clustertest.NewDatabase(t))
	vars, _ := programtest.StartSlack(t, nil)
	code, out, _ := programtest.Run(t, configtest.WithVariables(vars, "DATABASE_URL", w.url), "check")
	for _, words := range []string{"warning   the connection to " + host + " is not encrypted", "→ Add sslmode=verify-full to its URL"} {
		if code != 0 || !strings.Contains(out, words) {
			t.Errorf("exit %d, want 0 and %q in:\n%s", code, words, out)
		}
	}
}

// findNonLoopbackAddress returns an address of this machine that is not a loopback address.
func findNonLoopbackAddress(t *testing.T) string {
	t.Helper()
	all, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	for _, one := range all {
		if network, ok := one.(*net.IPNet); ok && network.IP.IsGlobalUnicast() && network.IP.To4() != nil {
			return network.IP.String()
		}
	}
	t.Skip("this machine has no address but loopback")
	return ""
}
