package connect

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// cancelDeliveryTime follows a cancel request, whose signal may otherwise reach the session's next statement.
const cancelDeliveryTime = 100 * time.Millisecond

// statementCanceller asks the server to cancel the statement of a context that has ended. The driver's own handler
// closes the socket of that request as soon as the statement ends, which crashes PgBouncer 1.18. This one waits until
// the server has closed it.
type statementCanceller struct {
	conn       *pgconn.PgConn
	timeout    time.Duration // for the statement to end
	isFinished chan struct{}
}

// HandleCancel implements `ctxwatch.Handler`.
func (s *statementCanceller) HandleCancel(ended context.Context) {
	deadline := time.Now().Add(s.timeout)
	_ = s.conn.Conn().SetDeadline(deadline) // it fails only for a closed connection
	s.isFinished = make(chan struct{})

	go func() {
		defer close(s.isFinished)
		ctx, cancel := context.WithDeadline(context.WithoutCancel(ended), deadline)
		defer cancel()

		if s.conn.CancelRequest(ctx) == nil { // otherwise the deadline ends the session
			time.Sleep(cancelDeliveryTime)
		}
	}()
}

// HandleUnwatchAfterCancel implements `ctxwatch.Handler`.
func (s *statementCanceller) HandleUnwatchAfterCancel() {
	<-s.isFinished
	_ = s.conn.Conn().SetDeadline(time.Time{}) // as above
}
