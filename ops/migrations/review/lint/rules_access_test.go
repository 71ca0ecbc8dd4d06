package lint

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// accessHistory is what the migrations below change: tables at Supabase with and without row security.
const accessHistory = `
	CREATE TABLE profiles (id uuid PRIMARY KEY, email text);
	ALTER TABLE profiles ENABLE ROW LEVEL SECURITY;
	CREATE POLICY "own profile" ON profiles FOR SELECT TO authenticated USING (auth.uid() = id);
	CREATE TABLE cities (id int PRIMARY KEY);
	CREATE TABLE towns (id int);
	CREATE VIEW own_emails WITH (security_invoker) AS SELECT email FROM profiles;
	CREATE SCHEMA private;
	CREATE TABLE private.keys (id int);`

type accessCase struct{ name, sql, want string }

func TestLintReportsEffectiveAccessChanges(t *testing.T) {
	expectAccessFindings(t, []accessCase{
		{"row security off", "ALTER TABLE profiles DISABLE ROW LEVEL SECURITY", "severe anon and authenticated can now read and write all rows of profiles."},
		{"the only policy dropped", `DROP POLICY "own profile" ON profiles`, "warning authenticated can no longer read any rows of profiles."},
		{"a policy for everybody", "CREATE POLICY x ON profiles FOR SELECT USING (1 = 1)", "warning anon and authenticated can now read all rows of profiles."},
		{"a copy", "CREATE TABLE backup AS SELECT * FROM profiles", "severe anon and authenticated can read the copied rows of profiles in backup."},
		{"a copy by SELECT INTO", "SELECT * INTO backup FROM profiles p WHERE p.id IS NOT NULL", "severe anon and authenticated can read the copied rows of profiles in backup."},
		{"a view of its owner", "CREATE VIEW emails AS SELECT email FROM profiles", "warning anon and authenticated can read rows of profiles through the view emails."},
		{"a function of its owner", "CREATE FUNCTION emails() RETURNS SETOF text LANGUAGE sql SECURITY DEFINER SET search_path = '' AS 'SELECT email FROM public.profiles'", "warning Every role can call the function emails()."},
		{"a grant on a new schema", "GRANT USAGE ON SCHEMA private TO anon", "warning anon can now use the schema private."},
		{"a new table", "CREATE TABLE visits (ip text)", "warning anon and authenticated can read and write all rows of the new table visits. It has no row security."},
		{"row security without a policy", "ALTER TABLE cities ENABLE ROW LEVEL SECURITY", "warning anon and authenticated can no longer read or write any rows of cities."},
		{"a policy that asks only for the role", "CREATE POLICY x ON profiles FOR UPDATE USING (auth.role() = 'authenticated')", "warning authenticated can now write all rows of profiles."},
		{"a policy that checks no new row", "CREATE POLICY x ON profiles FOR INSERT TO anon WITH CHECK (true)", "warning anon can now insert rows with any values into profiles."},
		{"a policy that asks only for a login", "CREATE POLICY x ON profiles FOR SELECT USING ((SELECT auth.uid()) IS NOT NULL)", "warning authenticated can now read all rows of profiles."},
		{
			"an open policy for each command", `CREATE POLICY i ON profiles FOR INSERT TO anon WITH CHECK (true);
			CREATE POLICY r ON profiles FOR SELECT TO anon USING (true); CREATE POLICY d ON profiles FOR DELETE TO anon USING (true)`,
			"warning anon can now read and write all rows of profiles.",
		},
		{
			"open policies for different roles", `CREATE POLICY r ON profiles FOR SELECT TO anon USING (true);
			CREATE POLICY d ON profiles FOR DELETE TO authenticated USING (true)`,
			"warning anon can now read all rows of profiles.\nwarning authenticated can now write all rows of profiles.",
		},
		{
			"an allowed policy before another one", `-- dbbot:allow changed-access profiles are public
			CREATE POLICY r ON profiles FOR SELECT TO anon USING (true); CREATE POLICY d ON profiles FOR DELETE TO anon USING (true)`,
			"warning anon can now read all rows of profiles.\nwarning anon can now write all rows of profiles.",
		},
		{
			"a new table that everybody can change", "CREATE TABLE t (n int); ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (true)",
			"warning anon and authenticated can now read and write all rows of t.",
		},
		{
			"new tables that everybody can read", `CREATE TABLE a (n int); ALTER TABLE a ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON a FOR SELECT USING (true);
			CREATE TABLE b (n int); ALTER TABLE b ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON b FOR SELECT USING (true)`,
			"note anon and authenticated can now read all rows of 2 tables (a, b).",
		},
		{
			"several tables closed", "ALTER TABLE cities ENABLE ROW LEVEL SECURITY; ALTER TABLE towns ENABLE ROW LEVEL SECURITY",
			"warning anon and authenticated can no longer read or write any rows of 2 tables (cities, towns).",
		},
		{
			"a view that no longer reads as its caller", "ALTER VIEW own_emails RESET (security_invoker)",
			"warning anon and authenticated can read rows of profiles through the view own_emails.",
		},
		{"a view that counts", "CREATE VIEW n AS SELECT count(*) FROM profiles", "note anon and authenticated can read rows of profiles through the view n."},
		{"a view that counts by value", "CREATE VIEW n AS SELECT email, count(*) FROM profiles GROUP BY 1", "warning anon and authenticated can read rows of profiles through the view n."},
		{"a policy that becomes true", `ALTER POLICY "own profile" ON profiles USING (auth.uid() = id OR true)`, "warning authenticated can now read all rows of profiles."},
		{"a materialized view", "CREATE MATERIALIZED VIEW mails AS SELECT email, count(*) FROM profiles GROUP BY email", "severe anon and authenticated can read the copied rows of profiles in mails."},
		{"grants on all tables of a schema", "GRANT SELECT ON ALL TABLES IN SCHEMA public TO anon", ""},
		{
			"a wider condition under the old name", `DROP POLICY "own profile" ON profiles;
			CREATE POLICY "own profile" ON profiles FOR SELECT TO authenticated USING (auth.uid() = id OR email IS NULL)`,
			"warning authenticated can use other rows of profiles, because the policy own profile allows rows without asking who calls.",
		},
		{
			"another column in the condition", `ALTER POLICY "own profile" ON profiles USING (auth.uid()::text = email)`,
			"warning authenticated can use other rows of profiles, because the policy own profile no longer limits id to the caller.",
		},
		{
			"a restrictive policy", "CREATE POLICY mfa ON profiles AS RESTRICTIVE USING (auth.jwt() ->> 'aal' = 'aal2')",
			"warning authenticated can only use the rows of profiles that the new restrictive policy mfa allows.",
		},
	})
}

func TestLintIgnoresAccessChangesWithoutEffect(t *testing.T) {
	expectAccessFindings(t, []accessCase{
		{"a condition as PostgreSQL writes it", `ALTER POLICY "own profile" ON profiles USING (((auth.uid())::uuid = profiles.id))`, ""},
		{"a policy for another role", "CREATE POLICY x ON profiles FOR SELECT TO anon USING (auth.role() = 'authenticated'::text)", ""},
		{"a private table moves", "ALTER TABLE private.keys SET SCHEMA public", ""},
		{"revoked and granted again", "REVOKE ALL ON cities FROM anon; GRANT ALL ON cities TO anon", ""},
		{"a comment on a policy", `COMMENT ON POLICY "own profile" ON profiles IS 'only the owner'`, ""},
		{"a faster condition", `ALTER POLICY "own profile" ON profiles USING ((SELECT auth.uid()) = id)`, ""},
		{"a new table with a policy", "CREATE TABLE notes (owner uuid); ALTER TABLE notes ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON notes USING (auth.uid() = owner)", ""},
		{"a new table that refers to protected ones", "CREATE TABLE members (id uuid PRIMARY KEY REFERENCES auth.users, profile uuid REFERENCES profiles); " +
			"ALTER TABLE members ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON members FOR SELECT USING (auth.uid() = id)", ""},
		{"a copy with row security", "CREATE TABLE backup AS SELECT * FROM profiles; ALTER TABLE backup ENABLE ROW LEVEL SECURITY", ""},
		{"a copy that is gone at the end", "CREATE TABLE backup AS SELECT * FROM profiles; DROP TABLE backup", ""},
		{"a copy in a schema that nobody else uses", "CREATE TABLE private.backup AS SELECT * FROM profiles", ""},
		{"a policy written again", `DROP POLICY "own profile" ON profiles; CREATE POLICY "own profile" ON profiles FOR SELECT TO authenticated USING (auth.uid() = id)`, ""},
		{"off and on again", "ALTER TABLE profiles DISABLE ROW LEVEL SECURITY; UPDATE profiles SET email = lower(email) WHERE email <> lower(email); ALTER TABLE profiles ENABLE ROW LEVEL SECURITY", ""},
		{"a view that reads as its caller", "CREATE VIEW emails WITH (security_invoker = on) AS SELECT email FROM profiles", ""},
		{"a function that asks who calls", "CREATE FUNCTION mine() RETURNS text LANGUAGE sql SECURITY DEFINER SET search_path = '' AS 'SELECT email FROM public.profiles WHERE id = auth.uid()'", ""},
		{"default privileges that exist", "ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO anon", ""},
		{"a revoke that removes nothing", "REVOKE ALL ON private.keys FROM anon", ""},
		{"a grant that gives nothing", "GRANT SELECT ON profiles TO anon", ""},
		{"row security with a policy as before", "ALTER TABLE cities ENABLE ROW LEVEL SECURITY; CREATE POLICY everybody ON cities USING (true)", ""},
	})
}

func TestIntendedRestrictionsOfPublicRolesAreNoWarning(t *testing.T) {
	const history = accessHistory + `
		CREATE TABLE posts (author uuid, public bool); ALTER TABLE posts ENABLE ROW LEVEL SECURITY;
		CREATE POLICY reads ON posts FOR SELECT USING (true); CREATE POLICY adds ON posts FOR INSERT TO anon WITH CHECK (true);
		CREATE POLICY edits ON posts FOR UPDATE TO authenticated USING (author = auth.uid());
		CREATE FUNCTION tidy() RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = '' AS 'DELETE FROM public.posts'`
	const replaceReads = "DROP POLICY reads ON posts; CREATE POLICY r ON posts FOR SELECT "

	for sql, want := range map[string]string{
		"ALTER POLICY reads ON posts USING (public)":                             "",
		"ALTER POLICY edits ON posts USING (NOT public AND author = auth.uid())": "",
		replaceReads + "TO authenticated USING (true)":                           "",
		replaceReads + "TO authenticated USING (author = auth.uid())":            "",
		"DROP POLICY adds ON posts":                                              "",
		"REVOKE ALL ON posts FROM anon":                                          "",
		"REVOKE EXECUTE ON FUNCTION tidy FROM PUBLIC, anon, authenticated":       "",

		"ALTER POLICY edits ON posts USING (public OR author = auth.uid())":                      "policy-changed",
		"ALTER POLICY edits ON posts USING (public)":                                             "policy-changed",
		"ALTER POLICY edits ON posts USING (author = auth.uid() AND public) WITH CHECK (public)": "policy-changed",
		"DROP POLICY reads ON posts":                                                             "changed-access",
		"DROP POLICY edits ON posts":                                                             "changed-access",
		"REVOKE ALL ON posts FROM authenticated":                                                 "changed-access",
	} {
		if got := listWarnedRules(history, sql); got != want {
			t.Errorf("%s: got the warnings %q, want %q", sql, got, want)
		}
	}
}

func TestFunctionOfOwnerIsNoWarningIfItOnlyReadsOneKeyOrNumber(t *testing.T) {
	create := func(result, body string) string {
		return "CREATE FUNCTION f() RETURNS " + result + " LANGUAGE sql SECURITY DEFINER SET search_path = '' AS '" + body + "';"
	}
	const readsID, readsEmail = "SELECT id FROM public.profiles", "SELECT email FROM public.profiles"
	const publish = "GRANT EXECUTE ON FUNCTION f() TO anon"

	for sql, want := range map[string]string{
		create("uuid", readsID): "",
		create("numeric", "SELECT avg(id) FROM public.cities") + publish: "",

		create("SETOF text", readsEmail) + publish:                                    "no-row-security",
		create("text", readsEmail) + publish:                                          "no-row-security",
		create("TABLE (id uuid)", readsID) + publish:                                  "no-row-security",
		create("profiles", "SELECT * FROM public.profiles") + publish:                 "no-row-security",
		create("uuid[]", "SELECT array_agg(id) FROM public.profiles") + publish:       "no-row-security",
		"CREATE TYPE card AS (email text);" + create("card", readsEmail) + publish:    "no-row-security",
		"CREATE DOMAIN mail AS text;" + create("mail", readsEmail) + publish:          "no-row-security",
		create("uuid", "SELECT id FROM auth.users WHERE email = current_query()"):     "no-row-security",
		create("SETOF uuid", readsID):                                                 "no-row-security",
		create("text", readsEmail):                                                    "no-row-security",
		create("text", readsEmail) + "GRANT ALL ON FUNCTION f() TO anon":              "no-row-security",
		create("text", readsEmail) + "GRANT EXECUTE ON FUNCTION f() TO authenticated": "no-row-security",
		create("uuid", "DELETE FROM public.profiles RETURNING id") + publish:          "no-row-security",
	} {
		if got := listWarnedRules(accessHistory, sql); got != want {
			t.Errorf("%s: got the warnings %q, want %q", sql, got, want)
		}
	}
}

func TestOnlyIDsOfAllRowsAreNoCopy(t *testing.T) {
	const history = accessHistory + "CREATE TABLE prices (id uuid, note text);"
	for query, want := range map[string]bool{
		"SELECT id, 30 FROM profiles":              false,
		"SELECT p.id, now()::text FROM profiles p": false,
		"SELECT id FROM auth.users":                false,

		"SELECT id, lower(email) FROM profiles":                     true,
		"SELECT * FROM profiles":                                    true,
		"SELECT id FROM profiles WHERE email LIKE '%.gov'":          true,
		"SELECT id, (SELECT max(email) FROM profiles) FROM towns":   true,
		"SELECT NULL, id FROM (SELECT email AS id FROM profiles) p": true,
	} {
		if got := listWarnedRules(history, "INSERT INTO prices "+query); strings.Contains(got, "no-row-security") != want {
			t.Errorf("%s: got the warnings %q, want one about a copy: %t", query, got, want)
		}
	}
}

func TestPolicyThatAsksForLoginGivesAnonNoRows(t *testing.T) {
	const history = accessHistory + `CREATE POLICY admins ON profiles USING (is_admin(auth.uid()));
		CREATE POLICY team ON profiles FOR SELECT TO authenticated USING (true)`
	for condition, want := range map[string]string{
		"auth.uid() IS NOT NULL":               "",
		"(SELECT auth.uid()) IS NOT NULL":      "",
		"auth.role() = 'authenticated'":        "",
		"auth.uid() IS NOT NULL OR email > ''": "policy-changed",
	} {
		sql := "DROP POLICY team ON profiles; CREATE POLICY team ON profiles FOR SELECT USING (" + condition + ")"
		if got := listWarnedRules(history, sql); got != want {
			t.Errorf("%s: got the warnings %q, want %q", condition, got, want)
		}
	}
}

func TestChangesOfRolesAndFunctionsKeepTheirLevel(t *testing.T) {
	const history = `CREATE TABLE orders (id int); ALTER TABLE orders ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON orders USING (id > 0);
		GRANT SELECT ON orders TO app; CREATE FUNCTION list() RETURNS SETOF orders LANGUAGE sql AS 'SELECT * FROM public.orders';`
	const onlyApp = "REVOKE ALL ON FUNCTION list FROM PUBLIC; GRANT EXECUTE ON FUNCTION list TO app"
	const definer = "ALTER FUNCTION list() SECURITY DEFINER SET search_path = pg_catalog, pg_temp"

	for _, c := range []struct{ history, sql, want string }{
		{"", "ALTER ROLE app BYPASSRLS; GRANT SELECT ON orders TO reporting", "severe app can now read all rows of orders."},
		{"ALTER TABLE orders OWNER TO boss", "GRANT boss TO app; GRANT SELECT ON orders TO reporting", "severe app can now read and write all rows of orders."},
		{"", definer, "warning Every role can call the function list()."},
		{onlyApp, definer, "warning app can now call the function list() with its owner's rights."},
	} {
		findings := CheckHistory([]ParsedStep{parseStep(history + c.history)}, [][]ParsedStep{{parseStep(c.sql)}}, schema.FolderFacts(false))
		var lines []string
		for _, f := range findings {
			lines = append(lines, fmt.Sprintf("%s %s", f.Level, f.Message))
		}
		if !slices.Contains(lines, c.want) {
			t.Errorf("%s: got %q, want %q", c.sql, lines, c.want)
		}
	}
}

// expectAccessFindings checks migrations of a folder alone, without a database.
func expectAccessFindings(t *testing.T, cases []accessCase) {
	t.Helper()
	for _, test := range cases {
		t.Run(test.name, func(t *testing.T) {
			findings := checkAfterHistory(factsWithOldDefaults(), accessHistory, test.sql)
			var lines []string
			for _, rule := range access.RuleNames() {
				for _, f := range findingsOfRule(rule, findings) {
					lines = append(lines, fmt.Sprintf("%s %s", f.Level, f.Message))
				}
			}
			if got := strings.Join(lines, "\n"); got != test.want {
				t.Errorf("got\n%s\nwant\n%s", got, test.want)
			}
		})
	}
}

var policyExamples = []ruleExample{{
	rule:     "policy-changed",
	reported: []string{`ALTER POLICY "any" ON tenants USING (id > 1)`},
	accepted: []string{`ALTER POLICY "any" ON tenants USING (id = 1) --- ALTER POLICY "any" ON tenants USING (true)`},
}}

func TestPolicyWithSameTermsIsNoChange(t *testing.T) {
	for stored, written := range map[string]string{"(id = '1'::bigint)": "id = 1", "id = ANY (ARRAY[1, 2])": "id IN (1, 2)"} {
		history := accessHistory + "CREATE POLICY p ON profiles USING (" + stored + ");"
		if got := listWarnedRules(history, "ALTER POLICY p ON profiles USING ("+written+")"); got != "" {
			t.Errorf("%s: got the warnings %q, want none", written, got)
		}
	}
}
