package worldtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

func (w *World) RunInitOnEmptyServer(t *testing.T, replies []programtest.Reply, vercelAPI string, wantOutput []string) {
	t.Helper()
	dir, vars := t.TempDir(), map[string]string{}
	for _, name := range []string{"SLACK_API_URL", "DBBOT_STATE_URL", "DBBOT_AUDIT_KEY"} {
		vars[name], _ = w.LookupEnv(name)
	}

	isSetUp := t.Run("init", func(t *testing.T) {
		t.Chdir(t.TempDir())
		output := programtest.RunAtTerminal(t, vars, replies, "init", dir, "--vercel-api", vercelAPI)
		t.Log(output)
		for _, want := range append(wantOutput, "Create the role dbbot in neondb now, as neondb_owner.",
			"neondb_owner, and keeps its password.", "/db deploy wait web") {
			if !strings.Contains(output, want) {
				t.Errorf("want %q in:\n%s", want, output)
			}
		}
	})
	written, err := os.ReadFile(filepath.Join(dir, "dbbot.yml"))
	if !isSetUp || err != nil {
		t.Fatal("init did not write a configuration: ", err)
	}

	w.File = filepath.Join(dir, "free_port.yml") // another program of this machine may use the default port
	programtest.WriteFile(t, w.File, string(written)+`http: {listen: "127.0.0.1:0"}`)
}

// AdministratorURL returns the address of the team's role that may create roles.
func AdministratorURL(server hosted.Server) string {
	if server.Owner == "app" {
		return server.SuperuserURL()
	}
	return server.OwnerURL()
}

// SuspendNeonBranches lets the next program of dbbot meet a cold start.
func SuspendNeonBranches(coldStart time.Duration, servers ...hosted.Server) {
	for _, server := range servers {
		if server.Network != nil {
			server.Network.Suspend(coldStart)
		}
	}
}

// ListInitVariables returns the variables that an operator sets before dbbot init.
func (w *World) ListInitVariables() map[string]string {
	vars := map[string]string{}
	for _, name := range []string{
		"SLACK_API_URL", "SLACK_BOT_TOKEN", "SLACK_APP_TOKEN", "DBBOT_STATE_URL",
		"DBBOT_AUDIT_KEY",
	} {
		vars[name], _ = w.LookupEnv(name)
	}
	return vars
}
