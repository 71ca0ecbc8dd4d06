package connect

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// slowCancelSocket stands for a pooler that closes a cancel request only after the statement has ended.
type slowCancelSocket struct {
	net.Conn
	canClose       <-chan time.Time
	isInterrupted  chan struct{}
	wasInterrupted *bool
}

func (s slowCancelSocket) Read([]byte) (int, error) {
	select {
	case <-s.canClose:
	case <-s.isInterrupted:
		*s.wasInterrupted = true
	}
	return 0, io.EOF
}

func (s slowCancelSocket) SetDeadline(deadline time.Time) error {
	if !deadline.IsZero() && !deadline.After(time.Now()) {
		close(s.isInterrupted)
	}
	return nil
}

// PgBouncer 1.18 crashes if a client closes its cancel request first.
func TestCancelRequestStaysOpenUntilServerClosesIt(t *testing.T) {
	t.Parallel()
	config, err := Options{URL: ops.Secret(clustertest.NewDatabase(t)), CancelTimeout: time.Minute}.DriverConfig()
	testkit.FailOnError(t, err)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	config.OnNotice = func(*pgconn.PgConn, *pgconn.Notice) { cancel() }

	wasInterrupted := false
	dial := config.DialFunc
	config.DialFunc = func(dialCtx context.Context, network, address string) (net.Conn, error) {
		socket, err := dial(dialCtx, network, address)
		if isCancelRequest := ctx.Err() != nil; err == nil && isCancelRequest {
			return slowCancelSocket{socket, time.After(time.Second), make(chan struct{}), &wasInterrupted}, nil
		}
		return socket, err
	}
	conn, err := pgx.ConnectConfig(t.Context(), config)
	testkit.FailOnError(t, err)
	defer Close(conn)

	_, err = conn.Exec(ctx, "DO $$ BEGIN RAISE WARNING 'running'; PERFORM pg_sleep(600); END $$")
	if SQLState(err) != "57014" || wasInterrupted {
		t.Errorf("got %v, and the request was interrupted: %t, want a cancelled statement", err, wasInterrupted)
	}
	testkit.FailOnError(t, conn.Ping(t.Context()))
}
