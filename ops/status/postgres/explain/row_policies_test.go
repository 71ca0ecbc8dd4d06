package explain

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// In policySchema, `auth.uid` fails in all sessions but the application's. So a plan proves that dbbot has not run it.
var policySchema = []string{
	`CREATE FUNCTION auth.uid() RETURNS int STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN current_setting('app.id'); END $$`,
	`CREATE FUNCTION auth.is_member(int) RETURNS bool STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN $1 = auth.uid(); END $$`,
	`CREATE FUNCTION auth.teams() RETURNS SETOF int STABLE LANGUAGE sql AS 'SELECT auth.uid()'`,
	`CREATE TABLE notes AS SELECT n AS id, n % 2000 AS user_id, n % 1999 AS team, n % 2 AS folder, repeat('x', 300) AS title
		FROM generate_series(1, 20000) n`,
	`CREATE TABLE members AS SELECT n AS member, n AS team FROM generate_series(1, 50) n`,
	`CREATE VIEW all_notes AS SELECT * FROM notes`,
	`ALTER TABLE notes ENABLE ROW LEVEL SECURITY`,
	`CREATE POLICY own ON notes TO visitor USING (true)`,
	`CREATE POLICY other ON notes TO pg_signal_backend USING (true)`,
	`GRANT ALL ON notes, members, all_notes TO visitor`,
	`ANALYZE notes, members`,
}

func throughAPI(clauses string) string {
	return `WITH pgrst_source AS (SELECT "public"."notes".* FROM "public"."notes" ` + clauses + ` LIMIT 1000 OFFSET 0)
		SELECT null::bigint, pg_catalog.count(t), coalesce(json_agg(t), '[]') FROM (SELECT * FROM pgrst_source) t`
}

var casesByPolicy = map[string][]adviceCase{
	`(SELECT auth.uid()) = user_id`: {
		{sql: throughAPI(``), want: "notes (user_id)"},
		{sql: throughAPI(`WHERE "public"."notes"."folder" = 0 ORDER BY id DESC`), want: "notes (user_id, folder, id)"},
		{sql: throughAPI(`WHERE title ILIKE '%abc%'`), want: "notes (user_id)"},
		{sql: `DELETE FROM notes WHERE lower(title) = 'a'`, want: "notes (user_id)"},
		{sql: `SELECT n.id FROM notes n FOR UPDATE OF n`, want: "notes (user_id)"},
		{sql: `SELECT id FROM all_notes WHERE team = 7`, want: "notes (team)"},
	},
	`user_id = auth.uid() OR team = auth.uid()`: {{sql: throughAPI(``), want: "notes (user_id or team)"}},
	`team = current_setting('app.id')::int`:     {{sql: `SELECT count(*) FROM notes n`, want: "notes (team)"}},
	`team = ANY (ARRAY(SELECT auth.teams()))`:   {{sql: throughAPI(``), want: "notes (team)"}},
	`team IN (SELECT t FROM auth.teams() t)`:    {{sql: throughAPI(``), problem: "(own) checks the rows one by one"}},
	`auth.is_member(team)`:                      {{sql: throughAPI(``), problem: "(own) checks the rows one by one"}},
	`user_id <> auth.uid()`:                     {{sql: throughAPI(`WHERE title LIKE '%abc%'`), problem: "title cannot use an index"}},
	`team IN (SELECT team FROM members WHERE member = auth.uid())`: {
		{sql: throughAPI(``), problem: "(own) checks the rows one by one"},
		{sql: throughAPI(`ORDER BY id`), problem: "(own) checks the rows one by one"},
		{sql: throughAPI(`WHERE team = 42`), want: "notes (team)"},
	},
	`EXISTS (SELECT FROM members m WHERE m.team = notes.team AND member = auth.uid())`: {
		{sql: `SELECT id FROM notes n WHERE n.id = 42`, want: "notes (id)"},
	},
}

func TestAdviceUnderRowPoliciesHelpsAndRunsNoneOfTheirCode(t *testing.T) {
	testkit.SkipIfShort(t)
	server := pgtest.TakeServer(t)
	url := pgtest.CreateShop(t, server)
	super, monitorURL, ownerURL := clustertest.Connect(t, url), pgtest.CreateRole(t, url, "monitor"), pgtest.CreateRole(t, url, "author")
	pgtest.CreateRole(t, url, "visitor")
	pgtest.ExecSQL(t, super, "GRANT pg_monitor TO monitor", "GRANT visitor TO author", "CREATE SCHEMA auth", "GRANT ALL ON SCHEMA auth, public TO PUBLIC")
	pgtest.ExecSQL(t, clustertest.Connect(t, ownerURL), policySchema...)

	appURL := pgtest.CreateRole(t, url, "api")
	pgtest.ExecSQL(t, super, "GRANT author TO api", "ALTER ROLE api SET role = visitor", "ALTER ROLE api SET app.id = 42", "ALTER ROLE api SET jit = off")
	app := clustertest.Connect(t, appURL)
	explainer := newTestExplainer(t, postgres.Database{URL: ops.Secret(monitorURL), MigrateURL: ops.Secret(ownerURL)})
	for policy, cases := range casesByPolicy {
		t.Run(policy, func(t *testing.T) {
			pgtest.ExecSQL(t, super, fmt.Sprintf("ALTER POLICY own ON notes USING (%s)", policy))
			for _, query := range cases {
				expectHelpfulAdvice(t, app, explainer, query)
			}
		})
	}

	pgtest.ExecSQL(t, super, "ALTER POLICY own ON notes USING (user_id = auth.uid())", "DROP POLICY other ON notes")
	if server.Binaries.Major >= 15 {
		pgtest.ExecSQL(t, super, "ALTER VIEW all_notes SET (security_invoker = on)")
		expectHelpfulAdvice(t, app, explainer, adviceCase{sql: "SELECT * FROM all_notes", want: "notes (user_id)"})
	}
	if typed := explainer.Explain(t.Context(), "orders", "TABLE notes"); typed.Plan == nil || !slices.Equal(typed.ListOmittedPolicies(), []string{"own"}) {
		t.Errorf("typed SQL: fault = %v, want a plan that names the omitted policy", typed.Fault)
	}

	pgtest.ExecSQL(t, super, "CREATE VIEW theirs AS TABLE notes", "ALTER VIEW theirs OWNER TO visitor")
	expectRefusal := func(sql string) {
		if e := explainer.Explain(t.Context(), "orders", sql); e.Fault == nil || !strings.Contains(e.Fault.Message, "auth.uid()") {
			t.Errorf("%s: fault = %v, want a refusal, because the planner would apply the policy", sql, e.Fault)
		}
	}
	expectRefusal("TABLE theirs")
	pgtest.ExecSQL(t, super, "ALTER TABLE notes FORCE ROW LEVEL SECURITY")
	expectRefusal("TABLE notes")
}
