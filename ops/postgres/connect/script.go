package connect

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5"
)

// ExecScript runs statements in one round trip, and stops at the first error.
func ExecScript(ctx context.Context, conn *pgx.Conn, statements ...string) error {
	if len(statements) == 0 {
		return nil
	}
	return conn.PgConn().Exec(ctx, strings.Join(statements, ";\n")).Close()
}
