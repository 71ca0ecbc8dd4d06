package clustertest

import (
	"context"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/dbbot/dbbot/ops/testkit"
)

// StartManagedProxy starts a proxy that behaves like those of managed services, and returns the URL of the same database through it.
// According to the published sources of Neon's proxy and Supabase's session pooler, these require TLS. They tell the client an invented
// pid, and a cancel request with this pid reaches the right session. Only user, database, application_name, replication and options of the
// startup message reach the server. Each client keeps its own session.
func StartManagedProxy(tb testing.TB, databaseURL string) string {
	tb.Helper()
	u := parseURL(tb, databaseURL)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.FailOnError(tb, err)
	ctx, closeConnections := context.WithCancel(context.Background())
	d := &managedProxy{ctx: ctx, serverAddress: u.Host, serverPIDs: map[uint32]uint32{}}
	d.tlsConfig = &tls.Config{ // these algorithms are the fastest, and tests open thousands of connections
		Certificates: []tls.Certificate{NewCertificate(tb, 24*time.Hour)}, CurvePreferences: []tls.CurveID{tls.X25519},
	}
	d.goroutines.Go(func() { d.acceptClients(listener) })
	tb.Cleanup(func() {
		_ = listener.Close()
		closeConnections()
		d.goroutines.Wait()
	})
	query := u.Query()
	query.Set("sslmode", "require")
	u.Host, u.RawQuery = listener.Addr().String(), query.Encode()
	return u.String()
}

type managedProxy struct {
	ctx           context.Context // ends with the test
	serverAddress string
	tlsConfig     *tls.Config
	goroutines    sync.WaitGroup

	mu         sync.Mutex
	serverPIDs map[uint32]uint32 // the server's pid by the invented one
}

func (m *managedProxy) acceptClients(listener net.Listener) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		m.goroutines.Go(func() {
			defer client.Close()
			defer m.closeAtEndOfTest(client)()
			_ = m.handleClient(client) // errors are normal, because one side has to end the connection
		})
	}
}

// closeAtEndOfTest closes the connection at once if the test has already ended.
func (m *managedProxy) closeAtEndOfTest(conn net.Conn) (cancel func() bool) {
	return context.AfterFunc(m.ctx, func() { _ = conn.Close() })
}

func (m *managedProxy) handleClient(client net.Conn) error {
	for isEncrypted := false; ; {
		request, err := pgproto3.NewBackend(client, client).ReceiveStartupMessage()
		switch request := request.(type) {
		case *pgproto3.GSSEncRequest:
			_, err = client.Write([]byte("N"))
		case *pgproto3.SSLRequest:
			_, err = client.Write([]byte("S"))
			client, isEncrypted = tls.Server(client, m.tlsConfig), true
		case *pgproto3.CancelRequest:
			m.mu.Lock()
			request.ProcessID = m.serverPIDs[request.ProcessID]
			m.mu.Unlock()
			return m.forwardToServer(client, request)
		case *pgproto3.StartupMessage:
			if !isEncrypted {
				return sendMessage(client, &pgproto3.ErrorResponse{
					Severity: "FATAL", SeverityUnlocalized: "FATAL", Code: pgerrcode.ProtocolViolation,
					Message: "connection is insecure (try using `sslmode=require`)",
				})
			}
			request.Parameters = forwardedParameters(request.Parameters)
			return m.forwardToServer(client, request)
		}
		if err != nil {
			return err
		}
	}
}

func sendMessage(out io.Writer, message pgproto3.Message) error {
	text, err := message.Encode(nil)
	if err == nil {
		_, err = out.Write(text)
	}
	return err
}

// forwardToServer connects a client with the server, and replaces the server's pid by an invented one.
func (m *managedProxy) forwardToServer(client net.Conn, first pgproto3.Message) error {
	server, err := net.Dial("tcp", m.serverAddress)
	if err != nil {
		return err
	}
	defer server.Close()
	defer m.closeAtEndOfTest(server)()
	if err := sendMessage(server, first); err != nil {
		return err
	}
	m.goroutines.Go(func() {
		_, _ = io.Copy(server, client)
		_ = server.Close()
	})
	login := pgproto3.NewFrontend(server, server)
	for isReady := false; !isReady; {
		message, err := login.Receive()
		if err != nil {
			return err
		}
		if key, ok := message.(*pgproto3.BackendKeyData); ok {
			inventedPID := rand.Uint32() >> 1 // pids are positive
			m.mu.Lock()
			m.serverPIDs[inventedPID], key.ProcessID = key.ProcessID, inventedPID
			m.mu.Unlock()
		}
		if err := sendMessage(client, message); err != nil {
			return err
		}
		_, isReady = message.(*pgproto3.ReadyForQuery)
	}
	_, err = io.Copy(client, server)
	return err
}

// forwardedParameters returns the startup parameters that reach the server, and the UTF-8 encoding for which the proxy's own library asks.
func forwardedParameters(parameters map[string]string) map[string]string {
	isForProxy := func(option string) bool {
		return strings.HasPrefix(option, "endpoint=") || strings.HasPrefix(option, "project=") || strings.HasPrefix(option, "neon_")
	}
	parameters["options"] = strings.Join(slices.DeleteFunc(strings.Fields(parameters["options"]), isForProxy), " ")
	forwarded := map[string]string{"client_encoding": "UTF8"}
	for _, name := range []string{"user", "database", "application_name", "replication", "options"} {
		if value := parameters[name]; value != "" {
			forwarded[name] = value
		}
	}
	return forwarded
}
