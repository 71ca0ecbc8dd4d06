package query

import (
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestServerCountsNoRollbackForQueries(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := newShop(t)
	for _, sql := range []string{"SELECT id FROM orders", "SELECT id / 0 FROM orders", `SELECT email FROM "User"`, "TABLE missing"} {
		s.ask(t, sql)
	}
	s.waitForSessions(t, "true", "0") // a session reports its counters when it ends

	const sql = "SELECT xact_rollback FROM pg_stat_database WHERE datname = current_database()"
	if got := clustertest.QueryText(t, s.adminURL, sql); got != "0" {
		t.Errorf("rollbacks = %s, want 0", got)
	}
}
