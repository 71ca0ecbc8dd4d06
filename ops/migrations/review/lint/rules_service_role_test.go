package lint

import (
	"strings"
	"testing"
)

func TestServiceRoleGainsNothingThroughOwnersRights(t *testing.T) {
	function := func(security string) string {
		return "CREATE OR REPLACE FUNCTION f() RETURNS SETOF text LANGUAGE sql SECURITY " + security + " SET search_path = '' " +
			"AS 'SELECT email FROM public.profiles';"
	}
	history := accessHistory + ";" + function("INVOKER") + "REVOKE ALL ON FUNCTION f FROM PUBLIC, anon, authenticated;"

	expectWarnings(t, history, map[string]string{function("DEFINER"): ""})
	expectWarnings(t, history+"CREATE ROLE web; GRANT EXECUTE ON FUNCTION f TO web", map[string]string{
		function("DEFINER"): "web can now call the function f() with its owner's rights.",
	})
}

func TestServiceRoleNeedsNoFunctionOfPrivateSchema(t *testing.T) {
	const history = `CREATE SCHEMA private; CREATE SCHEMA api;
		CREATE FUNCTION private.f() RETURNS int LANGUAGE sql AS 'SELECT 1'; CREATE FUNCTION api.f() RETURNS int LANGUAGE sql AS 'SELECT 1';
		GRANT EXECUTE ON FUNCTION private.f, api.f TO authenticated, service_role`

	expectWarnings(t, history, map[string]string{
		"REVOKE ALL ON FUNCTION private.f FROM service_role":  "",
		"REVOKE ALL ON FUNCTION private.f FROM authenticated": "authenticated can no longer use the function private.f().", // policies call it
		"REVOKE ALL ON FUNCTION api.f FROM service_role":      "service_role can no longer use the function api.f().",
	})
}

func TestHashOfRandomSecretIsNoSecret(t *testing.T) {
	const hash = "'9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08'"
	for sql, want := range map[string]string{
		"INSERT INTO clients (name, client_secret_hash) VALUES ('Make', " + hash + ")": "",
		`UPDATE clients SET "tokenHash" = ` + hash + " WHERE id = 1":                   "",

		"INSERT INTO clients (client_secret, client_secret_hash) VALUES ('x7Kq92mZp4Lw', " + hash + ")": "password-in-file",
		"INSERT INTO clients (name, password_hash) VALUES ('Ana', " + hash + ")":                        "password-in-file",
		"INSERT INTO clients (token_hash) VALUES (sha256('x7Kq92mZp4Lw'))":                              "password-in-file",
	} {
		if got := listWarnedRules("", sql); got != want {
			t.Errorf("%s: got the warnings %q, want %q", sql, got, want)
		}
	}
}

func TestFindingAboutSecretDoesNotPromiseToHideIt(t *testing.T) {
	const sql = "SELECT post('https://hooks.example/in/7c1e94b05fa83d62', 'Bearer ' || '7c1e94b05fa83d62e0b7419ac')"
	findings := findingsOfRule("password-in-file", checkFiles(sampleFacts(), sql))
	if len(findings) != 1 || strings.Contains(findings[0].Why, "hides") {
		t.Errorf("got %s, want one finding without a promise", formatFindings(findings))
	}
}
