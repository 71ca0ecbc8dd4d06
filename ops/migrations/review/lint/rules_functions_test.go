package lint

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// listWarnedRules checks a file at Supabase after the migrations in history, and returns the rules of its warnings.
func listWarnedRules(history, sql string) string {
	var names []string
	for _, f := range checkAfterHistory(factsWithOldDefaults(), history, sql) {
		if f.Level != Note {
			names = append(names, f.Rule)
		}
	}
	return strings.Join(names, " ")
}

func TestMissingSearchPathIsWarningOnlyIfFileAllowsAbuse(t *testing.T) {
	trigger := func(options, body string) string {
		return "CREATE OR REPLACE FUNCTION tidy() RETURNS trigger LANGUAGE plpgsql " + options +
			" AS $$ DECLARE n int; BEGIN " + body + "; RETURN NEW; END $$;"
	}
	condition := func(body string) string {
		return "CREATE FUNCTION f() RETURNS boolean LANGUAGE sql SECURITY DEFINER AS '" + body + "'"
	}
	const definer, unqualified, qualified = "SECURITY DEFINER", "DELETE FROM cities", "DELETE FROM public.cities"
	const warns = "security-definer"

	for name, c := range map[string]struct{ history, sql, want string }{
		"a table without its schema":   {"", trigger(definer, unqualified), warns},
		"such a table in a condition":  {"", trigger(definer, "IF EXISTS (SELECT FROM cities) THEN n := 1; END IF"), warns},
		"such a table in a value":      {"", trigger(definer, "n := (SELECT count(*) FROM cities)"), warns},
		"SQL that is built":            {"", trigger(definer, "EXECUTE 'DELETE FROM ' || TG_TABLE_NAME"), warns},
		"a function in SQL":            {"", "CREATE FUNCTION f() RETURNS int LANGUAGE sql SECURITY DEFINER AS 'SELECT id FROM cities WHERE auth.uid() IS NULL'", warns},
		"it loses its search path":     {trigger(definer+" SET search_path = ''", qualified), trigger(definer, unqualified), warns},
		"it loses a later search path": {trigger(definer, qualified) + "ALTER FUNCTION tidy SET search_path = ''", trigger(definer, unqualified), warns},
		"it gets its owner's rights":   {trigger("", unqualified), trigger(definer, unqualified), warns},
		"it writes and says yes":       {"", condition("DELETE FROM cities WHERE auth.uid() IS NULL RETURNING true"), warns},

		"a condition for policies":     {"", condition("SELECT EXISTS (SELECT FROM cities)"), ""},
		"all tables with their schema": {"", trigger(definer, qualified+"; n := n + 1; PERFORM now()"), ""},
		"a subquery with a name":       {"", trigger(definer, "WITH old_cities AS (SELECT id FROM public.cities) SELECT count(*) INTO n FROM old_cities"), ""},
		"it had none before":           {trigger(definer, unqualified), trigger(definer, unqualified+" WHERE id = 1"), ""},
		"dropped and created again":    {trigger(definer, unqualified), "DROP FUNCTION tidy();" + trigger(definer, unqualified), ""},
	} {
		if got := listWarnedRules(accessHistory+c.history, c.sql); got != c.want {
			t.Errorf("%s: got the warnings %q, want %q", name, got, c.want)
		}
	}
}

func TestMissingSearchPathIsWarningIfOthersMayCreateFunctions(t *testing.T) {
	const sql = "CREATE FUNCTION f() RETURNS text LANGUAGE sql SECURITY DEFINER AS 'SELECT lower(note) FROM public.small'"
	for creator, want := range map[string]Level{"": Warning, "web": Warning, "app": Note, "pg_database_owner": Note} {
		facts := schema.Facts{Role: "app", Schemas: []string{"public"}, Objects: map[string]schema.Access{
			"schema public": {Owner: "app", Grants: []schema.Grant{{Role: creator, Right: "CREATE"}}},
		}}
		if got := WorstUnallowedLevel(findingsOfRule("security-definer", checkFiles(facts, sql))); got != want {
			t.Errorf("%q may create: got %q, want %q", creator, got, want)
		}
	}
}

func TestFunctionForEveryCallerIsWarningIfFileExposesMore(t *testing.T) {
	function := func(result, body string) string {
		return "CREATE OR REPLACE FUNCTION f(who uuid) RETURNS " + result + " LANGUAGE sql SECURITY DEFINER SET search_path = '' AS '" + body + "';"
	}
	const reads, writes = "SELECT email FROM public.profiles WHERE id = who", "DELETE FROM public.profiles WHERE id = who RETURNING email"
	const warns = "no-row-security"

	for name, c := range map[string]struct{ history, sql, want string }{
		"it shows a value":            {"", function("text", reads), warns},
		"it writes and says yes":      {"", function("boolean", "DELETE FROM public.profiles WHERE id = who RETURNING true"), warns},
		"it no longer asks who calls": {function("text", reads+" AND who = auth.uid()"), function("text", reads), warns},
		"it now writes":               {function("text", reads), function("text", writes), warns},

		"a condition for policies": {"", function("boolean", "SELECT EXISTS ("+reads+")"), ""},
		"it was as open before":    {function("text", reads), function("text", reads+" LIMIT 1"), ""},
	} {
		if got := listWarnedRules(accessHistory+c.history, c.sql); got != c.want {
			t.Errorf("%s: got the warnings %q, want %q", name, got, c.want)
		}
	}
}

var functionExamples = []ruleExample{
	{
		rule: "function-dropped",
		reported: []string{
			"DROP FUNCTION app.total(int)",
			"DROP PROCEDURE tidy",
			"DROP FUNCTION IF EXISTS total(integer, text[])",
			"DROP FUNCTION total(int, text[]); CREATE FUNCTION total(int, text[]) RETURNS int RETURN 1; DROP FUNCTION total",
		},
		accepted: []string{
			"DROP FUNCTION IF EXISTS never_was",
			"DROP FUNCTION IF EXISTS total(int)",
			"CREATE FUNCTION helper() RETURNS int RETURN 1; UPDATE small SET total = helper() WHERE id = 1; DROP FUNCTION helper",
			"CREATE OR REPLACE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1'",
			"DROP VIEW shown",
		},
	},
	{
		rule: "security-definer",
		reported: []string{
			"CREATE FUNCTION app.f() RETURNS int LANGUAGE sql SECURITY DEFINER AS 'SELECT total FROM big'",
			"CREATE FUNCTION app.f() RETURNS int LANGUAGE sql SECURITY DEFINER AS 'SELECT 1'",
		},
		accepted: []string{
			"CREATE FUNCTION f() RETURNS int LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog AS 'SELECT 1'",
			"CREATE FUNCTION f() RETURNS int LANGUAGE sql SECURITY INVOKER AS 'SELECT 1'",
		},
	},
}

func TestFunctionThatLeavesCheckOfCallerToAnotherOneIsNoWarning(t *testing.T) {
	function := func(name, options, body string) string {
		return "CREATE OR REPLACE FUNCTION " + name + " RETURNS text LANGUAGE plpgsql " + options + " AS $$ BEGIN " + body + "; END $$;"
	}
	definer := func(body string) string {
		return function("purge()", "SECURITY DEFINER SET search_path = ''", body+"; DELETE FROM public.cities")
	}
	history := accessHistory +
		function("player_id()", "", "RETURN auth.uid()") +
		function("require_admin()", "", "IF public.player_id() <> '1' THEN RAISE EXCEPTION 'no'; END IF") +
		function("log_call()", "", "INSERT INTO public.cities VALUES (auth.uid())") +
		function("purge(int)", "", "RETURN auth.uid()") +
		function("ping()", "", "RETURN pong()") + function("pong()", "", "RETURN ping()")
	const warns = "no-row-security"

	for body, want := range map[string]string{
		"PERFORM public.player_id()":             "",
		"PERFORM REQUIRE_ADMIN ()":               "",
		`PERFORM "public"."require_admin"()`:     "",
		"PERFORM public.log_call()":              warns,
		"PERFORM public.ping()":                  warns,
		"PERFORM public.purge(1)":                warns,
		"PERFORM public.unknown()":               warns,
		"NULL /* require_admin() comes later */": warns,
		"-- it does not check auth.uid()\n NULL": warns,
	} {
		if got := listWarnedRules(history, definer(body)); got != want {
			t.Errorf("%s: got the warnings %q, want %q", body, got, want)
		}
	}

	if got := listWarnedRules(history+definer("PERFORM require_admin()"), definer("NULL")); got != warns {
		t.Errorf("the check is removed: got the warnings %q, want %q", got, warns)
	}
}

func TestFunctionThatReadsOnlyOpenTablesIsNoWarning(t *testing.T) {
	history := createProtected("games", "id int, score int", "FOR SELECT USING (true)") +
		createProtected("rooms", "id int", "FOR SELECT TO authenticated USING (true)") +
		createProtected("bets", "id int, owner uuid", "USING (owner = auth.uid())") +
		"CREATE FUNCTION bet_of(int) RETURNS int LANGUAGE sql AS 'SELECT id FROM public.bets';"
	function := func(body string) string {
		return "CREATE FUNCTION f() RETURNS SETOF int LANGUAGE sql SECURITY DEFINER SET search_path = public AS '" + body + "';"
	}
	const warns = "no-row-security"

	for sql, want := range map[string]string{
		function("SELECT max(score) FROM games"):                                        "",
		function("WITH best AS (SELECT score FROM public.games) TABLE best"):            "",
		function("SELECT id FROM rooms") + "REVOKE ALL ON FUNCTION f FROM PUBLIC, anon": "",
		function("SELECT id FROM rooms"):                                                warns,
		function("SELECT id FROM games WHERE id IN (SELECT id FROM bets)"):              warns,
		function("SELECT bet_of(id) FROM games"):                                        warns,
		function("SELECT g.id FROM games g, auth.users"):                                warns,
		function("UPDATE games SET score = 0 RETURNING id"):                             warns,
	} {
		if got := listWarnedRules(history, sql); got != want {
			t.Errorf("%s: got the warnings %q, want %q", sql, got, want)
		}
	}
}
