package services

import (
	"regexp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

const (
	notesProjectSQL = `
		CREATE TABLE notes (user_id uuid);
		ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
		CREATE POLICY own ON notes TO authenticated USING (user_id = auth.uid());
		CREATE VIEW own_notes WITH (security_invoker) AS TABLE notes;
		CREATE FUNCTION one() RETURNS int LANGUAGE sql RETURN 1;`
	// notesUseSQL has the format of a corpus.
	notesUseSQL = "-- as authenticated ana: SELECT * FROM notes\n"

	newTableSQL  = "CREATE TABLE links (user_id uuid); ALTER TABLE links ENABLE ROW LEVEL SECURITY;"
	ownPolicySQL = "CREATE POLICY own ON links FOR SELECT USING (user_id = auth.uid());"
)

// grantChanges have the statement of the new release, which shows whether the file is right.
var grantChanges = []struct{ name, sql, use string }{
	{"table of the server", newTableSQL + "GRANT ALL ON links TO service_role", "service_role: TABLE links"},
	{"no grant for the server", newTableSQL, "service_role: TABLE links"},
	{"policy", newTableSQL + ownPolicySQL + "GRANT ALL ON links TO service_role", "authenticated ana: TABLE links"},
	{
		"policy with grant",
		newTableSQL + ownPolicySQL + "GRANT SELECT ON links TO authenticated",
		"authenticated ana: TABLE links",
	},
	{"view", "CREATE VIEW v WITH (security_invoker) AS TABLE notes", "authenticated ana: TABLE v"},
	{
		"recreated view",
		"DROP VIEW own_notes; CREATE VIEW own_notes WITH (security_invoker) AS TABLE notes",
		"authenticated ana: TABLE own_notes",
	},
	{"private schema", "CREATE SCHEMA private; CREATE TABLE private.jobs ()", "postgres: TABLE private.jobs"},
	{
		"policy in a new schema",
		"CREATE SCHEMA api; SET search_path = api;" + newTableSQL + ownPolicySQL +
			"GRANT SELECT ON links TO authenticated",
		"authenticated ana: TABLE api.links",
	},
}

func TestPlanAtSupabaseWarnsOnlyOfGrantsThatApplicationLacks(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	cluster := clustertest.Start(t, map[string]string{"shared_preload_libraries": "pg_stat_statements"})
	server := hosted.SetUpSupabase(t, cluster)
	clustertest.Exec(t, server.OwnerURL(), notesProjectSQL)
	runApplication(t, server, "", notesUseSQL+notesUseSQL)

	t.Run("old defaults", func(t *testing.T) { judgeGrantChanges(t, server) })
	server.StopDefaultGrants(t)
	t.Run("new defaults", func(t *testing.T) { judgeGrantChanges(t, server) })
}

var grantForVisitors = regexp.MustCompile(`GRANT [^;]*(INSERT|links|SCHEMA)[^;]* TO anon`)

func judgeGrantChanges(t *testing.T, server hosted.Server) {
	fixture := newRehearsingFixture(t, server)
	for _, change := range grantChanges {
		t.Run(change.name, func(t *testing.T) {
			fixture.WriteFile(t, "1_change.up.sql", change.sql)
			view := fixture.Plan(t, "migrate up orders").View

			result := runApplication(t, server, change.sql, "-- as "+change.use)
			if strings.Contains(result, "permission denied") == (view.Short.Severity == ops.OK) {
				t.Errorf("the application gets %q, but the card says:\n%s", result, view.Short.FormatText())
			}
			if advice := grantForVisitors.FindString(view.FormatText()); advice != "" {
				t.Errorf("got the advice %q, which no policy asks for", advice)
			}
		})
	}
}
