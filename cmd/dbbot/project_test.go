package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/project"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
)

const (
	direct = "postgres://app:geheim@db/shop"
	pooled = "postgres://app:geheim@db:6543/shop?pgbouncer=true"
	local  = "postgres://app:geheim@localhost/shop"
	other  = "postgres://app:geheim@db/reporting"
)

// files has the lines of files by their paths.
type files map[string][]string

// enterCheckout creates a checkout with the files, and changes into one of its folders.
func enterCheckout(t *testing.T, dir string, content files) {
	t.Helper()
	t.Chdir(t.TempDir())
	testkit.FailOnError(t, os.Mkdir(".git", 0o700))
	testkit.FailOnError(t, os.MkdirAll(dir, 0o700))

	for path, lines := range content {
		testkit.FailOnError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		testkit.FailOnError(t, os.WriteFile(path, []byte(strings.Join(lines, "\r\n")), 0o600))
	}
	t.Chdir(dir)
}

type addressSearch func(env config.Environment, migrationsDir string) ([]project.Address, error)

func listSources(t *testing.T, search addressSearch, env config.Environment) string {
	t.Helper()
	addresses, err := search(env, "services/shop/db/migrations")
	testkit.FailOnError(t, err)
	return strings.Join(ops.Map(addresses, func(a project.Address) string { return a.Source }), ", ")
}

func TestBothSearchesFindTheDirectAddressUnderAnyName(t *testing.T) {
	for want, lines := range map[string][]string{
		"DIRECT_URL":               {"DATABASE_URL=" + pooled, "DIRECT_URL=" + direct},
		"POSTGRES_URL_NON_POOLING": {"DATABASE_URL=prisma+postgres://x", "POSTGRES_URL_NON_POOLING=" + direct},
		"DATABASE_URL_UNPOOLED":    {"POSTGRES_PRISMA_URL=" + pooled, "DATABASE_URL_UNPOOLED=" + direct},
		"POSTGRES_PRISMA_URL":      {"SITE=https://shop.example", "POSTGRES_PRISMA_URL=" + direct, "KEY=geheim"},
		"SHOP_URL":                 {"DATABASE_URL=op://prod/db", "SHOP_URL_NO_SSL=" + other, "SHOP_URL=" + direct},
		"POSTGRES_URL":             {"DATABASE_URL=file:./dev.db", "POSTGRES_URL=" + direct},
		"SHOP_POSTGRES_URL":        {"TEST_DATABASE_URL=" + other, "SHOP_POSTGRES_URL=" + direct},
		"PG_URL":                   {"JWT_SECRET=Z2VoZWlt=", "DBBOT_STATE_URL=" + other, "export PG_URL=" + direct},
		"DATABASE_URL":             {"ANALYTICS_URL=" + other, "DATABASE_URL=" + direct},
	} {
		enterCheckout(t, ".", files{".env": lines})

		for _, search := range []addressSearch{project.FindAddresses, project.ListAllAddresses} {
			if got := listSources(t, search, configtest.NewEnvironment(nil)); got != want+" of .env" {
				t.Errorf("%q: source = %q, want %s", lines, got, want)
			}
		}
	}
}

func TestSearchesOfFoldersAndFiles(t *testing.T) {
	set := func(url string) []string { return []string{"DATABASE_URL=" + url} }

	for _, tt := range []struct {
		name, dir           string
		files               files
		wantLikely, wantAll string // the sources, without "DATABASE_URL of "
	}{
		{"above", "apps/web/src", files{".env": set(direct)}, "../../../.env", "../../../.env"},
		{"beside", "packages/db", files{"apps/api/.env": set(direct)}, "../../apps/api/.env", "../../apps/api/.env"},
		{
			"at the migrations", ".",
			files{"services/shop/db/.env": set(direct)},
			"services/shop/db/.env", "services/shop/db/.env",
		},
		{
			"one database twice", ".",
			files{"a/.env": set(local), "b/.env.local": set("postgres://b@127.0.0.1:5432/shop")},
			"a/.env", "a/.env",
		},
		{
			"with and without the pooler", ".",
			files{"a/.env": {"DATABASE_URL=" + pooled, "DIRECT_URL=" + direct}, "b/.env": set(pooled)},
			"DIRECT_URL of a/.env, b/.env", "DIRECT_URL of a/.env",
		},
		{
			"production and development", ".",
			files{".env.local": set(local), ".env": set(direct)},
			".env", ".env.local, .env",
		},
		{"two packages", ".", files{"a/.env": set(direct), "b/.env": set(other)}, "a/.env, b/.env", "a/.env, b/.env"},
		{"root and package", ".", files{".env": set(direct), "b/.env": set(other)}, ".env", ".env, b/.env"},
		{
			"two unusual names", ".",
			files{".env": {"OLD_URL=" + direct, "NEW_URL=" + other}},
			"", "NEW_URL of .env, OLD_URL of .env",
		},
		{"only for development", ".", files{".env.development.local": set(local)}, "", ".env.development.local"},
		{
			"own file before that of a container", ".",
			files{".env.development.local": set(local), "deploy/docker/.env": set(direct)},
			"deploy/docker/.env", ".env.development.local",
		},
		{
			"own file above", "apps/web",
			files{".envrc": set(local), "infra/.env.production": set(direct)},
			"../../infra/.env.production", "../../.envrc",
		},
		{
			"own file without address", ".",
			files{".env.development": set("x"), "a/.env": set(local)},
			"a/.env", "a/.env",
		},
		{"usual files first", ".", files{".env.docker": set(other), "a/.env": set(local)}, "a/.env", "a/.env"},
		{
			"examples and tests", ".",
			files{".env.example": set(direct), ".env.test": set(direct), "examples/a/.env": set(direct)},
			"", "",
		},
		{"placeholder", ".", files{".env": set("****"), "a/.env": set(local)}, ".env", "a/.env"},
	} {
		enterCheckout(t, tt.dir, tt.files)
		env := configtest.NewEnvironment(nil)

		likely := strings.ReplaceAll(listSources(t, project.FindAddresses, env), "DATABASE_URL of ", "")
		all := strings.ReplaceAll(listSources(t, project.ListAllAddresses, env), "DATABASE_URL of ", "")
		if likely != tt.wantLikely || all != tt.wantAll {
			t.Errorf("%s: likely = %q and all = %q, want %q and %q", tt.name, likely, all, tt.wantLikely, tt.wantAll)
		}
	}
}

func TestEnvironmentAndNamedFileComeBeforeTheProjectsFiles(t *testing.T) {
	enterCheckout(t, ".", files{".env": {"DATABASE_URL=" + direct}, "deploy/shop": {"PG_URL=" + other}})
	withFile, err := config.Environment(configtest.NewEnvironment(nil)).WithEnvFile("deploy/shop")
	testkit.FailOnError(t, err)

	for want, env := range map[string]config.Environment{
		"DATABASE_URL":          configtest.NewEnvironment(map[string]string{"DATABASE_URL": pooled}),
		"PG_URL of deploy/shop": withFile,
	} {
		for _, search := range []addressSearch{project.FindAddresses, project.ListAllAddresses} {
			if got := listSources(t, search, env); got != want {
				t.Errorf("source = %q, want %q", got, want)
			}
		}
	}
}

func TestNearestMigrationsAreFoundFromAnyFolder(t *testing.T) {
	const shop, reports = "shop/prisma/migrations/20260101000000_init", "reports/migrations"
	content := files{shop + "/migration.sql": {"SELECT 1;"}, reports + "/1_init.up.sql": {"SELECT 1;"}}

	for dir, want := range map[string]string{
		".":           "reports/migrations shop/prisma/migrations",
		"docs":        "../reports/migrations ../shop/prisma/migrations",
		"shop/src":    "../prisma/migrations",
		shop:          "..",
		reports:       ".",
		"reports/cmd": "../migrations",
	} {
		enterCheckout(t, dir, content)

		folders, err := project.FindNearestMigrations()
		testkit.FailOnError(t, err)

		var dirs []string
		for _, folder := range folders {
			dirs = append(dirs, folder.Dir)
		}
		if got := strings.Join(dirs, " "); got != want {
			t.Errorf("from %s: folders = %q, want %q", dir, got, want)
		}
	}
}
