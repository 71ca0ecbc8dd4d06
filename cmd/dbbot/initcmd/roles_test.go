package initcmd

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

const passwordsSQL = `SELECT string_agg(rolname || rolpassword, ' ' ORDER BY rolname) FROM pg_authid WHERE rolname IN ('app', 'dbbot')`

func TestInitKeepsPasswordsOfExistingRoles(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartOwn(t)
	clustertest.Exec(t, server.SuperuserURL(), "ALTER ROLE app CREATEDB CREATEROLE", "CREATE ROLE dbbot LOGIN PASSWORD 'of another program'",
		"CREATE ROLE manager LOGIN CREATEROLE PASSWORD 'x'")
	clustertest.Exec(t, server.OwnerURL(), "CREATE TABLE users (id serial PRIMARY KEY)")
	before := clustertest.QueryText(t, server.SuperuserURL(), passwordsSQL)

	in, _ := newInstaller(t, clustertest.URLForRole(t, server.OwnerURL(), "manager", "x"))
	expectParts(t, in.runInit(t, "\n\n"), "dbbot needs the login of app")

	in.vars["DIRECT_URL"] = server.SuperuserURL()
	expectParts(t, in.runInit(t, "\n\n"), "Create the roles dbbot_2, dbbot_migrate in shop")
	in.runInit(t, "\n", "backups", t.TempDir())
	in.expectRun(t, 0, "Nothing is missing", "ask", "setup", "shop")
	if after := clustertest.QueryText(t, server.SuperuserURL(), passwordsSQL); after != before {
		t.Errorf("passwords = %s, want %s", after, before)
	}
}

func TestInitKeepsRolesIfServerRefusesGrant(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartNeon(t)
	clustertest.Exec(t, server.SuperuserURL(), "CREATE SCHEMA private", "CREATE SEQUENCE private.numbers")
	clustertest.Exec(t, server.SuperuserURL(), "CREATE ROLE installer SUPERUSER", "ALTER SCHEMA private OWNER TO installer",
		"ALTER SEQUENCE private.numbers OWNER TO installer", "REVOKE pg_read_all_data, pg_write_all_data FROM neon_superuser")
	in, _ := newInstaller(t, server.OwnerURL())

	expectParts(t, in.runInit(t, "\n\n"), "The roles exist, but the server refused", "GRANT SELECT ON ALL SEQUENCES IN SCHEMA private")
	url := strings.TrimSpace(in.readFile(t, "credentials/DATABASE_URL"))
	if got := clustertest.QueryText(t, url, "SELECT pg_has_role('pg_monitor', 'USAGE')::text"); got != "true" {
		t.Errorf("has pg_monitor = %s, want true", got)
	}
}

func TestInitReusesRolesThatBranchHasInherited(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	parent, branch := hosted.StartNeon(t), hosted.StartNeon(t)
	in, _ := newInstaller(t, parent.OwnerURL())
	in.runInit(t, "\n\n")
	clustertest.Exec(t, branch.OwnerURL(), clustertest.QueryText(t, parent.SuperuserURL(),
		"SELECT format('CREATE ROLE dbbot LOGIN PASSWORD %L', rolpassword) FROM pg_authid WHERE rolname = 'dbbot'"))

	in.vars["DIRECT_URL"] = branch.OwnerURL()
	expectParts(t, in.runInit(t, "\n\n", "name", "branch", "environment", "staging"), "Set up the existing roles")
	in.expectRun(t, 0, "Nothing is missing", "ask", "setup", "branch")
}

func TestInitAndSetupLeaveOutRolesThatOwnerCannotGrant(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartSupabase(t)
	clustertest.Exec(t, server.SuperuserURL(), "CREATE ROLE dashboard_user", "CREATE SCHEMA dashboard AUTHORIZATION dashboard_user",
		"ALTER DATABASE postgres SET supautils.reserved_roles = 'anon*, dashboard_user'")
	in, _ := newInstaller(t, server.OwnerURL())

	output := in.runInit(t, "\n", "backups", t.TempDir())
	in.expectRun(t, 0, "Nothing is missing", "ask", "setup", "postgres")
	const memberSQL = "SELECT (pg_has_role('dashboard_user', 'MEMBER') OR pg_has_role('pgbouncer', 'MEMBER'))::text"
	if strings.Contains(output, "refused") || clustertest.QueryText(t, server.OwnerURL(), memberSQL) != "false" {
		t.Errorf("want no grant of a reserved role, got:\n%s", output)
	}
}

func TestInitExplainsWrongAddressAndLoginThatCannotCreateRoles(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartOwn(t)
	for url, want := range map[string]string{
		server.Cluster.URL("shpo"):                          "shpo at 127.0.0.1 has no database",
		server.Cluster.URLWithLogin("app", "wrong", "shop"): "refused the password of app",
		server.OwnerURL():                                   "Ask somebody who can create roles",
	} {
		in, _ := newInstaller(t, url)
		expectParts(t, in.runInit(t, "\n\n"), want)
	}
}

func TestInitLetsOnlyNewQueryRoleBypassRowSecurity(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartOwn(t)
	clustertest.Exec(t, server.SuperuserURL(), "CREATE DATABASE reports OWNER app")
	in, slack := newInstaller(t, server.SuperuserURL())
	in.vars["SLACK_BOT_TOKEN"], in.vars["SLACK_APP_TOKEN"] = slack["SLACK_BOT_TOKEN"], slack["SLACK_APP_TOKEN"]
	expectBypass := func(want, name string) {
		t.Helper()
		output := in.runInit(t, "\nyes\n", "name", name, "environment", "production", "lead", "lee, mia", "query", "leads")
		expectParts(t, output, "to the role dbbot_query in "+name+".")
		const sql = "SELECT rolbypassrls::text FROM pg_roles WHERE rolname = 'dbbot_query'"
		if got := clustertest.QueryText(t, server.SuperuserURL(), sql); got != want {
			t.Errorf("after init for %s: BYPASSRLS = %s, want %s", name, got, want)
		}
	}
	expectBypass("true", "shop")

	clustertest.Exec(t, server.SuperuserURL(), "ALTER ROLE dbbot_query NOBYPASSRLS")
	in.vars["DIRECT_URL"] = strings.Replace(server.SuperuserURL(), "/shop", "/reports", 1)
	expectBypass("false", "reports")
}
