package checks

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/healthy"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

const (
	securedTableSQL = "CREATE TABLE pay (id int PRIMARY KEY, user_id uuid); ALTER TABLE pay ENABLE ROW LEVEL SECURITY; "
	privateTableSQL = securedTableSQL + "CREATE POLICY own ON pay USING (user_id = (SELECT auth.uid())); "
	hiddenTableSQL  = "CREATE TABLE pay (id int PRIMARY KEY, user_id uuid); REVOKE ALL ON pay FROM anon, authenticated; "
	definerSQL      = "CREATE FUNCTION pay_list() RETURNS SETOF pay LANGUAGE sql SECURITY DEFINER "
	fixedPathSQL    = "SET search_path = pg_catalog, pg_temp "
)

// rowSecurityDefects are planted in a healthy Supabase project, one at a time. Each creates the table pay.
var rowSecurityDefects = []struct {
	name, sql string
	topic     ops.Topic
	severity  ops.Severity
	wantText  string
}{
	{"no row security", "CREATE TABLE pay (id int PRIMARY KEY)", openTablesTopic, ops.Critical, "public.pay"},
	{"only signed in", hiddenTableSQL + "GRANT ALL ON pay TO authenticated", openTablesTopic, ops.Critical, "public.pay"},
	{"one column", hiddenTableSQL + "GRANT SELECT (id) ON pay TO anon", openTablesTopic, ops.Warning, "public.pay"},
	{"through a role", hiddenTableSQL + "GRANT pg_monitor TO anon; GRANT UPDATE ON pay TO pg_monitor", openTablesTopic, ops.Critical, "public.pay"},
	{
		"partition", "CREATE TABLE pay (id int) PARTITION BY LIST (id); ALTER TABLE pay ENABLE ROW LEVEL SECURITY; " +
			"CREATE TABLE pay_1 PARTITION OF pay DEFAULT", openTablesTopic, ops.Critical, "public.pay_1",
	},
	{
		"foreign table", "CREATE FOREIGN DATA WRAPPER far; CREATE SERVER far FOREIGN DATA WRAPPER far; " +
			hiddenTableSQL + "CREATE FOREIGN TABLE pay_far (id int) SERVER far", openTablesTopic, ops.Critical, "public.pay_far",
	},
	{"true for users", securedTableSQL + "CREATE POLICY p ON pay TO authenticated USING (true)", openTablesTopic, ops.Warning, "public.pay"},
	{"true for all", securedTableSQL + "CREATE POLICY p ON pay FOR DELETE USING (1 = 1)", openTablesTopic, ops.Critical, "public.pay"},
	{"role bypasses", privateTableSQL + "ALTER ROLE anon BYPASSRLS", openTablesTopic, ops.Critical, "public.pay"},
	{"policy without effect", hiddenTableSQL + "CREATE POLICY p ON pay USING (false)", rowSecurityTopic, ops.Critical, "public.pay"},
	{"view", privateTableSQL + "CREATE VIEW pay_view AS TABLE pay", viewSecurityTopic, ops.Warning, "public.pay_view"},
	{
		"view of a view", privateTableSQL + "CREATE VIEW private.pay AS TABLE pay; CREATE VIEW pay_view AS TABLE private.pay",
		viewSecurityTopic, ops.Warning, "public.pay_view",
	},
	{"view of users", hiddenTableSQL + "CREATE VIEW emails AS SELECT email FROM auth.users, pay", viewSecurityTopic, ops.Warning, "public.emails"},
	{"materialized view", privateTableSQL + "CREATE MATERIALIZED VIEW pay_report AS TABLE pay", viewSecurityTopic, ops.Warning, "public.pay_report"},
	{"callable function", privateTableSQL + definerSQL + fixedPathSQL + "AS 'TABLE public.pay'", apiFunctionsTopic, ops.Warning, "public.pay_list()"},
	{
		"search path", privateTableSQL + definerSQL + "AS 'SELECT * FROM public.pay WHERE user_id = auth.uid()'",
		definerFunctionsTopic, ops.Warning, "public.pay_list()",
	},
	{
		"user_metadata", securedTableSQL + "CREATE POLICY boss ON pay USING ((SELECT auth.jwt() -> 'user_metadata' ->> 'role') = 'boss')",
		policyClaimsTopic, ops.Warning, "boss ON public.pay",
	},
	{
		"call for each row", securedTableSQL + "CREATE POLICY p ON pay USING (user_id = auth.uid()); " +
			"INSERT INTO pay SELECT generate_series(1, 10000); ANALYZE pay", policySpeedTopic, ops.Warning, "public.pay",
	},
	{"call for few rows", securedTableSQL + "CREATE POLICY p ON pay USING (user_id = auth.uid())", policySpeedTopic, ops.OK, "public.pay"},
	{"no policy", securedTableSQL, closedTablesTopic, ops.OK, "public.pay"},
}

func TestChecklistFindsEachWayAroundRowSecurity(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersionOnOwnServer(t, func(t *testing.T, c *privateserver.Cluster) {
		project := healthy.CreateSupabaseProject(t, c)
		_, monitorURL := clustertest.NewRole(t, project.AdminURL, "only_monitor", "IN ROLE pg_monitor")
		admin, r := clustertest.Connect(t, project.AdminURL), newTestReader(t, postgres.Database{URL: ops.Secret(monitorURL)})
		read := func() []ops.Finding {
			var v postgres.ReadinessReport
			r.RunQueries(t.Context(), "orders", postgres.QueryInto("ready_rows", &v.Rows), postgres.QueryInto("ready_bypasses", &v.Bypasses))
			return rowSecurityFindings(v)
		}

		for _, f := range read() {
			if f.Severity != ops.OK || f.Fix != nil {
				t.Errorf("healthy project: finding = %+v, want OK without a fix", f)
			}
		}

		for _, defect := range rowSecurityDefects {
			pgtest.ExecSQL(t, admin, defect.sql)
			f := findFinding(read(), defect.topic)
			if f.Severity != defect.severity || !strings.Contains(f.Summary, defect.wantText) {
				t.Errorf("%s: finding = %+v, want %s about %s", defect.name, f, defect.severity, defect.wantText)
			}

			if fix := f.Fix.Statements(); len(fix) > 0 && !strings.Contains(fix[0], "…") {
				pgtest.ExecSQL(t, admin, fix...)
				if fixed := findFinding(read(), defect.topic); fixed.Severity != ops.OK {
					t.Errorf("%s: finding after %q = %+v, want OK", defect.name, fix, fixed)
				}
			}
			pgtest.ExecSQL(t, admin, "DROP TABLE pay CASCADE", "DROP FOREIGN DATA WRAPPER IF EXISTS far CASCADE")
		}
	})
}
