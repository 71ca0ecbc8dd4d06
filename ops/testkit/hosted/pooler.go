package hosted

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/dbbot/dbbot/ops/testkit"
)

// pooler is a session pooler with the habits of Supabase's. Source: lib/supavisor in supabase/supavisor.
//
//   - Each role and database has a pool. A client gets an idle session of it, or a new one (tenant_supervisor.ex).
//   - The session's name is "Supavisor - " and the client's name. The client's other settings are ignored (db_handler.ex).
//   - When the client leaves, an idle session gets DISCARD ALL and stays open. A busy one is closed (client_handler.ex).
//   - A pool without sessions opens one at once (poolboy.erl in supabase/poolboy), until its time has ended (manager.ex).
//
// Unlike Supavisor, it asks for the plain password, needs no project in the role's name, and has no limit on sessions.
type pooler struct {
	serverAddress string
	poolTTL       time.Duration // after a pool's last client
	goroutines    sync.WaitGroup
	pools         sync.Map // *sessionPool by role and database
}

// startPooler runs a pooler until the end of the test, and returns its address.
func startPooler(tb testing.TB, serverAddress string, poolTTL time.Duration) string {
	tb.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.FailOnError(tb, err)

	p := &pooler{serverAddress: serverAddress, poolTTL: poolTTL}
	ctx, stop := context.WithCancel(context.Background())
	p.goroutines.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			p.goroutines.Go(func() { _ = p.serveClient(ctx, conn) }) // errors are normal: one side has to end the connection
		}
	})
	tb.Cleanup(func() {
		_ = listener.Close()
		stop()
		p.goroutines.Wait()
	})
	return listener.Addr().String()
}

func (p *pooler) serveClient(ctx context.Context, conn net.Conn) error {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	client := pgproto3.NewBackend(conn, conn)
	first, err := client.ReceiveStartupMessage()
	if err != nil {
		return err
	}
	startup, isLogin := first.(*pgproto3.StartupMessage)
	if !isLogin {
		return p.forwardCancelRequest(first)
	}
	password, err := askForPassword(client)
	if err != nil {
		return err
	}

	pool := p.findOrCreatePool(ctx, startup.Parameters["user"], startup.Parameters["database"])
	session, err := pool.takeSession(ctx, password, startup.Parameters["application_name"])
	var refusal *pgconn.PgError
	if errors.As(err, &refusal) {
		client.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: refusal.Code, Message: refusal.Message})
		return client.Flush()
	}
	if err != nil {
		return err
	}

	sendGreeting(client, session)
	isIdle := relayMessages(ctx, conn, client, session)
	pool.returnSession(ctx, session, isIdle)
	return nil
}

func (p *pooler) forwardCancelRequest(request pgproto3.FrontendMessage) error {
	server, err := net.Dial("tcp", p.serverAddress)
	if err != nil {
		return err
	}
	defer server.Close()
	return writeMessage(server, request)
}

func (p *pooler) findOrCreatePool(ctx context.Context, role, database string) *sessionPool {
	created := &sessionPool{pooler: p, role: role, database: database}
	pool, exists := p.pools.LoadOrStore([2]string{role, database}, created)
	if !exists {
		p.goroutines.Go(func() { created.maintain(ctx) })
	}
	return pool.(*sessionPool)
}

func askForPassword(client *pgproto3.Backend) (string, error) {
	client.Send(&pgproto3.AuthenticationCleartextPassword{})
	if err := client.Flush(); err != nil {
		return "", err
	}

	answer, err := client.Receive()
	if message, isPassword := answer.(*pgproto3.PasswordMessage); isPassword {
		return message.Password, nil
	}
	return "", errors.Join(errors.New("the client sent no password"), err)
}

var reportedSettings = []string{
	"server_version", "server_encoding", "client_encoding", "standard_conforming_strings", "integer_datetimes", "is_superuser",
	"DateStyle", "IntervalStyle", "TimeZone", "in_hot_standby", "default_transaction_read_only",
}

func sendGreeting(client *pgproto3.Backend, session *pgconn.PgConn) {
	client.Send(&pgproto3.AuthenticationOk{})
	for _, name := range reportedSettings {
		client.Send(&pgproto3.ParameterStatus{Name: name, Value: session.ParameterStatus(name)})
	}
	client.Send(&pgproto3.BackendKeyData{ProcessID: session.PID(), SecretKey: session.SecretKey()})
	client.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
}

// relayMessages returns when one side has left. It reports whether the server has answered everything.
func relayMessages(ctx context.Context, conn net.Conn, client *pgproto3.Backend, session *pgconn.PgConn) (isIdle bool) {
	ctx, stop := context.WithCancel(ctx)
	var unanswered atomic.Int64
	var answers sync.WaitGroup
	answers.Go(func() {
		defer conn.Close()
		for client.Flush() == nil {
			message, err := session.ReceiveMessage(ctx)
			if err != nil {
				return
			}
			if _, isReady := message.(*pgproto3.ReadyForQuery); isReady {
				unanswered.Add(-1)
			}
			client.Send(message)
		}
	})

	for {
		message, err := client.Receive()
		if _, isLeaving := message.(*pgproto3.Terminate); isLeaving || err != nil {
			break
		}
		switch message.(type) {
		case *pgproto3.Query, *pgproto3.Sync, *pgproto3.FunctionCall:
			unanswered.Add(1)
		}
		if writeMessage(session.Conn(), message) != nil {
			break
		}
	}

	stop()
	answers.Wait()
	return unanswered.Load() == 0
}

func writeMessage(server net.Conn, message pgproto3.FrontendMessage) error {
	encoded, err := message.Encode(nil)
	if err == nil {
		_, err = server.Write(encoded)
	}
	return err
}
