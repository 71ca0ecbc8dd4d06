package connect

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Every server refuses -1, with the SQLSTATE with which some refuse 1000. So an error shows that dbbot has set it.
func TestConnectionCheckIsLeftOutWhereServersRefuseIt(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "ALTER FUNCTION version() RENAME TO real_version")
	settings := map[string]string{ConnectionCheckSetting: "-1"}

	for version, wantSet := range map[string]bool{
		"PostgreSQL 14.9 on x86_64-pc-linux-gnu, compiled by gcc":                           true,
		"PostgreSQL 15.14 on aarch64-apple-darwin22.4.0, compiled by Apple clang":           true,
		"PostgreSQL 14.9 (Homebrew) on aarch64-apple-darwin22.4.0, compiled by Apple clang": false,
		"PostgreSQL 16.4, compiled by Visual C++ build 1940, 64-bit":                        false,
		"PostgreSQL 17.2 on x86_64-windows, compiled by msvc-19.42.34435, 64-bit":           false,
		"PostgreSQL 16.4 on x86_64-w64-mingw32, compiled by gcc.exe":                        false,
	} {
		clustertest.Exec(t, url, "CREATE OR REPLACE FUNCTION pg_catalog.version() RETURNS text RETURN '"+version+"'")

		loginErr := TryLogin(t.Context(), Options{URL: ops.Secret(url), Settings: settings})
		_, statementErr := clustertest.Connect(t, url).Exec(t.Context(), SessionSettingsSQL(settings))
		if (loginErr != nil) != wantSet || (statementErr != nil) != wantSet {
			t.Errorf("%s: login: %v, statement: %v, want errors: %t", version, loginErr, statementErr, wantSet)
		}
	}
}
