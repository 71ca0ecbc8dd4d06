package services

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
)

func TestAppsGetVercelProjectTeamAndToken(t *testing.T) {
	t.Parallel()
	vars := configtest.WithVariables(
		configtest.ExampleVariables,
		"VERCEL_TOKEN",
		"of-all",
		"WEB_VERCEL_TOKEN",
		"of-web",
	)
	text := configtest.SmallFile + `apps:
  - {name: web, vercel: {project: https://vercel.com/acme/shop-web/settings, token: "${WEB_VERCEL_TOKEN}"}}
  - {name: admin, database: orders, vercel: {project: prj_2, team: team_2}}
`
	c, err := config.Load(configtest.WriteFile(t, text), configtest.NewEnvironment(vars), config.Need{})
	if err != nil || len(c.Apps) != 2 {
		t.Fatalf("got %d apps, %v, want 2", len(c.Apps), err)
	}

	web := VercelConfig(c, c.Apps[0])
	if c.Apps[0].Database != "orders" || web.Project != "shop-web" || web.Team != "acme" ||
		web.Token.Reveal() != "of-web" {
		t.Errorf("web = %+v, want shop-web of acme with its own token", web)
	}

	admin := VercelConfig(c, c.Apps[1])
	if admin.Project != "prj_2" || admin.Team != "team_2" || admin.Token.Reveal() != "of-all" {
		t.Errorf("admin = %+v, want prj_2 of team_2 with the shared token", admin)
	}
}
