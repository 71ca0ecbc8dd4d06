package config

import (
	"fmt"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops"
)

func TestInvalidAppSettingsAreRefused(t *testing.T) {
	t.Parallel()
	vars := configtest.WithVariables(configtest.ExampleVariables, "VERCEL_TOKEN", "of-all")
	for name, tt := range map[string]struct{ apps, field, wantText string }{
		"another database":         {"apps: [{name: web, database: bills, vercel: {project: web}}]", "apps[0].database", "is not a database in this file"},
		"no project":               {"apps: [{name: web}]", "apps[0].vercel", "vercel: {project: web}"},
		"a token in it":            {"apps: [{name: web, vercel: {project: web, token: swordfish}}]", "apps[0].vercel.token", "must not be in the file itself"},
		"shared token in the file": {"platform: {vercel: {token: swordfish}}", "platform.vercel.token", "must not be in the file itself"},
		"twice":                    {"apps: [{name: web, vercel: {project: a}}, {name: web, vercel: {project: b}}]", "apps[1].name", "is already the name of apps[0]"},
		"staged without release":   {"apps: [{name: web, vercel: {project: web, staged: true}}]", "apps[0].vercel.staged", "would hold every build"},
		"an unknown page":          {"platform: {status_pages: [vercel, nobody]}", "platform.status_pages[1]", "is not a provider that dbbot knows"},
		"unencrypted API":          {"platform: {vercel: {api: 'http://vercel.example.com'}}", "platform.vercel.api", "can safely send a token"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := Load(configtest.WriteFile(t, configtest.SmallFile+tt.apps+"\n"), configtest.NewEnvironment(vars), Need{})
			expectOneFault(t, err, tt.field, tt.wantText)
		})
	}
	_, err := Load(configtest.WriteFile(t, configtest.SmallFile+"apps: [{name: web, vercel: {project: web}}]\n"), configtest.NewEnvironment(configtest.ExampleVariables), Need{})
	expectOneFault(t, err, "apps[0].vercel.token", "set VERCEL_TOKEN or VERCEL_TOKEN_FILE")
}

func TestStagingCannotReleaseTheProjectOfProduction(t *testing.T) {
	t.Parallel()
	const file = `databases:
  - {name: orders, environment: production, url: "postgres://db/orders", migrations: {tool: prisma, dir: db, git: {url: /srv/shop}}}
  - {name: test, environment: staging, url: "postgres://db/test", migrations: {tool: prisma, dir: db, git: {url: /srv/shop}}}
apps:
  - {name: web-test, database: test, release: after migrations, vercel: {project: %s}}
  - {name: web, database: orders, release: after migrations, vercel: {project: web, team: acme}}
`
	environment := configtest.NewEnvironment(configtest.WithVariables(configtest.ExampleVariables, "VERCEL_TOKEN", "of-all"))
	for project, isShared := range map[string]bool{
		"web, team: acme": true, "https://vercel.com/acme/web": true, "web-test, team: acme": false, "web, team: other": false,
	} {
		c, err := Load(configtest.WriteFile(t, fmt.Sprintf(file, project)), environment, Need{})
		if err != nil {
			t.Fatalf("%s: got %v, want no fault", project, err)
		}

		hasWarning := slices.ContainsFunc(c.Warnings(), func(f ops.Finding) bool {
			return f.Summary == "web-test releases nothing, because web releases its project at Vercel"
		})
		if stagingReleases := c.Apps[0].Release != ""; stagingReleases == isShared || hasWarning != isShared || c.Apps[1].Release == "" {
			t.Errorf("%s: apps = %+v, warning = %t, want that staging releases only its own project", project, c.Apps, hasWarning)
		}
	}
}
