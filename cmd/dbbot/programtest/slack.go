package programtest

import (
	"net/http/httptest"
	"testing"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/manifest"
	"github.com/dbbot/dbbot/ops/testkit"
)

// StartSlack starts a local workspace, and returns it with the variables for dbbot. change may alter the workspace before it
// starts.
func StartSlack(t *testing.T, change func(*workspace.Config)) (vars map[string]string, server *workspace.Server) {
	t.Helper()
	cfg, err := workspace.Load(workspace.Source{Name: "manifest.yml", Text: manifest.YAML}, workspace.DefaultSeed())
	testkit.FailOnError(t, err)
	vars = map[string]string{"SLACK_BOT_TOKEN": cfg.Apps[0].BotToken, "SLACK_APP_TOKEN": cfg.Apps[0].AppToken}
	if change != nil {
		change(&cfg)
	}
	server = workspace.New(cfg)
	site := httptest.NewServer(server.Handler())
	t.Cleanup(func() { server.Close(); site.Close() })
	vars["SLACK_API_URL"] = site.URL + "/api/"
	return vars, server
}
