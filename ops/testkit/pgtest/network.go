package pgtest

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// roundTripCounter counts how often the connection changes from writing to reading. Each change costs one round trip.
type roundTripCounter struct {
	net.Conn
	roundTrips *atomic.Int64
	writing    atomic.Bool
}

func (r *roundTripCounter) Write(b []byte) (int, error) {
	r.writing.Store(true)
	return r.Conn.Write(b)
}

// Read counts only when data has arrived, because the driver may begin to read before it writes.
func (r *roundTripCounter) Read(b []byte) (int, error) {
	n, err := r.Conn.Read(b)
	if n > 0 && r.writing.Swap(false) {
		r.roundTrips.Add(1)
	}
	return n, err
}

// WrapConnections puts a connection between a driver and the network.
func WrapConnections(config *pgconn.Config, with func(net.Conn) net.Conn) {
	dial := config.DialFunc
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return with(conn), nil
	}
}

// CountRoundTrips returns a counter of the round trips on all connections that a driver opens from now on.
func CountRoundTrips(config *pgconn.Config) *atomic.Int64 {
	roundTrips := new(atomic.Int64)
	WrapConnections(config, func(conn net.Conn) net.Conn { return &roundTripCounter{Conn: conn, roundTrips: roundTrips} })
	return roundTrips
}

// StartFakeServer accepts connections, reads the first bytes, sends an answer and closes the connection.
func StartFakeServer(t *testing.T, wantText string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.FailOnError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Read(make([]byte, 1024))
			_, _ = io.WriteString(conn, wantText)
			conn.Close()
		}
	}()
	return l.Addr().String()
}

// StartTLSServer starts a server with a certificate for 127.0.0.1 or for another name, and returns the file of the authority.
func StartTLSServer(t *testing.T, ends time.Duration, names ...string) (databaseURL, authority string) {
	t.Helper()
	certificate := clustertest.NewCertificate(t, ends, names...)
	dir := clustertest.CreateServerDir(t)
	authority = filepath.Join(dir, "cert.pem")
	for file, block := range map[string]*pem.Block{
		authority:                     {Type: "CERTIFICATE", Bytes: certificate.Certificate[0]},
		filepath.Join(dir, "key.pem"): {Type: "PRIVATE KEY", Bytes: Must(x509.MarshalPKCS8PrivateKey(certificate.PrivateKey))},
	} {
		testkit.FailOnError(t, os.WriteFile(file, pem.EncodeToMemory(block), 0o600))
	}
	clustertest.UnprivilegedProcessAttrs(t, dir)
	c := clustertest.Start(t, map[string]string{"ssl": "on", "ssl_cert_file": authority, "ssl_key_file": filepath.Join(dir, "key.pem")})
	return c.URL("postgres"), authority
}

// WithSSLMode returns the URL with an sslmode and an authority.
func WithSSLMode(databaseURL, mode, authority string) string {
	databaseURL = strings.Replace(databaseURL, "sslmode=disable", "sslmode="+mode, 1)
	if authority != "" {
		databaseURL += "&sslrootcert=" + authority
	}
	return databaseURL
}
