package state

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/prometheus/client_golang/prometheus"
)

// dbbot tries to open the state database again after a failure in any step, also after a connection was possible.
func TestStateDatabaseOpensAfterEarlierAttemptFailed(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	cfg := config.Config{
		State: config.Server{URL: ops.Secret(url)}, Audit: config.Audit{Key: ops.Secret(strings.Repeat("only for tests. ", 4))},
		Policy: []policy.Entry{{Environments: []string{policy.AnyEnvironment}, Rules: map[ops.Risk]policy.Rule{ops.RiskOperate: {Allow: []string{policy.Everyone}}}}},
	}
	first, err := OpenIfEnabled(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	first.Close()
	c := NewService(cfg, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	c.Bot = &bot.Bot{}
	clustertest.Exec(t, url, "ALTER TABLE dbbot.audit RENAME TO elsewhere")
	if _, err := c.OpenStoreAndQueue(t.Context()); err == nil {
		t.Fatal("the database opened without its audit table, want an error")
	}
	clustertest.Exec(t, url, "ALTER TABLE dbbot.elsewhere RENAME TO audit")
	o, err := c.OpenStoreAndQueue(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	o.Store.Close()
}

func TestPrivateServerCountsAsDownUntilItHasStarted(t *testing.T) {
	t.Parallel()
	cfg := config.Config{
		Path: filepath.Join(t.TempDir(), "dbbot.yml"), Audit: config.Audit{Key: "only for tests"},
		Policy: []policy.Entry{{Environments: []string{policy.AnyEnvironment}, Rules: map[ops.Risk]policy.Rule{ops.RiskOperate: {Allow: []string{policy.Everyone}}}}},
	}
	if err := os.MkdirAll(filepath.Join(cfg.PrivateServerDir(), "data"), 0o700); err != nil {
		t.Fatal(err)
	}

	for url, wantDown := range map[ops.Secret]bool{"": true, "postgres://elsewhere/state": false} {
		cfg.State.URL = url
		if got := NewService(cfg, slog.New(slog.DiscardHandler), nil).OwnServerDownReason(); (got != nil) != wantDown {
			t.Errorf("state.url %q: reason = %v, want one = %t", url.Reveal(), got, wantDown)
		}
	}
}
