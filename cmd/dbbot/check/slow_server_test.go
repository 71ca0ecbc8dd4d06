package check

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// checkRightsOnSlowServer checks a superuser as the restoring role, on a server that needs that many seconds for the query.
func checkRightsOnSlowServer(t *testing.T, seconds string) string {
	t.Helper()
	url := clustertest.NewDatabase(t)
	view := clustertest.QueryText(t, url, "SELECT rtrim(pg_get_viewdef('pg_available_extension_versions'), ';')")
	clustertest.Exec(t, url, "SET allow_system_table_mods = on",
		"CREATE OR REPLACE VIEW pg_catalog.pg_available_extension_versions AS "+
			"SELECT * FROM ("+view+") v WHERE (SELECT true FROM pg_sleep("+seconds+"))")

	d := config.Database{Name: "shop", URL: ops.Secret(url), RestoreURL: ops.Secret(url), Backup: &config.Backup{}}
	checker := installationChecker{config.Config{}}
	return formatFindings(collectFindings(t, func(ctx context.Context, report checkReport) {
		checker.checkMissingRights(ctx, report, d)
	}))
}

func TestCheckOfRightsWaitsForSlowServerOrSaysThatItDidNot(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for seconds, want := range map[string]string{
		"1.2": "warning: the role postgres lacks rights for this, or has too many → ",
		"600": "warning: dbbot could not read the rights in shop: took longer than 10 s.",
	} {
		t.Run(seconds, func(t *testing.T) {
			t.Parallel()
			if got := checkRightsOnSlowServer(t, seconds); !strings.HasPrefix(got, want) {
				t.Errorf("got %q, want it to begin with %q", got, want)
			}
		})
	}
}
