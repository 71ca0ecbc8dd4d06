package checks

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// outages stop the application, whose role is app. Without a repair, the test runs the advice of the finding.
var outages = []struct{ cause, want, repair string }{
	{cause: "ALTER DATABASE shop SET default_transaction_read_only = on", want: "the database is set to read-only"},
	{cause: "ALTER ROLE app SET default_transaction_read_only = 'Yes'", want: "the role app is set to read-only"},
	{cause: "ALTER ROLE app IN DATABASE shop SET default_transaction_read_only = 1", want: "the role app is set to read-only"},
	{cause: "ALTER ROLE ALL SET default_transaction_read_only = true", want: "the server is set to read-only"},
	{cause: "ALTER SYSTEM SET default_transaction_read_only = on; SELECT pg_reload_conf()", want: "the server is set to read-only"},
	{cause: "ALTER SYSTEM SET lock_timeout = 1; SELECT pg_reload_conf()", want: "ms for the server"},
	{cause: "ALTER ROLE app SET statement_timeout = 30", want: "statement_timeout is only 30 ms for the role app"},
	{cause: "ALTER DATABASE shop SET idle_in_transaction_session_timeout = '0.02 s'", want: "only 20 ms for the database"},
	{"ALTER SYSTEM SET search_path = ''; SELECT pg_reload_conf()", "search_path", "ALTER SYSTEM RESET search_path; SELECT pg_reload_conf()"},
	{cause: "ALTER ROLE app SET search_path = 'other, public'", want: "lacks its tables in public"},
	{cause: "ALTER ROLE app NOLOGIN", want: "NOLOGIN"},
	{cause: "ALTER ROLE app VALID UNTIL '2020-01-01'", want: "password has expired"},
	{cause: "ALTER ROLE app CONNECTION LIMIT 0", want: "its connection limit is 0"},
	{cause: "ALTER DATABASE shop CONNECTION LIMIT 0", want: "the database has the connection limit 0"},
	{cause: "ALTER DATABASE shop ALLOW_CONNECTIONS false", want: "allows no new connections"},
	{cause: "REVOKE CONNECT ON DATABASE shop FROM app", want: "CONNECT"},
	{"REVOKE ALL ON item FROM app", "no privilege to write", "GRANT ALL ON item TO app"},
	{cause: "INSERT INTO item VALUES (2); SELECT setval('item_id_seq', 1)", want: "already exists in its table"},
	{"SELECT setval('item_id_seq', 2147483647)", "100%", "SELECT setval('item_id_seq', 9)"},
	{cause: "REVOKE USAGE ON SCHEMA public FROM app", want: "USAGE on the schema public"},
}

const teamSQL = `CREATE EXTENSION pg_stat_statements; CREATE ROLE owners; CREATE ROLE app LOGIN PASSWORD 'swordfish';
CREATE TABLE item (id serial PRIMARY KEY); INSERT INTO item DEFAULT VALUES; GRANT ALL ON item TO app;
REVOKE ALL ON DATABASE shop FROM PUBLIC; REVOKE ALL ON SCHEMA public FROM PUBLIC;
CREATE ROLE readers IN ROLE pg_read_all_data; GRANT CONNECT ON DATABASE shop TO app, readers; GRANT USAGE ON SCHEMA public TO app;
CREATE ROLE careful LOGIN IN ROLE app; ALTER ROLE careful SET default_transaction_read_only = on;
CREATE ROLE former NOLOGIN IN ROLE app; CREATE ROLE intern LOGIN VALID UNTIL 'yesterday' IN ROLE app;
ALTER DATABASE shop SET statement_timeout = '1min'`

func TestStatusNamesWhatStopsTheApplicationUntilItIsRepaired(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, owner := range []string{"app", "owners"} {
		server := clustertest.Start(t, map[string]string{"shared_preload_libraries": "pg_stat_statements"})
		url := server.URL("shop")
		clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE shop")
		clustertest.Exec(t, url, teamSQL, "ALTER TABLE item OWNER TO "+owner)
		clustertest.Exec(t, clustertest.URLForRole(t, url, "app", "swordfish"), "SELECT FROM item")

		analyst, analystURL := clustertest.NewRole(t, url, "analyst", "IN ROLE readers")
		clustertest.Exec(t, url, "ALTER ROLE "+analyst+" SET default_transaction_read_only = on")
		_, queryURL := clustertest.NewRole(t, url, "query", "CONNECTION LIMIT 1 IN ROLE readers")
		for _, sessionURL := range []string{analystURL, analystURL, queryURL} {
			clustertest.Connect(t, sessionURL)
		}

		inside, outside := clustertest.Connect(t, url), clustertest.Connect(t, server.URL("postgres"))
		run := func(script string) {
			conn := inside
			if strings.Contains(script, "ALLOW_CONNECTIONS") {
				conn = outside
			}
			pgtest.ExecSQL(t, conn, strings.Split(script, "; ")...)
		}

		_, readerURL := clustertest.NewRole(t, url, "reader", "IN ROLE pg_monitor, readers")
		r := newTestReader(t, postgres.Database{URL: ops.Secret(readerURL), QueryURL: ops.Secret(queryURL)})
		awaitProblems(t, r, 0)
		for _, outage := range outages {
			run(outage.cause)
			f := awaitProblems(t, r, 1)[0]
			isOutage := f.ID != "next_ids" // a lagging sequence is one only once a statement fails
			if f.Severity != ops.Critical || f.StopsCustomers != isOutage || !strings.Contains(f.Summary, outage.want) {
				t.Errorf("%s: finding = %+v, want an outage with %q", outage.cause, f, outage.want)
			}

			run(outage.repair)
			for _, span := range f.Fix {
				if outage.repair == "" && span.Kind == ops.LiteralKind {
					run(span.Text)
				}
			}
			awaitProblems(t, r, 0)
		}
		expectWarningsOfLostPrivileges(t, r, run)
	}
}

func expectWarningsOfLostPrivileges(t *testing.T, r *postgres.Reader, run func(script string)) {
	t.Helper()
	for _, privileges := range []string{"SELECT", "INSERT", "SELECT, UPDATE"} {
		run("REVOKE " + privileges + " ON item FROM app")
		if f := awaitProblems(t, r, 1)[0]; !strings.Contains(f.Summary, "app has lost "+privileges+" on public.item") {
			t.Errorf("without %s: finding = %+v, want the lost privileges", privileges, f)
		}

		run("GRANT ALL ON item TO app")
		awaitProblems(t, r, 0)
	}

	for _, harmless := range []string{"CREATE TABLE for_others (id int)", "ALTER TABLE for_others RENAME TO archive"} {
		run(harmless)
		awaitProblems(t, r, 0)
	}
}

// awaitProblems waits for a number of problems that concern the application.
func awaitProblems(t *testing.T, r *postgres.Reader, count int) []ops.Finding {
	t.Helper()
	read := func() []ops.Finding {
		s := readStatus(t, r)
		findings := findingsForTopics(s, WritesTopic, NewSessionsTopic, NextIDsTopic, SequencesTopic, ConnectionsTopic, StatementsTopic)
		return ops.Filter(findings, func(f ops.Finding) bool { return f.Severity > ops.OK })
	}
	return pgtest.PollUntil(t, read, func(found []ops.Finding) bool {
		return len(found) == count && (count == 0 || found[0].Severity != ops.Unknown)
	})
}

func TestReplicaIsAnOutageOnlyAtTheAddressOfMigrations(t *testing.T) {
	testkit.SkipIfShort(t)
	primary, replica := pgtest.StartPrimaryAndReplica(t, pgtest.TakeServer(t))
	for migrateURL, count := range map[string]int{"": 0, primary: 0, replica: 1} {
		awaitProblems(t, newTestReader(t, postgres.Database{URL: ops.Secret(replica), MigrateURL: ops.Secret(migrateURL)}), count)
	}
}

func TestPoolIsFullIfMostOfItsSessionsAreIdleInTransactions(t *testing.T) {
	for _, test := range []struct {
		state      string
		idle, size int
		age        ops.Duration
		want       ops.Severity
	}{
		{"idle", 10, 10, hours, ops.OK},
		{"idle in transaction", 2, 2, 30 * seconds, ops.OK},
		{"idle in transaction", 5, 20, 30 * seconds, ops.OK},
		{"idle in transaction", 3, 3, 4 * seconds, ops.OK},
		{"idle in transaction", 3, 3, 30 * seconds, ops.Warning},
		{"idle in transaction", 10, 30, 30 * seconds, ops.Warning},
		{"idle in transaction", 10, 10, 4 * seconds, ops.Warning},
		{"idle in transaction (aborted)", 9, 10, 10 * seconds, ops.Critical},
	} {
		pool := postgres.IdlePool{Longest: postgres.Session{State: test.state, StateAge: test.age}, PIDs: make([]int, test.idle), Size: test.size}
		if got := PoolFinding(pool, postgres.DefaultThresholds()).Severity; got != test.want {
			t.Errorf("%+v: severity = %s", test, got)
		}
	}
}
