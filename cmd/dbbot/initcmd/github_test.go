package initcmd

import (
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

func TestInitTurnsOnCommentsAndStatusesOnlyWithFlagAndPermission(t *testing.T) {
	for _, c := range []struct {
		hasFlags  bool
		isRefused bool
		wantsOn   bool
	}{{true, false, true}, {true, true, false}, {false, false, false}} {
		api := &emulator.GitHub{Token: "emulated-token", Repository: "acme/shop", RefusesComments: c.isRefused}
		api.AllowStatuses(!c.isRefused)
		gitHub := httptest.NewServer(api)
		t.Cleanup(gitHub.Close)
		dir := t.TempDir()
		programtest.WriteFile(t, filepath.Join(dir, "dbbot.yml"), fmt.Sprintf(`databases:
  - name: shop
    environment: production
    url: ${DATABASE_URL}
    migrations: {tool: prisma, dir: db, git: {url: "file:///acme/shop.git", github_api: %q}}
`, gitHub.URL))

		var screen strings.Builder
		vars := map[string]string{"DATABASE_URL": "postgres://127.0.0.1:1/shop", "GIT_TOKEN": "emulated-token"}
		p := &terminal.Process{Env: configtest.NewEnvironment(vars), Stdout: &screen, Stderr: &screen}

		for _, command := range []Command{{Dir: dir, Comments: c.hasFlags}, {Dir: dir, Statuses: c.hasFlags}} {
			s, err := command.begin(t.Context(), p)
			testkit.FailOnError(t, err)
			s.includeConfiguredDatabases()
			err = s.addRequestedFeatures(t.Context())
			s.unlockFolder()

			if strings.Contains(ops.ErrorMessage(err, ""), "stay off") != c.isRefused || !c.isRefused && err != nil {
				t.Errorf("%+v: got %v after:\n%s", c, err, &screen)
			}
			isOn := s.cfg.Databases[0].Migrations.Git.Comments
			if command.Statuses {
				isOn = s.cfg.Databases[0].WritesCommitStatuses()
			}
			if isOn != c.wantsOn || s.lacksGitHubFeature(pullRequestComments) == c.wantsOn || len(api.Statuses()) > 0 {
				t.Errorf("%+v: is on = %v after:\n%s", c, isOn, &screen)
			}
		}
	}
}
