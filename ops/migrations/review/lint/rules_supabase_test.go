package lint

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// createProtected returns a new table with row security and policies.
func createProtected(table, columns string, policies ...string) string {
	sql := "CREATE TABLE " + table + " (" + columns + "); ALTER TABLE " + table + " ENABLE ROW LEVEL SECURITY;"
	for i, policy := range policies {
		sql += "CREATE POLICY p" + string(rune('a'+i)) + " ON " + table + " " + policy + ";"
	}
	return sql
}

// expectWarnings compares the messages of all warnings.
func expectWarnings(t *testing.T, history string, wantBySQL map[string]string) {
	t.Helper()
	for sql, want := range wantBySQL {
		var messages []string
		for _, f := range checkAfterHistory(factsWithOldDefaults(), history, sql) {
			if f.Level != Note {
				messages = append(messages, f.Message)
			}
		}
		if got := strings.Join(messages, " "); got != want {
			t.Errorf("%s\ngot  %q\nwant %q", sql, got, want)
		}
	}
}

func TestPolicyThatLetsAllCallersChangeSameRowsIsWarning(t *testing.T) {
	history := createProtected("files", "bucket text, name text, owner uuid", "USING (owner = auth.uid())")
	const policy = "CREATE POLICY p ON files "
	const warning = "authenticated can delete rows of other users in files. The policy p does not ask who calls."
	ofUpdate := strings.Replace(warning, "delete", "change", 1)
	ofBoth := strings.Replace(warning, "delete", "change or delete", 1)

	expectWarnings(t, history, map[string]string{
		policy + "FOR DELETE TO authenticated USING (bucket = 'images')":                         warning,
		policy + "FOR UPDATE USING (bucket = 'images' AND auth.role() = 'authenticated')":        ofUpdate,
		policy + "FOR DELETE USING ((storage.foldername(name))[1] = 'a' AND auth.uid() NOTNULL)": warning,
		policy + "FOR DELETE TO authenticated USING (owner = auth.uid() OR owner IS NULL)":       warning,
		"CREATE POLICY p ON storage.objects FOR DELETE TO authenticated USING (bucket_id = 'a')": strings.Replace(warning, "files", "storage.objects", 1),
		policy + "USING (bucket = 'images')":                                                     "anon and " + ofBoth,

		policy + "FOR SELECT USING (bucket = 'images')":                                                 "",
		policy + "FOR INSERT TO authenticated WITH CHECK (bucket = 'images')":                           "",
		policy + "FOR DELETE USING (bucket = 'a' AND (storage.foldername(name))[1] = auth.uid()::text)": "",
		policy + "FOR DELETE USING (bucket = 'images' AND is_admin())":                                  "",
		policy + "FOR DELETE USING (bucket IN (SELECT name FROM teams))":                                "",
		policy + "FOR UPDATE USING (owner IS NULL) WITH CHECK (owner = auth.uid())":                     "",
		policy + "USING (bucket = 'images' AND auth.role() = 'service_role')":                           "",
		policy + "TO service_role USING (bucket = 'images')":                                            "",
	})
}

func TestPrivateColumnsThatAllCallersCanReadAreWarning(t *testing.T) {
	const forAll, forAnon = "FOR SELECT USING (true)", "FOR SELECT TO anon USING (is_active)"
	history := createProtected("users", "id uuid, name text", forAll) +
		createProtected("invitations", "email text, token uuid, is_active bool", "USING (is_admin())") +
		createProtected("contact_requests", "email text, is_active bool") +
		createProtected("members", "id uuid, phone text", forAll) + "REVOKE ALL ON members FROM anon; GRANT SELECT (id) ON members TO anon;"

	expectWarnings(t, history, map[string]string{
		createProtected("hooks", "secret text, is_active bool", forAnon):   "anon can read columns of hooks that look private: secret.",
		createProtected("profiles", `id uuid, "phoneNumber" text`, forAll): "anon and authenticated can read columns of profiles that look private: phoneNumber.",
		"CREATE POLICY p ON invitations " + forAnon:                        "anon can read columns of invitations that look private: email, token.",
		"CREATE POLICY p ON contact_requests " + forAnon:                   "anon can read columns of contact_requests that look private: email.",
		"GRANT SELECT ON members TO anon":                                  "anon can read columns of members that look private: phone.",
		"GRANT ALL ON ALL TABLES IN SCHEMA public TO anon":                 "anon can read columns of members that look private: phone.",
		"ALTER TABLE users ADD email varchar(200)":                         "anon and authenticated can read columns of users that look private: email.",

		createProtected("stores", "email text, phone text", forAll):                   "",
		createProtected("plans", "max_tokens int, token_type text", forAll):           "",
		createProtected("profiles", "id uuid, email text", "USING (id = auth.uid())"): "",
		createProtected("profiles", "id uuid, email text", forAll) +
			"REVOKE ALL ON profiles FROM anon, authenticated; GRANT SELECT (id), INSERT ON profiles TO anon": "",
		"ALTER TABLE users ADD shows_email bool, ADD bio text":                                                              "",
		createProtected("storage.objects", "path_tokens text[]", forAll) + "GRANT SELECT ON storage.objects TO anon":        "",
		createProtected("coins", "token_symbol text, pin_code text", forAll):                                                "",
		createProtected("profiles", "id uuid, email text", forAll) + "ALTER TABLE profiles DROP email":                      "",
		"DROP POLICY IF EXISTS p ON storage.objects; CREATE POLICY p ON storage.objects FOR SELECT USING (bucket_id = 'a')": "",
		"ALTER TABLE invitations ADD phone text":                                                                            "",
	})

	expectWarnings(t, history+"CREATE POLICY p ON invitations "+forAnon, map[string]string{"DROP POLICY p ON invitations": ""})
}

func TestOpenInsertIsNoWarningForFormThatVisitorsCannotRead(t *testing.T) {
	const insert, own = "FOR INSERT TO anon WITH CHECK (true)", "FOR SELECT TO authenticated USING (auth.uid() = recipient)"
	const warning = "anon can now insert rows with any values into t."

	expectWarnings(t, "", map[string]string{
		createProtected("t", "email text NOT NULL", insert):     "",
		createProtected("t", "recipient uuid", insert, own):     "",
		createProtected("t", "path text, user_id uuid", insert): "",

		createProtected("t", "recipient uuid NOT NULL", insert, own):                        warning,
		createProtected("t", "user_id uuid, team int, PRIMARY KEY (user_id, team)", insert): warning,
		createProtected("t", "user_id uuid, role text", insert):                             warning,
		createProtected("t", "user_id uuid NOT NULL", insert):                               warning,
		createProtected("t", "price int", insert, "FOR SELECT TO anon USING (true)"):        "anon can now read all rows of t, and insert rows with any values.",
	})
}

func TestNewConditionIsWarningIfRowsAreLessTiedToCaller(t *testing.T) {
	const member = "team IN (SELECT m.team FROM members m WHERE m.id = auth.uid())"
	history := createProtected("docs", "team int, author uuid, is_shared bool",
		"FOR SELECT TO authenticated USING ("+member+")", "FOR DELETE TO authenticated USING (author = auth.uid())",
		"FOR INSERT TO authenticated WITH CHECK (my_role() = 'admin')")
	warning := func(reason string) string {
		return "authenticated can use other rows of docs, because the policy " + reason + "."
	}
	const opens, negates = "allows rows without asking who calls", "now selects rows by a negation"
	const addOrg = "ALTER TABLE docs ADD org int; "

	expectWarnings(t, history, map[string]string{
		"ALTER POLICY pa ON docs USING (is_member(team))":                                                       "",
		"ALTER POLICY pa ON docs USING (" + member + " OR is_admin())":                                          "",
		"ALTER POLICY pa ON docs USING (EXISTS (SELECT FROM teams WHERE id = docs.team AND boss = auth.uid()))": "",
		"ALTER POLICY pc ON docs WITH CHECK (my_role() IN ('admin', 'editor'))":                                 "",

		"ALTER POLICY pa ON docs USING (team IN (SELECT m.team FROM members m))":                    warning("pa " + opens),
		"ALTER POLICY pa ON docs USING (NOT is_member(team))":                                       warning("pa " + negates),
		"ALTER POLICY pc ON docs WITH CHECK (my_role() <> 'guest')":                                 warning("pc " + negates),
		"DROP POLICY pa ON docs; CREATE POLICY pa ON docs TO authenticated USING (is_member(team))": warning("pa now applies to other commands"),
		"ALTER POLICY pa ON docs USING (is_admin())":                                                warning("pa no longer checks team"),
		"ALTER POLICY pa ON docs USING (is_member(team) OR is_shared)":                              warning("pa " + opens),
		"ALTER POLICY pa ON docs USING (EXISTS (SELECT FROM members WHERE team > 0))":               warning("pa " + opens),
		"ALTER POLICY pb ON docs USING (author = auth.uid() OR is_member(team))":                    warning("pb no longer limits author to the caller"),

		addOrg + "ALTER POLICY pa ON docs USING (is_member(org))":         "",
		addOrg + "ALTER POLICY pa ON docs USING (is_admin() AND org > 0)": warning("pa no longer checks team"),
		addOrg + "ALTER POLICY pb ON docs USING (is_member(org))":         warning("pb no longer limits author to the caller"),
		"ALTER POLICY pa ON docs USING (is_friend(author))":               warning("pa no longer checks team"),
	})
}

func TestNarrowerPolicyOfPublicRolesIsNoWarningUnlessItRestrictsReads(t *testing.T) {
	history := createProtected("docs", "team int, author uuid, is_locked bool", "TO authenticated USING (author = auth.uid() OR is_member(team))")
	const restrict = "CREATE POLICY r ON docs AS RESTRICTIVE FOR "

	expectWarnings(t, history, map[string]string{
		"ALTER POLICY pa ON docs USING (author = auth.uid())": "",
		"ALTER POLICY pa ON docs USING (is_member(team))":     "",
		restrict + "UPDATE USING (NOT is_locked)":             "",
		restrict + "INSERT WITH CHECK (NOT is_locked)":        "",

		restrict + "SELECT USING (NOT is_locked)": "authenticated can only use the rows of docs that the new restrictive policy r allows.",
	})
}

func TestDroppedPolicyIsNoWarningIfAnotherHasSameCondition(t *testing.T) {
	history := createProtected("docs", "a bool, b bool", "FOR SELECT TO anon USING (a)", "FOR SELECT USING (a)", "FOR SELECT TO anon USING (b)")
	expectWarnings(t, history, map[string]string{
		"DROP POLICY pa ON docs": "",
		"DROP POLICY pc ON docs": "anon can only read the rows of docs that a policy allows.",
	})
}

func TestMaterializedViewIsWarningOnlyIfItShowsMoreOrIsGone(t *testing.T) {
	const create = "CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM "
	expectWarnings(t, accessHistory, map[string]string{
		create + "cities":        "",
		create + "private.keys":  "anon and authenticated can read all rows of the new materialized view totals.",
		create + "secret_rows()": "anon and authenticated can read all rows of the new materialized view totals.",
	})

	const drop = "DROP MATERIALIZED VIEW totals;"
	expectWarnings(t, accessHistory+create+"cities", map[string]string{
		"CREATE MATERIALIZED VIEW IF NOT EXISTS totals AS TABLE profiles": "",
		drop + create + "towns":                     "",
		drop + "CREATE VIEW totals AS TABLE cities": "",
		drop: "totals is dropped.",
	})
}

func TestCopyIsNoWarningIfItsPolicyAsksWhoCalls(t *testing.T) {
	const copyRows = "INSERT INTO t SELECT email FROM profiles"
	expectWarnings(t, accessHistory, map[string]string{
		createProtected("t", "a text", "FOR SELECT USING (is_staff())") + copyRows:     "",
		createProtected("t", "a text", "FOR SELECT TO anon USING (a > '')") + copyRows: "anon can read the copied rows of profiles in t.",
	})
}

func TestFunctionOfOwnerIsNoWarningIfItOnlyCountsVisits(t *testing.T) {
	create := func(body string) string {
		return "CREATE FUNCTION f(n int) RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = '' AS '" + body + "'"
	}
	const warning = "Every role can call the function f(int4)."

	expectWarnings(t, accessHistory, map[string]string{
		create("UPDATE public.posts SET views = views + 1 WHERE id = n"):                         "",
		create("UPDATE public.ads SET click_count = coalesce(click_count, 0) + 1 WHERE id = n;"): "",

		create("UPDATE public.users SET player_credits = player_credits + 1 WHERE id = n"):                    warning,
		create("WITH x AS (UPDATE public.posts SET views = views + 1 WHERE id = n) DELETE FROM public.posts"): warning,
		create("UPDATE public.users SET credits = credits + 1 WHERE id = n"):                                  warning,
		create("UPDATE public.posts SET views = views + 1, title = NULL WHERE id = n"):                        warning,
		create("UPDATE public.posts SET views = views + 1 WHERE id = n; DELETE FROM public.cities"):           warning,
	})
}

func TestPublicKeyOfSupabaseIsNoSecret(t *testing.T) {
	send := func(key string) string {
		return `SELECT net.http_post('https://example.com', headers := '{"Authorization": "Bearer ` + key + `"}')`
	}
	token := func(claims string) string {
		return "eyJhbGciOiJub25lIn0." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".signature"
	}
	anon := token(`{"iss":"supabase","role":"anon"}`)
	const warning = "The file contains a secret, such as a key, a token or a password."

	expectWarnings(t, "", map[string]string{
		send(anon): "",
		send("sb_publishable_0123456789abcdefghij"): "",

		send(token(`{"iss":"supabase","role":"service_role"}`)): warning,
		send(token(`{"iss":"other","role":"anon"}`)):            warning,
		send("sb_secret_0123456789abcdefghij"):                  warning,
		send(anon) + ", 'postgres://app:swordfish@db/shop'":     warning,
	})
}

func TestFileCanAllowPrivateColumnAtStatementThatExposesIt(t *testing.T) {
	const allow, later = "-- dbbot:allow changed-access the list is public\n", "; GRANT USAGE ON SCHEMA public TO service_role"
	history := createProtected("users", "id uuid", "FOR SELECT USING (true)") + createProtected("leads", "email text, is_listed bool")

	for _, sql := range []string{"ALTER TABLE users ADD email text", "CREATE POLICY p ON leads FOR SELECT USING (is_listed)"} {
		findings := checkAfterHistory(factsWithOldDefaults(), history, allow+sql+later)
		if WorstUnallowedLevel(findings) == Warning || len(findingsOfRule("allow", findings)) > 0 {
			t.Errorf("%s: got %s, want only allowed warnings", sql, formatFindings(findings))
		}
	}
}

func TestViewWhoseFilterAsksWhoCallsIsNoWarning(t *testing.T) {
	history := createProtected("notes", "id int, team int, owner uuid", "USING (owner = auth.uid())") +
		createProtected("members", "team int, person uuid") +
		"CREATE FUNCTION my_teams() RETURNS int[] LANGUAGE sql AS 'SELECT array_agg(team) FROM members WHERE person = auth.uid()';"
	const view = "CREATE VIEW v AS SELECT id FROM notes "
	const warning = "anon and authenticated can read rows of notes through the view v."

	expectWarnings(t, history, map[string]string{
		view + "WHERE owner = (SELECT auth.uid()) AND NOT id = 1":        "",
		view + "WHERE team = ANY (my_teams()) OR owner = auth.uid()":     "",
		view + "JOIN (VALUES (1)) t (n) ON owner = auth.uid() AND n = 1": "",

		view + "WHERE owner = auth.uid() OR team = 1":                    warning,
		view + "WHERE auth.uid() IS NOT NULL":                            warning,
		view + "WHERE auth.role() = 'authenticated'":                     warning,
		view + "WHERE NOT owner = auth.uid()":                            warning,
		view + "WHERE is_recent(id)":                                     warning,
		view + "LEFT JOIN (VALUES (1)) t (n) ON owner = auth.uid()":      warning,
		view + "WHERE owner = auth.uid() UNION ALL SELECT id FROM notes": warning,
	})
}

func TestNewTableNeedsNoGrantForSupabaseService(t *testing.T) {
	for role, want := range map[string]int{"supabase_auth_admin": 0, "web": 1} {
		facts := schema.Facts{Role: "postgres", CommonGrants: map[string][]schema.Grant{"public": {{Role: role, Right: "SELECT"}}}}
		if got := findingsOfRule("grants-missing", checkFiles(facts, "CREATE TABLE t ()")); len(got) != want {
			t.Errorf("%s: got\n%swant %d findings", role, formatFindings(got), want)
		}
	}
}

func TestChangesOfPublicFormAreNoWarning(t *testing.T) {
	history := createProtected("leads", "status text, role text, owner uuid", "FOR INSERT WITH CHECK (status = 'draft')") +
		createProtected("people", "role text", "FOR INSERT WITH CHECK (role = 'user')")
	function := func(arguments, body string) string {
		return "CREATE FUNCTION f(" + arguments + ") RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = '' AS '" + body + "';"
	}
	const insert, publish = "INSERT INTO public.leads VALUES (1)", "GRANT EXECUTE ON FUNCTION f TO anon"

	for sql, want := range map[string]string{
		"ALTER POLICY pa ON leads WITH CHECK (status IN ('draft', 'sent'))":           "",
		"ALTER POLICY pa ON leads WITH CHECK (owner IS NULL)":                         "policy-changed",
		"ALTER POLICY pa ON people WITH CHECK (role IN ('user', 'admin'))":            "policy-changed",
		function("text", insert) + publish:                                            "",
		function("text", insert):                                                      "no-row-security",
		function("uuid", insert) + publish:                                            "no-row-security",
		function("", insert+" ON CONFLICT (status) DO UPDATE SET role = 1") + publish: "no-row-security",
	} {
		if got := listWarnedRules(history, sql); got != want {
			t.Errorf("%s: got the warnings %q, want %q", sql, got, want)
		}
	}
}

func TestGrantOfFunctionWithCallersRightsIsNoWarning(t *testing.T) {
	for options, want := range map[string]string{"": "", "SECURITY DEFINER": "grants"} {
		history := "CREATE FUNCTION f() RETURNS text LANGUAGE sql " + options + " AS 'SELECT name FROM public.users';" +
			"REVOKE ALL ON FUNCTION f FROM PUBLIC, anon"
		if got := listWarnedRules(history, "GRANT EXECUTE ON FUNCTION f TO anon"); got != want {
			t.Errorf("%q: got the warnings %q, want %q", options, got, want)
		}
	}
}

func TestSchemaThatExistsAlreadyNeedsNoOwnership(t *testing.T) {
	facts := sampleFacts()
	facts.Role, facts.Objects = "postgres", map[string]schema.Access{"schema auth": {Owner: "supabase_admin"}}
	for sql, want := range map[string]int{"CREATE SCHEMA IF NOT EXISTS auth": 0, "DROP SCHEMA auth": 1} {
		if got := findingsOfRule("lacks-right", checkFiles(facts, sql)); len(got) != want {
			t.Errorf("%s: got\n%swant %d findings", sql, formatFindings(got), want)
		}
	}
}

func TestFunctionsThatFileReservesForServerAreNoWarning(t *testing.T) {
	const history = "CREATE FUNCTION a() RETURNS int LANGUAGE sql AS 'SELECT 1'; CREATE FUNCTION b(int) RETURNS int LANGUAGE sql AS 'SELECT 1'"
	const revoke = "REVOKE EXECUTE ON FUNCTION a, b FROM PUBLIC, anon, authenticated;"

	expectWarnings(t, history, map[string]string{
		revoke: "anon and authenticated can no longer use the functions a(), b(int4).",
		revoke + "GRANT EXECUTE ON FUNCTION a TO service_role":    "anon and authenticated can no longer use the function b(int4).",
		revoke + "GRANT EXECUTE ON FUNCTION a, b TO service_role": "",
	})
}

func TestNegationInPolicyIsWarningOnlyIfItConcernsCaller(t *testing.T) {
	history := createProtected("posts", "owner uuid, team int, is_locked bool", "USING (owner = auth.uid() AND is_member(team))")
	for condition, want := range map[string]string{
		"(is_member(team) OR is_admin()) AND NOT is_locked": "",
		"NOT is_member(team)":                               "policy-changed",
	} {
		if got := listWarnedRules(history, "ALTER POLICY pa ON posts USING (owner = auth.uid() AND "+condition+")"); got != want {
			t.Errorf("%s: got the warnings %q, want %q", condition, got, want)
		}
	}
}

func TestPolicyThatKeepsItsOpenAlternativeIsJudgedByOthers(t *testing.T) {
	history := createProtected("scripts", "owner uuid, team int, is_shared bool", "FOR SELECT USING (is_shared OR owner = auth.uid())")
	for condition, want := range map[string]string{
		"is_shared OR owner = auth.uid() AND team = my_team()": "",
		"is_shared AND team > 0 OR owner = my_id()":            "",
		"is_shared OR owner = auth.uid() OR team = 1":          "policy-changed",
		"NOT is_shared OR owner = auth.uid()":                  "policy-changed",
		"is_shared OR owner IS NOT NULL":                       "policy-changed",
	} {
		if got := listWarnedRules(history, "ALTER POLICY pa ON scripts USING ("+condition+")"); got != want {
			t.Errorf("%s: got the warnings %q, want %q", condition, got, want)
		}
	}
}

func TestOpenAlternativeOfPolicyIsWarningForNewRole(t *testing.T) {
	history := createProtected("scripts", "owner uuid, is_shared bool", "FOR SELECT TO authenticated USING (is_shared OR owner = auth.uid())")
	expectWarnings(t, history, map[string]string{
		"ALTER POLICY pa ON scripts TO anon, authenticated USING (is_shared)": "anon can use other rows of scripts, because the policy pa allows rows without asking who calls.",
	})
}

func TestSummaryOfLostAccessNamesOnlyRolesThatLoseIt(t *testing.T) {
	for sql, want := range map[string][]string{
		"REVOKE SELECT ON cities FROM anon, authenticated; REVOKE INSERT, UPDATE, DELETE ON towns FROM authenticated": {
			"anon and authenticated lose access to cities (read)", "authenticated loses access to towns (write)",
		},
		"REVOKE SELECT ON cities FROM anon, authenticated; REVOKE DELETE ON cities FROM authenticated": {
			"anon loses access to cities (read)", "authenticated loses access to cities (read or write)",
		},
		"REVOKE SELECT ON cities, towns FROM authenticated": {"authenticated loses access to cities (read), towns (read)"},
		"REVOKE SELECT ON cities FROM authenticated; REVOKE DELETE ON towns FROM authenticated": {
			"authenticated loses access to cities (read)", "authenticated loses access to towns (delete)",
		},
	} {
		findings := checkAfterHistory(factsWithOldDefaults(), accessHistory, sql)
		got := ops.Map(findings, func(f Finding) string { return f.Plural.Opening + " " + strings.Join(f.Plural.Names, ", ") })
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}
