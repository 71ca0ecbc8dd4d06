package initcmd

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestInitOffersExtrasAndAsksForMigrationsOfSecondDatabase(t *testing.T) {
	testkit.SkipIfShort(t)
	server := clustertest.Start(t, nil)
	clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE reports")
	in, slack := newInstaller(t, server.URL("postgres"))
	in.vars["SLACK_BOT_TOKEN"], in.vars["SLACK_APP_TOKEN"] = slack["SLACK_BOT_TOKEN"], slack["SLACK_APP_TOKEN"]
	writeProjectFiles(t, in.app, map[string]string{".env": "REDIS_URL=redis://127.0.0.1:1"})
	commitProject(t, in.app)
	t.Chdir(in.app)

	output := programtest.RunAtTerminal(t, in.vars, replies(
		"store backups", "", summaryQuestion, "",
		menuQuestion, "break glass, health, statistics, redis",
		"health endpoint", "no", "health endpoint", "http://127.0.0.1:1/health",
	), "init", in.dir, "--name", "shop", "--environment", "production",
		"--lead", "lee, mia", "--operator", "lee", "--channel", "orders")
	expectParts(t, output, "records nothing yet")
	expectParts(t, in.readFile(t, "dbbot.yml"), "break_glass: true", `health: ["http://127.0.0.1:1/health"]`, "redis: {url: ${REDIS_URL}}")

	in.vars["DIRECT_URL"] = server.URL("reports")
	programtest.RunAtTerminal(t, in.vars, replies(
		"Use them for reports too? [y/N]", "", "folder of its migrations", "", "store backups", "", summaryQuestion, "",
	), "init", in.dir, "--environment", "production")
	if text := in.readFile(t, "dbbot.yml"); strings.Count(text, "migrations:") != 1 || !strings.Contains(text, "name: reports") {
		t.Errorf("want a second database without migrations, got:\n%s", text)
	}
}
