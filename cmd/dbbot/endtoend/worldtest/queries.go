package worldtest

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

func QueryText(t *testing.T, conn *pgx.Conn, sql string) (text string) {
	t.Helper()
	if err := conn.QueryRow(t.Context(), sql).Scan(&text); err != nil {
		t.Fatal(err)
	}
	return text
}

// WaitForSQLCondition repeats a query until it returns true.
func WaitForSQLCondition(t *testing.T, conn *pgx.Conn, what, sql string) {
	t.Helper()
	clustertest.WaitUntil(t, what, func() bool { return programtest.QueryValue[bool](t, conn, sql) })
}
