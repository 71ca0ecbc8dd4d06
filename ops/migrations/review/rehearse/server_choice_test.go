package rehearse

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

func newRehearserWithMachine(t *testing.T) *Rehearser {
	t.Helper()
	testkit.SkipIfShort(t)

	r := newTestRehearser(t)
	r.Machine = scratchserver.NewMachine(true)
	t.Cleanup(func() { testkit.FailOnError(t, r.Machine.Close()) })
	return r
}

func summarizeOutcome(t Observation) string {
	switch {
	case t.refusalText() != "":
		return "refused: " + t.refusalText()
	case t.skipText() != "":
		return "skipped: " + t.skipText()
	case t.Failure != nil && t.Failure.Certain:
		return "certain failure on " + t.Copy.Server + ": " + t.Failure.Message
	case t.Failure != nil:
		return "failure on " + t.Copy.Server + ": " + t.Failure.Message
	case t.stopText() != "":
		return "stopped on " + t.Copy.Server + ": " + t.stopText()
	}
	return "passed on " + t.Copy.Server + " without [" + strings.Join(t.listMissing(), ", ") + "]"
}

func TestOwnerWithoutCreateDBRehearsesOnTemporaryServer(t *testing.T) {
	t.Parallel()
	r := newRehearserWithMachine(t)

	server := hosted.StartOwn(t)
	clustertest.Exec(t, server.SuperuserURL(), `CREATE ROLE billing; CREATE ROLE web; GRANT web TO app;
		ALTER ROLE app SET app.region = 'eu'; CREATE EXTENSION IF NOT EXISTS pg_stat_statements;
		CREATE EXTENSION pgstattuple; CREATE EXTENSION xml2`)
	clustertest.Exec(t, server.OwnerURL(), `CREATE EXTENSION citext;
		CREATE TABLE users (id int PRIMARY KEY, mail citext);
		GRANT SELECT ON users TO web; INSERT INTO users VALUES (1, 'a'), (2, 'A')`)

	url := ops.Secret(server.OwnerURL())
	o := Options{Alias: "shop", URL: url, SameServerURL: url, CopiesSmallTables: true, Room: dbserver.LiveSpace{}}

	const passed, needsLiveServer = "passed on a temporary server without []", "may not create databases"
	const certain = "certain failure on a temporary server"
	for sql, want := range map[string]string{
		"ALTER TABLE users ADD name text":                   passed,
		"SET ROLE web; SELECT FROM users":                   passed,
		"CREATE EXTENSION pg_trgm":                          passed,
		"CREATE EXTENSION IF NOT EXISTS pg_stat_statements": passed,
		"ALTER TABLE users DROP name":                       certain,
		"SET ROLE billing":                                  certain + ": permission denied",
		"SELECT current_setting('app.typo')":                certain,
		"CREATE UNIQUE INDEX ON users (mail)":               "on a temporary server: could not create unique index",
		"SELECT current_setting('app.region')":              "The copy lacks app.region",
		"SELECT length(repeat('x', 900000000))":             "more memory or space than a temporary server has",
		"CREATE VIEW bloat AS SELECT pg_relpages('users')":  passed,
		"CREATE VIEW x AS SELECT xml_valid('')":             needsLiveServer,
		"TABLE pg_stat_statements":                          passed,
		"CREATE VIEW calls AS TABLE pg_stat_statements":     passed,
		"CREATE EXTENSION pg_buffercache":                   needsLiveServer,
		"CREATE TABLE t (a int); -- unlike xml_valid('t')":  passed,
	} {
		if got := summarizeOutcome(rehearseSteps(t, r, o, parseSteps(sql))); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %q", sql, got, want)
		}
	}
}

func TestRehearsalFallsBackToLiveServerUnlessItAvoidsIt(t *testing.T) {
	t.Parallel()
	r := newRehearserWithMachine(t)
	database := newOwnedDatabase(t, "CREATE TABLE users (id int)")
	clustertest.Exec(t, database.superuserURL, "CREATE EXTENSION xml2")
	clustertest.Exec(t, database.options.URL.Reveal(),
		"CREATE FUNCTION parse() RETURNS void LANGUAGE plpgsql AS $$ BEGIN PERFORM xml_valid(''); END $$")

	o := database.options
	got := summarizeOutcome(rehearseSteps(t, r, o, parseSteps("ALTER TABLE users ADD a int")))
	if !strings.HasPrefix(got, "passed on the same server") {
		t.Errorf("outcome = %s, want a rehearsal on the live server", got)
	}

	o.AvoidsLiveServer = true
	got = summarizeOutcome(rehearseSteps(t, r, o, parseSteps("ALTER TABLE users ADD b int")))
	if !strings.HasPrefix(got, "skipped") || !strings.Contains(got, "xml2") {
		t.Errorf("in a trial: outcome = %s, want a reason that names the extension", got)
	}
}

func TestAddressOfSuperuserRehearsesWithoutItsRights(t *testing.T) {
	t.Parallel()
	r := newRehearserWithMachine(t)
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE users (id int)")
	o := Options{Alias: "shop", URL: ops.Secret(url)}

	const startProgramSQL = "DO $$ BEGIN EXECUTE 'COPY users TO PROG' || 'RAM $p$true$p$'; END $$"
	for sql, want := range map[string]string{
		"ALTER TABLE users ADD name text": "passed on a temporary server",
		startProgramSQL:                   "dbbot's role has other rights in the copy",
	} {
		if got := summarizeOutcome(rehearseSteps(t, r, o, parseSteps(sql))); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %q", sql, got, want)
		}
	}
}
