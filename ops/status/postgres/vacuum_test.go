package postgres

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// Temporary tables and system tables count for the age of the database like all others.
func TestOldestTablesIncludeSystemAndTemporaryTables(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, Database{URL: ops.Secret(url)})
		oldest := func() TableAge { return r.VacuumState(t.Context(), "orders").Tables.Value.Oldest[0] }
		before, pooled, conn := clustertest.Connect(t, url), clustertest.Connect(t, url), clustertest.Connect(t, url)
		if err := before.Close(t.Context()); err != nil { // so that the numbers of the sessions have gaps
			t.Fatal(err)
		}
		const old = "UPDATE pg_class SET relfrozenxid = (txid_current() + 2594967296)::text::xid WHERE relname = "
		pgtest.ExecSQL(t, conn, old+"'pg_statistic'")
		if got := oldest(); got.Name != "pg_statistic" || got.Temporary || got.SessionPID != 0 {
			t.Errorf("oldest table = %+v, want pg_statistic", got)
		}
		pgtest.ExecSQL(t, conn, "VACUUM pg_statistic")
		if got := oldest(); got.XIDAge > 100_000_000 { // VACUUM freezes rows that are older than 50 million transactions
			t.Errorf("oldest table after VACUUM = %+v, want an age of at most 100 million", got)
		}
		pgtest.ExecSQL(t, pooled, "CREATE TEMPORARY TABLE cart (id int)")
		pgtest.ExecSQL(t, conn, old+"'cart'", "VACUUM")
		session := pgtest.BackendPID(pooled)
		if c.Binaries.Major < 16 {
			session = 0
		}
		if got := oldest(); !strings.HasSuffix(got.Name, ".cart") || !got.Temporary || got.SessionPID != session {
			t.Errorf("oldest table = %+v, want the temporary cart of session %d", got, session)
		}
		if err := pooled.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		pgtest.PollUntil(t, oldest, func(oldest TableAge) bool { return !oldest.Temporary })
	})
}
