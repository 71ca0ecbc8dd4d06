package app

import (
	"context"
	"sync"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestStartRemovesCopyOfKilledRehearsal(t *testing.T) {
	testkit.SkipIfShort(t)
	const name = "dbbot_scratch_rehearsal_killed"
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE DATABASE "+name)

	vars, _ := programtest.StartSlack(t, nil)
	environment := configtest.NewEnvironment(configtest.WithVariables(vars, "DATABASE_URL", url))
	path := configtest.WriteFile(t, configtest.SmallFile+
		"    migrations: {tool: golang-migrate, dir: "+t.TempDir()+", rehearse: rows}\n"+
		"http: {listen: 127.0.0.1:0}\n")

	var log programtest.LockedBuffer
	var serving sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer serving.Wait()
	defer stop()
	serving.Go(func() { programtest.Program.Run(ctx, []string{"serve", "-c", path}, environment, &log, &log) })

	programtest.WaitForLog(t, &log, "msg=ready")
	clustertest.WaitUntil(t, "the removal of the copy", func() bool {
		return clustertest.QueryText(t, url, "SELECT count(*)::text FROM pg_database WHERE datname = '"+name+"'") == "0"
	})
}
