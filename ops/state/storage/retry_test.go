package storage

import (
	"fmt"
	"io"
	"syscall"
	"testing"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"
)

func TestOnlyBrokenConnectionsCountAsUnavailable(t *testing.T) {
	t.Parallel()
	for cause, want := range map[error]bool{
		pgconn.ErrConnClosed:                             true,
		io.ErrUnexpectedEOF:                              true,
		syscall.ECONNRESET:                               true,
		&pgconn.PgError{Code: pgerrcode.AdminShutdown}:   true,
		&pgconn.PgError{Code: pgerrcode.UniqueViolation}: false,
	} {
		if got := isUnavailable(fmt.Errorf("reading the answer: %w", cause)); got != want {
			t.Errorf("isUnavailable(%v) = %v, want %v", cause, got, want)
		}
	}
}
