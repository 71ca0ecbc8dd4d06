package lint

import (
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

func TestTableOfWhichOnlySomeColumnsStayReadableIsWarning(t *testing.T) {
	history := createProtected("tiers", "id int, price_key text", "FOR SELECT TO authenticated USING (id > 0)")
	const revoke, grant = "REVOKE SELECT ON tiers FROM anon, authenticated;", "GRANT SELECT (id) ON tiers TO anon, authenticated;"

	expectWarnings(t, history, map[string]string{
		revoke + grant: "authenticated can only read some columns of tiers.",
		revoke + grant + "GRANT SELECT ON tiers TO authenticated": "",
		"REVOKE SELECT (price_key) ON tiers FROM authenticated":   "", // the privilege on the table stays
		grant: "",
	})
	expectWarnings(t, history+revoke+grant, map[string]string{revoke + grant: ""})
}

func TestCopyOfRowsThatFileInsertsItselfIsNoWarning(t *testing.T) {
	tables := createProtected("plans", "name text") + createProtected("features", "name text", "FOR SELECT TO anon USING (true)")
	const copyRows = "INSERT INTO features SELECT name FROM plans"

	expectWarnings(t, accessHistory, map[string]string{
		tables + "INSERT INTO plans VALUES ('free');" + copyRows:            "",
		tables + "INSERT INTO plans SELECT email FROM profiles;" + copyRows: "anon can read the copied rows of plans in features.",
	})
}

func TestPolicyThatAsksWhoCallsMayApplyToAnon(t *testing.T) {
	history := createProtected("docs", "team int, is_shared bool",
		"FOR DELETE TO authenticated USING (is_member(team))", "FOR SELECT TO authenticated USING (is_shared)")

	expectWarnings(t, history, map[string]string{
		"ALTER POLICY pa ON docs TO anon, authenticated": "",
		"ALTER POLICY pb ON docs TO anon, authenticated": "The policy pb of docs now applies to anon.",
	})
}

func TestBucketThatBecomesPublicOrPrivateIsWarning(t *testing.T) {
	const update = "UPDATE storage.buckets SET "
	expectWarnings(t, "", map[string]string{
		update + "public = true WHERE id = 'invoices'":                   "A bucket becomes public.",
		update + "file_size_limit = 1, public = false WHERE id = 'logo'": "A bucket becomes private.",
		update + "file_size_limit = 1 WHERE id = 'logo'":                 "",
		"UPDATE posts SET public = true WHERE id = 1":                    "",
	})
}

func TestBucketThatIsPublicAlreadyIsNoWarning(t *testing.T) {
	const sql = "UPDATE storage.buckets b SET public = true WHERE b.id = 'logo'"
	const count = "SELECT count(*) FROM (SELECT 1 FROM storage.buckets b WHERE (b.id = 'logo') AND public IS DISTINCT FROM true LIMIT 1000) r"

	for changed, want := range map[int64]int{0: 0, 1: 1} {
		facts := schema.Facts{Tables: map[string]schema.Table{bucketsTable: {Rows: 3}}, CountedRows: map[string]int64{count: changed}}
		if got := findingsOfRule("bucket-access", checkFiles(facts, sql)); len(got) != want {
			t.Errorf("%d buckets change: got\n%swant %d findings", changed, formatFindings(got), want)
		}
	}
}

func TestPolicyThatOnlyLosesAlternativeOrExcludesCallersIsNoWarning(t *testing.T) {
	const owners = "owner = auth.uid() AND is_member(team)"
	history := createProtected("docs", "owner uuid, team int, shop int", "TO authenticated USING ("+owners+" OR is_clerk(shop))")

	for condition, want := range map[string]string{
		"owner = auth.uid() AND (is_member(team) OR is_boss(team))": "",
		owners + " OR is_clerk(shop) AND NOT is_banned(shop)":       "",

		owners + " OR is_any_clerk()":          "policy-changed",
		owners + " OR NOT is_banned(shop)":     "policy-changed",
		"owner = auth.uid() OR is_clerk(shop)": "policy-changed",
	} {
		if got := listWarnedRules(history, "ALTER POLICY pa ON docs USING ("+condition+")"); got != want {
			t.Errorf("%s: got the warnings %q, want %q", condition, got, want)
		}
	}
}

func TestFunctionThatFilePublishesForTokenIsNoWarning(t *testing.T) {
	function := func(arguments string) string {
		return "CREATE FUNCTION f(" + arguments + ") RETURNS TABLE (email text) LANGUAGE sql SECURITY DEFINER SET search_path = '' " +
			"AS 'SELECT email FROM public.profiles WHERE link = $1';"
	}
	const publish = "GRANT EXECUTE ON FUNCTION f TO anon"

	for sql, want := range map[string]string{
		function("p_token text") + publish:               "",
		function("token_param text") + publish:           "",
		function("token text, p_game_id uuid") + publish: "",
		function("token text, p_user_id uuid") + publish: "no-row-security",
		function("tokens int") + publish:                 "no-row-security",
		function("p_token text"):                         "no-row-security",
		function("email text") + publish:                 "no-row-security",
		function("token text, who uuid") + publish:       "no-row-security",
	} {
		if got := listWarnedRules(accessHistory, sql); got != want {
			t.Errorf("%s: got the warnings %q, want %q", sql, got, want)
		}
	}
}

func TestPolicyOfOwnerMayAlsoAllowRoleButNoFurtherUsers(t *testing.T) {
	history := createProtected("docs", "owner uuid, team int", "TO authenticated USING (owner = auth.uid())")
	for condition, want := range map[string]string{
		"owner = auth.uid() OR is_admin() AND owner IS NULL": "",
		"is_me(owner)": "",

		"is_admin()": "policy-changed",
		"(owner = auth.uid() OR is_member(team)) AND team > 0":            "policy-changed",
		"owner IN (SELECT friend FROM friends WHERE person = auth.uid())": "policy-changed",
	} {
		if got := listWarnedRules(history, "ALTER POLICY pa ON docs USING ("+condition+")"); got != want {
			t.Errorf("%s: got the warnings %q, want %q", condition, got, want)
		}
	}
}

func TestRevokeIsNoWarningIfNoLiveCodeNeedsPrivilege(t *testing.T) {
	const history = "CREATE TABLE old (id int); CREATE SEQUENCE numbers; CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1'"
	const revoke = "REVOKE ALL ON FUNCTION f FROM PUBLIC, anon, authenticated, service_role;"

	expectWarnings(t, history, map[string]string{
		"CREATE SEQUENCE ids; REVOKE ALL ON SEQUENCE ids FROM anon, authenticated": "",
		revoke + "GRANT EXECUTE ON FUNCTION f TO authenticated":                    "",
		"REVOKE ALL ON SEQUENCE numbers FROM anon, authenticated":                  "anon and authenticated can no longer use the sequence numbers.",
	})
}

func TestViewForOwnRoleAtSupabaseIsNoWarning(t *testing.T) {
	const view = "CREATE ROLE analyst; CREATE VIEW mails AS SELECT email FROM profiles; GRANT SELECT ON mails TO analyst;"
	for sql, want := range map[string]string{view: "no-row-security", view + "REVOKE ALL ON mails FROM anon, authenticated": ""} {
		if got := listWarnedRules(accessHistory, sql); got != want {
			t.Errorf("%s: got the warnings %q, want %q", sql, got, want)
		}
	}
}

func TestFunctionThatFilePublishesForUnlistedRowIsNoWarning(t *testing.T) {
	history := createProtected("leads", "id uuid, note text", "FOR SELECT USING (is_admin())") +
		createProtected("posts", "id uuid, note text", "FOR SELECT USING (note <> '')") +
		createProtected("teams", "id uuid", "FOR SELECT USING (is_admin())") +
		createProtected("shop_invites", "id uuid", "FOR SELECT USING (is_admin())")
	function := func(arguments string) string {
		return "CREATE FUNCTION f(" + arguments + ") RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = '' " +
			"AS 'UPDATE public.leads SET note = NULL WHERE id = $1';"
	}
	const publish = "GRANT EXECUTE ON FUNCTION f TO anon"

	for sql, want := range map[string]string{
		function("p_lead_id uuid, note text") + publish:  "",
		function("invite_id uuid") + publish:             "",
		function("_lead_id uuid") + publish:              "",
		function("_lead_id uuid"):                        "no-row-security",
		function("lead_id bigint") + publish:             "no-row-security",
		function("post_id uuid") + publish:               "no-row-security",
		function("team_id uuid") + publish:               "no-row-security",
		function("ticket_id uuid") + publish:             "no-row-security",
		function("lead_id uuid, user_id uuid") + publish: "no-row-security",
	} {
		if got := listWarnedRules(history, sql); got != want {
			t.Errorf("%s: got the warnings %q, want %q", sql, got, want)
		}
	}
}

func TestWrapperIsJudgedLikeFunctionThatItCalls(t *testing.T) {
	const options = " RETURNS void SECURITY DEFINER SET search_path = '' "
	history := "CREATE SCHEMA private;" +
		"CREATE FUNCTION private.leave()" + options + "LANGUAGE sql AS 'DELETE FROM public.profiles WHERE id = auth.uid()';" +
		"CREATE FUNCTION private.clear()" + options + "LANGUAGE sql AS 'DELETE FROM public.profiles';"

	for body, want := range map[string]string{
		"sql AS 'SELECT private.leave();'":                          "",
		"plpgsql AS 'BEGIN PERFORM private.leave(); END;'":          "",
		"sql AS 'SELECT private.leave(); SELECT private.clear()'":   "no-row-security",
		"sql AS 'SELECT private.leave(); DELETE FROM public.teams'": "no-row-security",
	} {
		if got := listWarnedRules(history, "CREATE FUNCTION f()"+options+"LANGUAGE "+body); got != want {
			t.Errorf("%s: got the warnings %q, want %q", body, got, want)
		}
	}
}

func TestCheckThatMovesIntoFunctionIsStillCheck(t *testing.T) {
	function := func(name, query string) string {
		return "CREATE FUNCTION " + name + "(row_id int) RETURNS bool LANGUAGE sql SECURITY DEFINER SET search_path = '' AS '" + query + "';"
	}
	history := createProtected("pairs", "id int, a uuid, b uuid", "TO authenticated USING (auth.uid() = a OR auth.uid() = b)") +
		function("is_partner", "SELECT auth.uid() IN (a, b) FROM public.pairs WHERE id = row_id") +
		function("is_guest", "SELECT auth.uid() IN (a, b) FROM public.visits WHERE id = row_id") +
		function("is_signed_in", "SELECT auth.uid() IS NOT NULL FROM public.pairs WHERE id = row_id")
	const warning = "authenticated can use other rows of pairs, because the policy pa no longer checks a, b."

	expectWarnings(t, history, map[string]string{
		"ALTER POLICY pa ON pairs USING (is_partner(id))":   "",
		"ALTER POLICY pa ON pairs USING (is_partner(1))":    warning,
		"ALTER POLICY pa ON pairs USING (is_guest(id))":     warning,
		"ALTER POLICY pa ON pairs USING (is_signed_in(id))": warning,
	})
}

func TestNewBodyOfPublishedFunctionWithTokenIsNoWarning(t *testing.T) {
	function := func(name, body string) string {
		return "CREATE OR REPLACE FUNCTION f(" + name + " text) RETURNS text LANGUAGE sql SECURITY DEFINER SET search_path = '' AS '" + body + "';"
	}
	const read, write = "SELECT name FROM public.guests WHERE link = $1", "UPDATE public.guests SET seen = true WHERE link = $1 RETURNING name"

	for name, want := range map[string]string{"token": "", "email": "no-row-security"} {
		if got := listWarnedRules(function(name, read), function(name, write)); got != want {
			t.Errorf("%s: got the warnings %q, want %q", name, got, want)
		}
	}
}

func TestFunctionWithOptionalTokenIsWarning(t *testing.T) {
	for condition, want := range map[string]string{
		"p_token IS NULL OR link = p_token":                     "no-row-security",
		"email <> '' AND (p_token is null or link = p_token)":   "no-row-security",
		"link = p_token OR p_token IS NULL":                     "no-row-security",
		"link = coalesce(p_token, link)":                        "no-row-security",
		"link = coalesce(p_token, '')":                          "",
		"link = p_token AND (p_name IS NULL OR email = p_name)": "",
	} {
		sql := "CREATE FUNCTION f(p_token text, p_name text) RETURNS TABLE (email text) LANGUAGE sql SECURITY DEFINER " +
			"SET search_path = '' AS $$SELECT email FROM public.profiles WHERE " + condition + "$$; GRANT EXECUTE ON FUNCTION f TO anon"
		if got := listWarnedRules(accessHistory, sql); got != want {
			t.Errorf("%s: got the warnings %q, want %q", condition, got, want)
		}
	}
}
