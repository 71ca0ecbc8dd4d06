package app

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/alicebob/miniredis/v2"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
	"github.com/dbbot/dbbot/ops/testkit/storetest"
)

const credentialsConfig = `
databases:
  - name: shop
    environment: staging
    url: ${SHOP_URL}
    provider: neon://shop/main
    migrations: {tool: golang-migrate, dir: db, git: {url: "${GIT_URL}", branch: main}, rehearse: false}
    backup: {store: "${STORE}"}
apps: [{name: web, sentry: web, vercel: {project: web, team: team_1}}]
platform:
  neon: {api: "${NEON_API}"}
  vercel: {api: "${VERCEL_API}"}
  sentry: {organization: acme, url: "${SENTRY_URL}"}
redis: {url: "${REDIS_URL}"}
`

func TestChangedCredentialsAreTriedBeforeTheyApply(t *testing.T) {
	serve := func(service http.Handler) string {
		server := httptest.NewServer(service)
		t.Cleanup(server.Close)
		return server.URL
	}

	var isStoreDown atomic.Bool
	google := storetest.StartGoogle(t, "old", "new")
	google.Intercept = func(w http.ResponseWriter, _ *http.Request) bool {
		if isStoreDown.Load() {
			storetest.WriteGoogleError(w, http.StatusUnauthorized, "authError", "Invalid Credentials")
		}
		return isStoreDown.Load()
	}
	t.Setenv("STORAGE_EMULATOR_HOST", google.URL)

	shop := programtest.Shop{Repository: t.TempDir()}
	shop.Dir = shop.Repository + "/db"
	shop.WriteFile(t, "1_carts.up.sql", "CREATE TABLE carts ()")
	shop.RunGit(t, "init", "--quiet", "--initial-branch=main")
	shop.Commit(t, "Carts")

	redis := miniredis.RunT(t)
	redis.RequireAuth("valid")
	vars := map[string]string{
		"SHOP_URL": clustertest.NewDatabase(t), "GIT_URL": shop.Repository, "STORE": "gs://old", "REDIS_URL": "redis://:old@" + redis.Addr(),
		"NEON_API_KEY": "old", "NEON_API": serve(&emulator.Neon{Token: "valid", Project: "shop"}),
		"VERCEL_TOKEN": "old", "VERCEL_API": serve(&emulator.Vercel{Token: "valid", Team: "team_1", Project: "web"}),
		"SENTRY_AUTH_TOKEN": "old", "SENTRY_URL": serve(&emulator.Sentry{Token: "valid", Organization: "acme", Project: "web"}),
	}
	file := configtest.WriteFile(t, credentialsConfig)
	load := func(changes ...string) config.Config {
		t.Helper()
		cfg, err := config.Load(file, configtest.NewEnvironment(configtest.WithVariables(vars, changes...)), config.Need{})
		if err != nil {
			t.Fatal(err)
		}
		return cfg
	}

	a, err := NewForTerminal(load(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	expect := func(variable, value, wantError string) {
		t.Helper()
		err := a.tryChangedCredentials(t.Context(), load(variable, value))
		if (err == nil) != (wantError == "") || err != nil && !strings.Contains(ops.ErrorMessage(err, ""), wantError) {
			t.Errorf("%s = %s: error = %v, want %q", variable, value, err, wantError)
		}
	}

	expect("NEON_API_KEY", "wrong", "Neon does not accept the token")
	expect("NEON_API_KEY", "valid", "")
	expect("VERCEL_TOKEN", "wrong", "Vercel does not accept the token")
	expect("VERCEL_TOKEN", "valid", "")
	expect("SENTRY_AUTH_TOKEN", "wrong", "Sentry does not accept the token")
	expect("REDIS_URL", "redis://:wrong@"+redis.Addr(), "Redis")
	expect("REDIS_URL", "redis://:valid@"+redis.Addr(), "")
	expect("STORE", "gs://missing", "does not exist")
	expect("STORE", "gs://new", "")

	isStoreDown.Store(true)
	expect("NEON_API_KEY", "valid", "")
	expect("STORE", "gs://new", "does not accept the credentials")
	isStoreDown.Store(false)

	// The first trial leaves the folder in the cache, which must not count for the second.
	expect("GIT_TOKEN", "new", "")
	if err := os.RemoveAll(shop.Repository + "/.git"); err != nil {
		t.Fatal(err)
	}
	expect("GIT_TOKEN", "newer", shop.Repository)
}
