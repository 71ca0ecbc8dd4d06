package checks

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestConnectionsReportGroupsClientsAndFlagsRoleLimit(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		web := pgtest.CreateRole(t, url, "web")
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		ask := func() postgres.ConnectionReport { return r.Connections(t.Context(), "orders") }
		if a := ask(); a.Down != nil || a.Connections.Fault != nil || a.Clients.Fault != nil ||
			severitiesByTopic(ConnectionFindings(a))[ConnectionsTopic.Title] != ops.OK {
			t.Errorf("connections of an idle server = %+v, want OK without faults", a)
		}

		tenants := func(sql string) string {
			return "DO $$ BEGIN FOR n IN 1..20 LOOP EXECUTE format('" + sql + "', n); END LOOP; END $$"
		}
		// none of these roles is connected
		pgtest.ExecInNewSession(url, "ALTER ROLE web CONNECTION LIMIT 5", tenants("CREATE ROLE tenant%s LOGIN CONNECTION LIMIT 1"))
		t.Cleanup(func() { pgtest.ExecInNewSession(url, tenants("DROP ROLE tenant%s")) })
		for range 5 {
			pgtest.ExecSQL(t, clustertest.Connect(t, web+"&application_name=shop"), "SELECT 1")
		}
		pgtest.ExecSQL(t, clustertest.Connect(t, url+"&application_name=PgBouncer"), "SELECT 1")
		a := pgtest.PollUntil(t, ask, func(a postgres.ConnectionReport) bool {
			return slices.ContainsFunc(a.Clients.Value.Groups, func(g postgres.ClientGroup) bool { return g.User == "web" && g.Idle == 5 })
		})
		if g := a.Clients.Value.Groups[0]; g.Application != "shop" || g.Sessions != 5 || g.Client == "" || g.LongestIdle <= 0 {
			t.Errorf("largest group = %+v, want 5 idle sessions of shop", g)
		}
		var now postgres.Reading[postgres.Clients]
		r.RunQueries(t.Context(), "orders", postgres.QueryInto("clients", &now).WithArgs("0")) // no session has been idle for an hour
		if v := now.Value; a.Clients.Value.LongIdleCount != 0 || v.LongIdleCount < 6 || len(v.LongestIdle) != 3 || v.LongestIdle[0].State != "idle" || v.LongestIdle[0].SessionStart == nil {
			t.Errorf("clients = %+v, want at least 6 long idle sessions, 3 of them listed", v)
		}
		if got := severitiesByTopic(ConnectionFindings(a))[ConnectionsTopic.Title]; got != ops.Critical {
			t.Errorf("severity for a role at its limit = %s, want critical", got)
		}
		if got := a.Clients.Value.PoolerNames(); !slices.Equal(got, []string{"PgBouncer"}) {
			t.Errorf("poolers = %v, want PgBouncer", got)
		}
	})
}

func TestChecklistAcceptsConnectionsThroughPooler(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	through, _ := pgtest.StartPooler(t)
	r := newTestReader(t, postgres.Database{URL: ops.Secret(through)})
	expectFinding(t, readChecklist(t, r), "Connections and pooler", ops.OK, "dbbot uses a pooler")
}
