package connect

import (
	"context"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestDiscardedTransactionNeverKeepsAChange(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE t (n int)")
	endedCtx, cancel := context.WithCancel(t.Context())
	cancel()

	const insert = "; INSERT INTO t VALUES (1); "
	for sql, wantStatus := range map[string]string{
		DiscardPointSQL + insert:                                "committed",
		DiscardPointSQL + insert + "SELECT 1 / 0":               "committed",
		DiscardPointSQL + insert + "SAVEPOINT other" + insert:   "committed",
		DiscardPointSQL + insert + "RELEASE " + DiscardPointSQL: "aborted",
		insert: "aborted",
	} {
		conn := clustertest.Connect(t, url)
		begun, err := conn.PgConn().Exec(t.Context(), "BEGIN; SELECT pg_current_xact_id()").ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		_ = ExecScript(t.Context(), conn, sql)

		DiscardTransaction(endedCtx, conn)

		var rows int
		var status string
		other := clustertest.Connect(t, url)
		_ = ExecScript(t.Context(), other, "BEGIN", "LOCK t", "COMMIT") // waits for the end of the transaction
		err = other.QueryRow(t.Context(), "SELECT count(*), pg_xact_status($1::text::xid8) FROM t", string(begun[1].Rows[0][0])).Scan(&rows, &status)
		if err != nil || rows != 0 || status != wantStatus {
			t.Errorf("%s: %d rows, %s, %v, want no row and %s", sql, rows, status, err, wantStatus)
		}
	}
}
