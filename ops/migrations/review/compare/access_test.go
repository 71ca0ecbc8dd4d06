package compare

import (
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const crewSQL = `CREATE TABLE boats (id int PRIMARY KEY, skipper text); CREATE TABLE crew (boat int, sailor text); CREATE TABLE secrets (boat int);
	INSERT INTO boats VALUES (1, 'ana'); INSERT INTO crew VALUES (1, 'ana');
	ALTER TABLE boats ENABLE ROW LEVEL SECURITY; ALTER TABLE crew ENABLE ROW LEVEL SECURITY;
	GRANT SELECT, UPDATE ON boats, crew TO web; GRANT SELECT ON boats TO anon;
	CREATE FUNCTION me() RETURNS text LANGUAGE plpgsql STABLE AS 'BEGIN RETURN current_setting(''app.user''); END';
	CREATE POLICY mine ON boats USING (skipper = me()); CREATE POLICY mine ON crew TO web USING (sailor = me());
	CREATE VIEW fleet AS SELECT id FROM boats; GRANT SELECT ON fleet TO web;`

const recursionInFunctionSQL = `CREATE FUNCTION is_aboard(wanted int) RETURNS bool LANGUAGE plpgsql
	AS 'BEGIN RETURN EXISTS (SELECT FROM crew WHERE boat = wanted); END';
	CREATE POLICY mates ON crew FOR SELECT TO web USING (is_aboard(boat));`

var accessMigrations = []struct{ name, sql, want string }{
	{
		"a policy reads its own table", "CREATE POLICY mates ON crew FOR SELECT TO web USING (boat IN (SELECT boat FROM crew))",
		"[web] [SELECT UPDATE] crew 42P17",
	},
	{
		"two policies read each other",
		"CREATE POLICY a ON crew TO web USING (boat IN (SELECT id FROM boats)); CREATE POLICY b ON boats TO web USING (id IN (SELECT boat FROM crew))",
		"[web] [SELECT UPDATE] boats 42P17; [web] [SELECT UPDATE] crew 42P17",
	},
	{
		"a function of a policy is revoked", "REVOKE EXECUTE ON FUNCTION me FROM PUBLIC; GRANT EXECUTE ON FUNCTION me TO web",
		"[anon] [SELECT] boats 42501",
	},
	{
		"a policy reads a closed table", "CREATE POLICY s ON boats FOR SELECT USING (id IN (SELECT boat FROM secrets))",
		"[anon] [SELECT] boats 42501; [web] [SELECT UPDATE] boats 42501",
	},
	{
		"a new table has a recursive policy", `CREATE TABLE teams (id int); ALTER TABLE teams ENABLE ROW LEVEL SECURITY;
			GRANT SELECT ON teams TO web, anon; CREATE POLICY p ON teams USING (id IN (SELECT id FROM teams))`,
		"[anon web] [SELECT] teams 42P17",
	},
	{
		"row security is forced on the owner",
		"ALTER TABLE secrets ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY p ON secrets FOR SELECT USING (boat IN (TABLE secrets))",
		"[app] [SELECT UPDATE DELETE] secrets 42P17",
	},

	{"a policy for another role is recursive", "CREATE POLICY mates ON crew TO anon USING (boat IN (SELECT boat FROM crew))", ""},
	{"a policy needs a setting", "CREATE POLICY t ON boats USING (id = current_setting('app.tenant')::int)", ""},
	{"a policy needs claims", "CREATE POLICY t ON boats USING (skipper = current_setting('request.claims')::json ->> 'sub')", ""},
	{"a privilege passes to everybody", "REVOKE ALL ON boats FROM anon; GRANT SELECT ON boats TO PUBLIC", ""},
	{"a table is dropped", "DROP TABLE crew", ""},
	{
		"a function of the owner ends the recursion", `CREATE FUNCTION my_boat() RETURNS int LANGUAGE sql STABLE SECURITY DEFINER
			AS 'SELECT min(boat) FROM crew'; CREATE POLICY mates ON crew TO web USING (boat = my_boat())`, "",
	},
	{
		"a new table is not meant for anon", `CREATE TABLE logs (boat int); ALTER TABLE logs ENABLE ROW LEVEL SECURITY;
			GRANT SELECT ON logs TO web, anon; CREATE POLICY p ON logs USING (boat IN (SELECT boat FROM crew))`, "",
	},
}

func formatAccess(report Report) string {
	return formatAll(report.AccessFailures, func(f AccessFailure) string {
		return fmt.Sprint(f.Roles, " ", f.Commands, " ", f.Table, " ", f.Error.Code)
	})
}

func TestRolesThatCanNoLongerUseTablesAreReported(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := startServer(t)
	conn := connectAs(t, url, "app")

	for _, setup := range []struct{ name, sql string }{{"substitute", "SELECT 1"}, {"member", "GRANT web, anon TO app"}} {
		clustertest.Exec(t, url, setup.sql)
		for _, tt := range accessMigrations {
			report := compareMigration(t, conn, Application{}, crewSQL, tt.sql)
			if got := formatAccess(report); got != tt.want || len(report.UntriedRoles) > 0 {
				t.Errorf("%s, as %s: got %q and untried roles %q, want %q", tt.name, setup.name, got, report.UntriedRoles, tt.want)
			}
		}
	}

	const leftoversSQL = `SELECT count(*)::text FROM pg_class, aclexplode(relacl) WHERE grantee = 'pg_database_owner'::regrole`
	if got := clustertest.QueryText(t, url, leftoversSQL); got != "0" {
		t.Errorf("privileges of the substitute = %s, want 0", got)
	}
}

func TestAnonFailsOnlyOnTablesOfWhichItCouldUseRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	conn := connectAs(t, startServer(t), "app")
	const schemaSQL = `CREATE SCHEMA auth; CREATE FUNCTION auth.uid() RETURNS text LANGUAGE plpgsql STABLE AS 'BEGIN RETURN NULL; END';
		CREATE FUNCTION is_admin(text) RETURNS bool LANGUAGE plpgsql STABLE AS 'BEGIN RETURN false; END';
		CREATE TABLE teams (boss text, is_open bool); GRANT SELECT ON teams TO anon;
		CREATE TABLE posts (author text, is_public bool); GRANT SELECT ON posts TO anon; ALTER TABLE posts ENABLE ROW LEVEL SECURITY;
		CREATE POLICY admins ON posts USING (is_admin(auth.uid())); CREATE POLICY others ON posts USING `
	const failure = "[anon] [SELECT] posts 42501"

	for condition, want := range map[string]string{
		"author = auth.uid()": "",
		"author = (SELECT auth.uid()) OR is_admin(auth.uid())": "",
		"auth.uid() IS NOT NULL AND NOT is_public":             "",

		"is_public":                          failure,
		"is_public OR author = auth.uid()":   failure,
		"auth.uid() IS NULL":                 failure,
		"author IS DISTINCT FROM auth.uid()": failure,
		"EXISTS (SELECT FROM teams WHERE boss = auth.uid() OR is_open)": failure,
	} {
		report := compareMigration(t, conn, Application{}, schemaSQL+"("+condition+")", "REVOKE ALL ON FUNCTION is_admin FROM PUBLIC")
		if got := formatAccess(report); got != want {
			t.Errorf("%s: got %q, want %q", condition, got, want)
		}
	}
}

func TestRecursionThroughFunctionIsFoundOnRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	conn := connectAs(t, startServer(t), "app")

	report := compareMigration(t, conn, Application{Options: probe.Options{HasRealRows: true}}, crewSQL, recursionInFunctionSQL)
	if got := formatAccess(report); got != "[web] [SELECT] crew 54001" || !report.AccessFailures[0].NeedsRows {
		t.Errorf("got %+v, want a failure of web that needs rows", report.AccessFailures)
	}
}

func TestRolesAreUntriedIfSessionCannotActAsThem(t *testing.T) {
	t.Parallel()
	url := startServer(t)
	clustertest.Exec(t, url, "ALTER DATABASE shop OWNER TO postgres; GRANT ALL ON SCHEMA public TO app WITH GRANT OPTION")
	conn := connectAs(t, url, "app")

	report := compareMigration(t, conn, Application{}, crewSQL, accessMigrations[0].sql)
	if got := fmt.Sprint(report.UntriedRoles); got != "[anon web]" || len(report.AccessFailures) > 0 {
		t.Errorf("got %+v, want anon and web untried", report)
	}
}
