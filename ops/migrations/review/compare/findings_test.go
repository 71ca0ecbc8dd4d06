package compare

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestOldCallsDecideWhetherFunctionIsBroken(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	create := func(arguments string) string {
		return "CREATE FUNCTION price(" + arguments + ") RETURNS int LANGUAGE sql AS 'SELECT 1';"
	}
	caller := func(value string) string {
		return "CREATE OR REPLACE FUNCTION total() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN " + value + "; END';"
	}
	table := func(columns, values string) string {
		return "CREATE FUNCTION price() RETURNS TABLE (" + columns + ") LANGUAGE sql AS 'SELECT " + values + "';"
	}
	const drop = "DROP FUNCTION price;"

	for _, tt := range []struct {
		before, migration string
		isBroken          bool
	}{
		{create("net int"), drop, true},
		{create(""), drop, true},
		{create("net int"), drop + create("net int, tax int = 20"), false},
		{create("net int"), drop + create("net bigint"), false},
		{create("net int"), create("net int, tax int = 20"), true}, // the call is ambiguous
		{create("") + caller("price()"), drop + caller("1"), false},
		{create("") + caller("price()"), drop, true},
		{create("") + caller("1 /* price() */"), drop + caller("1"), true},
		{create("") + "CREATE TABLE t (); CREATE POLICY p ON t USING (price() = 1)", "ALTER POLICY p ON t USING (false);" + drop, false},
		{create("net int"), drop + create("amount int"), true},
		{create("net int, tax int = 20"), drop + create("net int, tax int"), true},
		{create("OUT total int, net int"), drop + create("net int"), false},
		{table("a int, b int", "1, 2"), drop + table("a int, c int", "1, 2"), true},
		{table("a int, b int", "1, 2"), drop + table("c int, b int, a int", "1, 2, 3"), false},
		{create("net int, tax int = 20"), drop + create("net int, note date = NULL, tax int = 20"), false},
		{create("net int, tax int = 20") + caller("price(1, 2)"), drop + create("net int, note date = NULL, tax int = 20"), true},
		{create("int, int"), drop + create("int, date"), true},
		{create("VARIADIC nets int[]"), drop, true},
		{create("net anyelement"), drop + create("net anyelement"), false},
		{"CREATE PROCEDURE price(int) LANGUAGE sql AS 'SELECT 1'", "DROP PROCEDURE price", true},
	} {
		if got := lintMigration(t, owner, tt.before, tt.migration); len(got) > 1 || (len(got) == 1) != tt.isBroken {
			t.Errorf("%s %s: got %+v, want a finding: %t", tt.before, tt.migration, got, tt.isBroken)
		}
	}
}

func TestDataThatNoStatementNamesIsReportedAsLost(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	for sql, want := range map[string]string{
		"ALTER TABLE a DROP x": "The column x of a is dropped.",
		"ALTER TABLE a DROP x;" + hideSQL("ALTER TABLE a DROP y, ADD y int"): "The column x of a is dropped.; a.y was dropped in the rehearsal.",
		hideSQL("DROP TABLE b; CREATE TABLE b ()"):                           "b was dropped in the rehearsal.",
		"ALTER TABLE a RENAME TO c; ALTER TABLE c DROP x":                    "The column x of c is dropped.",
		"ALTER TABLE a RENAME y TO z; ALTER TABLE b RENAME TO c":             "",
	} {
		findings := lintMigration(t, owner, "CREATE TABLE a (x int, y int); CREATE TABLE b ()", sql)
		if got := formatMessages(ops.Filter(findings, func(f lint.Finding) bool { return f.LosesData })); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

// hideSQL returns a statement in which the linter does not see the SQL.
func hideSQL(sql string) string { return "DO $$ BEGIN EXECUTE concat($sql$" + sql + "$sql$); END $$;" }

func TestCataloguesDecideWhoCanAccessWhat(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	const schemaSQL = `CREATE TABLE notes (id int, author text); ALTER TABLE notes ENABLE ROW LEVEL SECURITY; CREATE TABLE cities ();
		CREATE POLICY own ON notes TO web USING (author = current_user); GRANT SELECT ON notes, cities TO web, anon;
		CREATE VIEW names WITH (security_invoker) AS SELECT id FROM notes; GRANT SELECT ON names TO web;
		CREATE FUNCTION ids() RETURNS SETOF int LANGUAGE sql AS 'SELECT id FROM notes'`

	for sql, want := range map[string]string{
		"ALTER TABLE notes DISABLE ROW LEVEL SECURITY":                           "anon and web can now read all rows of notes.",
		"DROP POLICY own ON notes":                                               "web can no longer read any rows of notes.",
		"REVOKE ALL ON cities FROM anon":                                         "anon can no longer read any rows of cities.",
		"CREATE TABLE t (); GRANT SELECT ON t TO anon":                           "anon can read all rows of the new table t. It has no row security.",
		"ALTER FUNCTION ids SECURITY DEFINER":                                    "Every role can call the function ids().",
		"DROP VIEW names; CREATE VIEW names WITH (security_invoker) AS SELECT 1": "names is recreated without the privileges of web.",
		"CREATE VIEW v AS TABLE notes; GRANT SELECT ON v TO anon":                "anon can read rows of notes through the view v.",

		"ALTER TABLE cities RENAME TO towns":                                                    "",
		"CREATE TABLE t (); GRANT SELECT ON t TO anon; ALTER TABLE t ENABLE ROW LEVEL SECURITY": "",
		"GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO anon":                               "",
	} {
		for _, sql := range []string{sql, hideSQL(sql)} {
			if got := formatMessages(ops.Filter(lintMigration(t, owner, schemaSQL, sql), changesAccess)); got != want {
				t.Errorf("%s: got %q, want %q", sql, got, want)
			}
		}
	}
}

func TestLostResultColumnIsNotCalledFailingCall(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	create := func(arguments, columns, query string) string {
		return "CREATE FUNCTION team(" + arguments + ") RETURNS TABLE (" + columns + ") LANGUAGE sql STABLE AS 'SELECT " + query + "';"
	}
	before := "CREATE TABLE users (a int, b int);" + create("n int = 1", "a int, b int", "a, b FROM users")
	const drop, lost, fails = "DROP FUNCTION team;", "The result of team loses a column that code may read.", "Calls of team fail"

	for migration, want := range map[string]string{
		drop + create("n int = 1", "a int", "1"):             lost,
		drop + create("n int = 1", `a int, "B" int`, "1, 2"): lost,
		drop + create("n int", "a int, c int", "1, 2"):       fails,
		"ALTER TABLE users RENAME b TO c":                    fails,
	} {
		got := formatMessages(lintMigration(t, owner, before, migration))
		if !strings.Contains(got, want) || strings.Contains(got, lost) && strings.Contains(got, fails) {
			t.Errorf("%s: got %q, want %q", migration, got, want)
		}
	}
}

func TestGrantOfAllFunctionsNamesThoseThatItOpens(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	const grant = "GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO anon"

	for options, want := range map[string]string{"": "", "SECURITY DEFINER": "anon can now use the function secret()."} {
		schemaSQL := "CREATE FUNCTION secret() RETURNS text LANGUAGE sql " + options + " AS 'SELECT current_user';" +
			"CREATE FUNCTION one() RETURNS int LANGUAGE sql AS 'SELECT 1'; REVOKE ALL ON FUNCTION secret, one FROM PUBLIC"
		if got := formatMessages(lintMigration(t, owner, schemaSQL, grant)); got != want {
			t.Errorf("%q: got %q, want %q", options, got, want)
		}
	}
}

func TestGrantOfSchemaIsWarningOnlyIfItOpensFunctionOfOwner(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	const function = "CREATE SCHEMA private; CREATE FUNCTION private.secret() RETURNS text LANGUAGE sql AS 'SELECT current_user' "

	for rest, want := range map[string]string{
		"": "",
		"SECURITY DEFINER; REVOKE ALL ON FUNCTION private.secret FROM PUBLIC": "",
		"SECURITY DEFINER": "anon can now use the schema private.",
	} {
		if got := formatMessages(lintMigration(t, owner, function+rest, "GRANT USAGE ON SCHEMA private TO anon")); got != want {
			t.Errorf("%q: got %q, want %q", rest, got, want)
		}
	}
}

func TestClosingTableToAnonWarnsOnlyIfLiveStatementWritesToIt(t *testing.T) {
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	const schemaSQL = `CREATE TABLE leads (email text); ALTER TABLE leads ENABLE ROW LEVEL SECURITY;
		GRANT INSERT ON leads TO anon; CREATE POLICY adds ON leads FOR INSERT WITH CHECK (true)`

	for statement, want := range map[string]string{
		"INSERT INTO leads (email) VALUES ($1)": "anon can no longer insert any rows of leads.",
		"SELECT $1::int":                        "",
	} {
		application := Application{Workload: Workload{Total: 1, Statements: []RecordedStatement{{Role: "anon", Text: statement}}}}
		if got := formatMessages(lintMigrationOf(t, owner, application, schemaSQL, "DROP POLICY adds ON leads")); got != want {
			t.Errorf("%s: got %q, want %q", statement, got, want)
		}
	}
}

func TestLiveStatementsDecideWhetherRowSecurityBreaksApplication(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := startServer(t)
	clustertest.Exec(t, url, "CREATE ROLE authenticated")
	owner := connectAs(t, url, "app")
	const schemaSQL = `CREATE TABLE notes (id int PRIMARY KEY);
		GRANT SELECT, INSERT, UPDATE, DELETE ON notes TO authenticated`
	const enable = "ALTER TABLE notes ENABLE ROW LEVEL SECURITY;"
	const allowReads = enable + "CREATE POLICY reads ON notes FOR SELECT USING (true)"
	const closed = "authenticated can no longer read or write any rows of notes."

	for _, tt := range []struct {
		role, statement string
		hiddenCount     int
		migration, want string
	}{
		{"app", "SELECT id FROM notes", 0, enable, ""},
		{"app", "SELECT id FROM notes", 1, enable, closed},
		{"authenticated", "SELECT id FROM notes", 0, enable, closed},
		{"authenticated", "SELECT id FROM notes", 0, allowReads, ""},
		{"authenticated", "DELETE FROM notes WHERE id = $1", 0, allowReads, "authenticated can no longer delete any rows of notes."},
		{
			"authenticated", "INSERT INTO notes VALUES ($1) ON CONFLICT (id) DO UPDATE SET id = $2", 0, allowReads,
			"authenticated can no longer insert or update any rows of notes.",
		},
		{"authenticated", "WITH changed AS (UPDATE notes SET id = $1) SELECT 1", 0, allowReads, "authenticated can no longer update any rows of notes."},
	} {
		workload := Workload{Total: 1, HiddenCount: tt.hiddenCount, Statements: []RecordedStatement{{Role: tt.role, Text: tt.statement}}}
		if got := formatMessages(lintMigrationOf(t, owner, Application{Workload: workload}, schemaSQL, tt.migration)); got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}

func TestViewThatBypassedRowSecurityBeforeIsJudgedByItsFilter(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	const schemaSQL = `CREATE TABLE notes (id int, author text, email text); ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
		CREATE VIEW mine AS SELECT id FROM notes WHERE author = current_user; CREATE VIEW everything AS SELECT id FROM notes;
		CREATE VIEW masked AS SELECT id, CASE WHEN author = current_user THEN email END AS email FROM notes;
		CREATE VIEW safe AS SELECT 1 AS id; GRANT SELECT ON mine, everything, masked, safe TO web;
		CREATE TABLE cities (id int, name text); ALTER TABLE cities ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON cities USING (true);
		CREATE VIEW towns AS SELECT id FROM cities; GRANT SELECT ON cities, towns TO anon`
	const replaceMine = "CREATE OR REPLACE VIEW mine AS SELECT id, email FROM notes WHERE "

	for sql, want := range map[string]string{
		replaceMine + "(author = CURRENT_USER)":                                                                         "",
		replaceMine + "author = current_user OR id > 5":                                                                 "mine bypasses row security for web, and has another filter.",
		"CREATE OR REPLACE VIEW everything AS SELECT id, email FROM notes":                                              "everything bypasses row security for web, and now also shows email.",
		"CREATE OR REPLACE VIEW everything AS SELECT notes.id FROM notes, generate_series(1, 2)":                        "everything bypasses row security for web, and has another filter.",
		"CREATE OR REPLACE VIEW towns AS SELECT id, name FROM cities WHERE id > 1":                                      "",
		"GRANT SELECT ON mine TO anon":                                                                                  "anon can now read all rows of mine.",
		"CREATE OR REPLACE VIEW masked AS SELECT id, email FROM notes":                                                  "masked bypasses row security for web, and shows other values in email.",
		"CREATE OR REPLACE VIEW safe AS SELECT id FROM notes":                                                           "web can read rows of notes through the view safe.",
		"DROP VIEW everything; CREATE VIEW everything AS SELECT id FROM notes; GRANT SELECT ON everything TO web":       "",
		"DROP VIEW everything; CREATE VIEW everything AS SELECT id FROM notes; GRANT SELECT ON everything TO web, anon": "anon and web can read rows of notes through the view everything.",
	} {
		if got := formatMessages(lintMigration(t, owner, schemaSQL, sql)); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestViewThatKeepsAskingWhoCallsIsNoWarningAtSupabase(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	const view = "CREATE OR REPLACE VIEW mine AS SELECT id FROM notes WHERE "
	const schemaSQL = "CREATE TABLE notes (id int, author text, editor text); ALTER TABLE notes ENABLE ROW LEVEL SECURITY;" +
		view + "author = current_user; GRANT SELECT ON mine TO anon"
	const warning = "mine bypasses row security for anon, and has another filter."

	for condition, want := range map[string]string{
		"author = current_user AND id > 5":               "",
		"author = current_user OR editor = current_user": "",
		"author = current_user OR id > 5":                warning,
		"editor = current_user":                          warning,
		"author <> current_user":                         warning,
	} {
		if got := formatMessages(lintMigration(t, owner, schemaSQL, view+condition)); got != want {
			t.Errorf("%s: got %q, want %q", condition, got, want)
		}
	}
}

func TestDynamicSQLIsNoWarningIfCataloguesShowItsWholeEffect(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	const schemaSQL = "CREATE TABLE notes (id int CONSTRAINT positive CHECK (id > 0)); GRANT SELECT ON notes TO web;" +
		"CREATE FUNCTION notes() RETURNS int LANGUAGE sql AS 'SELECT 1'; GRANT ALL ON FUNCTION notes TO web, anon"
	const unknown = "A DO block builds its SQL when it runs (EXECUTE)."

	for sql, want := range map[string]string{
		"format('ALTER TABLE %I DROP CONSTRAINT positive', t)":                                                                  "",
		"'CREATE POLICY own ON ' || t || ' USING (id = 1)'":                                                                     "",
		"format('REVOKE ALL ON %I FROM web', t)":                                                                                "web can no longer read any rows of notes.",
		"format('REVOKE ALL ON FUNCTION %I FROM PUBLIC, anon', t)":                                                              "",
		"format('REVOKE EXECUTE ON FUNCTION %I FROM PUBLIC, web', t)":                                                           "web can no longer use the function notes().",
		"format('ALTER TABLE %I ALTER id TYPE bigint', t)":                                                                      unknown,
		"format('GRANT ALL ON FUNCTION %I TO anon', 'pg_backend_pid')":                                                          unknown,
		"format('GRANT SELECT ON %I TO web; UPDATE %1$I n SET id = 1', t)":                                                      unknown,
		"format('COMMENT ON TABLE %I IS %L', t, (SELECT max(id) FROM notes))":                                                   unknown,
		"format('ALTER TABLE %I ADD COLUMN IF NOT EXISTS seen timestamptz', t)":                                                 "",
		"format('ALTER TABLE %I ADD COLUMN n int UNIQUE', t)":                                                                   unknown,
		"format('ALTER TABLE %I ADD COLUMN n serial', t)":                                                                       unknown,
		"format('COMMENT ON TABLE %I IS NULL', t); IF EXISTS (SELECT FROM notes) THEN RAISE 'delete from notes first'; END IF":  "",
		"format('COMMENT ON TABLE %I IS NULL', t); IF EXISTS (SELECT FROM notes) THEN EXECUTE 'DROP POLICY p ON ' || t; END IF": unknown,
		"format('DELETE FROM %I', t)":                                                                                           unknown,
		"format('COMMENT ON TABLE %I IS NULL; TRUNCATE %1$I', t)":                                                               unknown,
	} {
		block := "DO $$ DECLARE t text := 'notes'; BEGIN EXECUTE " + sql + "; END $$"
		if got := formatMessages(lintMigration(t, owner, schemaSQL, block)); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestRenamedColumnInPolicyIsNoNewCondition(t *testing.T) {
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	const schemaSQL = `CREATE TABLE notes (author text, editor text); ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
		CREATE POLICY own ON notes TO web USING (author = current_user); GRANT SELECT ON notes TO web`
	const rename = `ALTER TABLE notes RENAME author TO "authorId"; ALTER POLICY own ON notes `

	for sql, want := range map[string]string{
		rename + `USING ("authorId" = current_user)`: "",
		rename + "USING (editor = current_user)":     "web can use other rows of notes, because the policy own has a new condition.",
	} {
		if got := formatMessages(ops.Filter(lintMigration(t, owner, schemaSQL, sql), changesAccess)); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestViewThroughWhichRolesCanWriteSaysSo(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	const schemaSQL = `CREATE TABLE notes (id int); ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
		CREATE VIEW safe WITH (security_invoker) AS SELECT id FROM notes; GRANT SELECT ON safe TO anon`

	for sql, want := range map[string]string{
		"CREATE VIEW v AS SELECT id FROM notes; GRANT ALL ON v TO anon":          "anon can read and change rows of notes through the view v.",
		"CREATE VIEW v AS SELECT id FROM notes; GRANT SELECT ON v TO anon":       "anon can read rows of notes through the view v.",
		"CREATE VIEW v AS SELECT DISTINCT id FROM notes; GRANT ALL ON v TO anon": "anon can read rows of notes through the view v.",
		"CREATE OR REPLACE VIEW safe AS SELECT id FROM notes":                    "anon can read rows of notes through the view safe.",
	} {
		if got := formatMessages(lintMigration(t, owner, schemaSQL, sql)); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestRevokeThatBlockSkipsIsNoWarning(t *testing.T) {
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	const schemaSQL = "CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1'; GRANT ALL ON FUNCTION f TO web"

	for name, want := range map[string]string{"f": "web can no longer use the function f().", "missing": ""} {
		sql := "DO $$ BEGIN IF to_regprocedure('" + name + "()') IS NOT NULL THEN " +
			"REVOKE ALL ON FUNCTION " + name + "() FROM PUBLIC, web; END IF; END $$"
		if got := formatMessages(lintMigration(t, owner, schemaSQL, sql)); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func changesAccess(f lint.Finding) bool { return f.HarmKind() == lint.ChangesAccess }
