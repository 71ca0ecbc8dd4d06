package postgres_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

var queryModes = []pgx.QueryExecMode{
	pgx.QueryExecModeCacheStatement, pgx.QueryExecModeCacheDescribe, pgx.QueryExecModeDescribeExec,
	pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol,
}

// pooledApp keeps a session for each way to send parameters.
type pooledApp struct {
	*routeApp
	sessions []*pgx.Conn
}

func (ra *routeApp) openPool() pooledApp {
	connect := func(pgx.QueryExecMode) *pgx.Conn { return clustertest.Connect(ra.t, ra.appURL) }
	return pooledApp{ra, ops.Map(queryModes, connect)}
}

// sendMinute sends a statement with one parameter 20 times. It returns the next check, and the first error.
func (pa pooledApp) sendMinute(sql string) (_ postgres.Status, firstErr error) {
	for i, session := range slices.Repeat(pa.sessions, 4) {
		_, err := session.Exec(pa.t.Context(), sql, queryModes[i%len(queryModes)], 4711)
		firstErr = cmp.Or(firstErr, err)
	}

	pa.minutes.Add(1)
	status := pa.meter.ReadStatusForAlarms(pa.t.Context(), "orders")
	if fault := cmp.Or(status.Down, status.Statements.Fault); fault != nil {
		pa.t.Fatal(fault)
	}
	return status, firstErr
}

// expectNoRefusals plays releases that replace a statement, because the alarm needs a stopped one.
func (pa pooledApp) expectNoRefusals() {
	for _, sql := range []string{
		"SELECT id FROM members WHERE team = $1",
		"UPDATE members SET team = $1",
		"WITH gone AS (DELETE FROM members WHERE id = $1 RETURNING id) SELECT * FROM gone",
		"INSERT INTO members (team) VALUES ($1)",
	} {
		for range 4 {
			status, err := pa.sendMinute(sql)
			testkit.FailOnError(pa.t, err)

			finding := checks.CheckFailures(status.Failures, status.Thresholds)
			if refusals := status.Statements.Value.Refusals; len(refusals) > 0 || finding.Severity != ops.OK {
				pa.t.Fatalf("%s: refusals = %+v, finding = %+v, want none", sql, refusals, finding)
			}
		}
	}
}

func TestSuccessfulStatementsWithParametersAreNoRefusals(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, server *privateserver.Cluster) {
		newRouteApp(t, server, routeIncident{}).openPool().expectNoRefusals()
	})
}

func TestStatementsWithoutComputedIDsAreNoRefusals(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, server *privateserver.Cluster) {
		for name, alterSQL := range map[string]string{
			"database": "ALTER DATABASE %[1]s SET compute_query_id = off",
			"role":     "ALTER ROLE %[2]s IN DATABASE %[1]s SET compute_query_id = 'FALSE'",
		} {
			t.Run(name, func(t *testing.T) {
				app := newRouteApp(t, server, routeIncident{})
				role := clustertest.QueryText(t, app.appURL, "SELECT current_user::text")
				clustertest.Exec(t, app.statsURL, fmt.Sprintf(alterSQL, app.database, role))
				app.openPool().expectNoRefusals()
			})
		}
	})
}

func TestRefusalsNeedComputedIDsAndMinorReleaseOfNovember2024(t *testing.T) {
	url := pgtest.TakeServer(t).URL("postgres")
	reportsIDs := func(version int, computeQueryID string) bool {
		condition := strings.NewReplacer(
			"current_setting('server_version_num')", strconv.Itoa(version),
			"current_setting('compute_query_id')", "'"+computeQueryID+"'",
		).Replace(postgres.ReportsQueryIDsSQL)
		sql := "SELECT " + condition + "::text FROM pg_stat_activity a WHERE pid = pg_backend_pid()"
		return clustertest.QueryText(t, url, sql) == "true"
	}

	for _, firstFixed := range []int{140014, 150009, 160005, 170001} {
		if reportsIDs(firstFixed-1, "auto") || !reportsIDs(firstFixed, "auto") {
			t.Errorf("want %d as the first release of its version whose ids count", firstFixed)
		}
	}
	if !reportsIDs(180000, "on") || reportsIDs(180000, "off") {
		t.Error("want the ids of PostgreSQL 18.0 to count, unless compute_query_id is off")
	}
}

func skipWithoutQueryIDs(t *testing.T, server *privateserver.Cluster) {
	sql := "SELECT " + postgres.ReportsQueryIDsSQL + "::text FROM pg_stat_activity a WHERE pid = pg_backend_pid()"
	if clustertest.QueryText(t, server.URL("postgres"), sql) != "true" {
		t.Skip("this minor release is older than November 2024")
	}
}

func TestStatusSeesForgottenMigration(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, server *privateserver.Cluster) {
		skipWithoutQueryIDs(t, server)
		app := newRouteApp(t, server, routeIncident{}).openPool()
		var status postgres.Status
		for range 4 {
			status, _ = app.sendMinute("SELECT id FROM members WHERE team = $1")
		}
		for range 3 {
			status, _ = app.sendMinute("SELECT id, avatar FROM members WHERE team = $1")
		}

		finding := checks.CheckFailures(status.Failures, status.Thresholds)
		namesRefusal := strings.Contains(finding.Why, "refuses statements such as SELECT … FROM members.")
		if finding.Severity != ops.Critical || !namesRefusal {
			t.Fatalf("finding = %+v, want a critical one that names the refused statement", finding)
		}
		if strings.Contains(finding.Summary+finding.Why, "4711") {
			t.Errorf("finding = %+v, want no value", finding)
		}
		if got := status.Failures.Successes; got.Rate != 0 || got.UsualRate != 20 || !got.HasFallen() {
			t.Errorf("successes = %+v, want a fall from 20 to 0", got)
		}
	})
}

func TestStatusSeesSessionsThatStayInAbortedTransactions(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, server *privateserver.Cluster) {
		skipWithoutQueryIDs(t, server)
		const sql = "SELECT id FROM members WHERE team = $1"
		app := newRouteApp(t, server, routeIncident{}).openPool()
		var status postgres.Status
		for range 4 {
			status, _ = app.sendMinute(sql)
		}

		for _, session := range app.sessions {
			if _, err := session.Exec(t.Context(), "BEGIN; SELECT 1 / 0"); err == nil {
				t.Fatal("the transaction has not failed")
			}
		}
		for range 3 {
			status, _ = app.sendMinute(sql)
		}

		finding := checks.CheckFailures(status.Failures, status.Thresholds)
		if finding.Severity != ops.Critical || !strings.Contains(finding.Fix.String(), "aborted transaction") {
			t.Errorf("finding = %+v, want a critical one about the aborted transaction", finding)
		}
	})
}

func TestSuccessesAreCountedByRoleAndWithoutJobQueues(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, server *privateserver.Cluster) {
		app := newRouteApp(t, server, routeIncident{})
		owner := clustertest.QueryText(t, app.ownerURL, "SELECT current_user")
		clustertest.Exec(t, server.URL(app.database), "CREATE SCHEMA pgboss AUTHORIZATION "+owner)
		clustertest.Exec(t, app.ownerURL, "CREATE TABLE pgboss.job (id int)")
		readRates := func() map[problem.Client]float64 {
			app.minutes.Add(1)
			return app.meter.ReadStatusForAlarms(t.Context(), "orders").Failures.Successes.RatesByClient
		}
		readRates()

		const shared = "SELECT id FROM members"
		want := map[problem.Client]float64{
			{Role: clustertest.QueryText(t, app.appURL, "SELECT current_user")}: 2,
			{Role: owner}:    1,
			problem.JobQueue: 3,
		}
		for range 2 { // the second time, dbbot knows the statements
			clustertest.Exec(t, app.appURL, shared, shared, shared+" LIMIT 1 FOR UPDATE skip  locked")
			clustertest.Exec(t, app.ownerURL, shared, "DELETE FROM pgboss.job", `SELECT id FROM "pgboss"."job"`)
			if got := readRates(); !maps.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
		}
	})
}

func TestSuccessesAreOnlyStatementsThatUseData(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, server *privateserver.Cluster) {
		app := newRouteApp(t, server, routeIncident{})
		clustertest.Exec(t, app.ownerURL, "CREATE FUNCTION versions() RETURNS int LANGUAGE sql AS 'SELECT 1'")
		session := clustertest.Connect(t, app.appURL)
		readRate := func() float64 {
			app.minutes.Add(1)
			return app.meter.ReadStatusForAlarms(t.Context(), "orders").Failures.Successes.Rate
		}
		readRate()

		for sql, want := range map[string]float64{
			"BEGIN; ROLLBACK; BEGIN; COMMIT":                    0,
			"SELECT 1; select 1+1 as result; /* up */ SELECT 1": 0,
			"SELECT NOW(); select version(), current_schema()":  0,
			"SHOW server_version; DISCARD TEMP; LISTEN jobs":    0,
			"SELECT /* dbbot */ count(*), 1 FROM members":       0,
			"SELECT count(*) FROM pg_stat_activity":             0,
			"BEGIN; select id from members; ROLLBACK":           1,
			"UPDATE members SET team = 1; DELETE FROM members":  2,
			`SELECT "public"."versions"()`:                      1,
		} {
			pgtest.ExecSQL(t, session, sql)
			if got := readRate(); got != want {
				t.Errorf("%s: %v successes, want %v", sql, got, want)
			}
		}
	})
}
