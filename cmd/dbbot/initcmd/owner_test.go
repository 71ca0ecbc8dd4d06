package initcmd

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

func TestInitTakesNewPasswordAndCreatesLostRole(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartNeon(t)
	in, _ := newInstaller(t, server.OwnerURL())
	in.runInit(t, "\n\n", "name", "shop")
	in.runInit(t, "\n", "backups", t.TempDir())
	text, address := in.readFile(t, "dbbot.yml"), in.readFile(t, "credentials/MIGRATE_URL")
	expectParts(t, text, "backup_url: ${MIGRATE_URL}", "restore_url: ${MIGRATE_URL}")

	writeProjectFiles(t, in.dir, map[string]string{ // as older versions wrote it
		"dbbot.yml": strings.Replace(text, "backup_url: ${MIGRATE_URL}", "backup_url: ${BACKUP_URL}", 1), "credentials/BACKUP_URL": address,
	})
	in.vars["DIRECT_URL"] = clustertest.URLForRole(t, server.OwnerURL(), "neondb_owner", "new/p@ss")
	expectParts(t, in.runInit(t, ""), "refused the password")
	expectParts(t, in.readFile(t, "credentials/MIGRATE_URL"), address)

	clustertest.Exec(t, server.SuperuserURL(), "ALTER ROLE neondb_owner PASSWORD 'new/p@ss'", "ALTER ROLE dbbot RENAME TO lost")
	expectParts(t, in.runInit(t, "\n"), "Stored the new password of neondb_owner", "Create the role dbbot ")
	for _, variable := range []string{"DATABASE_URL", "MIGRATE_URL", "BACKUP_URL"} {
		clustertest.Exec(t, strings.TrimSpace(in.readFile(t, "credentials/"+variable)), "SELECT")
	}
}

func TestInitAsksForAdministratorIfLoginCannotCreateRoles(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartOwn(t)
	in, _ := newInstaller(t, server.OwnerURL())

	programtest.RunAtTerminal(t, in.vars, replies(
		"An administrator's address", server.OwnerURL(), "An administrator's address", server.Cluster.URL("postgres"), "in shop now", "",
	), "init", in.dir, "--migrations", in.app, "--name", "shop", "--environment", "production", "--backups", t.TempDir())

	in.expectRun(t, 0, "Nothing is missing", "ask", "setup", "shop")
	expectParts(t, in.readFile(t, "credentials/MIGRATE_URL"), "//dbbot_migrate:")
}
