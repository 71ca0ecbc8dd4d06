package rehearse

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const teamSQL = `CREATE TABLE members (team int, person text, phone text); ALTER TABLE members ENABLE ROW LEVEL SECURITY;
	CREATE POLICY mine ON members TO web USING (person = current_user); GRANT SELECT ON members TO web;
	ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO web; ALTER DEFAULT PRIVILEGES REVOKE ALL ON FUNCTIONS FROM PUBLIC`

// startTeamServer has the roles that dbbot init creates. The owner is no member of the application's role web.
func startTeamServer(t *testing.T) (options Options, webURL string) {
	t.Helper()
	server := clustertest.Start(t, map[string]string{"shared_preload_libraries": "pg_stat_statements"})
	clustertest.Exec(t, server.URL("postgres"), `CREATE ROLE app LOGIN PASSWORD 'k'; CREATE ROLE web LOGIN PASSWORD 'k';
		CREATE ROLE monitor LOGIN PASSWORD 'k' IN ROLE pg_monitor; CREATE ROLE keeper LOGIN CREATEDB PASSWORD 'k' IN ROLE app`,
		"CREATE DATABASE shop OWNER app")

	urlOf := func(role string) ops.Secret {
		return ops.Secret(clustertest.URLForRole(t, server.URL("shop"), role, "k"))
	}
	clustertest.Exec(t, server.URL("shop"), "CREATE EXTENSION pg_stat_statements")
	clustertest.Exec(t, urlOf("app").Reveal(), teamSQL)
	return Options{Alias: "shop", URL: urlOf("app"), MonitorURL: urlOf("monitor"), SameServerURL: urlOf("keeper")}, urlOf("web").Reveal()
}

func TestRehearsalComparesCopyWithRealPrivilegesAndStatements(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	options, webURL := startTeamServer(t)
	rehearser := newTestRehearser(t)

	// Only the default privileges give web the new table, and deny it the new function.
	got := rehearseSteps(t, rehearser, options, parseSteps(`CREATE FUNCTION my_team() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END';
		CREATE TABLE notes (team int); ALTER TABLE notes ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON notes USING (team = my_team())`))
	if got.Comparison == nil || len(got.Comparison.AccessFailures) != 1 || len(got.Comparison.UntriedRoles) > 0 {
		t.Fatalf("got %+v %+v, want one access failure", got, got.Comparison)
	}
	if f := got.Comparison.AccessFailures[0]; f.Roles[0] != "web" || !strings.Contains(f.Error.Message, "my_team") {
		t.Errorf("got %+v, want that web may not call my_team", f)
	}
	if got.Copy.Place != LiveServer || !got.Copy.HadRealRights {
		t.Errorf("got %+v, want a copy on the real server, with the real rights", got)
	}

	// The stored trace of the first rehearsal must not hide a statement that the application sends later.
	drop := parseSteps("ALTER TABLE members DROP phone")
	for want := range 2 {
		got = rehearseSteps(t, rehearser, options, drop)
		if got.Comparison == nil || len(got.Comparison.Statements.Failing) != want || got.Comparison.Statements.Total != want {
			t.Errorf("got %+v, want %d failing statements and no others", got.Comparison, want)
		}
		clustertest.Exec(t, webURL, "SELECT phone FROM members WHERE team = 4")
	}

	rehearser.running.Wait()
	if left := listScratchDatabases(t, webURL); len(left) > 0 {
		t.Errorf("scratch databases = %q, want none", left)
	}
}

func TestProbesCallNothingThatActsOutsideOrIsMissingInCopy(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	options, webURL := startTeamServer(t)
	const endSessions = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE datname = 'shop' AND usename = 'app'"
	clustertest.Exec(t, options.URL.Reveal(), "CREATE FUNCTION end_sessions() RETURNS bigint LANGUAGE sql AS $$"+endSessions+"$$")
	application := clustertest.Connect(t, clustertest.URLForRole(t, webURL, "app", "k"))

	for _, sql := range []string{
		"CREATE FUNCTION tidy() RETURNS void LANGUAGE plpgsql AS 'BEGIN PERFORM end_sessions(); END'",
		"DO $d$ BEGIN EXECUTE $e$CREATE FUNCTION tidy() RETURNS bigint LANGUAGE sql AS $$" +
			strings.Replace(endSessions, "pg_terminate", "pg_$e$ || $e$terminate", 1) + "$$ $e$; END $d$",
	} {
		got := rehearseFiles(t, options, sql)
		if got.Comparison == nil || len(got.Comparison.Findings) > 0 {
			t.Errorf("%s: got %+v %+v, want a comparison without findings", sql, got, got.Comparison)
		}
		testkit.FailOnError(t, application.Ping(t.Context()))
	}
}

const triggerSQL = `CREATE TABLE plans (id int PRIMARY KEY); CREATE TABLE subs (id int PRIMARY KEY, plan int); CREATE TABLE notes (id int);
	INSERT INTO subs VALUES (1, 1); INSERT INTO notes VALUES (1);
	CREATE FUNCTION check_plan() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF NOT EXISTS (SELECT FROM plans WHERE id = NEW.plan) AND NEW.plan > 0 THEN RAISE 'no such plan'; END IF; RETURN NEW; END $$;
	CREATE TRIGGER check_plan BEFORE UPDATE ON subs FOR EACH ROW EXECUTE FUNCTION check_plan()`

func TestRehearsalOnRowsGivesNoResultThatDependsOnUncopiedTables(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, _ := startShopServer(t)
	clustertest.Exec(t, url, triggerSQL, "CREATE ROLE web")
	rows := &fakeRowSource{tb: t, sql: triggerSQL, emptyTables: []string{"public.plans"}}
	options := Options{
		Alias: "shop", URL: ops.Secret(url), ScratchServerURL: ops.Secret(clustertest.Start(t, nil).URL("postgres")),
		Rows: rows, Tool: planner.GolangMigrate,
	}

	for sql, want := range map[string]string{
		"UPDATE subs SET plan = 2":     "The database is too large to copy all tables",
		"UPDATE subs SET plan = 0":     "It also uses plans.",
		"UPDATE notes SET id = 2":      "",
		"GRANT SELECT ON notes TO web": "",
	} {
		got := newTestRehearser(t).RehearseOnRows(t.Context(), options, planner.Status{Tool: planner.GolangMigrate}, parseSteps(sql))
		if got.Failure != nil || got.refusalText() != "" || !strings.HasPrefix(got.stopText(), want) ||
			(got.stopText() == "") != (want == "") {
			t.Errorf("%s: got %+v %+v, want no failure and the reason %q", sql, got, got.Failure, want)
		}
	}
}

func TestStoredTraceHidesNoLaterStatementThatLosesIndex(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	options, webURL := startTeamServer(t)
	rehearser := newTestRehearser(t)
	clustertest.Exec(t, options.URL.Reveal(),
		"CREATE TABLE parcels (code int)", "CREATE INDEX by_code ON parcels (code)")

	const lookupSQL = "SELECT code FROM parcels WHERE code = 4"
	for want := range 2 {
		got := rehearseSteps(t, rehearser, options, parseSteps("DROP INDEX by_code"))
		if got.Comparison == nil || len(got.Comparison.LostIndexes) != want {
			t.Errorf("got %+v, want %d lost indexes", got.Comparison, want)
		}
		clustertest.Exec(t, webURL, lookupSQL, lookupSQL)
	}
}
