package backupcmd

import (
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestRestoreRolesRestoresLoginsAndKeepsServersOwnPassword(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newBareMachine(t)
	lost := clustertest.Start(t, nil).URL("postgres")
	clustertest.Exec(t, lost, `CREATE ROLE owner LOGIN PASSWORD 'first'; CREATE TABLE note (); ALTER TABLE note OWNER TO owner;
		CREATE ROLE "Web" LOGIN PASSWORD 'second' IN ROLE owner; ALTER ROLE "Web" SET work_mem = '7MB'; CREATE ROLE taken LOGIN PASSWORD 'old'`)
	d.vars["DBBOT_SERVER_URL"] = lost
	d.expectExit(0, "backup", "now", "--store", d.store, "-d", "orders", "--encrypt-to", d.recipient, "-i", d.key)

	server := clustertest.Start(t, nil)
	clustertest.Exec(t, server.URL("postgres"), "CREATE ROLE taken LOGIN PASSWORD 'new'")
	const ownSQL = "SELECT string_agg(rolpassword, ' ' ORDER BY rolname) FROM pg_authid WHERE rolname IN ('postgres', 'taken')"
	ownPasswords := clustertest.QueryText(t, server.URL("postgres"), ownSQL)
	d.vars["DBBOT_SERVER_URL"] = server.URL("postgres")
	d.expectExit(0, "restore", "latest", "into", "orders", "--store", d.store, "-i", d.key)

	restoreRoles := []string{"restore", "roles", "latest", "--store", d.store, "-i", d.key}
	output, _ := d.expectExit(0, append(restoreRoles, "--look")...)
	d.expectContains(output, "dbbot would restore these roles: Web, owner.")
	output, _ = d.expectExit(0, restoreRoles...)
	d.expectContains(output, "Restored roles: Web, owner.", "do not change: postgres, taken.")
	output, _ = d.expectExit(0, restoreRoles...)
	d.expectContains(output, "do not change: Web, owner, postgres, taken.")

	web := clustertest.URLForRole(t, server.URL("orders"), "Web", "second")
	if got := clustertest.QueryText(t, web, "SELECT concat(count(*), ' ', current_setting('work_mem')) FROM note"); got != "0 7MB" {
		t.Errorf("rows and setting of the restored role = %s, want 0 7MB", got)
	}
	if clustertest.QueryText(t, server.URL("postgres"), ownSQL) != ownPasswords {
		t.Error("the passwords of the server's own roles have changed, want them unchanged")
	}
}
