package app

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestStartRecordsAppliedVariablesInAuditLog(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	vars, _ := programtest.StartSlack(t, nil)
	database := clustertest.NewDatabase(t)
	vars["DBBOT_STATE_URL"], vars["DBBOT_AUDIT_KEY"] = database, programtest.AuditKey
	path := configtest.WriteFile(t, `http: {listen: 127.0.0.1:0}
databases: [{name: shop, environment: staging, url: '${DBBOT_STATE_URL}'}]
policy: [{environments: [staging], operate: {allow: [everyone]}}]
`)
	changesFile := filepath.Join(filepath.Dir(path), "variables-changed")
	programtest.WriteFile(t, changesFile, "DBBOT_HIDE: changed")

	child, log := programtest.StartProcess(t, vars, "serve", "-c", path)
	programtest.WaitForLog(t, log, "applied changed variables")
	testkit.FailOnError(t, child.Process.Signal(syscall.SIGTERM))
	testkit.FailOnError(t, child.Wait())

	count := clustertest.QueryText(t, database, "SELECT count(*)::text FROM dbbot.audit WHERE detail = 'DBBOT_HIDE: changed'")
	if count != "1" || programtest.FileExists(changesFile) {
		t.Errorf("got %s audit entries, want one, and no file for the next start", count)
	}
}
