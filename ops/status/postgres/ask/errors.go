package ask

import (
	"context"
	"errors"
	"net"
	"os"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// ErrNotQueried is the cause if the caller stopped waiting while the server still had time. The state of that database is
// unknown.
var ErrNotQueried = errors.New("not enough time to query it")

// NotReadError is the fault of every query until its answer arrives.
func NotReadError() *ops.Error { return &ops.Error{Message: "not read in time"} }

func (c *Conn) notQueriedError() *ops.Error {
	return &ops.Error{
		Message: c.PrintableName() + " was not read in time.", Hint: "To see what does not answer: /db ping", Cause: ErrNotQueried,
	}
}

func (c *Conn) noAnswerError(cause error) *ops.Error {
	if !c.wasReached.Load() {
		return &ops.Error{
			Message: c.PrintableName() + " cannot be reached.",
			Hint:    "The server does not accept the connection. Is the machine up, and do firewall and network allow dbbot?",
			Cause:   cause,
		}
	}
	return &ops.Error{
		Message: c.PrintableName() + " does not answer.",
		Hint: "Its server accepted the connection and then stopped answering. Is the machine overloaded, the disk full, the " +
			"process stopped, or every connection of a pooler in use?",
		Cause: cause,
	}
}

// stoppedAnsweringError is the fault of a server that answers a part of the queries and then hangs.
func (c *Conn) stoppedAnsweringError() *ops.Error {
	return &ops.Error{
		Message: c.PrintableName() + " stopped answering.",
		Hint:    "It answered the first queries only. Is its disk full or blocked, the machine overloaded, or the process stopped?",
	}
}

func (c *Conn) PrintableName() string { return ops.PrintableName(c.Config.DisplayName) }

// ExplainError explains why a connection could not be opened or was lost.
func (c *Conn) ExplainError(err error) *ops.Error {
	_, isLookupError := errors.AsType[*net.DNSError](err)
	_, isExplained := errors.AsType[*ops.Error](err)
	hasReason := isLookupError || isExplained || connect.RefusalCode(err) != ""
	if isTimeout(err) && !hasReason {
		return c.noAnswerError(err)
	}
	return c.Config.ExplainError(err)
}

func isTimeout(err error) bool {
	hasPassedDeadline := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
	return hasPassedDeadline || errors.Is(err, errConnSilent) || pgconn.Timeout(err)
}
