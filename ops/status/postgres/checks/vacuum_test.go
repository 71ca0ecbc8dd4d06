package checks

import (
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// The shared test servers run without autovacuum, so dead rows stay until a test removes them.
func TestVacuumReportFindsDeadRowsAndMissingStatistics(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		ask := func() postgres.VacuumReport { return r.VacuumState(t.Context(), "orders") }
		v := ask()
		for _, f := range VacuumFindings(v) {
			if f.Severity != ops.OK && f.Topic != AutovacuumTopic {
				t.Errorf("finding = %+v, want OK", f)
			}
		}
		if f := findFinding(VacuumFindings(v), AutovacuumTopic); f.Severity != ops.Critical ||
			!strings.HasPrefix(f.Summary, "autovacuum is off") || strings.Contains(f.Summary, "disabled for") {
			t.Errorf("finding = %+v, want critical because autovacuum is off", f)
		}

		pgtest.ExecInNewSession(url, "CREATE TABLE parcels (id int)",
			"INSERT INTO parcels SELECT generate_series(1, 20000)",
			"INSERT INTO orders SELECT n, 'x' FROM generate_series(10001, 50000) n", "ANALYZE orders", "DELETE FROM orders WHERE id > 10000")
		v = pgtest.PollUntil(t, ask, func(v postgres.VacuumReport) bool {
			return v.Tables.Value.DueCount == 1 && findFinding(VacuumFindings(v), PlannerStatisticsTopic).Severity == ops.Warning
		})
		if f := findFinding(VacuumFindings(v), DeadRowsTopic); f.Severity != ops.Warning ||
			f.Fix.Verbatim() != "VACUUM (ANALYZE) public.orders;" ||
			!strings.Contains(f.Summary, "public.orders has 40000 dead rows, but autovacuum should start at 9050") {
			t.Errorf("got %+v, %+v, want a warning about 40000 dead rows in public.orders", f, v.Tables)
		}
		if f := findFinding(VacuumFindings(v), PlannerStatisticsTopic); f.Fix.Verbatim() != "ANALYZE public.parcels;" {
			t.Errorf("finding = %+v, want ANALYZE public.parcels as its fix", f)
		}

		// the table's own parameter counts
		pgtest.ExecInNewSession(url, "ALTER TABLE orders SET (autovacuum_vacuum_threshold = 90000)")
		if v := ask(); v.Tables.Value.DueCount != 0 || findFinding(VacuumFindings(v), DeadRowsTopic).Severity != ops.OK {
			t.Errorf("tables with a higher threshold = %+v, want none due", v.Tables)
		}
		pgtest.ExecInNewSession(url, "ALTER TABLE orders RESET (autovacuum_vacuum_threshold)", "VACUUM (ANALYZE) orders",
			"ANALYZE parcels")
		pgtest.PollUntil(t, ask, func(v postgres.VacuumReport) bool {
			return findFinding(VacuumFindings(v), DeadRowsTopic).Severity == ops.OK &&
				findFinding(VacuumFindings(v), PlannerStatisticsTopic).Severity == ops.OK
		})
	})
}

// What keeps dead rows is named, and its end as described frees them. An idle session that has written holds no snapshot, and
// nevertheless keeps dead rows. Sessions that began while it was running are not the cause.
func TestVacuumReportNamesTransactionThatKeepsDeadRows(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersionOnOwnServer(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		dead := func() ops.Finding {
			return findFinding(VacuumFindings(r.VacuumState(t.Context(), "orders")), DeadRowsTopic)
		}
		before, writer, after := clustertest.Connect(t, url), clustertest.Connect(t, url), clustertest.Connect(t, url)
		pgtest.ExecSQL(t, writer, "BEGIN", "INSERT INTO schema_migrations VALUES (3, false)")
		for _, bystander := range []*pgx.Conn{before, after} { // they began later, while the writer's transaction was open
			pgtest.ExecSQL(t, bystander, "BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT 1 FROM orders LIMIT 1")
		}
		pgtest.ExecInNewSession(url, "INSERT INTO orders SELECT n, 'x' FROM generate_series(10001, 50000) n", "ANALYZE orders",
			"DELETE FROM orders WHERE id > 10000", "VACUUM orders")
		// before PostgreSQL 15, the rows are counted before VACUUM reports
		f := pgtest.PollUntil(t, dead, func(f ops.Finding) bool {
			return strings.HasPrefix(f.Summary,
				"session "+strconv.Itoa(pgtest.BackendPID(writer))+" prevents the removal of dead rows; public.orders has ")
		})
		if f.Severity != ops.Warning {
			t.Errorf("finding = %+v, want a warning", f)
		}
		if h := r.VacuumState(t.Context(), "orders").Wraparound.Value.VacuumBlocker; h.Session.PID != pgtest.BackendPID(writer) ||
			h.Session.SessionStart == nil || h.Session.State != "idle in transaction" {
			t.Errorf("blocker = %+v, want the writer, idle in transaction", h)
		}

		pgtest.ExecSQL(t, before, "ROLLBACK")
		pgtest.ExecSQL(t, after, "ROLLBACK")
		pgtest.ExecSQL(t, writer, "PREPARE TRANSACTION 'ana''s'")
		pgtest.ExecInNewSession(url, "VACUUM orders")
		f = pgtest.PollUntil(t, dead, func(f ops.Finding) bool {
			return strings.HasPrefix(f.Summary, "the prepared transaction ana's prevents")
		})
		pgtest.ExecInNewSession(url, f.Fix.Statements()[0], "VACUUM orders")
		pgtest.PollUntil(t, dead, func(f ops.Finding) bool { return f.Severity == ops.OK })
	})
}

func TestWraparoundIsCriticalAndNamesBlocker(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		if f := findFinding(VacuumFindings(r.VacuumState(t.Context(), "orders")), WraparoundTopic); f.Severity != ops.OK {
			t.Errorf("finding for a new database = %+v, want OK", f)
		}
		conn, holder := clustertest.Connect(t, url), clustertest.Connect(t, url)
		pgtest.ExecSQL(t, holder, "BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT 1")
		pgtest.ExecSQL(t, conn, ageDatabaseSQL,
			"DO $$ BEGIN FOR n IN 1..4000 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$")
		v := r.VacuumState(t.Context(), "orders")
		if f := findFinding(VacuumFindings(v), WraparoundTopic); f.Severity != ops.Critical ||
			v.Wraparound.Value.FreezeBlocker.Name != strconv.Itoa(pgtest.BackendPID(holder)) ||
			v.Tables.Value.Oldest[0].XIDAge < 4000 {
			t.Errorf("got %+v, blocker %+v, %+v, want critical with the open transaction as blocker",
				f, v.Wraparound.Value.FreezeBlocker, v.Tables.Value.Oldest)
		}
		if f := findFinding(VacuumFindings(v), WraparoundTopic); !strings.HasPrefix(f.Fix.Verbatim(), "Find out what prevents") ||
			strings.Contains(f.Summary, "in the database") {
			t.Errorf("finding = %+v, want the new transaction not blamed", f)
		}
		v.Thresholds = minimalThresholds()
		if f := findFinding(VacuumFindings(v), WraparoundTopic); !strings.HasPrefix(f.Fix.Verbatim(),
			"First, session "+strconv.Itoa(pgtest.BackendPID(holder))+" must release") {
			t.Errorf("finding = %+v, want the blocking session first in its fix", f)
		}
	})
}

// The server stops accepting writes because of its oldest database, whichever database is read.
func TestWraparoundInAnotherDatabaseIsCritical(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url, neighbour := pgtest.CreateShop(t, c), clustertest.Connect(t, pgtest.CreateShop(t, c))
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url), Thresholds: minimalThresholds()})
		readFinding := func() map[string]ops.Finding {
			s := readStatus(t, r)
			return map[string]ops.Finding{"status": findFinding(StatusFindings(s, s.Thresholds), WraparoundTopic), "checklist": readChecklist(t, r)[WraparoundTopic.Title]}
		}
		for header, f := range readFinding() {
			if f.Severity != ops.OK {
				t.Errorf("%s for new databases = %+v, want OK", header, f)
			}
		}
		holder := clustertest.Connect(t, neighbour.Config().ConnString())
		pgtest.ExecSQL(t, holder, "BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT 1")
		pgtest.ExecSQL(t, neighbour, ageDatabaseSQL)
		in := " in the database " + neighbour.Config().Database
		for header, f := range readFinding() {
			if f.Severity != ops.Critical || !strings.Contains(f.Summary, "used"+in) ||
				!strings.Contains(f.Fix.Verbatim(), "run VACUUM"+in) ||
				!strings.Contains(f.Fix.Verbatim(), "session "+strconv.Itoa(pgtest.BackendPID(holder))+in) {
				t.Errorf("%s = %+v, want critical, naming the other database and its session", header, f)
			}
		}
		if h := r.VacuumState(t.Context(), "orders").Wraparound.Value.VacuumBlocker; h != nil &&
			h.Name == strconv.Itoa(pgtest.BackendPID(holder)) {
			t.Errorf("vacuum blocker = %+v, want no session of another database", h)
		}
		pgtest.ExecSQL(t, holder, "ROLLBACK")
		pgtest.ExecSQL(t, neighbour, "VACUUM")
		for header, f := range readFinding() {
			if f.Severity != ops.OK {
				t.Errorf("%s after the fix = %+v, want OK", header, f)
			}
		}
	})
}

func TestVacuumReportEstimatesTableBloat(t *testing.T) {
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	conn := clustertest.Connect(t, url)
	r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
	pgtest.ExecSQL(t, conn, "CREATE TABLE parcels (id int, note text)",
		"INSERT INTO parcels SELECT n, repeat('x', 1000) FROM generate_series(1, 150000) n", "VACUUM ANALYZE parcels")
	v := r.VacuumState(t.Context(), "orders")
	if f := findFinding(VacuumFindings(v), BloatTopic); f.Severity != ops.OK || v.Bloat.Value.ExaminedCount != 1 ||
		len(v.Bloat.Value.Tables) > 0 && v.Bloat.Value.Tables[0].EmptyPercent() > 5 {
		t.Errorf("full table: got %+v, %+v, want OK", f, v.Bloat)
	}
	pgtest.ExecSQL(t, conn, "DELETE FROM parcels WHERE id % 10 > 0", "VACUUM ANALYZE parcels")
	v = r.VacuumState(t.Context(), "orders")
	if f := findFinding(VacuumFindings(v), BloatTopic); f.Severity != ops.Warning ||
		v.Bloat.Value.Tables[0].EmptyPercent() < 85 || v.Bloat.Value.Tables[0].EmptyPercent() > 95 {
		t.Errorf("got %+v, %+v, want a warning about 90%% empty space", f, v.Bloat)
	}
	plain := pgtest.CreateRole(t, url, "sweeper")
	pgtest.ExecSQL(t, conn, "GRANT pg_monitor TO sweeper")
	v = newTestReader(t, postgres.Database{URL: ops.Secret(plain)}).VacuumState(t.Context(), "orders")
	if b := v.Bloat.Value; v.Bloat.Fault != nil || len(b.UnreadableTables) != 1 || b.UnreadableTables[0] != "public.parcels" || b.ExaminedCount != 0 {
		t.Errorf("bloat with only pg_monitor = %+v, want public.parcels as unreadable", v.Bloat)
	}
}

// The report shows a running autovacuum with its progress, and then has no finding.
func TestVacuumReportShowsBusyAutovacuumWorkers(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := clustertest.Start(t, map[string]string{"autovacuum": "on", "autovacuum_naptime": "1s", "autovacuum_max_workers": "1"})
	url := c.URL("postgres")
	r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
	ask := func() postgres.VacuumReport { return r.VacuumState(t.Context(), "orders") }
	if f := findFinding(VacuumFindings(ask()), AutovacuumTopic); f.Severity != ops.OK {
		t.Errorf("finding = %+v, want OK", f)
	}
	clustertest.Exec(t, url, "CREATE TABLE parcels (id int) WITH (autovacuum_vacuum_cost_delay = 100, autovacuum_vacuum_cost_limit = 1)",
		"INSERT INTO parcels SELECT generate_series(1, 100000)", "DELETE FROM parcels WHERE id > 10000")
	v := pgtest.PollUntil(t, ask, func(v postgres.VacuumReport) bool {
		return len(v.Autovacuum.Value.WorkersHere) == 1 && len(v.Progress.Value) == 1 && v.Tables.Value.DueCount == 1
	})
	if f := findFinding(VacuumFindings(v), AutovacuumTopic); f.Severity != ops.Warning ||
		!strings.HasPrefix(f.Summary, "all 1 autovacuum workers are busy") {
		t.Errorf("finding = %+v, want a warning that all workers are busy", f)
	}
	clustertest.Exec(t, url, `CREATE TABLE "Old Parcels" (id int) WITH (autovacuum_enabled = off)`)
	if f := findFinding(VacuumFindings(ask()), AutovacuumTopic); f.Severity != ops.Warning ||
		!strings.Contains(f.Summary, `disabled for public."Old Parcels"`) {
		t.Errorf("finding = %+v, want a warning that names the table without autovacuum", f)
	}
	if w := v.Autovacuum.Value.WorkersHere[0]; !strings.HasPrefix(string(w.Query), "autovacuum: VACUUM") || v.Progress.Value[0].PID != w.PID {
		t.Errorf("worker = %+v, progress = %+v, want a VACUUM with the same pid", w, v.Progress.Value)
	}
}
