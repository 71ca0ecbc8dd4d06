package hosted

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

func TestOwnerCreatesTablesAndHasTheProvidersLimits(t *testing.T) {
	testkit.SkipIfShort(t)
	for name, test := range map[string]struct {
		start     func(testing.TB) Server
		sql, want string
	}{
		"own":      {StartOwn, "SELECT rolcreaterole::text FROM pg_roles WHERE rolname = current_user", "false"},
		"neon":     {StartNeon, "SELECT current_setting('neon.max_cluster_size')", "512MB"},
		"supabase": {StartSupabase, "SELECT has_table_privilege('vault.secrets', 'INSERT')::text", "false"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := test.start(t).OwnerURL()
			clustertest.Exec(t, url, "CREATE TABLE orders (id int)")

			if got := clustertest.QueryText(t, url, "SELECT current_setting('is_superuser')"); got != "off" {
				t.Errorf("is_superuser = %s, want off", got)
			}
			if got := clustertest.QueryText(t, url, test.sql); got != test.want {
				t.Errorf("%s = %s, want %s", test.sql, got, test.want)
			}
		})
	}
}

func TestOwnerReachesNeonThroughNetworkWithDistanceAndColdStart(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := StartNeon(t)
	session := clustertest.Connect(t, server.OwnerURL())

	server.Network.SetRoundTripTime(time.Hour)
	expectNoAnswer(t, "at a distance of an hour", func(ctx context.Context) error { return session.Ping(ctx) })

	server.Network.SetRoundTripTime(0)
	server.Network.Suspend(time.Hour)
	expectNoAnswer(t, "during a cold start of an hour", func(ctx context.Context) error {
		_, err := pgx.Connect(ctx, server.OwnerURL())
		return err
	})
	expectText(t, server.SuperuserURL(), "SELECT current_user::text", "cloud_admin")

	server.Network.Suspend(NeonColdStart)
	expectText(t, server.OwnerURL(), "SELECT current_user::text", "neondb_owner")
}

func expectNoAnswer(t *testing.T, situation string, ask func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := ask(ctx); err == nil || ctx.Err() == nil {
		t.Errorf("%s: got %v, want a timeout", situation, err)
	}
}

func TestNeonBranchIsPhysicalCopyWithItsOwnTimeline(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	production := StartNeon(t)
	clustertest.Exec(t, production.OwnerURL(), "CREATE TABLE orders AS SELECT 1 AS id")
	staging := production.StartNeonBranch(t, "staging")
	clustertest.Exec(t, staging.OwnerURL(), "INSERT INTO orders VALUES (2)")

	for sql, wantSame := range map[string]bool{
		"SELECT system_identifier::text FROM pg_control_system()": true,
		"SELECT current_setting('neon.project_id')":               true,
		"SELECT current_setting('neon.max_cluster_size')":         true,
		"SELECT current_setting('neon.timeline_id')":              false,
		"SELECT current_setting('neon.branch_id')":                false,
		"SELECT count(*)::text FROM orders":                       false,
	} {
		original, copied := clustertest.QueryText(t, production.OwnerURL(), sql), clustertest.QueryText(t, staging.OwnerURL(), sql)
		if (original == copied) != wantSame {
			t.Errorf("%s: production has %s and staging %s, want the same: %t", sql, original, copied, wantSame)
		}
	}
	for _, server := range []Server{production, staging} {
		expectText(t, server.OwnerURL(), "SELECT count(*)::text FROM pg_roles WHERE rolname = 'postgres'", "0")
	}

	production.Network.Suspend(time.Hour)
	expectText(t, staging.OwnerURL(), "SELECT count(*)::text FROM orders", "2")
}

func TestSupabasePoolerBehavesLikeSupavisor(t *testing.T) {
	t.Parallel()
	server := StartSupabase(t)
	for role, check := range map[string]func(*testing.T, pooledRole){
		"keeps_and_resets_session":    expectSessionKeptAndReset,
		"names_session_after_client":  expectOnlyNameOfStartupSettings,
		"reopens_terminated_session":  expectTerminatedSessionReopened,
		"closes_unfinished_sessions":  expectUnfinishedSessionsClosed,
		"checks_each_password":        expectPasswordsChecked,
		"counts_for_connection_limit": expectIdleSessionCountedForLimit,
		"cancels_by_invented_pid":     expectCancelByInventedPID,
	} {
		t.Run(role, func(t *testing.T) { check(t, createPooledRole(t, server, role)) })
	}
}

func TestPoolClosesItsSessionsAfterItsTime(t *testing.T) {
	t.Parallel()
	role := createPooledRole(t, StartOwn(t).addPooler(t, time.Millisecond), "visitor")
	session := clustertest.Connect(t, role.url)
	expectText(t, role.url, "SELECT count(*)::text FROM pg_stat_activity WHERE usename = 'visitor'", "2")

	testkit.FailOnError(t, session.Close(t.Context()))
	clustertest.WaitUntil(t, "no session is left", func() bool { return role.listPIDs(t, "true") == "" })
}

// pooledRole is a role with a pool of its own.
type pooledRole struct{ name, url, superuserURL string }

func createPooledRole(t *testing.T, server Server, name string) pooledRole {
	t.Helper()
	clustertest.Exec(t, server.SuperuserURL(), "CREATE ROLE "+name+" LOGIN "+passwordClause())
	return pooledRole{name, clustertest.URLForRole(t, server.OwnerURL(), name, Password), server.SuperuserURL()}
}

func (p pooledRole) listPIDs(t *testing.T, condition string) string {
	t.Helper()
	const sql = "SELECT coalesce(string_agg(pid::text, ' '), '') FROM pg_stat_activity WHERE usename = "
	return clustertest.QueryText(t, p.superuserURL, sql+"'"+p.name+"' AND "+condition)
}

// leaveIdleSession returns the pid of a session whose client has run the statements and left.
func (p pooledRole) leaveIdleSession(t *testing.T, statements ...string) (pid string) {
	t.Helper()
	clustertest.Exec(t, p.url, statements...)
	clustertest.WaitUntil(t, "the session is reset", func() bool {
		pid = p.listPIDs(t, "state = 'idle' AND query = 'DISCARD ALL'")
		return pid != ""
	})
	return pid
}

func expectSessionKeptAndReset(t *testing.T, role pooledRole) {
	pid := role.leaveIdleSession(t, "SET work_mem = '77MB'")
	expectText(t, role.url, "SELECT pg_backend_pid() || ' ' || current_setting('work_mem')", pid+" 4MB")
}

func expectOnlyNameOfStartupSettings(t *testing.T, role pooledRole) {
	const sql = "SELECT current_setting('application_name') || ', ' || current_setting('work_mem')"
	expectText(t, role.url+"&application_name=shop&options=-cwork_mem%3D77MB", sql, "Supavisor - shop, 4MB")
	expectText(t, role.url, sql, "Supavisor, 4MB")
}

func expectTerminatedSessionReopened(t *testing.T, role pooledRole) {
	pid := role.leaveIdleSession(t)
	clustertest.Exec(t, role.superuserURL, "SELECT pg_terminate_backend("+pid+")")
	clustertest.WaitUntil(t, "a new session is open", func() bool { return role.listPIDs(t, "pid <> "+pid) != "" })

	_, err := clustertest.Connect(t, role.url).Exec(t.Context(), "SELECT pg_terminate_backend(pg_backend_pid())")
	expectSQLState(t, err, pgerrcode.AdminShutdown)
}

func expectUnfinishedSessionsClosed(t *testing.T, role pooledRole) {
	for _, sql := range []string{"BEGIN", "SET client_connection_check_interval = 10; SELECT pg_sleep(600)"} {
		session := clustertest.Connect(t, role.url).PgConn()
		session.Exec(t.Context(), sql+" -- unfinished")
		isRunning := func() bool { return role.listPIDs(t, "query LIKE '%unfinished'") != "" }
		clustertest.WaitUntil(t, "the statement has arrived", isRunning)
		pid := role.listPIDs(t, "query LIKE '%unfinished'")

		testkit.FailOnError(t, session.Conn().Close())
		clustertest.WaitUntil(t, "the session has ended", func() bool { return role.listPIDs(t, "pid = "+pid) == "" })
	}
}

func expectPasswordsChecked(t *testing.T, role pooledRole) {
	role.leaveIdleSession(t)
	newURL := clustertest.URLForRole(t, role.url, role.name, "new")
	_, err := pgx.Connect(t.Context(), newURL)
	expectSQLState(t, err, pgerrcode.InvalidPassword)

	clustertest.Exec(t, role.superuserURL, "ALTER ROLE "+role.name+" PASSWORD 'new'")
	expectText(t, newURL, "SELECT current_user::text", role.name)
	_, err = pgx.Connect(t.Context(), role.url)
	expectSQLState(t, err, pgerrcode.InvalidPassword)
}

func expectIdleSessionCountedForLimit(t *testing.T, role pooledRole) {
	clustertest.Exec(t, role.superuserURL, "ALTER ROLE "+role.name+" CONNECTION LIMIT 1")
	role.leaveIdleSession(t)

	otherDatabase := parseURL(t, role.url)
	otherDatabase.Path = "/template1"
	_, err := pgx.Connect(t.Context(), otherDatabase.String())
	expectSQLState(t, err, pgerrcode.TooManyConnections)
}

func expectCancelByInventedPID(t *testing.T, role pooledRole) {
	session := clustertest.Connect(t, role.url).PgConn()
	results := session.Exec(t.Context(), "SELECT pg_sleep(600)")
	clustertest.WaitUntil(t, "the statement runs", func() bool { return role.listPIDs(t, "wait_event = 'PgSleep'") != "" })
	if pid := role.listPIDs(t, "true"); pid == fmt.Sprint(session.PID()) {
		t.Errorf("the client knows the real pid %s, want an invented one", pid)
	}

	testkit.FailOnError(t, session.CancelRequest(t.Context()))
	expectSQLState(t, results.Close(), pgerrcode.QueryCanceled)
}

func expectText(t *testing.T, url, sql, want string) {
	t.Helper()
	if got := clustertest.QueryText(t, url, sql); got != want {
		t.Errorf("%s = %q, want %q", sql, got, want)
	}
}

func expectSQLState(t *testing.T, err error, want string) {
	t.Helper()
	if connect.SQLState(err) != want {
		t.Errorf("got %v, want the error %s", err, want)
	}
}
