package explain

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// Whoever may create objects in public cannot make dbbot run code by imitating system objects.
func TestExplainRunsNoImitationsOfSystemFunctions(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		super, r := clustertest.Connect(t, url), newTestExplainer(t, postgres.Database{URL: ops.Secret(url)})
		stranger := pgtest.CreateImitations(t, url)
		for range 2 { // the second time uses prepared statements
			runAndExplain(t, super, r, "SELECT note FROM orders WHERE id = 7")
		}
		if n := pgtest.CountTrappedSessions(t, stranger); n != 0 {
			t.Errorf("another role's code ran in %d sessions, want 0", n)
		}
	})
}

// A role's own search path can put its functions before PostgreSQL's.
func TestExplainRunsNoFunctionsFromRoleSearchPath(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		super, r := clustertest.Connect(t, url), newTestExplainer(t, postgres.Database{URL: ops.Secret(url)})
		theirs := pgtest.CreateRole(t, url, "stranger")
		pgtest.ExecSQL(t, super, "CREATE SCHEMA stranger AUTHORIZATION stranger", "GRANT SELECT ON orders TO stranger")
		pgtest.ExecSQL(t, clustertest.Connect(t, theirs),
			pgtest.ImitationSQL("stranger.set_config(text, text, boolean)", "text", "$2"),
			pgtest.ImitationSQL("stranger.concat(text, text)", "text", "$1"),
			"ALTER ROLE stranger SET search_path = stranger, pg_catalog, public")
		app := clustertest.Connect(t, theirs)
		if e := runAndExplain(t, app, r, "SELECT note FROM orders WHERE id = 7"); e.Plan == nil {
			t.Errorf("fault = %+v, want a plan", e.Fault)
		}
		if pgtest.CountTrappedSessions(t, app) != 0 {
			t.Error("another role's code ran, want none run")
		}
	})
}
