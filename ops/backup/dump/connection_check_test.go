package dump

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestProgramsGetConnectionCheckOnlyIfServerAcceptsIt(t *testing.T) {
	testkit.SkipUnlessLinux(t, connect.ConnectionCheckSetting)
	t.Parallel()
	for version, want := range map[string]bool{
		"PostgreSQL 14.9 on x86_64-pc-linux-gnu":        true,
		"PostgreSQL 14.9 on aarch64-apple-darwin22.4.0": false,
	} {
		url := clustertest.NewDatabase(t)
		clustertest.Exec(t, url, "ALTER FUNCTION version() RENAME TO real_version",
			"CREATE FUNCTION pg_catalog.version() RETURNS text RETURN '"+version+"'")
		conn, server, err := openSession(t.Context(), newFixture(t, url).Options, "test", serverLocation{})
		testkit.FailOnError(t, err)
		connect.Close(conn)

		options := sessionOptions(server)
		if slices.Contains(options, "-c client_connection_check_interval=1000") != want {
			t.Errorf("%s: options = %q, want the check: %t", version, options, want)
		}
	}
}
