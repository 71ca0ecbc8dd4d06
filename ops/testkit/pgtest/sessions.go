package pgtest

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Must is for clean-up functions, in which a test cannot fail any more.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// ExecInNewSession runs statements in a session that ends afterwards. Clean-up functions need that, because the test's context has ended,
// and so do tests that need the session's counters at once.
func ExecInNewSession(databaseURL string, statements ...string) {
	conn := Must(pgx.Connect(context.Background(), databaseURL))
	for _, sql := range statements {
		Must(conn.Exec(context.Background(), sql))
	}
	_ = conn.Close(context.Background())
}

// ExecSQL runs statements that must succeed.
func ExecSQL(tb testing.TB, conn *pgx.Conn, statements ...string) {
	tb.Helper()
	for _, sql := range statements {
		if _, err := conn.Exec(context.Background(), sql); err != nil {
			tb.Fatalf("%s: %v", sql, err)
		}
	}
}

// ExecInBackground runs a statement that waits. The end of the test cancels it.
func ExecInBackground(tb testing.TB, conn *pgx.Conn, sql string) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = conn.Exec(ctx, sql) // the statement ends because it is cancelled
	}()
	tb.Cleanup(func() { cancel(); <-done })
}

// BackendPID returns the pid of a session.
func BackendPID(conn *pgx.Conn) int { return int(conn.PgConn().PID()) }

// PollUntil repeats a query until a condition holds.
func PollUntil[T any](tb testing.TB, ask func() T, seen func(T) bool) (answer T) {
	tb.Helper()
	tb.Cleanup(func() {
		if tb.Failed() {
			tb.Logf("the last answer was %+v", answer)
		}
	})
	clustertest.WaitUntil(tb, "the answer meets the condition", func() bool { answer = ask(); return seen(answer) })
	return answer
}
