package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

func TestInstallationFromInitOfTheLastReleaseUpgradesWithoutStepOrAlarm(t *testing.T) {
	t.Parallel()
	release := lastRelease(t)
	i := newInstallation(t)
	i.replaceConfigByInit(release)
	i.run(release, "backup", "now")
	i.serve(release, func() {
		i.requestMigration()
		i.approveMigration(release)
		i.waitForTicks(2)
	})

	before, after := i.run(release, "check"), i.run(thisVersion, "check")
	if strings.Count(after, "  warning  ") > strings.Count(before, "  warning  ") {
		t.Errorf("dbbot check:\n%s\nwant no more warnings than before:\n%s", after, before)
	}

	i.serve(thisVersion, func() {
		i.waitForTicks(5)
		i.run(thisVersion, "ask", "setup", "shop")
		i.run(thisVersion, "ask", "migrate", "status", "shop")
		i.run(thisVersion, "verify")
	})

	const alarmsSQL = "SELECT coalesce(string_agg(detail, ', '), '') FROM dbbot.audit WHERE event = '" +
		audit.AlarmRaised + "'"
	if alarms := clustertest.QueryText(t, i.stateURL, alarmsSQL); alarms != "" {
		t.Errorf("alarms = %s, want none", alarms)
	}
}

// replaceConfigByInit uses a new server, because roles belong to a whole server.
func (i *installation) replaceConfigByInit(program string) {
	i.t.Helper()
	server := hosted.StartDurableOwn(i.t)
	i.writeFile("dbbot.yml", "")
	i.env = append(i.env, "DBBOT_STATE_URL="+i.stateURL, "DBBOT_SERVER_URL=", "DIRECT_URL="+server.SuperuserURL())

	command := i.newCommand(program, "init", i.dir,
		"--migrations", "migrations", "--backups", i.store, "--lead", "lee, mia", "--channel", "orders")
	command.Stdin = strings.NewReader("yes\nno\n") // the roles, and the start
	if output, err := command.CombinedOutput(); err != nil {
		i.t.Fatalf("init: %v\n%s", err, output)
	}
	i.writeFile("dbbot.yml", i.readConfig()+fmt.Sprintf("http: {listen: %q}\ncheck_every: 1s\n", i.httpAddress))
}

func (i *installation) waitForTicks(count int) {
	i.t.Helper()
	for range count {
		now := ops.QuoteLiteral(clustertest.QueryText(i.t, i.stateURL, "SELECT now()::text"))
		i.waitForState("a tick", "dbbot.schedules WHERE key = 'tick' AND last > "+now)
	}
}
